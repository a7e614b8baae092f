//! Converts the remedy attached to a payment error into a hint with concrete commands and flags.
//!
//! Following a hint must never pay a debt twice. A hint therefore offers `--again` or a new name only "for a
//! separate" or "for a second" payment. It shows a payment's result with `wallet resume`, which records that the user
//! has seen it, and neither with `chain tx` nor by repeating a list, which may pay other rows.
//!
//! The tests in `cli/tests/it/wallet/advice` run the hints as they are printed.

use synod_client::failure::Failure;
use synod_types::address::format_address;
use synod_types::amount::{format_gwei, format_syn};
use synod_types::{Address, TransactionId, U256};
use synod_wallet::payments::error::{PaymentError, Remedy};
use synod_wallet::tables::format_row_ranges;

use crate::output::{count, shell_quote};

pub(crate) const CONTINUE_LIST: &str = "run the same command again to continue (no row is paid twice)";
pub(crate) const LIST_UNRESOLVED: &str = "`synod wallet payments` lists what is still unresolved";
/// The words with which the hints of `synod_client` ask for a repetition.
const REPEAT_REQUEST: &str = "repeat the request";
const EARLY_RETRY_RISK: &str = "at the risk of paying twice if a reorganisation drops that block";

/// What happens if the user repeats a payment command after a timeout or Ctrl-C. This determines the advice
/// in error messages.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Rerun {
    /// Repeating the command resumes the same payment.
    Resumes,
    /// Repeating the command pays the remaining rows of its list.
    ContinuesList,
    /// The command has `--again`, so repeating it would make a second payment.
    PaysAgain,
    /// Repeating the command would raise the payment's fee again.
    Bumps,
    /// Repeating the command would replace the pending cancellation again.
    Cancels,
    /// The command resumes the payment with this id, which changes if the payment gets a new nonce.
    ResumesById(TransactionId),
    /// Repeating the command submits the same signed transaction, which cannot get another nonce.
    Resubmits,
}

impl Rerun {
    /// Returns advice on how to keep waiting for the payment `id` without paying twice.
    pub(crate) fn keep_waiting_advice(self, id: TransactionId) -> String {
        match self {
            Self::Resumes | Self::Resubmits => {
                "run the same command again to wait for this payment (it does not pay twice)".to_owned()
            }
            Self::ContinuesList => CONTINUE_LIST.to_owned(),
            Self::PaysAgain => format!(
                "run `synod wallet resume {id}` to wait for this payment (the same command would pay once more)"
            ),
            Self::ResumesById(_) | Self::Bumps => {
                format!("run `synod wallet resume {id}` to wait for this payment")
            }
            Self::Cancels => format!("see the cancellation's status with `synod chain tx {id}`"),
        }
    }

    /// Returns advice on how to retry the payment `id` before its block is settled.
    pub(crate) fn early_retry_advice(self, id: TransactionId) -> String {
        format!("to pay sooner, {}, {EARLY_RETRY_RISK}", self.early_retry_command(id))
    }

    /// Returns the advice of [`Self::early_retry_advice`] for a command that is still waiting.
    pub(crate) fn early_retry_advice_while_waiting(self, id: TransactionId) -> String {
        format!("to pay sooner, press Ctrl-C and {}, {EARLY_RETRY_RISK}", self.early_retry_command(id))
    }

    fn early_retry_command(self, id: TransactionId) -> String {
        match self {
            Self::Resumes | Self::ContinuesList => "repeat the command with --retry-now".to_owned(),
            _ => format!("run `synod wallet resume {id} --retry-now`"),
        }
    }

