//! Runs one node as a process: starts it detached, checks whether it is ready, and sends it signals.

use std::io::{BufRead, BufReader, ErrorKind};
use std::net::SocketAddr;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

pub use rustix::process::Signal;
use rustix::process::{Pid, WaitOptions, kill_process, waitpid};
use synod_api::client::{self, HttpError, RequestTimeout, Url, http};
use synod_api::codes;
use synod_api::diagnosis::ISOLATED;
use synod_api::types::StatusView;
use synod_node::config::{THREADS_VARIABLE, threads_from_environment};
use synod_node::home::{GENESIS_FILE, LOCK_FILE, is_locked, open_lock};

use crate::error::TestnetError;
use crate::folder::{Endpoint, file_error, read_endpoints};
use crate::listen::Listen;
use crate::node_pid;
use crate::process_table::is_zombie;
pub use crate::process_table::{ThreadTime, cpu_time, is_paused, peak_memory, resident_memory, thread_times};

/// The timeout for a node to become ready or to stop.
pub const TIMEOUT: Duration = Duration::from_mins(1);
/// The timeout for a running node to respond to a status or health request.
pub const ANSWER: Duration = Duration::from_millis(2_500);
/// The time for which a killed process may still hold its data directory's lock.
const DYING: Duration = Duration::from_secs(10);
/// The environment variables that override listen addresses. They are not passed to the nodes, which would
/// otherwise all use the same address.
pub const LISTEN_VARIABLES: [&str; 4] =
    ["SYNOD_RPC_LISTEN", "SYNOD_P2P_LISTEN", "SYNOD_WEB_LISTEN", "SYNOD_GETWORK_LISTEN"];
/// The environment variables that override peers and mining. They are not passed to the nodes, which need
/// individual values.
pub const NODE_VARIABLES: [&str; 4] = ["SYNOD_PEERS", "SYNOD_P2P_ANNOUNCE", "SYNOD_MINE", "SYNOD_REWARD_TO"];
const POLL: Duration = Duration::from_millis(3);
/// How long a start waits for the peers to confirm a copied vote journal.
const COPY_GRACE_PERIOD: Duration = Duration::from_secs(5);

/// The state of a node's process.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum State {
    /// The node has no running process.
    Stopped,
    /// The process with this id is running, but the node is not ready yet.
    Starting(i32),
    /// The process with this id is running, and the node is ready.
    Ready(i32),
    /// The process with this id does not respond, because it is paused or hung.
    Unresponsive(i32),
}

/// Starts the node of `endpoint` with the executable `synod`. The node keeps running after this process
/// exits.
///
/// # Errors
/// Fails with [`TestnetError::Spawn`] if the process cannot be started, or with [`TestnetError::Damaged`] if
/// the data directory is incomplete.
pub fn start(synod: &Path, endpoint: &Endpoint) -> Result<Child, TestnetError> {
    start_with(synod, endpoint, &[])
}

/// Starts a node, passing additional `arguments` to `synod node`.
///
/// # Errors
/// Fails in the same cases as [`start`].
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
        .envs(thread_share(endpoint))
        .stdin(lock)
        .stdout(Stdio::null())
        .stderr(stderr)
        .process_group(0)
        .spawn()
        .map_err(|source| TestnetError::Spawn { name: endpoint.name.clone(), source })
}

/// Starts `synod testnet SUBCOMMAND` as a detached process for the network in `root`, and returns the address that it
/// prints once it listens. If the process exits before, `to_error` wraps its message.
pub(crate) fn start_helper(
    synod: &Path,
    root: &Path,
    subcommand: &str,
    name: &str,
    to_error: fn(String) -> TestnetError,
) -> Result<SocketAddr, TestnetError> {
    let failed = |source| TestnetError::Spawn { name: name.to_owned(), source };
    let mut child = Command::new(synod)
        .args(["testnet", subcommand, "--root"])
        .arg(root)
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .process_group(0)
        .spawn()
        .map_err(failed)?;
    let stdout = child.stdout.take().expect("stdout is piped");
    let mut line = String::new();
    BufReader::new(stdout).read_line(&mut line).map_err(failed)?;
    if let Ok(address) = line.trim().parse() {
        return Ok(address);
    }
    // The process has normally exited already. If it has printed something else, the wait must still end.
    let _ = child.kill();
    let output = child.wait_with_output().map_err(failed)?;
    let errors = String::from_utf8_lossy(&output.stderr);
    let cause = match errors.trim().trim_start_matches("error: ") {
        "" => output.status.to_string(),
        message => message.to_owned(),
    };
    Err(to_error(format!("it could not start: {cause}")))
}

