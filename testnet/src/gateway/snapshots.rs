//! Saves and restores all nodes together, for `evm_snapshot` and `evm_revert`.
//!
//! An *image* is a copy of all data directories, taken while every node is suspended. It equals the disks after a
//! crash of the whole network, from which the members recover as usual. A revert kills every node before it replaces
//! any file, so no running member remembers a later block or vote.
//!
//! A marker file names the image during a revert. If the gateway dies meanwhile, the next command on the network
//! completes the revert, because the members must not start from different moments.

use std::collections::VecDeque;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use alloy_primitives::B256;
use synod_api::types::ErrorCode;
use synod_node::test_time;

use super::members::Members;
use super::mining::{Pending, node_seconds};
use super::request::{Outcome, RpcError};
use crate::copying::{Zeros, copy, sizes};
use crate::error::TestnetError;
use crate::folder::{Endpoint, file_error, read_endpoints, remove};
use crate::gateway_process::{self, MARKER_FILE, finish_revert};
use crate::network::{Testnet, stopped_nodes};
use crate::process::{self, Signal};
use crate::process_table::are_all_threads_paused;

/// The maximum number of snapshots. Fixtures never release theirs, so the oldest are dropped.
const MAX_COUNT: usize = 1_000;
/// The maximum disk space and memory of all snapshots but the newest, in bytes.
const MAX_BYTES: u64 = 2 << 30;

/// The snapshots that a test may revert to.
#[derive(Default)]
pub(super) struct Snapshots {
    /// The snapshots, oldest first.
    list: VecDeque<Snapshot>,
    last_id: u64,
    /// The id of the newest snapshot that was dropped to stay within the limits.
    dropped_id: u64,
    /// The image that was last saved or restored. A fixture takes a new snapshot directly after each revert.
    recent: Option<Arc<Image>>,
    /// The image of the chain without blocks, if the gateway has started on it.
    genesis: Option<Arc<Image>>,
    image_count: u64,
}

struct Snapshot {
    id: u64,
    image: Arc<Image>,
    pending: Pending,
    /// The tests' time when the snapshot was taken, in seconds.
    time: u64,
}

/// A copy of the nodes, which is deleted when it is dropped.
struct Image {
    folder: PathBuf,
    /// The hash of the latest block.
    head: B256,
    node_count: usize,
    bytes: u64,
}

impl Drop for Image {
    fn drop(&mut self) {
        // `synod testnet down` removes what is left.
        let _ = remove(&self.folder);
    }
}

impl Snapshots {
    /// Saves the chain without blocks for [`Self::reset`]. The caller must hold the network's lock.
    pub(super) fn save_genesis(&mut self, root: &Path, head: B256) -> Result<(), TestnetError> {
        self.genesis = Some(self.save_image(root, head)?);
        Ok(())
    }

    /// Takes a snapshot of the chain that ends with the block `head`, and returns its id.
    pub(super) fn take(&mut self, testnet: &Testnet, head: B256, pending: &Pending) -> Outcome<u64> {
        let node_count = testnet.endpoints()?.nodes.len();
        let image = match self.recent.clone() {
            Some(image) if image.head == head && image.node_count == node_count => image,
            _ => {
                let _folder = testnet.lock()?;
                self.save_image(testnet.root(), head)?
            }
        };
        while self.list.len() >= MAX_COUNT || self.bytes() > MAX_BYTES {
            self.dropped_id = self.list.pop_front().map_or(self.dropped_id, |oldest| oldest.id);
        }
        self.last_id += 1;
        let time = pending.clock.current(node_seconds(testnet.root()));
        self.list.push_back(Snapshot { id: self.last_id, image, pending: pending.clone(), time });
        Ok(self.last_id)
    }

    /// Reverts to a snapshot, which uses up that snapshot and all later ones. Returns `None` if there is no such
    /// snapshot.
    pub(super) fn revert(
        &mut self,
        testnet: &Testnet,
        members: &Members,
        id: u64,
    ) -> Outcome<Option<Pending>> {
        let Some(index) = self.list.iter().position(|snapshot| snapshot.id == id) else {
            if (1..=self.dropped_id).contains(&id) {
                let gib = MAX_BYTES >> 30;
                let message = format!(
                    "the snapshot is too old: the gateway keeps the last {MAX_COUNT}, up to {gib} GiB"
                );
                return Err(RpcError::new(ErrorCode::LimitExceeded, message));
            }
            return Ok(None);
        };
        self.restore_image(testnet, members, Arc::clone(&self.list[index].image))?;
        let mut pending = self.list[index].pending.clone();
        pending.clock.set(self.list[index].time, node_seconds(testnet.root()))?;
        self.list.truncate(index);
        Ok(Some(pending))
    }

