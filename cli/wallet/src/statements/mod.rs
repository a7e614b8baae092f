//! Builds an account statement: a period of the history as CSV, oldest first, with the balance after each row.
//!
//! The node returns the history newest first, so SYN balances are calculated backwards from the balance at the
//! end of the period. The calculation must end at the balance before the period; otherwise the history is
//! incomplete and no statement is produced. Both balances come from the node's state. If the node has pruned
//! one of those states, the calculation starts at the newest block, or ends at zero before the oldest entry.
//! Token balances come from the token contracts (see [`rows`]).

mod blocks;
pub mod book;
mod rows;

use std::collections::BTreeMap;

use alloy_primitives::aliases::I512;
use synod_api::codes;
use synod_api::types::{BlockReference, HistoryItem, HistoryKind, HistoryKinds};
use synod_client::failure::{Exit, Failure, Outcome};
use synod_client::node::CallError;
use synod_client::observer::Observer;
use synod_types::address::format_address;
use synod_types::amount::{SYN_DECIMALS, format_syn};
use synod_types::{Address, Height, U256, UnixMillis};

use self::blocks::Blocks;
use self::book::Book;
use self::rows::{Cause, Row, Span, to_signed, to_unsigned};
use crate::session::pages::{PAGE, Pages};
use crate::tables::Mark;
use crate::tables::write::{Cell, add_bom_if_needed, format_csv_row};
use crate::text::amount::decimal;
use crate::text::date::{self, Period};
use crate::text::{count, escape_and_truncate};
use crate::tokens::Token;
use crate::tokens::asset::Asset;

const HEADER: [&str; 12] =
    ["time", "block", "id", "kind", "address", "name", "asset", "amount", "fee", "balance", "note", "run"];
/// The maximum number of times that an account's history is read for one statement. The read is repeated if
/// the entries do not add up to the balance, which a concurrent chain reorganisation can cause.
const ATTEMPTS: usize = 2;
/// The number of entries in the first page of a period that begins within the history. It is small, because the
/// period may be empty.
const FIRST_PAGE: u32 = 20;
const ALL_TIME: Period = i64::MIN..i64::MAX;

/// A period of an account's history, with running SYN balances.
struct Counted<'a> {
    blocks: Blocks<'a>,
    span: Span,
    /// The rows for the history entries within the statement's period, oldest first.
    rows: Vec<Row>,
    /// The tokens that the account used up to the end of the period, each with the height of its first
    /// transfer.
    tokens: BTreeMap<Address, u64>,
    /// The SYN that the entries leave unexplained, which is zero if none of them is missing.
    rest: I512,
    opening: I512,
    immature: U256,
}

/// An account statement in CSV form, with warnings about data that may be missing.
pub struct Statement {
    pub csv: String,
    pub warnings: Vec<String>,
}

/// Builds the account's statement for `period`. With `only`, it has only the rows in that asset.
///
/// # Errors
/// Fails if the node's history does not add up to the account's balance.
pub fn make(
    output: &dyn Observer,
    book: &mut Book<'_>,
    period: &Period,
    only: Option<&Asset>,
    mark: Mark,
) -> Outcome<Statement> {
    let mut counted = read_history(output, book, period)?;
    for _ in 1..ATTEMPTS {
        if !counted.matches_balance() {
            counted = read_history(output, book, period)?;
        }
    }
    if !counted.matches_balance() {
        return Err(counted.incomplete_history_error());
    }

    // Finding an entry's note costs a query, so the whole journal is the cheaper source for many entries.
    if *period == ALL_TIME || counted.rows.len() > PAGE as usize {
        book.load_all_notes(output);
    } else {
        book.load_notes(output, &Vec::from_iter(counted.rows.iter().filter_map(Row::item).cloned()));
    }

    let mut text = format_csv_row(HEADER.map(Cell::Own), mark);
    let mut rows = counted.all_rows(book)?;
    if let Some(asset) = only {
        let token = asset.token().map(|token| token.contract.address);
        rows.retain(|row| row.token == token);
    }
    for row in rows {
        let is_end = matches!(row.cause, Cause::Opening | Cause::Closing);
        if !is_end || *period != ALL_TIME {
            text += &format_row(book, &row, counted.row_time(book, &row, period)?, counted.span.base, mark)?;
        }
    }
    let mut warnings = Vec::from_iter(counted.remarks().chain(book.session.questions.warning()));
    let kept = book.session.status.state_height.unwrap_or_default().0;
    if !counted.tokens.is_empty()
        && kept > counted.span.heights.start.saturating_sub(1).max(counted.span.base)
    {
        warnings.push(format!(
            "this node has pruned the state before block {kept}, so earlier token balances and \
             adjustments are missing; query another node with --rpc"
        ));
    }
    Ok(Statement { csv: add_bom_if_needed(text), warnings })
}

