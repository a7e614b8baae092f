//! Hands out work to miners, checks their solutions, and serves long polls.
//!
//! One block template is built per reward account whenever the tip or the set of transactions changes, and
//! all requests in between get their work from that template. The execution thread therefore builds at most a
//! few templates per second and account, regardless of the number of miners.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use synod_api::types::{ApiError, ErrorCode, SolveOutcome};
use synod_types::block::HEADER_LENGTH;
use synod_types::{Address, BlockHash, U256};
use tokio::sync::watch;
use tokio::time::Instant;

use super::units::{Solution, SolutionError, Unit, Units, WorkTemplate};
use crate::rpc::backend::{MiningApi, TemplateBase};

/// The maximum number of reward accounts with a cached block template.
const ACCOUNTS: usize = 64;
/// The maximum number of miners for which the server remembers the last job that it issued.
const MINERS: usize = 4096;
/// The age at which a cached block template is rebuilt. A mined block carries its template's timestamp, so an
/// old template would produce a backdated block.
const OLDEST: Duration = Duration::from_secs(15);
/// The minimum time that a miner keeps its work before new transactions cause that work to be replaced.
const TRANSACTIONS_PAUSE: Duration = Duration::from_secs(2);
/// How long a miner's long poll waits while the node cannot build a block template, before it fails.
const TIMEOUT: Duration = Duration::from_mins(1);
/// How long a `getwork` request other than a long poll waits for a block template before it fails.
///
/// The value is just below the 30-second timeout of the mining program minerd. Failing sooner would waste
/// time, because minerd pauses for 30 seconds after an error.
const SHORT_TIMEOUT: Duration = Duration::from_secs(25);
/// The interval between attempts to build a template while the node cannot provide work.
const LOOK: Duration = Duration::from_secs(1);
/// The timeout for building a block template on the execution thread.
const TEMPLATE_TIMEOUT: Duration = Duration::from_secs(5);

/// Identifies a miner by its IP address and its reward account.
pub(super) type Miner = (IpAddr, Address);

/// The outcome of a proof-of-work solution that a miner submitted.
///
/// The wording of the rejection reasons matters: the mining program cpuminer-opt counts a solution as stale
/// if the reason contains the word `job`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Verdict {
    /// The solution produced a block.
    Accepted,
    /// The solution builds on an earlier chain tip.
    Stale,
    /// The solution was already submitted.
    Duplicate,
    /// The solved work was never issued, or has expired.
    Unknown,
    /// The hash is above the target, or more than the nonce was changed.
    Wrong(&'static str),
}

/// The counters of issued work and of solution outcomes, for the metrics.
#[derive(Debug, Default)]
pub(super) struct Counts {
    pub(super) units: AtomicU64,
    pub(super) accepted: AtomicU64,
    pub(super) stale: AtomicU64,
    pub(super) duplicate: AtomicU64,
    pub(super) unknown: AtomicU64,
    pub(super) wrong: AtomicU64,
}

/// Issues work to getwork miners, and submits their solutions to the node.
pub(super) struct Dispatcher {
    backend: Arc<dyn MiningApi>,
    base: watch::Receiver<Option<TemplateBase>>,
    stocks: tokio::sync::Mutex<HashMap<Address, Cached>>,
    units: Mutex<Units>,
    given: Mutex<HashMap<Miner, IssuedJob>>,
    pub(super) counts: Counts,
}

/// The cached block template of one reward account.
#[derive(Debug, Clone)]
struct Cached {
    work_template: Arc<WorkTemplate>,
    made_at: Instant,
    /// A watch channel that changes when the template becomes outdated.
    base: watch::Receiver<Option<TemplateBase>>,
}

/// A summary of the work that was most recently issued to a miner.
#[derive(Debug, Clone, Copy)]
struct IssuedJob {
    parent: BlockHash,
    contents: (u32, U256),
    at: Instant,
}

