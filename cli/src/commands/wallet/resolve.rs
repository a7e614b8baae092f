//! `synod wallet resolve` records the user's decision about a payment whose outcome the wallet cannot
//! determine.
//!
//! After `--paid`, a plain payment stays listed until it is resumed, so that a script that still repeats its
//! command gets the receipt instead of paying again.

use std::fmt;

use clap::{ArgGroup, Args};
use serde::Serialize;
use synod_client::failure::Outcome;
use synod_types::TransactionId;
use synod_wallet::Decision;
use synod_wallet::payments::name::parse_name;
use synod_wallet::payments::payer::{Payer, Verdict};
use synod_wallet::payments::store::Store;
use synod_wallet::payments::unresolved::not_found_error;
use synod_wallet::text::date;

use super::payment_id::PaymentId;
use super::runs::payer_of_run;
use crate::context::{Context, Session};
use crate::node_flags::with_node_flags;
use crate::output::{count, quote_if_ambiguous};
use crate::paying::hints::failure_with_hint;

/// Record whether an ambiguous payment was made
///
/// If an equal transaction from another machine, or an equal payment with another name, has been executed, the
/// wallet cannot tell whether it was the same debt. The outcome is also unknown if no node has the block. This
/// command records your decision and sends nothing.
#[derive(Debug, Args)]
#[command(
    group = ArgGroup::new("decision").required(true),
    override_usage = "synod wallet resolve [OPTIONS] <--paid|--not-paid> <ID> [TRANSACTION]\n       synod wallet resolve [OPTIONS] <--paid|--not-paid> --run <NAME>",
    after_help = "Examples:\n  synod wallet resolve 0xd5405721e9dba7f3b51da6ea30155cdf8bcdb611e3b72702da7bba4d4ce114a8 --paid\n  synod wallet resolve --run 2026-04 --not-paid"
)]
pub(crate) struct Resolve {
    /// Transaction id of the payment, as shown by `synod wallet payments`, or its first digits
    #[arg(value_parser = PaymentId::parse, required = true)]
    id: Option<PaymentId>,
    /// With --paid, the one of several equal transactions that has made the payment [default: the newest]
    #[arg(value_parser = PaymentId::parse, conflicts_with = "not_paid")]
    transaction: Option<PaymentId>,
    /// Decide all rows of this run that need a decision
    #[arg(long, value_name = "NAME", value_parser = parse_name, conflicts_with = "id")]
    run: Option<String>,
    /// Account that pays the run, if several accounts have a run with that name
    #[arg(long, value_name = "ACCOUNT", requires = "run")]
    from: Option<String>,
    /// Mark the payment as made, for example because the other transaction was a fee bump
    #[arg(long, group = "decision")]
    paid: bool,
    /// Mark the payment as still owed, because the equal transactions were separate payments
    ///
    /// These transactions then stop no later reference or, for a row, no other row of its run.
    #[arg(long, group = "decision")]
    not_paid: bool,
    /// Do not ask for confirmation (implied on test networks)
    #[arg(long, short)]
    yes: bool,
}

#[derive(Serialize)]
struct Resolved {
    id: String,
    paid: bool,
    /// The id of the equal transaction, if there is one.
    other: Option<String>,
    /// The id under which the payment is still listed after `--paid`.
    #[serde(skip)]
    listed_id: Option<TransactionId>,
    #[serde(skip)]
    is_row: bool,
}

#[derive(Serialize)]
struct ResolvedRun {
    run: String,
    paid: bool,
    /// The ids of the decided rows.
    ids: Vec<String>,
}

/// The maximum number of rows whose dates are shown, starting with the oldest transaction.
const MOST_SHOWN: usize = 20;
const REPEAT_LIST: &str = "repeat the list's command to pay what is still owed";
const LIST_THEM: &str = "`synod wallet payments` lists the unresolved payments, and what to do about each";

