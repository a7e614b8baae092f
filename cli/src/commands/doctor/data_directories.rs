//! Reads evidence of forks and Byzantine behaviour from the data directories of the local network's nodes.

use synod_api::diagnosis::of_fork;
use synod_api::types::{Concern, StatusView};
use synod_node::driver::{self, divergence};

use crate::client::locate::read_testnet_endpoints;
use crate::context::Context;

/// Returns the fork that caused a local node to stop, if any. Only stopped nodes are checked, because running
/// nodes report forks over RPC.
pub(super) fn find_fork_that_stopped_a_node(
    context: &Context,
    is_down: impl Fn(&str) -> bool,
) -> Option<Concern> {
    let home = context.home().ok()?;
    let own = read_testnet_endpoints(&home).ok()??;
    own.named_rpc_addresses().map(|(name, _)| name).filter(|name| is_down(name)).find_map(|name| {
        let found = divergence(&home.testnet().join(&name))?;
        let sides =
            format!("{name} has {} and has stopped, and the committee has {}", found.ours, found.theirs);
        Some(of_fork(found.height.0, &sides))
    })
}

/// Returns true if `member` is a node of the local network that `synod testnet attack` made Byzantine.
pub(super) fn was_made_byzantine(context: &Context, status: &StatusView, member: &str) -> bool {
    let Ok(home) = context.home() else { return false };
    let own = read_testnet_endpoints(&home)
        .ok()
        .flatten()
        .filter(|own| own.genesis_hash == status.genesis_hash.to_string());
    own.is_some_and(|own| own.named_rpc_addresses().any(|(name, _)| name == member))
        && driver::has_lied(&home.testnet().join(member))
}
