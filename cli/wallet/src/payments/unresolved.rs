//! Lists the payments that need attention, and records the user's decisions about them.

use serde::Serialize;
use synod_client::failure::{Failure, Outcome};
use synod_types::{Address, TransactionId, U256, UnixMillis};

use super::journal::{Decision, Journal};
use super::payer::Payer;
use super::record::{Ending, PaymentKey, Status};

/// A payment whose outcome is undetermined, or has not yet been shown to the user.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct UnresolvedPayment {
    /// The id of the payment's transaction.
    pub id: TransactionId,
    /// The account nonce with which the payment was signed.
    pub nonce: u64,
    /// The payment's idempotency key or, for a row of a payment list, the name of its batch (run).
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
    /// For an ambiguous payment, the transaction that used its nonce. That transaction has the same
    /// recipient, value and data, but was signed outside this wallet.
    pub other: Option<TransactionId>,
}

/// Why a payment is unresolved.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum PaymentState {
    /// The payment is signed, and may still be included in a block.
    Pending,
    /// The nodes rejected the payment. It may still be executed, because a node may have kept the signed
    /// transaction.
    Rejected,
    /// The payment's nonce was used by a transaction that has the same recipient, value and data, but was
    /// signed outside this wallet. The user must decide whether it counts as this payment.
    Ambiguous,
    /// The payment's nonce has been used, but no node returns the transaction that used it, for example
    /// because the block was pruned.
    Unknown,
    /// The payment's transaction is in a block, but the user has not been shown the receipt yet.
    Unreported,
}

impl Payer<'_> {
    /// Updates the payment journal from the chain, and returns the payments whose outcome is undetermined or
    /// has not been shown to the user, in nonce order.
    pub fn unresolved(&mut self) -> Outcome<Vec<UnresolvedPayment>> {
        self.synchronise()?;
        let journal = self.journal();
        let is_filler =
            |key: &PaymentKey| journal.payment(*key).call.is_empty() && journal.payment(*key).is_forgotten();
        Ok(journal.unresolved().filter(|key| !is_filler(key)).map(|key| describe(journal, key)).collect())
    }

    /// Records the user's decision on whether the payment with transaction `id` was made. Returns the
    /// payment's state from before the decision.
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

/// Finds the payment for which the transaction `id` was signed. Failing that, finds the payment whose nonce
/// was used by `id`, an identical transaction signed elsewhere.
fn find(journal: &Journal, id: TransactionId) -> Option<PaymentKey> {
    let is_ambiguous =
        |key: &PaymentKey| matches!(journal.status(*key), Status::Ambiguous(other) if other.id == id);
    journal.find(id).or_else(|| journal.unresolved().find(is_ambiguous))
}

/// Builds the error for a transaction id that matches none of the wallet's unresolved payments.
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