impl Verdict {
    /// Returns the value of the `X-Reject-Reason` header, or `None` for an accepted solution.
    pub(super) fn reason(self) -> Option<&'static str> {
        match self {
            Self::Accepted => None,
            Self::Stale => Some("stale job"),
            Self::Duplicate => Some("duplicate"),
            Self::Unknown => Some("unknown job"),
            Self::Wrong(reason) => Some(reason),
        }
    }
}

impl Dispatcher {
    /// Creates the dispatcher that issues jobs to miners. Each job gets its own extra nonce, counting up from
    /// `first`.
    pub(super) fn new(backend: Arc<dyn MiningApi>, first: u64) -> Self {
        Self {
            base: backend.template_base(),
            backend,
            stocks: tokio::sync::Mutex::default(),
            units: Mutex::new(Units::new(first)),
            given: Mutex::default(),
            counts: Counts::default(),
        }
    }

    /// Returns work for a miner, waiting if the node has just started and has none yet.
    ///
    /// # Errors
    /// Fails with the error of [`MiningApi::template`] if there is still no work after the timeout.
    pub(super) async fn work(&self, miner: Miner) -> Result<Unit, ApiError> {
        let until = Instant::now() + SHORT_TIMEOUT;
        let mut base = self.base.clone();
        loop {
            base.mark_unchanged();
            match self.work_template(miner.1).await {
                Ok(work_template) => return Ok(self.issue_work(miner, &work_template)),
                Err(refusal) if Instant::now() >= until => return Err(refusal),
                Err(_) => {}
            }
            let wake = until.min(Instant::now() + LOOK);
            if let Ok(Err(_)) = tokio::time::timeout_at(wake, base.changed()).await {
                return Err(stopping_error());
            }
        }
    }

    /// Waits until the miner's current work is outdated, and returns new work.
    ///
    /// # Errors
    /// Fails with the error of [`MiningApi::template`] if the node has no work until the timeout.
    pub(super) async fn wait_for_new_work(&self, miner: Miner) -> Result<Unit, ApiError> {
        let begun = Instant::now();
        let mut base = self.base.clone();
        let mut given = self.last_job_of(miner);
        loop {
            let parent = base.borrow_and_update().as_ref().map(|base| base.parent);
            let undisturbed = given.filter(|had| Some(had.parent) == parent).map(IssuedJob::earliest_refresh);
            let wake = match undisturbed.filter(|until| *until > Instant::now()) {
                // No template is built while no miner would get work from it.
                Some(until) => until,
                None => match self.work_template(miner.1).await {
                    Ok(work_template) => {
                        let had = *given.get_or_insert_with(|| IssuedJob::now(&work_template));
                        match had.replacement_time(&work_template) {
                            Some(until) if until > Instant::now() => until,
                            _ => return Ok(self.issue_work(miner, &work_template)),
                        }
                    }
                    Err(refusal) if begun.elapsed() >= TIMEOUT => return Err(refusal),
                    Err(_) => Instant::now() + LOOK,
                },
            };
            if let Ok(Err(_)) = tokio::time::timeout_at(wake, base.changed()).await {
                return Err(stopping_error());
            }
        }
    }

    /// Checks a solved header and submits it to the node.
    ///
    /// # Errors
    /// Fails if the node is too busy.
    pub(super) async fn submit(&self, header: &[u8; HEADER_LENGTH]) -> Result<Verdict, ApiError> {
        let found = self.units().find(header);
        let verdict = match found {
            Ok(solution) => self.submit_solution(header, solution).await?,
            Err(SolutionError::Unknown) => Verdict::Unknown,
            Err(SolutionError::Duplicate) => Verdict::Duplicate,
            Err(SolutionError::Altered) => Verdict::Wrong("altered header"),
        };
        self.counts.add(verdict);
        Ok(verdict)
    }

