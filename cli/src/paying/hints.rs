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
use synod_types::{TransactionId, U256};
use synod_wallet::payments::error::{PaymentError, Remedy};

use crate::output::{count, shell_quote};

pub(crate) const CONTINUE_LIST: &str = "run the same command again to continue (no row is paid twice)";
pub(crate) const LIST_UNRESOLVED: &str = "`synod wallet payments` lists what is still unresolved";
/// The words with which the hints of `synod_client` ask for a repetition.
const REPEAT_REQUEST: &str = "repeat the request";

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
    /// The command resumes a payment by its id, which changes if the payment gets a new nonce.
    ResumesById,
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
            Self::ResumesById | Self::Bumps => {
                format!("run `synod wallet resume {id}` to wait for this payment")
            }
            Self::Cancels => format!("see the cancellation's status with `synod chain tx {id}`"),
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
            (step, None, Some(id)) if matches!(self, Self::PaysAgain | Self::ResumesById) => {
                retry_by_id_hint(step.as_deref(), id)
            }
            (Some(step), ..) => match *error.remedy {
                Remedy::Resolve { .. } | Remedy::UseArchiveNode(_) if self == Self::PaysAgain => {
                    format!("{step}; leave out --again when you repeat the command")
                }
                _ => step,
            },
            (None, ..) => return error.failure,
        };
        error.failure.hint(hint)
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
            Remedy::AwaitSettlement { blocks, seconds } => {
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
                format!("{wait} and {}", self.keep_waiting_advice(id))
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

fn separate_payment_advice(may_repeat: bool) -> &'static str {
    if may_repeat {
        "for a separate payment, repeat this command with --again"
    } else {
        "afterwards, repeat this command only if it is owed in addition"
    }
}

/// Returns the action that the user should take before repeating the command, if any.
pub(crate) fn step_before_rerun(error: &PaymentError) -> Option<String> {
    Some(match *error.remedy {
        Remedy::AsHinted => return error.failure.next_step().map(str::to_owned),
        // These arise only while a payment is pending, and have whole hints.
        Remedy::Bump | Remedy::Fund { .. } | Remedy::AwaitSettlement { .. } | Remedy::AwaitRival(_) => {
            return None;
        }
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
        Remedy::Decide { id, ref run } => {
            let owed =
                run.as_ref().map_or_else(|| id.to_string(), |run| format!("--run {}", shell_quote(run)));
            let subject = if run.is_some() { "all these rows are" } else { "it is" };
            // The hint offers neither `resolve --run … --paid` nor `salvage --finish`. The first would close a new month's
            // rows with the last month's payments, and the second would let an old list pay again.
            format!(
                "if that was the same debt, run `synod wallet resolve {id} --paid`; if {subject} owed in addition, run \
                 `synod wallet resolve {owed} --not-paid`"
            )
        }
        Remedy::FinishEqual { id, ref run, is_made, may_repeat } => {
            let subject =
                run.as_ref().map_or_else(|| id.to_string(), |run| format!("--run {}", shell_quote(run)));
            let finish =
                format!("to finish that payment and see its receipt, run `synod wallet resume {subject}`");
            let cancel = format!("; to give it up, run `synod wallet cancel {subject}`");
            format!("{finish}{}; {}", if is_made { "" } else { &cancel }, separate_payment_advice(may_repeat))
        }
        Remedy::AwaitEqual { id, has_ended, may_repeat } => {
            let wait = if has_ended {
                "wait until the block that has ended that payment is settled".to_owned()
            } else {
                format!(
                    "wait until a settled block has ended that payment; if it is stuck, run `synod wallet cancel {id}`"
                )
            };
            format!("{wait}; {}", separate_payment_advice(may_repeat))
        }
        Remedy::RestoreRows { ref run, unpaid } => {
            let cancel = unpaid
                .map_or_default(|id| format!("cancel the unpaid ones (`synod wallet cancel {id}`), and "));
            format!(
                "restore or delete that recipient's rows, which `synod wallet runs {}` shows, and keep any row numbers \
                 consecutive; or {cancel}pay what is still owed under a new --run name",
                shell_quote(run)
            )
        }
        Remedy::RestoreGroup { ref run, unpaid, has_other_token } => {
            let token = if has_other_token { "check --token, or " } else { "" };
            let cancel = unpaid
                .map_or_default(|id| format!("; if that row was a mistake, run `synod wallet cancel {id}`"));
            format!(
                "{token}put the missing rows back, as `synod wallet runs {}` shows them{cancel}; for separate \
                 payments, use a new --run name",
                shell_quote(run)
            )
        }
        Remedy::UseOtherFile => {
            "another machine pays this run, so use its file, and only add rows for new recipients; \
                                 or cancel this wallet's unpaid rows of the run, and pay only what is still owed under a \
                                 new --run name"
                .to_owned()
        }
        Remedy::RenameRun => "choose a --run name that is not a reference".to_owned(),
        Remedy::FreeReference(None) => "for a separate payment, use a new reference".to_owned(),
        Remedy::FreeReference(Some(id)) => format!(
            "to replace that payment, run `synod wallet cancel {id} --wait final`, and repeat this command with \
             --reopen; for a separate payment, use a new reference"
        ),
        Remedy::InspectChange(id) => {
            format!(
                "`synod chain tx {id}` shows that change; only for an additional one, use a new reference"
            )
        }
        Remedy::FindName { is_row } => {
            let otherwise = if is_row { "delete that recipient's rows" } else { "do not pay it again" };
            format!(
                "repeat the command with --rpc and a node that has all blocks; if there is none, check your books, and \
                 {otherwise}"
            )
        }
        Remedy::Reopen => "to pay it after all, repeat its command with --reopen".to_owned(),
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
