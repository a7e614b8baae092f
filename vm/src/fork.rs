//! The rules that differ between forks. A [`Block`](crate::Block) names its fork, and [`Fork::named`] gives the rules.
//!
//! The fork includes the set of precompiled contracts, so a network's genesis fixes that set too (EVM-14).

use crate::gas;
use crate::opcode::{self, Opcode};
use crate::precompile::{self, Precompile};
use alloy_primitives::{Address, U256};
pub use synod_types::ForkName;

/// The rules that differ between forks.
#[derive(Debug)]
pub struct Fork {
    /// The name in the official tests.
    pub name: &'static str,
    /// The instructions by opcode byte.
    pub opcodes: &'static [Option<Opcode>; 256],
    /// The longest contract code, in bytes (EIP-170).
    pub code_limit_bytes: usize,
    /// The longest init code, in bytes (EIP-3860).
    pub init_code_limit_bytes: usize,
    /// The refund is at most the used gas divided by this (EIP-3529).
    pub refund_quotient: u64,
    /// The least gas for a token of a transaction's data (EIP-7623); 0 without such a floor.
    pub floor_per_token: u64,
    /// Whether an account can delegate to a contract's code (EIP-7702).
    pub has_delegation: bool,
    /// Ethereum's cap on a transaction's gas (EIP-7825). The state tests apply it. A network has its own.
    pub ethereum_gas_cap: Option<u64>,
    /// The most blobs in a block (EIP-4844).
    pub blobs_per_block: usize,
    /// The most blobs in a transaction (EIP-7594).
    pub blobs_per_transaction: usize,
    /// How slowly the blob base fee changes (EIP-4844, `BLOB_BASE_FEE_UPDATE_FRACTION`).
    pub blob_fee_update_fraction: U256,
    /// The precompiled contracts from address 1 on. The one at index `i` has address `i + 1`.
    pub precompiles: &'static [Precompile],
    /// Those at other addresses.
    pub other_precompiles: &'static [(Address, Precompile)],
}

/// The fork of a genesis that names none.
#[deprecated(note = "a network names its fork: use `Fork::named`")]
pub const FORK: Fork = CANCUN;

/// Cancun, March 2024.
pub const CANCUN: Fork = Fork {
    name: "Cancun",
    opcodes: &opcode::TABLE,
    code_limit_bytes: 24_576,
    init_code_limit_bytes: 49_152,
    refund_quotient: 5,
    floor_per_token: 0,
    has_delegation: false,
    ethereum_gas_cap: None,
    blobs_per_block: 6,
    blobs_per_transaction: 6,
    blob_fee_update_fraction: U256::from_limbs([3_338_477, 0, 0, 0]),
    precompiles: &precompile::CANCUN,
    other_precompiles: &[],
};

/// Osaka, December 2025, with the changes of Prague.
pub const OSAKA: Fork = Fork {
    name: "Osaka",
    opcodes: &opcode::OSAKA,
    floor_per_token: 10,
    has_delegation: true,
    ethereum_gas_cap: Some(1 << 24),
    blobs_per_block: 9,
    blob_fee_update_fraction: U256::from_limbs([5_007_716, 0, 0, 0]),
    precompiles: &precompile::OSAKA,
    other_precompiles: &[precompile::P256_VERIFY],
    ..CANCUN
};

impl Fork {
    /// The rules of a fork.
    pub const fn named(name: ForkName) -> &'static Self {
        match name {
            ForkName::Cancun => &CANCUN,
            ForkName::Osaka => &OSAKA,
        }
    }

    /// The precompiled contract at an address.
    #[inline]
    pub fn precompile(&self, address: &Address) -> Option<Precompile> {
        let other = || self.other_precompiles.iter().find(|(at, _)| at == address).map(|(_, found)| *found);
        precompile::at(self.precompiles, address).or_else(other)
    }

    /// The least gas that a transaction with this data uses (EIP-7623). A zero byte is one token, any other four.
    pub fn data_floor(&self, data: &[u8]) -> u64 {
        let others = data.iter().filter(|&&byte| byte != 0).count() as u64;
        let tokens = (data.len() as u64).saturating_add(others.saturating_mul(3));
        tokens.saturating_mul(self.floor_per_token).saturating_add(gas::TRANSACTION)
    }

    /// The account whose code runs in place of `code`, if `code` is a delegation (EIP-7702).
    #[inline]
    pub fn delegate(&self, code: &[u8]) -> Option<Address> {
        let address = code.strip_prefix(&DELEGATION_PREFIX).filter(|_| self.has_delegation)?;
        Address::try_from(address).ok()
    }
}

/// The code of an account that delegates is these bytes and an address.
pub(crate) const DELEGATION_PREFIX: [u8; 3] = [0xef, 1, 0];
