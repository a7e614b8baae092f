//! `synod wallet bump` and `synod wallet cancel`: replace a waiting payment by a transaction with the same nonce and
//! a higher fee.
//!
//! The chain can include only one of the two, since they share a nonce. So a replacement never pays twice. If the
//! original payment was faster than its cancellation, the command says that it was made.

use clap::Args;
use synod_api::types::TransactionStatus;
use synod_types::address::format_address;
use synod_types::{Bytes, Gas, Transaction, TransactionId, U256};

use super::payment::{Payment, Sent, WaitOptions, open, parse_id};
use super::trial::{renew_gas, runs_code};
use crate::client::{Settle, interrupt};
use crate::context::{Context, Session};
use crate::failure::{Exit, Failure, Outcome};
use crate::wallet::delivery::Rerun;
use crate::wallet::draft::Unsigned;
use crate::wallet::fees::{FeeOptions, Fees, TRANSFER_GAS, suggested};
use crate::wallet::locks;
use crate::wallet::outbox::{Outbox, Record, Slot};
use crate::wallet::password::PasswordSource;

/// Raise the fee of a waiting payment
///
/// Signs the payment again with the same nonce and a fee that is at least an eighth higher. The chain can include
/// only one of the two.
#[derive(Debug, Args)]
#[command(
    after_help = "Example:\n  synod wallet bump 0xd5405721e9dba7f3b51da6ea30155cdf8bcdb611e3b72702da7bba4d4ce114a8"
)]
pub(crate) struct Bump {
    /// Send even if the call fails in a trial on the present state
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    replacement: Replacement,
}

/// Cancel a waiting payment
///
/// Replaces it by an empty payment to the same account, with the same nonce and a higher fee. If the original payment
/// was faster, the command says so.
#[derive(Debug, Args)]
#[command(
    after_help = "Example:\n  synod wallet cancel 0xd5405721e9dba7f3b51da6ea30155cdf8bcdb611e3b72702da7bba4d4ce114a8"
)]
pub(crate) struct Cancel {
    #[command(flatten)]
    replacement: Replacement,
}

/// The arguments of both commands.
#[derive(Debug, Args)]
struct Replacement {
    /// The payment's id
    #[arg(value_parser = parse_id)]
    id: TransactionId,
    #[command(flatten)]
    waiting: WaitOptions,
    #[command(flatten)]
    fees: FeeOptions,
    #[command(flatten)]
    password: PasswordSource,
}

impl Bump {
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        let fees = &self.replacement.fees;
        let renew = |session: &Session, transaction: &mut Unsigned| {
            renew_gas(context, session, transaction, fees, self.force)
        };
        self.replacement.run(context, renew).map(drop)
    }
}

impl Cancel {
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        let taken = self.replacement.run(context, |session, transaction| {
            // A payment to an account that delegates would run its code.
            let delegates = runs_code(session, transaction.sender)?;
            transaction.to = Some(if delegates { synod_types::Address::ZERO } else { transaction.sender });
            transaction.value = U256::ZERO;
            transaction.data = Bytes::new();
            transaction.access_list = Vec::new();
            transaction.gas_limit = Gas(TRANSFER_GAS);
            Ok(())
        })?;
        match taken {
            Taken::Replacement => Ok(()),
            Taken::Original => Err(Failure::new(
                Exit::Refused,
                "too_late",
                "too late: the payment was made before it could be cancelled",
            )),
        }
    }
}

/// The transaction that the chain included.
#[derive(Debug, PartialEq, Eq)]
enum Taken {
    Replacement,
    Original,
}

