//! The authorisations of an EIP-7702 transaction, with their recovered signers.
//!
//! A transaction can succeed although an authorisation was skipped, for example because of a wrong nonce. An
//! authorisation counts as not in effect if its signer did not have that delegate after the block.

use serde::{Deserialize, Serialize};
use synod_types::{Address, Height, Transaction, U256};

use super::text;
use super::transaction::TransactionStatusView;

/// The maximum number of EIP-7702 authorisations per transaction for which the node reads the signer's
/// account to see whether the delegation took effect.
const MAX_STATE_READS: usize = 64;

/// An EIP-7702 authorisation of a transaction, as returned by `synod_authorizations`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuthorizationView {
    /// The account that signed the authorisation; `null` if the signature is invalid.
    #[serde(with = "text::checksummed::option")]
    pub authority: Option<Address>,
    /// The contract whose code the account will run. The zero address removes a delegation.
    #[serde(with = "text::checksummed")]
    pub delegate: Address,
    /// The chain on which the authorisation is valid; 0 means any chain.
    #[serde(with = "text")]
    pub chain_id: U256,
    /// The nonce that the signing account must have for the authorisation to apply.
    #[serde(with = "text::exact")]
    pub nonce: u64,
    /// Whether the signing account delegates to `delegate` after the block that contains the transaction. The
    /// value is `null` if the transaction is pending, if that block's state is pruned, or if this
    /// authorisation is not among the transaction's first 64.
    pub in_effect: Option<bool>,
}

impl AuthorizationView {
    /// Lists a transaction's authorisations. `delegate_at` returns an account's delegate after a block: the zero
    /// address if the account has none, and `None` if the state is unavailable.
    pub fn list(
        view: &TransactionStatusView,
        delegate_at: impl Fn(Address, Height) -> Option<Address>,
    ) -> Vec<Self> {
        let Some(Ok(transaction)) = view.transaction.as_ref().map(|sent| Transaction::from_bytes(&sent.raw))
        else {
            return Vec::new();
        };
        let mut list = Vec::new();
        for authorization in transaction.body().authorizations {
            let authority = authorization.authority();
            let delegate = authorization.address;
            let height = if list.len() < MAX_STATE_READS { view.height } else { None };
            let in_effect = height.and_then(|height| match authority {
                Some(account) => Some(delegate_at(account, height)? == delegate),
                None => Some(false),
            });
            list.push(Self {
                authority,
                delegate,
                chain_id: authorization.chain_id,
                nonce: authorization.nonce,
                in_effect,
            });
        }
        list
    }
}
