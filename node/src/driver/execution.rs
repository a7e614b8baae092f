//! Runs the `execution` thread, which owns the ledger.
//!
//! Commands arrive in order through one bounded queue. Blocks that are appended together are committed as a
//! group, with one sync. Only after the sync is the mempool moved to the new tip, and are subscribers and the
//! consensus thread notified, so `Executed` implies durable. Protocol-specific tasks are handled by a
//! [`LedgerWorker`]: `pow::execution` under proof of work, and `committee::execution` under a committee.
//!
//! Under a committee, a clean stop ends with a checkpoint of the head, so that the next start replays nothing. No
//! acknowledged data depends on that checkpoint, so the shutdown deadline or a kill may interrupt it. The node skips
//! the checkpoint after a failure or a fork, on a nearly full disk, and while the head is a committee change that is
//! not final. Under proof of work, a start always replays the recent blocks, so that a reorganisation can undo them in
//! memory.

use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use crossbeam_channel::{Receiver, Sender, select};
use synod_consensus_core::{Input, Protocol};
use synod_ledger::{AccountProof, AlreadyVerified, AppendError, Executed, HistoryError, Ledger, RewindError};
use synod_pool::Changed;
use synod_types::codec::DecodeError;
use synod_types::{
    Address, B256, BlockHash, Height, Position, Transaction, TransactionId, VerifiedTransaction,
};

use super::chain::SharedChain;
use super::check_ahead::PrecomputedVerdicts;
use super::clock::Clock;
use super::intake::Intake;
use super::stall::{self, Activity};
use super::stop::StopHandle;
use super::storage::block_log::SharedBlocks;
use super::storage::disk::NodeDisk;
use super::tip_log::TipLog;

/// The capacity of the ledger thread's command queue. Consensus has only a few appends in flight; the
/// remaining capacity is for RPC requests.
pub(super) const COMMAND_QUEUE: usize = 256;
/// The time after which no further command joins a commit. A member that is slightly slower than the others
/// always has a block queued. Without this limit, its mempool and its clients would learn of none of them.
const LONGEST_GROUP: Duration = Duration::from_millis(100);

/// A command for the ledger's thread.
pub(super) enum LedgerCommand<T> {
    /// A protocol-specific task, such as appending a block.
    Task(T),
    /// Requests a Merkle proof of an account at the chain tip.
    Prove {
        address: Address,
        /// The channel that receives the proof.
        reply: Sender<AccountProof>,
    },
}

/// An error that prevents the ledger's thread from completing a task.
#[derive(Debug, thiserror::Error)]
pub(super) enum ExecutionError {
    /// The block log could not be read or written.
    #[error(transparent)]
    History(#[from] HistoryError),
    /// A block could not be appended.
    #[error(transparent)]
    Append(#[from] AppendError<HistoryError>),
    /// Blocks could not be reverted.
    #[error(transparent)]
    Rewind(#[from] RewindError<HistoryError>),
    /// The consensus protocol supplied a block that does not decode.
    #[error("the consensus protocol supplied an invalid block: {0}")]
    InvalidBlock(DecodeError),
    /// The consensus protocol delivered a decided block out of sequence: it skipped or repeated a position.
    #[error("the consensus protocol tried to append {position}, but {next} is next: this is a bug")]
    OutOfOrder { position: Position, next: Position },
    /// The committee is switching to a consensus protocol or chain rules that this release does not support.
    #[error(
        "the committee chose the ordering or the rules {ordering:?} for the time after block {after}, and this version \
         does not know them: update synod, and start it again"
    )]
    UnknownOrdering { ordering: String, after: Height },
}

/// The protocol-specific part of the ledger's thread.
pub(super) trait LedgerWorker: Send + 'static {
    type Protocol: Protocol;
    type Task: Send + 'static;

    /// Performs one task on the ledger's thread.
    ///
    /// # Errors
    /// Any error is fatal, and stops the node.
    fn carry_out(
        &mut self,
        task: Self::Task,
        context: &mut LedgerContext<Self::Protocol>,
    ) -> Result<(), ExecutionError>;
}

