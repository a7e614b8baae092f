//! Parses JSON-RPC calls, and builds their errors.

use alloy_primitives::U64;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value, json};
use synod_api::types::{ApiError, ErrorCode};
use synod_testnet::error::TestnetError;
use synod_types::transaction::TransactionError;

pub(crate) const A_HASH: &str = "a hash: 0x and 64 hex digits";
pub(crate) const AN_ADDRESS: &str = "an address: 0x and 40 hex digits";

/// The result of a call.
pub(crate) type Outcome<T = Value> = Result<T, RpcError>;

/// A JSON-RPC error, from a node or from the gateway itself.
#[derive(Debug, Clone, serde::Serialize, serde::Deserialize)]
pub(crate) struct RpcError {
    pub(crate) code: i32,
    pub(crate) message: String,
    #[serde(default)]
    pub(crate) data: Value,
}

impl RpcError {
    pub(crate) fn new(code: ErrorCode, message: impl Into<String>) -> Self {
        ApiError::new(code, message).into()
    }

    pub(crate) fn is(&self, code: ErrorCode) -> bool {
        if code == ErrorCode::Reverted {
            self.code == code.number()
        } else {
            self.data["code"] == code.as_str()
        }
    }

    pub(crate) fn unexpected_response(error: serde_json::Error) -> Self {
        Self::new(ErrorCode::Internal, format!("a node's response is unexpected: {error}"))
    }

    /// Rewrites an error that is no revert.
    pub(crate) fn map(self, rewrite: impl FnOnce(ApiError) -> ApiError) -> Self {
        rewrite(ApiError::from_error(self.code, &self.message, Some(&self.data))).into()
    }

    /// Reports a halt, such as an invalid opcode, as a revert without data. Hardhat's matchers expect that.
    pub(crate) fn with_halt_as_revert(self) -> Self {
        if !self.is(ErrorCode::Failed) {
            return self;
        }
        Self { code: ErrorCode::Reverted.number(), message: self.message, data: json!("0x") }
    }
}

impl From<ApiError> for RpcError {
    fn from(refusal: ApiError) -> Self {
        Self { code: refusal.code.number(), data: refusal.to_data(), message: refusal.message }
    }
}

impl From<TransactionError> for RpcError {
    fn from(error: TransactionError) -> Self {
        ApiError::from(&error).into()
    }
}

impl From<TestnetError> for RpcError {
    fn from(error: TestnetError) -> Self {
        Self::new(ErrorCode::Internal, error.to_string())
    }
}

/// Encodes the response to the call with this id.
pub(crate) fn response(id: &Value, outcome: Outcome) -> String {
    match outcome {
        Ok(result) => format!(r#"{{"jsonrpc":"2.0","id":{id},"result":{result}}}"#),
        Err(error) => json!({ "jsonrpc": "2.0", "id": id, "error": error }).to_string(),
    }
}

/// One call.
pub(crate) struct Request<'a> {
    /// The call as it was received.
    pub(crate) text: &'a str,
    pub(crate) id: Value,
    /// The method's name, which is empty if the text is no call.
    pub(crate) method: String,
    pub(crate) params: Vec<Value>,
}

impl<'a> Request<'a> {
    pub(crate) fn parse(text: &'a str) -> Self {
        let mut call: Map<String, Value> = serde_json::from_str(text).unwrap_or_default();
        let mut take = |name| call.remove(name).unwrap_or_default();
        let params = match take("params") {
            Value::Array(params) => params,
            Value::Null => Vec::new(),
            single => vec![single],
        };
        Self { text, id: take("id"), method: take("method").as_str().unwrap_or_default().to_owned(), params }
    }

    /// Returns the parameter at `index`, which is null if it is missing.
    pub(crate) fn param(&self, index: usize) -> &Value {
        self.params.get(index).unwrap_or(&Value::Null)
    }

    pub(crate) fn is_pending_block(&self, index: usize) -> bool {
        is_pending_block(self.param(index))
    }

    /// Parses the parameter at `index`. `expected` describes it in the error.
    pub(crate) fn parse_param<T: DeserializeOwned>(&self, index: usize, expected: &str) -> Outcome<T> {
        T::deserialize(self.param(index)).map_err(|_| self.malformed(index, expected))
    }

    /// Parses a number, which tools write in hex, in decimal or as a JSON number.
    pub(crate) fn number(&self, index: usize) -> Outcome<u64> {
        Ok(self.parse_param::<U64>(index, "a whole number that is not negative")?.to())
    }

    pub(crate) fn optional_number(&self, index: usize) -> Outcome<Option<u64>> {
        if self.param(index).is_null() { Ok(None) } else { self.number(index).map(Some) }
    }

    pub(crate) fn malformed(&self, index: usize, expected: &str) -> RpcError {
        let message = format!("parameter {} of {} must be {expected}", index + 1, self.method);
        RpcError::new(ErrorCode::Malformed, message)
    }
}

/// Returns true if a parameter names the pending block, as a bare tag or inside an object.
pub(crate) fn is_pending_block(block: &Value) -> bool {
    block == "pending" || block["blockNumber"] == "pending"
}

/// Parses a part of a node's response.
pub(crate) fn decode<T: DeserializeOwned>(value: &Value) -> Outcome<T> {
    T::deserialize(value).map_err(RpcError::unexpected_response)
}

/// Parses a hex number in a node's response.
pub(crate) fn decode_number(value: &Value) -> Outcome<u64> {
    Ok(decode::<U64>(value)?.to())
}

/// Encodes a number in hex.
pub(crate) fn quantity(number: u64) -> Value {
    format!("{number:#x}").into()
}
