//! Defines payment errors. Each error carries a `Remedy`, which the CLI turns into a hint for the user.

use serde_json::json;
use synod_api::types::Refusal;
use synod_client::failure::{Exit, Failure};
use synod_client::node::refused;
use synod_types::{Address, TransactionId, U256};

use super::journal::Journal;
use super::record::{Ending, PaymentKey, Status};

/// An error that prevented a payment from completing, with a suggested remedy.
#[derive(Debug, Clone)]
pub struct PaymentError {
    pub failure: Failure,
    pub remedy: Box<Remedy>,
    /// The id of the payment's transaction, if it may still be executed. Repeating the request then waits for
    /// this transaction instead of paying again.
    pub pending: Option<TransactionId>,
}

/// The action that the user should take after a payment error.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Remedy {
    /// No payment-specific remedy applies. The user should follow the hint attached to the underlying
    /// `Failure`.
    AsHinted,
    /// Wait for the other wallet command that is already making this payment.
    AwaitCommand(TransactionId),
    /// Repeat the payment request. The old transaction can no longer execute, so the payment gets a new
    /// nonce.
    SendAgain,
    /// Tell the wallet whether `other`, an identical transaction that was signed elsewhere with the same
    /// nonce, counts as the payment `id`.
    Resolve { id: TransactionId, other: TransactionId },
    /// Look up the transaction on an archive node, which has not pruned any blocks.
    UseArchiveNode(TransactionId),
    /// Cancel this earlier pending payment, which blocks the new one, or fix the cause of the rejection.
    CancelEarlier(TransactionId),
    /// Abandon this payment. Its nonce is so far above the account's next nonce that nodes will not accept
    /// it.
    Withdraw(TransactionId),
    /// Raise the payment's fee.
    Bump,
    /// Raise the fee of this earlier transaction, which is holding up the payment.
    BumpEarlier(TransactionId),
    /// Submit a transaction with `nonce`, to fill the nonce gap that blocks the payment.
    FillGap { sender: Address, nonce: u64, max_fee: u128 },
    /// Transfer at least `amount` wei to the sender, so that it can afford its pending payments.
    Fund { sender: Address, amount: U256 },
    /// Ask the validators to add the sender to the chain's allowlist. `deploys` is true if the sender needs
    /// permission to deploy contracts.
    AllowAccount { sender: Address, deploys: bool },
    /// Start the node, or use another one.
    StartNode,
    /// Find out why the network or the node makes no progress.
    CheckNetwork,
    /// Mine a block, so that the pending payment can be confirmed.
    Mine,
    /// Wait: the delay should end without any action by the user.
    Wait,
}

impl PaymentError {
    pub(super) fn new(failure: Failure, remedy: Remedy) -> Self {
        Self { failure, remedy: Box::new(remedy), pending: None }
    }

    /// Returns the error for a payment that was not made or whose outcome cannot be determined. Returns
    /// `None` otherwise, for example if the payment is pending or has a receipt.
    pub fn of_status(journal: &Journal, key: PaymentKey) -> Option<Self> {
        let id = journal.id(key);
        let nonce = key.nonce;
        let failure = |exit, code, message: String| {
            Failure::new(exit, code, message).details(json!({"id": id.to_string()}))
        };
        Some(match journal.status(key) {
            Status::Unpaid if journal.payment(key).ending == Some(Ending::Expired) => {
                let message = format!("the payment was not made, because its transaction has expired: {id}");
                Self::new(failure(Exit::Refused, "expired", message), Remedy::SendAgain)
            }
            Status::Unpaid => {
                let message = format!(
                    "the payment was not made, because another transaction has used its nonce {nonce}: {id}"
                );
                Self::new(failure(Exit::Refused, "nonce_too_low", message), Remedy::SendAgain)
            }
            Status::Ambiguous(other) => {
                let message = format!(
                    "the payment {id} may have been made: the transaction {} in block {} has its nonce, recipient, amount and data, \
                     but was signed elsewhere, so it is either a fee bump of this payment or a separate payment",
                    other.id, other.height
                );
                let details =
                    json!({"id": id.to_string(), "other": other.id.to_string(), "height": other.height});
                let failure = failure(Exit::Indeterminate, "outcome_ambiguous", message).details(details);
                Self::new(failure, Remedy::Resolve { id, other: other.id })
            }
            Status::Unknown => {
                let message = format!(
                    "the payment may have been made: its nonce is used, but no node shows by which transaction, for example because \
                     the block is pruned: {id}"
                );
                Self::new(
                    failure(Exit::Indeterminate, "outcome_unknown", message),
                    Remedy::UseArchiveNode(id),
                )
            }
            Status::AssumedPaid if journal.payment(key).is_forgotten() => {
                let message = format!("the payment's nonce is used, but no node has its receipt: {id}");
                let failure = failure(Exit::Indeterminate, "outcome_unknown", message);
                failure.hint("a node that has all blocks can show the receipt").into()
            }
            _ => return None,
        })
    }

    /// Builds the error for a command that `cause` has stopped while the transaction `id` may still be
    /// pending.
    pub(super) fn while_pending(cause: Failure, id: TransactionId) -> Self {
        let failure = match cause.exit() {
            Exit::Interrupted => {
                let message = format!("interrupted; the payment is still pending: {id}");
                Failure::new(Exit::Interrupted, "interrupted", message).details(json!({"id": id.to_string()}))
            }
            _ => Failure::new(Exit::Indeterminate, "still_pending", format!("still pending: {id}: {cause}"))
                .hint(cause.next_step().unwrap_or_default())
                .details(json!({"id": id.to_string(), "reason": cause.code()})),
        };
        Self { pending: Some(id), ..failure.into() }
    }

    /// Builds the error for a payment that cannot be sent because the nodes reject the account's earlier
    /// transaction `id`, which must execute first.
    pub(super) fn blocked(id: TransactionId, refusal: &Refusal) -> Self {
        let cause = refused(refusal);
        let message = format!(
            "nothing was sent, because the earlier payment {id} is still pending and is now rejected: {cause}"
        );
        let failure = Failure::new(cause.exit(), cause.code().to_owned(), message)
            .details(json!({"id": id.to_string()}));
        Self::new(failure, Remedy::CancelEarlier(id))
    }
}

impl From<Failure> for PaymentError {
    fn from(failure: Failure) -> Self {
        Self::new(failure, Remedy::AsHinted)
    }
}
