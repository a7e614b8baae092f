//! Validates the values in a genesis document.

use alloy_primitives::U256;

use super::{CHAIN_ID_LIMIT, DEFAULT_CODE_BYTES, Genesis, GenesisError, MAX_CODE_BYTES};

/// The lowest per-transaction gas cap that a genesis may set. It ensures that a transaction that changes the
/// committee always fits under the cap.
const LEAST_TRANSACTION_GAS: u64 = 1_000_000;

impl Genesis {
    /// Checks that all genesis values are within the ranges that the rest of the system relies on.
    ///
    /// # Errors
    /// Fails with [`GenesisError::Value`] for the first invalid field.
    pub fn check(&self) -> Result<(), GenesisError> {
        let demand = |holds: bool, field: &'static str, problem: &str| {
            holds.ok_or_else(|| GenesisError::Value { field, problem: problem.to_owned() })
        };
        demand((1..CHAIN_ID_LIMIT).contains(&self.chain_id), "chain_id", "must be from 1 to 2^52 - 1")?;
        demand(self.supply() < U256::from(1) << 128, "alloc", "the sum must be below 2^128 wei")?;
        demand(
            self.time.seconds() < u64::from(u32::MAX),
            "time",
            "must be below 2^32 seconds, because headers have 32 bits for it",
        )?;
        demand(
            self.ethereum_transactions || !self.unprotected_transactions,
            "unprotected_transactions",
            "needs ethereum_transactions",
        )?;
        let code_limit_bytes = self.limits.code_limit_bytes();
        demand(
            (DEFAULT_CODE_BYTES..=MAX_CODE_BYTES).contains(&code_limit_bytes),
            "limits.code_bytes",
            "must be from 24576 to 65536",
        )?;
        self.contracts
            .iter()
            .try_for_each(|(address, contract)| contract.check(address, code_limit_bytes))?;
        self.consortium.check(self.ordering.has_committee(), self.testnet)?;
        self.check_fees(demand)?;
        self.check_members(demand)?;
        self.check_pow(demand)
    }

    fn check_members<F>(&self, demand: F) -> Result<(), GenesisError>
    where
        F: Fn(bool, &'static str, &str) -> Result<(), GenesisError>,
    {
        if !self.ordering.has_committee() {
            return demand(self.members.is_empty(), "members", "must be empty under proof of work");
        }
        demand(!self.members.is_empty(), "members", "a committee needs members")?;
        demand(self.members.len() <= 64, "members", "a committee has at most 64 members")?;
        for (index, member) in self.members.iter().enumerate() {
            let others = &self.members[..index];
            demand((1..=32).contains(&member.name.len()), "members.name", "must have 1 to 32 bytes")?;
            demand(
                others.iter().all(|other| other.name != member.name),
                "members.name",
                "two members have the same name",
            )?;
            demand(
                others.iter().all(|other| other.key != member.key),
                "members.key",
                "two members have the same key, so one voter would have two votes",
            )?;
        }
        Ok(())
    }

    fn check_fees<F>(&self, demand: F) -> Result<(), GenesisError>
    where
        F: Fn(bool, &'static str, &str) -> Result<(), GenesisError>,
    {
        let fees = &self.fees;
        let limits = &self.limits;
        demand(fees.base_fee_floor >= 1, "fees.base_fee_floor", "must be at least 1 wei")?;
        demand(
            fees.initial_base_fee >= fees.base_fee_floor,
            "fees.initial_base_fee",
            "must not be below fees.base_fee_floor",
        )?;
        demand(fees.target_gas_per_second >= 21_000, "fees.target_gas_per_second", "must be at least 21000")?;
        demand((1..=3_600_000).contains(&fees.period_ms), "fees.period_ms", "must be from 1 to 3600000")?;
        demand(
            (21_000..=1_000_000_000_000).contains(&limits.block_gas.0),
            "limits.block_gas",
            "must be from 21000 to 10^12",
        )?;
        demand(
            limits
                .transaction_gas
                .is_none_or(|gas| (LEAST_TRANSACTION_GAS..=limits.block_gas.0).contains(&gas.0)),
            "limits.transaction_gas",
            "must be from 1000000 to limits.block_gas",
        )?;
        demand(
            (1024..=4 * 1024 * 1024).contains(&limits.block_bytes),
            "limits.block_bytes",
            "must be from 1024 to 4194304",
        )?;
        demand(
            (1..=10_000).contains(&limits.block_transactions),
            "limits.block_transactions",
            "must be from 1 to 10000",
        )
    }

    fn check_pow<F>(&self, demand: F) -> Result<(), GenesisError>
    where
        F: Fn(bool, &'static str, &str) -> Result<(), GenesisError>,
    {
        let pow = &self.pow;
        demand(
            (1..=86_400).contains(&pow.spacing_seconds),
            "pow.spacing_seconds",
            "must be from 1 to 86400",
        )?;
        demand(
            (1..=31_536_000).contains(&pow.half_life_seconds),
            "pow.half_life_seconds",
            "must be from 1 second to a year",
        )?;
        demand(
            (1..=7_200).contains(&pow.future_limit_seconds),
            "pow.future_limit_seconds",
            "must be from 1 to 7200",
        )?;
        // Timestamps that go back and forth would let a miner have the same time forgiven again and again, which
        // raises the difficulty without a limit.
        demand(
            pow.monotonic_time || !pow.forgive_pauses,
            "pow.forgive_pauses",
            "requires pow.monotonic_time",
        )?;
        demand(pow.halving_interval >= 1, "pow.halving_interval", "must be at least 1")?;
        demand((1..=100_000).contains(&pow.settled_depth), "pow.settled_depth", "must be from 1 to 100000")?;
        demand(pow.reward < 1 << 120, "pow.reward", "must be below 2^120 wei")
    }
}
