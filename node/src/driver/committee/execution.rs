//! The ledger under a committee: turns decided payloads into blocks, and waiting transactions into payloads.

use alloy_primitives::Bytes;
use crossbeam_channel::Sender;
use synod_consensus_core::Input;
use synod_consensus_core::agreement::Agreement;
use synod_consensus_core::committee::{Outcome, Payload};
use synod_ledger::Executed;
use synod_ledger::disk::Disk;
use synod_ledger::execution::Proposal;
use synod_ledger::execution::committee::{position_in, unknown_ordering};
use synod_types::address::address_of;
use synod_types::committee::EpochRecord;
use synod_types::transaction::Body;
use synod_types::{
    Address, B256, Block, BlockHash, Height, Position, Transaction, UnixMillis, VerifiedTransaction,
};

use super::checked::CheckedPayloads;
use super::epoch::Now;
use super::keys::OwnKeys;
use super::payload::{PayloadError, after, payload_of, payload_room, read_decided};
use crate::driver::execution::{ExecutionError, LedgerContext, Worker};
use crate::driver::intake::Proposer;
use crate::driver::liar::FalseSelection;
use crate::mempool::BlockRoom;

/// A task that a committee's ordering gives to the ledger.
pub(in crate::driver) enum Task {
    /// Build the payload's block and append it. (An empty payload gives an empty block with its parent's
    /// time.) The answer is `Executed`.
    Append {
        position: Position,
        /// The payload.
        body: Bytes,
        /// Its digest, unless the payload is empty.
        digest: Option<B256>,
    },
    /// Make a payload of waiting transactions. The answer is `Assembled`.
    Assemble {
        /// The most bytes.
        max_bytes: usize,
        /// The most transactions.
        max_transactions: usize,
    },
    /// Make a payload without transactions. The answer is `Assembled`.
    Heartbeat,
    /// Append fetched blocks that lead to a certificate. The reply comes once they are durable.
    Install { blocks: Vec<Block>, reply: Sender<Result<(), ExecutionError>> },
    /// A fetch ended. The answer is `Installed`.
    FetchEnded,
}

/// The worker under a committee.
pub(in crate::driver) struct Executor {
    /// This node proposes under the address of its present key.
    pub(super) keys: OwnKeys,
    /// The address for the tips of this node's payloads, if it is another one.
    pub(super) reward_to: Option<Address>,
    /// The record of the epoch of the next block.
    pub(super) record: EpochRecord,
    /// The epoch that ordering is in. It follows `record` once the previous epoch's last block is certified.
    pub(super) now: Now,
    pub(super) checked: CheckedPayloads,
    /// Only in a member of a test network that lies.
    pub(super) lie: Option<FalseSelection>,
}

type CommitteeContext<D> = LedgerContext<D, Agreement>;

impl<D> Worker<D> for Executor
where
    D: Disk + Send + 'static,
    D::File: Send + Sync,
{
    type Protocol = Agreement;
    type Task = Task;

    fn carry_out(&mut self, task: Task, context: &mut CommitteeContext<D>) -> Result<(), ExecutionError> {
        match task {
            Task::Append { position, body, digest } => self.append(position, &body, digest, context),
            Task::Assemble { max_bytes, max_transactions } => {
                let payload = self.assemble(max_bytes, max_transactions, context);
                let is_given = payload.is_some();
                context.answer(Input::Done(Outcome::Assembled(payload)));
                // Ordering subtracts this payload from the last demand that it heard, which may be newer. Without a
                // payload, the same demand would only make it ask again.
                if is_given {
                    context.intake.demand.report();
                }
                Ok(())
            }
            Task::Heartbeat => {
                let (proposer, fee_recipient) = self.addresses();
                let payload = payload_of(context.clock.wall(), proposer, fee_recipient, &[]);
                context.answer(Input::Done(Outcome::Assembled(payload)));
                context.intake.demand.report();
                Ok(())
            }
            Task::Install { blocks, reply } => {
                let verdict = self.install(&blocks, context);
                context.commit()?;
                // The fetch may have ended.
                let _ = reply.send(verdict);
                Ok(())
            }
            Task::FetchEnded => {
                context.commit()?;
                let head = context.ledger.head();
                let position = head.commitment.position;
                context.answer(Input::Done(Outcome::Installed { position, block_hash: head.hash }));
                Ok(())
            }
        }
    }
}

impl Executor {
    /// The proposer of this node's payloads, and who gets their tips.
    fn addresses(&self) -> (Address, Address) {
        let proposer = self.keys.public().map(|key| address_of(&key)).unwrap_or_default();
        (proposer, self.reward_to.unwrap_or(proposer))
    }

    /// The member that proposed a block, if it is connected. It most likely proposes the next one, too.
    fn proposer_of(&self, block: &Executed) -> Option<Proposer> {
        let current = self.now.current();
        let mut members = current.committee().indexes().zip(&current.committee().record().members);
        let (index, _) = members.find(|(_, member)| address_of(&member.key) == block.commitment.proposer)?;
        if current.config.me() == Some(index) {
            Some(Proposer::ThisNode)
        } else {
            current.members.peer(index).map(Proposer::Peer)
        }
    }

