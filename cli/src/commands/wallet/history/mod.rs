//! `synod wallet history`: lists the changes of an account's balance and tokens, as [`lines`] for people or as a
//! [`statements`] for spreadsheets. `book` has the names and notes for both. A statement takes its `blocks` from
//! its period, and its `rows` from the history and the balances.

mod lines;

use std::fmt;

use clap::Args;
use serde::Serialize;
use synod_api::types::{HistoryItem, HistoryKinds, HistoryPage, PoolEntry};
use synod_types::address::format_address;
use synod_types::{Address, Height};

use crate::client::{Node, Settle};
use crate::context::Context;
use crate::date::{self, Period};
use crate::failure::{Failure, Outcome};
use crate::output::shell_word;
use crate::table::Mark;
use crate::wallet::pages::{PAGE, Pages};
use crate::wallet::statements::book::Book;
use crate::wallet::statements::{self, OF_AN_EARLIER_RELEASE};

/// List the payments from and to an account, newest first; or write its statement
///
/// Also lists payments by contracts, mining rewards, tips, and tokens. With --csv it writes the whole history for a
/// spreadsheet: oldest first, with the balance after each row, and a period's opening and closing balance. Times are in UTC.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  synod wallet history alice\n  synod wallet history alice --limit 100 --json\n  synod wallet history alice --csv --since 2026-01-01 --until 2026-03-31 > quarter.csv"
)]
pub(crate) struct History {
    /// A name or an address
    account: String,
    /// Number of entries
    #[arg(long, default_value_t = 20, value_parser = clap::value_parser!(u32).range(1..=1000))]
    limit: u32,
    /// Continue an earlier list, from its next_cursor
    #[arg(long, value_name = "CURSOR")]
    cursor: Option<String>,
    /// Write the whole history as a table, with the balance after each row
    #[arg(long, conflicts_with_all = ["limit", "cursor"])]
    csv: bool,
    /// Begin with this day, month or time: 2026-03-01, 2026-03, "2026-03-01 14:30"
    #[arg(long, value_name = "DATE", value_parser = date::period)]
    since: Option<Period>,
    /// End with this day, month or time, and include it
    #[arg(long, value_name = "DATE", value_parser = date::period)]
    until: Option<Period>,
    /// The decimal mark of the table; with a comma, semicolons separate the cells [default: point]
    #[arg(long, value_parser = crate::wallet::values::mark(), ignore_case = true, value_name = "MARK", requires = "csv")]
    decimal: Option<Mark>,
}

#[derive(Debug, Serialize)]
struct AccountHistory {
    address: String,
    pending: Vec<PoolEntry>,
    /// Its items are those in wei, so that programs can add them up.
    #[serde(flatten)]
    page: HistoryPage,
    /// The transfers of tokens in the same page.
    token_items: Vec<HistoryItem>,
    /// False if the node lists only transactions.
    all_kinds: bool,
    /// The transactions of others that moved 0 of a token from or to the account.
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
            return Err(Failure::usage("usage", "--csv and --json are two formats: choose one"));
        }
        let session = context.session()?;
        let mut book =
            Book::open(&context.wallet()?, &context.output, &session, session.names.account(&self.account)?)?;
        let mut warnings = Vec::from_iter(session.lag());
        warnings.iter().for_each(|warning| context.output.warning(warning));
        if self.csv {
            let statement =
                statements::make(&context.output, &mut book, &period, self.decimal.unwrap_or(Mark::Point))?;
            context.output.text(&statement.csv);
            statement.warnings.iter().for_each(|warning| context.output.warning(warning));
            return Ok(());
        }
        let address = book.of.address;
        let mut pages = Pages::new(&session.node, address, HistoryKinds::All, self.cursor.clone());
        let mut page = self.gather(&mut pages, &period)?;
        let shows_pending = self.cursor.is_none() && self.until.is_none();
        let pending = if shows_pending { waiting(&session.node, address)? } else { Vec::new() };
        book.learn_tokens(&page.items)?;
        warnings.extend(session.questions.warning().inspect(|warning| context.output.warning(warning)));
        let lines = lines::of(&book, &pending, &page.items)?;
        let token_items = page.items.extract_if(.., |item| item.token.is_some()).collect();
        let all_kinds = pages.is_whole();
        let has_period = self.since.is_some() || self.until.is_some();
        let address = format_address(&address);
        context.output.result(&AccountHistory {
            address,
            pending,
            page,
            token_items,
            all_kinds,
            unasked: book.unasked.iter().map(ToString::to_string).collect(),
            warnings,
            lines,
            has_period,
        });
        if !all_kinds {
            context.output.warning(OF_AN_EARLIER_RELEASE);
        }
        Ok(())
    }

    fn period(&self) -> Outcome<Period> {
        let start = self.since.as_ref().map_or(i64::MIN, |since| since.start);
        let end = self.until.as_ref().map_or(i64::MAX, |until| until.end);
        if start < end {
            Ok(start..end)
        } else {
            Err(Failure::usage("usage", "--since is later than --until"))
        }
    }

    /// Up to `limit` items of the period, as one page.
    fn gather(&self, pages: &mut Pages<'_>, period: &Period) -> Outcome<HistoryPage> {
        if self.until.is_some() {
            skip_later(pages, period.end)?;
        }
        let mut gathered: Option<HistoryPage> = None;
        let mut room = self.limit;
        while room > 0
            && let Some(mut page) = pages.next(room).settle()?
        {
            let is_last = page.items.last().is_some_and(|item| date::millis(item.time) < period.start);
            page.items.retain(|item| period.contains(&date::millis(item.time)));
            room = if is_last { 0 } else { room.saturating_sub(page.items.len() as u32) };
            let all = gathered.get_or_insert_with(|| HistoryPage { items: Vec::new(), ..page.clone() });
            all.items.append(&mut page.items);
            all.next_cursor = page.next_cursor.filter(|_| !is_last);
        }
        Ok(gathered.expect("a history has a first page"))
    }
}

/// Passes over the full pages that hold only items from `end` on.
fn skip_later(pages: &mut Pages<'_>, end: i64) -> Outcome<()> {
    let is_later = |page: HistoryPage| {
        page.next_cursor.is_some() && page.items.iter().all(|item| date::millis(item.time) >= end)
    };
    let mut ahead = pages.clone();
    while ahead.next(PAGE).settle()?.is_some_and(is_later) {
        *pages = ahead.clone();
    }
    Ok(())
}

/// The waiting payments from and to an account. Payments to it may be missing: the node lists all transactions of one
/// sender, but only the first thousand of all senders.
fn waiting(node: &Node, address: Address) -> Outcome<Vec<PoolEntry>> {
    let mut entries = node.pool(Some(address)).settle()?.entries;
    let others = node.pool(None).settle()?.entries;
    entries.extend(others.into_iter().filter(|one| one.to == Some(address) && one.sender != address));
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
            Some(cursor) => write!(formatter, "more: --cursor {}", shell_word(cursor)),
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
