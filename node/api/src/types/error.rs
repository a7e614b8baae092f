//! The RPC's error type, which is sent as a JSON-RPC error whose `data` is `{code, hint, details}`.
//!
//! `code` is a stable, machine-readable name, `message` describes the error for people, and `hint` says what
//! to do next. None of them ever contains a file path, a key or a password (RPC-6).

use jsonrpsee_types::ErrorObjectOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use synod_types::transaction::TransactionError;

macro_rules! codes {
    ($($name:ident = $text:literal, $number:literal, $meaning:literal;)*) => {
        /// The reason why a request was rejected. Programs rely on the snake_case names, so names may be
        /// added but are never changed.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
        #[serde(rename_all = "snake_case")]
        #[non_exhaustive]
        pub enum ErrorCode {
            $(#[doc = $meaning] $name,)*
        }

        impl ErrorCode {
            /// All error codes, for generating the manual and for tests.
            pub const ALL: &'static [Self] = &[$(Self::$name,)*];

            /// Returns the name that appears in the error's `data.code`.
            pub const fn as_str(self) -> &'static str {
                match self { $(Self::$name => $text,)* }
            }

            /// Returns the corresponding numeric JSON-RPC error code.
            pub const fn number(self) -> i32 {
                match self { $(Self::$name => $number,)* }
            }

            /// Returns the code's description for the manual.
            pub const fn meaning(self) -> &'static str {
                match self { $(Self::$name => $meaning,)* }
            }
        }
    };
}

codes! {
    NonceTooLow = "nonce_too_low", -32000, "the account has already used this nonce";
    NonceTooHigh = "nonce_too_high", -32000, "the nonce is too far ahead of the account's next nonce for the mempool";
    InsufficientFunds = "insufficient_funds", -32000, "the account cannot pay the value and the fee";
    FeeTooLow = "fee_too_low", -32000, "the fee is below the minimum of the mempool or the network";
    ReplacementUnderpriced = "replacement_underpriced", -32000,
        "a transaction with this nonce is pending, and the replacement does not pay 10 % more";
    PoolFull = "pool_full", -32000, "the mempool is full of transactions that pay higher fees";
    NotPermitted = "not_permitted", -32000, "only listed accounts may send or deploy, and the sender is not listed";
    BadSignature = "bad_signature", -32000, "the signature does not match the sender";
    WeakKey = "weak_key", -32000, "the public key is cryptographically weak, so it cannot own an account";
    WrongChain = "wrong_chain", -32000, "the transaction is signed for another chain";
    Malformed = "malformed", -32602, "a transaction, an address or the JSON of a parameter cannot be parsed";
    Expired = "expired", -32000, "the chain has passed the transaction's `valid_until` height";
    GasTooLow = "gas_too_low", -32000, "the gas limit is below the transaction's intrinsic gas";
    TooLarge = "too_large", -32000, "the transaction needs more gas or bytes than a block allows";
    Reverted = "reverted", 3, "the contract reverted the call; `data` is the revert data";
    NotIncluded = "not_included", 4, "the transaction was not included in time and is still pending; `data` is its hash";
    Failed = "failed", -32000, "the call failed during execution, for example by running out of gas";
    FilterNotFound = "filter_not_found", -32000, "the filter does not exist, or was not polled in the last 5 minutes";
    NotFound = "not_found", -32001, "the block, transaction or account does not exist";
    Pruned = "pruned", -32001, "this node has pruned the requested data";
    CursorTooOld = "cursor_too_old", -32001,
        "the cursor names a block that this node does not know or no longer keeps";
    NotReady = "not_ready", -32002, "the node is starting or catching up";
    Unavailable = "unavailable", -32002, "this node does not offer the feature, such as mining under a committee";
    Unauthorized = "unauthorized", -32002, "the access token is missing or unknown; sent with HTTP 401";
    Busy = "busy", -32005, "the node is handling too many requests of this kind";
    LimitExceeded = "limit_exceeded", -32005, "the request exceeds a size, count or rate limit";
    MethodNotFound = "method_not_found", -32601, "the method does not exist";
    Internal = "internal", -32603, "an internal error occurred; the node's log has the details";
}

impl std::fmt::Display for ErrorCode {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str(self.as_str())
    }
}

/// An RPC error, with a machine-readable code, a message for people, and an optional hint.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct ApiError {
    /// The machine-readable error code.
    pub code: ErrorCode,
    /// The human-readable description of the error.
    pub message: String,
    /// Advice on what to do next.
    pub hint: Option<String>,
    /// Machine-readable details, as a JSON object.
    pub details: Option<Value>,
}

/// The `data` member of a JSON-RPC error.
#[derive(Serialize, Deserialize)]
struct Data {
    code: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    hint: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    details: Option<Value>,
}

