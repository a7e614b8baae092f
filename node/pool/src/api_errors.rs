//! Converts mempool errors into RPC errors, each with a stable code and a hint.

use serde_json::json;
use synod_api::types::{ApiError, ErrorCode};

use crate::{Rejection, verify};

impl From<&Rejection> for ApiError {
    fn from(rejection: &Rejection) -> Self {
        let (code, hint, details) = rpc_error_parts(rejection);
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

impl From<verify::Busy> for ApiError {
    fn from(busy: verify::Busy) -> Self {
        Self::new(ErrorCode::Busy, busy.to_string())
            .hint("submit the same transaction again shortly; it cannot be executed twice")
    }
}

/// Returns the RPC error code, hint and details for a rejection. Amounts are decimal strings in wei.
fn rpc_error_parts(rejection: &Rejection) -> (ErrorCode, &'static str, serde_json::Value) {
    match rejection {
        Rejection::NonceTooLow { expected, .. } => (
            ErrorCode::NonceTooLow,
            "if the transaction was sent before, look it up by its id; otherwise sign again with the \
             next nonce",
            json!({ "expected": expected.to_string() }),
        ),
        Rejection::NonceTooHigh { expected, highest, .. } => (
            ErrorCode::NonceTooHigh,
            "send the missing transactions first, or wait until earlier ones are included",
            json!({ "expected": expected.to_string(), "highest": highest.to_string() }),
        ),
        Rejection::InsufficientFunds { cost, waiting, balance } => (
            ErrorCode::InsufficientFunds,
            "send less, lower the fee, or wait for incoming funds",
            json!({
                "cost": cost.to_string(), "waiting": waiting.to_string(), "balance": balance.to_string(),
            }),
        ),
        Rejection::FeeTooLow { floor, .. } => {
            (ErrorCode::FeeTooLow, "raise the fee", json!({ "needed": floor.to_string() }))
        }
        Rejection::ReplacementUnderpriced { existing, fee_needed, tip_needed } => (
            ErrorCode::ReplacementUnderpriced,
            "run `synod wallet bump` to raise the fee and tip, or use the next nonce",
            json!({
                "existing": existing.to_string(),
                "fee_needed": fee_needed.to_string(), "tip_needed": tip_needed.to_string(),
            }),
        ),
        Rejection::PoolFull { cheapest } => (
            ErrorCode::PoolFull,
            "raise the fee, or try again later",
            json!({ "cheapest": cheapest.to_string() }),
        ),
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
        Rejection::InitCodeTooLong { limit, .. } => (
            ErrorCode::TooLarge,
            "split the contract, or raise the chain rule code_bytes",
            json!({ "limit": limit }),
        ),
        Rejection::TooLarge { limit, .. } => {
            (ErrorCode::TooLarge, "split it into smaller transactions", json!({ "limit": limit }))
        }
        Rejection::MayNotSend(sender) | Rejection::MayNotDeploy(sender) => (
            ErrorCode::NotPermitted,
            "the committee can add the account to the allowlist",
            json!({ "sender": sender.to_string() }),
        ),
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
        Rejection::Kind(_) | Rejection::AgainstRules(_) => (
            ErrorCode::NotPermitted,
            "run `synod chain rules` to see which transactions the network accepts",
            json!({}),
        ),
        Rejection::ShareUsed => (ErrorCode::PoolFull, "try again later", json!({ "cheapest": "0" })),
        Rejection::WasReplaced { by } => (
            ErrorCode::ReplacementUnderpriced,
            "to send the transaction anyway, use the next nonce",
            json!({ "existing": by.to_string(), "fee_needed": "0", "tip_needed": "0" }),
        ),
        Rejection::ReplacedTooOften { .. } => (ErrorCode::Busy, "submit it again in a second", json!({})),
    }
}
