//! Runs the ledger for a committee: executes decided payloads as blocks, and assembles pending transactions
//! into new payloads.

use std::sync::Arc;
use std::time::Instant;

use alloy_primitives::Bytes;
use crossbeam_channel::Sender;
use synod_consensus_core::Input;
use synod_consensus_core::agreement::Agreement;
use synod_consensus_core::committee::{InvalidPayload, Outcome, Payload};
use synod_ledger::execution::Proposal;
use synod_ledger::execution::committee::{position_in, unknown_ordering};
use synod_ledger::{AlreadyVerified, Executed};
use synod_pool::{BlockCapacity, Selection};
use synod_types::address::address_of;
use synod_types::committee::EpochRecord;
use synod_types::transaction::Body;
use synod_types::{
    Address, B256, Block, BlockHash, Epoch, Height, Position, Transaction, UnixMillis, VerifiedTransaction,
};

use super::clocks::MemberClocks;
use super::epoch::SharedEpoch;
use super::payload::checked::CheckedPayloads;
use super::payload::{clamp_time_to_parent, payload_of, payload_room, proposal_of};
use super::seat::keys::OwnKeys;
use crate::driver::check_ahead::execute_while_verifying;
use crate::driver::execution::{ExecutionError, LedgerContext, LedgerWorker};
use crate::driver::intake::CurrentProposer;
use crate::test_network::byzantine::SelectionFilter;
use crate::test_network::given_blocks::NextProposal;

/// A task for the ledger's thread on a network with a committee.
pub(in crate::driver) enum CommitteeTask {
    /// Executes a decided batch of transactions (payload), appends the resulting block, and reports
    /// `Executed` to the consensus thread. An empty payload produces an empty block with its parent's
    /// timestamp.
    Append {
        position: Position,
        /// The encoded payload.
        body: Bytes,
        /// The payload's digest, or `None` if the payload is empty.
        digest: Option<B256>,
    },
    /// Builds a proposal from pending transactions, and returns it to the consensus thread as `Assembled`.
    Assemble {
        /// The height that the protocol expects the payload to get.
        height: Height,
        /// The maximum size of the payload, in bytes.
        max_bytes: usize,
        /// The maximum number of transactions in the payload.
        max_transactions: usize,
    },
    /// Builds a proposal without transactions, for an empty block on an idle chain. The proposal is returned
    /// to the consensus thread as `Assembled`.
    Heartbeat,
    /// Tries again to build the proposal that was postponed because its timestamp was unknown (GEN-24).
    ResumeProposal,
    /// Appends certified blocks that were fetched from peers. The reply is sent once they are durable.
    Install { blocks: Vec<Block>, reply: Sender<Result<(), ExecutionError>> },
    /// Signals that fetching blocks has finished. The ledger responds with `Installed`, which reports its new
    /// tip.
    FetchEnded,
}

/// The committee-specific work of the ledger's thread: it turns decided transaction batches (payloads) into
/// blocks, and builds new batches to propose.
pub(in crate::driver) struct CommitteeExecutor {
    /// This node's validator keys. The address of the current key is recorded as the proposer of each block
    /// that this node proposes.
    pub(in crate::driver) keys: OwnKeys,
    /// The account that receives the priority fees of the blocks that this node proposes. Defaults to the
    /// validator key's address.
    pub(in crate::driver) reward_to: Option<Address>,
    /// The members and consensus protocol of the epoch to which the next block belongs.
    pub(in crate::driver) record: EpochRecord,
    /// The epoch in which the consensus thread is running. After a committee change, the ledger (`record`)
    /// enters the new epoch first. The consensus thread follows once the old epoch's last block has a
    /// finality certificate.
    pub(in crate::driver) shared_epoch: SharedEpoch,
    pub(in crate::driver) checked: CheckedPayloads,
    /// `None` for an honest node.
    pub(in crate::driver) filter: Option<SelectionFilter>,
    /// Chooses the timestamps of this node's payloads.
    pub(in crate::driver) clocks: MemberClocks,
    /// The request for a proposal that has no timestamp yet, and the epoch in which it was made. The consensus
    /// thread makes one request at a time.
    pub(in crate::driver) postponed: Option<(Epoch, CommitteeTask)>,
}

type CommitteeContext = LedgerContext<Agreement>;

impl LedgerWorker for CommitteeExecutor {
    type Protocol = Agreement;
    type Task = CommitteeTask;

