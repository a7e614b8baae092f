//! Defines the identity of a node on a closed network's allowlist.

use std::fmt;
use std::str::FromStr;

use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// The bytes that precede the public key in a libp2p peer id. They declare an identity multihash of 36 bytes,
/// with an ed25519 key (type 1) of 32 bytes.
const PREFIX: [u8; 6] = [0x00, 0x24, 0x08, 0x01, 0x12, 0x20];

/// The public key that authenticates a node's connections. Its text form is a libp2p peer id (`12D3KooW…`).
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct NodeId(pub [u8; 32]);

/// The error for a string that is not a valid peer id.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("a peer id begins with 12D3KooW and has 52 characters")]
pub struct NodeIdError;

impl fmt::Display for NodeId {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&bs58::encode([&PREFIX[..], &self.0].concat()).into_string())
    }
}

impl FromStr for NodeId {
    type Err = NodeIdError;

    fn from_str(text: &str) -> Result<Self, NodeIdError> {
        let mut bytes = [0; 38];
        let is_whole = text.len() == 52 && bs58::decode(text).onto(&mut bytes) == Ok(38);
        if !is_whole {
            return Err(NodeIdError);
        }
        let key = bytes.strip_prefix(&PREFIX);
        key.and_then(|key| key.try_into().ok()).map(Self).ok_or(NodeIdError)
    }
}

impl Serialize for NodeId {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if serializer.is_human_readable() {
            serializer.collect_str(self)
        } else {
            self.0.serialize(serializer)
        }
    }
}

impl<'de> Deserialize<'de> for NodeId {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        if deserializer.is_human_readable() {
            return String::deserialize(deserializer)?.parse().map_err(D::Error::custom);
        }
        Deserialize::deserialize(deserializer).map(Self)
    }
}
