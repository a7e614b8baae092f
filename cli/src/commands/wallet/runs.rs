//! `synod wallet runs` lists the named runs of `synod wallet pay`, or shows the rows of one run.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use clap::Args;
use serde::Serialize;
use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_types::address::format_address;
use synod_types::{Address, UnixMillis};
use synod_wallet::payments::journal::Journal;
use synod_wallet::payments::name::is_same_name;
use synod_wallet::payments::record::{Inclusion, PaymentRef};
use synod_wallet::payments::store::{RunSummary, Store};
use synod_wallet::text::date;
use synod_wallet::tokens::asset::{Assets, Sums, Total};

use super::source::{Source, with_node_or_journals};
use crate::context::{Context, Session};
use crate::node_flags::with_node_flags;
use crate::output::{count, escape_and_quote, escape_and_truncate, quote_if_ambiguous};

/// List the runs of `wallet pay`, or show the rows of one run
///
/// A run is a named batch of payments. A payment made with --reference is a run with one row, which is listed
/// only with --references or --json. If no node responds, the wallet's journal is shown unchecked.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  synod wallet runs\n  synod wallet runs 2026-04 --from alice")]
pub(crate) struct Runs {
    /// Name of the run to show [default: list all runs]
    name: Option<String>,
    /// Show only the runs paid from this account
    #[arg(long, value_name = "ACCOUNT")]
    from: Option<String>,
    /// Also list the payments that were made with a reference
    #[arg(long)]
    references: bool,
}

#[derive(Serialize)]
struct Listing {
    /// The runs (named batches of payments made with `wallet pay`), oldest first.
    runs: Vec<Run>,
    /// True if no node has responded, so that the results may be out of date.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    unchecked: bool,
    #[serde(skip)]
    shows_references: bool,
}

#[derive(Serialize)]
struct Run {
    name: String,
    /// True for a single payment with a reference.
    is_reference: bool,
    from: String,
    began: Option<UnixMillis>,
    /// The number of payments in this batch with each status, such as `paid` or `pending`.
    results: BTreeMap<String, usize>,
    /// The total amount that this batch has paid in each asset.
    totals: Vec<Total>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    rows: Vec<Row>,
    #[serde(skip)]
    line: String,
}

#[derive(Serialize)]
struct Row {
    row: Option<usize>,
    to: String,
    token: Option<String>,
    amount: String,
    arrived: Option<String>,
    note: String,
    result: &'static str,
    id: String,
    height: Option<u64>,
    #[serde(skip)]
    line: String,
}

impl Runs {
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        with_node_or_journals(context, |source| self.list(context, source))
    }

    fn list(&self, context: &Context, source: Source<'_>) -> Outcome<()> {
        let mut runs = Vec::new();
        for sender in source.senders(context, self.from.as_deref())? {
            runs.extend(self.runs_in(source, &mut source.read_journal(context, sender)?, sender)?);
        }
        let shows_references = self.references || self.name.is_some();
        if let (Some(name), true) = (&self.name, runs.is_empty()) {
            return Err(unknown_run_failure(name));
        }
        runs.sort_by_key(|run| run.began);
        context.output.result(&Listing { runs, unchecked: source.is_journal_only(), shows_references });
        source.warn_of_lag(context);
        Ok(())
    }

    fn runs_in(&self, source: Source<'_>, store: &mut Store, sender: Address) -> Outcome<Vec<Run>> {
        let mut summaries = store.run_summaries()?;
        let mut payments = Vec::new();
        if let Some(name) = &self.name {
            summaries.retain(|run, _| is_same_name(name, run));
            payments = store.payments_of_run(name)?;
            payments.retain(|payment| {
                let record = store.journal().record(*payment);
                !record.is_superseded && (payment.key().is_some() || record.is_wanted())
            });
        }
        let journal = store.journal();
        let paid_tokens = summaries.values().flat_map(|run| &run.paid).map(|(token, _)| *token);
        let tokens: BTreeSet<Address> = paid_tokens
            .chain(payments.iter().map(|payment| journal.record(*payment).call.amount_sent().token))
            .flatten()
            .collect();
        let assets = source.assets(tokens)?;
        let from = source.name_or_address(sender)?;
        let mut runs = Vec::new();
        for (name, RunSummary { is_reference, began, results, paid }) in summaries {
            let paid = Sums::from_iter(paid);
            let when = began.map_or_default(|time| date::format_to_minute(time) + " UTC");
            let counts: Vec<_> = results.iter().map(|(result, rows)| format!("{rows} {result}")).collect();
            let line = format!(
                "{when:<20}  {:<20}  {} from {from}; rows: {}",
                quote_if_ambiguous(&name),
                assets.format_sums(&paid),
                counts.join(", ")
            );
            let rows = payments
                .iter()
                .map(|payment| Row::new(source, &assets, journal, *payment))
                .collect::<Outcome<_>>()?;
            runs.push(Run {
                name,
                is_reference,
                from: format_address(&sender),
                began,
                results,
                totals: assets.totals(&paid),
                rows,
                line,
            });
        }
        Ok(runs)
    }
}