    async fn submit_solution(
        &self,
        header: &[u8; HEADER_LENGTH],
        solution: Solution,
    ) -> Result<Verdict, ApiError> {
        let Solution { template_id, extra_nonce, time, nonce } = solution;
        let view = self.backend.solve(template_id, extra_nonce, time, nonce).await?;
        Ok(match view.outcome {
            SolveOutcome::Accepted => {
                self.units().mark_solved(header);
                Verdict::Accepted
            }
            SolveOutcome::Stale => Verdict::Stale,
            SolveOutcome::Duplicate => Verdict::Duplicate,
            SolveOutcome::Wrong => Verdict::Wrong("high hash"),
        })
    }

    /// Returns the block template for a reward account, rebuilding it if the cached template is outdated.
    async fn work_template(&self, account: Address) -> Result<Arc<WorkTemplate>, ApiError> {
        let mut stocks = self.stocks.lock().await;
        if let Some(cached) = stocks.get(&account).filter(|cached| cached.is_fresh()) {
            return Ok(Arc::clone(&cached.work_template));
        }
        let mut base = self.base.clone();
        base.mark_unchanged();
        let asking = self.backend.template(account, None);
        let slow = || ApiError::new(ErrorCode::Busy, "the ledger is busy").hint("try again in a few seconds");
        let view = tokio::time::timeout(TEMPLATE_TIMEOUT, asking).await.map_err(|_| slow())??;
        let work_template = Arc::new(WorkTemplate::new(&view).ok_or_else(ApiError::internal)?);
        if stocks.len() >= ACCOUNTS && !stocks.contains_key(&account) {
            let oldest = stocks.iter().min_by_key(|(_, cached)| cached.made_at).map(|(account, _)| *account);
            oldest.map(|oldest| stocks.remove(&oldest));
        }
        stocks.insert(
            account,
            Cached { work_template: Arc::clone(&work_template), made_at: Instant::now(), base },
        );
        Ok(work_template)
    }

    fn issue_work(&self, miner: Miner, work_template: &Arc<WorkTemplate>) -> Unit {
        let mut given = self.given.lock().unwrap_or_else(PoisonError::into_inner);
        if given.len() >= MINERS && !given.contains_key(&miner) {
            // A miner that is forgotten waits for the next change, like a new one.
            given.clear();
        }
        given.insert(miner, IssuedJob::now(work_template));
        drop(given);
        self.counts.units.fetch_add(1, Ordering::Relaxed);
        self.units().issue(work_template)
    }

    fn last_job_of(&self, miner: Miner) -> Option<IssuedJob> {
        self.given.lock().unwrap_or_else(PoisonError::into_inner).get(&miner).copied()
    }

    fn units(&self) -> MutexGuard<'_, Units> {
        self.units.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn stopping_error() -> ApiError {
    ApiError::new(ErrorCode::Unavailable, "the node is stopping")
}

impl Cached {
    fn is_fresh(&self) -> bool {
        self.made_at.elapsed() < OLDEST && !self.base.has_changed().unwrap_or(false)
    }
}

impl IssuedJob {
    fn now(work_template: &WorkTemplate) -> Self {
        Self { parent: work_template.parent, contents: work_template.contents, at: Instant::now() }
    }

    /// Returns the earliest time at which the miner's job may be replaced just to include new transactions.
    fn earliest_refresh(self) -> Instant {
        self.at + TRANSACTIONS_PAUSE
    }

    /// Returns the time at which the miner's job should be replaced by one from `work_template`, the current block
    /// template. Returns `None` if the job is already stale because the chain tip has changed.
    fn replacement_time(&self, work_template: &WorkTemplate) -> Option<Instant> {
        if self.parent != work_template.parent {
            return None;
        }
        let is_same = self.contents == work_template.contents;
        Some(if is_same { self.at + OLDEST } else { self.earliest_refresh() })
    }
}

impl Counts {
    fn add(&self, verdict: Verdict) {
        let count = match verdict {
            Verdict::Accepted => &self.accepted,
            Verdict::Stale => &self.stale,
            Verdict::Duplicate => &self.duplicate,
            Verdict::Unknown => &self.unknown,
            Verdict::Wrong(_) => &self.wrong,
        };
        count.fetch_add(1, Ordering::Relaxed);
    }
}
