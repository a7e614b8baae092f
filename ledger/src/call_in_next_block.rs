//! Simulates calls and estimates gas in the context of the next block, to show what a transaction would do if
//! it were sent now.
//!
//! A call sees the next block's number, the current time, and the state after the caller's own pending
//! transactions. These transactions run first, in nonce order, and share the call's gas, memory and time
//! limits. Optionally, the other transactions expected in the next block run before them, within the block's
//! own limits.
//!
//! Each request saves its draft of the next block, so that the next request executes only what is new.

use synod_types::block::transactions_root;
use synod_types::{Block, Receipt, U256, UnixMillis, VerifiedTransaction};
use synod_vm::tracer::{Limited, NoTracer, Tracer};
use synod_vm::{Estimate, Execution, Host, InvalidTransaction, Status, Transaction, Vm};

use crate::block_log::BlockHistory;
use crate::call_at_block::{AncestorHashes, At, Bounds, CallError, OnParent};
use crate::execution::contract::to_vm_transaction;
use crate::execution::{Draft, Parent, Roots, receipts_root, seal};
use crate::overrides::CallQuery;
use crate::pending_work::{CallerTerms, Conditions, PendingWork, SavedDraft};
use crate::reader::Reader;
use crate::recent::Executed;
use crate::state::View;
use crate::vm_pool::{CODE_RELOADS, PooledVm};

/// The context for simulating a call in the next block: the current time and the pending transactions to run
/// first.
#[derive(Debug, Clone)]
pub struct Next {
    /// The current time. The simulated block uses its parent's timestamp if that is later.
    pub now: UnixMillis,
    /// The transactions expected in the next block, which run before the caller's pending transactions.
    pub block: Vec<VerifiedTransaction>,
    /// The caller's pending transactions, in nonce order. Execution stops at the first transaction that
    /// cannot run yet.
    pub waiting: Vec<VerifiedTransaction>,
    /// True if contracts should see the latest block's number instead of the next number, as Ethereum tools
    /// expect for the `latest` tag.
    pub as_latest: bool,
}

/// The VM, limits and remaining gas of one simulation request.
struct Run<'a> {
    vm: PooledVm<'a>,
    bounds: &'a Bounds<'a>,
    gas_left: u64,
}

