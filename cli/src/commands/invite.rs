//! `synod invite`: prints an invitation code with which other nodes can join this node's network.
//!
//! Without `--address`, the code has the router's port mapping and `p2p.announce`. If there is a mapping, or
//! `p2p.announce` is empty, the code also has the addresses of interfaces that are up and that the node
//! listens on. Real interfaces are preferred to bridges.
//!
//! Remaining space goes to connected members, and to two random peers that the node has reached. Peers are
//! omitted if they are less widely reachable than this node, or if `p2p.learn` is false. A peer that
//! announces a host name is listed by that name.

use std::fmt;
use std::hash::{BuildHasher, RandomState};
use std::net::{SocketAddr, ToSocketAddrs};
use std::path::PathBuf;
use std::time::{Duration, Instant};

use clap::Args;
use serde::Serialize;
use synod_api::codes;
use synod_api::types::{NatView, ReachView, StatusView};
use synod_client::failure::{Failure, Outcome};
use synod_network::{Endpoint, Invitation, PeerAddress, PeerName, Scope, interface_addresses, listen};
use synod_node::config::Config;
use synod_node::{discovery, home, port_mapping};
use synod_types::{B256, Genesis};

use crate::client::Node;
use crate::client::local_address::local_url;
use crate::context::Context;
use crate::node_start;
use crate::reachability::{lost_port_warning, nat_advice};
use crate::setup::invitation::refuse_testnet;
use crate::wallet::password::PasswordSource;

/// The maximum number of the node's own addresses in an invitation code, not counting one extra IPv6 address.
/// The code holds up to four addresses, so this limit leaves space for other peers.
const OWN_ADDRESSES: usize = 2;
const MAPPING_TIMEOUT: Duration = Duration::from_secs(15);
const MAPPING_POLL: Duration = Duration::from_millis(200);

/// Print an invitation code for a node's network
///
/// Pass the code to `synod join`. It contains the genesis hash and up to four peer addresses, and is not
/// secret. Any node can invite. If the node is not running, this command asks for its password.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  synod invite --config ours/node.toml\n  synod invite --config ours/node.toml --address paris.example:30300"
)]
pub(crate) struct Invite {
    /// The node's configuration file
    #[arg(long, value_name = "FILE", default_value = "node.toml")]
    config: PathBuf,
    /// Address at which others can reach this node; can be repeated [default: the mapped address and
    /// p2p.announce, or this machine's addresses]
    #[arg(long, value_name = "HOST:PORT")]
    address: Vec<Endpoint>,
    #[command(flatten)]
    password: PasswordSource,
}

#[derive(Serialize)]
struct Invited {
    invitation: String,
    genesis_hash: B256,
    peers: Vec<String>,
    /// How widely this node's addresses in the invitation can be reached: `loopback`, `private` or `public`.
    scope: &'static str,
}

struct Running {
    node: Node,
    status: StatusView,
}

