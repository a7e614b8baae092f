//! Handles RPC requests about mining.

use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use crossbeam_channel::Sender;
use synod_api::diagnosis;
use synod_api::types::{
    ApiError, Concern, ErrorCode, MiningView, ReorganisationView, SolveOutcome, SolveView, TemplateView,
};
use synod_consensus_core::Input;
use synod_consensus_core::pow::{Outcome, ProofOfWork};
use synod_types::{Address, U256, UnixMillis};
use tokio::sync::{oneshot, watch};

use super::execution::MiningTask;
use super::external_miners::ExternalMiners;
use super::miner::{OwnMiner, difficulty};
use super::peer_clocks::PeerClocks;
use super::reorganisations::ReorganisationLog;
use super::templates::{IssuedTemplates, SubmittedSolution, rejected_solution};
use super::time::chain_ahead_warning;
use crate::driver::chain::SharedChain;
use crate::driver::clock::Clock;
use crate::driver::execution::LedgerCommand;
use crate::driver::supervisor::Supervisor;
use crate::rpc::TemplateBase;

/// How long a miner's request for a new template is held open.
const LONG_POLL_TIMEOUT: Duration = Duration::from_secs(30);
/// How long a miner's request waits for the first template after the tip has changed. A block's timestamp
/// must exceed the median of recent blocks, so after a burst of blocks no valid template may exist for up to
/// a second.
const NEW_TIP_TIMEOUT: Duration = Duration::from_millis(1_500);
/// How long the RPC handler for a miner's solution waits for the block to be appended to the chain. This must
/// be below the 10 s request timeout of `synod mine`.
const APPEND_TIMEOUT: Duration = Duration::from_secs(8);

/// The mining-specific part of the RPC backend.
pub(in crate::driver) struct MiningBackend {
    /// Sends solved blocks to the consensus thread.
    pub(in crate::driver) ordering: Sender<Input<ProofOfWork>>,
    /// Sends commands to the ledger's thread.
    pub(in crate::driver) commands: Sender<LedgerCommand<MiningTask>>,
    /// The parent block and target for new mining templates.
    pub(in crate::driver) base: watch::Receiver<Option<TemplateBase>>,
    /// The templates issued to external miners.
    pub(in crate::driver) templates: Arc<Mutex<IssuedTemplates>>,
    pub(in crate::driver) external_miners: Arc<ExternalMiners>,
    pub(in crate::driver) miner: Option<Arc<OwnMiner>>,
    pub(in crate::driver) reorganisations: Arc<ReorganisationLog>,
    pub(in crate::driver) peer_clocks: Arc<PeerClocks>,
    /// True once the node has caught up with a peer since it started.
    pub(in crate::driver) has_caught_up: AtomicBool,
}

impl MiningBackend {
    /// Returns a template for an external miner. If `wait_for_change_of` names a template, first long-polls
    /// until that template is outdated.
    pub(in crate::driver) async fn template(
        &self,
        chain: &SharedChain,
        clock: Clock,
        reward_to: Address,
        wait_for_change_of: Option<String>,
    ) -> Result<TemplateView, ApiError> {
        let _long_poll =
            if wait_for_change_of.is_some() { Some(self.external_miners.begin_long_poll()) } else { None };
        self.external_miners.note_request(Instant::now());
        if let Some(id) = wait_for_change_of {
            let mut base = self.base.clone();
            let parent = base.borrow_and_update().as_ref().map(|base| base.parent);
            // If the tip has moved since the miner got its template, there is nothing to wait for.
            let may_wait = self.templates().should_long_poll(&id, parent);
            if may_wait {
                // After this time the miner gets a template on the same tip, with a newer time.
                let _ = tokio::time::timeout(LONG_POLL_TIMEOUT, base.changed()).await;
            }
        }
        let mut base = self.base.clone();
        base.mark_unchanged();
        if let Some(template) = self.request_template(reward_to).await? {
            return Ok(template);
        }
        if let Some(warning) = chain_ahead_warning(chain, &self.peer_clocks, clock.wall()) {
            // Only `synod doctor` can put the data directory into the command that the status offers.
            let is_testnet = chain.reader().genesis().testnet;
            let hint = if is_testnet { warning.hint } else { "`synod doctor` says what to do".to_owned() };
            return Err(ApiError::new(ErrorCode::NotReady, warning.sentence).hint(hint));
        }
        let _ = tokio::time::timeout(NEW_TIP_TIMEOUT, base.changed()).await;
        self.request_template(reward_to).await?.ok_or_else(|| {
            ApiError::new(
                ErrorCode::NotReady,
                "the node is still synchronising, so there is no template to mine on",
            )
            .hint("wait until `synod chain status` shows that it is in sync")
        })
    }

