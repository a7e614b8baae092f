//! Finds a node's process, which is the process that has the data directory's lock file open.
//!
//! Neither a path nor a pid file identifies the process reliably, because directories are renamed and copied,
//! and process ids are reused. A node inherits the open lock file as its standard input, so it can be found
//! from the moment it starts.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use rustix::io::Errno;
use rustix::process::{Pid, test_kill_process};
use synod_node::home::{LOCK_FILE, PID_FILE, is_locked};

use crate::process_table::find_by_command_line;

/// Returns the process id of the node that uses this data directory, even if the node is still starting or
/// has lost its pid file.
pub(crate) fn find(folder: &Path) -> Option<i32> {
    listening_pid(folder).or_else(|| {
        let lock = file_identity(&folder.join(LOCK_FILE))?;
        let Ok(processes) = fs::read_dir("/proc") else { return find_by_arguments(folder) };
        let mut pids = processes.flatten().filter_map(|entry| entry.file_name().to_str()?.parse().ok());
        // An import or a backup may have the lock open, too.
        pids.find(|pid| is_node(*pid) == Some(true) && has_open(*pid, lock) == Some(true))
    })
}

/// Finds a node by the arguments with which a test network starts it, for systems without `/proc`.
fn find_by_arguments(folder: &Path) -> Option<i32> {
    if !is_locked(folder) {
        return None;
    }
    find_by_command_line(&format!(" node --config {} --log-file ", folder.join("node.toml").display()))
}

/// Returns the node's process id only if the node has written its pid file, which it does once it is
/// listening.
pub(crate) fn listening_pid(folder: &Path) -> Option<i32> {
    let pid = fs::read_to_string(folder.join(PID_FILE)).ok()?.trim().parse().ok().filter(|pid| *pid > 0)?;
    // Open files cannot be inspected for another user's process, or without `/proc`. The pid file of a locked
    // directory can then be trusted, because a node removes a stale pid file when it takes the lock.
    let by_lock = || probe(pid) != Err(Errno::SRCH) && is_node(pid) != Some(false) && is_locked(folder);
    has_open(pid, file_identity(&folder.join(LOCK_FILE))?).unwrap_or_else(by_lock).then_some(pid)
}

/// Checks whether the process exists and may be signalled, without sending a signal.
pub(crate) fn probe(pid: i32) -> Result<(), Errno> {
    test_kill_process(Pid::from_raw(pid).ok_or(Errno::SRCH)?)
}

/// Returns a file's device and inode numbers, which identify it regardless of its path.
pub(crate) fn file_identity(path: &Path) -> Option<(u64, u64)> {
    fs::metadata(path).ok().map(|file| (file.dev(), file.ino()))
}

fn has_open(pid: i32, file: (u64, u64)) -> Option<bool> {
    // Listing all open files is slow, and a test network's node has the lock as its standard input.
    if file_identity(Path::new(&format!("/proc/{pid}/fd/0"))) == Some(file) {
        return Some(true);
    }
    let open = fs::read_dir(format!("/proc/{pid}/fd")).ok()?.flatten();
    let mut visible = open.filter_map(|entry| file_identity(&entry.path())).peekable();
    visible.peek()?;
    Some(visible.any(|open_file| open_file == file))
}

fn is_node(pid: i32) -> Option<bool> {
    let line = fs::read(format!("/proc/{pid}/cmdline")).ok()?;
    Some(line.split(|byte| *byte == 0).skip(1).any(|argument| argument == b"node"))
}

#[cfg(test)]
mod tests {
    use std::io::Read;
    use std::process::{Command, Stdio};

    use super::*;

    #[test]
    #[cfg_attr(not(target_os = "linux"), ignore = "needs /proc")]
    fn only_a_node_with_the_lock_file_open_is_found_regardless_of_the_pid_file() {
        let folder = tempfile::tempdir().unwrap();
        let folder = folder.path();
        let start = |name: &str, opens: &str| {
            let mut shell = Command::new("sh");
            shell.args(["-c", &format!("exec 3>>{opens}; echo; read line"), name]).current_dir(folder);
            let mut child = shell.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
            child.stdout.as_mut().unwrap().read_exact(&mut [0]).unwrap();
            child
        };
        let backup = start("backup", LOCK_FILE);
        let stranger = start("node", "other");
        for pid in [i64::from(stranger.id()), 0, -1] {
            fs::write(folder.join(PID_FILE), pid.to_string()).unwrap();
            assert_eq!(find(folder), None);
        }
        let node = start("node", LOCK_FILE);
        assert_eq!((find(folder), listening_pid(folder)), (node.id().try_into().ok(), None));
        for mut child in [backup, stranger, node] {
            child.wait().unwrap();
        }
    }
}
