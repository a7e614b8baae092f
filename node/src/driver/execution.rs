//! The thread that owns the ledger.
//!
//! Commands arrive in order through one bounded queue. Blocks that were appended together are committed
//! together, with one sync for the group. Only then does ordering hear that they are executed (`Executed`
//! means durable), the pool moves to the new tip, and subscribers are told. Tasks that depend on the ordering
//! are in a [`Worker`]: `pow::execution` under proof of work, `committee::execution` under a committee.

use std::sync::Arc;
use std::thread::JoinHandle;

use crossbeam_channel::{Receiver, Sender, select};
use synod_consensus_core::{Input, Protocol};
use synod_ledger::{AccountProof, AlreadyVerified, AppendError, Executed, HistoryError, Ledger, RewindError};
use synod_types::codec::DecodeError;
use synod_types::{
    Address, B256, BlockHash, Height, Position, Transaction, TransactionId, VerifiedTransaction,
};

use super::chain::Chain;
use super::check_ahead::Checked;
use super::clock::Clock;
use super::intake::Intake;
use super::stop::Stop;
use super::storage::block_log::SharedBlocks;
use super::storage::disk::NodeDisk;
use super::tip_log::TipLog;
use crate::mempool::Changed;

/// How many commands may wait. Ordering has few appends in flight; the rest is for questions.
pub(super) const COMMAND_QUEUE: usize = 256;

/// A command for the ledger's thread.
pub(super) enum Command<T> {
    /// A task from ordering.
    Task(T),
    /// Prove an account in the tip's state.
    Prove {
        address: Address,
        /// Where the proof goes.
        reply: Sender<AccountProof>,
    },
}

/// Why the ledger's thread cannot carry out a task.
#[derive(Debug, thiserror::Error)]
pub(super) enum ExecutionError {
    /// The block log failed.
    #[error(transparent)]
    History(#[from] HistoryError),
    /// A block was not appended.
    #[error(transparent)]
    Append(#[from] AppendError<HistoryError>),
    /// Blocks were not taken back.
    #[error(transparent)]
    Rewind(#[from] RewindError<HistoryError>),
    /// Ordering's block does not decode.
    #[error("ordering gave an invalid block: {0}")]
    InvalidBlock(DecodeError),
    /// Ordering skipped or repeated a position.
    #[error("ordering appends {position}, but {next} is next: this is a bug")]
    OutOfOrder { position: Position, next: Position },
    /// The next epoch needs a newer release.
    #[error(
        "the committee chose the ordering or the rules {ordering:?} for the time after block {after}, and this version \
         does not know them: update synod, and start it again"
    )]
    UnknownOrdering { ordering: String, after: Height },
}

/// The part of the ledger's thread that depends on the ordering.
pub(super) trait Worker: Send + 'static {
    type Protocol: Protocol;
    type Task: Send + 'static;

    /// Carries out one task.
    ///
    /// # Errors
    /// The node must stop.
    fn carry_out(
        &mut self,
        task: Self::Task,
        context: &mut LedgerContext<Self::Protocol>,
    ) -> Result<(), ExecutionError>;
}

/// The part of the ledger's thread that all orderings share.
pub(super) struct LedgerContext<P: Protocol> {
    pub(super) ledger: Ledger<SharedBlocks<NodeDisk>>,
    /// The chain as readers see it.
    pub(super) chain: Arc<Chain>,
    pub(super) intake: Intake,
    /// Answers to ordering.
    pub(super) answers: Sender<Input<P>>,
    pub(super) clock: Clock,
    /// Executed blocks that are not committed yet.
    pub(super) group: Group,
    pub(super) tip_log: TipLog,
}

/// The ledger's thread.
pub(super) struct ExecutionThread<W: Worker> {
    pub(super) context: LedgerContext<W::Protocol>,
    pub(super) worker: W,
    pub(super) commands: Receiver<Command<W::Task>>,
    /// Ends the node.
    pub(super) stop: Stop,
}

/// Changes that were executed and not committed yet.
#[derive(Default)]
pub(super) struct Group {
    executed: Vec<(Position, BlockHash)>,
    included: Vec<(Address, TransactionId)>,
    reverted: Vec<VerifiedTransaction>,
    /// The payloads of the group's blocks. Their transactions stay in flight until the pool has dropped them.
    payloads: Vec<B256>,
    /// The accounts that the group's blocks wrote.
    written: Written,
    changed: bool,
}

