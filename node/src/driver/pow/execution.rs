//! Runs the ledger under proof of work: appends, reverts and loads blocks, and builds mining templates.

use std::sync::{Arc, Mutex, PoisonError};

use alloy_primitives::Bytes;
use synod_api::types::{ReorganisationView, TemplateView};
use synod_consensus_core::Input;
use synod_consensus_core::pow::{Body, Job, Outcome, ProofOfWork};
use synod_ledger::execution::Proposal;
use synod_ledger::{AppendError, HistoryError, Refused};
use synod_log::LogError;
use synod_log::blocks::BlockLogError;
use synod_pool::BlockCapacity;
use synod_types::amount::format_syn;
use synod_types::{Address, Block, BlockHash, Height, Position, UnixMillis};
use tokio::sync::{oneshot, watch};

use super::reorganisations::ReorganisationLog;
use super::templates::{IssuedTemplates, miner_payout};
use super::time::mining_resumes_at;
use crate::driver::execution::{ExecutionError, LedgerContext, LedgerWorker};
use crate::driver::views;
use crate::rpc::TemplateBase;

/// A task for the ledger's thread under proof of work.
pub(in crate::driver) enum MiningTask {
    /// Executes a block and appends it to the chain. The consensus thread receives `Executed` once the block
    /// is durable, or `Refused` if it is invalid.
    Append {
        position: Position,
        /// The block's canonical bytes.
        body: Bytes,
    },
    /// Reverts all blocks above block `to`.
    Rewind { to: BlockHash },
    /// Reads a stored block, and returns it to the consensus thread as `Loaded`.
    Load { block_hash: BlockHash },
    /// Builds a block template for the built-in miner, and returns it to the consensus thread as `Assembled`.
    Job(Job),
    /// Builds a template for an external miner.
    Template {
        reward_to: Address,
        /// The channel that receives the template, or `None` if the node is still syncing.
        reply: oneshot::Sender<Option<TemplateView>>,
    },
}

/// Executes blocks and builds mining templates on the ledger's thread, under proof of work.
pub(in crate::driver) struct MiningExecutor {
    /// Publishes the parent block and target for new mining templates.
    pub(in crate::driver) base: watch::Sender<Option<TemplateBase>>,
    /// The templates issued to external miners.
    pub(in crate::driver) templates: Arc<Mutex<IssuedTemplates>>,
    pub(in crate::driver) reorganisations: Arc<ReorganisationLog>,
    /// The address that receives the built-in miner's rewards, or `None` if this node does not mine.
    pub(in crate::driver) reward_to: Option<Address>,
}

type MiningContext = LedgerContext<ProofOfWork>;

impl LedgerWorker for MiningExecutor {
    type Protocol = ProofOfWork;
    type Task = MiningTask;

    fn carry_out(&mut self, task: MiningTask, context: &mut MiningContext) -> Result<(), ExecutionError> {
        match task {
            MiningTask::Append { position, body } => {
                self.reorganisations.save();
                append(position, &body, self.own_reward_account(context), context)?;
                let tip = context.ledger.head().hash;
                self.reorganisations.forget_undone(|_, block| block == tip);
                Ok(())
            }
            MiningTask::Rewind { to } => rewind(to, &self.reorganisations, context),
            MiningTask::Load { block_hash } => load_block_for_consensus(block_hash, context),
            MiningTask::Job(job) => {
                // The mempool follows the chain only at a commit. Without one, the template's transactions
                // would be selected for an earlier tip.
                context.commit()?;
                self.start_job(job, context);
                Ok(())
            }
            MiningTask::Template { reward_to, reply } => {
                context.commit()?;
                // The miner may have disconnected.
                let _ = reply.send(self.template_for(reward_to, context));
                Ok(())
            }
        }
    }
}

/// Executes and appends a block. Logs the block's reward if it goes to `own_account`.
fn append(
    position: Position,
    body: &[u8],
    own_account: Option<Address>,
    context: &mut MiningContext,
) -> Result<(), ExecutionError> {
    let block = Block::from_bytes(body).map_err(ExecutionError::InvalidBlock)?;
    let signatures = context.verify_signatures(block.transactions.clone());
    match context.ledger.append(&block, &signatures) {
        Ok(executed) => {
            context.note_appended(&executed, Some(position));
            if own_account == Some(block.commitment.fee_recipient) {
                let height = block.height();
                let reward = context.ledger.rules().pow.reward_at(height.0);
                let earned = format_syn(miner_payout(reward, block.commitment.base_fee, &executed.receipts));
                tracing::info!("mined block {height}: the reward is {earned} SYN");
            }
            Ok(())
        }
        // The block was queued behind a rejected block. The protocol discards it along with that block's
        // other descendants.
        Err(AppendError::Refused(Refused::NotOnHead { .. })) => Ok(()),
        Err(AppendError::Refused(refusal)) => {
            // The protocol must learn that the earlier blocks were executed before it learns of this
            // rejection.
            context.commit()?;
            let block_hash = block.hash();
            let reason = refusal.to_string();
            tracing::warn!(block = %block_hash, %reason, "block rejected");
            context.send_result(Input::Refused { block_hash, reason });
            Ok(())
        }
        Err(error @ AppendError::History(_)) => Err(error.into()),
    }
}

