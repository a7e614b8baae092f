//! Assigns the ports of a test network.
//!
//! Free ports are chosen when the network is created, and replaced if other programs take them later. A
//! stopped network returns to its original ports once they are free again, unless the user has edited them.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::path::Path;
use std::time::Duration;

use serde::Serialize;
use synod_network::listen;

use crate::error::TestnetError;
use crate::folder::{Endpoint, Endpoints, Network, file_error, write_text};
use crate::plan::Options;
use crate::{process, proxy};

/// If a node's preferred port is in use, this many following ports are tried before giving up.
const REACH: u16 = 200;

/// An allocator of free loopback ports. It keeps each port bound until it is dropped, so that no port is
/// assigned twice.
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
    /// Reserves the port `first + number` if it is free, and otherwise the next free port above it.
    pub(crate) fn reserve_next_free(&mut self, first: u16, number: u16) -> Result<SocketAddr, TestnetError> {
        let start = first.checked_add(number).ok_or(TestnetError::NoPort(first))?;
        for port in start..=start.saturating_add(REACH) {
            if let Some(address) = self.reserve_exact(SocketAddr::from((Ipv4Addr::LOCALHOST, port))) {
                return Ok(address);
            }
        }
        Err(TestnetError::NoPort(start))
    }

    /// Reserves exactly this address. Returns `None` if it is in use.
    pub(crate) fn reserve_exact(&mut self, address: SocketAddr) -> Option<SocketAddr> {
        let listener = listen::bind(address).ok()?;
        let address = listener.local_addr().ok()?;
        self.held.push(listener);
        Some(address)
    }
}

/// Returns true if a node or the proxy did not start because one of its ports was in use. Only the process's own message
/// shows that: the port may be free again, because a competing network has given up on it too.
pub(crate) fn is_conflict(error: &TestnetError) -> bool {
    let (TestnetError::Died { tail: message, .. } | TestnetError::Proxy(message)) = error else {
        return false;
    };
    message.contains(&std::io::Error::from(rustix::io::Errno::ADDRINUSE).to_string())
}

/// Pauses for a random time of up to half a second, so that two networks do not choose the same ports again.
pub(crate) fn back_off() {
    let milliseconds = getrandom::u64().unwrap_or_default() % 500;
    std::thread::sleep(Duration::from_millis(milliseconds));
}

/// Returns a node's listen addresses. The getwork address is included only if `has_miners` is set.
fn addresses(node: &Endpoint, has_miners: bool) -> impl Iterator<Item = SocketAddr> {
    let getwork = if has_miners { node.getwork.as_ref() } else { None };
    let urls = [Some(&node.rpc), Some(&node.web), getwork].into_iter().flatten();
    urls.filter_map(|url| socket_address_of(url)).chain([node.p2p])
}

/// Returns the address in a URL of `endpoints.json`.
pub fn socket_address_of(url: &str) -> Option<SocketAddr> {
    url.split_once("://")?.1.parse().ok()
}

/// Returns the base ports for RPC, peers, the web server and getwork, in that order.
pub fn first_ports(options: &Options) -> [u16; 4] {
    [options.first_node_rpc_port(), options.p2p_port, options.web_port, options.getwork_port]
}

/// Returns a node's listen addresses, in the order of [`first_ports`].
pub fn of_node(node: &Endpoint) -> [Option<SocketAddr>; 4] {
    [
        socket_address_of(&node.rpc),
        Some(node.p2p),
        socket_address_of(&node.web),
        node.getwork.as_deref().and_then(socket_address_of),
    ]
}

