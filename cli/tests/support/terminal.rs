//! A pseudo-terminal through which tests interact with the CLI as a user would.

use std::fs::File;
use std::io::{Read, Write};
use std::process::{Child, Command};
use std::time::Duration;

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::process::{Pid, Signal, kill_process};
use rustix::pty::{OpenptFlags, grantpt, openpt, ptsname, unlockpt};
use rustix::termios::{LocalModes, tcgetattr};
use synod_test_features::wait::DEADLINE;

use super::Home;
use super::deadline::WaitInTime;

/// A command that runs on a terminal of its own.
pub struct Terminal {
    person: File,
    program: File,
    child: Child,
    /// The terminal's output so far.
    pub shown: String,
}

impl Terminal {
    /// Runs the command without a password file, so that it asks.
    pub fn run(home: &Home, line: &[&str]) -> Self {
        let person = openpt(OpenptFlags::RDWR | OpenptFlags::NOCTTY).unwrap();
        grantpt(&person).unwrap();
        unlockpt(&person).unwrap();
        let name = ptsname(&person, Vec::new()).unwrap().into_string().unwrap();
        let program = File::options().read(true).write(true).open(&name).unwrap();
        // The first terminal that a new session opens becomes its own.
        let mut command = Command::new("setsid");
        command.args(["--wait", "sh", "-c", "exec \"$@\" <\"$0\" >\"$0\" 2>&1", &name]);
        command.arg(env!("CARGO_BIN_EXE_synod")).args(line).env("SYNOD_HOME", home.folder());
        command.env_remove("SYNOD_PASSWORD_FILE").current_dir(home.folder());
        let child = command.spawn().unwrap();
        Self { person: person.into(), program, child, shown: String::new() }
    }

    /// Waits until the terminal shows `question`, and then pastes `text`.
    pub fn answer(&mut self, question: &str, text: &str) {
        while !self.shown.contains(question) {
            assert!(self.read(DEADLINE), "no {question:?} in {:?}", self.shown);
        }
        self.person.write_all(text.as_bytes()).unwrap();
    }

    /// Sends SIGTERM. Unlike SIGINT, that signal is not ignored when the tests run in a shell's background.
    pub fn terminate(&self) {
        self.send_signal(Signal::TERM);
    }

    /// Sends a signal from outside the terminal, as `kill` does.
    pub fn send_signal(&self, signal: Signal) {
        kill_process(Pid::from_child(&self.child), signal).unwrap();
    }

    /// Returns true if the terminal shows what is typed.
    pub fn echoes(&self) -> bool {
        tcgetattr(&self.program).unwrap().local_modes.contains(LocalModes::ECHO)
    }

    /// Waits for the end. Returns the exit code, and how many bytes are left for the shell.
    pub fn wait_for_exit(&mut self) -> (Option<i32>, u64) {
        let code = self.child.wait_in_time().code();
        let left = rustix::io::ioctl_fionread(&self.program).unwrap();
        while self.read(Duration::ZERO) {}
        (code, left)
    }

    fn read(&mut self, timeout: Duration) -> bool {
        let time_limit = Timespec::try_from(timeout).unwrap();
        if poll(&mut [PollFd::new(&self.person, PollFlags::IN)], Some(&time_limit)).unwrap() == 0 {
            return false;
        }
        let mut bytes = [0; 4096];
        let length = self.person.read(&mut bytes).unwrap();
        self.shown.push_str(&String::from_utf8_lossy(&bytes[..length]));
        true
    }
}
