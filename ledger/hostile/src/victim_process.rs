//! Runs the target of a hostile-input test (the victim) in a separate process, so that its memory use can be
//! measured.
//!
//! The victim is the test binary, restarted to run one ignored test. It prints its address, reads commands
//! from standard input, and checks its own memory use before it exits.

#![allow(clippy::unwrap_used, reason = "only tests run this")]

use std::io::{BufRead, BufReader, Read, Write};
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};
use std::sync::mpsc;
use std::time::Duration;

const MARK: &str = "SYNOD_HOSTILE_VICTIM";
const AT: &str = "victim at ";
/// The startup timeout of the child process that receives the hostile input (the victim). It is about 100
/// times the usual startup time.
const START: Duration = Duration::from_mins(1);

/// A handle to the child process that a test sends hostile input to (the victim). Dropping the handle kills
/// the process, even if the test panics.
pub struct VictimProcess {
    child: Child,
    stdin: Option<ChildStdin>,
    stdout: Option<BufReader<ChildStdout>>,
}

impl VictimProcess {
    /// Runs the ignored test `test` in a child process, as the target of hostile input. Returns a handle to
    /// the process and the address at which it listens.
    pub fn start(test: &str) -> (Self, String) {
        Self::spawn_and_await_address(Command::new(std::env::current_exe().unwrap()).args([
            "--exact",
            test,
            "--ignored",
            "--nocapture",
        ]))
    }

    fn spawn_and_await_address(command: &mut Command) -> (Self, String) {
        let command = command.env(MARK, "1").stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut child = command.spawn().unwrap();
        let stdin = child.stdin.take();
        let stdout = child.stdout.take().unwrap();
        let mut victim = Self { child, stdin, stdout: None };
        let (announcer, announced) = mpsc::sync_channel(1);
        std::thread::spawn(move || {
            let mut stdout = BufReader::new(stdout);
            let _ = announcer.send((read_announcement(&mut stdout), stdout));
        });
        match announced.recv_timeout(START) {
            Ok((Some(at), stdout)) => {
                victim.stdout = Some(stdout);
                (victim, at)
            }
            Ok((None, _)) => panic!("the victim does not start: {}", victim.child.wait().unwrap()),
            Err(_) => panic!("the victim does not start within {START:?}"),
        }
    }

    pub fn send_command(&mut self, what: &str) {
        writeln!(self.stdin.as_ref().unwrap(), "{what}").unwrap();
    }

    /// Sends `what` as the last command to the child process under test. Asserts that the process stays
    /// within its memory limit and exits successfully.
    pub fn finish_with_command(mut self, what: &str) {
        self.send_command(what);
        drop(self.stdin.take());
        let mut output = String::new();
        self.stdout.take().unwrap().read_to_string(&mut output).unwrap();
        println!("{}", output.lines().filter(|line| line.contains("memory")).collect::<Vec<_>>().join("\n"));
        assert!(self.child.wait().unwrap().success(), "the victim ended badly: {output}");
        assert!(output.contains("memory") && output.contains("1 passed"), "{output}");
    }
}

impl Drop for VictimProcess {
    fn drop(&mut self) {
        // Both fail if the process has ended and was waited for.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Reads the output of the child process under test until the process prints its address. Returns `None` if
/// the output ends first.
fn read_announcement(stdout: &mut impl BufRead) -> Option<String> {
    let mut line = String::new();
    while stdout.read_line(&mut line).ok()? > 0 {
        if let Some((_, at)) = line.split_once(AT) {
            return Some(at.trim().to_owned());
        }
        line.clear();
    }
    None
}

/// Returns true if another test started this process as the target of its hostile input. Returns false in an
/// ordinary run of all ignored tests.
pub fn is_victim() -> bool {
    std::env::var_os(MARK).is_some()
}

/// Tells the parent test process that this process is ready to receive hostile input at the address `at`.
pub fn announce_address(at: &str) {
    println!("{AT}{at}");
}

/// An empty test. The test below starts it as a child process that exits without printing an address.
#[test]
#[ignore = "a test starts it itself, in a process of its own"]
fn child_that_exits_without_printing_an_address() {}

#[test]
#[should_panic(expected = "the victim does not start: exit status: 0")]
fn start_panics_with_the_exit_status_if_the_child_exits_before_it_is_ready() {
    VictimProcess::start("victim_process::child_that_exits_without_printing_an_address");
}
