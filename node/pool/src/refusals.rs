//! Refusals for the pool's errors: a stable code, and what to do next.

use serde_json::json;
use synod_api::types::{ErrorCode, Refusal};

use crate::{Rejection, verify};

impl From<&Rejection> for Refusal {
    fn from(rejection: &Rejection) -> Self {
        let (code, hint, details) = explain(rejection);
        let hint = match rejection {
            Rejection::MayNotSend(sender) => format!("{hint}: synod validator allow account {sender}"),
            Rejection::MayNotDeploy(sender) => {
                format!("{hint}: synod validator allow account {sender} --deploy")
            }
            _ => hint.to_owned(),
        };
        Self::new(code, rejection.to_string()).hint(hint).details(details)
    }
}

impl From<verify::Busy> for Refusal {
    fn from(busy: verify::Busy) -> Self {
        Self::new(ErrorCode::Busy, busy.to_string())
            .hint("submit it again shortly: it is the same transaction")
    }
}

/// The code, what to do, and the numbers; amounts are decimal strings of wei.
fn explain(rejection: &Rejection) -> (ErrorCode, &'static str, serde_json::Value) {
    match rejection {
        Rejection::NonceTooLow { expected, .. } => (
            ErrorCode::NonceTooLow,
            "if this was sent before, look it up by its id; otherwise sign again with the next nonce",
            json!({ "expected": expected.to_string() }),
        ),
        Rejection::NonceTooHigh { expected, highest, .. } => (
            ErrorCode::NonceTooHigh,
            "send the missing transactions first, or wait until earlier ones are included",
            json!({ "expected": expected.to_string(), "highest": highest.to_string() }),
        ),
        Rejection::InsufficientFunds { cost, waiting, balance } => (
            ErrorCode::InsufficientFunds,
            "send less, lower the fee, or wait for money that is on its way",
            json!({
                "cost": cost.to_string(), "waiting": waiting.to_string(), "balance": balance.to_string(),
            }),
        ),
        Rejection::FeeTooLow { floor, .. } => {
            (ErrorCode::FeeTooLow, "raise the fee", json!({ "needed": floor.to_string() }))
        }
        Rejection::ReplacementUnderpriced { existing, fee_needed, tip_needed } => (
            ErrorCode::ReplacementUnderpriced,
            "`synod wallet bump` raises fee and tip enough; or use the next nonce",
            json!({
                "existing": existing.to_string(),
                "fee_needed": fee_needed.to_string(), "tip_needed": tip_needed.to_string(),
            }),
        ),
        Rejection::PoolFull { cheapest } => {
            (ErrorCode::PoolFull, "pay more, or try again later", json!({ "cheapest": cheapest.to_string() }))
        }
        Rejection::Expired { valid_until, next } => (
            ErrorCode::Expired,
            "sign again with a later valid_until, or without one",
            json!({ "valid_until": valid_until, "next_height": next }),
        ),
        Rejection::GasTooLow { needed, .. } => {
            (ErrorCode::GasTooLow, "raise the gas limit", json!({ "needed": needed.0.to_string() }))
        }
        Rejection::GasTooHigh { block, .. } => {
            (ErrorCode::TooLarge, "lower the gas limit", json!({ "block_gas": block.0.to_string() }))
        }
        Rejection::GasAboveCap { cap, .. } => {
            (ErrorCode::TooLarge, "lower the gas limit, or split the work", json!({ "transaction_gas": cap }))
        }
        Rejection::TooLarge { limit, .. } => {
            (ErrorCode::TooLarge, "split it into smaller transactions", json!({ "limit": limit }))
        }
        Rejection::MayNotSend(sender) | Rejection::MayNotDeploy(sender) => {
            (ErrorCode::NotPermitted, "the committee can list it", json!({ "sender": sender.to_string() }))
        }
        Rejection::SenderIsContract(sender) => (
            ErrorCode::NotPermitted,
            "send from an account without code",
            json!({ "sender": sender.to_string() }),
        ),
        Rejection::BeingProposed { existing } => (
            ErrorCode::Busy,
            "sign the replacement without valid_until",
            json!({ "existing": existing.to_string() }),
        ),
        Rejection::Kind(_) | Rejection::AgainstRules(_) => {
            (ErrorCode::NotPermitted, "`synod chain rules` shows what the network takes", json!({}))
        }
        Rejection::ShareUsed => (ErrorCode::PoolFull, "try again later", json!({ "cheapest": "0" })),
        Rejection::WasReplaced { by } => (
            ErrorCode::ReplacementUnderpriced,
            "to send it after all, use the next nonce",
            json!({ "existing": by.to_string(), "fee_needed": "0", "tip_needed": "0" }),
        ),
        Rejection::ReplacedTooOften { .. } => (ErrorCode::Busy, "submit it again in a second", json!({})),
    }
}
