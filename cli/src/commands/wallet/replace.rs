//! Replaces one pending transaction with another that has the same nonce and a higher fee, for `synod wallet bump` and
//! `synod wallet cancel`. A payment that this wallet owes is [resumed](super::resume) with a higher fee instead.
//!
//! The chain executes only one transaction per nonce, so a replacement never pays twice. If the original
//! payment executes before its cancellation, the command reports that the payment was made.

use clap::Args;
use synod_api::codes;
use synod_client::failure::{Exit, Failure, Outcome};
use synod_files::keyfile::AccountKey;
use synod_types::address::format_address;
use synod_types::{Address, Bytes, Gas, TransactionId};
use synod_wallet::names::Signer;
use synod_wallet::payments::draft::{Unsigned, Wei};
use synod_wallet::payments::engine::{Settings, Signed, filler_recipient};
use synod_wallet::payments::error::PaymentError;
use synod_wallet::payments::payer::Payer;
use synod_wallet::payments::record::{Attempt, Call, Obligation, Slot, Status};
use synod_wallet::payments::signing;
use synod_wallet::payments::store::Store;

use super::payment_id::PaymentId;
use super::resume::Resumption;
use super::source::Source;
use crate::context::{Context, Session};
use crate::paying::dry_run::raise_gas_limit_if_needed;
use crate::paying::hints::{LIST_UNRESOLVED, Rerun, failure_with_hint};
use crate::paying::intent::{SendOptions, no_fee_to_raise_failure};
use crate::paying::payment::{Framing, Payment, Sent, WaitOptions, unlock_key};
use crate::wallet::fees::{FeeOptions, Fees, TRANSFER_GAS, fetch_suggested_fees, random_salt};
use crate::wallet::password::PasswordSource;

/// Raise the fee of a pending payment
///
/// Signs the payment again with the same nonce and a fee that is at least 12.5% higher. Only one of the two
/// transactions can be executed. A payment that is no longer pending is finished, as by `wallet resume`.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  synod wallet bump \
                        0xd5405721e9dba7f3b51da6ea30155cdf8bcdb611e3b72702da7bba4d4ce114a8")]
pub(crate) struct Bump {
    /// Transaction id of the pending payment, or its first digits
    #[arg(value_parser = PaymentId::parse)]
    id: PaymentId,
    /// Send even if the call fails in a simulation
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    replacement: Replacement,
}

/// The arguments shared by `wallet bump` and `wallet cancel`.
#[derive(Debug, Args)]
pub(super) struct Replacement {
    #[command(flatten)]
    pub(super) waiting: WaitOptions,
    #[command(flatten)]
    pub(super) fees: FeeOptions,
    #[command(flatten)]
    pub(super) password: PasswordSource,
}

/// The purpose of a replacement transaction: raising the fee or cancelling the payment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Change {
    Bump { force: bool },
    Cancel,
}

impl Bump {
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        let session = context.session()?;
        let id = self.id.resolve_full_id(context, &session)?;
        let found = Store::find_payment(&context.wallet_directory()?, &session.network, id)?;
        let is_recorded = |(_, store): &(Address, Store)| {
            let journal = store.journal();
            journal
                .locate(id)
                .is_some_and(|payment| journal.record(payment).obligation != Obligation::Untracked)
        };
        let Some((sender, _)) = found.filter(is_recorded) else {
            return self.replacement.run(context, &session, id, Change::Bump { force: self.force });
        };

        let mut payer =
            Payer::open_read_only(&session, &context.wallet_directory()?, sender, &context.output)?;
        payer.synchronise().map_err(failure_with_hint)?;
        refuse_evicting_other_payment(&payer, id)?;
        let Replacement { waiting, fees, password } = self.replacement;
        let options = &SendOptions::confirmed(waiting, fees, password);
        Resumption { id, force: self.force, reopens: false, raises_fee: true, options }.run(context, &session)
    }
}

