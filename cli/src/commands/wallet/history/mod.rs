//! `synod wallet history` lists the changes to an account's coin and token balances.
//!
//! [`lines`] formats the history as text, and [`statements`] builds a CSV statement for spreadsheets. Both
//! get names and notes from the `book` module. For a statement, `blocks` maps the period to block heights,
//! and `rows` combines the history with the balances.
//!
//! In JSON, `items` has the changes of the SYN balance in wei, and `token_items` has the token transfers.
//! `unasked` lists the third-party transactions that transferred zero tokens from or to the account, as
//! address poisoning does.

mod lines;

use std::fmt;

use clap::Args;
use serde::Serialize;
use synod_api::codes;
use synod_api::types::{HistoryItem, HistoryKinds, HistoryPage, PoolEntry};
use synod_client::failure::{Failure, Outcome};
use synod_types::address::format_address;
use synod_types::{Address, Height};
use synod_wallet::session::pages::{PAGE, Pages};
use synod_wallet::statements;
use synod_wallet::statements::book::Book;
use synod_wallet::tables::Mark;
use synod_wallet::text::date::{self, Period};
use synod_wallet::tokens::asset::Asset;

use crate::client::Node;
use crate::context::Context;
use crate::output::shell_quote;

/// List an account's payments, newest first, or export a CSV statement
///
/// The history also includes payments made by contracts, mining rewards, tips and token transfers. Times are
/// in UTC.
///
/// With --csv, writes the whole history for a spreadsheet, oldest first. The statement shows the balance
/// after each row, and the opening and closing balances of the selected period.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  synod wallet history alice\n  synod wallet history alice --limit 100 --json\n  synod wallet history alice --csv --since 2026-01-01 --until 2026-03-31 > quarter.csv"
)]
pub(crate) struct History {
    /// Account to show (name or address)
    account: String,
    /// Maximum number of entries to show
    #[arg(long, default_value_t = 20, value_parser = clap::value_parser!(u32).range(1..=1000))]
    limit: u32,
    /// Continue an earlier listing from its next_cursor
    #[arg(long, value_name = "CURSOR")]
    cursor: Option<String>,
    /// Write the whole history as CSV, with the balance after each row
    #[arg(long, conflicts_with_all = ["limit", "cursor"])]
    csv: bool,
    /// Limit the CSV output to this ERC-20 token (contract name or address); the fees are rows in SYN, and are left out
    #[arg(long, value_name = "TOKEN", requires = "csv")]
    token: Option<String>,
    /// Start at this day, month or time, such as 2026-03-01, 2026-03 or "2026-03-01 14:30"
    #[arg(long, value_name = "DATE", value_parser = date::parse_period)]
    since: Option<Period>,
    /// End with this day, month or time (inclusive)
    #[arg(long, value_name = "DATE", value_parser = date::parse_period)]
    until: Option<Period>,
    /// Decimal separator in the CSV output; with a comma, cells are separated by semicolons [default: point]
    #[arg(long, value_parser = crate::wallet::values::decimal_mark_parser(), ignore_case = true, value_name = "MARK", requires = "csv")]
    decimal: Option<Mark>,
}

#[derive(Debug, Serialize)]
struct AccountHistory {
    address: String,
    pending: Vec<PoolEntry>,
    /// The history page without token transfers. All its amounts are in wei, so scripts can sum them.
    #[serde(flatten)]
    page: HistoryPage,
    /// The token transfers from the same history page.
    token_items: Vec<HistoryItem>,
    /// Always true. Scripts may read the field.
    all_kinds: bool,
    /// The ids of third-party transactions that transferred zero tokens from or to the account, as address
    /// poisoning does.
    unasked: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    warnings: Vec<String>,
    #[serde(skip)]
    lines: Vec<String>,
    #[serde(skip)]
    has_period: bool,
}

