//! Lists the payments that need attention, and records the user's decisions about them.

use serde::Serialize;
use synod_client::failure::{Failure, Outcome};
use synod_types::{Address, TransactionId, U256, UnixMillis};

use super::journal::{Decision, Journal};
use super::payer::Payer;
use super::record::{Ending, PaymentKey, Status};

/// A payment that has no outcome yet, or whose outcome nobody has seen.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct UnresolvedPayment {
    /// The payment's transaction.
    pub id: TransactionId,
    /// The nonce that the payment is bound to.
    pub nonce: u64,
    /// The payment's reference, or the name of its run.
    pub reference: Option<String>,
    /// The recipient, or the contract that is called; `None` for the creation of a contract.
    pub to: Option<Address>,
    /// The token's contract; `None` for SYN.
    pub token: Option<Address>,
    /// The amount, in wei or in the token's smallest unit.
    pub amount: U256,
    /// When the payment was first signed.
    pub created_at: UnixMillis,
    /// Why the payment is unresolved.
    pub state: PaymentState,
    /// The equal transaction that has used the nonce of an ambiguous payment.
    pub other: Option<TransactionId>,
}

/// Why a payment is unresolved.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum PaymentState {
    /// A block may still execute the payment.
    Pending,
    /// The nodes rejected the payment, but one of them may have kept the transaction.
    Rejected,
    /// An equal transaction that was signed elsewhere has used the nonce.
    Ambiguous,
    /// The nonce is used, and no node shows by which transaction.
    Unknown,
    /// The payment's transaction is in a block, and no command has shown the receipt.
    Unreported,
}

impl Payer<'_> {
    /// The account's unresolved payments, by nonce, after a look at the chain.
    pub fn unresolved(&mut self) -> Outcome<Vec<UnresolvedPayment>> {
        self.synchronise()?;
        let journal = self.journal();
        let is_filler =
            |key: &PaymentKey| journal.payment(*key).call.is_empty() && journal.payment(*key).is_forgotten();
        Ok(journal.unresolved().filter(|key| !is_filler(key)).map(|key| describe(journal, key)).collect())
    }

    /// Records a decision about the payment with the transaction `id`. Returns the payment as it was before.
    pub fn resolve(&mut self, id: TransactionId, decision: Decision) -> Outcome<UnresolvedPayment> {
        self.synchronise()?;
        let key = find(self.journal(), id).ok_or_else(|| not_found(id))?;
        let payment = describe(self.journal(), key);
        if decision == Decision::NotPaid && self.engine().is_out_of_reach(key) {
            self.store.update(|journal| journal.end(key, Ending::Withdrawn))?;
            return Ok(payment);
        }
        if self.store.update(|journal| journal.resolve(key, decision))? {
            return Ok(payment);
        }
        let status = self.journal().status(key).word();
        Err(Failure::usage(
            "nothing_to_resolve",
            format!("the payment needs no decision, because it is {status}: {id}"),
        ))
    }
}

/// The payment that owns a transaction, or that the transaction makes ambiguous.
fn find(journal: &Journal, id: TransactionId) -> Option<PaymentKey> {
    let is_ambiguous =
        |key: &PaymentKey| matches!(journal.status(*key), Status::Ambiguous(other) if other.id == id);
    journal.find(id).or_else(|| journal.unresolved().find(is_ambiguous))
}

/// The failure for a transaction that belongs to no unresolved payment.
pub fn not_found(id: TransactionId) -> Failure {
    Failure::failed(
        "unknown_transaction",
        format!("this wallet has no unresolved payment with the transaction {id}"),
    )
}

fn describe(journal: &Journal, key: PaymentKey) -> UnresolvedPayment {
    let payment = journal.payment(key);
    let sent = payment.call.amount_sent();
    let (state, other) = match journal.status(key) {
        Status::Ambiguous(other) => (PaymentState::Ambiguous, Some(other.id)),
        Status::Unknown => (PaymentState::Unknown, None),
        Status::Pending if journal.latest_attempt(key).is_rejected => (PaymentState::Rejected, None),
        Status::Pending => (PaymentState::Pending, None),
        _ => (PaymentState::Unreported, None),
    };
    UnresolvedPayment {
        id: journal.id(key),
        nonce: key.nonce,
        reference: payment.origin.as_ref().map(|origin| origin.run.clone()),
        to: payment.call.to.map(|_| sent.to),
        token: sent.token,
        amount: sent.amount,
        created_at: payment.created_at,
        state,
        other,
    }
}
