//! Runs one node as a process for `synod node`, including logging, signal handling and restarts.
//!
//! Besides the node's own threads, the process has these:
//!
//! - `start` runs the startup sequence, and `signals` handles signals during and after it.
//! - `log` writes the log messages.
//! - `folder` ends a test network's node when its data directory is deleted or moved.
//! - `parent` stops a benchmark's node when the benchmark exits.
//!
//! A requested shutdown exits with code 0. It has a hard deadline, because acknowledged data is already
//! durable.

use std::path::Path;
use std::sync::mpsc;
use std::time::Duration;

use synod_files::password::Password;
use tokio::runtime::{Handle, Runtime};
use tokio::sync::{oneshot, watch};

use crate::allocator;
use crate::bench::BenchMember;
use crate::config::{Config, ConfigError};
use crate::driver::{Node, NodeError, Reason, is_full, wait_for_capacity};
use crate::home;
use crate::logging::{self, LoggingError};
use crate::serving::descriptors;
use crate::signals::{self, StopRequest};

/// How long the tasks of a stopped node may take to end before the node restarts.
const LINGERING: Duration = Duration::from_secs(10);
/// How long the tasks of a stopped node may take to end after a shutdown signal. A DNS lookup cannot be
/// cancelled, and would use up any timeout while the resolver hangs.
const LINGERING_AT_EXIT: Duration = Duration::from_secs(1);
/// The time after a shutdown signal at which the process exits, even if a component has not stopped. Everything
/// that the node has acknowledged is already on disk, so the next start recovers as after a crash.
const SHUTDOWN_DEADLINE: Duration = Duration::from_millis(4_500);
/// How long an exiting process waits for its queued log lines to be written. A forced exit uses the shorter
/// `LAST_LINES_AT_ONCE`.
const LAST_LINES: Duration = Duration::from_secs(2);
const LAST_LINES_AT_ONCE: Duration = Duration::from_millis(100);
// The help text promises that a signal ends the node within 5 seconds.
const _: () = assert!(SHUTDOWN_DEADLINE.as_millis() + LAST_LINES_AT_ONCE.as_millis() < 5_000);
/// How often a node of a test network checks that its data directory still exists.
const FOLDER_PAUSE: Duration = Duration::from_millis(200);

