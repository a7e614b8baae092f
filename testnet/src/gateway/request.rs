//! Parses JSON-RPC calls, and builds their errors.

use alloy_primitives::U64;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use synod_api::types::{ErrorCode, Refusal};

use crate::error::TestnetError;

/// The result of a call.
pub(super) type Outcome<T = Value> = Result<T, RpcError>;

/// A JSON-RPC error, from a node or from the gateway itself.
#[derive(Debug, Clone, serde::Serialize, serde::Deserialize)]
pub(super) struct RpcError {
    pub(super) code: i32,
    pub(super) message: String,
    #[serde(default)]
    pub(super) data: Value,
}

impl RpcError {
    pub(super) fn new(code: ErrorCode, message: impl Into<String>) -> Self {
        Refusal::new(code, message).into()
    }

    pub(super) fn is(&self, code: ErrorCode) -> bool {
        if code == ErrorCode::Reverted {
            self.code == code.number()
        } else {
            self.data["code"] == code.as_str()
        }
    }

    /// Returns true if the error reports a call that has reverted or halted.
    pub(super) fn is_failed_execution(&self) -> bool {
        self.is(ErrorCode::Reverted) || self.is(ErrorCode::Failed)
    }

    /// Reports a halt, such as an invalid opcode, as a revert without data. Hardhat's matchers expect that.
    pub(super) fn with_halt_as_revert(self) -> Self {
        if !self.is(ErrorCode::Failed) {
            return self;
        }
        Self { code: ErrorCode::Reverted.number(), message: self.message, data: json!("0x") }
    }
}

impl From<Refusal> for RpcError {
    fn from(refusal: Refusal) -> Self {
        Self { code: refusal.code.number(), data: refusal.to_data(), message: refusal.message }
    }
}

impl From<TestnetError> for RpcError {
    fn from(error: TestnetError) -> Self {
        Self::new(ErrorCode::Internal, error.to_string())
    }
}

/// Encodes the response to the call with this id.
pub(super) fn response(id: &Value, outcome: Outcome) -> String {
    match outcome {
        Ok(result) => format!(r#"{{"jsonrpc":"2.0","id":{id},"result":{result}}}"#),
        Err(error) => json!({ "jsonrpc": "2.0", "id": id, "error": error }).to_string(),
    }
}

/// A call's method and parameters.
pub(super) struct Request {
    pub(super) method: String,
    pub(super) params: Vec<Value>,
}

impl Request {
    /// Returns the parameter at `index`, which is null if it is missing.
    pub(super) fn param(&self, index: usize) -> &Value {
        self.params.get(index).unwrap_or(&Value::Null)
    }

    /// Returns true if the parameter at `index` names the pending block, as a bare tag or inside an object.
    pub(super) fn is_pending_block(&self, index: usize) -> bool {
        let block = self.param(index);
        block == "pending" || block["blockNumber"] == "pending"
    }

    /// Parses the parameter at `index`. `expected` describes it in the error.
    pub(super) fn parse<T: DeserializeOwned>(&self, index: usize, expected: &str) -> Outcome<T> {
        T::deserialize(self.param(index)).map_err(|_| self.malformed(index, expected))
    }

    /// Parses a number, which tools write in hex, in decimal or as a JSON number.
    pub(super) fn number(&self, index: usize) -> Outcome<u64> {
        Ok(self.parse::<U64>(index, "a whole number that is not negative")?.to())
    }

    pub(super) fn optional_number(&self, index: usize) -> Outcome<Option<u64>> {
        if self.param(index).is_null() { Ok(None) } else { self.number(index).map(Some) }
    }

    pub(super) fn malformed(&self, index: usize, expected: &str) -> RpcError {
        let message = format!("parameter {} of {} must be {expected}", index + 1, self.method);
        RpcError::new(ErrorCode::Malformed, message)
    }
}

/// Parses a part of a node's response.
pub(super) fn decode<T: DeserializeOwned>(value: &Value) -> Outcome<T> {
    let unexpected =
        |error| RpcError::new(ErrorCode::Internal, format!("a node's response is unexpected: {error}"));
    T::deserialize(value).map_err(unexpected)
}

/// Parses a hex number in a node's response.
pub(super) fn decode_number(value: &Value) -> Outcome<u64> {
    Ok(decode::<U64>(value)?.to())
}

/// Encodes a number in hex.
pub(super) fn quantity(number: u64) -> Value {
    format!("{number:#x}").into()
}
