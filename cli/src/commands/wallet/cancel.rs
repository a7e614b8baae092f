//! `synod wallet cancel` gives up one payment, or the unpaid rows of a run.
//!
//! With `--json`, replacing one payment prints the empty transaction's receipt. Otherwise the result lists
//! the payments that are `cancelled`, `provisional` (not final yet), `executed` and `undecided`.

use std::collections::BTreeSet;
use std::fmt;

use clap::Args;
use serde::Serialize;
use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_types::TransactionId;
use synod_types::address::format_address;
use synod_wallet::payments::engine::{Settings, filler_recipient};
use synod_wallet::payments::name::{is_same_name, parse_name};
use synod_wallet::payments::payer::Payer;
use synod_wallet::payments::record::PaymentRef;
use synod_wallet::payments::store::Store;

use super::payment_id::PaymentId;
use super::payments::Row;
use super::replace::{Change, Replacement, describe_call};
use super::runs::payer_of_run;
use super::source::Source;
use crate::client::interrupt;
use crate::context::{Context, Session};
use crate::node_flags::with_node_flags;
use crate::output::count;
use crate::paying::hints::{LIST_UNRESOLVED, Rerun, failure_with_hint};
use crate::paying::payment::Payment;
use crate::wallet::fees::{TRANSFER_GAS, fetch_suggested_fees, random_salt};

/// Cancel a payment, or the unpaid rows of a run
///
/// Replaces each pending payment with an empty transfer that has the same nonce and a higher fee. If a payment
/// is executed first, the command reports that it was made. An owed payment that cannot execute is closed
/// without a transaction. A cancelled reference or row stays cancelled until a command has --reopen.
#[derive(Debug, Args)]
#[command(
    override_usage = "synod wallet cancel [OPTIONS] <ID>\n       synod wallet cancel [OPTIONS] --run <NAME>",
    after_help = "Examples:\n  synod wallet cancel 0xd5405721e9dba7f3b51da6ea30155cdf8bcdb611e3b72702da7bba4d4ce114a8\n  synod wallet cancel --run 2026-03"
)]
pub(crate) struct Cancel {
    /// Id of the payment, as shown by `synod wallet payments`, or its first digits
    #[arg(value_parser = PaymentId::parse, required = true)]
    id: Option<PaymentId>,
    /// Cancel all unpaid rows of this run, or the payment with this reference; may be repeated
    #[arg(long, value_name = "NAME", value_parser = parse_name, conflicts_with = "id")]
    run: Vec<String>,
    /// Account that pays the run, if several accounts have a run with that name
    #[arg(long, value_name = "ACCOUNT", requires = "run")]
    from: Option<String>,
    /// Cancel even if other rows wait behind the payment, and will then be paid
    #[arg(long)]
    release: bool,
    #[command(flatten)]
    replacement: Replacement,
}

#[derive(Serialize)]
struct Cancelled {
    /// The payments that can never execute.
    cancelled: Vec<Row>,
    /// The payments whose cancellation is not final yet.
    provisional: Vec<Row>,
    executed: Vec<Row>,
    undecided: Vec<Row>,
    /// The number of the runs' rows that were paid before this command.
    paid_before: usize,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    warnings: Vec<String>,
}