    fn carry_out(
        &mut self,
        task: CommitteeTask,
        context: &mut CommitteeContext,
    ) -> Result<(), ExecutionError> {
        match task {
            CommitteeTask::Append { position, body, digest } => {
                context.intake.execution.start(Instant::now());
                self.append(position, &body, digest, context)
            }
            CommitteeTask::Assemble { height, max_bytes, max_transactions } => {
                let head = context.ledger.head().height();
                let payload = match context.intake.demand.next_proposal(head, height) {
                    NextProposal::FromMempool => {
                        let Some(time) = self.timestamp_or_postpone(task) else { return Ok(()) };
                        self.assemble(time, max_bytes, max_transactions, context)
                    }
                    NextProposal::Given(time, transactions) => self.assemble_given(time, transactions),
                    NextProposal::Nothing => None,
                };
                let is_given = payload.is_some();
                context.send_result(Input::Done(Outcome::Assembled(payload)));
                // The protocol subtracts this payload from the last reported demand, which may already
                // exclude it, so report again. If no payload was built, repeating the same demand would only
                // trigger another request.
                if is_given {
                    context.intake.demand.report();
                }
                Ok(())
            }
            CommitteeTask::Heartbeat => {
                let Some(time) = self.timestamp_or_postpone(task) else { return Ok(()) };
                let (proposer, fee_recipient) = self.proposer_and_fee_recipient();
                let payload = payload_of(time, proposer, fee_recipient, &[]);
                if let Some(payload) = &payload {
                    self.clocks.record_proposal(time);
                    // An empty block takes a height too, which brings deadlines closer.
                    context.intake.pool.mark_proposed(payload.digest(), &Selection::default());
                }
                context.send_result(Input::Done(Outcome::Assembled(payload)));
                context.intake.demand.report();
                Ok(())
            }
            CommitteeTask::ResumeProposal => match self.postponed.take() {
                // The replica of a later epoch has not made this request.
                Some((epoch, task)) if epoch == self.shared_epoch.current().epoch() => {
                    self.carry_out(task, context)
                }
                _ => Ok(()),
            },
            CommitteeTask::Install { blocks, reply } => {
                context.intake.execution.start(Instant::now());
                let signatures = Arc::clone(&context.intake.signatures);
                let prefetcher = context.ledger.reader().prefetcher();
                let install =
                    |checked: &dyn AlreadyVerified| self.append_fetched_blocks(&blocks, checked, context);
                let verdict = execute_while_verifying(
                    blocks.iter(),
                    |batch| signatures.verify(batch),
                    &prefetcher,
                    install,
                );
                context.commit()?;
                // The fetch may have ended.
                let _ = reply.send(verdict);
                Ok(())
            }
            CommitteeTask::FetchEnded => {
                context.commit()?;
                let head = context.ledger.head();
                let position = head.commitment.position;
                context.send_result(Input::Done(Outcome::Installed { position, block_hash: head.hash }));
                // No given block is proposed during a fetch.
                context.intake.demand.report();
                Ok(())
            }
        }
    }
}

impl CommitteeExecutor {
    /// Returns the timestamp for the proposal that `task` requests. If there is none yet, keeps the task for
    /// [`CommitteeTask::ResumeProposal`].
    fn timestamp_or_postpone(&mut self, task: CommitteeTask) -> Option<UnixMillis> {
        let current = self.shared_epoch.current();
        let time = self.clocks.stamp(&current);
        self.postponed = if time.is_none() { Some((current.epoch(), task)) } else { None };
        time
    }

    /// Returns the proposer address and the fee recipient for this node's payloads.
    fn proposer_and_fee_recipient(&self) -> (Address, Address) {
        let proposer = self.keys.public().map_or_default(|key| address_of(&key));
        (proposer, self.reward_to.unwrap_or(proposer))
    }

    /// Returns the member that proposed `block`, if it is this node or a connected peer. That member is
    /// likely to propose the next block too.
    fn proposer_of(&self, block: &Executed) -> Option<CurrentProposer> {
        let current = self.shared_epoch.current();
        let mut members = current.committee().indexes().zip(&current.committee().record().members);
        let (index, _) = members.find(|(_, member)| address_of(&member.key) == block.commitment.proposer)?;
        if current.config.me() == Some(index) {
            Some(CurrentProposer::ThisNode)
        } else {
            current.members.peer(index).map(CurrentProposer::Peer)
        }
    }

