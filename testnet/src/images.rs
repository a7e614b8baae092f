//! Copies running nodes, and restarts them from the copy, for the gateway's `evm_snapshot` and `evm_revert`.
//!
//! An *image* is a copy of all data directories, taken while every node is suspended. It equals the disks after a
//! crash of the whole network, from which the members recover as usual. A revert kills every node before it replaces
//! any file, so no running member remembers a later block or vote.
//!
//! A marker file names the image during a revert. If the gateway dies meanwhile, the next command on the network
//! completes the revert, because the members must not start from different moments.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use synod_node::test_network::clock;

use crate::copying::{Zeros, copy, sizes};
use crate::error::TestnetError;
use crate::folder::{Endpoint, file_error, read_endpoints, remove};
use crate::gateway_process::{self, MARKER_FILE, finish_revert};
use crate::network::{Testnet, stopped_nodes};
use crate::process::{self, Signal};
use crate::process_table::are_all_threads_paused;

/// A copy of the nodes.
#[derive(Debug)]
pub struct Image {
    copy: NumberedCopy,
    node_count: usize,
}

/// A directory below that of the gateway, which is deleted when this value is dropped.
#[derive(Debug)]
pub(crate) struct NumberedCopy {
    number: u64,
    pub(crate) folder: PathBuf,
    /// The disk space of the files, in bytes.
    pub(crate) bytes: u64,
}

impl Image {
    /// Copies the nodes of the network in `root`. The caller must hold the network's lock, and never reuse `number`.
    ///
    /// # Errors
    /// Fails if a node cannot be suspended, or on an I/O error.
    pub fn save(root: &Path, number: u64) -> Result<Self, TestnetError> {
        let nodes = read_endpoints(root)?.nodes;
        let mut image = Self { copy: NumberedCopy::new(root, number), node_count: nodes.len() };
        let folder = &image.copy.folder;
        let suspended = Suspended::all(&nodes)?;
        for name in nodes.iter().map(|node| node.name.as_str()).chain([clock::FILE]) {
            if root.join(name).exists() {
                copy(&root.join(name), &folder.join(name), Zeros::SkipWithoutSync, &|| false)?;
            }
        }
        drop(suspended);
        image.copy.bytes = sizes(folder).map_err(|source| file_error(folder, source))?.on_disk;
        Ok(image)
    }

    /// Kills all nodes, replaces their files, and starts those that were running.
    ///
    /// # Errors
    /// Fails if a node has joined since the image was saved, if a node does not stop or start, or on an I/O error.
    pub fn restore(&self, testnet: &Testnet) -> Result<(), TestnetError> {
        let _lock = testnet.lock()?;
        let endpoints = testnet.endpoints()?;
        // A node that is missing from the image would keep the later blocks.
        if endpoints.nodes.len() != self.node_count {
            let message = "a node has joined the network since the snapshot; start a new one with `synod testnet reset`";
            return Err(TestnetError::Gateway(message.to_owned()));
        }
        let stopped = stopped_nodes(&endpoints);
        let marker = gateway_process::folder(testnet.root()).join(MARKER_FILE);
        std::fs::write(&marker, self.copy.number.to_string())
            .map_err(|source| file_error(&marker, source))?;
        finish_revert(testnet.root())?;

        let killed = endpoints.nodes.iter().filter(|node| !stopped.contains(&node.name));
        testnet.start_nodes(killed, &mut Vec::new())
    }

    /// Returns the number of nodes in the image.
    pub fn node_count(&self) -> usize {
        self.node_count
    }

    /// Returns the image's disk space, in bytes.
    pub fn bytes(&self) -> u64 {
        self.copy.bytes
    }
}

impl NumberedCopy {
    pub(crate) fn new(root: &Path, number: u64) -> Self {
        Self { number, folder: gateway_process::folder(root).join(number.to_string()), bytes: 0 }
    }
}

impl Drop for NumberedCopy {
    fn drop(&mut self) {
        // `synod testnet down` removes what is left.
        let _ = remove(&self.folder);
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
