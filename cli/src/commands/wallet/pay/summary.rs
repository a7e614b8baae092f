//! The summary that the user sees before a list is paid.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::fmt::{self, Write};

use serde::Serialize;
use synod_api::types::{AccountView, BlockReference};
use synod_types::U256;
use synod_types::address::format_address;
use synod_types::amount::{format_gwei, format_syn};

use super::Paying;
use super::results::Line;
use crate::failure::{Exit, Failure, Outcome};
use crate::output::{briefly, count};
use crate::table::ranges;
use crate::wallet::draft::Wei;
use crate::wallet::list::journal::Standing;
use crate::wallet::list::{Entry, List};
use crate::wallet::names::Account;
use crate::wallet::token::TokenAmount;

/// How many rows of each kind are shown one by one.
const SHOWN: usize = 20;

/// The figures of a list.
pub(super) struct Summary<'a> {
    paying: &'a Paying<'a>,
    /// The rows that are not paid yet, and their sum.
    due: (usize, U256),
    /// The sum that the account must hold, and what it holds, of the list's asset.
    needed: U256,
    held: U256,
    /// The account's coins, which pay the fees.
    coins: U256,
    highest_fee: U256,
    /// How many rows `--again` pays once more.
    repeated: usize,
    warnings: Vec<String>,
}

/// The result of `--dry-run`.
#[derive(Serialize)]
struct Preview<'a> {
    from: String,
    /// The sum of all rows in the token, if they are in one.
    token: Option<TokenAmount>,
    rows: Vec<Line<'a>>,
    /// The sum of all rows, and of those that are not paid yet.
    total: String,
    due: String,
    highest_fee: Wei,
    /// The rows that have the same recipient and amount as an earlier row.
    repeated_rows: Vec<usize>,
    /// How many rows `--again` pays once more.
    again: usize,
    warnings: &'a [String],
    #[serde(skip)]
    text: String,
}

impl<'a> Summary<'a> {
    /// Sums up a list, as it stands for `account`.
    pub(super) fn new(
        paying: &'a Paying<'a>,
        list: &List,
        account: &AccountView,
        repeated: usize,
        doubt: Option<String>,
    ) -> Outcome<Self> {
        let held = match paying.asset.token() {
            Some(token) => token.balance(
                paying.payment.session,
                account.address,
                BlockReference::Height(account.height),
            )?,
            None => account.balance,
        };
        let due = || list.entries.iter().filter(|entry| is_due(list, entry));
        let warnings = doubt.into_iter().chain(changed_amounts(list)).collect();
        let (needed, coins) = (sum(unspent(list, account)), account.balance);
        Ok(Self {
            paying,
            due: (due().count(), sum(due())),
            needed,
            held,
            coins,
            highest_fee: U256::ZERO,
            repeated,
            warnings,
        })
    }

    /// Adds the fees, once the entries have their gas limits.
    pub(super) fn add_fees(&mut self, list: &List, account: &AccountView) {
        let gas: U256 = unspent(list, account).map(|entry| U256::from(entry.gas)).sum();
        self.highest_fee = gas.saturating_mul(U256::from(self.paying.fees.max_fee));
    }

    /// The coins that the list may cost, with the fees.
    pub(super) fn coins_needed(&self) -> U256 {
        self.highest_fee.saturating_add(if self.paying.asset.token().is_none() {
            self.needed
        } else {
            U256::ZERO
        })
    }

    /// The failure for an account that holds less than the rows' sum.
    pub(super) fn shortfall(&self) -> Option<Failure> {
        let (asset, name) = (&self.paying.asset, self.paying.signer.account().short());
        (self.needed > self.held).then(|| {
            let message = format!(
                "{name} has {}, but the rows need {}",
                asset.told(self.held),
                asset.told(self.needed)
            );
            Failure::new(Exit::Refused, "insufficient_funds", message).details(
                serde_json::json!({"balance": self.held.to_string(), "needed": self.needed.to_string()}),
            )
        })
    }

