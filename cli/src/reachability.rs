//! Describes a node's connectivity for `chain status`, `doctor` and `join`: whether other nodes can reach it,
//! whether it depends on a single peer, and whether its peers send it blocks. Only the last check applies to
//! a test network, which runs on one machine.
//!
//! In the JSON status, `reach.nat.state` is `behind_router` (a private address, and port mapping is off),
//! `pending`, `mapped`, `failed` or `no_public_address`. `reach.lost_port` is the public port that earlier
//! invitations name, while the router grants a different one.

use synod_api::types::{NatView, ReachView, ReachedFrom, StatusView};
use synod_node::port_mapping::PUBLISHED_PORT_FILE;
use synod_types::Height;

use crate::client::Node;
use crate::output::escape_line;

/// The CLI warns if a node is more than this many blocks behind all its peers and is not syncing.
const BEHIND: u64 = 100;
/// The hint for a node that lags behind its peers but receives no blocks.
pub(crate) const ASK_FOR_BLOCKS: &str = "check this machine's clock; if it is right, the peers may have pruned the blocks, so ask for an invitation from a node that keeps everything";

/// Returns the lowest chain height that any of the node's peers reports.
pub(crate) fn lowest_peer_height(node: &Node) -> Option<Height> {
    node.peers().into_iter().flatten().filter_map(|peer| peer.height).min()
}

/// Returns a warning if the node lags far behind all its peers and is not syncing.
pub(crate) fn left_behind_warning(status: &StatusView, lowest_peer: Option<Height>) -> Option<String> {
    let height = status.head.height;
    let lowest = lowest_peer?;
    (status.syncing.is_none() && lowest.0.saturating_sub(height.0) > BEHIND)
        .then(|| format!("at block {height}; the peers are at block {lowest}, but no block arrives"))
}

/// Describes whether the node has received connections from outside, and the state of its port mapping.
pub(crate) fn describe_reachability(status: &StatusView) -> Option<String> {
    if status.testnet {
        return None;
    }
    let reach = status.reach.as_ref()?;
    let reached = describe_inbound_peers(reach, status.peers);
    // If the node announces an address or has public inbound peers, the operator has opened the port
    // manually.
    let is_open = !reach.announce.is_empty() || reach.public_inbound_peers.is_some_and(|peers| peers > 0);
    let nat = reach.nat.as_ref().filter(|nat| !(is_open && **nat == NatView::BehindRouter));
    Some(match nat.and_then(nat_advice) {
        // Omit the advice to open the port, because the port is already mapped or opening it cannot help.
        Some(advice)
            if matches!(nat, Some(NatView::Mapped { .. } | NatView::NoPublicAddress { .. }))
                && reach.reached_from != Some(ReachedFrom::Public) =>
        {
            advice
        }
        Some(advice) => format!("{reached}; {advice}"),
        None => reached,
    })
}

/// Describes the state of the port mapping, with advice for the operator.
pub(crate) fn nat_advice(nat: &NatView) -> Option<String> {
    const ALTERNATIVES: &str = "port forwarding cannot make this node reachable, so use IPv6 or a VPN";
    Some(match nat {
        NatView::BehindRouter => {
            "this node is behind a router; start it with --map-port to open the port automatically".to_owned()
        }
        NatView::Mapped { address, protocol } => {
            format!("the router forwards {address} to this node ({})", escape_line(protocol))
        }
        NatView::NoPublicAddress { outer: Some(outer) } => {
            format!(
                "the outer address {outer} is not public, which means carrier-grade NAT or a second router; {ALTERNATIVES}"
            )
        }
        NatView::NoPublicAddress { outer: None } => {
            format!(
                "the router has no public address. Unless it is offline, that means carrier-grade NAT or a second router; {ALTERNATIVES}"
            )
        }
        NatView::Failed { reason } => format!(
            "the port could not be mapped ({}); enable UPnP or NAT-PMP on the router, or forward the port by hand",
            escape_line(reason)
        ),
        _ => return None,
    })
}

/// Returns a warning while the router forwards a different public port from the one that earlier invitations name.
pub(crate) fn lost_port_warning(reach: &ReachView) -> Option<String> {
    let port = reach.lost_port?;
    Some(format!(
        "the router has not granted public port {port}, so earlier invitations do not reach this node; the node \
         keeps requesting that port. To give it up, delete {PUBLISHED_PORT_FILE} in the node's data directory and \
         send new invitations"
    ))
}

fn describe_inbound_peers(reach: &ReachView, peers: u32) -> String {
    let port = reach.listen.iter().find(|socket| !socket.ip().is_loopback()).map(|socket| socket.port());
    let inbound_peers = (peers as usize).saturating_sub(reach.outbound_peers);
    let is_current = reach.public_inbound_peers.unwrap_or(inbound_peers) > 0;
    match (reach.reached_from, port) {
        (Some(ReachedFrom::Public), _) if !is_current => {
            "no peer on the internet is connected to this node's port now, although one was earlier"
                .to_owned()
        }
        (Some(ReachedFrom::Public), _) => "this node has been reached from the internet".to_owned(),
        (_, None) => {
            "nobody can reach this node from outside: p2p.listen is for this machine only".to_owned()
        }
        (Some(ReachedFrom::Private), Some(port)) => format!(
            "this node has been reached from a private network only; for the internet, forward TCP port {port}"
        ),
        (_, Some(port)) => format!(
            "nobody has reached this node from outside since it started; TCP port {port} must be open"
        ),
    }
}

/// Returns a warning if this node has only one peer, or if none of its peers accepts connections, so that the
/// network may depend on this node. Voting validators get no warning, because their connections are checked
/// separately.
pub(crate) fn connectivity_warning(status: &StatusView) -> Option<&'static str> {
    let votes = status.facts.get("votes").is_some_and(|votes| votes == "true");
    if status.testnet || votes {
        return None;
    }
    let reach = status.reach.as_ref()?;
    match status.peers {
        1 => Some(
            "this node depends on one peer, and is isolated if that peer leaves; more nodes should \
             join, with an open port for peers",
        ),
        2.. if reach.outbound_peers == 0 && reach.reachable_peers == Some(0) => Some(
            "the network may depend on this node: it can dial none of its peers; some of them should \
             open their port for peers",
        ),
        _ => None,
    }
}