/// The accounts that a group of blocks wrote, if known.
enum Written {
    These(Vec<Address>),
    Unknown,
}

impl Default for Written {
    fn default() -> Self {
        Self::These(Vec::new())
    }
}

impl Written {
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
    W: Worker,
    Input<W::Protocol>: Send,
{
    /// Starts the thread. When it ends, every command that it carried out is durable.
    ///
    /// # Errors
    /// The system has no thread left.
    pub(super) fn spawn(self) -> std::io::Result<JoinHandle<()>> {
        std::thread::Builder::new().name("execution".to_owned()).spawn(move || self.run())
    }

    fn run(mut self) {
        while let Some(command) = self.next_command() {
            let carried = self.carry_out(command).and_then(|()| self.drain());
            if let Err(error) = carried.and_then(|()| self.context.commit()) {
                self.stop.fail(error.to_string());
                return;
            }
        }
    }

    fn next_command(&self) -> Option<Command<W::Task>> {
        select! {
            recv(self.commands) -> command => command.ok(),
            recv(self.stop.signal()) -> _ => None,
        }
    }

    /// Adds the commands that wait already to the same group.
    fn drain(&mut self) -> Result<(), ExecutionError> {
        while let Ok(command) = self.commands.try_recv() {
            self.carry_out(command)?;
        }
        Ok(())
    }

    fn carry_out(&mut self, command: Command<W::Task>) -> Result<(), ExecutionError> {
        match command {
            Command::Task(task) => self.worker.carry_out(task, &mut self.context),
            Command::Prove { address, reply } => {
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
    /// Records a block that is the new tip. If ordering asked for it, it is told once the block is durable.
    pub(super) fn appended(&mut self, executed: &Executed, asked: Option<Position>) {
        self.group.included.extend(executed.transactions.iter().map(|one| (one.sender, one.id)));
        self.group.executed.extend(asked.map(|position| (position, executed.hash)));
        self.group.written.add(executed);
        self.group.changed = true;
        self.chain.appended(executed.height(), &executed.header);
    }

    /// Records the payload of the new tip.
    pub(super) fn decided(&mut self, digest: B256) {
        self.group.payloads.push(digest);
    }

    /// Records that all blocks above `height` were taken back, with these transactions.
    pub(super) fn rewound(&mut self, height: Height, reverted: Vec<VerifiedTransaction>) {
        self.chain.rewound(height);
        self.group.reverted.extend(reverted);
        self.group.written = Written::Unknown;
        self.group.changed = true;
    }

    /// Makes the group durable, then tells ordering, the pool and subscribers.
    pub(super) fn commit(&mut self) -> Result<(), ExecutionError> {
        if !self.group.changed {
            return Ok(());
        }
        self.ledger.commit()?;
        let group = std::mem::take(&mut self.group);
        self.publish(&group.included, group.reverted, group.written, &group.payloads);
        for (position, block_hash) in group.executed {
            self.answer(Input::Executed { position, block_hash });
        }
        Ok(())
    }

    fn publish(
        &mut self,
        included: &[(Address, TransactionId)],
        reverted: Vec<VerifiedTransaction>,
        written: Written,
        payloads: &[B256],
    ) {
        let head = self.ledger.head();
        let changed = match &written {
            Written::These(accounts) => Changed::Accounts(accounts),
            Written::Unknown => Changed::Unknown,
        };
        if !self.intake.pool.reset(&head.view, head.height(), included, reverted, changed).returned.is_empty()
        {
            self.intake.demand.report();
        }
        payloads.iter().for_each(|digest| self.intake.pool.offer_ended(*digest));
        self.chain.publish();
        if self.ledger.rules().ordering.has_committee() {
            // A committee's timers depend on what still waits.
            self.intake.demand.report();
        }
        self.tip_log.tell(&head);
    }

    /// Answers ordering.
    pub(super) fn answer(&self, input: Input<P>) {
        // Ordering has ended only if the node is stopping.
        let _ = self.answers.send(input);
    }

    /// Checks transactions with the pool's verifier, which remembers those it has seen.
    pub(super) fn checked(&self, transactions: Vec<Transaction>) -> impl AlreadyVerified + use<P> {
        Checked::new(self.intake.signatures.verify(transactions))
    }
}