fn rewind(
    to: BlockHash,
    reorganisations: &ReorganisationLog,
    context: &mut MiningContext,
) -> Result<(), ExecutionError> {
    // A rewind lowers the settled height. Reading it afterwards would hide a reversal of settled blocks.
    let settled = context.chain.settled_height();
    context.chain.record_abandoned_branch(to);
    let rewound = context.ledger.rewind(&to)?;
    let rules = &context.ledger.rules().pow;
    let dropped = reorganisations.note_dropped(&rewound.blocks, rules, settled, context.clock.wall());
    if let Some(dropped) = dropped.filter(ReorganisationView::affects_node) {
        tracing::warn!("{dropped}");
    }
    let height = context.ledger.head().height();
    tracing::info!(%to, %height, blocks = rewound.blocks.len(), replayed = rewound.replayed, "rewound");
    context.chain.recent.note_reverted(rewound.blocks.iter().map(views::summary), context.clock.wall());
    // Collect the reverted transactions, oldest block first, so that they can return to the mempool.
    let mut reverted = Vec::new();
    for block in rewound.blocks.into_iter().rev() {
        let verified = context.intake.signatures.verify(block.transactions);
        reverted.extend(verified.into_iter().filter_map(Result::ok));
    }
    context.note_rewound(height, reverted);
    Ok(())
}

fn load_block_for_consensus(block_hash: BlockHash, context: &MiningContext) -> Result<(), ExecutionError> {
    // A block in a damaged segment counts as missing until the scrubber has fetched it again.
    let block = match context.chain.block(block_hash) {
        Err(HistoryError::Log(BlockLogError::Log(
            LogError::Damaged { .. } | LogError::Unreadable { .. },
        ))) => None,
        block => block?,
    };
    let body = block.map(|block| Bytes::from(block.to_bytes()));
    context.send_result(Input::Loaded { block_hash, body });
    Ok(())
}

impl MiningExecutor {
    /// Returns the built-in miner's account if that miner is working on the current tip. The account's old
    /// rewards, which a download of the chain passes, are therefore not logged.
    fn own_reward_account(&self, context: &MiningContext) -> Option<Address> {
        let parent = self.base.borrow().as_ref()?.parent;
        if parent == context.ledger.head().hash { self.reward_to } else { None }
    }

    fn start_job(&mut self, job: Job, context: &mut MiningContext) {
        let Job::Assemble { parent, height, bits, earliest } = job else { return };
        let base = TemplateBase { parent, height, bits, earliest };
        if let Some(reward_to) = self.reward_to
            && let Some((block, _)) = build_block(&base, reward_to, context)
        {
            self.reorganisations.note_miner(reward_to);
            context.send_result(Input::Done(Outcome::Assembled(Body::from_block(&block))));
        }
        self.base.send_replace(Some(base));
    }

    fn template_for(&mut self, reward_to: Address, context: &mut MiningContext) -> Option<TemplateView> {
        let base = self.base.borrow().clone()?;
        let (block, receipts) = build_block(&base, reward_to, context)?;
        self.reorganisations.note_miner(reward_to);
        let reward = context.ledger.rules().pow.reward_at(base.height.0);
        let payout = miner_payout(reward, block.commitment.base_fee, &receipts);
        let mut templates = self.templates.lock().unwrap_or_else(PoisonError::into_inner);
        Some(templates.issue(&base, block, payout, context.clock.wall()))
    }
}

/// Builds an unsolved block on `base`. Returns `None` if `base` is no longer the tip, or if the local clock
/// is too far behind the chain.
fn build_block(
    base: &TemplateBase,
    reward_to: Address,
    context: &mut MiningContext,
) -> Option<(Block, Vec<synod_types::Receipt>)> {
    // The ledger builds on its head. The target and the earliest time of `base` hold only for `base.parent`,
    // so a block on another parent could be invalid.
    if context.ledger.head().hash != base.parent {
        return None;
    }
    // The block would be dated in the future, and even this node might postpone it (POW-3).
    if mining_resumes_at(&context.chain, context.clock.wall()).is_some() {
        return None;
    }
    let earliest = UnixMillis(u64::from(base.earliest) * 1000);
    let parent_time = context.ledger.head().time();
    let lowest_time =
        if context.ledger.rules().pow.monotonic_time { earliest.max(parent_time) } else { earliest };
    // A block that is dated before `lowest_time` is invalid (POW-3), so the work on it would be wasted.
    let time = context.clock.wall().max(lowest_time);
    let capacity = BlockCapacity::of(context.ledger.genesis());
    let transactions = context.intake.demand.select(capacity, context.ledger.base_fee_at(time));
    let proposal = Proposal { time, proposer: reward_to, fee_recipient: reward_to, transactions };
    let built = context.ledger.build(proposal, base.bits);
    for (transaction, reason) in &built.left_out {
        tracing::debug!(id = %transaction.id(), %reason, "transaction left out of a template");
        // A transaction that no block can include would otherwise take up space in every selection.
        if !reason.may_pass_later() {
            context.intake.pool.lock().remove(transaction.id());
        }
    }
    assert_eq!(built.block.height(), Height(base.height.0));
    Some((built.block, built.receipts))
}
