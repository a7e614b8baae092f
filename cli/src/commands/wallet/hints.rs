//! Converts the remedy attached to a payment error into a hint with concrete commands and flags.

use synod_types::address::format_address;
use synod_types::amount::{format_gwei, format_syn};
use synod_types::{TransactionId, U256};

use crate::failure::Failure;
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
}

impl Rerun {
    /// Returns advice on how to keep waiting for the payment `id` without paying twice.
    pub(super) fn advice(self, id: TransactionId) -> String {
        match self {
            Self::Resumes => {
                "run the same command again to wait for this payment (it does not pay twice)".to_owned()
            }
            Self::PaysAgain => {
                "run the command without --again to wait for this payment (with --again it pays once more)"
                    .to_owned()
            }
            Self::Replaces => format!("see its status with `synod chain tx {id}`"),
        }
    }

    /// Converts the error of a single payment into a user-facing error with a hint.
    pub(super) fn explain(self, error: PaymentError) -> Failure {
        let hint = match (first_step(&error), error.pending) {
            (_, Some(id)) if *error.remedy == Remedy::Bump => {
                format!("either offer a higher fee with `synod wallet bump {id}`, or {}", self.advice(id))
            }
            (Some(step), Some(id)) => format!("{step}; then {}", self.advice(id)),
            (None, Some(id)) => self.advice(id),
            (Some(step), None) => match *error.remedy {
                Remedy::SendAgain if self == Self::Replaces => {
                    "`synod wallet payments` lists what is still unresolved".to_owned()
                }
                Remedy::Resolve { .. } | Remedy::UseArchiveNode(_) if self == Self::PaysAgain => {
                    format!("{step}; leave out --again when you repeat the command")
                }
                _ => step,
            },
            (None, None) => return error.failure,
        };
        error.failure.hint(hint)
    }
}

/// Returns the action that the user should take before repeating the command, if any.
pub(super) fn first_step(error: &PaymentError) -> Option<String> {
    Some(match *error.remedy {
        Remedy::AsHinted => return error.failure.next_step().map(str::to_owned),
        Remedy::Wait => "wait a while".to_owned(),
        Remedy::AwaitCommand(id) => {
            format!("`synod chain tx {id}` shows its status; for a second payment, add --again")
        }
        Remedy::SendAgain => {
            "this transaction can never execute; if you still want to make the payment, send it again"
                .to_owned()
        }
        Remedy::Resolve { id, other } => format!(
            "`synod chain tx {other}` shows that transaction; if it made this payment, run `synod wallet resolve {id} --paid`; \
             if it was a separate payment, run `synod wallet resolve {id} --not-paid`"
        ),
        Remedy::UseArchiveNode(id) => format!(
            "repeat the command with --rpc and a node that has all blocks; if there is none, ask the recipient, and record the \
             answer with `synod wallet resolve {id} --paid` or --not-paid"
        ),
        Remedy::CancelEarlier(id) => format!(
            "cancel the earlier payment with `synod wallet cancel {id}`; to keep it, pay into the account, or raise its fee with \
             `synod wallet bump {id}`"
        ),
        Remedy::Withdraw(id) => format!(
            "its nonce is far ahead of the account; if that was a mistake, give the payment up with `synod wallet resolve {id} --not-paid`, \
             but note that a node that kept it could execute it once the account reaches that nonce"
        ),
        Remedy::Bump => "wait, or offer more with --max-fee and --tip".to_owned(),
        Remedy::BumpEarlier(id) => format!("raise that transaction's fee with `synod wallet bump {id}`"),
        Remedy::FillGap { sender, nonce, max_fee } => {
            let sender = format_address(&sender);
            format!(
                "submit the transaction with nonce {nonce}, or fill the gap with an empty payment: `synod wallet sign \
                 --from {sender} --to {sender} 0 --nonce {nonce} --max-fee {}gwei --tip 0gwei | synod wallet submit -`",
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
