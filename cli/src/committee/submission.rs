//! Submits a committee change in a transaction, and waits for the new epoch to start.

use std::fmt;
use std::time::{Duration, Instant};

use clap::Args;
use serde::Serialize;
use synod_api::codes;
use synod_api::types::CommitteeView;
use synod_client::failure::{Exit, Failure, Outcome};
use synod_client::{Check, Checked};
use synod_ledger::execution::committee::CHANGE_GAS;
use synod_types::committee::{
    COMMITTEE_ADDRESS, CommitteeChange, EpochRecord, FaultModel, Member, SignedChange, fault_model,
};
use synod_types::genesis::Ordering;
use synod_types::{Bytes, Epoch, U256};
use synod_wallet::contracts::reason::Reason;
use synod_wallet::names::{Account, Signer};
use synod_wallet::payments::engine::Wait;
use synod_wallet::payments::record::PaymentKey;

use super::amend::consequences::Amended;
use super::change::CurrentCommittee;
use super::change_status::{failure_if_possibly_applied, failure_unless_pending};
use super::mints::{SentMint, contains_mint};
use crate::context::Context;
use crate::members::connections::lasting_disconnection_warnings;
use crate::output::quote_if_ambiguous;
use crate::paying::intent::{Intent, Reference, SingleOptions};
use crate::paying::payment::{Paid, Payment, Sent};
use crate::wallet::fees::TRANSFER_GAS;

/// The grace period in which members may connect to a new member before a warning is printed.
const CONNECT_GRACE_PERIOD: Duration = Duration::from_secs(10);
/// The maximum time to wait for all members to report their connections in the new epoch.
const REPORTS: Duration = Duration::from_secs(5);

/// The flags for the transaction that submits a committee change.
#[derive(Debug, Args)]
pub(crate) struct SubmissionOptions {
    /// Account that pays the transaction fee [default on a test network: dev0]
    #[arg(long, value_name = "ACCOUNT")]
    from: Option<String>,
    #[command(flatten)]
    options: SingleOptions,
    /// The command's arguments as a canonical string. The wallet stores it with the transaction, so that
    /// repeating an interrupted command resumes that transaction.
    #[arg(skip)]
    request: Option<String>,
    /// The idempotency key given with `validator mint --reference`.
    #[arg(skip)]
    pub(crate) reference: Reference,
    /// The signed committee changes from earlier attempts at this command whose transactions were rejected.
    /// Anyone can submit a signed change, so a node may have made one of them take effect anyway.
    #[arg(skip)]
    rejected: Vec<SignedChange>,
}

/// The output printed when a committee change has taken effect.
#[derive(Debug, Serialize)]
struct Changed {
    what: String,
    #[serde(flatten)]
    paid: Paid,
    approvals: usize,
    epoch: u64,
    ordering: String,
    members: Vec<String>,
    quorum: u32,
    faults: u32,
    /// The assumption about member behaviour that the new protocol needs for safety. `None` if it tolerates
    /// Byzantine members.
    #[serde(skip_serializing_if = "Option::is_none")]
    assumes: Option<&'static str>,
}

impl SubmissionOptions {
    /// Resumes a committee change that an earlier command with the same arguments (`request`) submitted, if
    /// that command ended before showing the result. Returns true if there was such a change.
    ///
    /// Call this before building the change. Building fails if the change has already taken effect, for
    /// example because the member to add is now in the committee.
    pub(crate) fn resume(&mut self, context: &Context, request: String) -> Outcome<bool> {
        self.request = Some(request.clone());
        // Always wait for the receipt. Nothing else shows that this change, and not a competing one, started
        // the next epoch.
        self.options.send.waiting.wait = self.options.send.waiting.wait.max(Wait::Included);
        let current = CurrentCommittee::fetch(context)?;
        // A missing payer is reported later, after any problems with the change itself.
        let Ok(signer) = self.signer(&current) else { return Ok(false) };
        let from = signer.account().address;
        let payment =
            self.options.prepare_payment(context, &current.session, from)?.with_reference(&self.reference);
        let mut payer = payment.lock_and_open_payer()?;
        let journal = payer.journal();
        let has_request = |key: &PaymentKey| {
            journal.payment(*key).purpose.as_ref().is_some_and(|purpose| purpose.request == request)
        };
        let rejected = journal.unresolved().filter(has_request).filter(|key| journal.is_rejected(*key));
        self.rejected = rejected.filter_map(|key| journal.payment(key).call.committee_change()).collect();
        // Do not resume a change that a later epoch may have reverted. Mints are exempt, because nothing
        // reverts them.
        let is_outdated = |key: &PaymentKey| {
            let signed = journal.payment(*key).call.committee_change();
            signed.is_some_and(|signed| {
                !contains_mint(&signed) && current.record.epoch.0 > signed.change.epoch.0.saturating_add(1)
            })
        };
        let outdated: Vec<_> = journal.unresolved().filter(has_request).filter(is_outdated).collect();
        payer.mark_reported(outdated)?;
        drop(payer);

        let Some(sent) = payment.resume(&signer, &request)? else { return Ok(false) };
        let (Some(signed), Some(purpose)) = (sent.record().call.committee_change(), &sent.record().purpose)
        else {
            return Ok(false);
        };
        let what = purpose.action.clone();
        self.sent_mint(context, &current)?
            .clear_if_reported(self.wait_for_epoch_and_report(&payment, &current, sent, &signed, &what))
            .map(|()| true)
    }

