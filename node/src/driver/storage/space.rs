//! A node whose disk is full does not end: it waits until there is room, and then starts again.
//!
//! Everything that the node has acknowledged is on disk at that time. A start reads only what is there, as after
//! any other failure. While the node waits, the RPC and `/ready` say why.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use synod_types::SecretKey;
use tokio::sync::watch;

use super::jobs::Failed;
use super::repair::RepairBackend;
use crate::config::Config;
use crate::driver::start::{NodeError, Opening, random};
use crate::home::Home;
use crate::identity::{self, Password};
use crate::network::PeerName;
use crate::rpc::RpcServer;
use crate::serving::descriptors::Shares;
use crate::web::{Readiness, ReadyView, WebServer};
use crate::{diagnosis, faults};

/// A node needs this much to continue: two segments of its block log.
const NEEDED: u64 = 32 * 1024 * 1024;
/// How often a waiting node looks for room.
const PAUSE: Duration = Duration::from_millis(500);

/// How many bytes are free on the folder's disk; none if the system does not say.
pub(crate) fn free(folder: &Path) -> Option<u64> {
    if faults::is_disk_full() {
        return Some(0);
    }
    let disk = rustix::fs::statvfs(folder).ok()?;
    Some(disk.f_bavail.saturating_mul(disk.f_frsize))
}

/// Whether the folder's disk has too little room for a node.
pub(crate) fn is_full(folder: &Path) -> bool {
    free(folder).is_some_and(|free| free < NEEDED)
}

/// Checks that a background job can write so many bytes, and leave the node what it needs.
pub(super) fn ask_for(folder: &Path, bytes: u64) -> Result<(), Failed> {
    if free(folder).is_some_and(|free| free < bytes + NEEDED) { Err(lack(bytes + NEEDED)) } else { Ok(()) }
}

/// The failure of a job that waits for so many free bytes.
pub(super) fn lack(bytes: u64) -> Failed {
    format!("it waits for {} MB of free space on its disk", bytes.div_ceil(1_000_000)).into()
}

/// Returns once the disk has room. `reason` is the failure that ended the node.
///
/// # Errors
/// The folder cannot be used, or a listener failed.
pub(crate) async fn wait_for_room(
    config: &Config,
    password: Option<&Password>,
    reason: &str,
) -> Result<(), NodeError> {
    let home = Home::open(&config.folder)?;
    let genesis = home.genesis();
    // Without this file nobody could find the process and end it. A node that has run left it for this.
    if !home.has_own_pid() {
        home.write_pid()?;
    }
    let key: SecretKey = identity::open(&config.folder, genesis.testnet, &random()?, password)?;
    let concern = diagnosis::of_full_disk(&config.name, reason);
    tracing::error!("{}; {}", concern.sentence, concern.hint);
    let said = watch::channel(concern.sentence.clone()).1;
    let readiness: Readiness = {
        let said = said.clone();
        Arc::new(move || ReadyView::not_yet(said.borrow().clone()))
    };
    let shares = Shares::now(config.getwork.enabled);
    let web = WebServer::of_node(config, genesis.testnet, shares.web, readiness)?;
    let opening = Opening { config, home: &home, genesis, key: &key, web: &web, shares };
    let peer = PeerName::from_bytes(key.public().0);
    let backend = RepairBackend::new(config, genesis, peer, None, said).concerned_by(concern);
    let rpc = RpcServer::start(opening.rpc(), Arc::new(backend)).await?;
    while is_full(&config.folder) {
        tokio::time::sleep(PAUSE).await;
        if faults::are_possible(config, genesis) {
            faults::refresh(&config.folder);
        }
    }
    tracing::info!("the disk has room again: the node starts");
    rpc.stop().await;
    web.stop().await;
    Ok(())
}