    /// Records a new tip. Ordering hears of an epoch's last block before it is durable, and what it appends
    /// after that block is void.
    fn extended<D>(&mut self, block: &Executed, context: &CommitteeContext<D>)
    where
        D: Disk + Send + 'static,
        D::File: Send + Sync,
    {
        if block.commitment.next_committee == B256::ZERO {
            return;
        }
        let reader = context.ledger.reader();
        self.record = reader.record_after(block).expect("a committee's chain has a record after each block");
        tracing::info!(epoch = %self.record.epoch, height = %block.height(), "the committee changes after \
                                                                              this block");
        context.answer(Input::Done(Outcome::Ended { position: block.commitment.position }));
    }

    fn append<D>(
        &mut self,
        position: Position,
        body: &[u8],
        digest: Option<B256>,
        context: &mut CommitteeContext<D>,
    ) -> Result<(), ExecutionError>
    where
        D: Disk + Send + 'static,
        D::File: Send + Sync,
    {
        let head = context.ledger.head();
        let next = position_in(Some(&self.record), Height(head.height().0 + 1));
        if position.epoch < next.epoch {
            tracing::debug!(%position, "a payload was decided after its epoch's last block, and is void");
            return Ok(());
        }
        if position != next {
            return Err(ExecutionError::OutOfOrder { position, next });
        }
        let payload = match self.read(body, digest, head.time(), context) {
            Ok(payload) => payload,
            Err(error) => {
                context.commit()?;
                context
                    .answer(Input::Refused { block_hash: BlockHash::default(), reason: error.to_string() });
                return Ok(());
            }
        };
        self.demand_known_ordering(payload.transactions.iter().map(VerifiedTransaction::body), context)?;
        let extended = context.ledger.extend(payload)?;
        for (transaction, reason) in &extended.left_out {
            tracing::debug!(id = %transaction.id(), %reason, "transaction left out of a block");
            if !reason.may_pass_later() {
                context.intake.pool.lock().remove(transaction.id());
            }
        }
        let has_one = context.intake.demand.has_one_proposer();
        context.intake.route.set(self.proposer_of(&extended.executed).filter(|_| has_one));
        self.extended(&extended.executed, context);
        context.appended(&extended.executed, Some(position));
        if let Some(digest) = digest {
            context.decided(digest);
        }
        Ok(())
    }

    /// Stops the node before a block that begins an epoch which this release cannot take part in or follow.
    fn demand_known_ordering<'a, D>(
        &self,
        transactions: impl Iterator<Item = Body<'a>>,
        context: &CommitteeContext<D>,
    ) -> Result<(), ExecutionError>
    where
        D: Disk + Send + 'static,
        D::File: Send + Sync,
    {
        match unknown_ordering(context.ledger.rules(), &self.record, transactions) {
            Some(ordering) => {
                Err(ExecutionError::UnknownOrdering { ordering, after: context.ledger.head().height() })
            }
            None => Ok(()),
        }
    }

    fn read<D>(
        &self,
        body: &[u8],
        digest: Option<B256>,
        parent: UnixMillis,
        context: &CommitteeContext<D>,
    ) -> Result<Proposal, PayloadError>
    where
        D: Disk + Send + 'static,
        D::File: Send + Sync,
    {
        match digest.and_then(|digest| self.checked.take(digest)) {
            Some(content) => Ok(after(parent, content)),
            None => read_decided(body, parent, |transactions| context.intake.signatures.verify(transactions)),
        }
    }

    fn assemble<D>(
        &mut self,
        max_bytes: usize,
        max_transactions: usize,
        context: &CommitteeContext<D>,
    ) -> Option<Payload>
    where
        D: Disk + Send + 'static,
        D::File: Send + Sync,
    {
        // A payload after the epoch's last block is void. Made under the next rules, it could even be invalid.
        if self.now.current().epoch() != self.record.epoch {
            return None;
        }
        // A block's time is never below its parent's. The payload still carries this node's own clock time.
        // If wrong clocks had put the parent far into the future, all members would refuse a payload with
        // that time for as long (PBFT-2).
        let time = context.clock.wall();
        let base_fee = context.ledger.base_fee_at(time.max(context.ledger.head().time()));
        let whole = BlockRoom::within(&context.ledger.next_rules().limits);
        let room = payload_room(whole, max_bytes, max_transactions);
        let mut selected = context.intake.demand.select_beyond_offers(room, base_fee);
        if let Some(lie) = &mut self.lie {
            lie.change(&mut selected);
        }
        if selected.is_empty() {
            return None;
        }
        let (proposer, fee_recipient) = self.addresses();
        let payload = payload_of(time, proposer, fee_recipient, &selected)?;
        context.intake.pool.offered(payload.digest(), &selected);
        self.checked.keep(&payload, Proposal { time, proposer, fee_recipient, transactions: selected });
        Some(payload)
    }

    fn install<D>(
        &mut self,
        blocks: &[Block],
        context: &mut CommitteeContext<D>,
    ) -> Result<(), ExecutionError>
    where
        D: Disk + Send + 'static,
        D::File: Send + Sync,
    {
        for block in blocks {
            self.demand_known_ordering(block.transactions.iter().map(Transaction::body), context)?;
            let checked = context.checked(block.transactions.clone());
            let executed = context.ledger.append(block, &checked)?;
            self.extended(&executed, context);
            context.appended(&executed, None);
        }
        Ok(())
    }
}
