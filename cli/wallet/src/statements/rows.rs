//! The rows of a statement, and the balances of its tokens.
//!
//! A token may change balances without a transfer, as wrapped coins and rebases do. So its contract is asked at the ends
//! of the period, and before and after each block with a transfer. Each difference gets one row. No later block is
//! asked, so none changes a closed period.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use alloy_primitives::aliases::{I512, U512};
use synod_api::types::{BlockReference, HistoryItem, HistoryKind};
use synod_client::failure::Outcome;
use synod_types::{Address, Height, U256};

use super::book::Book;
use crate::session::questions;
use crate::tokens::{balance_of, number};

/// A row of a statement.
pub(super) struct Row {
    pub(super) cause: Cause,
    /// `None` before the node's first block.
    pub(super) height: Option<u64>,
    pub(super) token: Option<Address>,
    /// Without the fee.
    pub(super) amount: I512,
    pub(super) fee: U256,
    /// After the row, if it is known.
    pub(super) balance: Option<U256>,
}

/// The reason for a row.
pub(super) enum Cause {
    /// The period begins.
    Opening,
    /// An item of the history.
    Item(Box<HistoryItem>),
    /// A token's balance differs from the sum of its rows.
    Difference,
    /// The period ends.
    Closing,
}

impl Row {
    /// The row of an item, without its balance.
    pub(super) fn of(item: HistoryItem, holder: Address) -> Self {
        let moved = if item.kind == HistoryKind::Nft { U256::ONE } else { item.value };
        let if_holder = |side| if side == Some(holder) && item.succeeded { wide(moved) } else { I512::ZERO };
        let amount = if_holder(item.to) - if_holder(item.sender);
        let fee = if item.token.is_none() && item.sender == Some(holder) { item.fee } else { U256::ZERO };
        let height = Some(item.height.0);
        let token = item.token;
        Self { cause: Cause::Item(Box::new(item)), height, token, amount, fee, balance: None }
    }

    /// A row that only states a balance, and so changes no sum.
    pub(super) fn stating(
        cause: Cause,
        height: Option<u64>,
        token: Option<Address>,
        balance: Option<U256>,
    ) -> Self {
        Self { cause, height, token, amount: I512::ZERO, fee: U256::ZERO, balance }
    }

    /// Its place in the statement. Items of one block keep their order.
    pub(super) fn place(&self) -> (Option<u64>, u8) {
        let rank = match self.cause {
            Cause::Opening => 0,
            Cause::Item(_) => 1,
            Cause::Difference => 2,
            Cause::Closing => 3,
        };
        (self.height, rank)
    }
}

/// The blocks of a statement.
pub(super) struct Span {
    pub(super) heights: Range<u64>,
    /// The node's first block.
    pub(super) base: u64,
}

impl Span {
    /// The blocks that hold the opening and the closing balance; `None` before the node's first block.
    pub(super) fn ends(&self) -> [Option<u64>; 2] {
        [self.heights.start, self.heights.end].map(|height| (height > self.base).then(|| height - 1))
    }

    /// Any balance before the node's first block.
    pub(super) fn before_base(&self) -> Option<U256> {
        (self.base == 0).then_some(U256::ZERO)
    }
}

/// Gives the `transfers` of one token their balances, and returns its other rows. `first` is the block of the account's
/// first transfer in it.
pub(super) fn of_token(
    book: &Book<'_>,
    span: &Span,
    token: Address,
    first: u64,
    transfers: Vec<&mut Row>,
) -> Outcome<Vec<Row>> {
    let [opening, closing] = span.ends();
    let around =
        transfers.iter().filter_map(|row| row.height).flat_map(|height| [height.saturating_sub(1), height]);
    let ends = closing.into_iter().flat_map(|closing| [opening.unwrap_or(span.base), closing]);
    let balances = balances(book, token, first, around.chain(ends).collect())?;
    let at = |height: Option<u64>| height.map_or(span.before_base(), |height| balances[&height]);
    let is_unused = |balance: &Option<U256>| balance.map_or(first == u64::MAX, |balance| balance.is_zero());
    if transfers.is_empty() && balances.values().all(is_unused) {
        return Ok(Vec::new());
    }
    let stating = |cause, height| Row::stating(cause, height, Some(token), at(height));
    let mut rows = vec![stating(Cause::Opening, opening), stating(Cause::Closing, closing)];
    let mut sum = if opening.is_some() { at(opening).map(wide) } else { Some(I512::ZERO) };
    let mut transfers = transfers.into_iter().peekable();
    // Without the state of a pruned node's first block, the first difference is the opening balance.
    let mut unopened = Some(span.base).filter(|base| opening.is_none() && *base > 0);
    for (height, balance) in &balances {
        let mut block = Vec::new();
        while let Some(row) = transfers.next_if(|row| row.height <= Some(*height)) {
            sum = sum.map(|sum| sum + row.amount);
            block.push((row, sum));
        }
        let Some(balance) = balance.map(wide) else { continue };
        let place = unopened.take().unwrap_or(*height);
        match sum.replace(balance).map(|sum| balance - sum) {
            Some(I512::ZERO) => block.into_iter().for_each(|(row, sum)| row.balance = sum.and_then(narrow)),
            // Nobody knows where in the block it arose, so the block's transfers get no balances.
            Some(amount) => rows.push(Row { amount, ..stating(Cause::Difference, Some(place)) }),
            None => {}
        }
    }
    Ok(rows)
}

/// The balance that a token tells at each height. Before its first transfer, a call without output means that it does not exist yet.
fn balances(
    book: &Book<'_>,
    token: Address,
    first: u64,
    heights: BTreeSet<u64>,
) -> Outcome<BTreeMap<u64, Option<U256>>> {
    let kept = heights.range(book.session.status.state_height.unwrap_or_default().0..);
    let calls = kept
        .clone()
        .map(|height| (balance_of(token, book.of.address), BlockReference::Height(Height(*height))));
    let mut balances: BTreeMap<_, _> = heights.iter().map(|height| (*height, None)).collect();
    for (height, output) in kept.zip(questions::ask(book.session, &Vec::from_iter(calls))?) {
        let Some(output) = output else { continue };
        balances.insert(
            *height,
            if output.is_empty() && *height < first { Some(U256::ZERO) } else { number(&output) },
        );
    }
    Ok(balances)
}

/// An amount with room for a sign, and for any sum.
pub(super) fn wide(amount: U256) -> I512 {
    I512::from_raw(U512::from(amount))
}

/// `None` if no account can hold the amount.
pub(super) fn narrow(amount: I512) -> Option<U256> {
    U256::checked_from_limbs_slice(amount.into_raw().as_limbs())
}