/// Returns the environment variable that gives a node its share of this machine's cores. Returns `None` if the
/// environment or the node's `node.toml` already sets `threads`, or if the network's files cannot be read.
///
/// Earlier releases ignore the variable, whereas they would reject a flag or a key in `node.toml`.
pub fn thread_share(endpoint: &Endpoint) -> Option<(&'static str, String)> {
    // The node itself reports an invalid file or variable.
    let config = endpoint.settings().ok()?;
    let from_environment = threads_from_environment().ok()?;
    if config.threads.is_some() || from_environment.is_some() {
        return None;
    }
    let node_count = read_endpoints(endpoint.folder.parent()?).ok()?.nodes.len();
    let share = config.threads().div_ceil(node_count.max(1));
    Some((THREADS_VARIABLE, share.to_string()))
}

/// Returns the path of a node's log file.
pub fn log_file(endpoint: &Endpoint) -> PathBuf {
    endpoint.folder.join("logs").join("node.log")
}

/// Waits until the node in the process `child` is ready.
///
/// # Errors
/// Fails on timeout, or with the last lines of the node's log if the process exits.
pub fn wait_ready(child: &mut Child, endpoint: &Endpoint) -> Result<(), TestnetError> {
    let begun = Instant::now();
    loop {
        // The node writes its pid file once it listens. Until then, a response at its address may come from
        // another program.
        let listens =
            node_pid::listening_pid(&endpoint.folder).is_some_and(|pid| u32::try_from(pid) == Ok(child.id()));
        let has_started = || match start_state(endpoint) {
            StartState::Up => true,
            StartState::WaitingWithCopy => begun.elapsed() > COPY_GRACE_PERIOD,
            StartState::Starting => false,
        };
        if listens && has_started() {
            return Ok(());
        }
        if let Ok(Some(_)) = child.try_wait() {
            return Err(exit_error(endpoint));
        }
        if begun.elapsed() > TIMEOUT {
            return Err(timeout_error(endpoint, "become ready"));
        }
        std::thread::sleep(POLL);
    }
}

/// Determines the state of the node's process.
pub fn state(endpoint: &Endpoint) -> State {
    let Some(pid) = running_pid(endpoint) else { return State::Stopped };
    let begun = Instant::now();
    if is_paused(pid) {
        State::Unresponsive(pid)
    } else if start_state(endpoint) != StartState::Starting {
        State::Ready(pid)
    } else if begun.elapsed() >= ANSWER {
        State::Unresponsive(pid)
    } else {
        State::Starting(pid)
    }
}

/// Returns the node's process id, if the node is running.
pub fn running_pid(endpoint: &Endpoint) -> Option<i32> {
    node_pid::find(&endpoint.folder)
}

