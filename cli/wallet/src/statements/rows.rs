//! Defines the rows of a statement, and computes their token balances.
//!
//! A token balance can change without a `Transfer` event, as with wrapped coins and rebasing tokens. The
//! contract is therefore queried at both ends of the period, and before and after each block with a transfer.
//! Each unexplained difference gets an adjustment row. No block after the period is queried, so a closed
//! period's statement never changes.
//!
//! A transfer's balance stays empty if the node has pruned the state of its block, if the contract reports no
//! balance, or if the block's transfers do not fully explain the change.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use alloy_primitives::aliases::{I512, U512};
use synod_api::types::{BlockReference, HistoryItem, HistoryKind};
use synod_client::failure::Outcome;
use synod_types::{Address, Height, U256};

use super::book::Book;
use crate::session::query_budget;
use crate::tokens::{balance_of_request, number};

/// One row of an account statement.
pub(super) struct Row {
    pub(super) cause: Cause,
    /// The height of the row's block, or `None` if the row precedes the node's oldest block.
    pub(super) height: Option<u64>,
    pub(super) token: Option<Address>,
    /// The signed change in the balance, excluding the fee.
    pub(super) amount: I512,
    pub(super) fee: U256,
    /// The asset's balance after this row, if known.
    pub(super) balance: Option<U256>,
}

/// The kind of event that a statement row records.
pub(super) enum Cause {
    /// The opening balance at the start of the period.
    Opening,
    /// An entry in the account's history.
    Item(Box<HistoryItem>),
    /// An adjustment for a change in a token balance that no transfer explains.
    Difference,
    /// The closing balance at the end of the period.
    Closing,
}

impl Row {
    /// Creates the row for a history entry. The running balance is filled in later.
    pub(super) fn of(item: HistoryItem, holder: Address) -> Self {
        let moved = if item.kind == HistoryKind::Nft { U256::ONE } else { item.value };
        let if_holder =
            |side| if side == Some(holder) && item.succeeded { to_signed(moved) } else { I512::ZERO };
        let amount = if_holder(item.to) - if_holder(item.sender);
        let fee = if item.token.is_none() && item.sender == Some(holder) { item.fee } else { U256::ZERO };
        let height = Some(item.height.0);
        let token = item.token;
        Self { cause: Cause::Item(Box::new(item)), height, token, amount, fee, balance: None }
    }

    /// Creates a row that reports a balance, with a zero amount and fee.
    pub(super) fn balance_row(
        cause: Cause,
        height: Option<u64>,
        token: Option<Address>,
        balance: Option<U256>,
    ) -> Self {
        Self { cause, height, token, amount: I512::ZERO, fee: U256::ZERO, balance }
    }

    /// Returns the history entry that the row records, if any.
    pub(super) fn item(&self) -> Option<&HistoryItem> {
        if let Cause::Item(item) = &self.cause { Some(item) } else { None }
    }

    /// Returns the row's sort key. History entries in one block have equal keys, so a stable sort keeps their
    /// order.
    pub(super) fn sort_key(&self) -> (Option<u64>, u8) {
        let rank = match self.cause {
            Cause::Opening => 0,
            Cause::Item(_) => 1,
            Cause::Difference => 2,
            Cause::Closing => 3,
        };
        (self.height, rank)
    }
}

/// The range of block heights that a statement covers.
pub(super) struct Span {
    pub(super) heights: Range<u64>,
    /// The height at which the node's history starts, which is 0 unless the node has pruned blocks.
    pub(super) base: u64,
}

impl Span {
    /// Returns the heights at which to read the opening and closing balances. A height is `None` if it
    /// precedes the node's oldest block.
    pub(super) fn boundary_heights(&self) -> [Option<u64>; 2] {
        [self.heights.start, self.heights.end].map(|height| (height > self.base).then(|| height - 1))
    }

    /// Returns the balance to assume before the node's history begins. It is zero if the history starts at
    /// the genesis, and `None` (unknown) if the node has pruned blocks.
    pub(super) fn balance_before_history(&self) -> Option<U256> {
        (self.base == 0).then_some(U256::ZERO)
    }
}