    async fn request_template(&self, reward_to: Address) -> Result<Option<TemplateView>, ApiError> {
        let (reply, response) = oneshot::channel();
        self.commands.try_send(LedgerCommand::Task(MiningTask::Template { reward_to, reply })).map_err(
            |_| ApiError::new(ErrorCode::Busy, "the ledger is busy").hint("try again in a few seconds"),
        )?;
        Ok(response.await.ok().flatten())
    }

    /// Checks an external miner's solution, and passes its block to the consensus thread. The solution is
    /// reported as accepted only once the block is on the best chain.
    pub(in crate::driver) async fn solve(
        &self,
        chain: &Arc<SharedChain>,
        template_id: &str,
        solution: SubmittedSolution,
        now: UnixMillis,
    ) -> Result<SolveView, ApiError> {
        let (view, body) =
            self.templates().check_solution(template_id, solution, chain.reader().head().hash, now);
        let (Some(body), Some(height)) = (body, view.height) else { return Ok(view) };
        let hash = body.hash();
        let stale = |reason| Ok(rejected_solution(SolveOutcome::Stale, Some((hash, height)), reason));
        let future_limit_seconds = chain.reader().genesis().pow.future_limit_seconds;
        // The protocol would postpone this block (POW-3), and the miner would wait for it in vain.
        if u64::from(solution.time) > now.seconds() + u64::from(future_limit_seconds) {
            self.templates().undo_solution(template_id, solution);
            return stale("the node's clock was set back, so the template's time is in the future");
        }
        if self.ordering.try_send(Input::Done(Outcome::Solved(body))).is_err() {
            self.templates().undo_solution(template_id, solution);
            return Err(ApiError::new(
                ErrorCode::Busy,
                "the node is too busy to accept a block: send the solution again",
            ));
        }
        let mut tips = chain.tips();
        if tokio::time::timeout(APPEND_TIMEOUT, tips.wait_for(|tips| tips.head.height >= height))
            .await
            .is_err()
        {
            return Err(ApiError::new(ErrorCode::Busy, "the block has not been added to the chain yet")
                .hint("run `synod doctor` to find out why"));
        }
        // A peer's block may have taken this height. The miner must not count a reward that the chain does
        // not pay.
        let is_best = chain.look_up(move |chain| chain.is_on_best_chain(height, hash)).await;
        if is_best { Ok(view) } else { stale("another block on this tip came first") }
    }

    /// Returns the built-in miner's statistics, or `None` if the node does not mine.
    pub(in crate::driver) fn view(&self, reward_to: Address) -> Option<MiningView> {
        let miner = self.miner.as_ref()?;
        let statistics = miner.statistics();
        let settings = miner.settings();
        let bits = self.base.borrow().as_ref().map(|base| base.bits);
        Some(MiningView {
            enabled: statistics.searching,
            threads: u32::try_from(settings.threads).unwrap_or(u32::MAX),
            hash_rate: statistics.hash_rates.iter().sum(),
            hash_rates: statistics.hash_rates,
            difficulty: bits.map_or(U256::ZERO, difficulty),
            kernel: settings.kernel.name().to_owned(),
            reward_to,
            blocks_found: statistics.found,
        })
    }

    /// Returns a warning if other programs leave the built-in miner almost no CPU time.
    pub(in crate::driver) fn starvation_warning(&self) -> Option<Concern> {
        let percent = self.miner.as_ref()?.hash_rate_percent_if_starved()?;
        let remedy = "set mining.priority (`priority = \"normal\"` under [mining] in node.toml) or \
                      SYNOD_MINE_PRIORITY=normal, and restart the node with that setting";
        Some(diagnosis::of_starved_miner("this node's miner", percent, remedy))
    }

    /// Returns true if an external miner is requesting templates.
    pub(in crate::driver) fn has_external_miner(&self) -> bool {
        self.external_miners.is_any_active(Instant::now())
    }

    /// Returns the number of reorganisations that have reverted settled blocks.
    pub(in crate::driver) fn settled_reversals(&self) -> u64 {
        self.reorganisations.settled_reversals()
    }

    /// Returns the recent reorganisations, omitting those whose blocks have since returned to the best chain.
    pub(in crate::driver) fn recent_reorganisations(&self, now: UnixMillis) -> Vec<ReorganisationView> {
        self.reorganisations.recent(now)
    }

    /// Registers the built-in miner with the supervisor, so that the node stops if a mining thread dies.
    pub(in crate::driver) fn supervise(&self, supervisor: &mut Supervisor) {
        if let Some(miner) = self.miner.clone() {
            supervisor.add_component("the miner", move || miner.are_threads_running());
        }
    }

    fn templates(&self) -> MutexGuard<'_, IssuedTemplates> {
        self.templates.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
