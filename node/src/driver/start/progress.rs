//! Tracks the progress of node startup, which `/ready` reports until the node is up.

use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use tokio::sync::watch;

use crate::web::{Readiness, ReadyView};

/// The number of replayed blocks between progress updates.
const REPLAYED: u64 = 100;

/// The interval between progress messages in the log during a slow startup.
const LOG_PAUSE: Duration = Duration::from_secs(10);

/// The current startup progress message, and the time at which progress was last logged.
#[derive(Debug, Clone)]
pub(super) struct StartupProgress(watch::Sender<String>, Arc<Mutex<Instant>>);

impl StartupProgress {
    /// Creates a progress reporter with the initial message "the node is starting".
    pub(in crate::driver) fn new() -> Self {
        Self(watch::channel("the node is starting".to_owned()).0, Arc::new(Mutex::new(Instant::now())))
    }

    /// Reports the current startup activity.
    pub(super) fn report(&self, doing: &str) {
        self.0.send_replace(format!("the node is starting: {doing}"));
        let mut logged = self.1.lock().unwrap_or_else(PoisonError::into_inner);
        if logged.elapsed() >= LOG_PAUSE {
            *logged = Instant::now();
            tracing::info!("the node is starting: {doing}");
        }
    }

    /// Returns the callback with which the web server reports startup progress on `/ready`.
    pub(super) fn readiness(&self) -> Readiness {
        let sentence = self.0.subscribe();
        Arc::new(move || ReadyView::not_yet(sentence.borrow().clone()))
    }

    /// Returns a callback that reports progress while the block log is opened. Opening may have to index old
    /// log segments, and the callback's argument is the number of bytes indexed so far.
    pub(super) fn log_reading_callback(&self, folder: &Path) -> impl FnMut(u64) {
        self.report("reading the block log");
        let mut all = None;
        let folder = folder.to_owned();
        move |read| {
            let files = || std::fs::read_dir(&folder).into_iter().flatten().flatten();
            let all: u64 = *all
                .get_or_insert_with(|| files().filter_map(|file| Some(file.metadata().ok()?.len())).sum());
            let percent = (read * 100 / all.max(1)).min(100);
            self.report(&format!("reading the block log, {percent} % of {} MB", all.div_ceil(1_000_000)));
        }
    }

    /// Returns a progress callback for the ledger's replay of the blocks after its last checkpoint.
    pub(super) fn replay_callback(&self) -> synod_ledger::Progress {
        let progress = self.clone();
        synod_ledger::Progress::new(move |reached, last| {
            if reached.0.is_multiple_of(REPLAYED) {
                progress.report(&format!("replaying the chain, block {reached} of {last}"));
            }
        })
    }
}
