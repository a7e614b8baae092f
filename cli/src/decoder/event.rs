//! Formats a contract event as one line, decoding its arguments if a known ABI declares the event.

use std::fmt;

use serde::Serialize;
use serde_json::Value;
use synod_api::types::LogView;
use synod_types::address::format_address;
use synod_types::{B256, Bytes};
use synod_wallet::contracts::{event, show};

use super::{AbiSource, Callee, Decoder, Emitter};

/// A contract event, decoded for display where possible.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub(crate) struct EventLine {
    contract: String,
    /// The event's name, or `null` if no known ABI declares the event.
    event: Option<String>,
    arguments: Option<Value>,
    topics: Vec<B256>,
    data: Bytes,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    abi_from_node: bool,
    #[serde(skip)]
    text: String,
    /// The text, in which long values are shortened.
    #[serde(skip)]
    pub(crate) brief: String,
}

impl Decoder<'_> {
    /// Decodes a log with the first ABI that declares its event.
    pub(crate) fn decode_event(&self, log: &LogView, emitter: &Emitter) -> EventLine {
        let LogView { address, topics, data } = log;
        let attempt = |abi: &_| event::describe(topics, data, [abi], &self.directory);
        let contracts: Vec<&Callee> = emitter.delegated_code.iter().chain([&emitter.contract]).collect();
        let (decoded, source) = topics
            .first()
            .and_then(|topic| self.decode_with_first_matching_abi(&contracts, &topic.0, attempt))
            .unzip();
        let (text, brief) = match &decoded {
            Some(event) => (event.text.clone(), event.brief.clone()),
            None => (event::raw_text(topics, data), event::raw_brief(topics, data)),
        };
        let title = self.name_or_labelled_address(&emitter.contract);
        let abi_from_node = source == Some(AbiSource::Node);
        let label = if abi_from_node { show::ABI_FROM_NODE } else { "" };
        let (event, arguments) = decoded.map(|event| (event.name, event.arguments)).unzip();
        EventLine {
            contract: format_address(address),
            event,
            arguments,
            topics: topics.clone(),
            data: data.clone(),
            abi_from_node,
            text: format!("{title} {text}{label}"),
            brief: format!("{title} {brief}{label}"),
        }
    }
}

impl fmt::Display for EventLine {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.text)
    }
}
