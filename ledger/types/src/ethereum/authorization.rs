//! Defines EIP-7702 authorizations, with which an account delegates its code to another address.
//!
//! An invalid authorization is skipped, and does not invalidate its transaction. Its fields are therefore
//! kept exactly as signed, even if they are out of range.

use alloy_primitives::{Address, B256, U8, U64, U256, keccak256};
use alloy_rlp::Encodable;
use serde::{Deserialize, Serialize};

use super::request::{append_list, strip_leading_zeros};
use super::{EthereumKey, EthereumSignature};

/// The prefix byte of the signed message in an EIP-7702 authorization.
const MAGIC: u8 = 5;

/// A signed EIP-7702 authorization. Its JSON form matches that of Ethereum tools.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "Json", into = "Json")]
pub struct Authorization {
    /// The id of the chain on which the authorization is valid, or 0 for all chains.
    pub chain_id: U256,
    /// The address whose code the signer delegates to. The zero address clears the delegation.
    pub address: Address,
    /// The signer's nonce when the authorization is applied.
    pub nonce: u64,
    /// The signature's recovery id, which is 0 or 1 if the signature is valid.
    pub y_parity: u8,
    /// The `r` value of the ECDSA signature.
    pub r: U256,
    /// The `s` value of the ECDSA signature.
    pub s: U256,
}

impl Authorization {
    /// Signs an authorization.
    pub fn signed(chain_id: u64, address: Address, nonce: u64, key: &EthereumKey) -> Self {
        let chain_id = U256::from(chain_id);
        let unsigned = Self { chain_id, address, nonce, y_parity: 0, r: U256::ZERO, s: U256::ZERO };
        let EthereumSignature { r, s, is_odd } = key.sign(&unsigned.signing_hash());
        Self { y_parity: u8::from(is_odd), r: r.into(), s: s.into(), ..unsigned }
    }

    /// Recovers the account that signed the authorization. Returns `None` if the signature is invalid or has
    /// a high `s` value (EIP-2).
    pub fn authority(&self) -> Option<Address> {
        let is_odd = bool::try_from(self.y_parity).ok()?;
        EthereumSignature::new(self.r.into(), self.s.into(), is_odd)?.recover(&self.signing_hash())
    }

    fn signing_hash(&self) -> B256 {
        let mut bytes = vec![MAGIC];
        append_list(&self.encode_fields(), &mut bytes);
        keccak256(bytes)
    }

    /// Appends the authorization's RLP encoding to `out`.
    pub(super) fn encode(&self, out: &mut Vec<u8>) {
        let mut fields = self.encode_fields();
        self.y_parity.encode(&mut fields);
        strip_leading_zeros(&self.r.to_be_bytes::<32>()).encode(&mut fields);
        strip_leading_zeros(&self.s.to_be_bytes::<32>()).encode(&mut fields);
        append_list(&fields, out);
    }

    fn encode_fields(&self) -> Vec<u8> {
        let mut fields = Vec::with_capacity(132);
        strip_leading_zeros(&self.chain_id.to_be_bytes::<32>()).encode(&mut fields);
        self.address.as_slice().encode(&mut fields);
        self.nonce.encode(&mut fields);
        fields
    }
}

/// The JSON form of an EIP-7702 authorization, with hex numbers. The signature fields are optional, because
/// Ethereum tools omit them when they estimate gas. `v` is accepted as another name for `yParity`.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Json {
    chain_id: U256,
    address: Address,
    nonce: U64,
    #[serde(default)]
    y_parity: Option<U8>,
    #[serde(default, skip_serializing)]
    v: Option<U8>,
    #[serde(default)]
    r: U256,
    #[serde(default)]
    s: U256,
}

impl From<Json> for Authorization {
    fn from(Json { chain_id, address, nonce, y_parity, v, r, s }: Json) -> Self {
        Self { chain_id, address, nonce: nonce.to(), y_parity: y_parity.or(v).unwrap_or_default().to(), r, s }
    }
}

impl From<Authorization> for Json {
    fn from(Authorization { chain_id, address, nonce, y_parity, r, s }: Authorization) -> Self {
        let nonce = U64::from(nonce);
        let y_parity = Some(U8::from(y_parity));
        Self { chain_id, address, nonce, y_parity, v: None, r, s }
    }
}