    /// Converts the error of a single payment into a user-facing error with a hint.
    pub(crate) fn to_failure_with_hint(self, mut error: PaymentError) -> Failure {
        if let Some(hint) = self.standalone_hint(&error) {
            return error.failure.hint(hint);
        }
        if let Some(id) = &error.unsaved {
            error.failure = error.failure.details(serde_json::json!({ "id": id.to_string() }));
            // The same command would pay twice if the journal has recorded this payment.
            if self == Self::PaysAgain {
                return error.failure.hint(format!(
                    "once the disk works, run `synod wallet resume {id}`; repeat this command only if the wallet does \
                     not have that payment"
                ));
            }
        }
        let hint = match (step_before_rerun(&error), error.pending, error.owed) {
            (Some(step), Some(id), _) => format!("{step}; then {}", self.keep_waiting_advice(id)),
            (None, Some(id), _) => self.keep_waiting_advice(id),
            // Another bump cannot pay twice, but it needs a pending transaction to replace.
            (step, None, Some(id)) if self == Self::Bumps => {
                let retry = format!("if the payment is no longer pending, run `synod wallet resume {id}`");
                step.map_or_else(|| retry.clone(), |step| format!("{step}; {retry}"))
            }
            // The same command would make another payment, or has an outdated id.
            (step, None, Some(id)) if matches!(self, Self::PaysAgain | Self::ResumesById(_)) => {
                retry_by_id_hint(step.as_deref(), id)
            }
            (Some(step), ..) => match *error.remedy {
                Remedy::Resolve { .. } | Remedy::ResolveShared { .. } | Remedy::UseArchiveNode(_)
                    if self == Self::PaysAgain =>
                {
                    format!("{step}; leave out --again when you repeat the command")
                }
                _ => step,
            },
            (None, ..) => return error.failure,
        };
        match error.dismissible {
            Some(sender) => error.failure.hint(format!("{hint}; {}", finish_salvage_advice(sender))),
            None => error.failure.hint(hint),
        }
    }

    /// Returns the hint for a remedy that must not simply be followed by the same command.
    pub(crate) fn standalone_hint(self, error: &PaymentError) -> Option<String> {
        let Some(id) = error.pending else {
            let has_nothing_to_repeat =
                *error.remedy == Remedy::SendAgain && matches!(self, Self::Bumps | Self::Cancels);
            return has_nothing_to_repeat.then(|| LIST_UNRESOLVED.to_owned());
        };
        Some(match *error.remedy {
            Remedy::Bump if self == Self::ContinuesList => {
                format!("wait, or offer more with --max-fee and --tip; then {CONTINUE_LIST}")
            }
            Remedy::Bump => {
                format!(
                    "either offer a higher fee with `synod wallet bump {id}`, or {}",
                    self.keep_waiting_advice(id)
                )
            }
            Remedy::Fund { sender, amount } => format!(
                "pay at least {} SYN to {} and {}; to give the payment up instead, run `synod wallet cancel {id}`",
                format_syn(amount),
                format_address(&sender),
                self.keep_waiting_advice(id)
            ),
            Remedy::AwaitSettlement { blocks, seconds, may_retry_now } => {
                let wait = match blocks {
                    0 => {
                        "wait for more blocks (`synod doctor` says why that block is not settled)".to_owned()
                    }
                    _ => format!(
                        "wait for {}, which take about {},",
                        count(blocks, "more block"),
                        count(seconds.div_ceil(60), "minute")
                    ),
                };
                let sooner =
                    if may_retry_now { format!("; {}", self.early_retry_advice(id)) } else { String::new() };
                format!("{wait} and {}{sooner}", self.keep_waiting_advice(id))
            }
            // The rival may be this payment. Its fee bump shows the receipt, after which the same command pays anew.
            Remedy::AwaitRival(rival) => {
                let last = match self {
                    Self::Cancels | Self::Resubmits => self.keep_waiting_advice(id),
                    _ => format!("finish this payment with `synod wallet resume {id}`"),
                };
                format!(
                    "wait for that transaction, or raise its fee with `synod wallet bump {rival}`; then {last}"
                )
            }
            _ => return None,
        })
    }
}

/// Converts the error of a command that has no payment in flight.
pub(crate) fn failure_with_hint(error: PaymentError) -> Failure {
    Rerun::Resumes.to_failure_with_hint(error)
}

/// Returns the hint for an owed payment that only `wallet resume` may retry, although `step` may ask for a repetition.
fn retry_by_id_hint(step: Option<&str>, id: TransactionId) -> String {
    let resume = format!("`synod wallet resume {id}`");
    match step {
        None => format!("retry only with {resume}"),
        Some(step) if step.contains(REPEAT_REQUEST) => {
            let step = step.replace(REPEAT_REQUEST, &format!("run {resume}"));
            format!("{step}; retry in no other way")
        }
        Some(step) => format!("{step}; but retry only with {resume}"),
    }
}

/// Returns the hint for a stopped list, which ends with its repetition unless `step` already asks for that.
pub(crate) fn continue_list_hint(step: &str) -> String {
    match step.split_once(REPEAT_REQUEST) {
        Some((before, after)) => format!("{before}run the same command again{after} (no row is paid twice)"),
        None => format!("{step}; then {CONTINUE_LIST}"),
    }
}

