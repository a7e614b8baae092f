//! An account's statement: its whole history as a table, oldest first, with the balance after each row.
//!
//! The history comes newest first, so the balances are counted back from the account's present ones. The coins must
//! then end at zero, or the statement is refused. A token's contract may change balances without a transfer, so the
//! rest of a token becomes an opening row, and its balances are left empty if they cannot be true.

use std::collections::BTreeMap;

use synod_api::types::{BlockReference, HistoryItem, HistoryKind, HistoryKinds};
use synod_types::address::format_address;
use synod_types::amount::format_syn;
use synod_types::{Address, Height, U256};

use super::OF_AN_EARLIER_RELEASE;
use super::book::Book;
use crate::amount::decimal;
use crate::client::Settle;
use crate::context::Context;
use crate::date::{self, Period};
use crate::failure::{Exit, Failure, Outcome};
use crate::output::{briefly, count};
use crate::table::Mark;
use crate::table::write::{Cell, line};
use crate::wallet::pages::{PAGE, Pages};
use crate::wallet::token::{self, Token};

const HEADER: [&str; 11] =
    ["time", "block", "id", "kind", "address", "name", "asset", "amount", "fee", "balance", "note"];
/// How often the history is read. A reorganisation meanwhile spoils the sum.
const ATTEMPTS: usize = 2;
/// How many rows are printed at once.
const CHUNK: usize = 1_000;

/// Balances, as they were before the items that were counted so far. `None` is a balance that cannot be true.
struct Balances {
    holder: Address,
    coins: Option<U256>,
    tokens: BTreeMap<Address, Option<U256>>,
}

/// A history that was read to its end.
struct Counted {
    /// The items of the period, newest first, each with its asset's balance after it.
    rows: Vec<(HistoryItem, Option<U256>)>,
    rest: Balances,
    immature: U256,
    base: Height,
    is_whole: bool,
}

/// Prints the statement for `period`.
///
/// # Errors
/// When the node's history does not add up to the balance. Then nothing is printed.
pub(super) fn write(context: &Context, book: &mut Book<'_>, period: &Period, mark: Mark) -> Outcome<()> {
    let mut counted = read(context, book, period)?;
    for _ in 1..ATTEMPTS {
        if counted.is_whole && !counted.adds_up() {
            counted = read(context, book, period)?;
        }
    }
    if !counted.adds_up() {
        return Err(counted.refusal());
    }
    context.output.text(&line(HEADER.map(Cell::Own), mark));
    for chunk in counted.rows.rchunks(CHUNK) {
        let rows = chunk.iter().rev().map(|(item, balance)| {
            let is_true =
                item.token.is_none_or(|token| counted.rest.tokens.get(&token).is_some_and(Option::is_some));
            row(book, item, balance.filter(|_| is_true), counted.base, mark)
        });
        context.output.text(&rows.collect::<Outcome<String>>()?);
    }
    counted.remarks().for_each(|remark| context.output.warning(remark));
    Ok(())
}

fn read(context: &Context, book: &mut Book<'_>, period: &Period) -> Outcome<Counted> {
    let (session, holder) = (book.session, book.of.address);
    let progress = context.output.progress("reading the history");
    let mut pages = Pages::new(&session.node, holder, HistoryKinds::All, None);
    let mut next = pages.next(PAGE).settle()?;
    let (height, mut base) = next.as_ref().map(|page| (page.height, page.base_height)).unwrap_or_default();
    let at = BlockReference::Height(height);
    let account = session.node.account_at(holder, at).settle()?;
    let coins = account.balance.checked_add(account.immature);
    let mut rest = Balances { holder, coins, tokens: BTreeMap::new() };
    if pages.is_whole() {
        let known = Token::known(session)?;
        rest.add_tokens(book, known.iter().map(|token| token.contract.address).collect(), at)?;
        known.into_iter().for_each(|token| book.add_token(token));
    }
    let (mut rows, mut oldest, mut time, mut seen) = (Vec::new(), None, i64::MAX, 0);
    while let Some(page) = next {
        book.learn_tokens(&page.items)?;
        rest.add_tokens(book, page.items.iter().filter_map(|item| item.token).collect(), at)?;
        (base, seen) = (base.max(page.base_height), seen + page.items.len() as u64);
        oldest = page.items.last().cloned().or(oldest);
        for item in page.items {
            let balance = rest.count_back(&item);
            // A mined block's time may be before its parent's. The period must still be one piece of the history.
            time = time.min(date::millis(item.time));
            rows.extend(period.contains(&time).then_some((item, balance)));
        }
        progress.say(format!("reading the history: {}", count(seen, "item")));
        next = pages.next(PAGE).settle()?;
    }
    if let Some(oldest) = oldest.filter(|_| period.contains(&time)) {
        // The coins' opening balance stays the first row.
        let first = rows.pop_if(|(item, _)| matches!(item.kind, HistoryKind::Opening | HistoryKind::Genesis));
        rows.extend(rest.openings(&oldest).chain(first));
    }
    Ok(Counted { rows, rest, immature: account.immature, base, is_whole: pages.is_whole() })
}

impl Balances {
    /// Asks for the balances in those tokens that are new.
    fn add_tokens(&mut self, book: &Book<'_>, mut tokens: Vec<Address>, at: BlockReference) -> Outcome<()> {
        tokens.sort_unstable();
        tokens.dedup();
        tokens.retain(|token| !self.tokens.contains_key(token));
        let balances = token::balances(book.session, &tokens, self.holder, at)?;
        self.tokens.extend(tokens.into_iter().zip(balances));
        Ok(())
    }