impl ApiError {
    /// Returns the error for a committee method that is called under proof of work, which has neither members
    /// nor certificates.
    pub fn no_committee() -> Self {
        Self::new(ErrorCode::Unavailable, "proof of work orders this network: it has no committee")
            .hint("blocks have a depth: `synod chain block HEIGHT`")
    }

    /// Creates an error without a hint or details.
    pub fn new(code: ErrorCode, message: impl Into<String>) -> Self {
        Self { code, message: message.into(), hint: None, details: None }
    }

    /// Sets the hint that tells the user what to do next.
    #[must_use]
    pub fn hint(mut self, hint: impl Into<String>) -> Self {
        self.hint = Some(hint.into());
        self
    }

    /// Attaches a JSON object with machine-readable details.
    #[must_use]
    pub fn details(mut self, details: Value) -> Self {
        self.details = Some(details);
        self
    }

    /// Returns a generic internal error. The cause belongs in the node's log, never in the response.
    pub fn internal() -> Self {
        Self::new(ErrorCode::Internal, "the node failed to answer").hint("see the node's log")
    }

    /// Returns the `data` member of the JSON-RPC error.
    pub fn to_data(&self) -> Value {
        if let (ErrorCode::Reverted | ErrorCode::NotIncluded, Some(data)) = (self.code, &self.details) {
            // Ethereum tools expect only the raw bytes here: the revert data or the transaction's hash.
            return data.clone();
        }
        let data = Data {
            code: self.code.as_str().to_owned(),
            hint: self.hint.clone(),
            details: self.details.clone(),
        };
        serde_json::to_value(data).expect("strings and JSON values always serialize")
    }

    /// Parses a JSON-RPC error from any server. If `data` is not in Synod's format, the code is derived from
    /// the error's number.
    pub fn from_error(number: i32, message: &str, data: Option<&Value>) -> Self {
        let ours = data.and_then(|data| Data::deserialize(data).ok());
        let code = ours.as_ref().and_then(|data| code_named(&data.code)).unwrap_or(match number {
            -32700 | -32602 | -32600 => ErrorCode::Malformed,
            -32601 => ErrorCode::MethodNotFound,
            -32011..=-32005 => ErrorCode::LimitExceeded,
            _ => ErrorCode::Internal,
        });
        let (hint, details) = ours.map_or((None, None), |data| (data.hint, data.details));
        Self { code, message: message.to_owned(), hint, details }
    }
}

fn code_named(name: &str) -> Option<ErrorCode> {
    ErrorCode::ALL.iter().copied().find(|code| code.as_str() == name)
}

impl From<ApiError> for ErrorObjectOwned {
    fn from(refusal: ApiError) -> Self {
        let data = refusal.to_data();
        Self::owned(refusal.code.number(), refusal.message, Some(data))
    }
}

impl From<&TransactionError> for ApiError {
    fn from(error: &TransactionError) -> Self {
        let refuse = |code| Self::new(code, error.to_string());
        match error {
            TransactionError::Decode(_) => refuse(ErrorCode::Malformed)
                .hint("submit the canonical bytes of a signed transaction, as synod wallet sign prints them"),
            TransactionError::WrongChain { theirs, ours } => refuse(ErrorCode::WrongChain)
                .hint("sign again for this chain")
                .details(json!({ "signed_for": theirs, "chain_id": ours })),
            TransactionError::NoChain(ours) => refuse(ErrorCode::WrongChain)
                .hint("sign again for this chain")
                .details(json!({ "chain_id": ours })),
            TransactionError::NativeOnly => refuse(ErrorCode::Unavailable)
                .hint("pay from a native account (`synod wallet new NAME`); a committee can run `synod validator set ethereum_transactions=true`"),
            TransactionError::Ethereum(_) => refuse(ErrorCode::Malformed),
            TransactionError::BadSignature => refuse(ErrorCode::BadSignature)
                .hint("sign again with the sender's key for this network's genesis"),
            TransactionError::WeakKey => refuse(ErrorCode::WeakKey).hint("make a new key"),
            TransactionError::TipAboveFee { .. } => {
                refuse(ErrorCode::FeeTooLow).hint("lower the tip or raise the fee, and sign again")
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rpc_6_error_code_names_are_stable_and_match_their_json() {
        for code in ErrorCode::ALL {
            assert_eq!(serde_json::to_value(code).unwrap(), code.as_str());
            assert_eq!(code_named(code.as_str()), Some(*code));
        }
        assert_eq!(code_named("nonce_too_low"), Some(ErrorCode::NonceTooLow));
    }

    #[test]
    fn a_refusal_round_trips_through_a_json_rpc_error() {
        let refusal = ApiError::new(ErrorCode::FeeTooLow, "the fee is too low")
            .hint("raise it")
            .details(serde_json::json!({"needed": "7"}));
        let data = refusal.to_data();
        assert_eq!(ApiError::from_error(-32000, "the fee is too low", Some(&data)), refusal);
        assert_eq!(ApiError::from_error(-32601, "?", None).code, ErrorCode::MethodNotFound);
    }
}