/// Returns the advice that keeps the transactions so far from stopping later payments.
pub(crate) fn finish_salvage_advice(sender: Address) -> String {
    format!(
        "only if no old command will be repeated, end these stops for later payments with `synod wallet salvage --from \
         {} --finish`",
        format_address(&sender)
    )
}

/// Returns the action that the user should take before repeating the command, if any.
pub(crate) fn step_before_rerun(error: &PaymentError) -> Option<String> {
    Some(match *error.remedy {
        Remedy::AsHinted => return error.failure.next_step().map(str::to_owned),
        // These arise only while a payment is pending, and have whole hints.
        Remedy::Bump | Remedy::Fund { .. } | Remedy::AwaitSettlement { .. } | Remedy::AwaitRival(_) => return None,
        Remedy::Wait => "wait a while".to_owned(),
        Remedy::AwaitCommand(_) => {
            "wait for that command, which shows the result; for a second payment, add --again".to_owned()
        }
        Remedy::SendAgain => "this transaction can never execute; if you still want to make the payment, \
                              send it again"
            .to_owned(),
        Remedy::ResumeOwed(id) => format!(
            "the payment is still owed; pay it with `synod wallet resume {id}`, or give it up with `synod wallet \
             cancel {id}`"
        ),
        Remedy::Resolve { id, other } => format!(
            "`synod chain tx {other}` shows that transaction; if it made this payment, run `synod wallet \
             resolve {id} --paid`; if it was a separate payment, run `synod wallet resolve {id} --not-paid`"
        ),
        Remedy::ResolveShared { id, ref run, is_half_paid, newest, ref salvaged_run } => {
            let subject =
                run.as_ref().map_or_else(|| id.to_string(), |run| format!("--run {}", shell_quote(run)));
            let paid = match (newest, run.is_some() && !is_half_paid) {
                (None, true) => format!("if that was the same debt, run `synod wallet resolve {subject} --paid`"),
                (None, false) => format!("if that was the same debt, run `synod wallet resolve {id} --paid`"),
                (Some(newest), false) => {
                    format!("if one of them was the same debt, name it, as in `synod wallet resolve {id} --paid {newest}`")
                }
                (Some(newest), true) => format!(
                    "if the newest transactions have paid this run, run `synod wallet resolve {subject} --paid`; if \
                     older ones have, name one for each row, as in `synod wallet resolve {id} --paid {newest}`"
                ),
            };
            match salvaged_run {
                None => format!(
                    "{paid}; if this payment is owed in addition, run `synod wallet resolve {subject} --not-paid`"
                ),
                Some(run) => format!(
                    "{paid}; if this payment is owed in addition, run `synod wallet resolve {id} --not-paid`; if \
                     this run had paid none of these rows by then, run `synod wallet resolve --run {} --not-paid`; \
                     `synod wallet payments` shows each row's dates",
                    shell_quote(run)
                ),
            }
        }
        Remedy::ResumeOrRepeat(id) => format!(
            "to finish that payment and see its receipt, run `synod wallet resume {id}`; for a separate \
             payment, repeat this command with --again"
        ),
        Remedy::RepeatCancelled => "to make that payment after all, repeat the command that began it, with the \
                                    same reference or run; for a separate payment, repeat this command with --again"
            .to_owned(),
        Remedy::ResumeOrCancel(id) => format!(
            "if that row is still owed, pay it with `synod wallet resume {id}`; if it is not, give it up with \
             `synod wallet cancel {id}`"
        ),
        Remedy::DeleteRows { ref rows, has_other_rows } => {
            let next = if has_other_rows { "and run the same command again" } else { "which then has nothing to pay" };
            format!(
                "delete {} from the file, {next}; if such a row is owed too, pay it from a file of its own under a \
                 new --run name",
                format_row_ranges(rows.iter().copied())
            )
        }
        Remedy::RestoreRows { ref run, pending } => {
            let cancel = pending.map(|id| {
                format!("; to replace a pending row instead, first give it up, as in `synod wallet cancel {id}`")
            });
            format!(
                "put the old rows back into the file, as `synod wallet runs {}` shows them; then reduce a corrected row \
                 to the difference that is still owed (delete it if there is none), or keep a new invoice as it is, \
                 and run the same command again{}; if the file is another list, such as next month's, use a new --run name",
                shell_quote(run),
                cancel.unwrap_or_default()
            )
        }
        Remedy::RestoreNotes => "if a note was only reworded, restore it, or leave it empty; if the row is owed in \
                                 addition, keep it and put the old row back into the file; if the file is another \
                                 list, such as next month's, use a new --run name"
            .to_owned(),
        Remedy::CancelOrResumeRow { row, id, has_other_rows, has_other_conflicts } => {
            let next = if has_other_rows { "; then run the same command again" } else { "" };
            let shortcut = if has_other_conflicts {
                "; if many such rows are owed too, cancel their run instead, and move them to a file of their own with a \
                 new --run name"
            } else {
                ""
            };
            format!(
                "if that payment has paid row {row}, run `synod wallet cancel {id}` and delete row {row} from the file; \
                 if both are owed, run `synod wallet resume {id}`{next}{shortcut}"
            )
        }
        Remedy::FinishRepeat => "run the command without --again, which pays only the rows that the unfinished repeat \
                                 still owes, and ends it; if every row is owed once more, then add --again, or a \
                                 new --run name"
            .to_owned(),
        Remedy::FreeReference(id) => format!(
            "if this payment replaces that one, give that up with `synod wallet cancel {id}` and repeat the \
             command; for a separate payment, use a new reference"
        ),
        Remedy::CancelRuns(ref runs) => {
            let runs = Vec::from_iter(runs.iter().map(|run| format!("--run {}", shell_quote(run)))).join(" ");
            format!(
                "to cancel all unpaid rows, run `synod wallet cancel {runs}`; if the other rows should be \
                 paid, repeat this command with --release"
            )
        }
        Remedy::ListPayments => {
            "`synod wallet payments` lists what is still owed, with the current ids".to_owned()
        }
        Remedy::Reconcile => "use a node that is up to date; if the operators have rolled the network back, \
                              run `synod wallet reconcile`"
            .to_owned(),
        Remedy::Salvage(sender) => {
            let sender = format_address(&sender);
            format!(
                "run `synod wallet salvage --from {sender} --rpc URL` with a node that has all blocks; if there \
                 is none, check your books, and run `synod wallet salvage --from {sender} --accept-risk`"
            )
        }
        Remedy::DecideNetwork(ref network) => format!(
            "if this network's state came from there, run `synod wallet network --link {network}`; if the \
             networks are unrelated, run `synod wallet network --separate {network}`"
        ),
        Remedy::CheckEarlierNetwork(id) => format!(
            "look it up at a node of that network, or ask the recipient, and record the answer with `synod \
             wallet resolve {id} --paid` or `synod wallet resolve {id} --not-paid`"
        ),
        Remedy::UseArchiveNode(id) => format!(
            "repeat the command with --rpc and a node that has all blocks; if there is none, ask the \
             recipient, and record the answer with `synod wallet resolve {id} --paid` or `synod wallet \
             resolve {id} --not-paid`"
        ),
        Remedy::CancelEarlier(id) => format!(
            "cancel the earlier payment with `synod wallet cancel {id}`; to keep it, pay into the account, \
             or raise its fee with `synod wallet bump {id}`"
        ),
        Remedy::Withdraw(id) => format!(
            "its nonce is far ahead of the account; if that was a mistake, give the payment up with `synod \
             wallet resolve {id} --not-paid`, but note that a node that kept it could execute it once the \
             account reaches that nonce"
        ),
        Remedy::BumpEarlier(id) => format!("raise that transaction's fee with `synod wallet bump {id}`"),
        Remedy::FillGap { sender, nonce, max_fee } => {
            let sender = format_address(&sender);
            format!(
                "submit the transaction with nonce {nonce}, or fill the gap with an empty payment: `synod \
                 wallet sign --from {sender} --to {sender} 0 --nonce {nonce} --max-fee {}gwei --tip 0gwei | \
                 synod wallet submit -`",
                format_gwei(U256::from(max_fee))
            )
        }
        Remedy::AllowAccount { sender, deploys } => {
            let command = if deploys {
                format!("synod validator allow account {sender} --deploy")
            } else {
                format!("synod validator allow account {sender}")
            };
            format!("if the network's rules require it, the committee can list the account: {command}")
        }
        Remedy::StartNode => "start the node, or select another node with --rpc".to_owned(),
        Remedy::CheckNetwork => "run `synod doctor` to diagnose the network".to_owned(),
        Remedy::Mine => {
            "run `synod doctor` to find the cause, or mine with `synod mine --to ACCOUNT`".to_owned()
        }
    })
}
