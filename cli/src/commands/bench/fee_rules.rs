//! Tells the reader of `bench transfers` how the benchmark's chain rules differ from the default rules.

use std::fmt;

use serde::Serialize;
use synod_testnet::plan::ROOMY_GAS;
use synod_types::genesis::{Fees, Limits};

/// The gas rules of a network that the benchmark starts, and their defaults.
#[derive(Serialize)]
pub(super) struct FeeRules {
    target_gas_per_second: u64,
    block_gas: u64,
    default_target_gas_per_second: u64,
    default_block_gas: u64,
    /// The rate of coin transfers above which the base fee rises under the default rules.
    default_transfers_per_second: u64,
    /// The flags of `synod init` that give a new network the benchmark's rules.
    init_flags: String,
}

impl FeeRules {
    pub(super) fn raised() -> Self {
        let default_target = Fees::default().target_gas_per_second;
        let init_flags = [format!("--target-gas-per-second {ROOMY_GAS}"), format!("--block-gas {ROOMY_GAS}")];
        Self {
            target_gas_per_second: ROOMY_GAS,
            block_gas: ROOMY_GAS,
            default_target_gas_per_second: default_target,
            default_block_gas: Limits::default().block_gas.0,
            default_transfers_per_second: default_target / synod_vm::gas::TRANSACTION,
            init_flags: init_flags.join(" "),
        }
    }
}

impl fmt::Display for FeeRules {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(
            formatter,
            "this benchmark raises the fee target to {} times its default, and the block gas to {} times",
            self.target_gas_per_second / self.default_target_gas_per_second,
            self.block_gas / self.default_block_gas
        )?;
        writeln!(
            formatter,
            "  under the default rules, the base fee rises above {} coin transfers a second",
            self.default_transfers_per_second
        )?;
        writeln!(formatter, "  for a network that needs more, add to `synod init`: {}", self.init_flags)?;
        write!(
            formatter,
            "  with that block gas, a hostile block can take over a minute: see \
             \"Worst-case block time\" in docs/sizing.md"
        )
    }
}
