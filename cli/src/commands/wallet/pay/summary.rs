//! Builds the summary that the user reviews before a payment list is paid.

use std::collections::{BTreeMap, HashMap};
use std::fmt::{self, Write};

use serde::Serialize;
use synod_api::types::{AccountView, BlockReference};
use synod_client::Check;
use synod_client::failure::{Failure, Outcome};
use synod_types::address::format_address;
use synod_types::amount::{SYN_DECIMALS, format_gwei, format_syn};
use synod_types::{Address, U256};
use synod_wallet::names::Account;
use synod_wallet::payments::draft::Wei;
use synod_wallet::payments::list::{Entry, List};
use synod_wallet::payments::record::Status;
use synod_wallet::tables::format_row_ranges;
use synod_wallet::tokens::asset::{Sums, sum_by_asset};

use super::results::Overview;
use super::{Paying, format_row_numbers};
use crate::output::{count, escape_and_quote, escape_and_truncate, quote_if_ambiguous};
use crate::paying::intent::insufficient_funds_failure;

/// The maximum number of rows shown in full in each section of the summary.
const SHOWN: usize = 20;
/// The sections of the summary, each with its title and a filter on the row status.
const SECTIONS: [(&str, Fits); 6] = [
    ("paid before, and skipped", Status::is_paid),
    ("that may have been paid", |status| {
        matches!(status, Status::Unknown | Status::Ambiguous(_) | Status::Unclear(_))
    }),
    ("sent before without moving tokens, and skipped", |status| matches!(status, Status::Unmoved(_))),
    ("failed before, and skipped until that is settled", |status| matches!(status, Status::Failed(_))),
    ("sent before, and still pending", |status| status == Status::Pending),
    ("to pay", |status| status == Status::Unpaid),
];

const BASE_UNITS_HINT: &str = "the amounts were read as whole coins or tokens, but look like base units, such as wei; if \
                               they are, give their column the title `amount (base units)`";

type Fits = fn(Status) -> bool;

/// The totals, balances and warnings shown before a payment list is paid.
pub(super) struct Summary<'a> {
    paying: &'a Paying<'a>,
    /// The number of unpaid or pending rows, and their total for each asset.
    due: (usize, Sums),
    /// The amount of each asset that the account needs for the remaining rows, excluding fees.
    needed: Sums,
    held: Sums,
    /// The light client's verification result for the payer's SYN balance. A proof is requested only if the
    /// node reports a balance too low to pay the list.
    check: Check,
    highest_fee: U256,
    /// The assets whose amounts look like base units, although they were read as whole coins or tokens.
    maybe_in_base_units: Vec<Option<Address>>,
    /// The numbers of the unpaid rows that duplicate a payment in an earlier batch (run), keyed by that
    /// batch's name.
    pub(super) equal: BTreeMap<String, Vec<usize>>,
    /// Descriptions of the parts of the CSV file that were ignored.
    pub(super) ignored: Vec<String>,
    pub(super) warnings: Vec<String>,
}

/// The output of `synod wallet pay --dry-run`.
#[derive(Serialize)]
struct Preview<'a> {
    #[serde(flatten)]
    overview: Overview<'a>,
    /// The part of the payment list's total amount that remains to be paid, in the asset's smallest unit.
    due: String,
    highest_fee: Wei,
    /// The rows that have the same recipient and amount as an earlier row.
    repeated_rows: Vec<usize>,
    #[serde(skip)]
    text: String,
}

impl<'a> Summary<'a> {
    /// Totals the rows that remain to be paid, and fetches the balances of `account` that must cover them.
    pub(super) fn new(
        paying: &'a Paying<'a>,
        list: &mut List<'_>,
        account: &AccountView,
        ignored: Vec<String>,
        is_in_whole_units: bool,
    ) -> Outcome<Self> {
        let needed = sum(unexecuted_rows(list, account));
        let mut held = Sums::from([(None, account.balance)]);
        let mut check = Check::Skipped;
        if needed.get(&None).is_some_and(|needed| *needed > account.balance) {
            let proven = paying.payment.session.node.checked_account(account.address, false)?;
            held.insert(None, proven.value.balance);
            check = proven.check;
        }
        for token in needed.keys().filter_map(|asset| paying.assets.of(*asset).token()) {
            let at = BlockReference::Height(account.height);
            held.insert(
                Some(token.contract.address),
                token.balance(paying.payment.session, account.address, at)?,
            );
        }
        let suspects = needed.keys().copied().filter(|token| {
            let decimals = paying.assets.of(*token).token().map_or(SYN_DECIMALS, |token| token.decimals);
            let transfers =
                list.entries.iter().map(|entry| entry.transfer).filter(|transfer| transfer.token == *token);
            is_in_whole_units
                && look_like_base_units(transfers.map(|transfer| transfer.amount), decimals, held[token])
        });
        let maybe_in_base_units = suspects.collect();
        let due = || list.entries.iter().filter(|entry| is_unpaid_or_pending(list, entry));
        let due = (due().count(), sum(due()));
        Ok(Self {
            paying,
            due,
            needed,
            held,
            check,
            highest_fee: U256::ZERO,
            maybe_in_base_units,
            equal: list.equal_rows_of_other_runs()?,
            ignored,
            warnings: Vec::new(),
        })
    }