/// The state of the ledger's thread that is common to all consensus protocols.
pub(super) struct LedgerContext<P: Protocol> {
    pub(super) ledger: Ledger<SharedBlocks<NodeDisk>>,
    /// The shared read-only view of the chain.
    pub(super) chain: Arc<SharedChain>,
    pub(super) intake: Intake,
    /// Sends task results to the consensus thread.
    pub(super) answers: Sender<Input<P>>,
    pub(super) clock: Clock,
    /// Executed blocks that are not committed yet.
    pub(super) uncommitted: UncommittedBlocks,
    pub(super) tip_log: TipLog,
}

/// The thread that owns the ledger and executes blocks.
pub(super) struct ExecutionThread<W: LedgerWorker> {
    pub(super) context: LedgerContext<W::Protocol>,
    pub(super) worker: W,
    pub(super) commands: Receiver<LedgerCommand<W::Task>>,
    /// The node's shutdown handle.
    pub(super) stop: StopHandle,
}

/// The chain changes made since the last disk sync: appended blocks and, after a reorganisation, reverted
/// ones. They are committed together.
#[derive(Default)]
pub(super) struct UncommittedBlocks {
    executed: Vec<(Position, BlockHash)>,
    included: Vec<(Address, TransactionId)>,
    reverted: Vec<VerifiedTransaction>,
    /// The digests of the proposals from which the uncommitted blocks were built. The mempool tracks these
    /// proposals until the commit has removed their transactions, so that no transaction is proposed twice.
    payloads: Vec<B256>,
    /// The accounts that the uncommitted blocks modified.
    written: ModifiedAccounts,
    changed: bool,
}

/// The accounts that a group of blocks modified, if known.
enum ModifiedAccounts {
    These(Vec<Address>),
    Unknown,
}

impl Default for ModifiedAccounts {
    fn default() -> Self {
        Self::These(Vec::new())
    }
}

impl ModifiedAccounts {
    fn add(&mut self, executed: &Executed) {
        match (&mut *self, &executed.diff) {
            (Self::These(accounts), Some(diff)) => {
                accounts.extend(diff.accounts.iter().map(|change| change.address));
            }
            _ => *self = Self::Unknown,
        }
    }
}

impl<W> ExecutionThread<W>
where
    W: LedgerWorker,
    Input<W::Protocol>: Send,
{
    /// Starts the `execution` thread. When it exits normally, the results of all commands that it performed
    /// are durable.
    ///
    /// # Errors
    /// Fails if the thread cannot be spawned.
    pub(super) fn spawn(self) -> std::io::Result<JoinHandle<()>> {
        std::thread::Builder::new().name(stall::EXECUTION_THREAD.to_owned()).spawn(move || self.run())
    }

    fn run(mut self) {
        while let Some(command) = self.next_command() {
            let committed = stall::run_as_activity(Activity::Execution, || {
                let commit_at = Instant::now() + LONGEST_GROUP;
                self.carry_out(command)?;
                self.run_queued_commands(commit_at)?;
                self.context.commit()
            });
            self.context.intake.execution.stop(Instant::now());
            if let Err(error) = committed {
                self.stop.fail(error.to_string());
                return;
            }
        }
        // Other threads may be waiting for replies to queued commands, and must not wait for the checkpoint.
        drop(self.commands);
        if self.stop.is_stopping_cleanly()
            && self.context.should_checkpoint_head()
            && let Err(error) = self.context.close_at_head()
        {
            self.stop.fail(error.to_string());
        }
    }

    fn next_command(&self) -> Option<LedgerCommand<W::Task>> {
        select! {
            recv(self.commands) -> command => command.ok(),
            recv(self.stop.signal()) -> _ => None,
        }
    }

    /// Performs the commands that are already queued until `commit_at`, so that they share one commit.
    fn run_queued_commands(&mut self, commit_at: Instant) -> Result<(), ExecutionError> {
        while Instant::now() < commit_at
            && let Ok(command) = self.commands.try_recv()
        {
            self.carry_out(command)?;
        }
        Ok(())
    }

    fn carry_out(&mut self, command: LedgerCommand<W::Task>) -> Result<(), ExecutionError> {
        stall::note_progress();
        match command {
            LedgerCommand::Task(task) => self.worker.carry_out(task, &mut self.context),
            // Commit first, so that the proof never refers to a block that is not durable.
            LedgerCommand::Prove { address, reply } => {
                self.context.commit()?;
                // The reader may have disconnected.
                let _ = reply.send(self.context.ledger.proof(&address));
                Ok(())
            }
        }
    }
}

