//! Runs calls and gas estimates as if in the next block: what a transaction would do if it were sent now.
//!
//! A call sees the next block's number, the time now, and the state after the caller's own waiting
//! transactions. These run first, by nonce. All of them share one limit of gas, memory and time with the
//! call. Before them the next block's other transactions may run, within that block's own limits.

use synod_types::block::transactions_root;
use synod_types::{Block, Commitment, Receipt, U256, UnixMillis, VerifiedTransaction};
use synod_vm::tracer::{Limited, NoTracer, Tracer};
use synod_vm::{Estimate, Execution, Host, Refusal, Status, Transaction, Vm};

use crate::call::{At, Below, Bounds, CallError, OnParent};
use crate::execution::contract::for_machine;
use crate::execution::{Draft, Parent, Proposal, Roots, execute, receipts_root, seal};
use crate::history::BlockHistory;
use crate::overrides::Question;
use crate::reader::Reader;
use crate::recent::Executed;
use crate::state::View;

/// The time of a question, and the caller's waiting transactions.
#[derive(Debug, Clone)]
pub struct Next {
    /// The time now. A block is never earlier than its parent.
    pub now: UnixMillis,
    /// The transactions that the next block would hold. They run before all else.
    pub block: Vec<VerifiedTransaction>,
    /// The caller's waiting transactions, by nonce. One that cannot run yet is left out, with all that follow
    /// it.
    pub waiting: Vec<VerifiedTransaction>,
    /// Whether contracts see the latest block's number, not the next one's. Ethereum's tools mean that by `latest`.
    pub as_latest: bool,
}

/// The VM for one question, and the gas that is left.
struct Run<'a> {
    vm: Vm,
    bounds: &'a Bounds<'a>,
    gas_left: u64,
}

impl<H: BlockHistory> Reader<H> {
    /// Executes a call as the next block would.
    ///
    /// # Errors
    /// [`CallError`]. A call that reverts or halts is an answer, not an error.
    pub fn call_next<'a>(
        &self,
        next: &Next,
        question: impl Into<Question<'a>>,
        bounds: &Bounds<'_>,
    ) -> Result<At<Execution>, CallError> {
        self.call_next_traced(next, question, NoTracer, bounds).map(|(execution, NoTracer)| execution)
    }

    /// As [`Self::call_next`], with a tracer. The waiting transactions are not traced.
    ///
    /// # Errors
    /// As [`Self::call_next`].
    pub fn call_next_traced<'a, T: Tracer>(
        &self,
        next: &Next,
        question: impl Into<Question<'a>>,
        tracer: T,
        bounds: &Bounds<'_>,
    ) -> Result<(At<Execution>, T), CallError> {
        let question = question.into();
        let answer = self.ask_next(next, bounds, |run, draft| run.call(draft, question, tracer))?;
        let (execution, tracer) = answer.answer;
        Ok((At { height: answer.height, block_hash: answer.block_hash, answer: execution }, tracer))
    }

    /// Finds the gas that a call needs in the next block.
    pub fn estimate_next<'a>(
        &self,
        next: &Next,
        question: impl Into<Question<'a>>,
        bounds: &Bounds<'_>,
    ) -> Result<At<Estimate>, CallError> {
        let question = question.into();
        self.ask_next(next, bounds, |run, draft| run.estimate(draft, question))
    }

    /// Shows the state after the transactions of `next`, and the next block's data. The answer names the tip.
    pub fn inspect_next<A>(
        &self,
        next: &Next,
        bounds: &Bounds<'_>,
        look: impl FnOnce(&dyn Host, &synod_vm::Block) -> A,
    ) -> Result<At<A>, CallError> {
        self.ask_next(next, bounds, |_, draft| Ok(look(&draft.host(), draft.environment())))
    }

    /// The next block as it would be with these transactions, and its receipts. Its state root is not computed: it has
    /// the tip's.
    pub fn next_block(
        &self,
        now: UnixMillis,
        transactions: Vec<VerifiedTransaction>,
    ) -> (Block, Vec<Receipt>) {
        self.on_tip(|head, parent| {
            let Commitment { proposer, fee_recipient, state_root: state, .. } = head.commitment;
            let proposal = Proposal { time: now.max(head.time()), proposer, fee_recipient, transactions };
            let outcome = execute(&mut Vm::new(), self.rules(), &head.view, parent, proposal);
            let transactions: Vec<_> = outcome.included.iter().map(|one| one.transaction().clone()).collect();
            let roots = Roots {
                transactions: transactions_root(&transactions),
                state,
                receipts: receipts_root(&outcome.receipts),
            };
            let (header, commitment) = seal(self.rules(), head.hash, &outcome, roots, head.header.bits);
            (Block { header, commitment, transactions }, outcome.receipts)
        })
    }

    fn ask_next<A>(
        &self,
        next: &Next,
        bounds: &Bounds<'_>,
        ask: impl FnOnce(&mut Run<'_>, &Draft<'_, View>) -> Result<A, CallError>,
    ) -> Result<At<A>, CallError> {
        self.on_tip(|head, parent| {
            let time = next.now.max(head.time());
            let mut draft = Draft::new(self.rules(), &head.view, parent, time, head.commitment.fee_recipient);
            let mut run = Run { vm: Vm::new(), bounds, gas_left: bounds.gas };
            draft.include(&mut run.vm, self.rules(), parent, &next.block);
            if next.as_latest {
                draft.number_as(head.height());
            }
            run.go_through(&next.waiting, &mut draft)?;
            let answer = ask(&mut run, &draft)?;
            Ok(At { height: head.height(), block_hash: head.hash, answer })
        })
    }

    fn on_tip<A>(&self, build: impl FnOnce(&Executed, &Parent<'_>) -> A) -> A {
        let (head, below) = self.with_recent(|recent| {
            let head = recent.head().clone();
            let below = Below::of(recent, head.height());
            (head, below)
        });
        let ancestors = OnParent { parent: &head, below: &below };
        build(&head, &Parent { hash: head.hash, height: head.height(), ancestors: &ancestors })
    }
}