impl Invite {
    /// Prints the invitation code, and explains from which networks it can be used.
    ///
    /// # Errors
    /// Fails if the node's files cannot be read, or if the node has no usable address.
    pub(crate) fn run(self, context: &Context) -> Outcome<()> {
        let (mut config, genesis) = node_start::read_config_and_genesis(&self.config)?;
        refuse_testnet(&genesis)?;
        let mut others = discovery::read_book(&config.folder, genesis.hash()).reachable_by_name();
        // The invited node keeps these as configured peers. Shuffle them so that a chosen key cannot secure a
        // place, and take only two so that untrusted peers fill at most a quarter of the outbound
        // connections.
        let random = RandomState::new();
        others.sort_by_cached_key(|peer| random.hash_one(peer.name));
        let mut member_addresses = Vec::new();
        let (name, running) = self.find_node(context, &config, &genesis)?;
        let mut lost_port = None;
        let mut nat = port_mapping::detect_nat(&config.p2p.listen);
        if let Some(Running { node, status }) = running {
            member_addresses = connected_member_addresses(&node);
            if !genesis.ordering.has_committee() && status.base_height.0 > 0 {
                context.output.warning(
                    "this node has pruned blocks; new nodes must also reach a node that keeps \
                     everything",
                );
            }
            // Use the running node's addresses, because flags may have overridden the configuration file.
            if let Some(reach) = wait_for_port_mapping(&node, status) {
                lost_port_warning(&reach).iter().for_each(|warning| context.output.warning(warning));
                lost_port = reach.lost_port;
                nat = reach.nat;
                config.p2p.listen = reach.listen;
                config.p2p.announce = reach.announce;
            }
        } else if home::is_locked(&config.folder) {
            context.output.warning(
                "the node is running with settings that differ from its configuration file; name it with \
                 --rpc",
            );
        } else {
            context
                .output
                .warning("the node does not answer; it must be running when the invitation is used");
        }
        let mut own = self.own_addresses(&config)?;
        if self.address.is_empty()
            && let Some(NatView::Mapped { address, .. }) = &nat
        {
            // The invitation must stay valid when the node gets its former port back.
            own.extend(lost_port.map(|port| Endpoint::from(SocketAddr::new(address.ip(), port))));
            // The mapped address serves neither IPv6-only guests nor, with many routers, those in the same home.
            own.extend(machine_addresses(&config));
            own.truncate(OWN_ADDRESSES + 1);
        } else if self.address.is_empty() && !config.p2p.announce.is_empty() {
            context.output.note(
                "This node's address comes from p2p.announce. If the address has changed, correct that \
                 setting and restart the node, or give --address.",
            );
        }
        let Some(scope) = own.iter().filter_map(Endpoint::scope).max() else {
            return Err(Failure::failed(codes::NO_ADDRESS, "this node has no address that others can use")
                .hint("set p2p.listen in its node.toml, or give --address HOST:PORT"));
        };
        warn_of_missing_ip_versions(context, &own, &config.p2p.listen);
        let mut peers: Vec<_> = own.into_iter().map(|endpoint| PeerAddress { name, endpoint }).collect();
        // Fill the remaining entries with peers that are reachable at least as widely as this node.
        let is_usable = |other: &PeerAddress| config.p2p.learn && other.endpoint.scope() >= Some(scope);
        others.retain(is_usable);
        others.dedup_by_key(|other| other.name);
        others.truncate(2);
        for other in member_addresses.into_iter().filter(is_usable).chain(others) {
            if peers.len() < Invitation::PEERS && peers.iter().all(|peer| peer.name != other.name) {
                peers.push(other);
            }
        }
        let port = config.p2p.listen.first().map_or(0, |socket| socket.port());
        let (scope, audience) = match scope {
            Scope::Loopback => (
                "loopback",
                format!(
                    "this machine only; for others, it needs a network and p2p.listen = [\"0.0.0.0:{port}\"]"
                ),
            ),
            Scope::Private if matches!(nat, Some(NatView::NoPublicAddress { .. })) => {
                ("private", "this network segment".to_owned())
            }
            Scope::Public if matches!(nat, Some(NatView::Mapped { .. })) && self.address.is_empty() => {
                ("public", "the internet".to_owned())
            }
            Scope::Private => (
                "private",
                format!(
                    "this network segment; for the internet, forward TCP port {port} and give --address HOST:{port}"
                ),
            ),
            Scope::Public => (
                "public",
                format!("the internet, if firewalls and routers forward connections to TCP port {port}"),
            ),
        };
        context.output.result(&Invited {
            invitation: Invitation { genesis: genesis.hash(), peers: peers.clone() }.to_string(),
            genesis_hash: genesis.hash(),
            peers: peers.iter().map(ToString::to_string).collect(),
            scope,
        });
        let named: Vec<String> = peers.iter().map(|peer| peer.endpoint.to_string()).collect();
        context.output.note(format_args!(
            "It names {}.\nThis node's address is for {audience}.\nOthers run: synod join INVITATION",
            named.join(", ")
        ));
        if let Some(advice) = nat.and_then(|nat| self.router_advice(&nat, &config)) {
            context.output.note(format_args!("Note: {advice}."));
        }
        if genesis.consortium.closed {
            context.output.note(
                "The network was created as a closed network. If it is still closed, also share a \
                     copy of genesis.json.",
            );
        }
        Ok(())
    }

