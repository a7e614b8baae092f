//! Reads evidence of forks and lies from the folders of the local network's nodes.

use synod_api::diagnosis::of_fork;
use synod_api::types::{Concern, StatusView};
use synod_node::driver::{self, divergence};

use crate::client::locate::endpoints;
use crate::context::Context;

/// The fork for which a local node has stopped. Only nodes that are down count: the others tell for themselves.
pub(super) fn fork(context: &Context, is_down: impl Fn(&str) -> bool) -> Option<Concern> {
    let home = context.home().ok()?;
    let own = endpoints(&home).ok()??;
    own.located().map(|(name, _)| name).filter(|name| is_down(name)).find_map(|name| {
        let found = divergence(&home.testnet().join(&name))?;
        let sides =
            format!("{name} has {} and has stopped, and the committee has {}", found.ours, found.theirs);
        Some(of_fork(found.height.0, &sides))
    })
}

/// Whether a member of the asked node's network is a local node that was made to lie.
pub(super) fn has_lied(context: &Context, status: &StatusView, member: &str) -> bool {
    let Ok(home) = context.home() else { return false };
    let own =
        endpoints(&home).ok().flatten().filter(|own| own.genesis_hash == status.genesis_hash.to_string());
    own.is_some_and(|own| own.located().any(|(name, _)| name == member))
        && driver::has_lied(&home.testnet().join(member))
}
