//! The ports of a local network: finds free ones when it is made, and new ones for those that other programs have
//! taken since.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::path::Path;

use serde::Serialize;

use crate::error::TestnetError;
use crate::folder::{Endpoint, Endpoints, Network, file_error, write_text};
use crate::proxy;

/// How many ports above the wanted one are tried.
const REACH: u16 = 200;

/// Finds free loopback ports, and keeps them open until the plan is complete, so that none is used twice.
#[derive(Default)]
pub(crate) struct Ports {
    held: Vec<TcpListener>,
}

/// A node that got a new port.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Moved {
    /// The node's name.
    pub name: String,
    /// The old address, which another program uses.
    pub from: SocketAddr,
    /// The new address.
    pub to: SocketAddr,
}

impl Ports {
    /// `first + number` if it is free, else the next free port above it.
    pub(crate) fn find(&mut self, first: u16, number: u16) -> Result<SocketAddr, TestnetError> {
        let start = first.checked_add(number).ok_or(TestnetError::NoPort(first))?;
        for port in start..=start.saturating_add(REACH) {
            if let Some(address) = self.hold(SocketAddr::from((Ipv4Addr::LOCALHOST, port))) {
                return Ok(address);
            }
        }
        Err(TestnetError::NoPort(start))
    }

    /// Holds exactly this address, if it is free.
    fn hold(&mut self, address: SocketAddr) -> Option<SocketAddr> {
        let listener = TcpListener::bind(address).ok()?;
        let address = listener.local_addr().ok()?;
        self.held.push(listener);
        Some(address)
    }
}

/// Whether another program uses an address of this stopped node.
pub(crate) fn is_taken(node: &Endpoint, has_miners: bool) -> bool {
    addresses(node, has_miners).any(|address| TcpListener::bind(address).is_err())
}

/// The addresses at which a node listens; the one for miners only if the network has them.
fn addresses(node: &Endpoint, has_miners: bool) -> impl Iterator<Item = SocketAddr> {
    let of_url = |url: &String| url.split_once("://")?.1.parse::<SocketAddr>().ok();
    let getwork = node.getwork.as_ref().filter(|_| has_miners);
    let urls = [Some(&node.rpc), Some(&node.web), getwork].into_iter().flatten();
    urls.filter_map(of_url).chain([node.p2p])
}

/// Gives new ports to stopped nodes, and to the links of a stopped proxy, if other programs use the old ones. Updates
/// `endpoints`, `network` and the nodes' own files.
///
/// # Errors
/// When there is no free port, or a file fails.
pub(crate) fn move_taken(
    root: &Path,
    endpoints: &mut Endpoints,
    network: &mut Network,
    stopped: &[String],
) -> Result<Vec<Moved>, TestnetError> {
    let mut ports = Ports::default();
    let mut taken = Vec::new();
    let has_miners = endpoints.has_miners();
    for node in endpoints.nodes.iter().filter(|node| stopped.contains(&node.name)) {
        let not_free = addresses(node, has_miners).filter(|address| ports.hold(*address).is_none());
        taken.extend(not_free.map(|address| (node.name.clone(), address)));
    }
    if !network.proxy(root).is_some_and(proxy::answers) {
        for link in &network.links {
            if ports.hold(link.listen).is_none() {
                taken.push((format!("node{}", link.from), link.listen));
            }
        }
    }
    let mut moved = Vec::with_capacity(taken.len());
    for (name, from) in taken {
        moved.push(Moved { name, from, to: ports.find(from.port(), 1)? });
    }
    let places: BTreeMap<SocketAddr, SocketAddr> = moved.iter().map(|one| (one.from, one.to)).collect();
    if !places.is_empty() {
        rewrite_files(root, endpoints, &places)?;
        apply(endpoints, network, &places);
    }
    Ok(moved)
}

