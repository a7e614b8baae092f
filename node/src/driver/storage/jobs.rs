//! Tracks failing background jobs. A failed job is retried with a growing delay, and is reported in the
//! node's status and in `/metrics`.
//!
//! A failed compaction or repair is reported at once, and any other job after it has been failing for a
//! minute.

use std::collections::BTreeMap;
use std::error::Error;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use synod_api::codes;
use synod_api::types::Concern;

/// How long a non-urgent job may keep failing before the node's status reports it. This is also the cap on
/// the retry backoff.
const TIMEOUT: Duration = Duration::from_mins(1);

/// The error type of background jobs.
pub(in crate::driver) type JobError = Box<dyn Error + Send + Sync>;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::driver) struct BackgroundJob {
    /// The job's label in `/metrics`.
    name: &'static str,
    /// A verb phrase that completes the message "this node cannot ...".
    task: &'static str,
    hint: &'static str,
    time_limit: Duration,
}

const FREE_SPACE_HINT: &str = "free some space if the disk is nearly full; the node retries \
     automatically, and its log has details";
pub(in crate::driver) const FETCH_OR_IMPORT: &str = "connect it to a node that has these blocks (p2p.peers of node.toml, or --peer); \
    without one, stop it, move blocks/ away, and run `synod chain import` with an archive";

impl BackgroundJob {
    pub(in crate::driver) const COMPACTION: Self =
        Self::new("compaction", "merge its tables", FREE_SPACE_HINT).urgent();
    pub(in crate::driver) const TABLES: Self =
        Self::new("tables", "rebuild a damaged table", FREE_SPACE_HINT).urgent();
    pub(in crate::driver) const SEGMENTS: Self =
        Self::new("segments", "repair its old blocks", FETCH_OR_IMPORT).urgent();
    pub(in crate::driver) const SEALING: Self =
        Self::new("sealing", "seal and check its full segments", FREE_SPACE_HINT);
    pub(in crate::driver) const SNAPSHOTS: Self =
        Self::new("snapshots", "create or check a snapshot", FREE_SPACE_HINT);
    pub(in crate::driver) const PRUNING: Self = Self::new("pruning", "remove old blocks", FREE_SPACE_HINT);
    pub(in crate::driver) const EPOCHS: Self = Self::new(
        "epochs",
        "prove its earlier committees",
        "connect it to a node that has the whole chain; `synod chain peers` lists its current peers",
    );
    const ALL: [Self; 7] = [
        Self::COMPACTION,
        Self::TABLES,
        Self::SEGMENTS,
        Self::SEALING,
        Self::SNAPSHOTS,
        Self::PRUNING,
        Self::EPOCHS,
    ];

    const fn new(name: &'static str, task: &'static str, hint: &'static str) -> Self {
        Self { name, task, hint, time_limit: TIMEOUT }
    }

    const fn urgent(self) -> Self {
        Self { time_limit: Duration::ZERO, ..self }
    }
}

#[derive(Debug)]
struct JobFailure {
    reason: String,
    since: Instant,
    retry_at: Instant,
}

#[derive(Debug, Default)]
pub(in crate::driver) struct JobTracker(Mutex<BTreeMap<BackgroundJob, JobFailure>>);

impl JobTracker {
    fn failures(&self) -> MutexGuard<'_, BTreeMap<BackgroundJob, JobFailure>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Runs a job, unless it is still backing off after a failure.
    pub(in crate::driver) fn run(&self, job: BackgroundJob, work: impl FnOnce() -> Result<(), JobError>) {
        let begun = Instant::now();
        if self.failures().get(&job).is_none_or(|failure| failure.retry_at <= begun) {
            self.note(job, work(), begun);
        }
    }

    /// Records the result of one attempt at a job, and schedules a retry if it failed.
    pub(in crate::driver) fn note(&self, job: BackgroundJob, result: Result<(), JobError>, begun: Instant) {
        let mut failures = self.failures();
        let now = Instant::now();
        let before = failures.remove(&job);
        let Err(reason) = result.map_err(|error| error.to_string()) else { return };
        if before.as_ref().is_none_or(|before| before.reason != reason) {
            tracing::warn!("this node cannot {} now: {reason}", job.task);
        }
        let since = before.map_or(now, |before| before.since);
        let retry_at = now + ((now - since) / 2).min(TIMEOUT) + (now - begun);
        failures.insert(job, JobFailure { reason, since, retry_at });
    }

    /// Returns a status warning for each job that has been failing for too long. `name` is the node's name.
    pub(in crate::driver) fn concerns(&self, name: &str, now: Instant) -> Vec<Concern> {
        let failures = self.failures();
        let lasting = failures.iter().filter(|(job, failure)| now - failure.since >= job.time_limit);
        let concern = |(job, failure): (&BackgroundJob, &JobFailure)| {
            Concern::new(
                codes::JOB_FAILING,
                false,
                format!("{name} cannot {}: {}", job.task, failure.reason),
                job.hint,
            )
        };
        lasting.map(concern).collect()
    }

    /// Returns the number of seconds for which each job has been failing, rounded up.
    pub(in crate::driver) fn failing_seconds(&self) -> [(&'static str, u64); 7] {
        let failures = self.failures();
        BackgroundJob::ALL.map(|job| {
            (job.name, failures.get(&job).map_or(0, |failure| failure.since.elapsed().as_secs() + 1))
        })
    }
}

/// The pause between two complete integrity checks of the node's stored data.
pub(in crate::driver) const ROUND_PAUSE: Duration = Duration::from_hours(24);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_job_is_reported_after_failing_for_a_minute_until_it_succeeds() {
        let jobs = JobTracker::default();
        let begun = Instant::now();
        jobs.run(BackgroundJob::PRUNING, || Err("the disk".into()));
        let later = Instant::now() + TIMEOUT;
        jobs.note(BackgroundJob::PRUNING, Err("no room".into()), begun);
        assert!(jobs.concerns("anna", begun).is_empty());
        assert_eq!(jobs.concerns("anna", later)[0].sentence, "anna cannot remove old blocks: no room");
        assert!(jobs.failing_seconds().iter().all(|(name, seconds)| (*seconds > 0) == (*name == "pruning")));
        jobs.note(BackgroundJob::PRUNING, Ok(()), begun);
        assert!(jobs.concerns("anna", later).is_empty());
    }
}