    fn sent_mint(&self, context: &Context, current: &CurrentCommittee) -> Outcome<SentMint> {
        SentMint::of(
            context,
            current,
            self.request.as_deref().unwrap_or_default(),
            self.reference.name.as_deref(),
        )
    }

    /// Submits a committee change that a quorum of validators has signed, and waits until it takes effect in
    /// the next epoch.
    pub(crate) fn submit_change(
        &self,
        context: &Context,
        current: &CurrentCommittee,
        signed: &SignedChange,
        what: &str,
    ) -> Outcome<()> {
        let approvals = signed.approvals.len();
        let needed = current.quorum;
        if approvals < needed {
            return Err(Failure::new(
                Exit::Refused,
                codes::TOO_FEW_APPROVALS,
                format!("the change has {approvals} of the {needed} approvals that it needs"),
            )
            .hint(
                "more members must sign with `synod validator sign FILE --member FOLDER`; the \
                 command that creates a change also accepts --member, and writes the file with --out \
                 FILE",
            ));
        }
        let signer = self.signer(current)?;
        if let Some(amended) = Amended::by(current, &signed.change)? {
            amended.demand_way_back(current, &signer)?;
        }
        let data = Bytes::from(signed.to_bytes());
        let to = Account { name: None, address: COMMITTEE_ADDRESS };
        let payment = self
            .options
            .prepare_payment(context, &current.session, signer.account().address)?
            .with_reference(&self.reference);
        let question = format!("Let the committee {what}?");
        let intent = Intent {
            signer: &signer,
            to: Some(&to),
            value: U256::ZERO,
            data: &data,
            action: Some(what),
            token: None,
            request: self.request.as_deref(),
            fees: None,
            question: &question,
            options: &self.options.send,
        };
        let mint = self.sent_mint(context, current)?;
        if contains_mint(signed) {
            // Anyone can submit a signed change, so an earlier attempt may have minted even though its
            // transaction was rejected. Check before minting again.
            for earlier in &self.rejected {
                if let Some(outcome) = failure_if_possibly_applied(current, earlier)? {
                    // Record the mint, so that its reference still finds it after the payment journal closes
                    // the rejected transaction.
                    mint.write(earlier)?;
                    return mint
                        .clear_if_reported(Err(outcome.with_location("the same mint was sent before")));
                }
            }
            if !self.options.again || self.reference.name.is_some() {
                mint.require_no_earlier_effect(current)
                    .or_else(|change_status| mint.clear_if_reported(Err(change_status)))?;
            }
            mint.write(signed)?;
        }
        let sent = payment
            .submit_or_resume(&intent, || Ok(gas_upper_bound(&data)))
            .map_err(|failure| explain_rejection(context, signed, failure));
        mint.clear_if_reported(
            sent.and_then(|sent| self.wait_for_epoch_and_report(&payment, current, sent, signed, what)),
        )
    }

    /// Returns the signer of the account that pays the transaction fee.
    fn signer(&self, current: &CurrentCommittee) -> Outcome<Signer> {
        let session = &current.session;
        let from = match &self.from {
            Some(from) => from,
            None if session.network.testnet => "dev0",
            None => {
                return Err(Failure::usage(
                    codes::FROM_NEEDED,
                    "specify the account that pays for the transaction with --from ACCOUNT",
                ));
            }
        };
        session.names.signer(from)
    }

