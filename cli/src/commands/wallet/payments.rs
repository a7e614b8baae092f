//! `synod wallet payments` lists the wallet's unresolved payments, with advice for each state.
//!
//! The states in JSON are `pending`, `cancelling`, `rejected`, `unpaid` (including failed payments),
//! `ambiguous`, `unknown` and `lost`. An executed payment is `unreported` until the user has seen its result.
//! The text calls that state `executed`, and shows a payment's [`Circumstance`] in place of its state.
//!
//! A row for which nothing was signed has an id that only this wallet knows. Committee changes, transactions
//! from `wallet submit`, and contract calls without a reference whose failure was shown are not listed as
//! owed.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use clap::Args;
use serde::Serialize;
use synod_client::failure::Outcome;
use synod_types::address::format_address;
use synod_types::{Address, Height, UnixMillis};
use synod_wallet::payments::equality::EqualTransaction;
use synod_wallet::payments::unresolved::Circumstance;
use synod_wallet::text::date;
use synod_wallet::tokens::asset::Assets;
use synod_wallet::{PaymentState, UnresolvedPayment};

use super::source::{Source, with_node_or_journals};
use crate::context::Context;
use crate::node_flags::with_node_flags;
use crate::output::{quote_if_ambiguous, shell_quote};

/// List payments that are pending, are still owed, or need your decision
///
/// Also lists payments that were executed after their command had exited. This command submits nothing. If
/// no node responds, the wallet's journal is shown unchecked.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  synod wallet payments\n  synod wallet payments --from alice")]
pub(crate) struct Payments {
    /// Show only the payments from this account
    #[arg(long, value_name = "ACCOUNT")]
    from: Option<String>,
}

#[derive(Serialize)]
pub(super) struct Listing {
    pub(super) payments: Vec<Row>,
    /// True if no node has responded, so that the states may be out of date.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(super) unchecked: bool,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) warnings: Vec<String>,
}

#[derive(Serialize)]
pub(super) struct Row {
    id: String,
    state: PaymentState,
    from: String,
    to: Option<String>,
    token: Option<String>,
    amount: String,
    /// `None` if the payment has no nonce yet.
    nonce: Option<u64>,
    row: Option<usize>,
    reference: Option<String>,
    created_at: UnixMillis,
    /// For an ambiguous payment, the newest transaction that may have made it. That transaction has the same
    /// recipient, value and data, but was signed outside this wallet or under another name.
    other: Option<String>,
    other_height: Option<Height>,
    /// For an ambiguous payment, the transactions that may have made it, newest first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    equal: Vec<EqualTransaction>,
    /// True if the transaction has succeeded although another one has taken its place.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    paid_twice: bool,
    #[serde(skip)]
    circumstance: Option<Circumstance>,
    #[serde(skip)]
    title: String,
}

impl Payments {
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        with_node_or_journals(context, |source| {
            let mut payments = Vec::new();
            for sender in source.senders(context, self.from.as_deref())? {
                let unresolved = source.read_journal(context, sender)?.unresolved_payments()?;
                payments.extend(Row::all(source, sender, &unresolved)?);
            }
            let unchecked = source.is_journal_only();
            context.output.result(&Listing { payments, unchecked, warnings: source.take_warnings() });
            source.warn_of_lag(context);
            Ok(())
        })
    }
}

impl Row {
    pub(super) fn all(
        source: Source<'_>,
        sender: Address,
        payments: &[UnresolvedPayment],
    ) -> Outcome<Vec<Self>> {
        let assets = source.assets(payments.iter().filter_map(|payment| payment.token).collect())?;
        payments.iter().map(|payment| Self::new(source, &assets, sender, payment.clone())).collect()
    }

    fn new(
        source: Source<'_>,
        assets: &Assets,
        sender: Address,
        payment: UnresolvedPayment,
    ) -> Outcome<Self> {
        let amount = assets.of(payment.token).format_amount(payment.amount);
        let recipient =
            payment.to.map_or_else(|| Ok("a new contract".to_owned()), |to| source.name_or_address(to))?;
        Ok(Self {
            id: payment.id.to_string(),
            state: payment.state,
            from: format_address(&sender),
            to: payment.to.as_ref().map(format_address),
            token: payment.token.as_ref().map(format_address),
            amount: payment.amount.to_string(),
            nonce: Some(payment.nonce).filter(|nonce| *nonce != u64::MAX),
            row: payment.row,
            reference: payment.reference,
            created_at: payment.created_at,
            other_height: payment.other_height,
            other: payment.other.map(|id| id.to_string()),
            equal: payment.equal,
            paid_twice: payment.circumstance == Some(Circumstance::Duplicate),
            circumstance: payment.circumstance,
            title: format!("{amount} from {} to {recipient}", source.name_or_address(sender)?),
        })
    }
}