impl Replacement {
    /// Returns the signer's private key. The user sees the described `request` before the password prompt.
    pub(super) fn unlock_for(
        &self,
        context: &Context,
        signer: &Signer,
        request: &str,
    ) -> Outcome<AccountKey> {
        if matches!(signer, Signer::Stored(_)) {
            context.output.note(request);
        }
        unlock_key(context, signer, &self.password)
    }

    pub(super) fn run(
        &self,
        context: &Context,
        session: &Session,
        id: TransactionId,
        change: Change,
    ) -> Outcome<()> {
        let (original, content) = find_transaction(context, session, id)?;
        let signer = session.names.signer(&format_address(&content.sender))?;
        let rerun = if change == Change::Cancel { Rerun::Cancels } else { Rerun::Bumps };
        let mut payment = Payment::new(context, session, content.sender, &self.waiting, rerun)?;
        let account = session.node.checked_account(content.sender, false)?.value;
        if account.nonce > content.nonce {
            return Err(already_included_failure(&payment, id, content.nonce)?);
        }
        let action = if change == Change::Cancel { "cancelling" } else { "raising the fee of" };
        let request = format!("{action} the payment of {}", describe_call(session, &original.call)?);
        let key = self.unlock_for(context, &signer, &request)?;
        let mut payer = payment.lock_and_open_payer()?;
        payer.synchronise().map_err(failure_with_hint)?;
        refuse_evicting_other_payment(&payer, id)?;
        let seen = fetch_suggested_fees(&session.node)?;
        let offer = self.fees.decide(Some(&seen), TRANSFER_GAS)?;
        let slot = payer.journal().slot(content.nonce);
        if change != Change::Cancel && slot.is_some_and(|slot| has_cancelled(slot, &content)) {
            let message = format!("{id} was cancelled, and a higher fee would pay it after all");
            return Err(Failure::new(Exit::Refused, codes::NOT_OWED, message)
                .hint(format!("`synod wallet cancel {id}` raises the fee of its cancellation")));
        }
        let highest = slot.map_or_default(Slot::highest_fees);
        let max_fee = content.max_fee.max(highest.max_fee);
        let current = Unsigned { max_fee, max_tip: content.max_tip.max(highest.max_tip), ..content };
        if change == Change::Cancel || is_cancellation(&payer, &current) {
            payment.rerun = Rerun::Cancels;
            payment.framing = cancellation_framing(session, &payer, &original)?;
        }
        let mut fees = Fees { valid_until: offer.valid_until.or(current.valid_until), ..current.fees() };
        // If `valid_until` carries no random salt, salt the fee. Otherwise two wallets with the same key
        // could bump equal payments into identical transactions.
        let needs_salt = fees.valid_until == fees.expiry() && offer.max_fee > 0;
        let lowest = if needs_salt { offer.salted(random_salt()?, false, seen.next_base_fee) } else { offer };
        fees = fees.raised_for_replacement(&lowest);
        let transaction = match change {
            Change::Bump { force } => {
                let mut bumped = Unsigned { valid_until: fees.valid_until, ..current.clone() };
                raise_gas_limit_if_needed(context, session, &mut bumped, &self.fees, force)?;
                if fees.max_fee == 0 && bumped == current {
                    return Err(no_fee_to_raise_failure());
                }
                Unsigned { max_fee: fees.max_fee, max_tip: fees.max_tip, ..bumped }
            }
            Change::Cancel => {
                let fees = Fees {
                    gas_limit: Gas(TRANSFER_GAS),
                    valid_until: offer.valid_until,
                    claim: None,
                    ..fees
                };
                Unsigned::new(current.sender, current.nonce, Call::empty(filler_recipient(&account)), &fees)
            }
        };
        super::submit::show_transaction(context, session, &transaction)?;
        let replacement = signing::sign(transaction, &session.network, &key)?;
        let settings = Settings {
            fees: offer.salted(random_salt()?, !signer.signs_as_ethereum(), seen.next_base_fee),
            filler_recipient: filler_recipient(&account),
            ..Settings::default()
        };
        let submitted = payment.submit(&mut payer, replacement, Some(original), settings, Some(&key));
        // Submission may have failed because the original has just executed. Continue, so that its receipt is
        // shown.
        let Some(key) = payer.engine().payment(0) else { return submitted.map(drop) };
        let mut sent = Sent { payer, key };
        let finished = submitted.and_then(|_| payment.wait_and_report(&mut sent));
        finished.or_else(|failure| explain_failed_cancellation(&payment, id, sent, failure))
    }
}

