//! Wraps a block's encoded bytes, for the log and the network, together with the parsed fields that the
//! protocol needs.
//!
//! The fork choice needs only the header, and whether the content matches the header (POW-6). Both are
//! computed once, outside the consensus thread, when the bytes are decoded.

use std::fmt;
use std::sync::Arc;

use alloy_primitives::Bytes;
use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use synod_types::block::BodyMismatch;
use synod_types::codec::DecodeError;
use synod_types::{Block, BlockHash, Height};

use super::header::HashedHeader;

/// An encoded block, with its parsed header and height. Clones share the data.
#[derive(Clone)]
pub struct Body(Arc<ParsedBlock>);

struct ParsedBlock {
    bytes: Bytes,
    header: HashedHeader,
    height: Height,
    /// The mismatch between content and header, if there is one.
    mismatch: Option<BodyMismatch>,
}

impl Body {
    /// Decodes a block.
    ///
    /// # Errors
    /// Returns a [`DecodeError`] if the bytes are not a valid block encoding.
    pub fn from_bytes(bytes: Bytes) -> Result<Self, DecodeError> {
        let block = Block::from_bytes(&bytes)?;
        Ok(Self::new(bytes, &block))
    }

    /// Encodes a block and wraps it as a `Body`.
    pub fn from_block(block: &Block) -> Self {
        Self::new(block.to_bytes().into(), block)
    }

    fn new(bytes: Bytes, block: &Block) -> Self {
        Self(Arc::new(ParsedBlock {
            bytes,
            header: HashedHeader::new(block.header),
            height: block.height(),
            mismatch: block.check_body().err(),
        }))
    }

    /// Returns the block's canonical encoding.
    pub fn bytes(&self) -> &Bytes {
        &self.0.bytes
    }

    /// Returns the block's header.
    pub fn header(&self) -> &HashedHeader {
        &self.0.header
    }

    /// Returns the block's hash.
    pub fn hash(&self) -> BlockHash {
        self.0.header.hash()
    }

    /// Returns the height that the block claims to have.
    pub fn height(&self) -> Height {
        self.0.height
    }

    /// Returns the mismatch between the block's content and its header, if any. A mismatch is the sender's
    /// fault, and does not make the block invalid.
    pub fn mismatch(&self) -> Option<&BodyMismatch> {
        self.0.mismatch.as_ref()
    }
}

impl fmt::Debug for Body {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "body of {} ({} bytes)", self.hash(), self.0.bytes.len())
    }
}

impl PartialEq for Body {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0) || self.0.bytes == other.0.bytes
    }
}

impl Serialize for Body {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.0.bytes.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Body {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Self::from_bytes(Bytes::deserialize(deserializer)?).map_err(D::Error::custom)
    }
}