    /// Returns the balance of the item's asset after it, and undoes the item.
    fn count_back(&mut self, item: &HistoryItem) -> Option<U256> {
        let (gained, lost) = change(item, self.holder);
        let balance = match item.token {
            Some(token) => self.tokens.entry(token).or_default(),
            None => &mut self.coins,
        };
        let before = balance.and_then(|after| after.checked_add(lost)?.checked_sub(gained));
        std::mem::replace(balance, before)
    }

    /// A row for each token that the account held before the `oldest` item.
    fn openings(&self, oldest: &HistoryItem) -> impl Iterator<Item = (HistoryItem, Option<U256>)> {
        let held = self
            .tokens
            .iter()
            .filter_map(|(token, rest)| Some((*token, rest.filter(|rest| !rest.is_zero())?)));
        held.map(move |(token, value)| {
            let (kind, token, to) = (HistoryKind::Opening, Some(token), Some(self.holder));
            let (id, sender, fee, succeeded) = (None, None, U256::ZERO, true);
            (
                HistoryItem { kind, token, id, sender, to, value, fee, succeeded, ..oldest.clone() },
                Some(value),
            )
        })
    }
}

impl Counted {
    fn adds_up(&self) -> bool {
        self.rest.coins == Some(U256::ZERO)
    }

    fn refusal(&self) -> Failure {
        let gap =
            self.rest.coins.map(|gap| format!(": {} SYN are missing", format_syn(gap))).unwrap_or_default();
        let message =
            format!("the node's history does not add up to the balance{gap}, so there is no statement");
        Failure::new(Exit::Verification, "history_incomplete", message).hint(match self.is_whole {
            true => "ask another node with --rpc",
            false => "this node is of an earlier release, and lists only transactions: upgrade it, or ask another with --rpc",
        })
    }

    fn remarks(&self) -> impl Iterator<Item = String> {
        let (base, immature) = (self.base, format_syn(self.immature));
        let remarks = [
            (base > Height(0)).then(|| {
                format!("this node has pruned the blocks up to {base}, so the history begins there, with an opening balance")
            }),
            (!self.immature.is_zero()).then(|| format!("the present balance includes {immature} SYN of immature rewards")),
            (!self.is_whole).then(|| format!("{OF_AN_EARLIER_RELEASE}; the rows do add up to the balance")),
        ];
        remarks.into_iter().flatten()
    }
}

/// The amounts that `holder` gained and lost of the item's asset. Lost coins include the fee.
fn change(item: &HistoryItem, holder: Address) -> (U256, U256) {
    let moved = match item.kind {
        HistoryKind::Token => item.value,
        HistoryKind::Nft => U256::from(1),
        _ => return item.gained_and_lost(holder),
    };
    let if_holder = |side: Option<Address>| if side == Some(holder) { moved } else { U256::ZERO };
    (if_holder(item.to), if_holder(item.sender))
}

fn row(
    book: &Book<'_>,
    item: &HistoryItem,
    balance: Option<U256>,
    base: Height,
    mark: Mark,
) -> Outcome<String> {
    let token = book.token(item);
    let number = |amount: U256| match token {
        Some(_) if item.kind == HistoryKind::Nft => amount.to_string(),
        Some(token) => decimal(amount, token.decimals),
        None => format_syn(amount),
    };
    let fee = if token.is_none() && book.is_out(item) { item.fee } else { U256::ZERO };
    let (gained, lost) = change(item, book.of.address);
    let lost = lost.saturating_sub(fee);
    let amount = if lost > gained { format!("-{}", number(lost - gained)) } else { number(gained - lost) };
    let other = book.other(item)?;
    let name = other.map(|other| book.account(other)).transpose()?.and_then(|other| other.name);
    let name = name.as_ref().map(AsRef::as_ref).or(other.and_then(|other| book.label(other)));
    let note = match item.kind {
        HistoryKind::Opening if base > Height(0) => {
            format!("opening balance: the node has pruned the blocks up to {base}")
        }
        HistoryKind::Opening => "opening balance: the token's transfers do not explain it".to_owned(),
        _ => book.note(item).to_owned(),
    };
    let cells = [
        Cell::Own(&date::exact(item.time)),
        Cell::Number(&item.height.to_string()),
        Cell::Own(&item.id.map(|id| id.to_string()).unwrap_or_default()),
        Cell::Own(kind(item)),
        Cell::Own(&other.as_ref().map(format_address).unwrap_or_default()),
        Cell::Text(name.unwrap_or_default()),
        Cell::Text(&asset(item, token)),
        Cell::Number(&amount),
        Cell::Number(&format_syn(fee)),
        Cell::Number(&balance.map(number).unwrap_or_default()),
        Cell::Text(&note),
    ];
    Ok(line(cells, mark))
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

/// `SYN`, `gold (GLD)`, `0x… (GLD)` or `cats #7`. A token's own words never come first.
fn asset(item: &HistoryItem, token: Option<&Token>) -> String {
    match token {
        None => "SYN".to_owned(),
        Some(token) if item.kind == HistoryKind::Nft => format!("{} #{}", token.contract.short(), item.value),
        Some(token) if token.symbol.is_empty() => format!("{} (token)", token.contract.short()),
        Some(token) => format!("{} ({})", token.contract.short(), briefly(&token.symbol)),
    }
}