/// Builds the error for a transaction whose nonce is used. If the wallet has recorded the payment, the hint leads to
/// `wallet resume`. After `chain tx`, the wallet would not know that the user has seen the payment succeed.
fn already_included_failure(payment: &Payment<'_>, id: TransactionId, nonce: u64) -> Outcome<Failure> {
    let message = format!("{id} cannot be replaced, because a block has already used its nonce");
    let failure = |message| Failure::new(Exit::Refused, codes::ALREADY_INCLUDED, message);
    let look_up = format!("`synod chain tx {id}` shows its status");
    let mut payer = payment.read_only_payer()?;
    payer.synchronise_for_listing()?;
    let is_recorded = payer.store.slot(nonce)?.is_some_and(|slot| slot.attempt_with_id(id).is_some());
    let current = payer.store.locate_current(id)?;
    let current = if is_recorded { current } else { None };
    let Some(current) = current else {
        return Ok(failure(message).hint(look_up));
    };
    let record = payer.journal().record(current);
    let status = payer.journal().status_of(current);
    if record.is_filler() {
        return Ok(failure(message).hint(look_up));
    }
    if status.is_paid() || status.has_succeeded() {
        let hint = format!("`synod wallet resume {id}` shows its receipt");
        return Ok(failure(format!("{message}; the payment was made")).hint(hint));
    }
    let hint = if status.is_finally_unpaid() { &look_up } else { LIST_UNRESOLVED };
    Ok(failure(message).hint(hint))
}

/// Returns true if `transaction` only uses up its nonce, as opposed to a payment of 0 SYN that the user has asked for.
fn is_cancellation(payer: &Payer<'_>, transaction: &Unsigned) -> bool {
    let call = transaction.call();
    let mut payments = payer.journal().slot(transaction.nonce).into_iter().flat_map(|slot| &slot.payments);
    call.is_empty() && !payments.any(|payment| payment.call == call && !payment.is_filler())
}

/// Describes the empty transaction that replaces `original`, which may itself be a cancellation.
fn cancellation_framing(session: &Session, payer: &Payer<'_>, original: &Signed) -> Outcome<Framing> {
    let payments = payer.journal().slot(original.nonce).into_iter().flat_map(|slot| &slot.payments);
    let cancelled = if original.call.is_empty() {
        // Replacing a gap filler leaves the other payments of its nonce owed.
        payments
            .filter(|payment| !payment.is_wanted() || payment.call == original.call)
            .rfind(|payment| !payment.is_filler())
            .map(|payment| &payment.call)
    } else {
        Some(&original.call)
    };
    match cancelled {
        Some(call) => Ok(Framing::Cancellation(describe_call(session, call)?)),
        None => Ok(Framing::Filler),
    }
}

pub(super) fn describe_call(session: &Session, call: &Call) -> Outcome<String> {
    match call.to {
        Some(_) => Source::Node(session).describe_transfer(call.amount_sent()),
        None => Ok(format!("{} to a new contract", Wei(call.value))),
    }
}

