//! Defines the EVM rules that differ between hard forks. A [`Block`](crate::Block) names its fork, and
//! [`Fork::named`] returns the fork's rules.
//!
//! The set of precompiles is part of the fork, so a network's choice of fork also fixes that set (EVM-14).
//!
//! One interpreter runs all forks. The ledger decides which fork is in force, so the VM never reads a
//! network's genesis.

use crate::gas;
use crate::opcode::{self, Opcode};
use crate::precompile::{self, Precompile};
use alloy_primitives::{Address, U256};
pub use synod_types::ForkName;

/// The EVM rules and limits of one hard fork.
#[derive(Debug)]
pub struct Fork {
    /// The fork's name in Ethereum's official tests.
    pub name: &'static str,
    /// The fork's instruction table, indexed by opcode byte.
    pub opcodes: &'static [Option<Opcode>; 256],
    /// The maximum size of deployed code, in bytes (EIP-170).
    pub code_limit_bytes: usize,
    /// The maximum size of init code, in bytes (EIP-3860).
    pub init_code_limit_bytes: usize,
    /// The divisor that caps gas refunds: at most `gas_used / refund_quotient` is refunded (EIP-3529).
    pub refund_quotient: u64,
    /// The gas per calldata token in EIP-7623's minimum transaction cost, or 0 if the fork has no such
    /// minimum. A zero byte is one token, and any other byte is four.
    pub floor_per_token: u64,
    /// Whether an account can delegate to a contract's code (EIP-7702).
    pub has_delegation: bool,
    /// Ethereum's per-transaction gas cap (EIP-7825), as applied by the state tests. A Synod network sets its
    /// own cap.
    pub ethereum_gas_cap: Option<u64>,
    /// The maximum number of blobs per transaction (EIP-7594).
    pub blobs_per_transaction: usize,
    /// The `BLOB_BASE_FEE_UPDATE_FRACTION` of EIP-4844. A larger value makes the blob base fee change more
    /// slowly.
    pub blob_fee_update_fraction: U256,
    /// The precompiles at consecutive addresses. The entry at index `i` has the address `i + 1`.
    pub precompiles: &'static [Precompile],
    /// The precompiles outside the consecutive address range, with their addresses.
    pub other_precompiles: &'static [(Address, Precompile)],
}

/// The rules of the Cancun fork (March 2024).
pub const CANCUN: Fork = Fork {
    name: "Cancun",
    opcodes: &opcode::TABLE,
    code_limit_bytes: 24_576,
    init_code_limit_bytes: 49_152,
    refund_quotient: 5,
    floor_per_token: 0,
    has_delegation: false,
    ethereum_gas_cap: None,
    blobs_per_transaction: 6,
    blob_fee_update_fraction: U256::from_limbs([3_338_477, 0, 0, 0]),
    precompiles: &precompile::CANCUN,
    other_precompiles: &[],
};

/// The rules of the Osaka fork (December 2025), including the changes of Prague.
pub const OSAKA: Fork = Fork {
    name: "Osaka",
    opcodes: &opcode::OSAKA,
    floor_per_token: 10,
    has_delegation: true,
    ethereum_gas_cap: Some(1 << 24),
    blob_fee_update_fraction: U256::from_limbs([5_007_716, 0, 0, 0]),
    precompiles: &precompile::OSAKA,
    other_precompiles: &[precompile::P256_VERIFY],
    ..CANCUN
};

impl Fork {
    /// Returns the rules of the fork `name`.
    pub const fn named(name: ForkName) -> &'static Self {
        match name {
            ForkName::Cancun => &CANCUN,
            ForkName::Osaka => &OSAKA,
        }
    }

    /// Returns the maximum size of deployed code: `code_bytes` if the network configures a limit, and
    /// otherwise the fork's default.
    pub(crate) fn code_limit(&self, code_bytes: Option<u32>) -> usize {
        code_bytes.map_or(self.code_limit_bytes, |bytes| bytes as usize)
    }

    /// Returns the maximum size of init code, which is twice that of deployed code (EIP-3860).
    pub(crate) fn init_code_limit(&self, code_bytes: Option<u32>) -> usize {
        code_bytes.map_or(self.init_code_limit_bytes, |bytes| (bytes as usize).saturating_mul(2))
    }

    /// Returns the precompile at `address`, if there is one.
    #[inline]
    pub fn precompile(&self, address: &Address) -> Option<Precompile> {
        let other = || self.other_precompiles.iter().find(|(at, _)| at == address).map(|(_, found)| *found);
        precompile::at(self.precompiles, address).or_else(other)
    }

    /// Returns the minimum gas that a transaction with this calldata uses (EIP-7623). A zero byte counts as
    /// one token, and any other byte as four.
    pub fn data_floor(&self, data: &[u8]) -> u64 {
        let others = data.iter().filter(|&&byte| byte != 0).count() as u64;
        let tokens = (data.len() as u64).saturating_add(others.saturating_mul(3));
        tokens.saturating_mul(self.floor_per_token).saturating_add(gas::TRANSACTION)
    }

    /// Returns the delegation target if `code` is an EIP-7702 delegation designator and the fork supports
    /// delegation.
    #[inline]
    pub fn delegate(&self, code: &[u8]) -> Option<Address> {
        if !self.has_delegation {
            return None;
        }
        let address = code.strip_prefix(&DELEGATION_PREFIX)?;
        Address::try_from(address).ok()
    }
}

/// The prefix of an EIP-7702 delegation designator, which is followed by the target address.
pub(crate) const DELEGATION_PREFIX: [u8; 3] = [0xef, 1, 0];
