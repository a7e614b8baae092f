//! How far a node is with its start. `/ready` shows it until the node is up.

use std::path::Path;
use std::sync::Arc;

use synod_ledger::log::blocks::Record;
use tokio::sync::watch;

use crate::web::{Readiness, ReadyView};

/// The replay is reported once for this many blocks.
const REPLAYED: u64 = 100;

/// The current sentence.
#[derive(Debug, Clone)]
pub(super) struct Progress(watch::Sender<String>);

impl Progress {
    /// For a node that has just begun to start.
    pub(super) fn new() -> Self {
        Self(watch::channel("the node is starting".to_owned()).0)
    }

    /// Reports what the node is doing.
    pub(super) fn say(&self, doing: &str) {
        self.0.send_replace(format!("the node is starting: {doing}"));
    }

    /// For the web server.
    pub(super) fn readiness(&self) -> Readiness {
        let sentence = self.0.subscribe();
        Arc::new(move || ReadyView::not_yet(sentence.borrow().clone()))
    }

    /// Follows the reading of the block log.
    pub(super) fn reading(&self, folder: &Path) -> Reading<'_> {
        let files = std::fs::read_dir(folder).into_iter().flatten().flatten();
        let all = files.filter_map(|file| Some(file.metadata().ok()?.len())).sum();
        self.say("reading the block log");
        Reading { progress: self, all, read: 0, told: 0 }
    }

    /// For the ledger, which replays the blocks after its last checkpoint.
    pub(super) fn replaying(&self) -> synod_ledger::Progress {
        let progress = self.clone();
        synod_ledger::Progress::new(move |reached, last| {
            if reached.0.is_multiple_of(REPLAYED) {
                progress.say(&format!("replaying the chain, block {reached} of {last}"));
            }
        })
    }
}

/// How much of the block log was read.
pub(super) struct Reading<'a> {
    progress: &'a Progress,
    all: u64,
    read: u64,
    /// The percentage that was reported last.
    told: u64,
}

impl Reading<'_> {
    /// Counts another record.
    pub(super) fn follow(&mut self, record: &Record<'_>) {
        let Record::Appended { bytes, .. } = record else { return };
        self.read += bytes.len() as u64;
        // The last file is larger than its records, so the log may end before 100 %.
        let percent = (self.read * 100 / self.all.max(1)).min(100);
        if percent > self.told {
            self.told = percent;
            self.progress
                .say(&format!("reading the block log, {percent} % of {} MB", self.all.div_ceil(1_000_000)));
        }
    }
}