/// Fails if a replacement of `id` would evict a different payment.
fn refuse_evicting_other_payment(payer: &Payer<'_>, id: TransactionId) -> Outcome<()> {
    let journal = payer.journal();
    let Some(rival) = journal.find(id).and_then(|key| payer.engine().evicted_by_replacing(journal, key))
    else {
        return Ok(());
    };
    let message =
        format!("the payment {rival} is pending with the same nonce, and replacing {id} would evict it");
    Err(Failure::failed(codes::NONCE_SHARED, message)
        .hint("wait for that payment; once it is final, this one can no longer execute"))
}

/// Returns true if the user has cancelled a payment that equals `transaction`, which may be its fee bump from elsewhere.
fn has_cancelled(slot: &Slot, transaction: &Unsigned) -> bool {
    slot.payments.iter().any(|payment| payment.is_cancelled() && payment.call == transaction.call())
}

/// Tells the user what became of a payment whose cancellation failed. For example, prints the payment's
/// receipt if it was executed first.
fn explain_failed_cancellation(
    payment: &Payment<'_>,
    id: TransactionId,
    mut sent: Sent<'_>,
    failure: Failure,
) -> Outcome<()> {
    let journal = sent.payer.journal();
    let Some(original) = journal.find(id).filter(|original| *original != sent.key) else {
        return Err(failure);
    };
    let status = journal.status(original);
    if status.inclusion().is_some() {
        sent.key = original;
        payment.print_receipt(&mut sent)?;
        return Err(failure);
    }
    if status == Status::Pending && failure.exit() == Exit::Refused {
        let warning = format!("the payment is not cancelled, and can still be executed: {id}");
        payment.session.node.warn(warning);
    }
    let needs_decision = matches!(status, Status::Ambiguous(_) | Status::Unknown);
    let error = if needs_decision { PaymentError::of_status(journal, original) } else { None };
    Err(error.map_or(failure, |error| Rerun::Cancels.to_failure_with_hint(error)))
}

/// Looks up the transaction `id` in the wallet's payment journals, and then on the nodes.
fn find_transaction(context: &Context, session: &Session, id: TransactionId) -> Outcome<(Signed, Unsigned)> {
    if let Some((sender, store)) =
        Store::find(&context.wallet_directory()?, &session.network, |journal| journal.find(id).is_some())?
    {
        let found = store.journal().slots().find_map(|slot| Some((slot, slot.attempt_with_id(id)?)));
        let (slot, attempt) = found.expect("the journal has the transaction");
        return transaction_from_journal(session, sender, slot, attempt);
    }
    let mut failure = Failure::failed(
        codes::UNKNOWN_TRANSACTION,
        format!("neither this wallet nor a node has the transaction {id}"),
    )
    .hint(
        "`synod wallet payments` and `synod wallet history ACCOUNT` list the pending payments; an unpaid \
         one needs `synod wallet resume ID`",
    );
    for node in session.node.submission_clients() {
        match node.checked_transaction(id).map(|view| view.value.transaction) {
            Ok(Some(transaction)) => return signing::verify(&transaction.raw, &session.network),
            Ok(None) => {}
            Err(error) => failure = error.into(),
        }
    }
    Err(failure)
}

/// Reconstructs a transaction from the payment journal, so that it can be replaced.
///
/// The journal stores no signed bytes for the rows of a payment list, so the result's `raw` field may be
/// empty. Replacing a recorded transaction does not need those bytes.
fn transaction_from_journal(
    session: &Session,
    sender: Address,
    slot: &Slot,
    attempt: &Attempt,
) -> Outcome<(Signed, Unsigned)> {
    if let Some(raw) = &attempt.raw {
        return signing::verify(raw, &session.network);
    }
    let call = &slot.payments[attempt.payment].call;
    let signed = Signed {
        id: attempt.id,
        nonce: slot.nonce,
        call: call.clone(),
        fees: attempt.fees,
        raw: Bytes::new(),
    };
    Ok((signed, Unsigned::new(sender, slot.nonce, call.clone(), &attempt.fees)))
}
