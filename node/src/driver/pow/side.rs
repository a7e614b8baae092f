//! Answers the RPC's questions about mining.

use std::sync::atomic::{AtomicU64, Ordering as Atomic};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use crossbeam_channel::Sender;
use synod_consensus_core::Input;
use synod_consensus_core::pow::{Outcome, ProofOfWork};
use synod_types::{Address, BlockHash, U256, UnixMillis};
use tokio::sync::{oneshot, watch};

use super::execution::Task;
use super::miner::{OwnMiner, difficulty};
use super::templates::Templates;
use crate::driver::execution::Command;
use crate::driver::guard::Guard;
use crate::rpc::TemplateBase;
use crate::rpc::types::{ErrorCode, MiningView, Refusal, SolveView, TemplateView};

/// How long a miner's request for a new template is held open.
const LONG_POLL: Duration = Duration::from_secs(30);

/// Mining, as the RPC reads it.
pub(in crate::driver) struct MiningSide {
    /// Solutions, for ordering.
    pub(super) answers: Sender<Input<ProofOfWork>>,
    /// Commands for the ledger's thread.
    pub(super) commands: Sender<Command<Task>>,
    /// The block that templates build on.
    pub(super) base: watch::Receiver<Option<TemplateBase>>,
    /// The templates that outside miners have.
    pub(super) templates: Arc<Mutex<Templates>>,
    pub(super) miner: Option<Arc<OwnMiner>>,
    pub(super) reversals: Arc<AtomicU64>,
}

impl MiningSide {
    /// A template for an outside miner. With `wait_for_change_of`, waits until that template is outdated.
    pub(in crate::driver) async fn template(
        &self,
        reward_to: Address,
        wait_for_change_of: Option<String>,
    ) -> Result<TemplateView, Refusal> {
        if let Some(id) = wait_for_change_of {
            let mut base = self.base.clone();
            let parent = base.borrow_and_update().as_ref().map(|base| base.parent);
            // If the tip has moved since the miner got its template, there is nothing to wait for.
            let may_wait = self.templates().may_wait(&id, parent);
            if may_wait {
                // After this time the miner gets a template on the same tip, with a newer time.
                let _ = tokio::time::timeout(LONG_POLL, base.changed()).await;
            }
        }
        let (reply, answer) = oneshot::channel();
        self.commands.try_send(Command::Task(Task::Template { reward_to, reply })).map_err(|_| {
            Refusal::new(ErrorCode::Busy, "the ledger is busy").hint("try again in a few seconds")
        })?;
        answer.await.ok().flatten().ok_or_else(|| {
            Refusal::new(
                ErrorCode::NotReady,
                "the node is still synchronising, so there is no template to mine on",
            )
            .hint("wait until `synod chain status` shows that it is in sync")
        })
    }

    /// Checks an outside miner's solution (extra nonce, time and nonce), and hands its block to ordering.
    pub(in crate::driver) fn solve(
        &self,
        template_id: &str,
        numbers: (u64, u32, u32),
        tip: BlockHash,
        now: UnixMillis,
    ) -> Result<SolveView, Refusal> {
        let mut templates = self.templates();
        let (view, body) = templates.solve(template_id, numbers, tip, now);
        if let Some(body) = body
            && self.answers.try_send(Input::Done(Outcome::Solved(body))).is_err()
        {
            templates.take_back(template_id, numbers);
            return Err(Refusal::new(
                ErrorCode::Busy,
                "the node is too busy to take a block: send the solution again",
            ));
        }
        Ok(view)
    }

    /// The figures of the node's own miner. `None` if the node does not mine.
    pub(in crate::driver) fn view(&self, reward_to: Address) -> Option<MiningView> {
        let miner = self.miner.as_ref()?;
        let figures = miner.figures();
        let settings = miner.settings();
        let bits = self.base.borrow().as_ref().map(|base| base.bits);
        Some(MiningView {
            enabled: figures.searching,
            threads: u32::try_from(settings.threads).unwrap_or(u32::MAX),
            hash_rate: figures.hash_rates.iter().sum(),
            hash_rates: figures.hash_rates,
            difficulty: bits.map_or(U256::ZERO, difficulty),
            kernel: settings.kernel.name().to_owned(),
            reward_to,
            blocks_found: figures.found,
        })
    }

    /// Follows the block that templates build on.
    pub(in crate::driver) fn template_base(&self) -> watch::Receiver<Option<TemplateBase>> {
        self.base.clone()
    }

    /// How often a block that counted as settled was taken back.
    pub(in crate::driver) fn reversals(&self) -> u64 {
        self.reversals.load(Atomic::Relaxed)
    }

    /// Makes the guard stop the node when a thread of its own miner dies.
    pub(in crate::driver) fn guard(&self, guard: &mut Guard) {
        if let Some(miner) = self.miner.clone() {
            guard.other("the miner", move || miner.is_whole());
        }
    }

    fn templates(&self) -> MutexGuard<'_, Templates> {
        self.templates.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
