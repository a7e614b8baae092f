//! The errors of payments. Each names its remedy as a value, which the CLI turns into a hint.

use serde_json::json;
use synod_api::types::Refusal;
use synod_client::failure::{Exit, Failure};
use synod_client::node::refused;
use synod_types::{Address, TransactionId, U256};

use super::journal::Journal;
use super::record::{Ending, PaymentKey, Status};

/// Why a payment has no result, and what the user can do.
#[derive(Debug, Clone)]
pub struct PaymentError {
    pub failure: Failure,
    pub remedy: Box<Remedy>,
    /// The payment's transaction, if it may still execute and repeating the request waits for it.
    pub pending: Option<TransactionId>,
}

/// What helps a payment.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Remedy {
    /// The hint of the failure.
    AsHinted,
    /// Wait for the command that is making this payment.
    AwaitCommand(TransactionId),
    /// Repeat the request, which then gets a new nonce.
    SendAgain,
    /// Decide whether the `other` transaction made the payment.
    Resolve { id: TransactionId, other: TransactionId },
    /// Query a node that has all blocks.
    UseArchiveNode(TransactionId),
    /// Cancel this earlier payment, or make it acceptable.
    CancelEarlier(TransactionId),
    /// Give up this payment, whose nonce is out of reach.
    Withdraw(TransactionId),
    /// Raise the payment's fee.
    Bump,
    /// Raise the fee of this earlier payment.
    BumpEarlier(TransactionId),
    /// Submit a transaction with a missing nonce.
    FillGap { sender: Address, nonce: u64, max_fee: u128 },
    /// Pay at least this amount into the account.
    Fund { sender: Address, amount: U256 },
    /// Have the committee list the account.
    AllowAccount { sender: Address, deploys: bool },
    /// Start the node, or use another one.
    StartNode,
    /// Find out why the network or the node makes no progress.
    CheckNetwork,
    /// Mine a block.
    Mine,
    /// Only wait.
    Wait,
}

impl PaymentError {
    pub(super) fn new(failure: Failure, remedy: Remedy) -> Self {
        Self { failure, remedy: Box::new(remedy), pending: None }
    }

    /// The error for a payment whose status is neither a result nor pending.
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

    /// The error when the command must stop while the transaction `id` may be pending.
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

    /// The error when the nodes reject the earlier transaction `id`, which must execute first.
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
