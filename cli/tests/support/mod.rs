//! Helpers for the CLI's tests: a temporary home directory for each test, and a fake node that misbehaves on
//! request.

#![allow(dead_code, unreachable_pub)]

pub mod browser;
pub mod consortium;
pub mod contracts;
pub mod deadline;
pub mod disk;
pub mod falsifying_proxy;
pub mod majority;
pub mod net;
pub mod node;
mod port_pool;
pub mod process;
pub mod proxy;
pub mod shell;
pub mod socket;
pub mod terminal;
pub mod tls;
pub mod token;
pub mod wallet_fixture;
pub mod watch;

use std::io::Write;
use std::net::Shutdown;
use std::os::fd::OwnedFd;
use std::os::unix::net::{UnixDatagram, UnixStream};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};

use serde_json::Value;
use synod_node::config::{MINING_PRIORITY_VARIABLE, THREADS_VARIABLE};
use synod_test_features::wait::poll;

use self::deadline::{RunInTime, WaitInTime, request_timeout};
pub use self::port_pool::ports;

/// A temporary home, and the command in it.
pub struct Home {
    folder: tempfile::TempDir,
    rpc: Option<String>,
}

/// The result of a run of the command.
#[derive(Debug)]
pub struct Ran {
    pub code: i32,
    pub stdout: String,
    pub stderr: String,
}

impl Home {
    pub fn new() -> Self {
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(folder.path().join("password"), "correct horse\n").unwrap();
        Self { folder, rpc: None }
    }

    pub fn connected_to(node: &node::FakeNode) -> Self {
        Self { rpc: Some(node.url()), ..Self::new() }
    }

    pub fn folder(&self) -> &Path {
        self.folder.path()
    }

    pub fn command(&self, line: &[&str]) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_synod"));
        command.args(line).env_clear().env("SYNOD_HOME", self.folder()).current_dir(self.folder());
        command.env("SYNOD_PASSWORD_FILE", self.folder().join("password")).stdin(Stdio::null());
        command.envs(node_environment());
        if let Some(rpc) = &self.rpc {
            command.env("SYNOD_RPC", rpc);
        }
        command
    }

    pub fn run(&self, line: &[&str]) -> Ran {
        ran(self.command(line).output_in_time())
    }

    /// Runs a command that cannot write its result, as on a full disk.
    pub fn run_with_unwritable_stdout(&self, line: &[&str]) -> Ran {
        ran(self.command(line).output_to(unwritable_output()))
    }

    /// Runs a command that cannot write its notes and warnings.
    pub fn run_with_unwritable_stderr(&self, line: &[&str]) -> Ran {
        let mut command = self.command(line);
        command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(unwritable_output());
        ran(command.spawn().unwrap().output_in_time())
    }

    /// Runs a command whose output nobody reads. A pipe could be kept open by a child that another test is starting,
    /// whereas a socket that is shut down stays so. Both give the writer `EPIPE`.
    pub fn run_with_closed_stdout(&self, line: &[&str]) -> Ran {
        let (stdout, _peer) = UnixStream::pair().unwrap();
        stdout.shutdown(Shutdown::Write).unwrap();
        ran(self.command(line).output_to(OwnedFd::from(stdout)))
    }

    pub fn start(&self, line: &[&str]) -> Child {
        self.command(line).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap()
    }

    pub fn run_with_input(&self, line: &[&str], input: &str) -> Ran {
        let mut child = self
            .command(line)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        child.stdin.take().unwrap().write_all(input.as_bytes()).unwrap();
        ran(child.output_in_time())
    }

    /// The bytes of all payment journals with a transaction. They change whenever the wallet signs one.
    pub fn journals(&self) -> Vec<Vec<u8>> {
        let entries = |folder: PathBuf| {
            std::fs::read_dir(folder).into_iter().flatten().map(|entry| entry.unwrap().path())
        };
        let files = entries(self.folder().join("wallet/payments")).flat_map(entries);
        files
            .map(|path| std::fs::read(path).unwrap())
            .filter(|bytes| String::from_utf8_lossy(bytes).contains("attempts"))
            .collect()
    }

    /// The payments that `wallet payments` lists.
    pub fn unresolved(&self) -> Vec<Value> {
        self.run(&["wallet", "payments", "--json"]).json()["payments"].as_array().unwrap().clone()
    }
}