impl History {
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        let period = self.period()?;
        if self.csv && context.output.is_json() {
            return Err(Failure::usage(
                codes::USAGE,
                "--csv and --json cannot be used together; choose one format",
            ));
        }
        let session = context.read_only_session()?;
        let mut book =
            Book::open(&context.wallet_directory()?, &session, session.names.account(&self.account)?)?;
        let mut warnings = Vec::from_iter(session.lag_warning());
        warnings.iter().for_each(|warning| context.output.warning(warning));
        if self.csv {
            let only = self.token.as_deref().map(|token| Asset::named(&session, Some(token))).transpose()?;
            let mark = self.decimal.unwrap_or(Mark::Point);
            let statement = statements::make(&context.output, &mut book, &period, only.as_ref(), mark)?;
            context.output.text(&statement.csv);
            statement.warnings.iter().for_each(|warning| context.output.warning(warning));
            return Ok(());
        }
        let address = book.of.address;
        let mut pages = Pages::new(&session.node, address, HistoryKinds::All, self.cursor.clone());
        let mut page = self.collect_page(&mut pages, &period)?;
        let shows_pending = self.cursor.is_none() && self.until.is_none();
        let pending = if shows_pending { pending_transactions(&session.node, address)? } else { Vec::new() };
        book.load_notes(&context.output, &page.items);
        book.load_token_metadata(&page.items)?;
        warnings.extend(session.questions.warning().inspect(|warning| context.output.warning(warning)));
        let lines = lines::format_history(&book, &pending, &page.items)?;
        let token_items = page.items.extract_if(.., |item| item.token.is_some()).collect();
        let has_period = self.since.is_some() || self.until.is_some();
        let address = format_address(&address);
        context.output.result(&AccountHistory {
            address,
            pending,
            page,
            token_items,
            all_kinds: true,
            unasked: book.unasked.iter().map(ToString::to_string).collect(),
            warnings,
            lines,
            has_period,
        });
        Ok(())
    }

    fn period(&self) -> Outcome<Period> {
        let start = self.since.as_ref().map_or(i64::MIN, |since| since.start);
        let end = self.until.as_ref().map_or(i64::MAX, |until| until.end);
        if start < end {
            Ok(start..end)
        } else {
            Err(Failure::usage(codes::USAGE, "--since is later than --until"))
        }
    }

    /// Collects up to `limit` history entries within `period` into a single page.
    fn collect_page(&self, pages: &mut Pages<'_>, period: &Period) -> Outcome<HistoryPage> {
        if self.until.is_some() {
            skip_pages_after(pages, period.end)?;
        }
        let mut gathered: Option<HistoryPage> = None;
        let mut room = self.limit;
        while room > 0
            && let Some(mut page) = pages.next(room)?
        {
            let is_last =
                page.items.last().is_some_and(|item| date::to_signed_millis(item.time) < period.start);
            page.items.retain(|item| period.contains(&date::to_signed_millis(item.time)));
            room = if is_last { 0 } else { room.saturating_sub(page.items.len() as u32) };
            let all = gathered.get_or_insert_with(|| HistoryPage { items: Vec::new(), ..page.clone() });
            all.items.append(&mut page.items);
            all.next_cursor = if is_last { None } else { page.next_cursor };
        }

        let mut page = gathered.expect("a history has a first page");
        // A node gives a cursor after every full page, even if no entry follows.
        if page.next_cursor.is_some() && !has_entry_since(pages, period.start)? {
            page.next_cursor = None;
        }
        Ok(page)
    }
}

/// Returns true if `pages` has a further entry at or after the time `start`.
fn has_entry_since(pages: &mut Pages<'_>, start: i64) -> Outcome<bool> {
    while let Some(page) = pages.next(1)? {
        if let Some(item) = page.items.first() {
            return Ok(date::to_signed_millis(item.time) >= start);
        }
    }
    Ok(false)
}

/// Advances `pages` past the full pages whose entries are all at or after the time `end`.
fn skip_pages_after(pages: &mut Pages<'_>, end: i64) -> Outcome<()> {
    let is_later = |page: HistoryPage| {
        page.next_cursor.is_some() && page.items.iter().all(|item| date::to_signed_millis(item.time) >= end)
    };
    let mut ahead = pages.clone();
    while ahead.next(PAGE)?.is_some_and(is_later) {
        *pages = ahead.clone();
    }
    Ok(())
}

/// Returns the account's outgoing and incoming pending transactions.
///
/// Some incoming transactions may be missing: the node lists all transactions of one sender, but only the
/// first thousand of the whole mempool.
fn pending_transactions(node: &Node, address: Address) -> Outcome<Vec<PoolEntry>> {
    let mut entries = node.pool(Some(address))?.entries;
    let others = node.pool(None)?.entries;
    entries.extend(others.into_iter().filter(|entry| entry.to == Some(address) && entry.sender != address));
    Ok(entries)
}

impl fmt::Display for AccountHistory {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let base = self.page.base_height;
        if self.lines.is_empty() {
            formatter.write_str(if self.has_period { "nothing in this period" } else { "nothing yet" })?;
            return match base {
                Height(0) => Ok(()),
                _ => write!(formatter, " since block {base}; this node has pruned the blocks up to there"),
            };
        }
        for line in &self.lines {
            writeln!(formatter, "{line}")?;
        }
        match &self.page.next_cursor {
            Some(cursor) => write!(formatter, "more: --cursor {}", shell_quote(cursor)),
            None if base > Height(0) => {
                write!(
                    formatter,
                    "earlier payments are missing: this node has pruned the blocks up to {base}"
                )
            }
            None => Ok(()),
        }
    }
}