/// Fills in the running balances of one token's `transfers`, and returns its opening, closing and adjustment
/// rows. `first` is the height of the account's first transfer of that token.
pub(super) fn reconcile_token_balances(
    book: &Book<'_>,
    span: &Span,
    token: Address,
    first: u64,
    transfers: Vec<&mut Row>,
) -> Outcome<Vec<Row>> {
    let [opening, closing] = span.boundary_heights();
    let around =
        transfers.iter().filter_map(|row| row.height).flat_map(|height| [height.saturating_sub(1), height]);
    let ends = closing.into_iter().flat_map(|closing| [opening.unwrap_or(span.base), closing]);
    let balances = query_balances_at(book, token, first, around.chain(ends).collect())?;
    let at = |height: Option<u64>| height.map_or(span.balance_before_history(), |height| balances[&height]);
    let is_unused = |balance: &Option<U256>| balance.map_or(first == u64::MAX, |balance| balance.is_zero());
    if transfers.is_empty() && balances.values().all(is_unused) {
        return Ok(Vec::new());
    }
    let stating = |cause, height| Row::balance_row(cause, height, Some(token), at(height));
    let mut rows = vec![stating(Cause::Opening, opening), stating(Cause::Closing, closing)];
    let mut sum = if opening.is_some() { at(opening).map(to_signed) } else { Some(I512::ZERO) };
    let mut transfers = transfers.into_iter().peekable();
    // If a pruned node lacks the state of its oldest block, treat the first difference as the opening
    // balance.
    let mut unopened = Some(span.base).filter(|base| opening.is_none() && *base > 0);
    for (height, balance) in &balances {
        let mut block = Vec::new();
        while let Some(row) = transfers.next_if(|row| row.height <= Some(*height)) {
            sum = sum.map(|sum| sum + row.amount);
            block.push((row, sum));
        }
        let Some(balance) = balance.map(to_signed) else { continue };
        let place = unopened.take().unwrap_or(*height);
        match sum.replace(balance).map(|sum| balance - sum) {
            Some(I512::ZERO) => {
                block.into_iter().for_each(|(row, sum)| row.balance = sum.and_then(to_unsigned));
            }
            // The difference could have arisen anywhere in the block, so the block's transfers get no running
            // balances.
            Some(amount) => rows.push(Row { amount, ..stating(Cause::Difference, Some(place)) }),
            None => {}
        }
    }
    Ok(rows)
}

/// Queries the account's token balance at each height. Before the `first` transfer, empty output means that
/// the contract was not deployed yet, and counts as zero.
fn query_balances_at(
    book: &Book<'_>,
    token: Address,
    first: u64,
    heights: BTreeSet<u64>,
) -> Outcome<BTreeMap<u64, Option<U256>>> {
    let kept = heights.range(book.session.status.state_height.unwrap_or_default().0..);
    let calls = kept
        .clone()
        .map(|height| (balance_of_request(token, book.of.address), BlockReference::Height(Height(*height))));
    let mut balances: BTreeMap<_, _> = heights.iter().map(|height| (*height, None)).collect();
    for (height, output) in kept.zip(query_budget::call_within_budget(book.session, &Vec::from_iter(calls))?)
    {
        let Some(output) = output else { continue };
        balances.insert(
            *height,
            if output.is_empty() && *height < first { Some(U256::ZERO) } else { number(&output) },
        );
    }
    Ok(balances)
}

/// Converts an amount to a signed 512-bit integer, so that sums cannot overflow.
pub(super) fn to_signed(amount: U256) -> I512 {
    I512::from_raw(U512::from(amount))
}

/// Converts a signed sum back to a balance. Returns `None` if it is negative or exceeds 256 bits.
pub(super) fn to_unsigned(amount: I512) -> Option<U256> {
    U256::checked_from_limbs_slice(amount.into_raw().as_limbs())
}
