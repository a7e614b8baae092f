//! Records across restarts whether this node has ever had a peer, which is used to diagnose isolation.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use synod_network::Network;
use synod_types::B256;

use crate::blocking;
use crate::discovery::read_book;
use crate::driver::peers::PeerTable;

/// The name of an empty marker file that is created when the node first has a peer.
pub(in crate::driver) const MARKER_FILE: &str = "peers.seen";
const POLL_INTERVAL: Duration = Duration::from_millis(100);
const RETRY_INTERVAL: Duration = Duration::from_secs(30);

/// Tracks whether the node has ever had a peer. Clones share their state.
#[derive(Clone)]
pub(in crate::driver) struct PeerHistory {
    marker: PathBuf,
    network: Network,
    heights: PeerTable,
    has_had_peers: Arc<AtomicBool>,
}

impl PeerHistory {
    pub(in crate::driver) fn open(
        folder: &Path,
        genesis: B256,
        network: Network,
        heights: PeerTable,
    ) -> Self {
        let marker = folder.join(MARKER_FILE);
        // Releases up to 0.4.0 wrote no marker, but their address book may show an earlier peer.
        let has_had_peers = marker.exists() || !read_book(folder, genesis).reachable().is_empty();
        Self { marker, network, heights, has_had_peers: Arc::new(AtomicBool::new(has_had_peers)) }
    }

    /// Returns true if another node is connected or has ever been. Only peers that announce a chain height
    /// count, which excludes a CLI command that connects just to download the genesis.
    pub(super) fn has_had_peers(&self) -> bool {
        if self.has_had_peers.load(Ordering::Relaxed) {
            return true;
        }
        let has_peer = self.network.peers().iter().any(|peer| self.heights.height(peer.name).is_some());
        self.has_had_peers.fetch_or(has_peer, Ordering::Relaxed);
        has_peer
    }

    /// Waits for the node's first peer, and then writes the marker file.
    pub(in crate::driver) async fn record_first_peer(self) {
        while !self.has_had_peers() {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        loop {
            let marker = self.marker.clone();
            let write =
                move || if marker.exists() { Ok(()) } else { synod_files::write::replace(&marker, &[]) };
            let Err(error) = blocking::run(write).await else { return };
            tracing::warn!(%error, "cannot write {MARKER_FILE}; retrying");
            tokio::time::sleep(RETRY_INTERVAL).await;
        }
    }
}
