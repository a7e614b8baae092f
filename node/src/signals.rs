//! The rule for the signals that stop a node or a CLI command.
//!
//! SIGTERM, SIGINT (Ctrl-C) and SIGHUP each request a clean stop. Only a second SIGTERM or SIGINT demands an immediate
//! exit. SIGHUP never counts towards that: a closing terminal sends it twice, through the shell and the kernel, and
//! systemd sends it together with SIGTERM. Under `nohup`, SIGHUP stays ignored.

use tokio::signal::unix::{Signal, SignalKind, signal};

/// What a signal asks of the process.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StopRequest {
    /// The process should stop cleanly.
    Clean,
    /// The process should exit at once.
    Immediate {
        /// The signal's conventional exit code, which is 128 plus its number.
        exit_code: i32,
    },
}

/// The listeners for SIGTERM, SIGINT and SIGHUP.
#[derive(Debug)]
pub struct StopSignals {
    terminate: Signal,
    interrupt: Signal,
    /// `None` if the process may be running under `nohup`.
    hangup: Option<Signal>,
    /// True once SIGTERM or SIGINT has arrived.
    was_asked_before: bool,
}

impl StopSignals {
    /// Installs the signal handlers in the current tokio runtime.
    ///
    /// # Errors
    /// Fails if the system rejects a handler.
    pub fn listen() -> std::io::Result<Self> {
        let hangup =
            if is_hangup_ignored() == Some(false) { Some(signal(SignalKind::hangup())?) } else { None };
        Ok(Self {
            terminate: signal(SignalKind::terminate())?,
            interrupt: signal(SignalKind::interrupt())?,
            hangup,
            was_asked_before: false,
        })
    }

    /// Waits for the next signal.
    pub async fn receive(&mut self) -> StopRequest {
        let kind = tokio::select! {
            _ = self.terminate.recv() => SignalKind::terminate(),
            _ = self.interrupt.recv() => SignalKind::interrupt(),
            Some(()) = async { self.hangup.as_mut()?.recv().await } => return StopRequest::Clean,
        };
        if std::mem::replace(&mut self.was_asked_before, true) {
            StopRequest::Immediate { exit_code: 128 + kind.as_raw_value() }
        } else {
            StopRequest::Clean
        }
    }

    /// Waits for a signal that demands an immediate exit, and returns its exit code.
    pub(crate) async fn wait_for_immediate_exit(&mut self) -> i32 {
        loop {
            if let StopRequest::Immediate { exit_code } = self.receive().await {
                return exit_code;
            }
        }
    }
}

/// Returns whether this process ignores SIGHUP, as it does under `nohup`, or `None` if the system does not say.
pub fn is_hangup_ignored() -> Option<bool> {
    let Ok(status) = std::fs::read_to_string("/proc/self/status") else {
        // A child process inherits an ignored signal, and then survives it.
        let shell = std::process::Command::new("/bin/sh").args(["-c", "kill -HUP $$"]).output().ok()?;
        return Some(shell.status.success());
    };
    let mask = status.lines().find_map(|line| line.strip_prefix("SigIgn:"))?;
    // SIGHUP is signal 1, which has the lowest bit.
    Some(u64::from_str_radix(mask.trim(), 16).ok()? & 1 == 1)
}