fn read_history<'a>(output: &dyn Observer, book: &mut Book<'a>, period: &Period) -> Outcome<Counted<'a>> {
    let session = book.session;
    let holder = book.of.address;
    let progress = output.progress("reading the history");
    let newest = Pages::new(&session.node, holder, HistoryKinds::All, None).next(1)?;
    let (tip, base) = newest.map_or_default(|page| (page.height, page.base_height));
    let account = session.node.account_at(holder, BlockReference::Height(tip))?;
    let mut blocks = Blocks::new(session, base, tip);
    let start = blocks.first_height_since(period.start)?;
    let end = blocks.first_height_since(period.end)?;

    // The entries of the base block, such as the genesis balance, may belong to the period too.
    let balance_before_period = if start - 1 > base.0 { balance_before(book, start)? } else { None };
    let (walk_from, balance) = match balance_before(book, end)? {
        Some(balance) => (end, balance),
        None => (tip.0.saturating_add(1), account.balance.saturating_add(account.immature)),
    };
    let mut pages = Pages::below(&session.node, holder, HistoryKinds::All, Height(walk_from), balance);
    let mut next = pages.next(if balance_before_period.is_some() { FIRST_PAGE } else { PAGE })?;

    // Walk back from `balance`, undoing each entry.
    let mut rest = to_signed(balance);
    let mut rows = Vec::new();
    let mut tokens = BTreeMap::new();
    let mut opening = rest;
    let mut seen = 0;
    'pages: while let Some(page) = next {
        book.load_token_metadata(&page.items)?;
        blocks.base = blocks.base.max(page.base_height.0);
        seen += page.items.len() as u64;
        for item in page.items {
            let Height(height) = item.height;
            let is_kept = (start..end).contains(&height) || height <= blocks.base;
            if is_kept {
                blocks.cache_timestamp(&item);
            }
            if height < start
                && let Some(expected) = balance_before_period
            {
                rest -= to_signed(expected);
                tokens.extend(tokens_before(book, start)?);
                break 'pages;
            }
            let mut row = Row::of(item, holder);
            match row.token {
                Some(token) if height < end => {
                    tokens.insert(token, height);
                }
                Some(_) => {}
                None => {
                    row.balance = to_unsigned(rest);
                    rest = rest + to_signed(row.fee) - row.amount;
                }
            }
            if height >= start {
                opening = rest;
            }
            if is_kept {
                rows.push(row);
            }
        }
        progress.say(&format!("reading the history: {}", count(seen, "item")));
        next = pages.next(PAGE)?;
    }

    let heights =
        blocks.extend_to_pruned_base(start, period.start)?..blocks.extend_to_pruned_base(end, period.end)?;
    rows.retain(|row| row.height.is_some_and(|height| heights.contains(&height)));
    rows.reverse();
    let span = Span { heights, base: blocks.base };
    let immature = account.immature;
    Ok(Counted { blocks, span, rows, tokens, rest, opening, immature })
}

