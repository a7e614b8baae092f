//! Detects when the process that reads the CLI's output exits, as `| head -1` does after one line.
//!
//! A command that keeps printing notices the closed pipe at its next write. A command that waits for events
//! could wait forever, so a thread watches the pipe.

use rustix::event::{PollFd, PollFlags, poll};
use rustix::io::Errno;

/// Starts a thread that exits the process with code 0 when the reading end of standard output is closed.
pub(crate) fn exit_when_stdout_closes() {
    let watcher = std::thread::Builder::new().name("reader".to_owned()).spawn(|| {
        let output = std::io::stdout();
        // No events need to be requested: `poll` always reports a closed pipe, and never returns for a
        // regular file.
        let mut pipe = [PollFd::new(&output, PollFlags::empty())];
        while matches!(poll(&mut pipe, None), Ok(0) | Err(Errno::INTR)) {}
        if pipe[0].revents().intersects(PollFlags::ERR | PollFlags::HUP) {
            std::process::exit(0);
        }
    });
    // Without the watcher, the next write notices the closed pipe.
    drop(watcher);
}
