//! Simulates calls and estimates gas in the context of the next block, to show what a transaction would do if
//! it were sent now.
//!
//! A call sees the next block's number, the current time, and the state after the caller's own pending
//! transactions. These transactions run first, in nonce order, and share the call's gas, memory and time
//! limits. Optionally, the other transactions expected in the next block run before them, within the block's
//! own limits.

use synod_types::block::transactions_root;
use synod_types::{Block, Commitment, Receipt, U256, UnixMillis, VerifiedTransaction};
use synod_vm::tracer::{Limited, NoTracer, Tracer};
use synod_vm::{Estimate, Execution, Host, Refusal, Status, Transaction};

use crate::block_log::BlockHistory;
use crate::call_at_block::{AncestorHashes, At, Bounds, CallError, OnParent};
use crate::execution::contract::to_vm_transaction;
use crate::execution::{Draft, Parent, Proposal, Roots, execute, receipts_root, seal};
use crate::overrides::CallQuery;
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
        self.with_head_as_parent(|head, parent| {
            let Commitment { proposer, fee_recipient, state_root: state, .. } = head.commitment;
            let proposal = Proposal { time: now.max(head.time()), proposer, fee_recipient, transactions };
            let empty = Proposal { transactions: Vec::new(), ..proposal };
            let mut vm = self.vms.take();
            let mut outcome = execute(&mut vm, self.rules(), &head.view, parent, proposal);
            if vm.was_stopped() {
                outcome = execute(&mut vm, self.rules(), &head.view, parent, empty);
            }
            let transactions: Vec<_> =
                outcome.included.iter().map(|included| included.transaction().clone()).collect();
            let roots = Roots {
                transactions: transactions_root(&transactions),
                state,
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
            let time = next.now.max(head.time());
            let empty_draft =
                || Draft::new(self.rules(), &head.view, parent, time, head.commitment.fee_recipient);
            let mut draft = empty_draft();
            let mut run = Run { vm: self.vms.take(), bounds, gas_left: bounds.gas };
            draft.include(&mut run.vm, self.rules(), parent, &next.block);
            if run.vm.was_stopped() {
                // Use an empty pending block, like `next_block`. An error would let one pending transaction
                // fail the calls of all other users.
                draft = empty_draft();
                run.vm.recycle(CODE_RELOADS);
            }
            if next.as_latest {
                draft.number_as(head.height());
            }
            run.execute_pending(&next.waiting, &mut draft)?;
            let answer = ask(&mut run, &draft)?;
            Ok(At { height: head.height(), block_hash: head.hash, answer })
        })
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
    /// Executes the sender's pending transactions in the simulated next block (`draft`). Stops at a nonce gap
    /// or an invalid transaction.
    fn execute_pending(
        &mut self,
        waiting: &[VerifiedTransaction],
        draft: &mut Draft<'_, View>,
    ) -> Result<(), CallError> {
        for pending in waiting {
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
            match self.call(draft, (&transaction).into(), NoTracer) {
                Ok((execution, NoTracer)) => draft.take_over(&execution),
                Err(CallError::Refused(_)) => return Ok(()),
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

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

    fn refusal_to_error(&self, call: &Transaction, refusal: Refusal) -> CallError {
        match refusal {
            Refusal::IntrinsicGasTooLow { .. } if self.has_reduced_gas_cap(call) => CallError::Crowded,
            refusal => refusal.into(),
        }
    }

    /// Returns true if `call` gets less gas than usual, because the sender's pending transactions ran first
    /// and used part of the request's gas cap.
    fn has_reduced_gas_cap(&self, call: &Transaction) -> bool {
        self.gas_left < call.gas_limit.min(self.bounds.gas)
    }
}
