//! `synod wallet bump` and `synod wallet cancel` replace a pending payment with a transaction that has the
//! same nonce and a higher fee.
//!
//! The chain executes only one transaction per nonce, so a replacement never pays twice. If the original
//! payment executes before its cancellation, the command reports that the payment was made.

use clap::Args;
use synod_types::address::format_address;
use synod_types::{Address, Bytes, Gas, TransactionId};

use super::dry_run::renew_gas;
use super::hints::Rerun;
use super::payment::{Payment, Sent, WaitOptions, open, parse_id};
use crate::context::{Context, Session};
use crate::failure::{Exit, Failure, Outcome};
use crate::wallet::draft::Unsigned;
use crate::wallet::fees::{FeeOptions, Fees, TRANSFER_GAS, random_salt, suggested};
use crate::wallet::password::PasswordSource;
use crate::wallet::payments::engine::{Settings, Signed, filler_recipient};
use crate::wallet::payments::error::PaymentError;
use crate::wallet::payments::payer::Payer;
use crate::wallet::payments::record::{Attempt, Call, Slot, Status};
use crate::wallet::payments::signing;
use crate::wallet::payments::store::Store;

/// Raise the fee of a pending payment
///
/// Signs the payment again with the same nonce and a fee that is at least 12.5% higher. Only one of the two
/// transactions can be executed.
#[derive(Debug, Args)]
#[command(
    after_help = "Example:\n  synod wallet bump 0xd5405721e9dba7f3b51da6ea30155cdf8bcdb611e3b72702da7bba4d4ce114a8"
)]
pub(crate) struct Bump {
    /// Send even if the call fails in a simulation
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    replacement: Replacement,
}

/// Cancel a pending payment
///
/// Replaces the payment with an empty transfer that has the same nonce and a higher fee. If the original
/// payment is executed first, the command reports that it was made.
#[derive(Debug, Args)]
#[command(
    after_help = "Example:\n  synod wallet cancel 0xd5405721e9dba7f3b51da6ea30155cdf8bcdb611e3b72702da7bba4d4ce114a8"
)]
pub(crate) struct Cancel {
    #[command(flatten)]
    replacement: Replacement,
}

/// The arguments shared by `wallet bump` and `wallet cancel`.
#[derive(Debug, Args)]
struct Replacement {
    /// Transaction id of the pending payment
    #[arg(value_parser = parse_id)]
    id: TransactionId,
    #[command(flatten)]
    waiting: WaitOptions,
    #[command(flatten)]
    fees: FeeOptions,
    #[command(flatten)]
    password: PasswordSource,
}

/// The purpose of a replacement transaction: raising the fee or cancelling the payment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Change {
    Bump { force: bool },
    Cancel,
}

impl Bump {
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        self.replacement.run(context, Change::Bump { force: self.force })
    }
}

impl Cancel {
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        self.replacement.run(context, Change::Cancel)
    }
}

impl Replacement {
    fn run(&self, context: &Context, change: Change) -> Outcome<()> {
        let session = context.session()?;
        let (original, content) = find(context, &session, self.id)?;
        let signer = session.names.signer(&format_address(&content.sender))?;
        let payment = Payment::new(context, &session, content.sender, &self.waiting, Rerun::Replaces)?;
        let account = session.node.checked_account(content.sender, false)?.value;
        if account.nonce > content.nonce {
            let message =
                format!("{} cannot be replaced, because a block has already used its nonce", self.id);
            return Err(Failure::new(Exit::Refused, "already_included", message)
                .hint(format!("`synod chain tx {}` shows its status", self.id)));
        }
        let key = open(context, &signer, &self.password)?;
        let mut payer = payment.payer()?;
        let seen = suggested(&session.node)?;
        let offer = self.fees.decide(Some(&seen), TRANSFER_GAS)?;
        let current = self.current_transaction(&session, &payer, content, change)?;
        let mut fees = Fees { valid_until: offer.valid_until.or(current.valid_until), ..current.fees() };
        // If `valid_until` carries no random salt, salt the fee. Otherwise two wallets with the same key
        // could bump equal payments into identical transactions.
        let needs_salt = fees.valid_until == fees.expiry() && offer.max_fee > 0;
        let lowest = if needs_salt { offer.salted(random_salt()?, false, seen.next_base_fee) } else { offer };
        fees = fees.raised(&lowest);
        let transaction = match change {
            Change::Bump { force } => {
                let mut bumped = Unsigned { valid_until: fees.valid_until, ..current.clone() };
                renew_gas(context, &session, &mut bumped, &self.fees, force)?;
                if fees.max_fee == 0 && bumped == current {
                    let message = "the replacement would be the same transaction: without fees, there is no fee to raise";
                    return Err(Failure::new(Exit::Refused, "no_fees", message)
                        .hint("`synod wallet history ACCOUNT` shows why the transaction is pending"));
                }
                Unsigned { max_fee: fees.max_fee, max_tip: fees.max_tip, ..bumped }
            }
            Change::Cancel => {
                let fees = Fees { gas_limit: Gas(TRANSFER_GAS), valid_until: offer.valid_until, ..fees };
                Unsigned::new(current.sender, current.nonce, Call::empty(filler_recipient(&account)), &fees)
            }
        };
        super::submit::show(context, &session, &transaction)?;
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
        let finished = submitted.and_then(|_| payment.finish(&mut sent));
        finished.or_else(|failure| self.explain_loss(&payment, sent, failure))
    }

