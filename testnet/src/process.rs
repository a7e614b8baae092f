//! Runs one node as a process: starts it detached, checks whether it is ready, and sends it signals.

use std::io::ErrorKind;
use std::net::SocketAddr;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

pub use rustix::process::Signal;
use rustix::process::{Pid, WaitOptions, kill_process, waitpid};
use synod_api::client::{self, HttpError, Patience, Url, http};
use synod_api::diagnosis::ISOLATED;
use synod_api::types::StatusView;
use synod_node::home::{GENESIS_FILE, LOCK_FILE, is_locked, open_lock};

use crate::error::TestnetError;
use crate::folder::{Endpoint, file_error};
use crate::holder;
use crate::listen::Listen;

/// How long a node may take to become ready or to stop.
pub const PATIENCE: Duration = Duration::from_secs(60);
/// How long a running node may take to answer.
pub const ANSWER: Duration = Duration::from_millis(2_500);
/// How long a process that was killed may still hold its lock.
const DYING: Duration = Duration::from_secs(10);
/// The variables that would give all nodes one address. The nodes do not get them.
pub const LISTEN_VARIABLES: [&str; 4] =
    ["SYNOD_RPC_LISTEN", "SYNOD_P2P_LISTEN", "SYNOD_WEB_LISTEN", "SYNOD_GETWORK_LISTEN"];
/// The variables that would give all nodes the same peers or the same miner. The nodes do not get them either.
pub const NODE_VARIABLES: [&str; 4] = ["SYNOD_PEERS", "SYNOD_P2P_ANNOUNCE", "SYNOD_MINE", "SYNOD_REWARD_TO"];
const POLL: Duration = Duration::from_millis(3);

/// The state of a node's process.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum State {
    /// There is no process.
    Stopped,
    /// The process runs but is not ready.
    Starting(i32),
    /// The process is ready.
    Ready(i32),
    /// The process does not answer: it is paused, or hangs.
    Unresponsive(i32),
}

/// Starts the node of `endpoint` with the binary `synod`. It keeps running after this process ends.
///
/// # Errors
/// [`TestnetError::Spawn`], or [`TestnetError::Damaged`] if the node's folder is incomplete.
pub fn start(synod: &Path, endpoint: &Endpoint) -> Result<Child, TestnetError> {
    start_with(synod, endpoint, &[])
}

/// The same with more arguments for `synod node`.
///
/// # Errors
/// As [`start`].
pub fn start_with(synod: &Path, endpoint: &Endpoint, arguments: &[&str]) -> Result<Child, TestnetError> {
    let files = ["node.toml", GENESIS_FILE].map(|file| endpoint.folder.join(file));
    if let Some(path) = files.into_iter().find(|path| !path.exists()) {
        return Err(TestnetError::Damaged { path, problem: "it is missing".to_owned() });
    }
    let logs = endpoint.folder.join("logs");
    std::fs::create_dir_all(&logs).map_err(|source| file_error(&logs, source))?;
    let errors = logs.join("stderr.log");
    let stderr = std::fs::File::create(&errors).map_err(|source| file_error(&errors, source))?;
    let lock = open_lock(&endpoint.folder).map_err(|source| file_error(&endpoint.folder, source))?;
    let mut command = Command::new(synod);
    for variable in LISTEN_VARIABLES.into_iter().chain(NODE_VARIABLES) {
        command.env_remove(variable);
    }
    command
        .arg("node")
        .arg("--config")
        .arg(endpoint.folder.join("node.toml"))
        .arg("--log-file")
        .arg(log_file(endpoint))
        .args(Listen::arguments(endpoint))
        .args(arguments)
        .stdin(lock)
        .stdout(Stdio::null())
        .stderr(stderr)
        .process_group(0)
        .spawn()
        .map_err(|source| TestnetError::Spawn { name: endpoint.name.clone(), source })
}

/// A node's log file.
pub fn log_file(endpoint: &Endpoint) -> PathBuf {
    endpoint.folder.join("logs").join("node.log")
}

/// Waits until the node that `child` runs is ready.
///
/// # Errors
/// When it ended, with the last lines of its log; or when it took too long.
pub fn wait_ready(child: &mut Child, endpoint: &Endpoint) -> Result<(), TestnetError> {
    let begun = Instant::now();
    loop {
        // The node writes its pid once it listens. Until then, another program may answer at its address.
        let listens =
            holder::listening(&endpoint.folder).is_some_and(|pid| u32::try_from(pid) == Ok(child.id()));
        if listens && is_up(endpoint) {
            return Ok(());
        }
        if let Ok(Some(_)) = child.try_wait() {
            return Err(died(endpoint));
        }
        if begun.elapsed() > PATIENCE {
            return Err(slow(endpoint, "become ready"));
        }
        std::thread::sleep(POLL);
    }
}

/// The state of the node's process.
pub fn state(endpoint: &Endpoint) -> State {
    let Some(pid) = running_pid(endpoint) else { return State::Stopped };
    let begun = Instant::now();
    if is_paused(pid) {
        State::Unresponsive(pid)
    } else if is_up(endpoint) {
        State::Ready(pid)
    } else if begun.elapsed() >= ANSWER {
        State::Unresponsive(pid)
    } else {
        State::Starting(pid)
    }
}