/// Returns the account's SYN balance before the block at `height`, including immature rewards. Returns `None` if the
/// node does not provide that state, usually because it has pruned it.
fn balance_before(book: &Book<'_>, height: u64) -> Outcome<Option<U256>> {
    match book.session.node.account_at(book.of.address, BlockReference::Height(Height(height - 1))) {
        Ok(account) => Ok(Some(account.balance.saturating_add(account.immature))),
        Err(CallError::Refused(_)) => Ok(None),
        Err(error) => Err(error.into()),
    }
}

/// Returns the tokens that the account used before the block at `height`, each with the height of its first transfer.
/// A statement shows their balances even if the period has no transfer of them.
fn tokens_before(book: &mut Book<'_>, height: u64) -> Outcome<BTreeMap<Address, u64>> {
    let session = book.session;
    // A history of tokens has no opening item, so the balance is unused.
    let mut pages =
        Pages::below(&session.node, book.of.address, HistoryKinds::Tokens, Height(height), U256::ZERO);
    let mut tokens = BTreeMap::new();
    while let Some(page) = pages.next(PAGE)? {
        book.load_token_metadata(&page.items)?;
        tokens.extend(page.items.iter().filter_map(|item| Some((item.token?, item.height.0))));
    }
    Ok(tokens)
}

impl Counted<'_> {
    fn matches_balance(&self) -> bool {
        self.rest.is_zero()
    }

    /// Returns all rows of the statement in order: history entries, token adjustments, and each asset's
    /// opening and closing balance.
    fn all_rows(&mut self, book: &mut Book<'_>) -> Outcome<Vec<Row>> {
        let mut items = std::mem::take(&mut self.rows);
        let [first, last] = self.span.boundary_heights();
        let opening = first.map_or(self.span.balance_before_history(), |_| to_unsigned(self.opening));
        let closing = items.iter().rfind(|row| row.token.is_none()).map_or(opening, |row| row.balance);
        let mut rows = vec![
            Row::balance_row(Cause::Opening, first, None, opening),
            Row::balance_row(Cause::Closing, last, None, closing),
        ];
        for token in Token::in_book_unchecked(book.session)? {
            self.tokens.entry(token.contract.address).or_insert(u64::MAX);
            book.add_token(token);
        }
        let mut transfers: BTreeMap<_, Vec<_>> = BTreeMap::new();
        items.iter_mut().for_each(|row| transfers.entry(row.token).or_default().push(row));
        for (token, first) in &self.tokens {
            let transfers = transfers.remove(&Some(*token)).unwrap_or_default();
            rows.extend(rows::reconcile_token_balances(book, &self.span, *token, *first, transfers)?);
        }
        rows.append(&mut items);
        rows.sort_by_key(Row::sort_key);
        Ok(rows)
    }

    /// Returns the timestamp of a row in the account statement. The opening and closing balances are dated at
    /// the start and end of `period`. If the period has not ended yet, the closing balance gets the time of
    /// the newest block.
    fn row_time(&mut self, book: &Book<'_>, row: &Row, period: &Period) -> Outcome<UnixMillis> {
        let is_over = self.span.heights.end <= self.blocks.tip
            || period.end <= date::to_signed_millis(book.session.status.clock);
        let millis = match &row.cause {
            Cause::Item(item) => return Ok(item.time),
            Cause::Opening if period.start > i64::MIN => period.start,
            Cause::Closing if is_over => period.end - 1,
            _ => date::to_signed_millis(self.blocks.time(row.height.unwrap_or(self.span.base))?)
                .clamp(period.start, period.end - 1),
        };
        Ok(UnixMillis(u64::try_from(millis).unwrap_or_default()))
    }

    fn incomplete_history_error(&self) -> Failure {
        let gap =
            to_unsigned(self.rest).map_or_default(|gap| format!(": {} SYN are missing", format_syn(gap)));
        let message =
            format!("the node's history does not add up to the balance{gap}, so there is no statement");
        Failure::new(Exit::Verification, codes::HISTORY_INCOMPLETE, message)
            .hint("query another node with --rpc")
    }

    fn remarks(&self) -> impl Iterator<Item = String> {
        let base = self.span.base;
        let immature = format_syn(self.immature);
        let remarks = [
            (base > 0).then(|| {
                format!("this node has pruned the blocks up to {base}, so the history begins there, with an opening balance")
            }),
            (!self.immature.is_zero()).then(|| format!("the current balance includes {immature} SYN of immature rewards")),
        ];
        remarks.into_iter().flatten()
    }
}

