//! Runs one node as a process: starts it detached, checks whether it is ready, and sends it signals.

use std::ffi::OsStr;
use std::net::SocketAddr;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

pub use rustix::process::Signal;
use rustix::process::{Pid, WaitOptions, kill_process, test_kill_process, waitpid};
use synod_api::client::{self, HttpError, Patience, Url, http};
use synod_api::types::StatusView;
use synod_node::home::{GENESIS_FILE, PID_FILE, is_locked};

use crate::error::TestnetError;
use crate::folder::{Endpoint, file_error};

/// How long a node may take to become ready or to stop.
pub const PATIENCE: Duration = Duration::from_secs(60);
/// How long a running node may take to answer.
const ANSWER: Duration = Duration::from_secs(2);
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
    Command::new(synod)
        .arg("node")
        .arg("--config")
        .arg(endpoint.folder.join("node.toml"))
        .arg("--log-file")
        .arg(log_file(endpoint))
        .args(arguments)
        .stdin(Stdio::null())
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
        let listens = running_pid(endpoint).is_some_and(|pid| u32::try_from(pid) == Ok(child.id()));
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
    match running_pid(endpoint) {
        None => State::Stopped,
        Some(pid) if is_up(endpoint) => State::Ready(pid),
        Some(pid) => State::Starting(pid),
    }
}

/// The id of the node's process if it runs: the one in its pid file, if that process was started on its folder.
pub fn running_pid(endpoint: &Endpoint) -> Option<i32> {
    let text = std::fs::read_to_string(endpoint.folder.join(PID_FILE)).ok()?;
    let pid: i32 = text.trim().parse().ok()?;
    (exists(pid) && runs_on(Path::new("/proc"), pid, &endpoint.folder)).then_some(pid)
}

/// Whether a process is the node of `folder`. This needs a check: the system reuses process ids, and a copied folder
/// contains the pid file of the original node.
///
/// `processes` is `/proc`. Where that cannot be read, the folder's lock must be held. A node removes a stale pid file when
/// it takes the lock, so the file then names the holder.
fn runs_on(processes: &Path, pid: i32, folder: &Path) -> bool {
    let process = processes.join(pid.to_string());
    let Ok(line) = std::fs::read(process.join("cmdline")) else { return is_locked(folder) };
    // An editor or a pager may have a file of the folder among its arguments, too.
    if !line.split(|byte| *byte == 0).skip(1).any(|argument| argument == b"node") {
        return false;
    }
    let Ok(folder) = folder.canonicalize() else { return false };
    let here = std::fs::read_link(process.join("cwd")).unwrap_or_default();
    let arguments = line.split(|byte| *byte == 0).filter(|argument| !argument.is_empty()).skip(1);
    let mut paths = arguments.map(|argument| {
        let path = argument.rsplit(|byte| *byte == b'=').next().unwrap_or(argument);
        here.join(OsStr::from_bytes(path))
    });
    paths.any(|path| path.canonicalize().is_ok_and(|path| path.starts_with(&folder))) || here == folder
}

/// Stops the node, with SIGKILL if `kill` is set, and waits until it is gone. Returns false if it was not running.
///
/// # Errors
/// [`TestnetError::Slow`].
pub fn stop(endpoint: &Endpoint, kill: bool) -> Result<bool, TestnetError> {
    let Some(pid) = running_pid(endpoint) else { return Ok(false) };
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
    Pid::from_raw(pid).is_some_and(|pid| test_kill_process(pid).is_ok())
}

/// Whether a process has ended but has not been reaped by its parent yet (in tests, this process).
fn is_zombie(pid: i32) -> bool {
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).unwrap_or_default();
    stat.rsplit(')').next().is_some_and(|rest| rest.trim_start().starts_with('Z'))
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
    is_ready(endpoint)
        || status(endpoint).is_some_and(|status| {
            let concerns = &status.concerns;
            status.syncing.is_none()
                && concerns.iter().any(|concern| concern.stops)
                && concerns.iter().all(|concern| concern.code != "disk_full")
        })
}

/// Whether the node is ready and reports no problem with itself or its committee.
pub fn is_calm(endpoint: &Endpoint) -> bool {
    status(endpoint).is_some_and(|status| status.ready && status.concerns.is_empty())
}

/// The node's answer to `synod_status`.
fn status(endpoint: &Endpoint) -> Option<StatusView> {
    let call = client::request(1, "synod_status", serde_json::json!([]));
    let body = http::post(&Url::parse(&endpoint.rpc).ok()?, &call, Patience::of(ANSWER)).ok()?;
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

    #[test]
    fn a_stale_pid_file_never_names_a_stranger_as_the_node() {
        let (folder, processes) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let (folder, processes) = (folder.path(), processes.path());
        assert!(!runs_on(processes, 7, folder), "nothing is known of the process, and the lock is free");
        let lock = std::fs::File::create(folder.join("lock")).unwrap();
        lock.lock().unwrap();
        assert!(runs_on(processes, 7, folder));

        std::fs::create_dir(processes.join("7")).unwrap();
        for (command, is_node) in [("synod\0node\0--config", true), ("tail\0-f", false)] {
            let line = format!("{command}\0{}\0", folder.join("lock").display());
            std::fs::write(processes.join("7/cmdline"), line).unwrap();
            assert_eq!(runs_on(processes, 7, folder), is_node, "{command}");
        }
    }
}
