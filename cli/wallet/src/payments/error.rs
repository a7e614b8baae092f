//! Defines payment errors. Each error carries a `Remedy`, which the CLI turns into a hint for the user.

use serde_json::json;
use synod_api::codes;
use synod_api::types::{ApiError, ErrorCode};
use synod_client::failure::{Exit, Failure};
use synod_client::node::node_refusal_failure;
use synod_types::address::format_address;
use synod_types::{Address, TransactionId, U256};

use super::draft::Wei;
use super::journal::Journal;
use super::record::{Ending, Origin, Payment, PaymentKey, PaymentRef, Status};
use crate::text::{date, escape_and_quote};

/// An error that prevented a payment from completing, with a suggested remedy.
#[derive(Debug, Clone)]
pub struct PaymentError {
    pub failure: Failure,
    pub remedy: Box<Remedy>,
    /// The id of the payment's transaction, if it may still be executed. Repeating the request then waits for
    /// this transaction instead of paying again.
    pub pending: Option<TransactionId>,
    /// The id of the payment, if it was rejected and stays owed.
    pub owed: Option<TransactionId>,
    /// The id of the payment, if the disk has failed. The journal may lack that payment, which then was never sent.
    pub unsaved: Option<Box<TransactionId>>,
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
    /// Pay or give up this owed payment, whose transactions can no longer execute.
    ResumeOwed(TransactionId),
    /// Tell the wallet whether `other`, an identical transaction that was signed elsewhere with the same
    /// nonce, counts as the payment `id`.
    Resolve { id: TransactionId, other: TransactionId },
    /// Tell the wallet whether an equal transaction has made the payment `id`, or all undecided rows of `run`.
    Decide { id: TransactionId, run: Option<String> },
    /// Finish or cancel the equal payment `id`, or its whole `run`. If the command `may_repeat` it, it can also ask for a
    /// separate payment.
    FinishEqual { id: TransactionId, run: Option<String>, is_made: bool, may_repeat: bool },
    /// Wait until the equal payment `id`, which this wallet does not owe, can no longer succeed.
    AwaitEqual { id: TransactionId, has_ended: bool, may_repeat: bool },
    /// Restore or delete the rows of a recipient, or cancel the `unpaid` ones and use a new run name.
    RestoreRows { run: String, unpaid: Option<TransactionId> },
    /// Put the rows that the file lacks back, cancel an `unpaid` one, or use a new run name.
    RestoreGroup { run: String, unpaid: Option<TransactionId>, has_other_token: bool },
    /// Use the file with which another machine has paid the run, or a new run name.
    UseOtherFile,
    /// Use a run name that is no reference.
    RenameRun,
    /// Use another reference, or cancel this unpaid payment and reopen its reference.
    FreeReference(Option<TransactionId>),
    /// Look at this committee change, which another machine has submitted under the reference.
    InspectChange(TransactionId),
    /// Find the transaction of a used name on a node that has all blocks, or leave that name out.
    FindName { is_row: bool },
    /// Reopen the cancelled name.
    Reopen,
    /// Cancel these runs together, or allow their rows to be paid.
    CancelRuns(Vec<String>),
    /// Wait until the transaction that has used the payment's nonce is settled.
    /// `blocks` is 0 if the block is deep enough, but is not settled for another reason.
    AwaitSettlement { blocks: u64, seconds: u64 },
    /// Wait for this transaction from elsewhere, which holds the payment's nonce.
    AwaitRival(TransactionId),
    /// Look up the payment's current id.
    ListPayments,
    /// Use a node that is up to date, or confirm a rollback.
    Reconcile,
    /// Salvage this account's journal with a node that has all blocks, or accept the risk.
    Salvage(Address),
    /// Link this earlier network with the current one, or separate the two.
    DecideNetwork(String),
    /// Look up the transaction on an archive node, which has not pruned any blocks.
    UseArchiveNode(TransactionId),
    /// Find out from the earlier network's blocks or from the recipient whether this payment was made.
    CheckEarlierNetwork(TransactionId),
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
        Self { failure, remedy: Box::new(remedy), pending: None, owed: None, unsaved: None }
    }

    /// Returns the error for a payment that was not made or whose outcome cannot be determined. Returns
    /// `None` otherwise, for example if the payment is pending or has a receipt.
    pub fn of_status(journal: &Journal, key: PaymentKey) -> Option<Self> {
        let id = journal.id(key);
        let nonce = key.nonce;
        let failure = |exit, code, message: String| {
            Failure::new(exit, code, message).details(json!({"id": id.to_string()}))
        };
        let retry = if journal.payment(key).is_wanted() { Remedy::ResumeOwed(id) } else { Remedy::SendAgain };
        let status = if journal.is_debt(PaymentRef::Signed(key)) && journal.status(key) == Status::Pending {
            Status::Unpaid
        } else {
            journal.status(key)
        };
        Some(match status {
            Status::Unpaid if journal.payment(key).is_superseded => Self::not_owed(),
            Status::Unpaid if journal.payment(key).ending == Some(Ending::Expired) => {
                let message = format!("the payment was not made, because its transaction has expired: {id}");
                Self::new(failure(Exit::Refused, codes::EXPIRED, message), retry)
            }
            Status::Unpaid => {
                let message = format!(
                    "the payment was not made, because another transaction has used its nonce {nonce}: {id}"
                );
                Self::new(failure(Exit::Refused, codes::NONCE_TOO_LOW, message), retry)
            }
            Status::Ambiguous(other) => {
                let message = format!(
                    "the payment {id} may have been made: the transaction {} in block {} has its nonce, recipient, amount and data, \
                     but was signed elsewhere, so it is either a fee bump of this payment or a separate payment",
                    other.id, other.height
                );
                let details =
                    json!({"id": id.to_string(), "other": other.id.to_string(), "height": other.height});
                let failure =
                    failure(Exit::Indeterminate, codes::OUTCOME_AMBIGUOUS, message).details(details);
                Self::new(failure, Remedy::Resolve { id, other: other.id })
            }
            Status::Unknown if journal.slot_of(key).is_carried_over => {
                let message = format!(
                    "the payment may have been made: its nonce was used on the linked earlier network: {id}"
                );
                Self::new(
                    failure(Exit::Indeterminate, codes::OUTCOME_UNKNOWN, message),
                    Remedy::CheckEarlierNetwork(id),
                )
            }
            Status::Unknown => {
                let message = format!(
                    "the payment may have been made: its nonce is used, but no node shows by which transaction, for example because \
                     the block is pruned: {id}"
                );
                Self::new(
                    failure(Exit::Indeterminate, codes::OUTCOME_UNKNOWN, message),
                    Remedy::UseArchiveNode(id),
                )
            }
            Status::AssumedPaid if journal.payment(key).is_reported_one_off_payment() => {
                let message = format!("the payment's nonce is used, but no node has its receipt: {id}");
                let failure = failure(Exit::Indeterminate, codes::OUTCOME_UNKNOWN, message);
                failure.hint("a node that has all blocks can show the receipt").into()
            }
            _ => return None,
        })
    }

    pub(super) fn not_owed() -> Self {
        let message = "nothing was done, because the payment was given up, or has continued under another id";
        Self::new(Failure::new(Exit::Refused, codes::NOT_OWED, message), Remedy::ListPayments)
    }

    /// Builds the error for a command that `cause` has stopped while the transaction `id` may still be
    /// pending.
    pub(super) fn while_pending(cause: Failure, id: TransactionId) -> Self {
        let failure = match cause.exit() {
            Exit::Interrupted => {
                let message = format!("interrupted; the payment is still pending: {id}");
                Failure::new(Exit::Interrupted, codes::INTERRUPTED, message)
                    .details(json!({"id": id.to_string()}))
            }
            _ => Failure::new(
                Exit::Indeterminate,
                codes::STILL_PENDING,
                format!("still pending: {id}: {cause}"),
            )
            .hint(cause.next_step().unwrap_or_default())
            .details(json!({"id": id.to_string(), "reason": cause.code()})),
        };
        Self { pending: Some(id), ..failure.into() }
    }

    /// Builds the error for a payment that cannot be sent because the nodes reject the account's earlier
    /// transaction `id`, which must execute first.
    pub(super) fn blocked(id: TransactionId, refusal: &ApiError) -> Self {
        let cause = rejection_failure(refusal);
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

/// Converts a node's rejection of a transaction into a failure. The node states amounts in wei, but people think in SYN.
pub(super) fn rejection_failure(refusal: &ApiError) -> Failure {
    let amount = |name: &str| refusal.details.as_ref()?.get(name)?.as_str()?.parse().ok().map(Wei);
    let message = match (refusal.code, ["balance", "cost", "waiting"].map(amount)) {
        (ErrorCode::InsufficientFunds, [Some(balance), Some(cost), Some(waiting)]) => format!(
            "the account has {balance}, but this transaction may cost {cost}, and its earlier pending transactions \
             may cost {waiting}"
        ),
        _ => refusal.message.clone(),
    };
    node_refusal_failure(&ApiError { message, ..refusal.clone() })
}

/// Describes an earlier payment by its name, or else by its time.
pub(super) fn describe_payment(payment: &Payment) -> String {
    let time = date::format_to_minute(payment.created_at);
    match &payment.origin {
        Some(origin) => describe_origin(origin),
        None if payment.is_salvaged => "a transaction from elsewhere".to_owned(),
        None => format!("the payment of {time} UTC"),
    }
}

/// Returns a payment's name, such as `row 2 of run "march"`.
fn describe_origin(origin: &Origin) -> String {
    let run = escape_and_quote(&origin.run);
    match origin.row {
        _ if origin.is_reference() => format!("the payment with the reference {run}"),
        Some(row) => format!("row {row} of run {run}"),
        None => format!("a row of run {run}"),
    }
}

/// Describes what a payment sends, such as `12.5 SYN to 0x…`. A token's amount is omitted, because only a node knows
/// its decimals.
pub(super) fn amount_and_recipient(payment: &Payment) -> String {
    let sent = payment.call.amount_sent();
    let amount = if sent.token.is_some() { "tokens".to_owned() } else { Wei(sent.amount).to_string() };
    match payment.call.to {
        Some(_) => format!("{amount} to {}", format_address(&sent.to)),
        None => format!("{amount} to a new contract"),
    }
}
