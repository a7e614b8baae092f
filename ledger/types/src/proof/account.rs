//! A proof of an account that anyone can check offline, given a header that they trust.

use crate::codec::fixed;
use crate::{Address, B256, BlockHash, Commitment, Header, U256};
use serde::{Deserialize, Serialize};

use super::path::{Proof, ProofError};
use crate::hash::sha256;

/// An account. An empty one (no nonce, no balance, no code) is the same as an absent one (EIP-161).
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Account {
    /// How many transactions it has sent.
    pub nonce: u64,
    /// The balance that it can spend, in wei.
    #[serde(with = "fixed")]
    pub balance: U256,
    /// The hash of its code. It is boxed, because nearly all accounts have none.
    #[serde(with = "boxed")]
    pub code_hash: Option<Box<B256>>,
}

impl Account {
    /// An account that has only received money.
    #[inline]
    pub fn funded(balance: U256) -> Self {
        Self { nonce: 0, balance, code_hash: None }
    }

    /// Whether this account is the same as an absent one.
    #[inline]
    pub fn is_empty(&self) -> bool {
        self.nonce == 0 && self.balance.is_zero() && self.code_hash.is_none()
    }

    /// Whether it is a contract.
    #[inline]
    pub fn has_code(&self) -> bool {
        self.code_hash.is_some()
    }

    /// The bytes that the state tree commits to: nonce, balance, code hash (zeros without code).
    #[inline]
    pub fn to_leaf_bytes(&self) -> [u8; 72] {
        let mut bytes = [0; 72];
        bytes[..8].copy_from_slice(&self.nonce.to_be_bytes());
        bytes[8..40].copy_from_slice(&self.balance.to_be_bytes::<32>());
        if let Some(code_hash) = &self.code_hash {
            bytes[40..].copy_from_slice(code_hash.as_slice());
        }
        bytes
    }
}

/// An account, proved by a block's state root.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AccountProof {
    /// The block's header. The checker must make sure that it is on the chain: by its work, by a certificate,
    /// or by its hash from a trusted source.
    pub header: Header,
    /// The header's commitment.
    pub commitment: Commitment,
    /// The account's address.
    #[serde(with = "fixed")]
    pub address: Address,
    /// The account. An absent account is the empty one.
    pub account: Account,
    /// The path in the state tree.
    pub proof: Proof,
}

/// Why a proof is refused.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum AccountProofError {
    /// The commitment is not the header's.
    #[error("the commitment does not match the header")]
    Commitment,
    /// The path is wrong.
    #[error(transparent)]
    Walk(#[from] ProofError),
    /// The path proves another value.
    #[error("the state root has another value for this account")]
    OtherValue,
}

impl AccountProof {
    /// Checks the proof. Returns the hash of the block whose state holds this account.
    pub fn verify(&self) -> Result<BlockHash, AccountProofError> {
        if self.commitment.digest() != self.header.commitment {
            return Err(AccountProofError::Commitment);
        }
        let key = account_key(&self.address);
        let proven = self.proof.verify(&self.commitment.state_root, &key)?;
        if proven != account_value(&self.account) {
            return Err(AccountProofError::OtherValue);
        }
        Ok(self.header.hash())
    }
}

#[doc(hidden)]
pub const ACCOUNT_TAG: &[u8] = b"synod/state/account/v1";

/// An account's key.
pub fn account_key(address: &Address) -> B256 {
    sha256(&[ACCOUNT_TAG, address.as_slice()])
}

/// The hash of an account's value, or `None` for the empty account, which has no leaf.
pub fn account_value(account: &Account) -> Option<B256> {
    (!account.is_empty()).then(|| sha256(&[&account.to_leaf_bytes()]))
}

/// Encodes `Option<Box<B256>>` like `Option<B256>`.
mod boxed {
    use crate::B256;
    use crate::codec::fixed::option;
    use serde::{Deserializer, Serializer};

    #[expect(clippy::ref_option, reason = "serde's signature")]
    pub(super) fn serialize<S: Serializer>(
        value: &Option<Box<B256>>,
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        option::serialize(&value.as_deref().copied(), serializer)
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<Option<Box<B256>>, D::Error> {
        Ok(option::deserialize::<B256, D>(deserializer)?.map(Box::new))
    }
}