/// Reassigns the ports of a stopped test network, giving node `i` the base port plus `i` where possible. Each
/// kind of port (RPC, peer, web or getwork) is reassigned only if `wanted` changes its base port, or if more
/// nodes would then get their preferred port. Returns true if anything changed.
///
/// # Errors
/// Fails if no port is free, or if a file cannot be read or written.
pub(crate) fn reassign_from_base_ports(
    root: &Path,
    endpoints: &mut Endpoints,
    network: &mut Network,
    wanted: &Options,
) -> Result<bool, TestnetError> {
    let before = first_ports(&network.options);
    let firsts = first_ports(wanted);
    let mut present: [Vec<SocketAddr>; 4] =
        std::array::from_fn(|kind| endpoints.nodes.iter().filter_map(|node| of_node(node)[kind]).collect());
    // The proxy's ports follow the initial nodes' peer ports, and precede those of nodes that joined later.
    let founders = network.options.nodes.min(endpoints.nodes.len());
    present[1].splice(founders..founders, network.links.iter().map(|link| link.listen));
    let mut new_addresses = BTreeMap::new();
    for (kind, first) in firsts.into_iter().enumerate() {
        let displaced = |all: &[SocketAddr]| {
            (usize::from(first)..).zip(all).filter(|(own, has)| *own != usize::from(has.port())).count()
        };
        // Keep the user's ports. A port outside the automatic search range must be one, too.
        let is_chosen = |has: &SocketAddr| {
            has.port().wrapping_sub(first) > 3 * REACH || network.edited_ports.contains(&has.port())
        };
        if displaced(&present[kind]) == 0 || first == before[kind] && present[kind].iter().any(is_chosen) {
            continue;
        }
        let mut ports = Ports::default();
        let staying =
            (0..4).filter(|other| *other < kind || *other > kind && before[*other] == firsts[*other]);
        for address in staying.flat_map(|other| &present[other]) {
            ports.reserve_exact(*address);
        }
        let found = (0..).zip(&present[kind]).map(|(number, _)| ports.reserve_next_free(first, number));
        let found: Vec<SocketAddr> = found.collect::<Result<_, _>>()?;
        if first != before[kind] || displaced(&found) < displaced(&present[kind]) {
            network.edited_ports.retain(|port| present[kind].iter().all(|has| has.port() != *port));
            new_addresses.extend(present[kind].iter().copied().zip(found.iter().copied()));
            present[kind] = found;
        }
    }
    if !new_addresses.is_empty() {
        rewrite_node_configs(root, endpoints, &new_addresses)?;
        apply_new_addresses(endpoints, network, &new_addresses);
    }
    let options = &mut network.options;
    [_, options.p2p_port, options.web_port, options.getwork_port] = firsts;
    options.rpc_port = wanted.rpc_port;
    Ok(before != firsts || !new_addresses.is_empty())
}

/// Adopts the listen addresses that the user has edited in the `node.toml` of stopped nodes, and tells the other nodes
/// of a new peer port. Returns true if anything changed.
///
/// # Errors
/// Fails without changing a file if the network already uses an edited address. Also fails on an I/O error.
pub(crate) fn adopt_edited_addresses(
    root: &Path,
    endpoints: &mut Endpoints,
    network: &mut Network,
) -> Result<bool, TestnetError> {
    let mut new_addresses = BTreeMap::new();
    let mut peer_places = BTreeMap::new();
    let mut edits = Vec::new();
    for node in endpoints.nodes.iter().filter(|node| process::running_pid(node).is_none()) {
        // The node itself reports a faulty file when it starts.
        let Ok(config) = node.settings() else { continue };
        let peer_port = config.p2p.listen.first().map_or(node.p2p.port(), SocketAddr::port);
        let peer_address = SocketAddr::new(node.p2p.ip(), peer_port);
        let configured = [config.rpc.listen, peer_address, config.web.listen, config.getwork.listen];
        for (known, mut edited) in of_node(node).into_iter().zip(configured) {
            if edited.ip().is_unspecified() {
                edited.set_ip(Ipv4Addr::LOCALHOST.into());
            }
            let Some(known) = known.filter(|known| *known != edited && edited.port() != 0) else { continue };
            if known.port() != edited.port() {
                network.edited_ports.insert(edited.port());
            }
            if known == node.p2p {
                peer_places.insert(known, edited);
            }
            new_addresses.insert(known, edited);
            edits.push((node.folder.join("node.toml"), edited));
        }
    }
    apply_new_addresses(endpoints, network, &new_addresses);
    // Addresses identify their listeners here, so two listeners with one address could never be separated again.
    let listeners = endpoints.nodes.iter().flat_map(of_node).flatten();
    let listeners: Vec<_> = listeners.chain(network.links.iter().map(|link| link.listen)).collect();
    for (path, address) in edits {
        if listeners.iter().filter(|other| **other == address).count() > 1 {
            return Err(TestnetError::PortTwice { path, port: address.port() });
        }
    }
    if !peer_places.is_empty() {
        rewrite_node_configs(root, endpoints, &peer_places)?;
    }
    Ok(!new_addresses.is_empty())
}

/// Moves stopped nodes, and the links of a stopped proxy, to new ports if other programs use the old ones.
/// Updates `endpoints`, `network` and the nodes' configuration files.
///
/// # Errors
/// Fails if no port is free, or if a file cannot be read or written.
pub(crate) fn reassign_taken_ports(
    root: &Path,
    endpoints: &mut Endpoints,
    network: &mut Network,
    stopped: &[String],
) -> Result<Vec<Moved>, TestnetError> {
    let mut ports = Ports::default();
    let mut taken = Vec::new();
    let has_miners = endpoints.has_miners();
    for node in endpoints.nodes.iter().filter(|node| stopped.contains(&node.name)) {
        let not_free = addresses(node, has_miners).filter(|address| ports.reserve_exact(*address).is_none());
        taken.extend(not_free.map(|address| (node.name.clone(), address)));
    }
    // The getwork ports are unused under a committee, but must not be given to another listener.
    for address in endpoints.nodes.iter().filter_map(|node| of_node(node)[3]) {
        ports.reserve_exact(address);
    }
    if !network.proxy(root).is_some_and(proxy::answers) {
        for link in &network.links {
            if ports.reserve_exact(link.listen).is_none() {
                taken.push((format!("node{}", link.from), link.listen));
            }
        }
    }
    let mut moved = Vec::with_capacity(taken.len());
    for (name, from) in taken {
        moved.push(Moved { name, from, to: ports.reserve_next_free(from.port(), 1)? });
    }
    let new_addresses: BTreeMap<SocketAddr, SocketAddr> =
        moved.iter().map(|change| (change.from, change.to)).collect();
    if !new_addresses.is_empty() {
        rewrite_node_configs(root, endpoints, &new_addresses)?;
        apply_new_addresses(endpoints, network, &new_addresses);
    }
    Ok(moved)
}

