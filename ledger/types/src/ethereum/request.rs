//! Defines the unsigned content of an Ethereum transaction, and its RLP encodings for signing and for
//! submission.

use alloy_primitives::{Address, B256, Bytes, U256, keccak256};
use alloy_rlp::{Encodable, Header};

use super::{Authorization, EthereumKey, EthereumSignature, EthereumTransaction};
use crate::number::Gas;
use crate::transaction::{AccessListItem, Body};

/// The types of Ethereum transactions that the ledger accepts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EthereumKind {
    /// Type 0, with a single gas price. The chain id is part of the signature (EIP-155).
    Legacy,
    /// Type 1, with a single gas price and an access list (EIP-2930).
    AccessList,
    /// Type 2, with a maximum fee, a tip and an access list (EIP-1559).
    DynamicFee,
    /// Type 4, a dynamic-fee transaction with authorizations that set accounts' code (EIP-7702).
    SetCode,
}

impl EthereumKind {
    /// Returns the EIP-2718 type number, which is the first byte of every non-legacy transaction.
    pub fn number(self) -> u8 {
        match self {
            Self::Legacy => 0,
            Self::AccessList => 1,
            Self::DynamicFee => 2,
            Self::SetCode => 4,
        }
    }

    /// Returns true if this type has a separate tip and maximum fee, instead of a single gas price.
    pub fn has_tip(self) -> bool {
        matches!(self, Self::DynamicFee | Self::SetCode)
    }
}

/// An Ethereum transaction without its signature.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EthereumRequest {
    /// The transaction type.
    pub kind: EthereumKind,
    /// The id of the target chain, or `None` for a legacy transaction from before EIP-155.
    pub chain_id: Option<u64>,
    /// The number of the sender's earlier transactions.
    pub nonce: u64,
    /// The maximum tip (priority fee), in wei per gas. For types without [a tip](EthereumKind::has_tip), this
    /// field and [`Self::max_fee`] both hold the gas price.
    pub max_tip: u128,
    /// The maximum total fee, in wei per gas, including the tip.
    pub max_fee: u128,
    /// The maximum gas that the transaction may use.
    pub gas_limit: Gas,
    /// The recipient; `None` creates a contract.
    pub to: Option<Address>,
    /// The amount to transfer, in wei.
    pub value: U256,
    /// The input of a call, or the code that creates a contract.
    pub data: Bytes,
    /// The EIP-2930 access list, which is empty for legacy transactions.
    pub access_list: Vec<AccessListItem>,
    /// The EIP-7702 authorizations. The list is non-empty for [`EthereumKind::SetCode`], and empty for other
    /// types.
    pub authorizations: Vec<Authorization>,
}

impl EthereumRequest {
    /// Returns the fields that native and Ethereum transactions have in common.
    #[inline]
    pub fn body(&self) -> Body<'_> {
        Body {
            nonce: self.nonce,
            max_fee: self.max_fee,
            max_tip: self.max_tip,
            gas_limit: self.gas_limit,
            to: self.to,
            value: self.value,
            data: &self.data,
            access_list: &self.access_list,
            authorizations: &self.authorizations,
            valid_until: None,
        }
    }

    /// Signs the transaction with `key`.
    pub fn sign(self, key: &EthereumKey) -> EthereumTransaction {
        let signature = key.sign(&self.signing_hash());
        let raw = self.encode_signed(&signature).into();
        EthereumTransaction { sender: key.address(), is_recovered: true, raw, request: self, signature }
    }

    /// Returns the hash that the sender signs.
    pub fn signing_hash(&self) -> B256 {
        let mut fields = self.encode_fields();
        if let (EthereumKind::Legacy, Some(chain_id)) = (self.kind, self.chain_id) {
            chain_id.encode(&mut fields);
            0_u64.encode(&mut fields);
            0_u64.encode(&mut fields);
        }
        keccak256(self.envelope(&fields))
    }

    /// Returns the raw encoding of the transaction with `signature`.
    #[doc(hidden)]
    pub fn encode_signed(&self, signature: &EthereumSignature) -> Vec<u8> {
        let mut fields = self.encode_fields();
        let parity = u64::from(signature.is_odd);
        let v = match (self.kind, self.chain_id) {
            (EthereumKind::Legacy, Some(chain_id)) => u128::from(chain_id) * 2 + 35 + u128::from(parity),
            (EthereumKind::Legacy, None) => 27 + u128::from(parity),
            _ => u128::from(parity),
        };
        v.encode(&mut fields);
        strip_leading_zeros(signature.r.as_slice()).encode(&mut fields);
        strip_leading_zeros(signature.s.as_slice()).encode(&mut fields);
        self.envelope(&fields)
    }

    /// Returns the RLP encoding of all fields except the signature, in the order that the transaction's type
    /// defines.
    fn encode_fields(&self) -> Vec<u8> {
        let mut out = Vec::with_capacity(192 + self.data.len());
        if self.kind != EthereumKind::Legacy {
            self.chain_id.unwrap_or_default().encode(&mut out);
        }
        self.nonce.encode(&mut out);
        if self.kind.has_tip() {
            self.max_tip.encode(&mut out);
        }
        self.max_fee.encode(&mut out);
        self.gas_limit.0.encode(&mut out);
        self.to.as_ref().map_or(&[][..], |to| to.as_slice()).encode(&mut out);
        strip_leading_zeros(&self.value.to_be_bytes::<32>()).encode(&mut out);
        self.data[..].encode(&mut out);
        if self.kind != EthereumKind::Legacy {
            self.encode_access_list(&mut out);
        }
        if self.kind == EthereumKind::SetCode {
            let mut items = Vec::new();
            self.authorizations.iter().for_each(|authorization| authorization.encode(&mut items));
            append_list(&items, &mut out);
        }
        out
    }

    fn encode_access_list(&self, out: &mut Vec<u8>) {
        let mut items = Vec::new();
        for item in &self.access_list {
            let mut slots = Vec::with_capacity(33 * item.slots.len());
            let mut fields = Vec::new();
            item.slots.iter().for_each(|slot| slot.as_slice().encode(&mut slots));
            item.address.as_slice().encode(&mut fields);
            append_list(&slots, &mut fields);
            append_list(&fields, &mut items);
        }
        append_list(&items, out);
    }

    /// Wraps encoded fields in an RLP list, preceded by the type byte unless this is a legacy transaction.
    fn envelope(&self, fields: &[u8]) -> Vec<u8> {
        let mut out = Vec::with_capacity(fields.len() + 8);
        if self.kind != EthereumKind::Legacy {
            out.push(self.kind.number());
        }
        append_list(fields, &mut out);
        out
    }
}

pub(super) fn append_list(payload: &[u8], out: &mut Vec<u8>) {
    Header { list: true, payload_length: payload.len() }.encode(out);
    out.extend_from_slice(payload);
}

/// Strips the leading zeros from a big-endian integer, as RLP requires.
pub(super) fn strip_leading_zeros(bytes: &[u8]) -> &[u8] {
    &bytes[bytes.iter().take_while(|byte| **byte == 0).count()..]
}