impl Resolve {
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        let decision = if self.not_paid { Decision::NotPaid } else { Decision::Paid };
        let resolved = match &self.id {
            Some(id) => self.resolve_payment(context, id, decision),
            None => self.resolve_run(context, self.run.as_deref().unwrap_or_default(), decision),
        };
        resolved
            .map_err(|failure| if failure.next_step().is_none() { failure.hint(LIST_THEM) } else { failure })
    }

    fn resolve_run(&self, context: &Context, run: &str, decision: Decision) -> Outcome<()> {
        let session = context.session()?;
        let sender = payer_of_run(context, &session, self.from.as_deref(), run)?;
        let mut payer = Payer::open(&session, &context.wallet_directory()?, sender, &context.output)?;
        let verdicts = payer.prepare_run_decision(run, decision).map_err(failure_with_hint)?;
        self.confirm(context, &session, &verdicts)?;
        let ids = payer
            .decide_run(run, &verdicts)
            .map_err(failure_with_hint)?
            .iter()
            .map(ToString::to_string)
            .collect();
        context.output.result(&ResolvedRun { run: run.to_owned(), paid: self.paid, ids });
        Ok(())
    }

    fn resolve_payment(&self, context: &Context, id: &PaymentId, decision: Decision) -> Outcome<()> {
        let session = context.session()?;
        let id = id.resolve_full_id(context, &session)?;
        let transaction =
            self.transaction.as_ref().map(|id| id.resolve_full_id(context, &session)).transpose()?;
        let wallet = context.wallet_directory()?;
        let sender = match Store::find_payment(&wallet, &session.network, id)? {
            Some((sender, _)) => Some(sender),
            // The user may have passed the id of the competing transaction instead.
            None => session.node.checked_transaction(id)?.value.transaction.map(|other| other.sender),
        };
        let accounts = Store::accounts(&wallet, &session.network)?;
        let sender = sender.filter(|sender| accounts.contains(sender)).ok_or_else(|| not_found_error(id))?;
        let mut payer = Payer::open(&session, &wallet, sender, &context.output)?;
        let verdict = payer.prepare_decision(id, transaction, decision).map_err(failure_with_hint)?;
        self.confirm(context, &session, std::slice::from_ref(&verdict))?;
        let listed_id = payer.decide(&verdict).map_err(failure_with_hint)?;
        let payment = verdict.payment;
        context.output.result(&Resolved {
            id: payment.id.to_string(),
            paid: self.paid,
            listed_id,
            is_row: payment.row.is_some(),
            other: payment.other.map(|id| id.to_string()),
        });
        Ok(())
    }

    /// Before `--paid` closes a debt with another transaction, shows the dates of both, and asks the user. An equal
    /// transaction of an earlier month would otherwise pass for the payment.
    fn confirm(&self, context: &Context, session: &Session, verdicts: &[Verdict]) -> Outcome<()> {
        let mut payments: Vec<_> = verdicts.iter().map(|verdict| &verdict.payment).collect();
        payments.retain(|payment| self.paid && payment.other.is_some());
        if payments.is_empty() {
            return Ok(());
        }
        payments.sort_by_key(|payment| payment.other_time);
        for payment in payments.iter().take(MOST_SHOWN) {
            let subject = payment.row.map_or_else(|| "the payment".to_owned(), |row| format!("row {row}"));
            let executed = payment.other_time.map(|time| format!("on {} UTC", date::format_to_minute(time)));
            context.output.note(format_args!(
                "{subject} was requested on {} UTC, and its equal transaction was executed {}",
                date::format_to_minute(payment.created_at),
                executed.as_deref().unwrap_or("at an unknown time")
            ));
        }
        let question = format!("Count {} as made?", count(payments.len() as u64, "payment"));
        context.confirm(&question, self.yes || session.network.testnet || context.output.is_json())
    }
}

impl fmt::Display for Resolved {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !self.paid {
            writeln!(formatter, "✓ the payment counts as not made")?;
            return write!(formatter, "  next     repeat the original command, without --again, to pay");
        }
        write!(formatter, "✓ the payment counts as made")?;
        if let Some(other) = &self.other {
            write!(formatter, " by {other}")?;
        }
        if self.is_row {
            return write!(formatter, "\n  next     {REPEAT_LIST}");
        }
        let Some(id) = self.listed_id else { return Ok(()) };
        let next = with_node_flags(&format!("finish it with `synod wallet resume {id}`, which pays nothing"));
        write!(formatter, "\n  next     {next}")
    }
}

impl fmt::Display for ResolvedRun {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let rows = count(self.ids.len() as u64, "row");
        let outcome = if self.paid { "paid" } else { "not paid" };
        writeln!(formatter, "✓ recorded {rows} of run {} as {outcome}", quote_if_ambiguous(&self.run))?;
        write!(formatter, "  next     {REPEAT_LIST}")
    }
}