/// Replaces the addresses in every `node.toml`, and keeps the rest, since users edit these files.
fn rewrite_files(
    root: &Path,
    endpoints: &Endpoints,
    places: &BTreeMap<SocketAddr, SocketAddr>,
) -> Result<(), TestnetError> {
    for node in &endpoints.nodes {
        let path = root.join(&node.name).join("node.toml");
        let before = std::fs::read_to_string(&path).map_err(|source| file_error(&path, source))?;
        let mut text = before.clone();
        for (from, to) in places {
            // First the addresses at which the node listens, then those that it dials.
            text = text.replace(&format!("\"{from}\""), &format!("\"{to}\""));
            let dialled = |address: &SocketAddr| format!("/ip4/{}/tcp/{}/", address.ip(), address.port());
            text = text.replace(&dialled(from), &dialled(to));
        }
        if text != before {
            write_text(&path, &text)?;
        }
    }
    Ok(())
}

fn apply(endpoints: &mut Endpoints, network: &mut Network, places: &BTreeMap<SocketAddr, SocketAddr>) {
    let of = |address: SocketAddr| places.get(&address).copied().unwrap_or(address);
    let replace = |url: &mut String| {
        let Some((scheme, address)) = url.split_once("://") else { return };
        if let Ok(address) = address.parse::<SocketAddr>() {
            *url = format!("{scheme}://{}", of(address));
        }
    };
    for node in &mut endpoints.nodes {
        [&mut node.rpc, &mut node.ws, &mut node.web].into_iter().for_each(replace);
        node.getwork.iter_mut().for_each(replace);
        node.p2p = of(node.p2p);
    }
    for link in &mut network.links {
        (link.listen, link.target) = (of(link.listen), of(link.target));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::folder::Folder;
    use crate::plan::{Options, Plan};
    use synod_node::config::Config;
    use synod_types::genesis::Ordering;

    #[test]
    fn a_port_that_was_taken_gives_way_in_every_file() {
        let root = tempfile::tempdir().expect("a folder");
        let folder = Folder::lock(root.path()).expect("free");
        let options = Options {
            ordering: Ordering::Pbft,
            nodes: 4,
            mining_threads: 0,
            seed: Some(7),
            rpc_port: 36_545,
            p2p_port: 36_600,
            web_port: 36_700,
            getwork_port: 36_800,
            sync: true,
            faults: true,
            hash_rate: 1e6,
            spacing_seconds: 2,
            roomy: false,
            heartbeat: synod_node::config::Span::default(),
            chain_id: None,
            fork: None,
            native_as_type_2: false,
            consortium: Default::default(),
        };
        let plan = Plan::new(&options).expect("free ports");
        let (p2p, link) = (plan.nodes[2].p2p, plan.links[0].listen);
        let mut endpoints = folder.write(&plan, &options).expect("written");
        drop(plan);
        let mut network = folder.network().expect("written");
        let web: SocketAddr = endpoints.nodes[0].web["http://".len()..].parse().expect("an address");
        let others = [web, p2p, link].map(|address| TcpListener::bind(address).expect("free"));

        let running = endpoints.nodes[3].name.clone();
        let stopped: Vec<String> =
            endpoints.nodes.iter().map(|node| node.name.clone()).filter(|name| *name != running).collect();
        let moved = move_taken(root.path(), &mut endpoints, &mut network, &stopped).expect("free ports");
        let from: Vec<SocketAddr> = moved.iter().map(|one| one.from).collect();
        assert_eq!(from, [web, p2p, link]);

        let config = |node: usize| {
            Config::load(&root.path().join(format!("node{node}/node.toml"))).expect("it still reads")
        };
        assert_eq!(config(0).web.listen, moved[0].to);
        assert_eq!(endpoints.nodes[0].web, format!("http://{}", moved[0].to));
        assert_eq!(config(2).p2p.listen, [moved[1].to]);
        assert!(network.links.iter().filter(|link| link.to == 2).all(|link| link.target == moved[1].to));
        let dialled = format!("/tcp/{}/", moved[2].to.port());
        assert!(config(0).p2p.peers.iter().any(|peer| peer.contains(&dialled)), "{dialled}");
        drop(others);
        let again = move_taken(root.path(), &mut endpoints, &mut network, &stopped).expect("free ports");
        assert!(again.is_empty(), "what is free stays: {again:?}");
    }
}