impl<H: BlockHistory> Reader<H> {
    /// Simulates a call as if it were included in the next block.
    ///
    /// # Errors
    /// Fails with a [`CallError`]. A call that reverts or halts is a normal result, not an error.
    pub fn call_next<'a>(
        &self,
        next: &Next,
        query: impl Into<CallQuery<'a>>,
        bounds: &Bounds<'_>,
    ) -> Result<At<Execution>, CallError> {
        self.call_next_traced(next, query, NoTracer, bounds).map(|(execution, NoTracer)| execution)
    }

    /// Simulates a call like [`Self::call_next`], and records it with `tracer`. The pending transactions are
    /// not traced.
    ///
    /// # Errors
    /// Fails in the same cases as [`Self::call_next`].
    pub fn call_next_traced<'a, T: Tracer>(
        &self,
        next: &Next,
        query: impl Into<CallQuery<'a>>,
        tracer: T,
        bounds: &Bounds<'_>,
    ) -> Result<(At<Execution>, T), CallError> {
        let query = query.into();
        let answer = self.run_in_next_block(next, bounds, |run, draft| run.call(draft, query, tracer))?;
        let (execution, tracer) = answer.answer;
        Ok((At { height: answer.height, block_hash: answer.block_hash, answer: execution }, tracer))
    }

    /// Estimates the gas that a call would need in the next block.
    pub fn estimate_next<'a>(
        &self,
        next: &Next,
        query: impl Into<CallQuery<'a>>,
        bounds: &Bounds<'_>,
    ) -> Result<At<Estimate>, CallError> {
        let query = query.into();
        self.run_in_next_block(next, bounds, |run, draft| run.estimate(draft, query))
    }

    /// Calls `look` with the state after the transactions in `next`, and with the next block's VM
    /// environment. The result carries the current head's height and hash.
    pub fn inspect_next<A>(
        &self,
        next: &Next,
        bounds: &Bounds<'_>,
        look: impl FnOnce(&dyn Host, &synod_vm::Block) -> A,
    ) -> Result<At<A>, CallError> {
        self.run_in_next_block(next, bounds, |_, draft| Ok(look(&draft.host(), draft.environment())))
    }

    /// Returns the pending block that `transactions` would produce, and its receipts. The state root is not
    /// computed, but copied from the current head. The block is empty if the transactions exceed
    /// [`CODE_RELOADS`], because their receipts would be wrong.
    pub fn next_block(
        &self,
        now: UnixMillis,
        transactions: Vec<VerifiedTransaction>,
    ) -> (Block, Vec<Receipt>) {
        let next = Next { now, block: transactions, waiting: Vec::new(), as_latest: false };
        self.with_head_as_parent(|head, parent| {
            let (draft, work) = self.draft_with_block(head, parent, &next, None, &mut self.vms.take());
            let outcome = draft.outcome(self.rules(), head.commitment.proposer);
            self.save_draft(draft, work);

            let transactions: Vec<_> =
                outcome.included.iter().map(|included| included.transaction().clone()).collect();
            let roots = Roots {
                transactions: transactions_root(&transactions),
                state: head.commitment.state_root,
                receipts: receipts_root(&outcome.receipts),
            };
            let (header, commitment) = seal(self.rules(), head.hash, &outcome, roots, head.header.bits);
            (Block { header, commitment, transactions }, outcome.receipts)
        })
    }

    fn run_in_next_block<A>(
        &self,
        next: &Next,
        bounds: &Bounds<'_>,
        ask: impl FnOnce(&mut Run<'_>, &Draft<'_, View>) -> Result<A, CallError>,
    ) -> Result<At<A>, CallError> {
        self.with_head_as_parent(|head, parent| {
            let terms =
                CallerTerms { gas: bounds.gas, memory_bytes: bounds.memory_bytes, as_latest: next.as_latest };
            let mut vm = self.vms.take();
            let (mut draft, mut work) = self.draft_with_block(head, parent, next, Some(terms), &mut vm);
            if next.as_latest {
                draft.number_as(head.height());
            }

            let mut run = Run { vm, bounds, gas_left: bounds.gas.saturating_sub(work.gas_spent()) };
            let answer = self
                .execute_waiting(&next.waiting, &mut run, &mut draft, &mut work)
                .and_then(|()| ask(&mut run, &draft));
            self.save_draft(draft, work);
            Ok(At { height: head.height(), block_hash: head.hash, answer: answer? })
        })
    }

    /// Returns a draft that has executed `next.block`, and perhaps the beginning of `next.waiting`.
    fn draft_with_block<'a>(
        &self,
        head: &'a Executed,
        parent: &Parent<'a>,
        next: &Next,
        caller_terms: Option<CallerTerms>,
        vm: &mut Vm,
    ) -> (Draft<'a, View>, PendingWork) {
        let time = next.now.max(head.time());
        let empty_draft =
            || Draft::new(self.rules(), &head.view, parent, time, head.commitment.fee_recipient);
        let mut draft = empty_draft();
        let synod_vm::Block { base_fee, time_seconds, .. } = *draft.environment();
        let conditions = Conditions { parent: head.hash, base_fee, time_seconds, caller_terms };
        let mut work = PendingWork::new(conditions);
        if let Some(saved) =
            self.block_cache.take_draft(|work| work.is_start_of(&next.block, &next.waiting, &conditions))
        {
            draft.resume(saved.draft);
            work = saved.work.continue_under(conditions);
        }

        let rest = work.rest_of_block(&next.block);
        work.record_block(rest, draft.include(vm, self.rules(), rest));
        work.record_time_read(vm.has_read_time());
        if vm.was_stopped() {
            // Use an empty pending block. An error would let one pending transaction fail the calls of all other
            // users.
            vm.recycle(CODE_RELOADS);
            return (empty_draft(), PendingWork::new(conditions));
        }
        (draft, work)
    }

    /// Executes the caller's pending transactions that `draft` lacks. Stops at a nonce gap or an invalid
    /// transaction.
    fn execute_waiting(
        &self,
        waiting: &[VerifiedTransaction],
        run: &mut Run<'_>,
        draft: &mut Draft<'_, View>,
        work: &mut PendingWork,
    ) -> Result<(), CallError> {
        for (index, pending) in waiting.iter().enumerate().skip(work.waiting_done()) {
            let body = pending.body();
            let sender = pending.sender();
            let expected = draft.nonce(&sender);
            if body.nonce < expected {
                continue;
            }
            if body.nonce > expected {
                return Ok(());
            }

            let mut transaction = to_vm_transaction(&body, sender);
            // Raise the fee cap, because a transaction that is waiting for a lower base fee will still run
            // before the call.
            transaction.max_fee_per_gas =
                transaction.max_fee_per_gas.max(U256::from(draft.environment().base_fee));
            let execution = match run.call(draft, (&transaction).into(), NoTracer) {
                Ok((execution, NoTracer)) => execution,
                Err(CallError::Refused(_)) => return Ok(()),
                Err(error) => return Err(error),
            };

            if work.waiting_done() == 0 {
                // From here on the draft serves only this caller, so keep a copy for the others.
                self.save_draft(draft.clone(), work.clone());
            }
            draft.take_over(&execution);
            work.record_waiting(&waiting[..=index], execution.gas_used + execution.gas_refunded);
            work.record_time_read(run.vm.has_read_time());
        }
        Ok(())
    }

    fn save_draft(&self, draft: Draft<'_, View>, work: PendingWork) {
        self.block_cache.insert_draft(SavedDraft { work, draft: draft.detach() });
    }

    fn with_head_as_parent<A>(&self, build: impl FnOnce(&Executed, &Parent<'_>) -> A) -> A {
        let (head, below) = self.with_recent(|recent| {
            let head = recent.head().clone();
            let below = AncestorHashes::of(recent, head.height());
            (head, below)
        });
        let ancestors = OnParent { parent: &head, below: &below };
        build(&head, &Parent { hash: head.hash, height: head.height(), ancestors: &ancestors })
    }
}

