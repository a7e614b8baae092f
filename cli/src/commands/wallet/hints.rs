//! Converts the remedy attached to a payment error into a hint with concrete commands and flags.

use synod_types::address::format_address;
use synod_types::amount::{format_gwei, format_syn};
use synod_types::{TransactionId, U256};

use crate::failure::Failure;
use crate::output::{count, shell_word};

use crate::wallet::payments::error::{PaymentError, Remedy};

/// What happens if the user repeats a payment command after a timeout or Ctrl-C. This determines the advice
/// in error messages.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Rerun {
    /// Repeating the command resumes the same payment.
    Resumes,
    /// The command has `--again`, so repeating it would make a second payment.
    PaysAgain,
    /// Repeating the command would replace the pending transaction again, as `bump` and `cancel` do.
    Replaces,
    /// The command resumes the payment with this id, which changes if the payment gets a new nonce.
    ResumesById(TransactionId),
}

impl Rerun {
    /// Returns advice on how to keep waiting for the payment `id` without paying twice.
    pub(super) fn advice(self, id: TransactionId) -> String {
        match self {
            Self::Resumes => {
                "run the same command again to wait for this payment (it does not pay twice)".to_owned()
            }
            Self::PaysAgain => "run the command without --again to wait for this payment (with --again it \
                                pays once more)"
                .to_owned(),
            Self::ResumesById(_) => format!("run `synod wallet resume {id}` to wait for this payment"),
            Self::Replaces => format!("see its status with `synod chain tx {id}`"),
        }
    }

    /// Converts the error of a single payment into a user-facing error with a hint.
    pub(super) fn explain(self, error: PaymentError) -> Failure {
        let hint = match (first_step(&error), error.pending) {
            (_, Some(id)) if *error.remedy == Remedy::Bump => {
                format!("either offer a higher fee with `synod wallet bump {id}`, or {}", self.advice(id))
            }
            (Some(step), _)
                if matches!(*error.remedy, Remedy::AwaitSettlement { .. }) && self == Self::Resumes =>
            {
                step
            }
            (Some(step), Some(id)) => format!("{step}; then {}", self.advice(id)),
            (None, Some(id)) => self.advice(id),
            (Some(step), None) => match *error.remedy {
                Remedy::SendAgain if self == Self::Replaces => {
                    "`synod wallet payments` lists what is still unresolved".to_owned()
                }
                Remedy::Resolve { .. } | Remedy::ResolveShared { .. } | Remedy::UseArchiveNode(_)
                    if self == Self::PaysAgain =>
                {
                    format!("{step}; leave out --again when you repeat the command")
                }
                _ => step,
            },
            (None, None) => return error.failure,
        };
        error.failure.hint(hint)
    }
}

/// Converts the error of a command that has no payment in flight.
pub(super) fn explain(error: PaymentError) -> Failure {
    Rerun::Resumes.explain(error)
}

/// Returns the action that the user should take before repeating the command, if any.
pub(super) fn first_step(error: &PaymentError) -> Option<String> {
    Some(match *error.remedy {
        Remedy::AsHinted => return error.failure.next_step().map(str::to_owned),
        Remedy::Wait => "wait a while".to_owned(),
        Remedy::AwaitCommand(id) => {
            format!("`synod chain tx {id}` shows its status; for a second payment, add --again")
        }
        Remedy::SendAgain => "this transaction can never execute; if you still want to make the payment, \
                              send it again"
            .to_owned(),
        Remedy::Resolve { id, other } => format!(
            "`synod chain tx {other}` shows that transaction; if it made this payment, run `synod wallet \
             resolve {id} --paid`; if it was a separate payment, run `synod wallet resolve {id} --not-paid`"
        ),
        Remedy::ResolveShared { id, ref run, is_salvaged } => {
            let further = if is_salvaged {
                "; `synod wallet payments` shows each equal transaction, and older equal transactions are \
                 offered next"
            } else {
                ""
            };
            let subject =
                run.as_ref().map_or_else(|| id.to_string(), |run| format!("--run {}", shell_word(run)));
            format!(
                "if that was the same debt, run `synod wallet resolve {subject} --paid`; if this payment is \
                 owed in addition, run `synod wallet resolve {subject} --not-paid`{further}"
            )
        }
        Remedy::ResumeOrRepeat(id) => format!(
            "to finish that payment and see its receipt, run `synod wallet resume {id}`; for a separate \
             payment, repeat this command with --again"
        ),
        Remedy::FreeReference(id) => {
            format!("use a new reference, or first give up that payment with `synod wallet cancel {id}`")
        }
        Remedy::CancelRuns(ref runs) => {
            let runs = Vec::from_iter(runs.iter().map(|run| format!("--run {}", shell_word(run)))).join(" ");
            format!(
                "to cancel all unpaid rows, run `synod wallet cancel {runs}`; if the other rows should be \
                 paid, repeat this command with --release"
            )
        }
        Remedy::AwaitSettlement { blocks, seconds, is_named } => {
            let sooner = if is_named {
                "give the payment up with `synod wallet cancel ID`, and send it alone with a new --reference"
            } else {
                "send it with --again"
            };
            format!(
                "the payment can be repeated safely after {}, which take about {}; to pay sooner, {sooner}, \
                 at the risk of paying twice if a reorganisation drops that block",
                count(blocks, "more block"),
                count(seconds.div_ceil(60), "minute")
            )
        }
        Remedy::AwaitRival(id) => format!(
            "wait for that transaction; if it is stuck, use `synod wallet bump {id}` or `synod wallet \
             cancel {id}`"
        ),
        Remedy::ListPayments => {
            "`synod wallet payments` lists what is still owed, with the current ids".to_owned()
        }
        Remedy::Reconcile => "use a node that is up to date; if the operators have rolled the network back, \
                              run `synod wallet reconcile`"
            .to_owned(),
        Remedy::Salvage(sender) => {
            let sender = format_address(&sender);
            format!(
                "run `synod wallet salvage --from {sender}` with --rpc and a node that has all blocks; if \
                 there is none, check your books, and add --accept-risk to that command"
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
             recipient, and record the answer with `synod wallet resolve {id} --paid` or --not-paid"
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
        Remedy::Bump => "wait, or offer more with --max-fee and --tip".to_owned(),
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
        Remedy::Fund { sender, amount } => {
            format!(
                "pay at least {} SYN to {} (to withdraw the payment instead, use `synod wallet cancel`)",
                format_syn(amount),
                format_address(&sender)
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
