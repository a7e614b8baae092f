//! Parses JSON-RPC 2.0 messages (a call or a batch), and preserves their ids in the responses.
//!
//! An id may be any JSON number, but jsonrpsee, which writes the responses, supports only 0 to 2^64 - 1. Any
//! other id is therefore passed to jsonrpsee as a string that holds its JSON text, and [`restore_client_id`]
//! restores that text.

use std::borrow::Cow;
use std::fmt;

use jsonrpsee::server::MethodResponse;
use jsonrpsee::types::{ErrorCode, ErrorObject, Id};
use serde::de::{IgnoredAny, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer};
use serde_json::value::RawValue;

/// A parsed HTTP request body or WebSocket message.
pub(super) enum Message<'a> {
    One(Entry<'a>),
    Batch(Vec<Entry<'a>>),
    /// A batch with more calls than allowed.
    TooMany,
}

/// A single JSON-RPC request, either on its own or within a batch.
pub(super) enum Entry<'a> {
    Call(Request<'a>),
    /// A JSON-RPC notification: a call without an id, which gets no response. The server does not execute it,
    /// because none of its methods is useful without the response.
    Notification,
    /// A value that is not a valid JSON-RPC request, with the id and the error code to respond with.
    Invalid(Id<'static>, ErrorCode),
}

pub(super) struct Request<'a> {
    pub(super) id: Id<'static>,
    pub(super) method: Cow<'a, str>,
    pub(super) params: Option<&'a str>,
}

#[derive(Deserialize)]
struct Members<'a> {
    #[serde(borrow)]
    jsonrpc: Option<&'a RawValue>,
    /// The request's id. An explicit `null` counts as an id, unlike a missing field.
    #[serde(borrow, default, deserialize_with = "deserialize_some")]
    id: Option<&'a RawValue>,
    #[serde(borrow)]
    method: Option<&'a RawValue>,
    #[serde(borrow)]
    params: Option<&'a RawValue>,
}

/// A JSON string, which is borrowed unless it has escapes.
#[derive(Deserialize)]
struct Text<'a>(#[serde(borrow)] Cow<'a, str>);

fn deserialize_some<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<&'de RawValue>, D::Error> {
    <&RawValue>::deserialize(deserializer).map(Some)
}

impl<'a> Message<'a> {
    /// Parses a JSON-RPC message. A batch may have at most `most` calls.
    pub(super) fn parse(bytes: &'a [u8], most: usize) -> Self {
        let read = if bytes.trim_ascii_start().starts_with(b"[") {
            let mut json = serde_json::Deserializer::from_slice(bytes);
            json.deserialize_seq(Entries { most }).and_then(|message| json.end().map(|()| message))
        } else {
            serde_json::from_slice(bytes).map(|json| Self::One(Entry::parse(json)))
        };
        read.unwrap_or(Self::One(Entry::Invalid(Id::Null, ErrorCode::ParseError)))
    }
}

/// A serde visitor that parses a batch without storing more than `most` entries.
struct Entries {
    most: usize,
}

impl<'de> Visitor<'de> for Entries {
    type Value = Message<'de>;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("a list of calls")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<Self::Value, A::Error> {
        let mut entries = Vec::new();
        while let Some(entry) = list.next_element()? {
            if entries.len() == self.most {
                while list.next_element::<IgnoredAny>()?.is_some() {}
                return Ok(Message::TooMany);
            }
            entries.push(Entry::parse(entry));
        }
        let empty = Message::One(Entry::Invalid(Id::Null, ErrorCode::InvalidRequest));
        Ok(if entries.is_empty() { empty } else { Message::Batch(entries) })
    }
}

impl<'a> Entry<'a> {
    fn parse(json: &'a RawValue) -> Self {
        let invalid = |id| Self::Invalid(id, ErrorCode::InvalidRequest);
        // Require an object, because serde would also deserialise the struct from an array.
        let object = Some(json.get()).filter(|json| json.starts_with('{'));
        let Some(members) = object.and_then(|json| serde_json::from_str::<Members<'a>>(json).ok()) else {
            return invalid(Id::Null);
        };
        let id = match members.id.map(RawValue::get) {
            Some(id) if id.starts_with(['{', '[', 't', 'f']) => return invalid(Id::Null),
            id => id.map(|id| id.parse().map_or_else(|_| Id::Str(id.to_owned().into()), Id::Number)),
        };
        let text =
            |member: Option<&'a RawValue>| Some(serde_json::from_str::<Text<'a>>(member?.get()).ok()?.0);
        let is_version_2 = text(members.jsonrpc).as_deref() == Some("2.0");
        let method = if is_version_2 { text(members.method) } else { None };
        match (method, id) {
            (Some(method), Some(id)) => {
                Self::Call(Request { id, method, params: members.params.map(RawValue::get) })
            }
            (Some(_), None) => Self::Notification,
            (None, id) => invalid(id.unwrap_or(Id::Null)),
        }
    }
}

/// Serialises an error response for the [`Entry`] with the given id.
pub(super) fn serialize_error<'a>(id: Id<'_>, error: impl Into<ErrorObject<'a>>) -> String {
    restore_client_id(MethodResponse::error(id, error).into_json())
}

/// Restores the client's original id in a response that jsonrpsee has serialised.
pub(super) fn restore_client_id(message: Box<RawValue>) -> String {
    const BEFORE_ID: &str = r#"{"jsonrpc":"2.0","id":"#;
    let mut text = String::from(Box::<str>::from(message));
    if let Some(rest) = text.strip_prefix(BEFORE_ID).filter(|rest| rest.starts_with('"')) {
        let mut strings = serde_json::Deserializer::from_str(rest).into_iter::<String>();
        let id = strings.next().and_then(Result::ok).expect("jsonrpsee writes JSON");
        let end = BEFORE_ID.len() + strings.byte_offset();
        text.replace_range(BEFORE_ID.len()..end, &id);
    }
    text
}