/// Returns the display name of a payment's state, and advice on how to resolve it.
fn state_name_and_advice(row: &Row) -> (&'static str, &'static str) {
    match row.circumstance {
        Some(Circumstance::Duplicate) => (
            "duplicate",
            "it was executed although another transaction has taken its place, so check whether the recipient owes a \
             refund; `synod wallet resume ID` shows the receipt, and removes it from this list",
        ),
        Some(Circumstance::Needless) => (
            "needless",
            "another transaction stands for this payment, but this one can still execute; stop it with `synod wallet \
             cancel ID`",
        ),
        Some(Circumstance::Unsettled) => (
            "unsettled",
            "it failed or lost its nonce in a block that is not settled; after more blocks, pay it with `synod \
             wallet resume ID`; to give it up, run `synod wallet cancel ID`",
        ),
        None => describe_state(row.state),
    }
}

/// Returns the title and the text of the advice for a payment. The wallet cannot see whether a list's file still has an
/// unpaid row, so the advice for a row covers both cases.
fn advice(row: &Row) -> (&'static str, &'static str) {
    if row.row.is_none() || row.circumstance.is_some() {
        return state_name_and_advice(row);
    }
    match row.state {
        PaymentState::Unpaid => (
            "unpaid row",
            "if its list still has this row, pay it with `synod wallet resume ID`, or repeat the list; if you have \
             dropped the row, give it up with `synod wallet cancel ID`",
        ),
        PaymentState::Rejected => (
            "rejected row",
            "a node may have kept it; if its list still has this row, retry it with `synod wallet resume ID`, or \
             repeat the list; if you have dropped the row, stop it \
             with `synod wallet cancel ID`",
        ),
        _ => state_name_and_advice(row),
    }
}

fn describe_state(state: PaymentState) -> (&'static str, &'static str) {
    match state {
        PaymentState::Rejected => (
            "rejected",
            "a node may have kept it; retry it with `synod wallet resume ID`, or stop it with `synod wallet cancel ID`",
        ),
        PaymentState::Ambiguous => (
            "ambiguous",
            "if the other transaction made it, run `synod wallet resolve ID --paid`, followed by that \
             transaction's id if there are several; otherwise run `synod wallet resolve ID --not-paid`",
        ),
        PaymentState::Unknown => (
            "unknown",
            "its nonce is used; query a node that has all blocks with --rpc, or decide with `synod wallet \
             resolve ID --paid` or `synod wallet resolve ID --not-paid`",
        ),
        PaymentState::Unreported => (
            "executed",
            "it is in a block, but you have not seen its receipt; `synod wallet resume ID` shows it",
        ),
        PaymentState::Unpaid => (
            "unpaid",
            "it is still owed; pay it with `synod wallet resume ID`, or give it up with `synod wallet cancel ID`",
        ),
        PaymentState::Cancelling => (
            "cancelling",
            "it is given up, but can still execute until its nonce is finally used; if its cancellation is \
             stuck, repeat `synod wallet cancel ID`",
        ),
        PaymentState::Lost => (
            "lost",
            "a rollback has undone it; pay it with `synod wallet resume ID` or its list, or give it up \
             with `synod wallet cancel ID`",
        ),
        _ => (
            "pending",
            "wait for it with `synod wallet resume ID`, or use `synod wallet bump ID` or `synod wallet \
             cancel ID`",
        ),
    }
}

impl fmt::Display for Listing {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.payments.is_empty() {
            return formatter.write_str("no unresolved payments");
        }
        for row in &self.payments {
            writeln!(formatter, "{:<10} {row}", state_name_and_advice(row).0)?;
        }
        for (name, advice) in BTreeSet::from_iter(self.payments.iter().map(advice)) {
            write!(formatter, "\n{name}: {}", with_node_flags(advice))?;
        }
        for run in self.executed_runs() {
            let advice =
                format!("`synod wallet resolve --run {} --paid` confirms all rows", shell_quote(run));
            write!(formatter, "\nrun {}: {}", quote_if_ambiguous(run), with_node_flags(&advice))?;
        }
        Ok(())
    }
}

impl Listing {
    /// Returns the runs that have several listed rows, all of which are executed.
    fn executed_runs(&self) -> impl Iterator<Item = &str> {
        let mut runs: BTreeMap<&str, Vec<&Row>> = BTreeMap::new();
        for row in &self.payments {
            if let (Some(run), Some(_)) = (&row.reference, row.row) {
                runs.entry(run).or_default().push(row);
            }
        }
        runs.retain(|_, rows| {
            rows.len() > 1 && rows.iter().all(|row| row.state == PaymentState::Unreported && !row.paid_twice)
        });
        runs.into_keys()
    }
}

impl fmt::Display for Row {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}, {} UTC", self.title, date::format_to_minute(self.created_at))?;
        if let Some(name) = &self.reference {
            write!(formatter, ", {}", quote_if_ambiguous(name))?;
        }
        if let Some(row) = self.row {
            write!(formatter, ", row {row}")?;
        }
        write!(formatter, "\n  id       {}", self.id)?;
        if !self.equal.is_empty() {
            return self.equal.iter().try_for_each(|equal| write!(formatter, "\n  other    {equal}"));
        }
        self.other
            .iter()
            .zip(self.other_height)
            .try_for_each(|(other, height)| write!(formatter, "\n  other    {other}, in block {height}"))
    }
}