impl<P> LedgerContext<P>
where
    P: Protocol,
{
    /// Records a newly appended tip block for the next commit. `asked` is the block's epoch and slot if the
    /// consensus thread requested the append. That thread is then notified once the block is durable.
    pub(super) fn note_appended(&mut self, executed: &Executed, asked: Option<Position>) {
        self.uncommitted
            .included
            .extend(executed.transactions.iter().map(|transaction| (transaction.sender, transaction.id)));
        self.uncommitted.executed.extend(asked.map(|position| (position, executed.hash)));
        self.uncommitted.written.add(executed);
        self.uncommitted.changed = true;
        self.chain.on_appended(&executed.header, &self.clock);
        stall::note_progress();
    }

    /// Records the digest of the proposal from which the new tip block was built, so that the mempool stops
    /// tracking the proposal at the next commit.
    pub(super) fn note_decided(&mut self, digest: B256) {
        self.uncommitted.payloads.push(digest);
    }

    /// Records that all blocks above `height` were reverted. `reverted` holds their transactions.
    pub(super) fn note_rewound(&mut self, height: Height, reverted: Vec<VerifiedTransaction>) {
        self.chain.on_rewound(height);
        self.uncommitted.reverted.extend(reverted);
        self.uncommitted.written = ModifiedAccounts::Unknown;
        self.uncommitted.changed = true;
    }

    /// Syncs the uncommitted blocks to disk, and then notifies the mempool, subscribers and the consensus
    /// thread.
    pub(super) fn commit(&mut self) -> Result<(), ExecutionError> {
        if !self.uncommitted.changed {
            return Ok(());
        }
        // The sync must come first. A member attests a block when it is reported as executed, so a power
        // failure could otherwise erase a final block from every signer.
        self.ledger.commit()?;
        let group = std::mem::take(&mut self.uncommitted);
        self.publish(&group.included, group.reverted, group.written, &group.payloads);
        for (position, block_hash) in group.executed {
            self.send_result(Input::Executed { position, block_hash });
        }
        Ok(())
    }

    fn publish(
        &mut self,
        included: &[(Address, TransactionId)],
        reverted: Vec<VerifiedTransaction>,
        written: ModifiedAccounts,
        payloads: &[B256],
    ) {
        let head = self.ledger.head();
        let changed = match &written {
            ModifiedAccounts::These(accounts) => Changed::Accounts(accounts),
            ModifiedAccounts::Unknown => Changed::Unknown,
        };
        if !self.intake.pool.reset(&head.view, head.height(), included, reverted, changed).returned.is_empty()
        {
            self.intake.demand.report();
        }
        payloads.iter().for_each(|digest| self.intake.pool.end_proposal(*digest));
        self.chain.on_committed();
        if self.ledger.rules().ordering.has_committee() {
            // A committee's timers depend on which transactions are still pending.
            self.intake.demand.report();
        }
        self.tip_log.log_tip(&head);
    }

    /// Returns true if the next start needs no state below the head in memory.
    fn should_checkpoint_head(&self) -> bool {
        // Under proof of work, the replay restores the window in which reorganisations are cheap.
        if !self.ledger.rules().ordering.has_committee() {
            return false;
        }
        // Until an epoch's last block is certified, a start takes the epoch's rules from the state before that
        // block. A damaged table of historical state must not keep the member from attesting the block.
        let head = self.ledger.head();
        let ends_epoch = head.commitment.next_committee != B256::ZERO;
        !ends_epoch || head.height() <= self.chain.settled_height()
    }

    /// Closes the ledger with a checkpoint of the head.
    fn close_at_head(self) -> Result<(), ExecutionError> {
        let begun = Instant::now();
        self.ledger.close_at_head()?;
        let checkpoint = self.chain.reader().checkpoint();
        let head = self.chain.reader().head().height();
        tracing::info!(%checkpoint, %head, took = ?begun.elapsed(), "the ledger is closed");
        Ok(())
    }

    /// Sends a task's result to the consensus thread.
    pub(super) fn send_result(&self, input: Input<P>) {
        // The send fails only if the node is shutting down.
        let _ = self.answers.send(input);
    }

    /// Verifies signatures with the mempool's verifier, which caches the transactions that it has already
    /// seen.
    pub(super) fn verify_signatures(&self, transactions: Vec<Transaction>) -> impl AlreadyVerified + use<P> {
        PrecomputedVerdicts::new(self.intake.signatures.verify(transactions))
    }
}
