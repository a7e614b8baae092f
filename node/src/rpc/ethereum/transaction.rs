//! A transaction, as Ethereum's tools read it.

use alloy_primitives::{Address, B256, Bytes, U64, U128, U256};
use serde::Serialize;
use synod_types::ethereum::{EthereumKind, EthereumSignature};
use synod_types::transaction::{AccessListItem, Chain};
use synod_types::{Block, BlockHash, Height, Transaction, TransactionId};

/// The type of native transactions. Ethereum does not use this number.
const NATIVE_TYPE: u8 = 0x53;

/// A transaction's place in its block, and the price that it paid.
#[derive(Debug, Clone, Copy)]
pub(super) struct Place {
    pub(super) block: BlockHash,
    pub(super) height: Height,
    /// The block's time, in seconds since 1970.
    pub(super) seconds: u64,
    pub(super) index: u32,
    /// For a unit of gas, in wei.
    pub(super) price: u128,
}

/// The number of a transaction's type.
pub(super) fn type_of(transaction: &Transaction) -> U64 {
    match transaction {
        Transaction::Ethereum(signed) => U64::from(signed.request().kind.number()),
        _ => U64::from(NATIVE_TYPE),
    }
}

#[derive(Debug, Serialize)]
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
    #[serde(skip_serializing_if = "Option::is_none")]
    y_parity: Option<U64>,
    v: U64,
    r: U256,
    s: U256,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct AccessAnswer {
    address: Address,
    storage_keys: Vec<B256>,
}

impl TransactionAnswer {
    /// A transaction of a block.
    pub(super) fn in_block(block: &Block, index: u32, chain: Chain) -> Option<Self> {
        let transaction = block.transactions.get(index as usize)?;
        let (body, base_fee) = (transaction.body(), block.commitment.base_fee);
        let price = base_fee.saturating_add(body.max_tip).min(body.max_fee);
        let place = Place {
            block: block.hash(),
            height: block.height(),
            seconds: block.time().seconds(),
            index,
            price,
        };
        Some(Self::new(transaction, transaction.id(chain.genesis), Some(place), chain.id))
    }

    /// A transaction of a block, or without a place a pending one.
    pub(super) fn new(
        transaction: &Transaction,
        hash: TransactionId,
        place: Option<Place>,
        chain_id: u64,
    ) -> Self {
        let body = transaction.body();
        let signed = match transaction {
            Transaction::Ethereum(signed) => Some(signed),
            _ => None,
        };
        let kind = signed.map(|signed| signed.request().kind);
        let has_tip = kind.is_none_or(EthereumKind::has_tip);
        let access =
            |item: &AccessListItem| AccessAnswer { address: item.address, storage_keys: item.slots.clone() };
        let signature = signed.map(|signed| *signed.signature());
        let number = |half: B256| U256::from_be_bytes(half.0);
        Self {
            r#type: type_of(transaction),
            hash,
            block_hash: place.map(|place| place.block.0),
            block_number: place.map(|place| U64::from(place.height.0)),
            block_timestamp: place.map(|place| U64::from(place.seconds)),
            transaction_index: place.map(|place| U64::from(place.index)),
            from: transaction.sender(),
            to: body.to,
            nonce: U64::from(body.nonce),
            gas: U64::from(body.gas_limit.0),
            value: body.value,
            input: body.data.clone(),
            gas_price: U128::from(place.map_or(body.max_fee, |place| place.price)),
            max_fee_per_gas: has_tip.then_some(U128::from(body.max_fee)),
            max_priority_fee_per_gas: has_tip.then_some(U128::from(body.max_tip)),
            chain_id: Some(U64::from(chain_id)),
            access_list: (kind != Some(EthereumKind::Legacy))
                .then(|| body.access_list.iter().map(access).collect()),
            y_parity: signature
                .filter(|_| kind != Some(EthereumKind::Legacy))
                .map(|signature| U64::from(u8::from(signature.is_odd))),
            v: signature.map_or(U64::ZERO, |signature| v(kind, &signature, chain_id)),
            r: signature.map_or(U256::ZERO, |signature| number(signature.r)),
            s: signature.map_or(U256::ZERO, |signature| number(signature.s)),
        }
    }
}

/// The parity of the signature's point. Legacy transactions add the chain's id to it (EIP-155).
fn v(kind: Option<EthereumKind>, signature: &EthereumSignature, chain_id: u64) -> U64 {
    let parity = u64::from(signature.is_odd);
    U64::from(if kind == Some(EthereumKind::Legacy) { chain_id * 2 + 35 + parity } else { parity })
}