/// Returns the node's process id, after checking that the process can be signalled. `None` means that no
/// process uses the data directory.
///
/// # Errors
/// Fails if the lock file is unreadable, or with [`TestnetError::NotStopped`] if its holder cannot be
/// stopped.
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
            Some(pid) if node_pid::probe(pid) == Err(rustix::io::Errno::PERM) => {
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

/// Returns true if the node must be started. A process that is not listening yet is killed first, because it
/// is left over from an interrupted command.
///
/// # Errors
/// Fails with [`TestnetError::Paused`] if the node is suspended, or if [`stop`] fails.
pub(crate) fn prepare_start(endpoint: &Endpoint) -> Result<bool, TestnetError> {
    match node_pid::listening_pid(&endpoint.folder) {
        Some(pid) if is_paused(pid) => Err(TestnetError::Paused { name: endpoint.name.clone(), pid }),
        Some(_) => Ok(false),
        None => stop(endpoint, true).map(|_| true),
    }
}

/// Stops the node, with SIGKILL if `kill` is set, and waits until it has exited. Returns false if the node
/// was not running.
///
/// # Errors
/// Fails with [`TestnetError::NotStopped`] if the process cannot be signalled, or with [`TestnetError::Slow`]
/// on timeout.
pub fn stop(endpoint: &Endpoint, kill: bool) -> Result<bool, TestnetError> {
    let Some(pid) = stoppable_pid(endpoint)? else { return Ok(false) };
    end(pid, kill);
    wait_gone(endpoint, pid)?;
    Ok(true)
}

/// Stops the nodes together, like [`stop`]. Returns the names of those that were running.
pub(crate) fn stop_all(nodes: &[Endpoint], kill: bool) -> Result<Vec<String>, TestnetError> {
    let mut running = Vec::new();
    for node in nodes {
        running.extend(stoppable_pid(node)?.map(|pid| (node, pid)));
    }
    for (_, pid) in &running {
        end(*pid, kill);
    }
    for (node, pid) in &running {
        wait_gone(node, *pid)?;
    }
    Ok(running.iter().map(|(node, _)| node.name.clone()).collect())
}

/// Sends SIGTERM to a process, or SIGKILL if `kill` is set. SIGCONT follows, so that a suspended process can
/// handle the signal.
pub fn end(pid: i32, kill: bool) {
    signal(pid, if kill { Signal::KILL } else { Signal::TERM });
    signal(pid, Signal::CONT);
}

/// Sends SIGTERM to a child process.
pub fn terminate(child: &Child) {
    signal(i32::try_from(child.id()).unwrap_or_default(), Signal::TERM);
}

/// Sends a signal to a process. Errors are ignored, because the process may have just exited.
pub fn signal(pid: i32, signal: Signal) {
    if let Some(pid) = Pid::from_raw(pid) {
        // ESRCH means that the process has already exited.
        let _ = kill_process(pid, signal);
    }
}

/// Waits until the process has exited and the data directory's lock is free. Both are checked, because a
/// dying process's main thread can exit while other threads still hold its files open.
///
/// # Errors
/// Fails with [`TestnetError::Slow`] on timeout.
pub fn wait_gone(endpoint: &Endpoint, pid: i32) -> Result<(), TestnetError> {
    let begun = Instant::now();
    // Reap the process if it is our child. A soak test kills hundreds of nodes, and each would otherwise
    // remain a zombie.
    let reap = || {
        let _ = Pid::from_raw(pid).map(|pid| waitpid(Some(pid), WaitOptions::NOHANG));
    };
    while !has_exited(pid) || is_locked(&endpoint.folder) {
        if begun.elapsed() > TIMEOUT {
            return Err(timeout_error(endpoint, "stop"));
        }
        std::thread::sleep(POLL);
        reap();
    }
    reap();
    Ok(())
}

pub(crate) fn has_exited(pid: i32) -> bool {
    !exists(pid) || is_zombie(pid)
}

fn exists(pid: i32) -> bool {
    node_pid::probe(pid).is_ok()
}

/// Returns true if `/ready` responds with status 200, which means that the node accepts transactions and they
/// become final.
pub fn is_ready(endpoint: &Endpoint) -> bool {
    let address = endpoint.web.strip_prefix("http://").and_then(|text| text.parse().ok());
    let response = address.and_then(|address| http_get(address, "/ready").ok());
    response.is_some_and(|response| response.starts_with("HTTP/1.1 200"))
}

/// How far a listening node has come with its start.
#[derive(Clone, Copy, PartialEq, Eq)]
enum StartState {
    /// The node is catching up, waits for free disk space, or does not respond.
    Starting,
    /// The node waits with a copied vote journal, and restarts when the wait ends.
    WaitingWithCopy,
    /// The node is ready, or waits only for other validators.
    Up,
}

fn start_state(endpoint: &Endpoint) -> StartState {
    let begun = Instant::now();
    if is_ready(endpoint) {
        return StartState::Up;
    }
    let Some(status) = ANSWER.checked_sub(begun.elapsed()).and_then(|left| status(endpoint, left)) else {
        return StartState::Starting;
    };
    let has = |code: &str| status.concerns.iter().any(|concern| concern.code == code);
    let is_waiting = status.syncing.is_none() && status.concerns.iter().any(|concern| concern.stops);
    if !is_waiting || has(codes::DISK_FULL) {
        StartState::Starting
    } else if has(codes::JOURNAL_COPIED) {
        StartState::WaitingWithCopy
    } else {
        StartState::Up
    }
}

/// Returns true if the node is ready and reports no problem with itself or its committee. Isolation is
/// ignored, because the node's peers may have been stopped on purpose.
pub fn is_calm(endpoint: &Endpoint) -> bool {
    status(endpoint, ANSWER)
        .is_some_and(|status| status.ready && status.concerns.iter().all(|concern| concern.code == ISOLATED))
}

/// Calls `synod_status`, and returns `None` on an error or a timeout.
fn status(endpoint: &Endpoint, within: Duration) -> Option<StatusView> {
    let call = client::encode_request(1, "synod_status", serde_json::json!([]));
    let body =
        http::post(&endpoint.with_token(&endpoint.rpc).ok()?, &call, RequestTimeout::of(within)).ok()?;
    client::decode_response(&body).ok()?.ok()
}

/// Sends an HTTP GET request to a local node, and returns the whole response, including its headers.
pub fn http_get(address: SocketAddr, path: &str) -> std::io::Result<String> {
    http::get(&Url::at(address, path), RequestTimeout::of(ANSWER)).map_err(|error| match error {
        HttpError::Connect(error) | HttpError::Broken(error) => error,
        other => std::io::Error::other(other),
    })
}

fn timeout_error(endpoint: &Endpoint, what: &'static str) -> TestnetError {
    TestnetError::Slow {
        name: endpoint.name.clone(),
        what,
        seconds: TIMEOUT.as_secs(),
        log: log_file(endpoint),
    }
}

/// Builds the error for a node that exited, with the last lines of its standard error or, if that is empty,
/// of its log.
fn exit_error(endpoint: &Endpoint) -> TestnetError {
    let errors = endpoint.folder.join("logs").join("stderr.log");
    let (log, tail) = match last_lines(&errors, 10) {
        stderr_tail if stderr_tail.is_empty() => (log_file(endpoint), last_lines(&log_file(endpoint), 10)),
        stderr_tail => (errors, stderr_tail),
    };
    TestnetError::Died { name: endpoint.name.clone(), log, tail }
}

/// Returns the last `count` lines of a text file, or an empty string if the file cannot be read.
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
    fn starting_a_node_without_its_config_or_genesis_fails_with_a_reset_hint() {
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