    /// Adds the maximum fee and related warnings to the summary. Call this after the rows' gas limits are
    /// set.
    pub(super) fn add_fees(&mut self, list: &List<'_>, account: &AccountView) {
        let gas: U256 = unexecuted_rows(list, account).map(|entry| U256::from(entry.gas)).sum();
        self.highest_fee = gas.saturating_mul(U256::from(self.paying.fees.max_fee));
        if self.due.0 > 0 && self.paying.fees.max_fee < self.paying.base_fee {
            self.warnings.push(
                "--max-fee is below the base fee, so the payments stay pending until the base fee \
                     falls"
                    .to_owned(),
            );
        }
        let free = account.balance.saturating_sub(account.pending_out);
        let needed = self.max_coin_cost();
        if free < needed
            && needed <= account.balance
            && unexecuted_rows(list, account).all(|entry| entry.payment.is_none())
        {
            self.warnings
                .push(format!("after the account's pending payments, it may lack {}", Wei(needed - free)));
        }
    }

    /// Returns the most that the list can cost in wei, including fees.
    pub(super) fn max_coin_cost(&self) -> U256 {
        self.highest_fee.saturating_add(self.needed.get(&None).copied().unwrap_or_default())
    }

    /// Returns an error value if the account holds less of any asset than the rows need.
    pub(super) fn insufficient_funds_failure(&self) -> Option<Failure> {
        let (token, needed) = self.needed.iter().find(|(token, needed)| **needed > self.held[*token])?;
        let asset = self.paying.assets.of(*token);
        let held = self.held[token];
        let name = self.paying.signer.account().name_or_address();
        let message = format!(
            "{name} has {}, but the rows need {}",
            asset.format_amount(held),
            asset.format_amount(*needed)
        );
        let details = serde_json::json!({"balance": held.to_string(), "needed": needed.to_string()});
        let failure = insufficient_funds_failure(message, &self.check).details(details);
        Some(if self.maybe_in_base_units.contains(token) { failure.hint(BASE_UNITS_HINT) } else { failure })
    }

    /// Returns the confirmation prompt, with the total amount and the number of rows.
    pub(super) fn confirmation_prompt(&self) -> String {
        format!("Pay {} in {}?", self.paying.assets.format_sums(&self.due.1), count(self.due.0 as u64, "row"))
    }

    /// Prints the summary and its warnings as notes, separately from the command's result.
    pub(super) fn print_as_notes(&self, list: &List<'_>) -> Outcome<()> {
        let output = &self.paying.payment.context.output;
        output.note(self.text(list)?);
        self.warnings.iter().for_each(|warning| output.warning(warning));
        Ok(())
    }

    /// Prints the summary as the result of a dry run.
    pub(super) fn print_as_result(mut self, list: &List<'_>) -> Outcome<()> {
        let lacking = self.max_coin_cost().saturating_sub(self.held[&None]);
        let for_fees = || format!("with the fees, the account lacks {} SYN", format_syn(lacking));
        let shortfall = self.insufficient_funds_failure().map(|failure| match failure.next_step() {
            Some(hint) => format!("{failure}; {hint}"),
            None => failure.to_string(),
        });
        let shortfall = shortfall.or_else(|| (!lacking.is_zero()).then(for_fees));
        let undecided =
            list.rows_with_status(|status| matches!(status, Status::Ambiguous(_) | Status::Unknown));
        let next = if !undecided.is_empty() {
            "some rows need your decision"
        } else if shortfall.is_some() {
            "the account cannot pay this yet"
        } else if self.due.0 == 0 {
            "no row is left to pay"
        } else {
            "run the command without --dry-run to pay"
        };
        self.warnings.extend(shortfall);
        let output = &self.paying.payment.context.output;
        output.result(&Preview {
            overview: Overview::new(self.paying, list, &self),
            due: self.due.1.get(&self.paying.main).copied().unwrap_or_default().to_string(),
            highest_fee: Wei(self.highest_fee),
            repeated_rows: duplicate_rows(list).into_iter().map(|(row, _)| row).collect(),
            text: format!("{}nothing was paid; {next}", self.text(list)?),
        });
        self.warnings.iter().for_each(|warning| output.warning(warning));
        Ok(())
    }