/// The reason why the node process failed.
#[derive(Debug, thiserror::Error)]
pub enum RunError {
    /// The configuration is invalid.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// The log could not be opened.
    #[error(transparent)]
    Logging(#[from] LoggingError),
    /// The node did not start.
    #[error(transparent)]
    Start(#[from] NodeError),
    /// A thread or a signal handler could not be created.
    #[error("the system has no thread or signal handler left: {0}")]
    System(#[from] std::io::Error),
    /// The node stopped because of a fatal error.
    #[error("the node stopped: {0}")]
    Stopped(String),
    /// The node's chain differs from the chain that its committee has certified. A restart does not help.
    #[error("the node stopped: {0}")]
    Forked(String),
}

/// Runs a node until SIGTERM, SIGINT, SIGHUP or a fatal error. A second SIGTERM or SIGINT exits the process
/// immediately, and so does a shutdown that is not complete 4.5 s after the first signal.
///
/// `password` decrypts the node's keys if they are encrypted.
///
/// # Errors
/// Fails with a [`RunError`] if the node cannot start or must stop. After [`RunError::Stopped`], everything
/// that was acknowledged is on disk.
pub fn run(config: Config, password: Option<Password>, log_file: Option<&Path>) -> Result<(), RunError> {
    config.check()?;
    logging::start(&config.log, log_file)?;
    // The shutdown deadline applies until this receiver is dropped, so it also covers a blocked log.
    let asked = install_shutdown_handlers()?;
    let ended = run_with_restarts(&config, password.as_ref(), &asked);
    // Without a file the log goes to standard error, where the caller prints the same error.
    if let (Err(error), Some(_)) = (&ended, log_file) {
        tracing::error!(%error, "the node stopped with an error");
    }
    logging::flush(LAST_LINES);
    ended
}

/// Starts a thread that exits the process when the data directory is deleted or moved. It skips the orderly
/// shutdown, which could write into another node's directory that now has the same path.
///
/// The thread also keeps the directory's lock file open. CLI commands find the process through that open
/// file, even while the node restarts.
pub fn exit_when_data_dir_disappears(folder: &Path) -> Result<(), RunError> {
    // If the lock file cannot be opened, the node's startup reports the error.
    let Ok(lock) = home::open_lock(folder) else { return Ok(()) };
    let folder = folder.to_owned();
    std::thread::Builder::new().name("folder".to_owned()).spawn(move || {
        while !home::is_gone(&folder, &lock) {
            std::thread::sleep(synod_network::ticks::until_next(FOLDER_PAUSE));
        }
        tracing::error!("the node's data directory was deleted or moved: the process ends");
        logging::flush(LAST_LINES_AT_ONCE);
        std::process::exit(1);
    })?;
    Ok(())
}

/// Runs the node in a loop, restarting it when it requests a restart or when a full disk has free space
/// again.
fn run_with_restarts(
    config: &Config,
    password: Option<&Password>,
    asked: &watch::Receiver<bool>,
) -> Result<(), RunError> {
    descriptors::raise_open_file_limit();
    let starter = Starter::spawn(config.clone(), password.cloned())?;
    loop {
        // Before a restart, all of the old node's tasks must end, because they hold the locks of its disks.
        let runtime = config.runtime()?;
        let ended = run_until_stopped(&runtime, &starter, asked.clone());
        shut_down_runtime(runtime, asked);
        let reason = match ended {
            // Startup can also fail on a full disk, so wait for free space in that case too.
            Err(RunError::Start(error)) if error.may_be_disk_full() && is_full(&config.folder) => {
                Reason::Failed(error.to_string())
            }
            ended => ended?,
        };
        match reason {
            Reason::Asked => return Ok(()),
            Reason::Failed(reason) if is_full(&config.folder) => {
                if wait_for_space_or_shutdown(config, password, &reason, asked.clone())? {
                    return Ok(());
                }
            }
            Reason::Failed(reason) => return Err(RunError::Stopped(reason)),
            Reason::Forked(reason) => return Err(RunError::Forked(reason)),
            Reason::Again => {}
        }
    }
}

/// Waits until the disk has free space. Returns true if a shutdown signal arrived first.
fn wait_for_space_or_shutdown(
    config: &Config,
    password: Option<&Password>,
    reason: &str,
    mut asked: watch::Receiver<bool>,
) -> Result<bool, RunError> {
    let runtime = config.runtime()?;
    let is_asked = runtime.block_on(async {
        tokio::select! {
            room = wait_for_capacity(config, password, reason) => room.map(|()| false),
            _ = asked.wait_for(|asked| *asked) => Ok(true),
        }
    });
    shut_down_runtime(runtime, &asked);
    Ok(is_asked?)
}

/// Cancels the tasks of a stopped node, and waits a limited time for those that are in a blocking call. If the
/// process continues, also releases the node's memory, of which the tasks held the last references.
fn shut_down_runtime(runtime: Runtime, asked: &watch::Receiver<bool>) {
    let is_exiting = *asked.borrow();
    runtime.shutdown_timeout(if is_exiting { LINGERING_AT_EXIT } else { LINGERING });
    if !is_exiting {
        allocator::release_free_memory();
    }
}

/// Starts the node and runs it until it stops. Returns the reason why it stopped.
fn run_until_stopped(
    runtime: &Runtime,
    starter: &Starter,
    mut asked: watch::Receiver<bool>,
) -> Result<Reason, RunError> {
    let start = starter.start(runtime);
    runtime.block_on(async {
        let node = tokio::select! {
            node = start => node.map_err(|_| RunError::Stopped("the start panicked".to_owned()))??,
            _ = asked.wait_for(|asked| *asked) => return Ok(Reason::Asked),
        };
        let stop = node.stopper();
        let waiting = tokio::spawn(async move {
            if asked.wait_for(|asked| *asked).await.is_ok() {
                stop();
            }
        });
        let reason = node.run().await;
        waiting.abort();
        Ok(reason)
    })
}

/// The thread that runs the startup sequence.
///
/// Startup can take a long time, because it reads the chain or waits for peers to supply lost blocks. It makes
/// blocking calls, so it needs a thread that can be abandoned on a shutdown signal.
///
/// Every restart uses the same thread. Startup frees large buffers, and a new thread would leave them at the end of
/// another of glibc's arenas each time, where [`allocator`] cannot release them.
struct Starter {
    requests: mpsc::SyncSender<(Handle, oneshot::Sender<Result<Node, NodeError>>)>,
}

impl Starter {
    fn spawn(config: Config, password: Option<Password>) -> std::io::Result<Self> {
        let (requests, receiver) = mpsc::sync_channel(1);
        let starter = Self { requests };
        std::thread::Builder::new().name("start".to_owned()).spawn(move || {
            for (runtime, started) in receiver {
                // If the node was asked to stop, nobody waits for it any more.
                let starting = Node::start(config.clone(), password.clone());
                let _ = started.send(runtime.block_on(starting));
            }
        })?;
        Ok(starter)
    }

    /// Starts a node whose tasks run on `runtime`. The returned channel closes if the thread panics.
    fn start(&self, runtime: &Runtime) -> oneshot::Receiver<Result<Node, NodeError>> {
        let (started, start) = oneshot::channel();
        // A failed send drops `started`, which closes the channel.
        let _ = self.requests.send((runtime.handle().clone(), started));
        start
    }
}

/// Installs the signal handlers, and returns a channel that becomes true on the first signal. A second
/// SIGTERM or SIGINT exits the process, and so does the shutdown deadline while the channel has a receiver.
fn install_shutdown_handlers() -> Result<watch::Receiver<bool>, RunError> {
    let (asked, receiver) = watch::channel(false);
    let (start_deadline, first_signal) = crossbeam_channel::bounded(1);
    let node = asked.clone();
    // The thread starts now, because the system may have none left when a signal arrives.
    std::thread::Builder::new().name("deadline".to_owned()).spawn(move || {
        if first_signal.recv().is_ok() && outlasts_deadline(&node, SHUTDOWN_DEADLINE) {
            tracing::warn!("the shutdown takes too long: the process ends, and no acknowledged data is lost");
            exit_at_once(0);
        }
    })?;
    signals::listen(move |request| match request {
        StopRequest::Clean => {
            asked.send_replace(true);
            // A full or closed channel means that an earlier signal has started the deadline.
            let _ = start_deadline.try_send(());
        }
        StopRequest::Immediate { exit_code } => {
            tracing::warn!("received a second signal: the process ends at once");
            exit_at_once(exit_code);
        }
    })?;
    Ok(receiver)
}

/// Waits for `deadline`, and returns true if the node still runs. Otherwise the node has stopped, and the program
/// that ran it may continue.
fn outlasts_deadline(node: &watch::Sender<bool>, deadline: Duration) -> bool {
    std::thread::sleep(deadline);
    !node.is_closed()
}

fn exit_at_once(code: i32) -> ! {
    logging::flush(LAST_LINES_AT_ONCE);
    std::process::exit(code)
}

/// Runs a committee member for a consensus benchmark, in which the members agree on opaque bytes instead of
/// transactions. It stops on a signal or when its standard input closes, so it never outlives its parent
/// process.
pub fn run_opaque(config: Config, log_file: &Path) -> Result<(), RunError> {
    logging::start(&config.log, Some(log_file))?;
    let runtime = config.runtime()?;
    let reason = runtime.block_on(async {
        let (asked, mut was_asked) = watch::channel(());
        signals::listen(move |_| asked.send_replace(()))?;
        let member = Box::pin(BenchMember::start(config)).await?;
        let stop = member.stopper();
        let waiting = tokio::spawn(async move {
            let _ = was_asked.changed().await;
            stop();
        });
        let stop = member.stopper();
        std::thread::Builder::new().name("parent".to_owned()).spawn(move || {
            // Nothing is ever written there. Reading ends or fails when the parent process ends.
            let _ = std::io::copy(&mut std::io::stdin(), &mut std::io::sink());
            stop();
        })?;
        let reason = member.run().await;
        waiting.abort();
        Ok::<_, RunError>(reason)
    })?;
    drop(runtime);
    logging::flush(LAST_LINES);
    match reason {
        Reason::Failed(reason) => Err(RunError::Stopped(reason)),
        Reason::Forked(reason) => Err(RunError::Forked(reason)),
        Reason::Asked | Reason::Again => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_shutdown_deadline_ends_the_process_only_while_the_node_runs() {
        let (asked, node) = watch::channel(true);
        assert!(outlasts_deadline(&asked, Duration::ZERO));
        drop(node);
        assert!(!outlasts_deadline(&asked, Duration::ZERO));
    }
}
