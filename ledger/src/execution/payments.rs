//! Extracts the internal value transfers that contract code made during a transaction. They appear in account
//! histories, but are not part of the block.
//!
//! Only transfers that were not reverted count. Transfers are not netted, so coins that pass through a
//! contract appear as one incoming and one outgoing payment.

use synod_types::{Address, U256, VerifiedTransaction};
use synod_vm::Transfer;

/// An internal value transfer within a transaction, made by contract code or by minting.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Payment {
    /// The transaction's index in its block.
    pub index: u32,
    /// The payer, or [`COMMITTEE_ADDRESS`](synod_types::committee::COMMITTEE_ADDRESS) for minted coins.
    pub from: Address,
    /// The recipient, or `None` if a contract destroyed the coins.
    pub to: Option<Address>,
    /// The amount, in wei.
    pub value: U256,
    /// True if this transfer is the value of a contract creation transaction, which becomes the new
    /// contract's initial balance.
    pub is_first_balance: bool,
}

/// Converts the VM's `transfers` for a transaction into internal payments, omitting the value of the
/// top-level call.
pub(super) fn internal_payments(
    index: u32,
    transaction: &VerifiedTransaction,
    transfers: Vec<Transfer>,
) -> Vec<Payment> {
    let payment = |Transfer { from, to, value }| Payment { index, from, to, value, is_first_balance: false };
    let mut payments: Vec<Payment> = transfers.into_iter().map(payment).collect();
    if payments.is_empty() || transaction.body().value.is_zero() {
        return payments;
    }
    // The first transfer is the transaction's own value, unless the sender pays itself. For a call, the
    // account history already shows that value with the transaction.
    match transaction.body().to {
        None => payments[0].is_first_balance = true,
        Some(to) if to == transaction.sender() => {}
        Some(_) => {
            payments.remove(0);
        }
    }
    payments
}