fn format_row(book: &Book<'_>, row: &Row, time: UnixMillis, base: u64, mark: Mark) -> Outcome<String> {
    let item = row.item();
    let token = book.token(row.token);
    let nft = item.filter(|item| item.kind == HistoryKind::Nft).map(|item| item.value);
    let places = if nft.is_some() { 0 } else { token.map_or(SYN_DECIMALS, |token| token.decimals) };
    let sign = if row.amount.is_negative() { "-" } else { "" };
    let other = item.map(|item| book.counterparty(item)).transpose()?.flatten();
    let name = other.map(|other| book.account(other)).transpose()?.and_then(|other| other.name);
    let name = name.as_ref().map(AsRef::as_ref).or(other.and_then(|other| book.label(other)));
    let name = name.or_else(|| book.name_in_list(item?));
    let (kind, note) = match &row.cause {
        Cause::Opening => ("opening", "the balance at the start of the period"),
        Cause::Closing => ("closing", "the balance at the end of the period"),
        Cause::Item(item) if item.kind != HistoryKind::Opening => {
            (kind(item), book.poisoning_warning(item).unwrap_or(book.note(item)))
        }
        Cause::Difference if row.height != Some(base) => {
            ("adjustment", "a change up to this block that no transfer explains")
        }
        _ if base == 0 => ("opening", "opening balance: the token's transfers do not explain it"),
        _ => ("opening", &*format!("opening balance: the node has pruned the blocks up to {base}")),
    };
    let cells = [
        Cell::Own(&date::exact(time)),
        Cell::Number(&row.height.unwrap_or_default().to_string()),
        Cell::Own(&item.and_then(|item| item.id).map_or_default(|id| id.to_string())),
        Cell::Own(kind),
        Cell::Own(&other.as_ref().map_or_default(format_address)),
        Cell::Text(name.unwrap_or_default()),
        Cell::Text(&format_asset_cell(token, nft)),
        Cell::Number(&format!("{sign}{}", decimal(row.amount.unsigned_abs(), places))),
        Cell::Number(&format_syn(row.fee)),
        Cell::Number(&row.balance.map_or_default(|balance| decimal(balance, places))),
        Cell::Text(note),
        Cell::Text(item.map_or("", |item| book.run(item))),
    ];
    Ok(format_csv_row(cells, mark))
}

fn kind(item: &HistoryItem) -> &'static str {
    match item.kind {
        _ if !item.succeeded => "failed",
        HistoryKind::Transaction => "transaction",
        HistoryKind::Contract => "contract",
        HistoryKind::Reward => "reward",
        HistoryKind::Minted => "minted",
        HistoryKind::Tips => "tips",
        HistoryKind::Genesis => "genesis",
        HistoryKind::Opening => "opening",
        HistoryKind::Token => "token",
        HistoryKind::Nft => "nft",
    }
}

/// Formats a statement's asset column, such as `SYN`, `gold (GLD)`, `0x… (GLD)` or `cats #7`. Any token can
/// claim any symbol, so the cell starts with the token's saved name or its address.
fn format_asset_cell(token: Option<&Token>, nft: Option<U256>) -> String {
    let Some(Token { contract, symbol, .. }) = token else { return "SYN".to_owned() };
    match nft {
        Some(number) => format!("{} #{number}", contract.name_or_address()),
        None if symbol.is_empty() => format!("{} (token)", contract.name_or_address()),
        None => format!("{} ({})", contract.name_or_address(), escape_and_truncate(symbol)),
    }
}