/// Returns the environment variables for a command that may start nodes or miners.
///
/// Miners run at normal priority, because at idle priority they find no blocks beside a busy process. This test run's
/// `SYNOD_THREADS` is included for commands whose environment is cleared.
pub fn node_environment() -> Vec<(&'static str, String)> {
    let mut variables = vec![(MINING_PRIORITY_VARIABLE, "normal".to_owned())];
    if let Ok(count) = std::env::var(THREADS_VARIABLE) {
        variables.push((THREADS_VARIABLE, count));
    }
    variables
}

/// Returns an output on which every write fails, but not as a closed pipe does. Only Linux has `/dev/full`.
pub fn unwritable_output() -> Stdio {
    OwnedFd::from(UnixDatagram::unbound().unwrap()).into()
}

/// Reports that a test has left something out. `.ci/run` and `.ci/long` collect these reports in a file.
pub fn report_skipped(what: &str) {
    // The test runner would hide the output of `eprintln!`.
    writeln!(std::io::stderr().lock(), "\n*** SKIPPED: {what} ***").unwrap();
    if let Some(path) = std::env::var_os("SYNOD_OMISSIONS_FILE") {
        let mut omissions = std::fs::File::options().append(true).create(true).open(path).unwrap();
        // A single write keeps the lines of concurrent tests apart.
        omissions.write_all(format!("{what}\n").as_bytes()).unwrap();
    }
}

/// Returns the path of a program on the `PATH`.
pub fn find_on_path(program: &str) -> Option<PathBuf> {
    let path = std::env::var_os("PATH")?;
    std::env::split_paths(&path).map(|folder| folder.join(program)).find(|file| file.is_file())
}

pub fn ran(output: Output) -> Ran {
    Ran {
        code: output.status.code().unwrap_or(-1),
        stdout: String::from_utf8(output.stdout).unwrap(),
        stderr: String::from_utf8(output.stderr).unwrap(),
    }
}

impl Ran {
    /// The result of a run that must have succeeded.
    #[track_caller]
    pub fn json(&self) -> Value {
        assert_eq!(self.code, 0, "{self:?}");
        serde_json::from_str(&self.stdout).unwrap()
    }

    /// The error object of a run that must have failed with `code`.
    #[track_caller]
    pub fn error(&self, code: i32) -> Value {
        assert_eq!(self.code, code, "{self:?}");
        assert_eq!(self.stdout, "", "nothing but the result goes to stdout");
        let value: Value = serde_json::from_str(&self.stderr).unwrap();
        value["error"].clone()
    }

    /// The error's stable code, of a run that must have failed with exit code `code`.
    #[track_caller]
    pub fn error_code(&self, code: i32) -> String {
        self.error(code)["code"].as_str().unwrap().to_owned()
    }

    /// Whether a command with `--json` was refused because too few members are ready.
    fn is_refused_as_not_ready(&self) -> bool {
        self.code == 3 && self.stderr.contains("\"not_ready\"")
    }
}

/// Repeats a change of the committee while too few members are ready for it. The command itself waits only two seconds
/// for a node that has just started.
pub fn retry_until_ready(change: impl Fn() -> Ran) -> Ran {
    poll(|| Some(change()).filter(|ran| !ran.is_refused_as_not_ready())).unwrap_or_else(change)
}

/// The flags that give `synod testnet up` those ports.
pub fn port_flags() -> Vec<String> {
    let first = ports();
    let flags = [("--rpc-port", 0), ("--p2p-port", 8), ("--web-port", 32), ("--getwork-port", 40)];
    flags.into_iter().flat_map(|(flag, at)| [flag.to_owned(), (first + at).to_string()]).collect()
}

/// Calls a method of the node at `url`.
pub fn call_rpc(url: &str, method: &str, parameters: Value) -> Result<Value, synod_api::types::ApiError> {
    use synod_api::client::{self, Url};
    let body = client::http::post(
        &Url::parse(url).unwrap(),
        &client::encode_request(1, method, parameters),
        request_timeout(),
    );
    client::decode_response(&body.unwrap()).unwrap()
}