    /// The question to confirm.
    pub(super) fn question(&self) -> String {
        let again =
            if self.repeated > 0 { format!(", {} of them once more", self.repeated) } else { String::new() };
        format!("Pay {} in {}{again}?", self.paying.asset.told(self.due.1), count(self.due.0 as u64, "row"))
    }

    /// Shows the summary beside the command's result.
    pub(super) fn show(&self, list: &List) -> Outcome<()> {
        let output = &self.paying.payment.context.output;
        output.note(self.text(list)?);
        self.warnings.iter().for_each(|warning| output.warning(warning));
        Ok(())
    }

    /// Prints the summary as the command's result.
    pub(super) fn print(mut self, list: &List) -> Outcome<()> {
        let lacking = self.coins_needed().saturating_sub(self.coins);
        let for_fees = || format!("with the fees, the account lacks {} SYN", format_syn(lacking));
        let shortfall = self.shortfall().map(|failure| failure.to_string());
        self.warnings.extend(shortfall.or_else(|| (!lacking.is_zero()).then(for_fees)));
        let (paying, total) = (self.paying, sum(list.entries.iter()));
        let output = &paying.payment.context.output;
        let lines =
            list.entries.iter().filter(|_| output.is_json()).map(|entry| Line::new(paying, list, entry));
        output.result(&Preview {
            from: format_address(&paying.signer.account().address),
            token: paying.asset.token().map(|token| token.amount(total)),
            rows: lines.collect(),
            total: total.to_string(),
            due: self.due.1.to_string(),
            highest_fee: Wei(self.highest_fee),
            repeated_rows: equal_rows(list).into_iter().map(|(row, _)| row).collect(),
            again: self.repeated,
            warnings: &self.warnings,
            text: self.text(list)? + "nothing was paid; run the command without --dry-run to pay",
        });
        self.warnings.iter().for_each(|warning| output.warning(warning));
        Ok(())
    }

    fn text(&self, list: &List) -> Outcome<String> {
        let Paying { asset, signer, fees, payment, .. } = self.paying;
        let rows_that = |fits: fn(Standing) -> bool| {
            Vec::from_iter(list.entries.iter().filter(|entry| fits(list.standing(entry))))
        };
        let mut text = self
            .rows("paid before, and skipped", &rows_that(|standing| matches!(standing, Standing::Paid(_))))?;
        text += &self
            .rows("perhaps paid before, and skipped", &rows_that(|standing| standing == Standing::Unknown))?;
        text += &self.rows(
            "failed before, and skipped until that is settled",
            &rows_that(|standing| matches!(standing, Standing::Failed(_))),
        )?;
        text += &self
            .rows("begun before, and now finished", &rows_that(|standing| standing == Standing::Pending))?;
        text += &self.rows("to pay", &rows_that(|standing| standing == Standing::Due))?;
        let mut line = |title: &str, value: String| text += &format!("  {title:<8} {value}\n");
        line("rows", format!("{} to pay, of {}", self.due.0, list.entries.len()));
        line("total", asset.told(self.due.1));
        line(
            "fee",
            format!(
                "at most {}, at {} gwei for each gas",
                Wei(self.highest_fee),
                format_gwei(U256::from(fees.max_fee))
            ),
        );
        let equal = equal_rows(list);
        if let Some((row, first)) = equal.first() {
            let rows = ranges(equal.iter().map(|(row, _)| *row));
            line(
                "repeated",
                format!(
                    "{rows}: the same payment as an earlier row (row {row} as row {first}); each is paid"
                ),
            );
        }
        if self.repeated > 0 {
            line("again", format!("{} paid before, and will be paid once more", were(self.repeated)));
        } else if self.paying.command.options.again && self.due.0 < list.entries.len() {
            line("again", "goes on with the last --again, which was not finished".to_owned());
        }
        asset.token().into_iter().for_each(|token| line("token", token.contract.to_string()));
        line("from", signer.account().to_string());
        line("on", payment.session.network.title());
        Ok(text)
    }