impl Cancel {
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        let session = context.session()?;
        match &self.id {
            Some(id) => self.cancel_payment(context, &session, id.resolve_full_id(context, &session)?),
            None => self.cancel_runs(context, &session),
        }
    }

    fn cancel_payment(&self, context: &Context, session: &Session, id: TransactionId) -> Outcome<()> {
        let found = Store::find(&context.wallet_directory()?, &session.network, |journal| {
            journal.locate(id).is_some()
        })?;
        if let Some((sender, _)) = found {
            let payment = Payment::new(context, session, sender, &self.replacement.waiting, Rerun::Cancels)?;
            let mut payer = payment.lock_and_open_payer()?;
            payer.synchronise().map_err(failure_with_hint)?;
            if let Some(target) = payer.journal().locate(id) {
                self.require_release_flag_if_needed(&payer, &[target])?;
                let journal = payer.journal();
                let is_unpaid = journal.status_of(target).may_be_given_up();
                if is_unpaid && !payer.engine().needs_cancellation(journal, target) {
                    return self.cancel(&payment, payer, &[target], 0);
                }
            }
        }
        self.replacement.run(context, session, id, Change::Cancel)
    }

    fn cancel_runs(&self, context: &Context, session: &Session) -> Outcome<()> {
        let senders = self.run.iter().map(|run| payer_of_run(context, session, self.from.as_deref(), run));
        let [sender] = Vec::from_iter(senders.collect::<Outcome<BTreeSet<_>>>()?)[..] else {
            return Err(Failure::usage(codes::USAGE, "these runs belong to different accounts")
                .hint("cancel them one by one"));
        };
        let payment = Payment::new(context, session, sender, &self.replacement.waiting, Rerun::Cancels)?;
        let mut payer = payment.lock_and_open_payer()?;
        payer.synchronise().map_err(failure_with_hint)?;
        let targets: BTreeSet<_> =
            self.run.iter().flat_map(|run| payer.journal().unpaid_in_run(run)).collect();
        let targets = Vec::from_iter(targets);
        self.require_release_flag_if_needed(&payer, &targets)?;
        let mut summaries = payer.store.run_summaries()?;
        summaries.retain(|name, _| self.run.iter().any(|run| is_same_name(run, name)));
        let paid_before = summaries.values().filter_map(|summary| summary.results.get("paid")).sum();
        self.cancel(&payment, payer, &targets, paid_before)
    }

    fn require_release_flag_if_needed(&self, payer: &Payer<'_>, targets: &[PaymentRef]) -> Outcome<()> {
        if self.release {
            Ok(())
        } else {
            payer.require_no_unblocked_rows(targets).map_err(failure_with_hint)
        }
    }

    fn cancel(
        &self,
        payment: &Payment<'_>,
        mut payer: Payer<'_>,
        targets: &[PaymentRef],
        paid_before: usize,
    ) -> Outcome<()> {
        let Payment { context, session, sender, .. } = *payment;
        let mut settings = Settings { wait: self.replacement.waiting.wait, ..Settings::default() };
        let mut key = None;
        if targets.iter().any(|target| payer.engine().needs_cancellation(payer.journal(), *target)) {
            let signer = session.names.signer(&format_address(&sender))?;
            let seen = fetch_suggested_fees(&session.node)?;
            let fees = self.replacement.fees.decide(Some(&seen), TRANSFER_GAS)?;
            settings.fees = fees.salted(random_salt()?, !signer.signs_as_ethereum(), seen.next_base_fee);
            settings.filler_recipient = filler_recipient(&session.node.account(sender)?);
            let payments = match targets {
                [only] => {
                    format!("the payment of {}", describe_call(session, &payer.journal().record(*only).call)?)
                }
                _ => format!("{} from {}", count(targets.len() as u64, "payment"), signer.account()),
            };
            key = Some(self.replacement.unlock_for(context, &signer, &format!("cancelling {payments}"))?);
        }
        interrupt::start_catching_signals();
        let result = payer.cancel(targets, settings, key.as_ref()).map_err(|error| {
            failure_with_hint(error)
                .with_location("the cancellation is not complete, so the payments may still be made")
        })?;
        context.output.result_ignoring_closed_pipe(&Cancelled {
            cancelled: Row::all(Source::Node(session), sender, &result.cancelled)?,
            provisional: Row::all(Source::Node(session), sender, &result.provisional)?,
            executed: Row::all(Source::Node(session), sender, &result.executed)?,
            undecided: Row::all(Source::Node(session), sender, &result.undecided)?,
            paid_before,
            warnings: session.node.take_warnings(),
        })?;
        result.require_all_cancelled().map_err(|failure| failure.hint(LIST_UNRESOLVED))
    }
}

impl fmt::Display for Cancelled {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let groups = [
            ("✓ cancelled", &self.cancelled),
            ("✓ cancelled, but not finally yet", &self.provisional),
            ("✗ executed anyway", &self.executed),
            ("? undecided", &self.undecided),
        ];
        if groups.iter().all(|(_, rows)| rows.is_empty()) {
            writeln!(formatter, "nothing is left to cancel")?;
        }
        for (outcome, rows) in groups {
            rows.iter().try_for_each(|row| writeln!(formatter, "{outcome}: {row}"))?;
        }
        if self.paid_before > 0 {
            writeln!(
                formatter,
                "paid before: {}; see `{}`",
                count(self.paid_before as u64, "row"),
                with_node_flags("synod wallet runs NAME")
            )?;
        }
        Ok(())
    }
}
