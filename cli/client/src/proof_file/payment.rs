//! Determines what a proven transaction paid, from its value and its ERC-20 `Transfer` events, and compares
//! the result with the payment that the caller expects.
//!
//! An expected account must have received a positive amount of the expected asset, which is SYN unless the caller
//! names a token: any contract can emit `Transfer` events. A token that returned `false` without a `Transfer` event counts as a failed payment. Without
//! either sign, the proof does not show whether tokens arrived.

use serde::Serialize;
use synod_api::codes;
use synod_api::types::{LogView, ReceiptView, TransactionView};
use synod_types::address::format_address;
use synod_types::amount::format_syn;
use synod_types::{Address, U256};

use crate::failure::{Exit, Failure, Outcome};
use crate::token_transfer::{TRANSFER, TokenTransfer, net_received, recipient_in_call, transfers_in};

/// A transaction and its receipt, both proven to be in a block.
#[derive(Debug, Serialize)]
pub struct ProvenPayment {
    pub id: String,
    pub transaction: TransactionView,
    pub receipt: ReceiptView,
    pub token_transfers: Vec<TokenTransfer>,
}

/// The recipient, asset and amount that a payment must have.
pub struct Expected {
    pub account: Option<Address>,
    /// True if the user has named the asset: `token`, or SYN if `token` is `None`. With an `account`, that asset is
    /// required in either case.
    pub names_asset: bool,
    pub token: Option<Address>,
    pub amount: Option<U256>,
}

/// The way in which a proven payment differs from the [`Expected`] one. A `token` of `None` means SYN.
#[derive(Debug, thiserror::Error)]
pub enum Mismatch {
    #[error("it shows no payment of {}", asset_name(*.token))]
    OtherAsset { token: Option<Address> },
    #[error("{} has only paid itself", format_address(.account))]
    PaidItself { account: Address },
    #[error("it shows no payment of {} to {}", asset_name(*.token), format_address(.account))]
    NothingReceived { account: Address, token: Option<Address> },
    #[error("{} received {} SYN, not {} SYN", format_address(.account), format_syn(*.received), format_syn(*.amount))]
    OtherAmount { account: Address, received: U256, amount: U256 },
    #[error("{} received {received} of the token's smallest unit, not {amount}", format_address(.account))]
    OtherTokenAmount { account: Address, received: U256, amount: U256 },
}

impl ProvenPayment {
    pub(super) fn new(transaction: TransactionView, receipt: ReceiptView) -> Self {
        let token_transfers = transfers_in(&receipt.logs);
        Self { id: transaction.id.to_string(), transaction, receipt, token_transfers }
    }

    /// Checks the payment against `expected`, and describes any mismatch. An unsuccessful payment to the
    /// expected account passes this check, so that [`Self::require_success`] can report why it failed.
    pub fn check(&self, expected: &Expected) -> Result<(), Mismatch> {
        let called = self.transaction.to;
        let is_addressed = expected.account.is_none() || expected.account == called;
        if self.require_success().is_err() && (is_addressed || expected.account == self.intended_recipient())
        {
            return Ok(());
        }
        let Some(account) = expected.account else {
            let moves_asset = match expected.token {
                Some(token) => self.token_transfers.iter().any(|transfer| transfer.token == token),
                None => !expected.names_asset || !self.transaction.value.is_zero(),
            };
            return moves_asset.ok_or(Mismatch::OtherAsset { token: expected.token });
        };
        if expected.token.is_none() && called == Some(account) && self.transaction.sender == account {
            return Err(Mismatch::PaidItself { account });
        }
        let received = self.net_amount_received(account, expected.token);
        match (expected.amount, expected.token) {
            _ if received.is_zero() => Err(Mismatch::NothingReceived { account, token: expected.token }),
            (Some(amount), None) if amount != received => {
                Err(Mismatch::OtherAmount { account, received, amount })
            }
            (Some(amount), Some(_)) if amount != received => {
                Err(Mismatch::OtherTokenAmount { account, received, amount })
            }
            _ => Ok(()),
        }
    }

    /// Returns an error if the transaction failed, or if a token transfer emitted no matching `Transfer`
    /// event.
    pub fn require_success(&self) -> Outcome<()> {
        require_successful_receipt(&self.receipt)?;
        let Some(to) = self.intended_recipient() else { return Ok(()) };
        // ERC-721 uses the same selector and event name, but its event has a fourth topic.
        let is_nft_event = |log: &LogView| matches!(log.topics[..], [TRANSFER, _, _, _]);
        let has_event = self
            .token_transfers
            .iter()
            .any(|transfer| Some(transfer.token) == self.transaction.to && transfer.to == to);
        if has_event || self.receipt.logs.iter().any(is_nft_event) {
            return Ok(());
        }
        if self.receipt.output.starts_with(&[0; 32]) {
            let message =
                "the token returned false and reports no transfer to the recipient, so this is not a payment";
            return Err(Failure::new(Exit::Refused, codes::TRANSACTION_FAILED, message));
        }
        let message =
            "the token reports no transfer to the recipient, so the proof does not show that tokens arrived";
        Err(Failure::new(Exit::Indeterminate, codes::OUTCOME_UNCLEAR, message)
            .hint("check the recipient's balance at your own node"))
    }

    /// Returns the recipient argument if the transaction calls `transfer` or `transferFrom`.
    pub fn intended_recipient(&self) -> Option<Address> {
        recipient_in_call(&self.transaction.data)
    }

    /// Returns the net amount of `token` that `account` received or, for `None`, the SYN sent to it.
    pub(crate) fn net_amount_received(&self, account: Address, token: Option<Address>) -> U256 {
        let Some(token) = token else {
            return if self.transaction.to == Some(account) { self.transaction.value } else { U256::ZERO };
        };
        net_received(&self.token_transfers, token, account)
    }
}

/// Returns an error if the receipt shows that its transaction failed.
pub fn require_successful_receipt(receipt: &ReceiptView) -> Outcome<()> {
    if receipt.succeeded {
        Ok(())
    } else {
        Err(Failure::new(
            Exit::Refused,
            codes::TRANSACTION_FAILED,
            "the transaction is in a block but failed; the fee was still paid",
        ))
    }
}

/// Names the recipient of a transaction.
pub fn describe_recipient(to: Option<Address>) -> String {
    to.map_or_else(|| "a new contract".to_owned(), |to| format_address(&to))
}

fn asset_name(token: Option<Address>) -> String {
    token.map_or_else(|| "SYN".to_owned(), |token| format!("the token {}", format_address(&token)))
}
