//! Fault injection inside the nodes of a test network: a wrong clock, a full disk, and duplicated or
//! reordered messages.
//!
//! `synod testnet fault` writes the fault switches to [`FILE`] in the data directory, and the node reads that
//! file several times per second. A node does so only if it belongs to a test network and listens only on
//! loopback. Any other node refuses to start if the file exists, and ignores a file that appears later.
//!
//! A process runs a single node, so the switches are global to the process.

use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use synod_files::{full_disk, read};
use synod_network::disorder;

use super::permit::LoopbackPermit;
use crate::blocking;

/// The name of the fault injection file in the data directory. If the file is missing, no faults are
/// injected.
pub const FILE: &str = "test-faults.json";
/// The interval at which the fault injection file is read.
const PAUSE: Duration = Duration::from_millis(200);
/// The maximum size of the fault injection file, in bytes.
const LIMIT: usize = 4 * 1024;

static CLOCK_MS: AtomicI64 = AtomicI64::new(0);

/// The faults to inject into a node of a test network.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Switches {
    /// How far the node's clock is ahead, in milliseconds.
    pub clock_ms: i64,
    /// True to simulate a full disk, so that the node's files cannot grow.
    pub full_disk: bool,
    /// The percentage of short messages that are delivered twice.
    pub duplicate: u8,
    /// The percentage of short messages that are delivered after the following message.
    pub reorder: u8,
}

/// Returns true if the data directory contains a fault injection file.
pub(crate) fn has_fault_file(folder: &Path) -> bool {
    folder.join(FILE).exists()
}

/// Reads the fault injection file and applies it. An unreadable file leaves the current faults unchanged.
pub(crate) fn refresh(_: LoopbackPermit, folder: &Path) {
    let switches = if has_fault_file(folder) {
        let Some(switches) = read(folder) else { return };
        switches
    } else {
        Switches::default()
    };
    CLOCK_MS.store(switches.clock_ms, Ordering::Relaxed);
    full_disk::set(switches.full_disk);
    disorder::set(switches.duplicate, switches.reorder);
}

fn read(folder: &Path) -> Option<Switches> {
    serde_json::from_str(&read::read_text(&folder.join(FILE), LIMIT).ok()?).ok()
}

/// Polls the fault injection file until the future is dropped.
pub(crate) async fn poll_fault_file(permit: LoopbackPermit, folder: PathBuf) {
    let poll = move || {
        refresh(permit, &folder);
        ControlFlow::Continue(())
    };
    blocking::repeat(PAUSE, poll).await;
}

/// Returns the injected clock offset, in milliseconds.
pub(crate) fn clock_offset_ms() -> i64 {
    CLOCK_MS.load(Ordering::Relaxed)
}

pub(crate) use synod_files::full_disk::is_on as is_disk_full;
pub(crate) use synod_network::disorder::{count as disordered, rates as disorder};

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn switches_round_trip_and_a_malformed_file_is_ignored() {
        let folder = tempfile::tempdir().expect("a folder");
        assert!(!has_fault_file(folder.path()));
        let switches = Switches { clock_ms: -3_600_000, reorder: 20, ..Switches::default() };
        let path = folder.path().join(FILE);
        std::fs::write(&path, serde_json::to_string(&switches).expect("it serializes")).expect("written");
        assert_eq!(read(folder.path()), Some(switches));
        for nonsense in ["", "{", "7", r#"{"clock_ms": "soon"}"#, r#"{"fire": true}"#] {
            std::fs::write(&path, nonsense).expect("written");
            assert_eq!(read(folder.path()), None, "{nonsense}");
        }
    }
}