    /// Returns the transaction that the replacement must outbid: `given`, or a later fee bump or cancellation
    /// of it.
    fn current_transaction(
        &self,
        session: &Session,
        payer: &Payer<'_>,
        given: Unsigned,
        change: Change,
    ) -> Outcome<Unsigned> {
        let Some(slot) = payer.journal().slot(given.nonce) else { return Ok(given) };
        let Some(offer) = slot.offer().filter(|offer| offer.fees.max_fee >= given.max_fee) else {
            return Ok(given);
        };
        let (_, offered) = stored(session, given.sender, slot, offer)?;
        if offered.call() == given.call() || offered.call().is_empty() {
            return Ok(offered);
        }
        let verb = if change == Change::Cancel { "cancelling" } else { "raising the fee of" };
        let message = format!(
            "the later payment {} is pending with the same nonce, and {verb} {} would replace it",
            offer.id, self.id
        );
        Err(Failure::failed("nonce_shared", message)
            .hint("wait for that payment; once it is final, this one can no longer execute"))
    }

    /// Tells the user what became of a payment whose cancellation failed. For example, prints the payment's
    /// receipt if it was executed first.
    fn explain_loss(&self, payment: &Payment<'_>, mut sent: Sent<'_>, failure: Failure) -> Outcome<()> {
        let journal = sent.payer.journal();
        let Some(original) = journal.find(self.id).filter(|original| *original != sent.key) else {
            return Err(failure);
        };
        let status = journal.status(original);
        if status.inclusion().is_some() {
            sent.key = original;
            payment.print_receipt(&mut sent)?;
            return Err(failure);
        }
        if status == Status::Pending && failure.exit() == Exit::Refused {
            let warning = format!("the payment is not cancelled, and can still be executed: {}", self.id);
            payment.session.node.warn(warning);
        }
        let needs_decision = matches!(status, Status::Ambiguous(_) | Status::Unknown);
        let error = PaymentError::of_status(journal, original).filter(|_| needs_decision);
        Err(error.map_or(failure, |error| Rerun::Replaces.explain(error)))
    }
}

/// Looks up the transaction `id` in the wallet's payment journals, and then on the nodes.
fn find(context: &Context, session: &Session, id: TransactionId) -> Outcome<(Signed, Unsigned)> {
    if let Some((sender, store)) =
        Store::find(&context.wallet()?, &session.network, |journal| journal.find(id).is_some())?
    {
        let found = store.journal().slots().find_map(|slot| Some((slot, slot.attempt_with_id(id)?)));
        let (slot, attempt) = found.expect("the journal has the transaction");
        return stored(session, sender, slot, attempt);
    }
    let mut failure =
        Failure::failed("unknown_transaction", format!("neither this wallet nor a node knows {id}"))
            .hint("`synod wallet payments` and `synod wallet history ACCOUNT` list the pending payments");
    for node in session.node.each() {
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
fn stored(session: &Session, sender: Address, slot: &Slot, attempt: &Attempt) -> Outcome<(Signed, Unsigned)> {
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
