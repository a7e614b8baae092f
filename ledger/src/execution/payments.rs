//! The payments that code made within a transaction. They are no part of the block, only of accounts' histories.
//!
//! They are the transfers that the VM made and did not revert. Nothing is netted: money that passes through a contract
//! is one payment to it, and one from it.

use synod_types::{Address, U256, VerifiedTransaction};
use synod_vm::Transfer;

/// A payment within a transaction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Payment {
    /// The transaction's index in its block.
    pub index: u32,
    /// The payer; [`COMMITTEE_ADDRESS`](synod_types::committee::COMMITTEE_ADDRESS) for minted money.
    pub from: Address,
    /// The receiver; `None` for money that a contract destroyed.
    pub to: Option<Address>,
    /// The amount, in wei.
    pub value: U256,
    /// Whether it is the transaction's own value, for the contract that it created.
    pub is_first_balance: bool,
}

/// The payments among the `transfers` of a transaction.
pub(super) fn within(
    index: u32,
    transaction: &VerifiedTransaction,
    transfers: Vec<Transfer>,
) -> Vec<Payment> {
    let payment = |Transfer { from, to, value }| Payment { index, from, to, value, is_first_balance: false };
    let mut payments: Vec<Payment> = transfers.into_iter().map(payment).collect();
    if payments.is_empty() || transaction.body().value.is_zero() {
        return payments;
    }
    // The transaction's own value comes first, unless the sender pays itself. A call shows it in the history already.
    match transaction.body().to {
        None => payments[0].is_first_balance = true,
        Some(to) if to == transaction.sender() => {}
        Some(_) => {
            payments.remove(0);
        }
    }
    payments
}
