//! Encodes JSON-RPC calls and batches, and decodes their responses.

use serde::Deserialize;
use serde::de::{DeserializeOwned, Error as _};
use serde_json::value::RawValue;
use serde_json::{Value, json};

use crate::types::ApiError;

/// The result or the error of each call in a batch, in the order of the calls.
pub type Answers<T> = Vec<Result<T, ApiError>>;

#[derive(Deserialize)]
struct Answer<T> {
    #[serde(default)]
    id: Value,
    result: Option<T>,
    error: Option<ErrorObject>,
}

#[derive(Deserialize)]
struct ErrorObject {
    code: i32,
    message: String,
    data: Option<Value>,
}

impl From<ErrorObject> for ApiError {
    fn from(error: ErrorObject) -> Self {
        Self::from_error(error.code, &error.message, error.data.as_ref())
    }
}

/// Encodes the request body of a JSON-RPC call.
pub fn encode_request(id: u64, method: &str, params: Value) -> Vec<u8> {
    json!({"jsonrpc": "2.0", "id": id, "method": method, "params": params}).to_string().into_bytes()
}

/// Decodes a JSON-RPC response into its result or its error.
///
/// # Errors
/// Fails if the body is not a valid response of the expected type.
pub fn decode_response<T: DeserializeOwned>(body: &[u8]) -> serde_json::Result<Result<T, ApiError>> {
    match parse_envelope(body)? {
        Ok(result) => serde_json::from_str(result).map(Ok),
        Err(refusal) => Ok(Err(refusal)),
    }
}

/// Returns the JSON text of a response's result, or its error.
fn parse_envelope(body: &[u8]) -> serde_json::Result<Result<&str, ApiError>> {
    let answer: Answer<&RawValue> = serde_json::from_slice(body)?;
    let result = answer.result.map_or("null", RawValue::get);
    Ok(answer.error.map_or(Ok(result), |error| Err(error.into())))
}

/// Encodes a batch request that calls `method` once for each item of `params`.
pub fn encode_batch_request(method: &str, params: impl Iterator<Item = Value>) -> Vec<u8> {
    let calls: Vec<Vec<u8>> =
        (0..).zip(params).map(|(id, params)| encode_request(id, method, params)).collect();
    [b"[", calls.join(&b',').as_slice(), b"]"].concat()
}

/// Decodes the responses to a [`encode_batch_request`] with `calls` calls, or the error that rejected the whole
/// batch.
///
/// # Errors
/// Fails unless the body has exactly one response for each call.
pub fn decode_batch_response<T: DeserializeOwned>(
    body: &[u8],
    calls: usize,
) -> serde_json::Result<Result<Answers<T>, ApiError>> {
    if body.starts_with(b"{")
        && let Ok(Err(refusal)) = parse_envelope(body)
    {
        return Ok(Err(refusal));
    }
    let mut answers: Vec<Answer<T>> = serde_json::from_slice(body)?;
    answers.sort_by_key(|answer| answer.id.as_u64());
    if !answers.iter().map(|answer| answer.id.as_u64()).eq((0..calls as u64).map(Some)) {
        return Err(serde_json::Error::custom("the responses do not match the calls"));
    }
    let read = |answer: Answer<T>| match (answer.error, answer.result) {
        (Some(error), _) => Ok(Err(error.into())),
        (None, Some(result)) => Ok(Ok(result)),
        (None, None) => Err(serde_json::Error::missing_field("result")),
    };
    answers.into_iter().map(read).collect::<Result<_, _>>().map(Ok)
}