    /// Returns advice on port forwarding to print with the invitation, if any applies. The general advice for
    /// a node behind a router is omitted if the operator has set the node's address explicitly.
    fn router_advice(&self, nat: &NatView, config: &Config) -> Option<String> {
        match nat {
            NatView::BehindRouter if !self.address.is_empty() || !config.p2p.announce.is_empty() => None,
            NatView::BehindRouter if config.p2p.map_port => Some(
                "the public address is known only once the node runs with p2p.map_port; invite again then"
                    .to_owned(),
            ),
            _ => nat_advice(nat),
        }
    }

    /// Returns the peer id of the node that `config` describes. If that node is running and responds at its
    /// configured RPC address or at `--rpc`, also returns a client for it and its status.
    fn find_node(
        &self,
        context: &Context,
        config: &Config,
        genesis: &Genesis,
    ) -> Outcome<(PeerName, Option<Running>)> {
        let ask = |node: Node| {
            let status = home::is_locked(&config.folder).then(|| node.status())?.ok()?;
            (status.genesis_hash == genesis.hash()).then_some(Running { node, status })
        };
        let usual = context.nested_for_node(local_url(config.rpc.listen)).node().ok().and_then(ask);
        let same = usual.as_ref().filter(|node| node.status.name == config.name);
        let name: PeerName = match same.and_then(|node| node.status.peer_id.parse().ok()) {
            Some(name) => name,
            None => self
                .password
                .unlock("the node's key", |password| node_start::decrypt_peer_id(config, password))?,
        };
        let mut all = usual.into_iter().chain(context.nodes_from_rpc_option()?.into_iter().filter_map(ask));
        Ok((name, all.find(|node| node.status.peer_id == name.to_string())))
    }

    /// Returns this node's addresses for the invitation: `--address` if given, otherwise `p2p.announce`,
    /// otherwise the most widely reachable addresses of this machine.
    fn own_addresses(&self, config: &Config) -> Outcome<Vec<Endpoint>> {
        if self.address.len() > Invitation::PEERS
            || self.address.iter().any(|address| address.scope().is_none())
        {
            return Err(Failure::usage(
                codes::BAD_ADDRESS,
                "--address takes up to four addresses that others can dial",
            )
            .hint(
                "0.0.0.0, link-local addresses and port 0 cannot be dialled; use an address such as \
                 203.0.113.5:30300",
            ));
        }
        if !self.address.is_empty() {
            return Ok(self.address.clone());
        }
        let own: Vec<Endpoint> = config.p2p.announce.iter().filter_map(|text| text.parse().ok()).collect();
        if own.is_empty() {
            return Ok(machine_addresses(config));
        }
        let widest = own.iter().filter_map(Endpoint::scope).max();
        Ok(own.into_iter().filter(|address| address.scope() == widest).take(OWN_ADDRESSES).collect())
    }
}

/// Returns the node's addresses. If the node has just started, waits for its first port mapping request to
/// finish.
fn wait_for_port_mapping(node: &Node, status: StatusView) -> Option<ReachView> {
    let began = Instant::now();
    let mut reach = status.reach?;
    while reach.nat == Some(NatView::Pending) && began.elapsed() < MAPPING_TIMEOUT {
        std::thread::sleep(MAPPING_POLL);
        reach = node.status().ok()?.reach?;
    }
    Some(reach)
}

/// Returns the most widely reachable addresses of the network interfaces on which the node listens for peers.
fn machine_addresses(config: &Config) -> Vec<Endpoint> {
    let local = config.p2p.listen.iter().copied().flat_map(interface_addresses).collect();
    pick_addresses(local).into_iter().map(Endpoint::from).collect()
}

