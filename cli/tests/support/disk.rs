//! Makes a real node's disk hang.

use std::path::PathBuf;
use std::process::Command;

use super::deadline::RunInTime;
use super::net::Net;
use super::ran;

/// The disk of one node, parts of which can hang.
pub struct FaultyDisk {
    control: PathBuf,
}

impl FaultyDisk {
    /// Restarts a node with the library `hung_disk.c`.
    pub fn attach(net: &Net, node: usize) -> Self {
        let library = net.0.path().join(format!("hung_disk{node}.so"));
        let source = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/fixtures/hung_disk.c");
        let compiled =
            ran(Command::new("cc").args(["-shared", "-fPIC", source, "-o"]).arg(&library).output_in_time());
        assert_eq!(compiled.code, 0, "{compiled:?}");
        let control = net.0.path().join(format!("hung{node}"));
        net.json(&["testnet", "stop", &node.to_string()]);
        let mut start = net.command(&["testnet", "start", &node.to_string(), "--json"]);
        ran(start.env("LD_PRELOAD", library).env("HUNG_DISK", &control).output_in_time()).json();
        Self { control }
    }

    /// Blocks the writes and syncs of all files whose paths contain `part`.
    pub fn hang(&self, part: &str) {
        // A blocked write would continue if it found the file empty for a moment.
        let draft = self.control.with_extension("draft");
        std::fs::write(&draft, part).unwrap();
        std::fs::rename(draft, &self.control).unwrap();
    }

    pub fn recover(&self) {
        std::fs::remove_file(&self.control).unwrap();
    }
}
