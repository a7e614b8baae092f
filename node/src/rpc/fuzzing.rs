//! Gives the fuzz targets in `testnet/fuzz` access to the server's private parsers. The functions are
//! `#[inline]`, so only a crate that calls them compiles them.

use std::hint::black_box;

use jsonrpsee::types::{ErrorCode, Params};
use synod_api::types::{ApiError, BlockReference};

use super::arguments::{Arguments, Parameter};
pub use super::ethereum::fuzzing::*;
use super::hosts;
use super::json_shape::Shape;
use super::message::{self, Entry, Message};
use crate::serving::authorization;

/// Parses an HTTP body or a WebSocket message with at most `batch_limit` calls. Returns the responses of a
/// server that knows no method, or `None` if the batch is too long.
#[inline]
pub fn responses(bytes: &[u8], batch_limit: usize) -> Option<Vec<String>> {
    let entries = match Message::parse(bytes, batch_limit) {
        Message::One(entry) => vec![entry],
        Message::Batch(entries) => entries,
        Message::TooMany => return None,
    };
    let response = |entry: Entry<'_>| match entry {
        Entry::Call(request) => Some(message::serialize_error(request.id, ErrorCode::MethodNotFound)),
        Entry::Invalid(id, code) => Some(message::serialize_error(id, code)),
        Entry::Notification => None,
    };
    Some(entries.into_iter().filter_map(response).collect())
}

/// Returns the nesting depth that the server measures before it parses a message.
#[inline]
pub fn nesting_depth(bytes: &[u8]) -> usize {
    Shape::of(bytes).depth
}

/// Parses one parameter of each native kind: an address, a transaction ID, a number, bytes, a block and a
/// count.
#[inline]
pub fn native_parameters(json: &str) -> Result<(), ApiError> {
    const ANY: Parameter = Parameter::new("parameter", "valid");
    const EXPECTED: &[Parameter] = &[ANY, ANY, ANY, ANY, ANY, Parameter::count("count", 1_000, Some(50))];
    let params = Params::new(Some(json));
    let mut arguments = Arguments::parse(&params, EXPECTED)?;
    arguments.address()?;
    arguments.transaction_id()?;
    arguments.exact_number()?;
    arguments.bytes()?;
    arguments.optional::<BlockReference>()?;
    arguments.next_count()?;
    arguments.ensure_no_more()
}

/// Extracts the access token from an `Authorization` header.
#[inline]
pub fn access_token(header: &[u8]) -> Option<Vec<u8>> {
    authorization::token(header)
}

/// Reads a text as a `Host` header and as an `Origin` header. Returns the normalised origin.
#[inline]
pub fn origin(text: &str) -> Option<String> {
    black_box((hosts::is_accepted_host(text, &[]), hosts::is_origin_of(text.as_bytes(), "localhost:8545")));
    hosts::normalize_origin(text).ok()
}
