//! Applies the tests' deadline to child processes and to requests.

use std::process::{Child, Command, ExitStatus, Output, Stdio};
use std::sync::mpsc::{RecvTimeoutError, sync_channel};
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};
use synod_api::client::RequestTimeout;
use synod_test_features::wait::DEADLINE;

/// Returns the timeout for an HTTP request or a WebSocket message.
pub fn request_timeout() -> RequestTimeout<'static> {
    RequestTimeout::of(DEADLINE)
}

/// Runs `wait`, which blocks on the output or the end of the child process `pid`. At the deadline, kills that
/// process, which unblocks `wait`, and fails the test.
#[track_caller]
pub fn with_kill_deadline<T>(pid: u32, wait: impl FnOnce() -> T) -> T {
    with_kill_timeout(DEADLINE, pid, &format!("process {pid}"), wait)
}

#[track_caller]
fn with_kill_timeout<T>(deadline: Duration, pid: u32, name: &str, wait: impl FnOnce() -> T) -> T {
    let (waiting, ended) = sync_channel::<()>(0);
    let watchdog = std::thread::spawn(move || {
        let is_late = ended.recv_timeout(deadline) == Err(RecvTimeoutError::Timeout);
        if is_late {
            // The process may have ended just now.
            let _ = kill_process(Pid::from_raw(pid.cast_signed()).unwrap(), Signal::KILL);
        }
        is_late
    });
    let result = wait();
    drop(waiting);
    assert!(!watchdog.join().unwrap(), "killed {name} after waiting for {deadline:?}");
    result
}

/// Replaces `Command::output`, which would wait for ever for a process that hangs.
pub trait RunInTime {
    /// Runs the command without input, and collects its output.
    #[track_caller]
    fn output_in_time(&mut self) -> Output {
        self.output_within(DEADLINE)
    }

    /// Like [`Self::output_in_time`], for a command whose work may take longer than [`DEADLINE`].
    #[track_caller]
    fn output_within(&mut self, deadline: Duration) -> Output;

    /// Runs the command with `stdout` as its standard output, and collects its standard error.
    #[track_caller]
    fn output_to(&mut self, stdout: impl Into<Stdio>) -> Output;
}

impl RunInTime for Command {
    fn output_within(&mut self, deadline: Duration) -> Output {
        let child = self.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
        with_kill_timeout(deadline, child.id(), &format!("{self:?}"), || child.wait_with_output().unwrap())
    }

    fn output_to(&mut self, stdout: impl Into<Stdio>) -> Output {
        self.stdin(Stdio::null()).stdout(stdout).stderr(Stdio::piped()).spawn().unwrap().output_in_time()
    }
}

/// Replaces `Child::wait` and `Child::wait_with_output`, which would wait for ever for a process that hangs.
pub trait WaitInTime {
    /// Waits for the end of the process.
    #[track_caller]
    fn wait_in_time(&mut self) -> ExitStatus;

    /// Waits for the end of the process, and collects its output.
    #[track_caller]
    fn output_in_time(self) -> Output;
}

impl WaitInTime for Child {
    fn wait_in_time(&mut self) -> ExitStatus {
        with_kill_deadline(self.id(), || self.wait().unwrap())
    }

    fn output_in_time(self) -> Output {
        with_kill_deadline(self.id(), || self.wait_with_output().unwrap())
    }
}