/// The id of the node's process, if it runs.
pub fn running_pid(endpoint: &Endpoint) -> Option<i32> {
    holder::find(&endpoint.folder)
}

/// The same for a command that must stop the node. `None` means that no process uses its folder.
///
/// # Errors
/// [`TestnetError::NotStopped`], or the lock cannot be read.
pub(crate) fn stoppable_pid(endpoint: &Endpoint) -> Result<Option<i32>, TestnetError> {
    let lock = endpoint.folder.join(LOCK_FILE);
    let begun = Instant::now();
    if let Some(denied) =
        std::fs::File::open(&lock).err().filter(|error| error.kind() == ErrorKind::PermissionDenied)
    {
        return Err(file_error(&lock, denied));
    }
    let problem = loop {
        match running_pid(endpoint) {
            Some(pid) if holder::probe(pid) == Err(rustix::io::Errno::PERM) => {
                break format!("its process {pid} belongs to another user; run this command as that user");
            }
            Some(pid) => return Ok(Some(pid)),
            None if !is_locked(&endpoint.folder) => return Ok(None),
            None if begun.elapsed() < DYING => std::thread::sleep(20 * POLL),
            None => {
                break format!(
                    "another program, or a node of another user or container, holds {}; end it first",
                    lock.display()
                );
            }
        }
    };
    Err(TestnetError::NotStopped { name: endpoint.name.clone(), problem })
}

/// Whether the node must be started. A process that does not listen yet is killed: the command that started it has ended.
///
/// # Errors
/// [`TestnetError::Paused`], and as [`stop`].
pub(crate) fn needs_start(endpoint: &Endpoint) -> Result<bool, TestnetError> {
    match holder::listening(&endpoint.folder) {
        Some(pid) if is_paused(pid) => Err(TestnetError::Paused { name: endpoint.name.clone(), pid }),
        Some(_) => Ok(false),
        None => stop(endpoint, true).map(|_| true),
    }
}

/// Stops the node, with SIGKILL if `kill` is set, and waits until it is gone. Returns false if it was not running.
///
/// # Errors
/// [`TestnetError::NotStopped`], [`TestnetError::Slow`].
pub fn stop(endpoint: &Endpoint, kill: bool) -> Result<bool, TestnetError> {
    let Some(pid) = stoppable_pid(endpoint)? else { return Ok(false) };
    end(pid, kill);
    wait_gone(endpoint, pid)?;
    Ok(true)
}

/// Asks a process to end, or kills it. A process that is stopped continues first, to hear the request.
pub fn end(pid: i32, kill: bool) {
    signal(pid, if kill { Signal::KILL } else { Signal::TERM });
    signal(pid, Signal::CONT);
}

/// Asks a child process to end.
pub fn terminate(child: &Child) {
    signal(i32::try_from(child.id()).unwrap_or_default(), Signal::TERM);
}

/// Sends a signal. If the process has just ended, that is not an error.
pub fn signal(pid: i32, signal: Signal) {
    if let Some(pid) = Pid::from_raw(pid) {
        // ESRCH means that it has already ended, which is fine for a stop.
        let _ = kill_process(pid, signal);
    }
}

/// Waits until the process is gone and the folder's lock is free. While a process dies, its first thread may be gone
/// already while the others still hold its open files.
///
/// # Errors
/// [`TestnetError::Slow`].
pub fn wait_gone(endpoint: &Endpoint, pid: i32) -> Result<(), TestnetError> {
    let begun = Instant::now();
    // A soak starts and kills hundreds of nodes. Without this, each would leave an entry in the process table. And where
    // there is no `/proc` to tell a zombie by, a child would seem to run for ever.
    let reap = || {
        let _ = Pid::from_raw(pid).map(|pid| waitpid(Some(pid), WaitOptions::NOHANG));
    };
    while (exists(pid) && !is_zombie(pid)) || is_locked(&endpoint.folder) {
        if begun.elapsed() > PATIENCE {
            return Err(slow(endpoint, "stop"));
        }
        std::thread::sleep(POLL);
        reap();
    }
    reap();
    Ok(())
}

fn exists(pid: i32) -> bool {
    holder::probe(pid).is_ok()
}

/// Whether a process has ended but has not been reaped by its parent yet (in tests, this process).
fn is_zombie(pid: i32) -> bool {
    is_in_state(pid, 'Z')
}

/// Whether a signal has stopped the process.
pub fn is_paused(pid: i32) -> bool {
    is_in_state(pid, 'T')
}

fn is_in_state(pid: i32, letter: char) -> bool {
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).unwrap_or_default();
    stat.rsplit(')').next().is_some_and(|rest| rest.trim_start().starts_with(letter))
}

