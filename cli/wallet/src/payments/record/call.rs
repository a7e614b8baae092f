//! What a payment does: its recipient, value and data.

use serde::{Deserialize, Serialize};
use synod_api::types::{TransactionView, text};
use synod_types::committee::{COMMITTEE_ADDRESS, SignedChange};
use synod_types::hash::sha256;
use synod_types::{Address, B256, Bytes, U256};

use super::is_default;
use crate::tokens::Token;
use crate::tokens::asset::{self, Transfer};

/// A transaction's recipient, value and call data. Two payments count as equal if these three fields match.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Call {
    /// The recipient; `None` creates a contract.
    pub to: Option<Address>,
    #[serde(with = "text")]
    pub value: U256,
    #[serde(default, skip_serializing_if = "is_default")]
    pub data: Bytes,
}

impl Call {
    /// Builds a transfer with no value and no data, whose only purpose is to use up a nonce.
    pub fn empty(to: Address) -> Self {
        Self { to: Some(to), ..Self::default() }
    }

    /// Whether the call has neither a value nor data.
    pub fn is_empty(&self) -> bool {
        self.value.is_zero() && self.data.is_empty()
    }

    /// A hash of the recipient, the value and the data.
    pub fn digest(&self) -> B256 {
        let has_recipient = [u8::from(self.to.is_some())];
        sha256(&[
            &has_recipient,
            self.to.unwrap_or_default().as_slice(),
            &self.value.to_be_bytes::<32>(),
            &self.data,
        ])
    }

    /// Decodes the call as a plain coin transfer or an ERC-20 `transfer`. Returns `None` for any other call.
    pub fn transfer(&self) -> Option<Transfer> {
        let to = self.to?;
        if self.data.is_empty() {
            return Some(Transfer { token: None, to, amount: self.value });
        }
        if !self.value.is_zero() {
            return None;
        }
        let (holder, amount) = Token::decode_transfer(&self.data)?;
        Some(Transfer { token: Some(to), to: holder, amount })
    }

    /// Returns the asset, recipient and amount that the call sends. A contract call other than an ERC-20
    /// `transfer` counts as sending its coin value to the contract.
    pub fn amount_sent(&self) -> Transfer {
        self.transfer().unwrap_or(Transfer {
            token: None,
            to: self.to.unwrap_or_default(),
            amount: self.value,
        })
    }

    /// Decodes the call as a signed change to the validator committee. Returns `None` for any other call.
    pub fn committee_change(&self) -> Option<SignedChange> {
        if self.to != Some(COMMITTEE_ADDRESS) {
            return None;
        }
        SignedChange::from_bytes(&self.data).ok()
    }
}

impl From<&TransactionView> for Call {
    fn from(transaction: &TransactionView) -> Self {
        Self { to: transaction.to, value: transaction.value, data: transaction.data.clone() }
    }
}

impl From<Transfer> for Call {
    fn from(transfer: Transfer) -> Self {
        let (to, value, data) = asset::call(transfer.token, transfer.to, transfer.amount);
        Self { to: Some(to), value, data }
    }
}