/// Picks this machine's most widely reachable addresses for an invitation: public before private before
/// loopback. Many invited nodes have no IPv6, so private IPv4 addresses are kept even if there is a public
/// IPv6 address.
fn pick_addresses(local: Vec<SocketAddr>) -> Vec<SocketAddr> {
    let scope = |socket: &SocketAddr| Scope::of(socket.ip());
    let Some(widest) = local.iter().filter_map(scope).max() else { return Vec::new() };
    let (mut picked, ipv6): (Vec<_>, Vec<_>) = local.into_iter().partition(SocketAddr::is_ipv4);
    let widest_ipv4 = picked.iter().filter_map(scope).max();
    let required = widest_ipv4.max(Some(widest.min(Scope::Private)));
    picked.retain(|socket| scope(socket) == required);
    picked.truncate(OWN_ADDRESSES);
    picked.extend(ipv6.into_iter().find(|socket| scope(socket) == Some(widest)));
    picked
}

/// Warns about each address whose IP version the node does not listen on, and notes if all public addresses
/// are IPv6.
fn warn_of_missing_ip_versions(context: &Context, own: &[Endpoint], listeners: &[SocketAddr]) {
    for socket in own.iter().filter_map(Endpoint::socket) {
        let family = listen::family_name(socket);
        let wildcard = if socket.is_ipv4() { "0.0.0.0" } else { "[::]" };
        let port = listeners.first().unwrap_or(&socket).port();
        if listen::is_family_missing(socket) {
            context.output.warning(format_args!(
                "{socket} will not work: this machine has no {family}, whatever p2p.listen says"
            ));
        } else if listeners.iter().all(|listener| listener.is_ipv4() != socket.is_ipv4()) {
            context.output.warning(format_args!(
                "{socket} will not work: the node does not listen for {family}; add \"{wildcard}:{port}\" to p2p.listen and restart it"
            ));
        }
    }
    let public: Vec<_> = own.iter().filter(|endpoint| endpoint.scope() == Some(Scope::Public)).collect();
    if !public.is_empty()
        && public.iter().all(|endpoint| endpoint.socket().is_some_and(|socket| socket.is_ipv6()))
    {
        context.output.note(
            "Nodes on the internet need IPv6 to reach this node: the invitation has no public IPv4 \
                 address.",
        );
    }
}

/// Returns the addresses of the connected validators, for use in an invitation. Returns nothing if the
/// network is closed (permissioned).
///
/// An invited node dials these addresses without further checks, so they are checked here. Host names are
/// resolved, and a private address is dropped if the validator that advertises it is connected over a public
/// address.
fn connected_member_addresses(node: &Node) -> Vec<PeerAddress> {
    let is_open = node.rules(None, None).is_ok_and(|rules| !rules.settings.closed);
    let peers = node.peers().unwrap_or_default();
    let committee = node.validators();
    if !is_open {
        return Vec::new();
    }
    let members = committee.into_iter().flat_map(|view| view.members);
    let members = members.filter_map(|member| {
        let peer = peers.iter().find(|peer| Some(&peer.peer_id) == member.peer_id.as_ref())?;
        let scope = peer.address.parse::<Endpoint>().ok()?.scope()?;
        let signed: Endpoint = member.addresses.first()?.parse().ok()?;
        let socket =
            signed.socket().or_else(|| (signed.host_name()?, signed.port()).to_socket_addrs().ok()?.min())?;
        scope.may_share(socket).then_some(PeerAddress::new(peer.peer_id.parse().ok()?, socket))
    });
    members.collect()
}

impl fmt::Display for Invited {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.invitation)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_invitation_names_the_best_addresses_of_both_families() {
        let sockets = |text: &str| text.split(' ').map(|socket| socket.parse().unwrap()).collect::<Vec<_>>();
        for (local, expected) in [
            ("127.0.0.1:1 10.0.0.5:1 [::1]:1 [2001:db8::1]:1 [2001:db8::2]:1", "10.0.0.5:1 [2001:db8::1]:1"),
            ("10.0.0.5:1 203.0.113.5:1 [fd00::1]:1", "203.0.113.5:1"),
            ("127.0.0.1:1 [fe80::1]:1 [fd00::1]:1", "[fd00::1]:1"),
            ("127.0.0.1:1", "127.0.0.1:1"),
        ] {
            assert_eq!(pick_addresses(sockets(local)), sockets(expected));
        }
    }
}