impl Run<'_> {
    fn call<T: Tracer>(
        &mut self,
        draft: &Draft<'_, View>,
        query: CallQuery<'_>,
        tracer: T,
    ) -> Result<(Execution, T), CallError> {
        let mut tracer = Limited::new(tracer, self.bounds.memory_bytes, self.bounds.is_time_up);
        let ran = query.with_overrides_applied(&draft.host(), draft.environment(), |host, block| {
            self.vm.call_traced(host, block, query.call, self.gas_left, &mut tracer)
        });
        let execution = ran.map_err(|refusal| self.refusal_to_error(query.call, refusal))?;
        let failure = Some(&execution).filter(|execution| execution.status != Status::Success);
        self.check_node_limits(query.call, tracer.was_stopped(), failure)?;
        self.gas_left = self.gas_left.saturating_sub(execution.gas_used + execution.gas_refunded);
        Ok((execution, tracer.tracer))
    }

    fn estimate(&mut self, draft: &Draft<'_, View>, query: CallQuery<'_>) -> Result<Estimate, CallError> {
        let mut tracer = Limited::new(NoTracer, self.bounds.memory_bytes, self.bounds.is_time_up);
        let found = query.with_overrides_applied(&draft.host(), draft.environment(), |host, block| {
            self.vm.estimate_traced(host, block, query.call, self.gas_left, &mut tracer)
        });
        let estimate = found.map_err(|refusal| self.refusal_to_error(query.call, refusal))?;
        let failure = if let Estimate::Fails(failure) = &estimate { Some(&**failure) } else { None };
        self.check_node_limits(query.call, tracer.was_stopped(), failure)?;
        Ok(estimate)
    }

    /// Returns an error if a simulated call failed because of the node's limits instead of its own logic.
    ///
    /// The limits are to blame if the time or memory limit stopped the call. They are also to blame if the
    /// call received less gas than it requested, and failed after using more than half of it. The threshold
    /// is below 100 % because a nested call that runs out of gas leaves its callers a little.
    fn check_node_limits(
        &self,
        call: &Transaction,
        was_stopped: bool,
        failure: Option<&Execution>,
    ) -> Result<(), CallError> {
        if was_stopped {
            return Err(CallError::Stopped);
        }
        let ran_out = failure.is_some_and(|failure| failure.gas_used > self.gas_left / 2);
        if ran_out && self.has_reduced_gas_cap(call) { Err(CallError::Crowded) } else { Ok(()) }
    }

    fn refusal_to_error(&self, call: &Transaction, refusal: InvalidTransaction) -> CallError {
        match refusal {
            InvalidTransaction::IntrinsicGasTooLow { .. } if self.has_reduced_gas_cap(call) => {
                CallError::Crowded
            }
            refusal => refusal.into(),
        }
    }

    /// Returns true if `call` gets less gas than usual, because the sender's pending transactions ran first
    /// and used part of the request's gas cap.
    fn has_reduced_gas_cap(&self, call: &Transaction) -> bool {
        self.gas_left < call.gas_limit.min(self.bounds.gas)
    }
}
