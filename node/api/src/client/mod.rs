//! The client of a node, for the command, the benches and the test network.
//!
//! - [`Url`]: where a node answers.
//! - [`http`]: one request, or many over a [`Connection`]. [`WebSocket`]: for subscriptions.
//! - [`request`], [`answer`]: a JSON-RPC call as bytes, and its result.
//! - [`AsyncClient`]: the same calls for async code.
//!
//! All waiting happens in slices, so that a deadline and Ctrl-C work in the middle of a long poll
//! ([`Patience`]). Every answer has a size limit.

mod asynchronous;
pub mod http;
mod socket;
mod url;
mod websocket;

use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

pub use self::asynchronous::{AsyncClient, CallError};
pub use self::http::Connection;
pub use self::socket::{HttpError, Patience};
pub use self::url::Url;
pub use self::websocket::WebSocket;
use crate::types::Refusal;

/// The body of a JSON-RPC call.
pub fn request(id: u64, method: &str, params: Value) -> Vec<u8> {
    json!({"jsonrpc": "2.0", "id": id, "method": method, "params": params}).to_string().into_bytes()
}

/// The result or the refusal in the answer to a call.
///
/// # Errors
/// When the body is not such an answer.
pub fn answer<T: DeserializeOwned>(body: &[u8]) -> serde_json::Result<Result<T, Refusal>> {
    match envelope(body)? {
        Ok(result) => serde_json::from_value(result).map(Ok),
        Err(refusal) => Ok(Err(refusal)),
    }
}

fn envelope(body: &[u8]) -> serde_json::Result<Result<Value, Refusal>> {
    #[derive(Deserialize)]
    struct Answer {
        result: Option<Value>,
        error: Option<ErrorObject>,
    }
    #[derive(Deserialize)]
    struct ErrorObject {
        code: i32,
        message: String,
        data: Option<Value>,
    }
    let answer: Answer = serde_json::from_slice(body)?;
    Ok(match answer.error {
        Some(error) => Err(Refusal::from_error(error.code, &error.message, error.data.as_ref())),
        None => Ok(answer.result.unwrap_or(Value::Null)),
    })
}
