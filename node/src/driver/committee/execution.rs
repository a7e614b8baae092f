//! The ledger under a committee: turns decided payloads into blocks, and waiting transactions into payloads.

use std::sync::Arc;

use alloy_primitives::Bytes;
use crossbeam_channel::Sender;
use synod_consensus_core::Input;
use synod_consensus_core::agreement::Agreement;
use synod_consensus_core::committee::{Outcome, Payload};
use synod_ledger::execution::Proposal;
use synod_ledger::execution::committee::{position_in, unknown_ordering};
use synod_ledger::{AlreadyVerified, Executed};
use synod_types::address::address_of;
use synod_types::committee::EpochRecord;
use synod_types::transaction::Body;
use synod_types::{
    Address, B256, Block, BlockHash, Height, Position, Transaction, UnixMillis, VerifiedTransaction,
};

use super::epoch::Now;
use super::payload::checked::CheckedPayloads;
use super::payload::{PayloadError, after, payload_of, payload_room, read_decided};
use super::seat::keys::OwnKeys;
use crate::driver::check_ahead::check_ahead;
use crate::driver::execution::{ExecutionError, LedgerContext, Worker};
use crate::driver::intake::Proposer;
use crate::mempool::{BlockRoom, Selection};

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

/// Changes the transactions that this member would propose. An honest member has none.
pub(in crate::driver) type SelectionFilter = Box<dyn FnMut(&mut Vec<VerifiedTransaction>) + Send>;

/// The worker under a committee.
pub(in crate::driver) struct Executor {
    /// This node proposes under the address of its present key.
    pub(in crate::driver) keys: OwnKeys,
    /// The address for the tips of this node's payloads, if it is another one.
    pub(in crate::driver) reward_to: Option<Address>,
    /// The record of the epoch of the next block.
    pub(in crate::driver) record: EpochRecord,
    /// The epoch that ordering is in. It follows `record` once the previous epoch's last block is certified.
    pub(in crate::driver) now: Now,
    pub(in crate::driver) checked: CheckedPayloads,
    pub(in crate::driver) filter: Option<SelectionFilter>,
}

type CommitteeContext = LedgerContext<Agreement>;

impl Worker for Executor {
    type Protocol = Agreement;
    type Task = Task;

    fn carry_out(&mut self, task: Task, context: &mut CommitteeContext) -> Result<(), ExecutionError> {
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
                if let Some(payload) = &payload {
                    // An empty block takes a height too, which brings deadlines closer.
                    context.intake.pool.offered(payload.digest(), &Selection::default());
                }
                context.answer(Input::Done(Outcome::Assembled(payload)));
                context.intake.demand.report();
                Ok(())
            }
            Task::Install { blocks, reply } => {
                let signatures = Arc::clone(&context.intake.signatures);
                let install = |checked: &dyn AlreadyVerified| self.install(&blocks, checked, context);
                let verdict = check_ahead(blocks.iter(), |batch| signatures.verify(batch), install);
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
    fn extended(&mut self, block: &Executed, context: &CommitteeContext) {
        if block.commitment.next_committee == B256::ZERO {
            return;
        }
        let reader = context.ledger.reader();
        self.record = reader.record_after(block).expect("a committee's chain has a record after each block");
        tracing::info!(epoch = %self.record.epoch, height = %block.height(), "the committee changes after \
                                                                              this block");
        context.answer(Input::Done(Outcome::Ended { position: block.commitment.position }));
    }

    fn append(
        &mut self,
        position: Position,
        body: &[u8],
        digest: Option<B256>,
        context: &mut CommitteeContext,
    ) -> Result<(), ExecutionError> {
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
        }
        let has_one = context.intake.demand.has_one_proposer();
        context.intake.route.set(self.proposer_of(&extended.executed).filter(|_| has_one));
        self.extended(&extended.executed, context);
        context.appended(&extended.executed, Some(position));
        if let Some(digest) = digest {
            context.intake.pool.left_out(digest, &extended.left_out, &extended.executed.view);
            context.decided(digest);
        }
        Ok(())
    }

    /// Stops the node before a block that begins an epoch which this release cannot take part in or follow.
    fn demand_known_ordering<'a>(
        &self,
        transactions: impl Iterator<Item = Body<'a>>,
        context: &CommitteeContext,
    ) -> Result<(), ExecutionError> {
        match unknown_ordering(context.ledger.rules(), &self.record, transactions) {
            Some(ordering) => {
                Err(ExecutionError::UnknownOrdering { ordering, after: context.ledger.head().height() })
            }
            None => Ok(()),
        }
    }

    fn read(
        &self,
        body: &[u8],
        digest: Option<B256>,
        parent: UnixMillis,
        context: &CommitteeContext,
    ) -> Result<Proposal, PayloadError> {
        match digest.and_then(|digest| self.checked.take(digest)) {
            Some(content) => Ok(after(parent, content)),
            None => read_decided(body, parent, |transactions| context.intake.signatures.verify(transactions)),
        }
    }

    fn assemble(
        &mut self,
        max_bytes: usize,
        max_transactions: usize,
        context: &CommitteeContext,
    ) -> Option<Payload> {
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
        if let Some(filter) = &mut self.filter {
            filter(&mut selected);
        }
        if selected.is_empty() {
            return None;
        }
        let (proposer, fee_recipient) = self.addresses();
        let selection = Selection::new(selected, context.ledger.rules().chain_id);
        let payload = payload_of(time, proposer, fee_recipient, selection.transactions())?;
        context.intake.pool.offered(payload.digest(), &selection);
        let transactions = selection.into_transactions();
        self.checked.keep(&payload, Proposal { time, proposer, fee_recipient, transactions });
        Some(payload)
    }

    fn install(
        &mut self,
        blocks: &[Block],
        checked: &dyn AlreadyVerified,
        context: &mut CommitteeContext,
    ) -> Result<(), ExecutionError> {
        for block in blocks {
            self.demand_known_ordering(block.transactions.iter().map(Transaction::body), context)?;
            let executed = context.ledger.append(block, checked)?;
            self.extended(&executed, context);
            context.appended(&executed, None);
        }
        Ok(())
    }
}