impl Replacement {
    /// Replaces the payment by a copy with a higher fee, changed by `change`.
    fn run(
        &self,
        context: &Context,
        change: impl FnOnce(&Session, &mut Unsigned) -> Outcome<()>,
    ) -> Outcome<Taken> {
        let session = context.session()?;
        let original = find(context, &session, self.id)?;
        let sender = original.transaction.sender;
        let signer = session.names.signer(&format_address(&sender))?;
        let payment = Payment::new(context, &session, sender, &self.waiting, Rerun::Replaces)?;
        // Checked before the question for a password, and again under the lock.
        demand_open(&payment, &Slot { nonce: original.transaction.nonce, records: vec![original.clone()] })?;
        let key = open(context, &signer, &self.password)?;
        interrupt::arm();
        let lock = locks::lock(&context.wallet()?, &session.network, sender, &session.node, &context.output)?;
        let mut slot = slot_of(&payment, original)?;
        demand_open(&payment, &slot)?;
        let offer = self.fees.decide(Some(&suggested(&session.node)?), TRANSFER_GAS)?;
        let mut transaction = slot.latest().transaction.clone();
        change(&session, &mut transaction)?;
        let fees = Fees::of(&slot.latest().transaction).raised(&offer);
        (transaction.max_fee, transaction.max_tip) = (fees.max_fee, fees.max_tip);
        transaction.valid_until = offer.valid_until.or(transaction.valid_until);
        if transaction == slot.latest().transaction {
            let message =
                "the replacement would be the same transaction: without fees, there is no fee to raise";
            return Err(Failure::new(Exit::Refused, "no_fees", message)
                .hint("`synod wallet history ACCOUNT` says why it waits"));
        }
        super::submit::show(context, &session, &transaction)?;
        let earlier = slot.latest();
        let purpose = earlier.purpose.clone().filter(|_| earlier.transaction.data == transaction.data);
        let record = payment.record(transaction, &key, purpose)?;
        payment.delivery().submit(&record)?;
        payment.claim(&slot.records[0])?;
        drop(lock);
        let replacement = record.id;
        slot.records.push(record);
        let told = payment.finish(Sent { slot, resumed: false })?;
        Ok(if told == replacement { Taken::Replacement } else { Taken::Original })
    }
}

/// Finds the payment with this id in this wallet's records, else in the node's pool.
fn find(context: &Context, session: &Session, id: TransactionId) -> Outcome<Record> {
    let mut refused = Vec::new();
    for outbox in Outbox::all(&context.wallet()?, &session.network)? {
        let records = outbox.slots()?.into_iter().flat_map(|slot| slot.records);
        if let Some(record) = records.into_iter().find(|record| record.id == id) {
            return Ok(record);
        }
        refused.extend(outbox.refused().slots()?.into_iter().flat_map(|slot| slot.records));
    }
    let unknown = || {
        if let Some(record) = refused.iter().find(|record| record.id == id) {
            let sender = format_address(&record.transaction.sender);
            return Failure::failed("unknown_transaction", format!("a node refused this transaction, and this one does not know it: {id}"))
                .hint(format!("the account's next payment makes it void, also an empty one: synod wallet send --from {sender} --to {sender} 0"));
        }
        Failure::failed("unknown_transaction", format!("neither this wallet nor the node knows {id}"))
            .hint("`synod wallet history ACCOUNT` lists the waiting payments")
    };
    let view = session.node.checked_transaction(id)?.value.transaction.ok_or_else(unknown)?;
    let transaction = Transaction::from_bytes(&view.raw).map_err(|_| unknown())?;
    Record::new(&transaction, &session.network)
}

/// All records of the payment's nonce. If only the node knew the payment, it is added to the records.
fn slot_of(payment: &Payment<'_>, original: Record) -> Outcome<Slot> {
    let nonce = original.transaction.nonce;
    let slots = payment.outbox.slots()?;
    let mut slot =
        slots.into_iter().find(|slot| slot.nonce == nonce).unwrap_or(Slot { nonce, records: Vec::new() });
    if slot.records.iter().all(|record| record.id != original.id) {
        payment.outbox.write(&original)?;
        slot.records.insert(0, original);
    }
    Ok(slot)
}

fn demand_open(payment: &Payment<'_>, slot: &Slot) -> Outcome<()> {
    let view = payment.delivery().look(slot).settle()?.value;
    let account = payment.session.node.checked_account(slot.latest().transaction.sender, false)?.value;
    if view.status == TransactionStatus::Included || account.nonce > slot.nonce {
        let what = match view.status {
            TransactionStatus::Included => "is already in a block",
            _ => "has a nonce that a block has used already,",
        };
        let message = format!("{} {what} and cannot be replaced", view.id);
        return Err(Failure::new(Exit::Refused, "already_included", message)
            .hint(format!("`synod chain tx {}` shows it", view.id)));
    }
    Ok(())
}