    /// Reverts to the chain without blocks, and drops all snapshots.
    pub(super) fn reset(&mut self, testnet: &Testnet, members: &Members) -> Outcome<()> {
        let Some(image) = self.genesis.clone() else {
            let message =
                "the chain had blocks when the gateway started; start a new one with `synod testnet reset`";
            return Err(RpcError::new(ErrorCode::Unavailable, message));
        };
        self.restore_image(testnet, members, image)?;
        self.list.clear();
        Ok(())
    }

    /// Returns the size of the snapshots. Neighbours that share an image count it once.
    fn bytes(&self) -> u64 {
        let mut images: Vec<&Arc<Image>> = self.list.iter().map(|snapshot| &snapshot.image).collect();
        images.dedup_by(|one, other| Arc::ptr_eq(one, other));
        let held = self.list.iter().map(|snapshot| snapshot.pending.held.bytes() as u64);
        images.iter().map(|image| image.bytes).chain(held).sum()
    }

    fn save_image(&mut self, root: &Path, head: B256) -> Result<Arc<Image>, TestnetError> {
        let nodes = read_endpoints(root)?.nodes;
        let folder = gateway_process::folder(root).join(self.image_count.to_string());
        self.image_count += 1;
        let mut image = Image { folder, head, node_count: nodes.len(), bytes: 0 };
        let suspended = Suspended::all(&nodes)?;
        for name in nodes.iter().map(|node| node.name.as_str()).chain([test_time::FILE]) {
            if root.join(name).exists() {
                copy(&root.join(name), &image.folder.join(name), Zeros::SkipWithoutSync, &|| false)?;
            }
        }
        drop(suspended);
        image.bytes = sizes(&image.folder).map_err(|source| file_error(&image.folder, source))?.on_disk;
        Ok(Arc::clone(self.recent.insert(Arc::new(image))))
    }

    fn restore_image(&mut self, testnet: &Testnet, members: &Members, image: Arc<Image>) -> Outcome<()> {
        // The members would decide a block that they still hold after the revert.
        if members.may_hold_undecided_blocks() || image.head != members.head()?.hash {
            let _folder = testnet.lock()?;
            let endpoints = testnet.endpoints()?;
            // A node that is missing from the image would keep the later blocks.
            if endpoints.nodes.len() != image.node_count {
                let message = "a node has joined the network since the snapshot, so it cannot be restored";
                return Err(RpcError::new(ErrorCode::Unavailable, message));
            }
            let stopped = stopped_nodes(&endpoints);
            let marker = gateway_process::folder(testnet.root()).join(MARKER_FILE);
            let name = image.folder.file_name().unwrap_or_default();
            std::fs::write(&marker, name.as_encoded_bytes()).map_err(|source| file_error(&marker, source))?;
            finish_revert(testnet.root())?;
            testnet.start_stopped(&endpoints, &stopped, &mut Vec::new())?;
            members.note_restored()?;
        }
        self.recent = Some(image);
        Ok(())
    }
}

/// The processes of suspended nodes, which resume when this value is dropped.
struct Suspended(Vec<i32>);

impl Suspended {
    /// Suspends the running nodes. A node that a fault has paused stays paused.
    fn all(nodes: &[Endpoint]) -> Result<Self, TestnetError> {
        let running = nodes.iter().filter_map(process::running_pid);
        let suspended = Self(running.filter(|pid| !process::is_paused(*pid)).collect());
        for pid in &suspended.0 {
            process::signal(*pid, Signal::STOP);
        }
        // A thread first completes its write. If one member were copied before another has stopped, the image could
        // hold a vote at its recipient that its sender has not recorded.
        let begun = Instant::now();
        while !suspended.0.iter().all(|pid| are_all_threads_paused(*pid) || process::has_exited(*pid)) {
            if begun.elapsed() > process::TIMEOUT {
                return Err(TestnetError::Gateway("a node cannot be suspended for a snapshot".to_owned()));
            }
            std::thread::sleep(Duration::from_micros(200));
        }
        Ok(suspended)
    }
}

impl Drop for Suspended {
    fn drop(&mut self) {
        for pid in &self.0 {
            process::signal(*pid, Signal::CONT);
        }
    }
}