    /// Waits until a submitted change is executed and its epoch starts, and prints the result.
    fn wait_for_epoch_and_report(
        &self,
        payment: &Payment<'_>,
        current: &CurrentCommittee,
        mut sent: Sent<'_>,
        signed: &SignedChange,
        what: &str,
    ) -> Outcome<()> {
        let context = payment.context;
        let approvals = signed.approvals.len();
        let (view, paid) = payment
            .wait_for_outcome(&mut sent)
            .map_err(|failure| explain_rejection(context, signed, failure))?;
        let paid = paid.with_title("the change".to_owned()).without_finality_note();
        if let Some(receipt) = view.receipt.as_ref().filter(|receipt| !receipt.succeeded) {
            sent.mark_reported()?;
            let fee = "the transaction's fee was still paid";
            let failed = |message| Failure::new(Exit::Refused, codes::TRANSACTION_FAILED, message);
            return Err(match failure_unless_pending(&CurrentCommittee::fetch(context)?, signed)? {
                Some(change_status) => failed(format!("{change_status}; {fee}"))
                    .hint(change_status.next_step().unwrap_or_default())
                    .details(change_status.to_json()["error"]["details"].take()),
                None => failed(format!(
                    "the committee did not change: {}; {fee}",
                    Reason::of_native_revert(&receipt.output)
                )),
            });
        }
        let begun = self.wait_for_next_epoch(context, current, signed.change.epoch)?;
        let changed = Changed {
            what: what.to_owned(),
            paid,
            approvals,
            epoch: begun.epoch,
            ordering: begun.ordering.clone(),
            members: begun.members.iter().map(|member| member.name.clone()).collect(),
            quorum: begun.quorum,
            faults: begun.faults,
            assumes: Ordering::from_name(&begun.ordering)
                .and_then(fault_model)
                .and_then(FaultModel::assumption),
        };
        payment.report(&mut sent, &changed)?;
        if !contains_mint(signed) && adds_voter(&current.record, &signed.change) {
            self.warn_of_disconnected_members(context)
        } else {
            Ok(())
        }
    }

    /// Warns about members that are still disconnected after they have had time to dial a new member.
    fn warn_of_disconnected_members(&self, context: &Context) -> Outcome<()> {
        let time_limit = CONNECT_GRACE_PERIOD.min(self.options.send.waiting.committee_timeout());
        let ask = || context.session()?.node.validators().map_err(Failure::from);
        let progress = context.output.progress("checking the connections between members");
        let apart = lasting_disconnection_warnings(ask, time_limit, REPORTS)?;
        drop(progress);
        apart.iter().for_each(|pair| context.output.warning(pair));
        Ok(())
    }

    /// Waits until the epoch after `ending` has started, and returns the new committee.
    fn wait_for_next_epoch(
        &self,
        context: &Context,
        current: &CurrentCommittee,
        ending: Epoch,
    ) -> Outcome<CommitteeView> {
        let _progress = context.output.progress("waiting for the next epoch");
        let until = Instant::now() + self.options.send.waiting.committee_timeout();
        loop {
            let asked = current.session.node.checked_validators().map_err(Failure::from);
            let Checked { value: view, check } = asked.map_err(Failure::with_payment_in_flight)?;
            if view.epoch > ending.0 && !matches!(check, Check::Unproven(_)) {
                return Ok(view);
            }
            if Instant::now() > until {
                return Err(Failure::new(
                    Exit::Indeterminate,
                    codes::TIMED_OUT,
                    format!("epoch {ending} has not ended yet"),
                )
                .hint("the change is in a block; `synod doctor` shows what the committee is waiting for"));
            }
            std::thread::sleep(Duration::from_millis(50));
        }
    }
}

/// Improves the error for a rejected committee change. If the epoch for which the change was signed has
/// ended, the new error says whether this change or a competing one took effect.
fn explain_rejection(context: &Context, signed: &SignedChange, failure: Failure) -> Failure {
    if failure.exit() != Exit::Refused {
        return failure;
    }
    let change_status =
        CurrentCommittee::fetch(context).and_then(|current| failure_unless_pending(&current, signed));
    change_status.ok().flatten().unwrap_or(failure)
}

/// Returns true if the committee change adds a validator, replaces a key, or readmits a validator that lost
/// its record of past votes.
fn adds_voter(record: &EpochRecord, change: &CommitteeChange) -> bool {
    let votes_now = |member: &Member| {
        record.members.iter().any(|old| (old.key, old.incarnation) == (member.key, member.incarnation))
    };
    !change.members.iter().all(votes_now)
}

/// Returns an upper bound on the gas for a committee change, pricing every data byte as non-zero.
fn gas_upper_bound(data: &Bytes) -> u64 {
    TRANSFER_GAS + 16 * data.len() as u64 + CHANGE_GAS
}

impl fmt::Display for Changed {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(formatter, "✓ epoch {} began: {}", self.epoch, self.what)?;
        let members: Vec<_> = self.members.iter().map(|name| quote_if_ambiguous(name)).collect();
        writeln!(formatter, "  members    {}", members.join(", "))?;
        let may = match &self.assumes {
            None => "fail or be Byzantine".to_owned(),
            Some(assumption) => format!("fail; safe if {assumption}"),
        };
        writeln!(formatter, "  quorum     {} needed for a decision, {} may {may}", self.quorum, self.faults)?;
        write!(formatter, "  approved   by {}; {}", self.approvals, self.paid)
    }
}
