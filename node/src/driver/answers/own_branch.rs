//! Holds a miner's settled heights while it may be on a branch that no other node has (POW-20).
//!
//! The rule is the one that `--wait final` applies to the node's status. It changes only what the node reports, so
//! mining goes on and rewards mature.

use std::sync::Weak;
use std::time::{Duration, Instant};

use synod_api::diagnosis;
use synod_consensus_core::pow::settlement::SettledHeights;
use synod_types::Height;

use super::backend::NodeBackend;
use crate::driver::chain::SharedChain;
use crate::driver::storage::held;

/// How often the peers are counted while the status of consensus does not change.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// A connected node is behind its peers for a moment with each new block. Such a hold is stored only after this time.
const BRIEF_HOLD: Duration = Duration::from_secs(1);
/// The pause before a failed write is repeated.
const RETRY_INTERVAL: Duration = Duration::from_secs(30);

/// Holds and releases settling, until the node is dropped. Only a miner outside test networks runs this task.
pub(in crate::driver) async fn hold_settling_on_own_branch(backend: Weak<NodeBackend>) {
    let Some(mut status) = backend.upgrade().map(|backend| backend.ordering.clone()) else { return };
    let mut file = HeldFile { written: FileContent::Unknown, retry_at: Instant::now() };
    let mut held_since = None;
    loop {
        let Some(backend) = backend.upgrade() else { return };
        let peers = backend.peer_facts();
        let (caught_up_peers, shared_height) = {
            let status = status.borrow_and_update();
            let fact = |name| status.facts.iter().find(|(known, _)| *known == name)?.1.parse::<u64>().ok();
            (fact("caught_up_with_peers").unwrap_or_default(), fact("shared_height").unwrap_or_default())
        };
        if diagnosis::may_be_on_own_branch(&peers, caught_up_peers > 0) {
            let heights = backend.chain.hold_settling(Height(shared_height));
            let since = *held_since.get_or_insert_with(Instant::now);
            if peers.connected == 0 || since.elapsed() >= BRIEF_HOLD {
                file.store(&backend, heights).await;
            }
        } else {
            held_since = None;
            // Subscribers are told the hash of the settled block, which may have to be read from the disk.
            if backend.chain.is_settling_held() {
                backend.chain.look_up(SharedChain::release_settling).await;
            }
            file.store(&backend, None).await;
        }
        drop(backend);
        if let Ok(Err(_stopped)) = tokio::time::timeout(CHECK_INTERVAL, status.changed()).await {
            return;
        }
    }
}

/// Keeps `held.json` up to date.
struct HeldFile {
    written: FileContent,
    retry_at: Instant,
}

#[derive(PartialEq, Eq)]
enum FileContent {
    /// This run has not written the file yet.
    Unknown,
    Known(Option<SettledHeights>),
}

impl HeldFile {
    async fn store(&mut self, backend: &NodeBackend, heights: Option<SettledHeights>) {
        if self.written == FileContent::Known(heights) || Instant::now() < self.retry_at {
            return;
        }
        let folder = backend.config.folder.clone();
        let written =
            backend.chain.look_up(move |chain| held::write(&folder, heights, |height| chain.hash_at(height)));
        match written.await {
            Ok(()) => self.written = FileContent::Known(heights),
            Err(error) => {
                tracing::warn!(%error, "cannot update {}, so a restart may change the settled height", held::FILE);
                self.retry_at = Instant::now() + RETRY_INTERVAL;
            }
        }
    }
}
