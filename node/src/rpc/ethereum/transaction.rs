//! The JSON representation of a transaction in the Ethereum RPC.
//!
//! A native (ed25519) transaction has no representation that is both accurate and understood by all tools.
//! Its real type, 0x53, makes go-ethereum and alloy reject the whole block. A node can therefore be
//! configured to present it as type 2, whose fields have the same meaning, with an extra `native` field as a
//! marker. `v`, `r` and `s` stay 0, which both libraries treat as unsigned, so no tool recovers a wrong
//! sender.
//!
//! Regardless of that setting, `eth_getRawTransactionBy*` returns the byte 0x53 followed by the native
//! encoding.

use alloy_primitives::{Address, B256, Bytes, U64, U128, U256};
use serde::Serialize;
use synod_types::ethereum::{Authorization, EthereumKind};
use synod_types::transaction::{AccessListItem, Chain};
use synod_types::{Block, BlockHash, Height, Transaction, TransactionId, VerifiedTransaction};

use crate::rpc::backend::Backend;

/// The EIP-2718 type number of Synod's native (ed25519-signed) transactions. Ethereum does not use this
/// number.
const NATIVE_TYPE: u8 = 0x53;

/// A transaction's position in its block, and the gas price that it paid.
#[derive(Debug, Clone, Copy)]
pub(super) struct Inclusion {
    /// The block's hash, or `None` for the pending block.
    pub(super) block: Option<BlockHash>,
    pub(super) height: Height,
    /// The block's time, in seconds since 1970.
    pub(super) seconds: u64,
    pub(super) index: u32,
    /// The effective price per unit of gas, in wei.
    pub(super) price: u128,
}

/// The chain parameters and settings that determine how transactions are presented to Ethereum tools.
#[derive(Debug, Clone, Copy)]
pub struct Style {
    /// The chain's id and genesis hash, which a native transaction's form depends on.
    pub chain: Chain,
    /// True if native transactions are shown with type 2.
    pub native_as_type_2: bool,
}

impl Style {
    /// Returns a transaction that is in no block yet, as `eth_getTransactionByHash` shows it.
    pub fn pending(self, verified: &VerifiedTransaction) -> impl Serialize + use<> {
        TransactionAnswer::new(verified.transaction(), verified.id(), None, self)
    }

    pub(super) fn of(backend: &dyn Backend) -> Self {
        Self { chain: backend.chain(), native_as_type_2: backend.shows_native_as_type_2() }
    }

    /// Returns the EIP-2718 type number to report for a transaction.
    pub(super) fn type_of(self, transaction: &Transaction) -> U64 {
        U64::from(match transaction {
            Transaction::Ethereum(signed) => signed.request().kind.number(),
            _ if self.native_as_type_2 => EthereumKind::DynamicFee.number(),
            _ => NATIVE_TYPE,
        })
    }
}

/// Returns a transaction's raw bytes for the Ethereum RPC. A native (ed25519-signed) transaction is returned
/// in Synod's own encoding, prefixed with its EIP-2718 type byte.
pub fn raw(transaction: &Transaction) -> Bytes {
    match transaction {
        Transaction::Ethereum(signed) => signed.raw().clone(),
        native => [vec![NATIVE_TYPE], native.to_bytes()].concat().into(),
    }
}

#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct TransactionAnswer {
    r#type: U64,
    hash: TransactionId,
    block_hash: Option<B256>,
    block_number: Option<U64>,
    block_timestamp: Option<U64>,
    transaction_index: Option<U64>,
    from: Address,
    to: Option<Address>,
    nonce: U64,
    gas: U64,
    value: U256,
    input: Bytes,
    gas_price: U128,
    #[serde(skip_serializing_if = "Option::is_none")]
    max_fee_per_gas: Option<U128>,
    #[serde(skip_serializing_if = "Option::is_none")]
    max_priority_fee_per_gas: Option<U128>,
    #[serde(skip_serializing_if = "Option::is_none")]
    chain_id: Option<U64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    access_list: Option<Vec<AccessAnswer>>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    authorization_list: Vec<Authorization>,
    #[serde(skip_serializing_if = "Option::is_none")]
    y_parity: Option<U64>,
    v: U64,
    r: U256,
    s: U256,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    native: bool,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct AccessAnswer {
    pub(super) address: Address,
    pub(super) storage_keys: Vec<B256>,
}

