//! Refusals: JSON-RPC errors whose `data` is `{code, hint, details}`.
//!
//! `code` is stable and for programs, `message` is one sentence for people, `hint` is the next step.
//! None of them ever holds a path, a key or a password (RPC-6).

use jsonrpsee_types::ErrorObjectOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use synod_types::transaction::TransactionError;

macro_rules! codes {
    ($($name:ident = $text:literal, $number:literal, $meaning:literal;)*) => {
        /// Why a request is refused. Programs rely on the snake_case names: new names may be added, but none is
        /// changed.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
        #[serde(rename_all = "snake_case")]
        #[non_exhaustive]
        pub enum ErrorCode {
            $(#[doc = $meaning] $name,)*
        }

        impl ErrorCode {
            /// All codes, for the manual and tests.
            pub const ALL: &'static [Self] = &[$(Self::$name,)*];

            /// The name in `data.code`.
            pub const fn as_str(self) -> &'static str {
                match self { $(Self::$name => $text,)* }
            }

            /// The JSON-RPC error number that goes with it.
            pub const fn number(self) -> i32 {
                match self { $(Self::$name => $number,)* }
            }

            /// The meaning, for the manual.
            pub const fn meaning(self) -> &'static str {
                match self { $(Self::$name => $meaning,)* }
            }
        }
    };
}

codes! {
    NonceTooLow = "nonce_too_low", -32000, "the account has used this nonce";
    NonceTooHigh = "nonce_too_high", -32000, "further ahead of the account than the pool holds";
    InsufficientFunds = "insufficient_funds", -32000, "the account cannot pay the value and the fee";
    FeeTooLow = "fee_too_low", -32000, "the fee is below what the pool or the network takes";
    ReplacementUnderpriced = "replacement_underpriced", -32000,
        "a transaction with this nonce is pending, and this one does not pay 10 % more";
    PoolFull = "pool_full", -32000, "the pool is full of transactions that pay more";
    NotPermitted = "not_permitted", -32000, "only listed accounts may send or deploy, and the sender is not one";
    BadSignature = "bad_signature", -32000, "the signature is not the sender's";
    WeakKey = "weak_key", -32000, "the key may not own an account";
    WrongChain = "wrong_chain", -32000, "signed for another chain";
    Malformed = "malformed", -32602, "not a transaction, an address, or JSON of the right shape";
    Expired = "expired", -32000, "`valid_until` has passed";
    GasTooLow = "gas_too_low", -32000, "the gas limit is below the least that the transaction costs";
    TooLarge = "too_large", -32000, "more gas or bytes than any block has room for";
    Reverted = "reverted", 3, "the contract reverted the call; `data` is what it gave as the reason";
    NotIncluded = "not_included", 4, "no block took the transaction in time, and it still waits; `data` is its hash";
    Failed = "failed", -32000, "the call ran and failed, such as for lack of gas";
    FilterNotFound = "filter_not_found", -32000, "no such filter, or nobody asked for it in the last 5 minutes";
    NotFound = "not_found", -32001, "no such block, transaction or account";
    Pruned = "pruned", -32001, "it existed, and this node no longer keeps it";
    CursorTooOld = "cursor_too_old", -32001,
        "the cursor names a block that this node does not know or no longer keeps";
    NotReady = "not_ready", -32002, "the node is starting or catching up";
    Unavailable = "unavailable", -32002, "this node does not offer it, such as mining under a committee";
    Unauthorized = "unauthorized", -32002, "the node demands a token, and got none that it knows; with HTTP 401";
    Busy = "busy", -32005, "too many requests of this kind at once";
    LimitExceeded = "limit_exceeded", -32005, "a limit on sizes, counts or rates was passed";
    MethodNotFound = "method_not_found", -32601, "no such method";
    Internal = "internal", -32603, "a fault of this node; its log says more";
}

impl std::fmt::Display for ErrorCode {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str(self.as_str())
    }
}

/// A refusal: one sentence for people, one code for programs, and a hint.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct Refusal {
    /// For programs.
    pub code: ErrorCode,
    /// For people.
    pub message: String,
    /// The next step.
    pub hint: Option<String>,
    /// Figures for programs, as an object.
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

impl Refusal {
    /// The refusal of committee methods under proof of work, where there are neither members nor certificates.
    pub fn no_committee() -> Self {
        Self::new(ErrorCode::Unavailable, "proof of work orders this network: it has no committee")
            .hint("blocks have a depth: `synod chain block HEIGHT`")
    }

    /// A refusal without a hint.
    pub fn new(code: ErrorCode, message: impl Into<String>) -> Self {
        Self { code, message: message.into(), hint: None, details: None }
    }

    /// The same with a hint: the next step.
    #[must_use]
    pub fn hint(mut self, hint: impl Into<String>) -> Self {
        self.hint = Some(hint.into());
        self
    }

    /// The same with an object of details.
    #[must_use]
    pub fn details(mut self, details: Value) -> Self {
        self.details = Some(details);
        self
    }

    /// A fault of this node. The details belong in the log, never in the answer.
    pub fn internal() -> Self {
        Self::new(ErrorCode::Internal, "the node failed to answer").hint("see the node's log")
    }

    /// The `data` member of the JSON-RPC error.
    pub fn to_data(&self) -> Value {
        if let (ErrorCode::Reverted | ErrorCode::NotIncluded, Some(data)) = (self.code, &self.details) {
            // Ethereum's tools expect these bytes alone: the contract's reason, or the transaction's hash.
            return data.clone();
        }
        let data = Data {
            code: self.code.as_str().to_owned(),
            hint: self.hint.clone(),
            details: self.details.clone(),
        };
        serde_json::to_value(data).expect("strings and JSON values always serialize")
    }

    /// The refusal in a JSON-RPC error of any server. If `data` does not have our form, the code follows from the
    /// error's number.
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

impl From<Refusal> for ErrorObjectOwned {
    fn from(refusal: Refusal) -> Self {
        let data = refusal.to_data();
        Self::owned(refusal.code.number(), refusal.message, Some(data))
    }
}

impl From<&TransactionError> for Refusal {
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
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[test]
    fn rpc_6_names_are_stable_and_match_their_json() {
        for code in ErrorCode::ALL {
            assert_eq!(serde_json::to_value(code).unwrap(), code.as_str());
            assert_eq!(code_named(code.as_str()), Some(*code));
        }
        assert_eq!(code_named("nonce_too_low"), Some(ErrorCode::NonceTooLow));
    }

    #[test]
    fn a_refusal_survives_the_wire() {
        let refusal = Refusal::new(ErrorCode::FeeTooLow, "the fee is too low")
            .hint("raise it")
            .details(serde_json::json!({"needed": "7"}));
        let data = refusal.to_data();
        assert_eq!(Refusal::from_error(-32000, "the fee is too low", Some(&data)), refusal);
        assert_eq!(Refusal::from_error(-32601, "?", None).code, ErrorCode::MethodNotFound);
    }
}
