//! Defines payment errors. Each error carries a `Remedy`, which the CLI turns into a hint for the user.

use serde_json::json;
use synod_api::codes;
use synod_api::types::{ErrorCode, Refusal};
use synod_client::failure::{Exit, Failure};
use synod_client::node::node_refusal_failure;
use synod_types::address::format_address;
use synod_types::{Address, TransactionId, U256};

use super::draft::Wei;
use super::journal::Journal;
use super::list::cancelled::ReplacedRow;
use super::record::{Ending, Obligation, Origin, Payment, PaymentKey, PaymentRef, Status};
use super::salvaged::SalvagedPayments;
use crate::tables::format_row_ranges;
use crate::text::{date, escape_and_quote, escape_and_truncate};

/// The maximum number of rows that an error describes one by one.
pub(super) const MOST_DESCRIBED_ROWS: usize = 20;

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
    /// The paying account, if transactions with unknown names have stopped the payment. The user can dismiss them.
    pub dismissible: Option<Address>,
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
    /// Tell the wallet whether an executed payment with another or an unknown name is the same debt as `id`.
    /// A list's rows can be decided together by their `run`, but not as paid if it `is_half_paid`. If several
    /// transactions are equal, the user names one, such as the `newest`. All undecided rows of `salvaged_run` can be
    /// declared unpaid together, because the error names the newest transaction that equals any of them.
    ResolveShared {
        id: TransactionId,
        run: Option<String>,
        is_half_paid: bool,
        newest: Option<TransactionId>,
        salvaged_run: Option<String>,
    },
    /// Either resume this equal payment, or ask for a separate one.
    ResumeOrRepeat(TransactionId),
    /// Either repeat the request that began an equal, cancelled payment, or ask for a separate one.
    RepeatCancelled,
    /// Pay or give up this unfinished row, which a list may or may not still contain.
    ResumeOrCancel(TransactionId),
    /// Delete these cancelled rows from the list, and pay them under a new name if they are still owed.
    DeleteRows { rows: Vec<usize>, has_other_rows: bool },
    /// Put the rows that have left the file back, cancel one that is `pending`, or use another name than `run`.
    RestoreRows { run: String, pending: Option<TransactionId> },
    /// Restore the rows' earlier notes, keep both versions of each row, or use a new run name.
    RestoreNotes,
    /// Either cancel the owed payment `id` and delete its row from the list, or pay it by its id.
    CancelOrResumeRow { row: usize, id: TransactionId, has_other_rows: bool, has_other_conflicts: bool },
    /// Either finish a list's interrupted repeat as a plain list, or pay all its rows under a new name.
    FinishRepeat,
    /// Use another reference, or give up this owed payment.
    FreeReference(TransactionId),
    /// Cancel these runs together, or allow their rows to be paid.
    CancelRuns(Vec<String>),
    /// Wait until the transaction that has used the payment's nonce is settled, or retry early if that is
    /// possible. `blocks` is 0 if the block is deep enough, but is not settled for another reason.
    AwaitSettlement { blocks: u64, seconds: u64, may_retry_now: bool },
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
        Self {
            failure,
            remedy: Box::new(remedy),
            pending: None,
            owed: None,
            unsaved: None,
            dismissible: None,
        }
    }

    /// Returns the error for a payment that was not made or whose outcome cannot be determined. Returns
    /// `None` otherwise, for example if the payment is pending or has a receipt.
    pub fn of_status(journal: &Journal, key: PaymentKey) -> Option<Self> {
        let id = journal.id(key);
        let nonce = key.nonce;
        let failure = |exit, code, message: String| {
            Failure::new(exit, code, message).details(json!({"id": id.to_string()}))
        };
        if let Some(twin) = journal.twin_that_executed(key) {
            return Some(Self::of_shared_nonce(journal, key, twin));
        }
        let retry = if journal.payment(key).is_wanted() { Remedy::ResumeOwed(id) } else { Remedy::SendAgain };
        Some(match journal.status(key) {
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

    fn of_shared_nonce(journal: &Journal, key: PaymentKey, twin: PaymentKey) -> Self {
        let id = journal.id(key);
        let other = journal.id(twin);
        let height = journal.status(twin).inclusion().map(|inclusion| inclusion.height).unwrap_or_default();
        let equal = SalvagedPayments::of(journal).equal_to(journal, key);
        let newest = if equal.len() > 1 { Some(equal[0].id) } else { None };
        let mut message = if newest.is_some() {
            let lines: String = equal.iter().map(|transaction| format!("\n  {transaction}")).collect();
            format!("this payment may be the same debt as one of these equal transactions:{lines}")
        } else {
            format!(
                "this payment may be the same debt as {}, which was executed in block {height}: {other}",
                describe_equal_payment(journal.payment(twin))
            )
        };
        let details =
            json!({"id": id.to_string(), "other": other.to_string(), "height": height, "equal": equal});
        let origin = journal.payment(key).origin.as_ref().filter(|origin| !origin.is_reference());
        let mut salvaged_run = None;
        // This row's own transactions may all be old, although the run had paid other rows before the journal was lost.
        if let Some(origin) = origin
            && let Some((row, transaction)) = journal.newest_equal_in_run(&origin.run)
        {
            message += &format!(
                "\nof all undecided rows, row {row} has the newest equal transaction: {transaction}"
            );
            salvaged_run = Some(origin.run.clone());
        }
        let run = origin
            .map(|origin| origin.run.clone())
            .filter(|run| journal.undecided_rows_match_consecutive_nonces(run));
        let is_half_paid = run.as_ref().is_some_and(|run| journal.has_mismatched_undecided_rows(run));
        Self::new(
            Failure::new(Exit::Indeterminate, codes::OUTCOME_AMBIGUOUS, message).details(details),
            Remedy::ResolveShared { id, run, is_half_paid, newest, salvaged_run },
        )
    }

    /// Builds the error for a request whose reference belongs to the different `payment`.
    pub(super) fn reference_taken(journal: &Journal, payment: PaymentRef) -> Self {
        let id = journal.id_of(payment);
        let record = journal.record(payment);
        if record.is_fetched && record.call.committee_change().is_some() {
            let message = format!(
                "nothing was sent, because another machine has already submitted a change with this reference, on {} \
                 UTC: {id}",
                date::format_to_minute(record.created_at)
            );
            return Failure::usage(codes::REFERENCE_TAKEN, message)
                .hint(format!(
                    "`synod chain tx {id}` shows that change; only for an additional one, use a new reference"
                ))
                .details(json!({"other": id.to_string()}))
                .into();
        }
        let is_owed = journal.is_wanted_and_retryable(payment);
        let owner = match &record.origin {
            Some(origin) if record.is_row() => describe_origin(origin),
            _ => "a different payment".to_owned(),
        };
        let status = if is_owed { "still owed" } else { journal.status_of(payment).label() };
        let message = format!(
            "nothing was sent, because this reference belongs to {owner} ({}, recorded on {} UTC, {status}): {id}",
            amount_and_recipient(record),
            date::format_to_minute(record.created_at)
        );
        let failure =
            Failure::usage(codes::REFERENCE_TAKEN, message).details(json!({"other": id.to_string()}));
        if is_owed {
            return Self::new(failure, Remedy::FreeReference(id));
        }
        failure.hint("for a separate payment, use a new reference").into()
    }

    /// Builds the error for a pending `payment` that the equal transaction `other` may have made.
    pub(super) fn may_be_made_elsewhere(journal: &Journal, payment: PaymentKey, other: PaymentKey) -> Self {
        let id = journal.id(payment);
        let other_id = journal.id(other);
        let record = journal.payment(payment);
        let message = format!(
            "{} ({}) is pending, and was not submitted again, because it may be the same debt as {} ({}): {other_id}",
            describe_equal_payment(record),
            amount_and_recipient(record),
            describe_equal_payment(journal.payment(other)),
            journal.status(other).label()
        );
        let hint = if journal.carries_reference_of(other, payment) {
            format!(
                "that transaction has the same reference, so stop this one with `synod wallet cancel {id}`"
            )
        } else {
            format!(
                "if that was the same debt, run `synod wallet cancel {id}`; if this payment is owed in addition, run \
                 `synod wallet resolve {id} --not-paid`"
            )
        };
        Failure::new(Exit::Indeterminate, codes::EQUAL_PAYMENT, message)
            .hint(hint)
            .details(json!({"id": id.to_string(), "other": other_id.to_string()}))
            .into()
    }

    /// Builds the error for a plain request that may or may not be a repeat of `payment`.
    pub(super) fn equals_unfinished(journal: &Journal, payment: PaymentRef) -> Self {
        let id = journal.id_of(payment);
        let record = journal.record(payment);
        let is_cancelled =
            record.obligation == Obligation::GivenUp && journal.status_of(payment) == Status::Pending;
        let status = match journal.status_of(payment) {
            _ if is_cancelled => "is being cancelled, but can still be executed".to_owned(),
            Status::Paid(receipt) => format!("has meanwhile been paid, in block {}", receipt.height),
            Status::AssumedPaid => "counts as paid by your decision".to_owned(),
            Status::Pending => "is in no block, but can still be executed".to_owned(),
            Status::Unpaid | Status::Failed(_) => "is still owed".to_owned(),
            _ => "may have been paid".to_owned(),
        };
        let earlier = describe_equal_payment(record);
        let message =
            format!("nothing was sent, because this may be a repeat of {earlier}, which {status}: {id}");
        let failure = Failure::new(Exit::Indeterminate, codes::EQUAL_PAYMENT, message)
            .details(json!({"id": id.to_string()}));
        Self::new(failure, if is_cancelled { Remedy::RepeatCancelled } else { Remedy::ResumeOrRepeat(id) })
    }

    /// Builds the error for a list that still has the cancelled `row`, but no longer the equal payment `other`.
    pub(super) fn of_cancelled_row(journal: &Journal, row: usize, other: PaymentKey) -> Self {
        let id = journal.id(other);
        let note = escape_and_quote(&escape_and_truncate(&journal.payment(other).note));
        let message = format!(
            "nothing was sent, because row {row} was cancelled, and would get the receipt of an equal payment with \
             the note {note}, which the file no longer has: {id}"
        );
        let hint = format!(
            "if row {row} is owed in addition, put the row with the note {note} back into the file; if it is not, \
             delete row {row}; then run the same command again"
        );
        let details = json!({"id": id.to_string(), "row": row});
        Failure::new(Exit::Indeterminate, codes::EQUAL_PAYMENT, message).hint(hint).details(details).into()
    }

    /// Builds the error for a list whose cancelled rows may have been paid in another way.
    pub(super) fn of_replaced_rows(journal: &Journal, replaced: &[ReplacedRow], row_count: usize) -> Self {
        let rows: Vec<_> = replaced.iter().map(|replaced| replaced.row).collect();
        let mut message = format!(
            "nothing was sent, because the list would pay the cancelled {} after all, although an equal payment has \
             been recorded since:",
            format_row_ranges(rows.iter().copied())
        );
        for ReplacedRow { row, cancelled_note, replacement } in replaced.iter().take(MOST_DESCRIBED_ROWS) {
            let other = describe_equal_payment(journal.payment(*replacement));
            let status = journal.status(*replacement).label();
            let sent = amount_and_recipient(journal.payment(*replacement));
            let id = journal.id(*replacement);
            message += &format!("\n  row {row} sends {sent}, as does {other} ({status}): {id}");
            if let Some(note) = cancelled_note {
                message += &format!(
                    "; the cancelled row had the note {}",
                    escape_and_quote(&escape_and_truncate(note))
                );
            }
        }
        if replaced.len() > MOST_DESCRIBED_ROWS {
            message += &format!("\n  and {}", format_row_ranges(rows[MOST_DESCRIBED_ROWS..].iter().copied()));
        }
        let others: Vec<_> = replaced.iter().map(|row| journal.id(row.replacement).to_string()).collect();
        let failure = Failure::new(Exit::Indeterminate, codes::EQUAL_PAYMENT, message)
            .details(json!({"rows": rows, "others": others}));
        Self::new(failure, Remedy::DeleteRows { has_other_rows: rows.len() < row_count, rows })
    }

    /// Builds the error for a list whose repeat is unfinished, although another command has finished these rows. Each
    /// row comes with its payment, and there must be at least one.
    pub(super) fn of_finished_rows(journal: &Journal, finished: &[(usize, PaymentRef)]) -> Self {
        let rows: Vec<_> = finished.iter().map(|(row, _)| *row).collect();
        let (first_row, payment) = finished[0];
        let record = journal.record(payment);
        let message = format!(
            "nothing was sent, because an earlier repeat of this list is unfinished, and another command has since \
             dealt with {}; row {first_row} sends {}, as does {} ({}, recorded on {} UTC)",
            format_row_ranges(rows.iter().copied()),
            amount_and_recipient(record),
            describe_equal_payment(record),
            journal.status_of(payment).label(),
            date::format_to_minute(record.created_at)
        );
        let others: Vec<_> =
            finished.iter().map(|(_, payment)| journal.id_of(*payment).to_string()).collect();
        let failure = Failure::new(Exit::Indeterminate, codes::EQUAL_PAYMENT, message)
            .details(json!({"rows": rows, "others": others}));
        Self::new(failure, Remedy::FinishRepeat)
    }

    /// Builds the error for a list that has fewer equal rows than its run, of which `payment` is unfinished.
    pub(super) fn of_trimmed_list(journal: &Journal, payment: PaymentRef) -> Self {
        let id = journal.id_of(payment);
        let record = journal.record(payment);
        let note = if record.note.is_empty() {
            String::new()
        } else {
            format!(" ({})", escape_and_quote(&escape_and_truncate(&record.note)))
        };
        let message = format!(
            "nothing was sent, because the file has fewer equal rows than the run, and the wallet cannot tell \
             whether it still contains the unfinished {}{note}: {id}",
            describe_equal_payment(record)
        );
        let remedy = match payment {
            PaymentRef::Signed(key)
                if matches!(journal.status(key), Status::Ambiguous(_) | Status::Unknown) =>
            {
                *Self::of_status(journal, key).expect("the outcome is undetermined").remedy
            }
            _ => Remedy::ResumeOrCancel(id),
        };
        let failure = Failure::new(Exit::Indeterminate, codes::EQUAL_PAYMENT, message);
        Self::new(failure.details(json!({"id": id.to_string()})), remedy)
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
    pub(super) fn blocked(id: TransactionId, refusal: &Refusal) -> Self {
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
pub(super) fn rejection_failure(refusal: &Refusal) -> Failure {
    let amount = |name: &str| refusal.details.as_ref()?.get(name)?.as_str()?.parse().ok().map(Wei);
    let message = match (refusal.code, ["balance", "cost", "waiting"].map(amount)) {
        (ErrorCode::InsufficientFunds, [Some(balance), Some(cost), Some(waiting)]) => format!(
            "the account has {balance}, but this transaction may cost {cost}, and its earlier pending transactions \
             may cost {waiting}"
        ),
        _ => refusal.message.clone(),
    };
    node_refusal_failure(&Refusal { message, ..refusal.clone() })
}

/// Describes an earlier payment that equals the current request.
pub(super) fn describe_equal_payment(payment: &Payment) -> String {
    match &payment.origin {
        Some(origin) => describe_origin(origin),
        None if payment.is_salvaged => {
            format!(
                "the equal transaction from elsewhere of {} UTC",
                date::format_to_minute(payment.created_at)
            )
        }
        None => format!("the equal payment of {} UTC", date::format_to_minute(payment.created_at)),
    }
}

/// Returns a payment's name, such as `row 2 of run "march"`.
pub(super) fn describe_origin(origin: &Origin) -> String {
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
