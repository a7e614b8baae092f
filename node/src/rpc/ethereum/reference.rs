//! Parses block references in the Ethereum RPC: a tag, a number, a hash, or an object that contains one of
//! them.
//!
//! # The tag `pending`
//!
//! Balances, code, storage, calls and simulations use the state after the next block, as this node would
//! build it. That block has no hash, so its receipts and events show a block hash of zero. Its `stateRoot` is
//! copied from the latest block.
//!
//! A sender may have more pending transactions than fit into that block. The sender's pending nonce still
//! counts all of them, and a simulated call from that sender sees the effects of all of them. Without a block
//! parameter, `eth_estimateGas` and `eth_createAccessList` run on the latest state plus the sender's own
//! pending transactions.

use alloy_primitives::{B256, U64};
use serde::de::Error;
use serde::{Deserialize, Deserializer};
use synod_api::types::BlockReference;
use synod_types::{BlockHash, Height};

use crate::rpc::backend::Backend;

/// A reference to a block of the chain or to the pending block.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Reference {
    /// A block of the chain. The meaning of the tags `safe` and `finalized` depends on the consensus
    /// protocol.
    Block(BlockReference),
    /// The lowest block that the node has.
    Earliest,
    /// The pending block, which this node would build from its mempool now.
    Pending,
}

impl Reference {
    /// Resolves the reference to a block of the chain. Returns `None` for the pending block.
    pub(super) fn resolve_unless_pending(self, backend: &dyn Backend) -> Option<BlockReference> {
        match self {
            Self::Block(block) => Some(block),
            Self::Earliest => Some(BlockReference::Height(backend.heights().0)),
            Self::Pending => None,
        }
    }

    /// Resolves the reference to a block of the chain, treating `pending` as `latest`.
    pub(super) fn resolve_pending_as_latest(self, backend: &dyn Backend) -> BlockReference {
        self.resolve_unless_pending(backend).unwrap_or(BlockReference::Latest)
    }
}

impl Default for Reference {
    fn default() -> Self {
        Self::Block(BlockReference::Latest)
    }
}

#[derive(Deserialize)]
#[serde(untagged)]
enum Form {
    Text(String),
    #[serde(rename_all = "camelCase")]
    Hash {
        block_hash: B256,
    },
    #[serde(rename_all = "camelCase")]
    Number {
        block_number: U64,
    },
    #[serde(rename_all = "camelCase")]
    Tag {
        block_number: String,
    },
}

impl<'de> Deserialize<'de> for Reference {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let reference = match Form::deserialize(deserializer)? {
            Form::Hash { block_hash } => Some(Self::Block(BlockReference::Hash(BlockHash(block_hash)))),
            Form::Number { block_number } => {
                Some(Self::Block(BlockReference::Height(Height(block_number.to()))))
            }
            Form::Tag { block_number } => parse_tag(&block_number),
            Form::Text(text) => parse_tag(&text).or_else(|| parse_hash_or_height(&text).map(Self::Block)),
        };
        reference.ok_or_else(|| D::Error::custom("not a block tag, number or hash"))
    }
}

fn parse_tag(text: &str) -> Option<Reference> {
    match text {
        "pending" => Some(Reference::Pending),
        "latest" => Some(Reference::Block(BlockReference::Latest)),
        "earliest" => Some(Reference::Earliest),
        "safe" => Some(Reference::Block(BlockReference::Safe)),
        "finalized" => Some(Reference::Block(BlockReference::Settled)),
        _ => None,
    }
}

fn parse_hash_or_height(text: &str) -> Option<BlockReference> {
    let digits = text.strip_prefix("0x")?;
    if digits.len() == 64 {
        return text.parse().ok().map(|hash| BlockReference::Hash(BlockHash(hash)));
    }
    if !digits.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        return None;
    }
    let height = u64::from_str_radix(digits, 16).ok()?;
    Some(BlockReference::Height(Height(height)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn block_references_are_parsed_from_tags_numbers_hashes_and_objects() {
        let read = |json: &str| serde_json::from_str::<Reference>(json).map_err(|error| error.to_string());
        let hash = B256::repeat_byte(0xab);
        let of_hash = Reference::Block(BlockReference::Hash(BlockHash(hash)));
        for (json, reference) in [
            ("\"latest\"".to_owned(), Reference::default()),
            ("\"pending\"".to_owned(), Reference::Pending),
            ("\"earliest\"".to_owned(), Reference::Earliest),
            ("\"safe\"".to_owned(), Reference::Block(BlockReference::Safe)),
            ("\"finalized\"".to_owned(), Reference::Block(BlockReference::Settled)),
            ("\"0x1f\"".to_owned(), Reference::Block(BlockReference::Height(Height(31)))),
            (r#"{"blockNumber": "latest"}"#.to_owned(), Reference::default()),
            (r#"{"blockNumber": "pending"}"#.to_owned(), Reference::Pending),
            (r#"{"blockNumber": "earliest"}"#.to_owned(), Reference::Earliest),
            (r#"{"blockNumber": "finalized"}"#.to_owned(), Reference::Block(BlockReference::Settled)),
            ("{\"blockNumber\": \"0x0\"}".to_owned(), Reference::Block(BlockReference::Height(Height(0)))),
            (format!("\"{hash}\""), of_hash),
            (format!("{{\"blockHash\": \"{hash}\", \"requireCanonical\": true}}"), of_hash),
        ] {
            assert_eq!(read(&json), Ok(reference), "{json}");
        }
        assert!(read(&format!(r#"{{"blockNumber": "{hash}"}}"#)).is_err());
        for json in
            ["\"\"", "\"0x\"", "\"31\"", "\"0x+1\"", "\"settled\"", "{}", "null", "\"0x10000000000000000\""]
        {
            assert!(read(json).is_err(), "{json}");
        }
    }
}
