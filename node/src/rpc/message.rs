//! The messages of JSON-RPC 2.0: a call or a batch of calls, and the ids under which they are answered.
//!
//! An id may be any number. jsonrpsee, which writes the answers, knows only those from 0 to 2^64 - 1. So it gets every
//! other id's JSON text as a string, and [`with_own_id`] puts that text back.

use std::fmt;

use jsonrpsee::server::MethodResponse;
use jsonrpsee::types::{ErrorCode, ErrorObject, Id};
use serde::de::{IgnoredAny, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer};
use serde_json::value::RawValue;

/// The body of a request, or a WebSocket's message.
pub(super) enum Message<'a> {
    One(Entry<'a>),
    Batch(Vec<Entry<'a>>),
    /// A batch with more calls than allowed.
    TooMany,
}

/// A message that is no batch, or one part of a batch.
pub(super) enum Entry<'a> {
    Call(Request<'a>),
    /// A call without an id. It gets no answer, and is not run: every method is called for its answer.
    Notification,
    /// Not a call.
    Invalid(Id<'static>, ErrorCode),
}

pub(super) struct Request<'a> {
    pub(super) id: Id<'static>,
    pub(super) method: String,
    pub(super) params: Option<&'a str>,
}

#[derive(Deserialize)]
struct Members<'a> {
    #[serde(borrow)]
    jsonrpc: Option<&'a RawValue>,
    /// `null` is an id, too.
    #[serde(borrow, default, deserialize_with = "present")]
    id: Option<&'a RawValue>,
    #[serde(borrow)]
    method: Option<&'a RawValue>,
    #[serde(borrow)]
    params: Option<&'a RawValue>,
}

fn present<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<&'de RawValue>, D::Error> {
    <&RawValue>::deserialize(deserializer).map(Some)
}

impl<'a> Message<'a> {
    /// Reads a message. A batch may have `most` calls.
    pub(super) fn read(bytes: &'a [u8], most: usize) -> Self {
        let read = if bytes.trim_ascii_start().starts_with(b"[") {
            let mut json = serde_json::Deserializer::from_slice(bytes);
            json.deserialize_seq(Entries { most }).and_then(|message| json.end().map(|()| message))
        } else {
            serde_json::from_slice(bytes).map(|json| Self::One(Entry::read(json)))
        };
        read.unwrap_or(Self::One(Entry::Invalid(Id::Null, ErrorCode::ParseError)))
    }
}

/// Reads a batch without keeping more entries than it may have.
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
            entries.push(Entry::read(entry));
        }
        let empty = Message::One(Entry::Invalid(Id::Null, ErrorCode::InvalidRequest));
        Ok(if entries.is_empty() { empty } else { Message::Batch(entries) })
    }
}

impl<'a> Entry<'a> {
    fn read(json: &'a RawValue) -> Self {
        let invalid = |id| Self::Invalid(id, ErrorCode::InvalidRequest);
        // serde would also take a list for the members.
        let object = Some(json.get()).filter(|json| json.starts_with('{'));
        let Some(members) = object.and_then(|json| serde_json::from_str::<Members<'a>>(json).ok()) else {
            return invalid(Id::Null);
        };
        let id = match members.id.map(RawValue::get) {
            Some(id) if id.starts_with(['{', '[', 't', 'f']) => return invalid(Id::Null),
            id => id.map(|id| id.parse().map_or_else(|_| Id::Str(id.to_owned().into()), Id::Number)),
        };
        let text = |member: Option<&RawValue>| serde_json::from_str::<String>(member?.get()).ok();
        let method = text(members.method).filter(|_| text(members.jsonrpc).as_deref() == Some("2.0"));
        match (method, id) {
            (Some(method), Some(id)) => {
                Self::Call(Request { id, method, params: members.params.map(RawValue::get) })
            }
            (Some(_), None) => Self::Notification,
            (None, id) => invalid(id.unwrap_or(Id::Null)),
        }
    }
}

/// The text of an error under the id of an [`Entry`].
pub(super) fn error<'a>(id: Id<'_>, error: impl Into<ErrorObject<'a>>) -> String {
    with_own_id(MethodResponse::error(id, error).into_json())
}

/// The text of a message that jsonrpsee wrote, with the id as the client wrote it.
pub(super) fn with_own_id(message: Box<RawValue>) -> String {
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