/// The processor time that a process has used, in user and system mode; none if there is no such process.
pub fn cpu_time(pid: i32) -> Option<Duration> {
    // Linux reports these times in hundredths of a second, whatever its internal clock rate is.
    const TICK_MS: u64 = 10;
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    // The process name, in brackets, may contain any characters, so the fields begin after the last bracket.
    let fields: Vec<&str> = stat.rsplit(')').next()?.split_whitespace().collect();
    let ticks = |at: usize| fields.get(at)?.parse::<u64>().ok();
    Some(Duration::from_millis((ticks(11)? + ticks(12)?) * TICK_MS))
}

/// The most memory that a process has used so far, in bytes; none if there is no such process.
pub fn peak_memory(pid: i32) -> Option<u64> {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:"))?;
    Some(line.split_whitespace().next()?.parse::<u64>().ok()? * 1024)
}

/// Whether `/ready` answers 200: the node accepts transactions, and they become final.
pub fn is_ready(endpoint: &Endpoint) -> bool {
    let address = endpoint.web.strip_prefix("http://").and_then(|text| text.parse().ok());
    let response = address.and_then(|address| http_get(address, "/ready").ok());
    response.is_some_and(|response| response.starts_with("HTTP/1.1 200"))
}

/// Whether the node itself is up: it is ready, or only waits for the other members. A node that waits for room on its
/// disk is not.
fn is_up(endpoint: &Endpoint) -> bool {
    let begun = Instant::now();
    is_ready(endpoint)
        || ANSWER.checked_sub(begun.elapsed()).and_then(|left| status(endpoint, left)).is_some_and(|status| {
            let concerns = &status.concerns;
            status.syncing.is_none()
                && concerns.iter().any(|concern| concern.stops)
                && concerns.iter().all(|concern| concern.code != "disk_full")
        })
}

/// Whether the node is ready and reports no problem with itself or its committee. Its peers may be stopped on
/// purpose, so isolation does not count.
pub fn is_calm(endpoint: &Endpoint) -> bool {
    status(endpoint, ANSWER)
        .is_some_and(|status| status.ready && status.concerns.iter().all(|concern| concern.code == ISOLATED))
}

/// The node's answer to `synod_status`.
fn status(endpoint: &Endpoint, within: Duration) -> Option<StatusView> {
    let call = client::request(1, "synod_status", serde_json::json!([]));
    let body = http::post(&endpoint.with_token(&endpoint.rpc).ok()?, &call, Patience::of(within)).ok()?;
    client::answer(&body).ok()?.ok()
}

/// The whole answer of a node on this machine to an HTTP GET.
pub fn http_get(address: SocketAddr, path: &str) -> std::io::Result<String> {
    http::get(&Url::at(address, path), Patience::of(ANSWER)).map_err(|error| match error {
        HttpError::Connect(error) | HttpError::Broken(error) => error,
        other => std::io::Error::other(other),
    })
}

fn slow(endpoint: &Endpoint, what: &'static str) -> TestnetError {
    TestnetError::Slow {
        name: endpoint.name.clone(),
        what,
        seconds: PATIENCE.as_secs(),
        log: log_file(endpoint),
    }
}

/// The error for a node that ended, with its last lines on standard error, or else in its log.
fn died(endpoint: &Endpoint) -> TestnetError {
    let errors = endpoint.folder.join("logs").join("stderr.log");
    let (log, tail) = match last_lines(&errors, 10) {
        told if told.is_empty() => (log_file(endpoint), last_lines(&log_file(endpoint), 10)),
        told => (errors, told),
    };
    TestnetError::Died { name: endpoint.name.clone(), log, tail }
}

/// The last lines of a text file; empty if it cannot be read.
pub fn last_lines(path: &Path, count: usize) -> String {
    let text = std::fs::read(path).unwrap_or_default();
    let text = String::from_utf8_lossy(&text[text.len().saturating_sub(256 * 1024)..]);
    let lines: Vec<&str> = text.lines().collect();
    lines[lines.len().saturating_sub(count)..].iter().map(|line| format!("{line}\n")).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_folder_without_its_settings_leads_to_a_new_network() {
        let folder = tempfile::tempdir().unwrap();
        let endpoint = endpoint(folder.path());
        for file in ["node.toml", "genesis.json"] {
            let refused = start(Path::new("synod"), &endpoint).unwrap_err().to_string();
            assert!(refused.contains(file) && refused.contains("synod testnet reset --only"), "{refused}");
            std::fs::write(folder.path().join(file), "").unwrap();
        }
    }

    fn endpoint(folder: &Path) -> Endpoint {
        Endpoint {
            name: "node0".to_owned(),
            folder: folder.to_owned(),
            rpc: String::new(),
            ws: String::new(),
            web: String::new(),
            getwork: None,
            p2p: ([127, 0, 0, 1], 0).into(),
            peer_id: String::new(),
            token: None,
        }
    }

    #[test]
    #[allow(clippy::zombie_processes, reason = "the function under test is to reap the process")]
    fn a_stopped_node_leaves_nothing_in_the_process_table() {
        let folder = tempfile::tempdir().unwrap();
        let endpoint = endpoint(folder.path());
        let child = Command::new("true").spawn().unwrap();
        let pid = i32::try_from(child.id()).unwrap();
        wait_gone(&endpoint, pid).unwrap();
        assert!(!exists(pid));
    }
}