impl TransactionAnswer {
    /// Returns a block's transaction at `index`, in the Ethereum RPC format. `hash` is the block's hash, or
    /// `None` for the pending block.
    pub(super) fn in_block(block: &Block, hash: Option<BlockHash>, index: u32, style: Style) -> Option<Self> {
        let transaction = block.transactions.get(index as usize)?;
        let price = synod_vm::gas::price_of(&transaction.body(), block.commitment.base_fee);
        let inclusion =
            Inclusion { block: hash, height: block.height(), seconds: block.time().seconds(), index, price };
        Some(Self::new(transaction, transaction.id(style.chain.genesis), Some(inclusion), style))
    }

    /// Converts a transaction to its RPC form. `inclusion` is `None` for a transaction in the mempool.
    pub(super) fn new(
        transaction: &Transaction,
        hash: TransactionId,
        inclusion: Option<Inclusion>,
        style: Style,
    ) -> Self {
        let body = transaction.body();
        let access =
            |item: &AccessListItem| AccessAnswer { address: item.address, storage_keys: item.slots.clone() };
        let unsigned = Self {
            r#type: style.type_of(transaction),
            from: transaction.sender(),
            to: body.to,
            nonce: U64::from(body.nonce),
            gas: U64::from(body.gas_limit.0),
            value: body.value,
            input: body.data.clone(),
            gas_price: U128::from(inclusion.map_or(body.max_fee, |inclusion| inclusion.price)),
            max_fee_per_gas: Some(U128::from(body.max_fee)),
            max_priority_fee_per_gas: Some(U128::from(body.max_tip)),
            chain_id: Some(U64::from(style.chain.id)),
            access_list: Some(body.access_list.iter().map(access).collect()),
            authorization_list: body.authorizations.to_vec(),
            ..Self::with_inclusion(hash, inclusion)
        };
        let Transaction::Ethereum(signed) = transaction else {
            let y_parity = style.native_as_type_2.then_some(U64::ZERO);
            return Self { native: style.native_as_type_2, y_parity, ..unsigned };
        };
        let request = signed.request();
        let signature = signed.signature();
        let has_tip = request.kind.has_tip();
        let is_typed = request.kind != EthereumKind::Legacy;
        let parity = u64::from(signature.is_odd);
        // A legacy transaction has the chain's id in its `v` (EIP-155), if it names one.
        let v = if is_typed { parity } else { request.chain_id.map_or(27, |id| id * 2 + 35) + parity };
        Self {
            max_fee_per_gas: if has_tip { unsigned.max_fee_per_gas } else { None },
            max_priority_fee_per_gas: if has_tip { unsigned.max_priority_fee_per_gas } else { None },
            chain_id: request.chain_id.map(U64::from),
            access_list: if is_typed { unsigned.access_list } else { None },
            y_parity: is_typed.then_some(U64::from(parity)),
            v: U64::from(v),
            r: signature.r.into(),
            s: signature.s.into(),
            ..unsigned
        }
    }

    /// Converts a call in a simulated block into an unsigned transaction object.
    pub(super) fn simulated(
        call: &synod_vm::Transaction,
        hash: B256,
        inclusion: Inclusion,
        chain_id: u64,
    ) -> Self {
        let kind =
            if call.authorizations.is_some() { EthereumKind::SetCode } else { EthereumKind::DynamicFee };
        let access = |(address, slots): &(Address, Vec<U256>)| AccessAnswer {
            address: *address,
            storage_keys: slots.iter().map(|slot| (*slot).into()).collect(),
        };
        Self {
            r#type: U64::from(kind.number()),
            from: call.sender,
            to: call.to,
            nonce: U64::from(call.nonce),
            gas: U64::from(call.gas_limit),
            value: call.value,
            input: call.data.clone(),
            gas_price: U128::from(inclusion.price),
            max_fee_per_gas: Some(call.max_fee_per_gas.saturating_to()),
            max_priority_fee_per_gas: Some(call.max_tip_per_gas.saturating_to()),
            chain_id: Some(U64::from(chain_id)),
            access_list: Some(call.access_list.iter().map(access).collect()),
            authorization_list: call.authorizations.clone().unwrap_or_default(),
            y_parity: Some(U64::ZERO),
            ..Self::with_inclusion(TransactionId(hash), Some(inclusion))
        }
    }

    /// Creates a transaction object with only the hash and the block position filled in.
    fn with_inclusion(hash: TransactionId, inclusion: Option<Inclusion>) -> Self {
        Self {
            hash,
            block_hash: inclusion.and_then(|inclusion| inclusion.block).map(|block| block.0),
            block_number: inclusion.map(|inclusion| U64::from(inclusion.height.0)),
            block_timestamp: inclusion.map(|inclusion| U64::from(inclusion.seconds)),
            transaction_index: inclusion.map(|inclusion| U64::from(inclusion.index)),
            ..Self::default()
        }
    }
}
