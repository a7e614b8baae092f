//! Defines accounts, and Merkle proofs of accounts that anyone can verify offline against a trusted header.

use crate::codec::fixed;
use crate::{Address, B256, BlockHash, Commitment, Header, U256};
use serde::{Deserialize, Serialize};

use super::path::{Proof, ProofError};
use crate::hash::sha256;

/// The state of an account. An account with zero nonce, zero balance and no code is treated as nonexistent
/// (EIP-161).
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Account {
    /// The account's nonce, which is the sequence number of its next transaction.
    pub nonce: u64,
    /// The account's spendable balance, in wei.
    #[serde(with = "fixed")]
    pub balance: U256,
    /// The hash of the account's code, if any. The hash is boxed to save memory, because nearly all accounts
    /// have no code.
    #[serde(with = "boxed")]
    pub code_hash: Option<Box<B256>>,
}

impl Account {
    /// Creates an account with the given balance, a nonce of 0 and no code.
    #[inline]
    pub fn funded(balance: U256) -> Self {
        Self { nonce: 0, balance, code_hash: None }
    }

    /// Returns true if the account has zero nonce, zero balance and no code.
    #[inline]
    pub fn is_empty(&self) -> bool {
        self.nonce == 0 && self.balance.is_zero() && self.code_hash.is_none()
    }

    /// Returns true if the account has code.
    #[inline]
    pub fn has_code(&self) -> bool {
        self.code_hash.is_some()
    }

    /// Returns the bytes that the state tree commits to: the nonce, the balance, and the code hash (zeros if
    /// there is no code).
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

/// A Merkle proof of an account's state at one block.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AccountProof {
    /// The block's header. The verifier must separately establish that the header is on the chain, through
    /// its proof of work, a certificate, or a trusted hash.
    pub header: Header,
    /// The block fields that the header commits to, including the state root.
    pub commitment: Commitment,
    /// The account's address.
    #[serde(with = "fixed")]
    pub address: Address,
    /// The claimed account state, which is empty if the account does not exist.
    pub account: Account,
    /// The Merkle path from the state root to the account.
    pub proof: Proof,
}

/// The reason why an account proof is invalid.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum AccountProofError {
    /// The block fields supplied with the proof, which include the state root, do not match their hash in the
    /// block header.
    #[error("the commitment does not match the header")]
    Commitment,
    /// The Merkle path is invalid.
    #[error(transparent)]
    Walk(#[from] ProofError),
    /// The Merkle path is valid, but proves a different account state than the claimed state.
    #[error("the state root has another value for this account")]
    OtherValue,
}

impl AccountProof {
    /// Verifies the proof, and returns the hash of the block for which it holds.
    pub fn verify(&self) -> Result<BlockHash, AccountProofError> {
        if self.commitment.digest() != self.header.commitment && !crate::mutant!("proof-foreign-state") {
            return Err(AccountProofError::Commitment);
        }
        let key = account_key(&self.address);
        let proven = self.proof.verify(&self.commitment.state_root, &key)?;
        // The leaf stores zeros for an account without code, so a claimed code hash of zero would match it.
        let has_zero_code_hash = self.account.code_hash.as_deref() == Some(&B256::ZERO);
        if has_zero_code_hash || proven != account_value(&self.account) {
            return Err(AccountProofError::OtherValue);
        }
        Ok(self.header.hash())
    }
}

#[doc(hidden)]
pub const ACCOUNT_TAG: &[u8] = b"synod/state/account/v1";

/// Returns an account's key in the state tree.
pub fn account_key(address: &Address) -> B256 {
    sha256(&[ACCOUNT_TAG, address.as_slice()])
}

/// Returns an account's value hash in the state tree, or `None` for an empty account, which has no leaf.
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::proof::hash::leaf_hash;
    use crate::proof::path::End;

    /// Returns the proof of the only account of a state.
    fn proof_of(account: Account) -> AccountProof {
        let address = Address::repeat_byte(1);
        let end = End { key: account_key(&address), value_hash: account_value(&account).unwrap() };
        let commitment =
            Commitment { state_root: leaf_hash(&end.key, &end.value_hash), ..Commitment::default() };
        let header = Header { commitment: commitment.digest(), ..Header::from_bytes(&[0; 80]) };
        AccountProof {
            header,
            commitment,
            address,
            account,
            proof: Proof { steps: Vec::new(), end: Some(end) },
        }
    }

    #[test]
    fn an_account_without_code_cannot_be_proven_to_have_code() {
        let mut proof = proof_of(Account::funded(U256::from(5)));
        assert_eq!(proof.verify(), Ok(proof.header.hash()));

        proof.account.code_hash = Some(Box::new(B256::ZERO));
        assert_eq!(proof.verify(), Err(AccountProofError::OtherValue));
    }
}
