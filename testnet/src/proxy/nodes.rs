//! Applies faults to nodes. This module suspends, kills and restarts their processes, and writes fault
//! settings (`Switches`) into their data directories.
//!
//! Only processes that use a data directory of this network are ever signalled.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::path::{Path, PathBuf};
use std::time::Duration;

use synod_node::home;
use synod_node::test_network::faults::{FILE, Switches};

use super::Effect;
use super::table::NodeState;
use crate::error::TestnetError;
use crate::folder::{Endpoint, read_endpoints, remove, write_text};
use crate::process::{self, Signal};

/// The time within which a running node notices a change to its fault settings file.
const NOTICED: Duration = Duration::from_millis(300);

/// The nodes of one test network, and the faults that are currently applied to them.
#[derive(Debug)]
pub struct Nodes {
    synod: PathBuf,
    root: PathBuf,
    /// The network's lock file, kept open but not locked, to detect when the directory is deleted or moved.
    lock: Option<File>,
    /// The process ids of the suspended nodes, by node number.
    paused: BTreeMap<usize, i32>,
    down: BTreeSet<usize>,
    switches: BTreeMap<usize, Switches>,
}

impl Nodes {
    /// Takes control of the nodes in `root`, which run the executable `synod`, and clears any leftover
    /// faults.
    pub fn new(synod: &Path, root: &Path) -> Self {
        forget(root);
        Self {
            synod: synod.to_owned(),
            root: root.to_owned(),
            lock: home::open_lock(root).ok(),
            paused: BTreeMap::new(),
            down: BTreeSet::new(),
            switches: BTreeMap::new(),
        }
    }

    /// Returns true if the test network's directory was deleted or moved. Nodes exit when their directory
    /// disappears, so any paused nodes are then resumed to let them do so.
    pub(super) fn resume_if_directory_gone(&self) -> bool {
        let is_gone = self.lock.as_ref().is_some_and(|lock| home::is_gone(&self.root, lock));
        for pid in self.paused.values().filter(|pid| is_gone && process::is_paused(**pid)) {
            process::signal(*pid, Signal::CONT);
        }
        is_gone
    }

    /// Ends all node faults, but does not restart killed nodes.
    pub(super) fn clear_faults(self) {
        forget(&self.root);
    }

    /// Removes and returns the pause and crash faults that no longer apply, because the user killed or
    /// restarted the node.
    pub(super) fn take_ended_faults(&mut self) -> Vec<(Effect, usize)> {
        let Ok(endpoints) = read_endpoints(&self.root) else { return Vec::new() };
        let pid = |node: usize| endpoints.nodes.get(node).and_then(process::running_pid);
        let paused = self.paused.extract_if(.., |node, stopped| pid(*node) != Some(*stopped));
        let mut ended: Vec<_> = paused.map(|(node, _)| (Effect::Pause, node)).collect();
        ended.extend(self.down.extract_if(.., |node| pid(*node).is_some()).map(|node| (Effect::Crash, node)));
        ended
    }

    /// Applies the faults in `wanted` to the nodes, and clears the faults of all unlisted nodes.
    ///
    /// # Errors
    /// Returns the first node's error. The remaining nodes are still updated.
    pub(super) fn apply_faults(&mut self, wanted: &BTreeMap<usize, NodeState>) -> Result<(), TestnetError> {
        let mut result = Ok(());
        let before = self.switches.clone();
        for (node, endpoint) in read_endpoints(&self.root)?.nodes.iter().enumerate() {
            let state = wanted.get(&node).copied().unwrap_or_default();
            let settled = self
                .write_switches(node, endpoint, state.switches)
                .and_then(|()| self.set_crashed(node, endpoint, state.is_down));
            self.set_paused(node, endpoint, state.is_paused);
            result = result.and(settled);
        }
        if self.switches != before {
            std::thread::sleep(NOTICED);
        }
        result
    }

    fn write_switches(
        &mut self,
        node: usize,
        endpoint: &Endpoint,
        wanted: Switches,
    ) -> Result<(), TestnetError> {
        if self.switches.get(&node).copied().unwrap_or_default() == wanted {
            return Ok(());
        }
        let path = endpoint.folder.join(FILE);
        if wanted == Switches::default() {
            remove(&path)?;
        } else {
            write_text(&path, &serde_json::to_string(&wanted).expect("switches serialize"))?;
        }
        self.switches.insert(node, wanted);
        Ok(())
    }

    fn set_crashed(&mut self, node: usize, endpoint: &Endpoint, is_down: bool) -> Result<(), TestnetError> {
        match (is_down, self.down.contains(&node)) {
            (true, false) => {
                process::stop(endpoint, true)?;
                self.down.insert(node);
            }
            (false, true) => {
                self.down.remove(&node);
                if process::running_pid(endpoint).is_none() {
                    let mut child = process::start(&self.synod, endpoint)?;
                    // Reap the child when it exits, so that it does not remain a zombie.
                    std::thread::spawn(move || child.wait());
                }
            }
            _ => {}
        }
        Ok(())
    }

    fn set_paused(&mut self, node: usize, endpoint: &Endpoint, is_paused: bool) {
        let pid = process::running_pid(endpoint);
        match (is_paused, self.paused.get(&node)) {
            (true, None) => {
                if let Some(pid) = pid {
                    process::signal(pid, Signal::STOP);
                    self.paused.insert(node, pid);
                }
            }
            (false, Some(_)) => {
                self.paused.remove(&node);
                if let Some(pid) = pid {
                    process::signal(pid, Signal::CONT);
                }
            }
            _ => {}
        }
    }
}

/// Clears all faults of the nodes in `root` after the fault proxy has exited. Killed nodes are not restarted.
pub fn forget(root: &Path) {
    for node in read_endpoints(root).map_or_default(|endpoints| endpoints.nodes) {
        // Usually there is no such file and the node is not suspended, in which case both steps do nothing.
        let _ = remove(&node.folder.join(FILE));
        if let Some(pid) = process::running_pid(&node) {
            process::signal(pid, Signal::CONT);
        }
    }
}
