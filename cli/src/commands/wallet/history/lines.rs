//! Formats an account's history as human-readable text, with one line per entry.

use synod_api::types::{HistoryItem, HistoryKind, PoolEntry};
use synod_client::failure::Outcome;
use synod_types::amount::format_syn;
use synod_types::{Address, U256};
use synod_wallet::statements::book::Book;
use synod_wallet::text::date;

use crate::amount::decimal;
use crate::formats::describe_depth;
use crate::output::{escape_and_quote, escape_and_truncate, escape_line};

/// The width of the date column, including the time zone. `NUMBER` is the width of the amount column.
const WHEN: usize = 20;
const NUMBER: usize = 16;

/// Formats the account's pending transactions, followed by its history entries.
pub(super) fn format_history(
    book: &Book<'_>,
    pending: &[PoolEntry],
    items: &[HistoryItem],
) -> Outcome<Vec<String>> {
    let waiting = pending.iter().map(|entry| format_pending_entry(book, entry));
    waiting.chain(items.iter().map(|item| format_history_item(book, item))).collect()
}

fn format_pending_entry(book: &Book<'_>, entry: &PoolEntry) -> Outcome<String> {
    let is_out = entry.sender == book.of.address;
    let counterparty =
        describe_counterparty(book, is_out, if is_out { entry.to } else { Some(entry.sender) })?;
    let number =
        format_signed_amount(book, Some(entry.sender), entry.to, entry.value, &format_syn(entry.value));
    let reason = entry.reason.as_deref().map_or("in the mempool".into(), escape_line);
    Ok(format!("{:>WHEN$}  {number} SYN  {counterparty}  {reason}  {}", "pending", entry.id))
}

fn format_history_item(book: &Book<'_>, item: &HistoryItem) -> Outcome<String> {
    let signed = |number: &str| format_signed_amount(book, item.sender, item.to, item.value, number);
    let amount = match book.token(item.token) {
        Some(token) if item.kind == HistoryKind::Nft => {
            format!("{} of {}", signed(&format!("#{}", item.value)), token.contract.name_or_address())
        }
        Some(token) => token.with_unit(&signed(&decimal(item.value, token.decimals))),
        None => format!("{} SYN", signed(&format_syn(item.value))),
    };
    let is_out = book.is_outgoing(item);
    let other = book.counterparty(item)?;
    let counterparty = match item.kind {
        HistoryKind::Reward => "mining reward".to_owned(),
        HistoryKind::Minted => "minted by the committee".to_owned(),
        HistoryKind::Contract if other.is_none() => "inside a transaction".to_owned(),
        HistoryKind::Tips => "tips".to_owned(),
        HistoryKind::Genesis => "from the genesis".to_owned(),
        HistoryKind::Opening => "opening balance".to_owned(),
        HistoryKind::Token | HistoryKind::Nft if other == Some(Address::ZERO) => {
            if is_out { "burned" } else { "minted" }.to_owned()
        }
        HistoryKind::Transaction if item.to.is_none() && other.is_some() && is_out => {
            format!("{}, a new contract", describe_counterparty(book, true, other)?)
        }
        _ => describe_counterparty(book, is_out, other)?,
    };
    let session = book.session;
    let depth = if session.network_has_committee() && item.height <= session.status.settled_height {
        "final".to_owned()
    } else {
        describe_depth(item.depth, false)
    };
    let parts = [
        Some(format!("{} UTC  {amount}  {counterparty}", date::format_to_minute(item.time))),
        Some(book.note(item))
            .filter(|note| !note.is_empty())
            .map(|note| escape_and_quote(&escape_and_truncate(note))),
        (is_out && !item.fee.is_zero()).then(|| format!("fee {} SYN", format_syn(item.fee))),
        book.poisoning_warning(item).map(|mark| format!("({mark})")),
        (!item.succeeded).then(|| "FAILED".to_owned()),
        Some(format!("block {}, {depth}", item.height)),
        item.id.map(|id| id.to_string()),
    ];
    Ok(parts.into_iter().flatten().collect::<Vec<_>>().join("  "))
}

/// Right-aligns an amount in its column, with `+` if the account received it and `-` if the account sent it.
fn format_signed_amount(
    book: &Book<'_>,
    sender: Option<Address>,
    to: Option<Address>,
    value: U256,
    number: &str,
) -> String {
    let us = Some(book.of.address);
    let sign = match (sender == us, to == us) {
        _ if value.is_zero() && !number.starts_with('#') => "",
        (true, true) => "",
        (true, false) => "-",
        (false, _) => "+",
    };
    format!("{:>NUMBER$}", format!("{sign}{number}"))
}

/// Describes the counterparty of a history entry, such as `to bob (the plumber)` or `from 0x…`.
fn describe_counterparty(book: &Book<'_>, is_out: bool, other: Option<Address>) -> Outcome<String> {
    let Some(other) = other else {
        return Ok(if is_out { "a new contract" } else { "from the network" }.to_owned());
    };
    if other == book.of.address {
        return Ok("to itself".to_owned());
    }
    let label = book.label(other).map_or_default(|label| format!(" ({})", escape_line(label)));
    Ok(format!("{} {}{label}", if is_out { "to" } else { "from" }, book.account(other)?.name_or_address()))
}