    /// Handles a new tip block. If the block ends the epoch, the consensus thread is told immediately, before
    /// the block is durable, and any later payloads of that epoch are discarded.
    fn note_epoch_end(&mut self, block: &Executed, context: &CommitteeContext) {
        if block.commitment.next_committee == B256::ZERO {
            return;
        }
        let reader = context.ledger.reader();
        self.record = reader.record_after(block).expect("a committee's chain has a record after each block");
        tracing::info!(epoch = %self.record.epoch, height = %block.height(), "the committee changes after \
                                                                              this block");
        context.send_result(Input::Done(Outcome::Ended { position: block.commitment.position }));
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
        // The old committee may have decided further payloads before it learned of its end. Members that
        // executed them would fork from those that did not.
        if position.epoch < next.epoch {
            tracing::debug!(%position, "a payload was decided after its epoch's last block, and is void");
            return Ok(());
        }
        // A skipped or repeated payload would give this member a different chain from the other members.
        if position != next {
            return Err(ExecutionError::OutOfOrder { position, next });
        }
        let payload = match self.decided_proposal(body, digest, head.time(), context) {
            Ok(payload) => payload,
            Err(error) => {
                context.commit()?;
                context.send_result(Input::Refused {
                    block_hash: BlockHash::default(),
                    reason: error.to_string(),
                });
                return Ok(());
            }
        };
        // This release would treat the change as failed while newer releases apply it, and would attest a
        // different block.
        self.ensure_known_ordering(payload.transactions.iter().map(VerifiedTransaction::body), context)?;
        let extended = context.ledger.extend(payload)?;
        for (transaction, reason) in &extended.left_out {
            tracing::debug!(id = %transaction.id(), %reason, "transaction left out of a block");
        }
        // If one member proposes all payloads, remember it so that clients' transactions can be sent to it
        // directly.
        let has_one = context.intake.demand.has_one_proposer();
        let proposer = self.proposer_of(&extended.executed);
        context.intake.route.set(if has_one { proposer } else { None });
        self.clocks.record_parent(extended.executed.time());
        self.note_epoch_end(&extended.executed, context);
        context.note_appended(&extended.executed, Some(position));
        if let Some(digest) = digest {
            context.intake.pool.left_out(digest, &extended.left_out, &extended.executed.view);
            context.note_decided(digest);
        }
        Ok(())
    }

    /// Fails, and thereby stops the node, if the transactions would switch to a consensus protocol that this
    /// release does not support.
    fn ensure_known_ordering<'a>(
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

    fn decided_proposal(
        &self,
        body: &[u8],
        digest: Option<B256>,
        parent: UnixMillis,
        context: &CommitteeContext,
    ) -> Result<Proposal, InvalidPayload> {
        match digest.and_then(|digest| self.checked.take(digest)) {
            Some(content) => Ok(clamp_time_to_parent(parent, content)),
            None => proposal_of(body, parent, |transactions| context.intake.signatures.verify(transactions)),
        }
    }

    fn assemble(
        &mut self,
        time: UnixMillis,
        max_bytes: usize,
        max_transactions: usize,
        context: &CommitteeContext,
    ) -> Option<Payload> {
        // A payload after the epoch's last block would be discarded. If it were built under the next epoch's
        // rules, it could even be invalid.
        if self.shared_epoch.current().epoch() != self.record.epoch {
            return None;
        }
        // A block's time is never earlier than its parent's, but the payload's timestamp is not raised to it.
        // Otherwise, if wrong clocks had put the parent far into the future, all members would reject new
        // payloads until that time (PBFT-2).
        let base_fee = context.ledger.base_fee_at(time.max(context.ledger.head().time()));
        let whole = BlockCapacity::within(&context.ledger.next_rules().limits);
        let room = payload_room(whole, max_bytes, max_transactions);
        let mut selected = context.intake.demand.select_beyond_offers(room, base_fee);
        if let Some(filter) = &mut self.filter {
            filter(&mut selected);
        }
        if selected.is_empty() {
            return None;
        }
        let (proposer, fee_recipient) = self.proposer_and_fee_recipient();
        let selection = Selection::new(selected, context.ledger.rules().chain_id);
        let payload = payload_of(time, proposer, fee_recipient, selection.transactions())?;
        context.intake.pool.mark_proposed(payload.digest(), &selection);
        self.clocks.record_proposal(time);
        let transactions = selection.into_transactions();
        self.checked.keep(&payload, Proposal { time, proposer, fee_recipient, transactions });
        Some(payload)
    }

    /// Builds the payload of a block from the test controls.
    fn assemble_given(&self, time: UnixMillis, transactions: Vec<VerifiedTransaction>) -> Option<Payload> {
        if self.shared_epoch.current().epoch() != self.record.epoch {
            return None;
        }
        let (proposer, fee_recipient) = self.proposer_and_fee_recipient();
        let payload = payload_of(time, proposer, fee_recipient, &transactions)?;
        self.checked.keep(&payload, Proposal { time, proposer, fee_recipient, transactions });
        Some(payload)
    }

    fn append_fetched_blocks(
        &mut self,
        blocks: &[Block],
        checked: &dyn AlreadyVerified,
        context: &mut CommitteeContext,
    ) -> Result<(), ExecutionError> {
        for block in blocks {
            self.ensure_known_ordering(block.transactions.iter().map(Transaction::body), context)?;
            let executed = context.ledger.append(block, checked)?;
            self.clocks.record_parent(executed.time());
            self.note_epoch_end(&executed, context);
            context.note_appended(&executed, None);
        }
        Ok(())
    }
}
