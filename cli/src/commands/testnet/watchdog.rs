//! Stops the network of `synod testnet up --foreground` when that command is killed.
//!
//! The nodes, the fault proxy and the gateway are detached, and other commands may restart them, so neither a process
//! group nor a parent-death signal would reach them all. The watchdog is another detached process, which reads a pipe
//! whose only writer is the command. The system closes that pipe however the command ends, even by SIGKILL.

use std::io::{self, PipeReader, PipeWriter, Read, Write};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_testnet::network::Testnet;

use super::to_failure;

/// The command's handle to its watchdog process. Dropping the handle stops the network.
pub(super) struct Watchdog {
    process: Child,
    writer: PipeWriter,
    /// Keeps a write from raising SIGPIPE if the watchdog has been killed.
    _reader: PipeReader,
}

impl Watchdog {
    /// Starts the watchdog of the network in `root`.
    pub(super) fn start(root: &Path) -> Outcome<Self> {
        Self::spawn(root).map_err(|error| {
            Failure::failed(codes::SYSTEM, format!("cannot start the watchdog of --foreground: {error}"))
        })
    }

    fn spawn(root: &Path) -> io::Result<Self> {
        let (reader, writer) = io::pipe()?;
        let process = Command::new(std::env::current_exe()?)
            .args(["testnet", "watchdog", "--root"])
            .arg(root)
            .stdin(reader.try_clone()?)
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .process_group(0)
            .spawn()?;
        Ok(Self { process, writer, _reader: reader })
    }

    /// Ends the watchdog, and leaves the network as it is.
    pub(super) fn dismiss(mut self) {
        if self.writer.write_all(b"\n").is_ok() {
            // The wait fails if the process has exited earlier, and has been reaped with the nodes.
            let _ = self.process.wait();
        }
    }
}

/// Runs the watchdog process of the network in `root`.
pub(super) fn run(root: &Path) -> Outcome<()> {
    let synod = std::env::current_exe().map_err(|error| Failure::failed(codes::SYSTEM, error.to_string()))?;
    let is_dismissed = io::stdin().read_exact(&mut [0]).is_ok();
    // Stopping would create the directory again if the test runner has removed it.
    if is_dismissed || !root.exists() {
        return Ok(());
    }
    // Nothing waits for this process, and the next job needs the ports at once, so the nodes are killed.
    Testnet::new(&synod, root).down(true).map(drop).map_err(to_failure)
}