/// Updates every node's `node.toml` after a change of ports; `new_addresses` maps each old address to its new one.
/// All other text is preserved, because users edit these files.
fn rewrite_node_configs(
    root: &Path,
    endpoints: &Endpoints,
    new_addresses: &BTreeMap<SocketAddr, SocketAddr>,
) -> Result<(), TestnetError> {
    for node in &endpoints.nodes {
        let path = root.join(&node.name).join("node.toml");
        let before = std::fs::read_to_string(&path).map_err(|source| file_error(&path, source))?;
        // Each value is replaced once: one node's new address may be another's old one.
        let text = before
            .split('"')
            .map(|value| replace_address(value, new_addresses))
            .collect::<Vec<_>>()
            .join("\"");
        if text != before {
            write_text(&path, &text)?;
        }
    }
    Ok(())
}

/// Rewrites one string value of `node.toml` after a change of ports. A listen address or peer address that
/// `new_addresses` maps to a new port is updated; any other value is returned unchanged.
fn replace_address(value: &str, new_addresses: &BTreeMap<SocketAddr, SocketAddr>) -> String {
    let dialled = |address: &SocketAddr| format!("/ip4/{}/tcp/{}/", address.ip(), address.port());
    let new = match value.parse::<SocketAddr>() {
        // Keep the IP address, because the user may have opened the port to other machines.
        Ok(own) => new_addresses
            .get(&(Ipv4Addr::LOCALHOST, own.port()).into())
            .map(|to| SocketAddr::new(own.ip(), to.port()).to_string()),
        Err(_) => new_addresses
            .iter()
            .find_map(|(from, to)| Some(dialled(to) + value.strip_prefix(&dialled(from))?)),
    };
    new.unwrap_or_else(|| value.to_owned())
}

fn apply_new_addresses(
    endpoints: &mut Endpoints,
    network: &mut Network,
    new_addresses: &BTreeMap<SocketAddr, SocketAddr>,
) {
    let of = |address: SocketAddr| new_addresses.get(&address).copied().unwrap_or(address);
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
        link.listen = of(link.listen);
        link.target = of(link.target);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::folder::Folder;
    use crate::plan::{Options, Plan};
    use synod_node::config::Config;
    use synod_test_features::wait::until;
    use synod_types::genesis::Ordering;

    #[test]
    fn a_port_in_use_is_replaced_in_every_configuration_file() {
        let root = tempfile::tempdir().expect("a folder");
        let folder = Folder::lock(root.path()).expect("free");
        let first = synod_network::ports::block().expect("free ports");
        let options = Options {
            ordering: Ordering::Pbft,
            nodes: 4,
            mining_threads: 0,
            seed: Some(7),
            rpc_port: first,
            p2p_port: first + 8,
            web_port: first + 32,
            getwork_port: first + 40,
            faults: true,
            ..crate::plan::tests::options()
        };
        let plan = Plan::new(&options).expect("free ports");
        let p2p = plan.nodes[2].p2p;
        let link = plan.links[0].listen;
        let mut endpoints = folder.write(&plan, &options).expect("written");
        drop(plan);
        let mut network = folder.network().expect("written");
        let web: SocketAddr = endpoints.nodes[0].web["http://".len()..].parse().expect("an address");
        let others = [web, p2p, link].map(|address| TcpListener::bind(address).expect("free"));

        let running = endpoints.nodes[3].name.clone();
        let stopped: Vec<String> =
            endpoints.nodes.iter().map(|node| node.name.clone()).filter(|name| *name != running).collect();
        let moved =
            reassign_taken_ports(root.path(), &mut endpoints, &mut network, &stopped).expect("free ports");
        let from: Vec<SocketAddr> = moved.iter().map(|change| change.from).collect();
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
        // A process that another test is starting holds copies of the listeners for a moment.
        until("free ports", || from.iter().all(|address| std::net::TcpStream::connect(address).is_err()));
        let again =
            reassign_taken_ports(root.path(), &mut endpoints, &mut network, &stopped).expect("free ports");
        assert!(again.is_empty(), "what is free stays: {again:?}");
    }
}