impl Run<'_> {
    /// Runs the waiting transactions, as far as they can run now.
    fn go_through(
        &mut self,
        waiting: &[VerifiedTransaction],
        draft: &mut Draft<'_, View>,
    ) -> Result<(), CallError> {
        for one in waiting {
            let body = one.body();
            let sender = one.sender();
            let expected = draft.nonce(&sender);
            if body.nonce < expected {
                continue;
            }
            if body.nonce > expected {
                return Ok(());
            }
            let mut transaction = for_machine(&body, sender);
            // A transaction that waits for a lower base fee still comes before the call.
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
        question: Question<'_>,
        tracer: T,
    ) -> Result<(Execution, T), CallError> {
        let mut tracer = Limited::new(tracer, self.bounds.memory_bytes, self.bounds.is_time_up);
        let ran = question.on(&draft.host(), draft.environment(), |host, block| {
            self.vm.call_traced(host, block, question.call, self.gas_left, &mut tracer)
        });
        let execution = ran.map_err(|refusal| self.refused(question.call, refusal))?;
        let failure = Some(&execution).filter(|execution| execution.status != Status::Success);
        self.check(question.call, tracer.was_stopped(), failure)?;
        self.gas_left = self.gas_left.saturating_sub(execution.gas_used + execution.gas_refunded);
        Ok((execution, tracer.tracer))
    }

    fn estimate(&mut self, draft: &Draft<'_, View>, question: Question<'_>) -> Result<Estimate, CallError> {
        let mut tracer = Limited::new(NoTracer, self.bounds.memory_bytes, self.bounds.is_time_up);
        let found = question.on(&draft.host(), draft.environment(), |host, block| {
            self.vm.estimate_traced(host, block, question.call, self.gas_left, &mut tracer)
        });
        let estimate = found.map_err(|refusal| self.refused(question.call, refusal))?;
        let failure = if let Estimate::Fails(failure) = &estimate { Some(&**failure) } else { None };
        self.check(question.call, tracer.was_stopped(), failure)?;
        Ok(estimate)
    }

    /// The result of a stopped run does not count. Neither does a failure with less gas than the call asked
    /// for, if it used most of that gas: an inner call that runs out leaves its callers a little.
    fn check(
        &self,
        call: &Transaction,
        was_stopped: bool,
        failure: Option<&Execution>,
    ) -> Result<(), CallError> {
        if was_stopped {
            return Err(CallError::Stopped);
        }
        let ran_out = failure.is_some_and(|failure| failure.gas_used > self.gas_left / 2);
        if ran_out && self.is_short_of_gas(call) { Err(CallError::Crowded) } else { Ok(()) }
    }

    fn refused(&self, call: &Transaction, refusal: Refusal) -> CallError {
        match refusal {
            Refusal::IntrinsicGasTooLow { .. } if self.is_short_of_gas(call) => CallError::Crowded,
            refusal => refusal.into(),
        }
    }

    /// Whether the earlier transactions left less gas than the call may use.
    fn is_short_of_gas(&self, call: &Transaction) -> bool {
        self.gas_left < call.gas_limit.min(self.bounds.gas)
    }
}