    /// Some rows under a title. Beyond the first ones, only their numbers and the addresses of their names are shown.
    fn rows(&self, title: &str, entries: &[&Entry]) -> Outcome<String> {
        let (names, mut text) = (&self.paying.payment.session.names, String::new());
        let account = |entry: &Entry| {
            Ok::<_, Failure>(Account { name: names.title(entry.transfer.to)?, address: entry.transfer.to })
        };
        let (first, others) = entries.split_at(entries.len().min(SHOWN));
        let amounts: Vec<String> =
            first.iter().map(|entry| self.paying.asset.told(entry.transfer.amount)).collect();
        let Some(width) = amounts.iter().map(String::len).max() else { return Ok(text) };
        let _ = writeln!(text, "{} {title}:", count(entries.len() as u64, "row"));
        for (entry, amount) in first.iter().zip(amounts) {
            let to = account(entry)?.with_address();
            let line = format!("  row {:<4} {amount:>width$} to {to}  {}", entry.row, briefly(&entry.note));
            let _ = writeln!(text, "{}", line.trim_end());
        }
        if !others.is_empty() {
            let _ = writeln!(text, "  and {}", ranges(others.iter().map(|entry| entry.row)));
        }
        let mut named = BTreeMap::new();
        for entry in others.iter().filter(|entry| !entry.is_skipped) {
            named.extend(account(entry)?.name.map(|name| (name, entry.transfer.to)));
        }
        for (name, address) in named {
            let _ = writeln!(text, "    where {name} is {}", format_address(&address));
        }
        Ok(text + "\n")
    }
}

fn is_due(list: &List, entry: &Entry) -> bool {
    matches!(list.standing(entry), Standing::Due | Standing::Pending)
}

/// The entries that had not left the balance of `account` when it was read.
fn unspent<'a>(list: &'a List, account: &'a AccountView) -> impl Iterator<Item = &'a Entry> {
    list.entries
        .iter()
        .filter(|entry| is_due(list, entry) || entry.nonce.is_some_and(|nonce| nonce >= account.nonce))
}

fn sum<'a>(entries: impl Iterator<Item = &'a Entry>) -> U256 {
    entries.fold(U256::ZERO, |sum, entry| sum.saturating_add(entry.transfer.amount))
}

fn were(rows: usize) -> String {
    format!("{} {}", count(rows as u64, "row"), if rows == 1 { "was" } else { "were" })
}

/// Each row that has the same payment as an earlier one, with the first of those.
fn equal_rows(list: &List) -> Vec<(usize, usize)> {
    let mut firsts = HashMap::new();
    let pairs =
        list.entries.iter().map(|entry| (entry.row, *firsts.entry(entry.transfer).or_insert(entry.row)));
    pairs.filter(|(row, first)| row != first).collect()
}

/// A warning if an edit may have changed the amounts of rows that were paid: they are new payments.
fn changed_amounts(list: &List) -> Option<String> {
    list.entries.iter().find(|entry| entry.nonce.is_some())?;
    let mut unlisted = list.journal.bound();
    for entry in &list.entries {
        unlisted.remove(&entry.transfer);
    }
    let recipients: HashSet<_> = unlisted.keys().map(|transfer| (transfer.token, transfer.to)).collect();
    let is_changed = |entry: &&Entry| {
        entry.nonce.is_none() && recipients.contains(&(entry.transfer.token, entry.transfer.to))
    };
    let rows: Vec<usize> = list.entries.iter().filter(is_changed).map(|entry| entry.row).collect();
    (!rows.is_empty()).then(|| {
        format!(
            "{}: an earlier list paid the same recipient another amount; this one is paid in full, too",
            ranges(rows)
        )
    })
}

impl fmt::Display for Preview<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.text)
    }
}