    fn text(&self, list: &List<'_>) -> Outcome<String> {
        let Paying { assets, signer, fees, payment, .. } = self.paying;
        let mut text = String::new();
        for (title, fits) in SECTIONS {
            text += &self.format_rows(title, &list.rows_with_status(fits))?;
        }
        let cancelled: Vec<_> = list.entries.iter().filter(|entry| entry.is_cancelled).collect();
        text += &self.format_rows("cancelled, and skipped", &cancelled)?;
        let mut line = |title: &str, value: String| text += &format!("  {title:<8} {value}\n");
        let age = if list.is_new_run { "new" } else { "started earlier" };
        line("run", format!("{}, {age}", quote_if_ambiguous(&list.run)));
        line("rows", format!("{} to pay, of {}", self.due.0, list.entries.len()));
        let all = sum(list.entries.iter());
        for asset in all.keys() {
            line(
                "total",
                assets.of(*asset).format_amount(self.due.1.get(asset).copied().unwrap_or_default()),
            );
        }
        line(
            "fee",
            format!(
                "at most {}, at {} gwei per gas",
                Wei(self.highest_fee),
                format_gwei(U256::from(fees.max_fee))
            ),
        );
        let equal = duplicate_rows(list);
        if let Some((row, first)) = equal.first() {
            let rows = format_row_ranges(equal.iter().map(|(row, _)| *row));
            line(
                "repeated",
                format!(
                    "{rows}: the same payment as an earlier row (row {row} as row {first}); each is paid"
                ),
            );
        }
        let reopened: Vec<_> = list.entries.iter().filter(|entry| entry.is_reopened).collect();
        if !reopened.is_empty() {
            line("reopened", format!("{}: cancelled earlier, but paid now", format_row_numbers(&reopened)));
        }
        for (run, rows) in &self.equal {
            let rows = rows.iter().copied();
            line(
                "equal",
                format!(
                    "{}: the same payment as in run {}; paid in this run, too",
                    format_row_ranges(rows),
                    quote_if_ambiguous(run)
                ),
            );
        }
        if !self.ignored.is_empty() {
            line("ignored", self.ignored.join(", "));
        }
        for token in all.keys().filter_map(|asset| assets.of(*asset).token()) {
            line("token", token.contract.to_string());
        }
        line("from", signer.account().to_string());
        line("on", payment.session.network.title());
        Ok(text)
    }

    /// Formats a group of payment rows under `title`, for the summary shown before paying. The first `SHOWN`
    /// rows appear in full. For the others, only the row numbers and the addresses of named recipients are
    /// listed.
    fn format_rows(&self, title: &str, entries: &[&Entry]) -> Outcome<String> {
        let names = &self.paying.payment.session.names;
        let mut text = String::new();
        let account = |entry: &Entry| {
            Ok::<_, Failure>(Account { name: names.title(entry.transfer.to)?, address: entry.transfer.to })
        };
        let (first, others) = entries.split_at(entries.len().min(SHOWN));
        let amounts: Vec<String> = first
            .iter()
            .map(|entry| self.paying.assets.of(entry.transfer.token).format_amount(entry.transfer.amount))
            .collect();
        let Some(width) = amounts.iter().map(String::len).max() else { return Ok(text) };
        let _ = writeln!(text, "{} {title}:", count(entries.len() as u64, "row"));
        for (entry, amount) in first.iter().zip(amounts) {
            let mut to = account(entry)?.name_and_address();
            // The quotes set the list's name apart from a name that the wallet has checked.
            if !entry.request.recipient_name.is_empty() {
                to += &format!(" {}", escape_and_quote(&escape_and_truncate(&entry.request.recipient_name)));
            }
            let line = format!(
                "  row {:<4} {amount:>width$} to {to}  {}",
                entry.row,
                escape_and_truncate(&entry.request.note)
            );
            let _ = writeln!(text, "{}", line.trim_end());
        }
        if !others.is_empty() {
            let _ = writeln!(text, "  and {}", format_row_ranges(others.iter().map(|entry| entry.row)));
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

/// Returns true if the `amounts` were written as large integers, whose total is far above the `balance`.
fn look_like_base_units(amounts: impl Iterator<Item = U256>, decimals: usize, balance: U256) -> bool {
    let ten = U256::from(10);
    let one = ten.pow(U256::from(decimals));
    let mut total = U256::ZERO;
    for amount in amounts {
        if !(amount % one).is_zero() {
            return false;
        }
        total = total.saturating_add(amount);
    }
    decimals > 0 && total / one >= ten.pow(U256::from(decimals / 2)) && total / ten > balance
}

fn is_unpaid_or_pending(list: &List<'_>, entry: &Entry) -> bool {
    !entry.is_cancelled && matches!(list.status(entry), Status::Unpaid | Status::Pending)
}

/// Returns the rows of the payment list that the balance in `account` must still cover, because they had not
/// been executed when that balance was read.
fn unexecuted_rows<'a>(list: &'a List<'_>, account: &'a AccountView) -> impl Iterator<Item = &'a Entry> {
    list.entries.iter().filter(|entry| {
        is_unpaid_or_pending(list, entry) || entry.payment.is_some_and(|key| key.nonce >= account.nonce)
    })
}

fn sum<'a>(entries: impl Iterator<Item = &'a Entry>) -> Sums {
    sum_by_asset(entries.map(|entry| entry.transfer))
}

/// Returns the number of each duplicate row, paired with the number of the first identical row.
fn duplicate_rows(list: &List<'_>) -> Vec<(usize, usize)> {
    let mut firsts = HashMap::new();
    let pairs =
        list.entries.iter().map(|entry| (entry.row, *firsts.entry(entry.transfer).or_insert(entry.row)));
    pairs.filter(|(row, first)| row != first).collect()
}

impl fmt::Display for Preview<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.text)
    }
}
