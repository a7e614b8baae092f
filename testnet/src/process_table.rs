//! Queries the operating system about processes: their state, CPU time and memory.
//!
//! The source is Linux's `/proc`. Systems without it, such as macOS, are queried through `ps`, which reports
//! neither peak memory nor the times of single threads.

use std::collections::BTreeMap;
use std::process::Command;
use std::sync::LazyLock;
use std::time::Duration;

static HAS_PROC: LazyLock<bool> =
    LazyLock::new(|| std::fs::File::open(format!("/proc/{}/stat", std::process::id())).is_ok());

/// Returns true if a process has exited, but its parent (in tests, this process) has not reaped it yet.
pub(crate) fn is_zombie(pid: i32) -> bool {
    is_in_state(pid, 'Z')
}

/// Returns true if the process is suspended by a signal.
pub fn is_paused(pid: i32) -> bool {
    is_in_state(pid, 'T')
}

/// Returns true if every thread of the process is suspended. Without `/proc`, only the process's state is known.
pub(crate) fn are_all_threads_paused(pid: i32) -> bool {
    let Ok(threads) = std::fs::read_dir(format!("/proc/{pid}/task")) else { return is_paused(pid) };
    let mut ids = threads.flatten().filter_map(|thread| thread.file_name().to_str()?.parse().ok());
    ids.all(is_paused)
}

fn is_in_state(pid: i32, letter: char) -> bool {
    if !*HAS_PROC {
        return ps_column(pid, "state").is_some_and(|state| state.starts_with(letter));
    }
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).unwrap_or_default();
    stat.rsplit(')').next().is_some_and(|rest| rest.trim_start().starts_with(letter))
}

/// Returns a process's user plus system CPU time, or `None` if there is no such process.
pub fn cpu_time(pid: i32) -> Option<Duration> {
    if !*HAS_PROC {
        return parse_ps_time(&ps_column(pid, "time")?);
    }
    parse_cpu_time(&std::fs::read_to_string(format!("/proc/{pid}/stat")).ok()?)
}

/// The CPU time that one thread has used.
#[derive(Debug, Clone)]
pub struct ThreadTime {
    /// The thread's name, which Linux truncates to 15 bytes.
    pub name: String,
    /// The thread's user plus system CPU time.
    pub time: Duration,
}

/// Returns the CPU times of a process's threads by thread id, or `None` if `/proc` has no such process.
pub fn thread_times(pid: i32) -> Option<BTreeMap<i32, ThreadTime>> {
    let tasks = std::fs::read_dir(format!("/proc/{pid}/task")).ok()?;
    // A thread that exits during the listing is skipped.
    let threads = tasks.flatten().filter_map(|task| {
        let stat = std::fs::read_to_string(task.path().join("stat")).ok()?;
        let (id, rest) = stat.split_once(" (")?;
        let (name, _) = rest.rsplit_once(')')?;
        let thread = ThreadTime { name: name.to_owned(), time: parse_cpu_time(&stat)? };
        Some((id.parse::<i32>().ok()?, thread))
    });
    Some(threads.collect())
}

/// Extracts the user plus system CPU time from the `stat` file of a process or thread.
fn parse_cpu_time(stat: &str) -> Option<Duration> {
    // Linux reports these times in hundredths of a second, whatever its internal clock rate is.
    const TICK_MS: u64 = 10;
    // The process name, in brackets, may contain any characters, so the fields begin after the last bracket.
    let fields: Vec<&str> = stat.rsplit(')').next()?.split_whitespace().collect();
    let ticks = |at: usize| fields.get(at)?.parse::<u64>().ok();
    Some(Duration::from_millis((ticks(11)? + ticks(12)?) * TICK_MS))
}

/// Returns a process's peak resident memory in bytes, or `None` if `/proc` has no such process.
pub fn peak_memory(pid: i32) -> Option<u64> {
    status_bytes(pid, "VmHWM:")
}

/// Returns a process's current resident memory in bytes, or `None` if there is no such process.
pub fn resident_memory(pid: i32) -> Option<u64> {
    if !*HAS_PROC {
        return Some(ps_column(pid, "rss")?.parse::<u64>().ok()? * 1024);
    }
    status_bytes(pid, "VmRSS:")
}

fn status_bytes(pid: i32, field: &str) -> Option<u64> {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
    let line = status.lines().find_map(|line| line.strip_prefix(field))?;
    Some(line.split_whitespace().next()?.parse::<u64>().ok()? * 1024)
}

/// Returns the id of a process whose command line contains `text`.
pub(crate) fn find_by_command_line(text: &str) -> Option<i32> {
    let table = ps(&["-A", "-ww", "-o", "pid=", "-o", "args="])?;
    table.lines().find(|line| line.contains(text))?.split_whitespace().next()?.parse().ok()
}

fn ps_column(pid: i32, column: &str) -> Option<String> {
    ps(&["-o", &format!("{column}="), "-p", &pid.to_string()])
}

fn ps(arguments: &[&str]) -> Option<String> {
    let output = Command::new("ps").args(arguments).output().ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}

/// Parses a CPU time, which is `[DAYS-]HH:MM:SS` in POSIX and `MINUTES:SS.hh` on macOS.
fn parse_ps_time(text: &str) -> Option<Duration> {
    let mut seconds = 0.0;
    for (field, unit_seconds) in text.rsplit([':', '-']).zip([1.0, 60.0, 3_600.0, 86_400.0]) {
        seconds += field.replace(',', ".").parse::<f64>().ok()? * unit_seconds;
    }
    Duration::try_from_secs_f64(seconds).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cpu_times_are_read_in_both_formats_of_ps() {
        assert_eq!(parse_ps_time("125:07.25"), Some(Duration::from_millis(7_507_250)));
        assert_eq!(parse_ps_time("1-02:03:04"), Some(Duration::from_secs(93_784)));
        assert_eq!(parse_ps_time(""), None);
    }
}