/// Returns the account that pays the run `name`. If several accounts have such a run, only one may have
/// unresolved rows.
pub(super) fn payer_of_run(
    context: &Context,
    session: &Session,
    from: Option<&str>,
    name: &str,
) -> Outcome<Address> {
    let mut found = Vec::new();
    for sender in Source::Node(session).senders(context, from)? {
        let mut store = Store::read(&context.wallet_directory()?, &session.network, sender)?;
        let is_open = store
            .journal()
            .needing_attention()
            .any(|payment| store.journal().record(payment).is_in_run(name));
        if is_open || store.run_named(name)?.is_some() {
            found.push((is_open, sender));
        }
    }
    found.sort_unstable();
    match found[..] {
        [] => Err(unknown_run_failure(name)),
        [(_, sender)] | [.., (false, _), (true, sender)] => Ok(sender),
        _ => Err(Failure::usage(
            codes::SEVERAL_RUNS,
            format!("several accounts have a run called {}", escape_and_quote(name)),
        )
        .hint("choose the account with --from")),
    }
}

fn unknown_run_failure(name: &str) -> Failure {
    Failure::failed(codes::UNKNOWN_RUN, format!("there is no run called {} here", escape_and_quote(name)))
        .hint("`synod wallet runs` lists all runs")
}

impl Row {
    fn new(source: Source<'_>, assets: &Assets, journal: &Journal, payment: PaymentRef) -> Outcome<Self> {
        let record = journal.record(payment);
        let status = journal.status_of(payment);
        let id = status.inclusion().map_or_else(|| journal.id_of(payment), |inclusion| inclusion.id);
        let transfer = record.call.amount_sent();
        let number = record.origin.as_ref().and_then(|origin| origin.row);
        let asset = assets.of(transfer.token);
        let note = &record.note;
        let result = status.label();
        let arrived = status.inclusion().and_then(Inclusion::tokens_received);
        let mut payment =
            format!("{} to {}", asset.format_amount(transfer.amount), source.name_or_address(transfer.to)?);
        if let Some(arrived) = arrived.filter(|arrived| *arrived != transfer.amount) {
            payment += &format!(", of which {} arrived", asset.format_without_unit(arrived));
        }
        let row = number.map_or_else(|| "?".to_owned(), |row| row.to_string());
        Ok(Self {
            row: number,
            to: format_address(&transfer.to),
            token: transfer.token.as_ref().map(format_address),
            amount: transfer.amount.to_string(),
            arrived: arrived.map(|amount| amount.to_string()),
            note: note.clone(),
            result,
            id: id.to_string(),
            height: status.inclusion().map(|own| own.height.0),
            line: format!("  row {row:<4} {result:<7}  {payment}  {id}  {}", escape_and_truncate(note)),
        })
    }
}

impl fmt::Display for Listing {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.runs.is_empty() {
            return formatter.write_str(&with_node_flags(
                "no runs yet; start one: synod wallet pay FILE --from ACCOUNT --run NAME",
            ));
        }
        let (shown, hidden): (Vec<_>, Vec<_>) =
            self.runs.iter().partition(|run| self.shows_references || !run.is_reference);
        for run in shown {
            writeln!(formatter, "{}", run.line)?;
            run.rows.iter().try_for_each(|row| writeln!(formatter, "{}", row.line.trim_end()))?;
        }
        if !hidden.is_empty() {
            writeln!(
                formatter,
                "not shown: {} with a reference; add --references",
                count(hidden.len() as u64, "payment")
            )?;
        }
        Ok(())
    }
}
