//! Simulates transactions under a gas cap, for `eth_call` and gas estimation.

use super::validate::Rules;
use super::{Block, Execution, InvalidTransaction, Transaction, Vm, intrinsic_gas};
use crate::gas;
use crate::host::Host;
use crate::machine::Status;
use crate::tracer::{NoTracer, Tracer};

/// The result of gas estimation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Estimate {
    /// The lowest gas limit with which the transaction succeeds, overestimated by at most one 64th.
    Gas(u64),
    /// The transaction fails even with the maximum gas limit. The value is the result of that execution.
    Fails(Box<Execution>),
}

impl Vm {
    /// Executes a transaction as `eth_call` does, with at most `gas_cap` gas. Any nonce and sender are
    /// allowed. If the maximum fee is zero, gas is free and `GASPRICE` returns the base fee.
    ///
    /// # Errors
    ///
    /// Fails with an [`InvalidTransaction`] if, for example, the sender cannot pay or the cap is below the intrinsic gas.
    pub fn call(
        &mut self,
        host: &dyn Host,
        block: &Block,
        transaction: &Transaction,
        gas_cap: u64,
    ) -> Result<Execution, InvalidTransaction> {
        self.call_traced(host, block, transaction, gas_cap, &mut NoTracer)
    }

    /// Simulates a transaction like [`Self::call`], and reports its execution to `tracer`.
    ///
    /// # Errors
    ///
    /// Fails in the same cases as [`Self::call`].
    pub fn call_traced<T: Tracer>(
        &mut self,
        host: &dyn Host,
        block: &Block,
        transaction: &Transaction,
        gas_cap: u64,
        tracer: &mut T,
    ) -> Result<Execution, InvalidTransaction> {
        let gas_limit = transaction.gas_limit.min(gas_cap);
        let capped = Transaction { gas_limit, ..transaction.clone() };
        self.execute_with_rules(Rules::Simulation, host, block, &capped, tracer)
    }

    /// Estimates the gas limit that a transaction needs to succeed, up to `gas_cap` and the block's
    /// per-transaction cap.
    ///
    /// The transaction is run with several limits. The first run uses the whole cap. The second uses exactly
    /// the gas that the first run spent, which suffices if there are no nested calls. The third adds the
    /// 2,300 gas call stipend, and the 1/64 of its gas that a caller must keep back (EIP-150). A binary
    /// search then narrows the remaining range.
    ///
    /// # Errors
    /// Fails in the same cases as [`Self::call`].
    pub fn estimate(
        &mut self,
        host: &dyn Host,
        block: &Block,
        transaction: &Transaction,
        gas_cap: u64,
    ) -> Result<Estimate, InvalidTransaction> {
        self.estimate_traced(host, block, transaction, gas_cap, &mut NoTracer)
    }

    /// Estimates gas like [`Self::estimate`], and reports every attempt to `tracer`.
    ///
    /// # Errors
    ///
    /// Fails in the same cases as [`Self::call`].
    pub fn estimate_traced<T: Tracer>(
        &mut self,
        host: &dyn Host,
        block: &Block,
        transaction: &Transaction,
        gas_cap: u64,
        tracer: &mut T,
    ) -> Result<Estimate, InvalidTransaction> {
        let mut attempt = transaction.clone();
        attempt.gas_limit =
            transaction.gas_limit.min(gas_cap).min(block.transaction_gas_cap.unwrap_or(u64::MAX));
        let whole = self.execute_with_rules(Rules::Simulation, host, block, &attempt, tracer)?;
        if whole.status != Status::Success {
            return Ok(Estimate::Fails(Box::new(whole)));
        }
        let mut enough = attempt.gas_limit;
        let spent = whole.gas_used + whole.gas_refunded;
        // The transaction cannot succeed with less than its intrinsic gas, or than the gas that it used after
        // refunds.
        let mut too_little = whole.gas_used.max(intrinsic_gas(transaction)).saturating_sub(1);
        let with_reserves = spent.saturating_add(gas::CALL_STIPEND).saturating_mul(64) / 63;
        let mut guesses = [spent, with_reserves].into_iter();
        loop {
            let is_open = |guess: &u64| (too_little + 1..enough).contains(guess);
            let range = enough - too_little;
            let middle = || (range > (enough / 64).max(1)).then_some(too_little + range / 2);
            let Some(guess) = guesses.find(is_open).or_else(middle) else { return Ok(Estimate::Gas(enough)) };
            attempt.gas_limit = guess;
            match self.execute_with_rules(Rules::Simulation, host, block, &attempt, tracer) {
                Ok(run) if run.status == Status::Success => enough = guess,
                _ => too_little = guess,
            }
        }
    }
}
