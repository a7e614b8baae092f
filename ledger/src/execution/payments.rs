//! The payments that code made within a transaction. They are no part of the block, only of accounts' histories.
//!
//! They follow from the balances before and after, without the transaction's own value, fee and tip. So each account has
//! its net gain or loss, and money that only passed through a contract is shown as paid by the first one.

use std::collections::BTreeMap;

use synod_types::{Address, Receipt, U256, VerifiedTransaction};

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

/// The payments of a transaction that ran code. `balances` are those before and after it.
pub(super) fn within(
    index: u32,
    (transaction, receipt): (&VerifiedTransaction, &Receipt),
    (base_fee, fee_recipient): (u128, Address),
    balances: Vec<(Address, U256, U256)>,
) -> Vec<Payment> {
    if balances.is_empty() || !receipt.succeeded {
        return Vec::new();
    }
    // Each account's expected balance is compared with its real one. Its losses are added on the other side.
    let mut sides: BTreeMap<Address, (U256, U256)> =
        balances.into_iter().map(|(address, before, after)| (address, (before, after))).collect();
    let (sender, body, gas) = (transaction.sender(), transaction.body(), U256::from(receipt.gas_used.0));
    sides.entry(sender).or_default().1 += gas * U256::from(receipt.effective_fee) + body.value;
    sides.entry(fee_recipient).or_default().0 += gas * U256::from(receipt.effective_fee - base_fee);
    if let Some(recipient) = body.to.or(receipt.created) {
        sides.entry(recipient).or_default().0 += body.value;
    }
    let pay = |from, to, value| Payment { index, from, to, value, is_first_balance: false };
    let first = receipt.created.filter(|_| !body.value.is_zero());
    let mut payments: Vec<_> = first
        .iter()
        .map(|to| Payment { is_first_balance: true, ..pay(sender, Some(*to), body.value) })
        .collect();
    let gains = sides.iter().filter(|(_, (expected, real))| real > expected);
    let mut gains: Vec<_> =
        gains.map(|(address, (expected, real))| (*address, real - expected)).rev().collect();
    for (payer, (expected, real)) in &sides {
        let mut lost = expected.saturating_sub(*real);
        while !lost.is_zero() {
            let (to, gained) = gains.pop().map_or((None, lost), |(to, gained)| (Some(to), gained));
            let value = lost.min(gained);
            payments.push(pay(*payer, to, value));
            gains.extend(to.filter(|_| gained > value).map(|to| (to, gained - value)));
            lost -= value;
        }
    }
    payments
}
