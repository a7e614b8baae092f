//! Defines the proof-of-work protocol's messages, journal records, driver jobs, events and peer faults.

use alloy_primitives::Bytes;
use serde::{Deserialize, Serialize};
use synod_types::codec::{self, BLOCK_LIMIT, DecodeError};
use synod_types::{BlockHash, Height};

use super::body::Body;
use super::clock::ClockReading;
use super::compact::Work;
use super::config::Rules;
use super::header::{HashedHeader, HeaderError, check_work};
use crate::protocol::Peer;

/// The maximum size of an encoded message in bytes: a full block plus framing.
pub const MESSAGE_LIMIT: usize = BLOCK_LIMIT + 64;
/// The maximum number of headers in one response.
pub const HEADERS_LIMIT: usize = 2_000;
/// The maximum number of hashes in a block locator, which has ten consecutive blocks and then one for each
/// doubling of the distance.
pub const LOCATOR_LIMIT: usize = 64;

/// A message between proof-of-work nodes. There are no votes or signatures, because blocks are authenticated
/// by their work.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Message {
    /// Requests the receiver's chain tip.
    AskTip,
    /// The sender's chain tip: the last block that it has executed and stored durably.
    Tip {
        /// The hash of the tip.
        block_hash: BlockHash,
        /// The height of the tip.
        height: Height,
        /// The cumulative work of the chain up to the tip.
        work: Work,
    },
    /// Requests the headers that follow the first locator block that is on the receiver's best chain.
    AskHeaders {
        /// Blocks of the sender's chain, from its tip down to the genesis block, at growing distances.
        locator: Vec<BlockHash>,
    },
    /// Headers in order, each the parent of the next.
    Headers {
        /// The headers, of which there are at most [`HEADERS_LIMIT`].
        headers: Vec<HashedHeader>,
    },
    /// Requests a block's body.
    AskBody {
        /// The hash of the requested block.
        block_hash: BlockHash,
    },
    /// A block body, sent in response to `AskBody`.
    Body(Body),
    /// The sender does not have the requested body.
    NoBody {
        /// The hash of the requested block.
        block_hash: BlockHash,
    },
    /// Announces a new block in full. The sender has executed the block and stored it durably.
    NewBlock(Body),
    /// Announces the header of a new block that is too large to gossip. The sender has the body.
    NewHeader(HashedHeader),
}

impl Message {
    /// Encodes the message for the wire.
    pub fn to_bytes(&self) -> Vec<u8> {
        codec::encode(self)
    }

    /// Decodes a message from at most [`MESSAGE_LIMIT`] bytes.
    ///
    /// # Errors
    /// Returns a [`DecodeError`] if the bytes are malformed, for example because the sender uses another
    /// protocol.
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, DecodeError> {
        codec::decode::<Self, MESSAGE_LIMIT>(bytes)
    }
}

/// A journal record under proof of work.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Record {
    /// Records that a block with a valid header failed execution, so that it and its descendants stay
    /// rejected after a restart (POW-7). Such records cannot be used to fill the disk cheaply, because each
    /// requires a mined block.
    InvalidBlock {
        /// The hash of the invalid block.
        block_hash: BlockHash,
    },
}

/// An asynchronous task that the protocol asks the driver to perform.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Job {
    /// Build a block template on `parent` with the given `bits` and a zero nonce, and respond with
    /// [`Outcome::Assembled`]. The timestamp comes from the wall clock, but is at least `earliest`. A later
    /// `Assemble` job replaces this job.
    Assemble {
        /// The hash of the executed tip on which to build.
        parent: BlockHash,
        /// The new block's height.
        height: Height,
        /// The compact target for the new block's header.
        bits: u32,
        /// The earliest time that the header may have, in seconds. It is one above the median time past and,
        /// on networks where time never goes back, at least the parent's.
        earliest: u32,
    },
    /// Search for a nonce and an extra nonce that solve the template, and respond with [`Outcome::Solved`].
    /// External miners get the same template. A newer template replaces this job.
    Search {
        /// The encoded block that is to be mined.
        template: Bytes,
    },
}

/// The result of a mining job, or a measurement that the driver has made.
#[derive(Debug, Clone, PartialEq)]
pub enum Outcome {
    /// A block template that is ready for mining.
    Assembled(Body),
    /// A block solved by the built-in miner or an external miner.
    Solved(Body),
    /// A long message from a peer is still arriving. The driver reports its progress periodically.
    Receiving {
        /// The sender of the message.
        peer: Peer,
        /// The number of bytes that have arrived so far.
        bytes: u64,
    },
    /// A peer has reported its wall clock.
    ClockRead {
        /// The peer whose clock was read.
        peer: Peer,
        /// The peer's clock and the local one.
        reading: ClockReading,
    },
}

/// An event that the protocol reports to operators and subscribers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Event {
    /// The best chain switched to another branch.
    Reorganised {
        /// The last block common to both branches.
        fork: BlockHash,
        /// The height of the last block common to both branches.
        fork_height: Height,
        /// How many blocks were undone.
        depth: u64,
    },
    /// A reorganisation reverted blocks that had reached the settled depth (POW-14).
    SettledReversed {
        /// How many blocks were undone.
        depth: u64,
    },
    /// The ledger rejected a block that has a valid header.
    InvalidBlock {
        /// The hash of the invalid block.
        block_hash: BlockHash,
        /// The height of the invalid block.
        height: Height,
        /// The human-readable reason why the ledger rejected the block.
        reason: String,
    },
}

/// Misbehaviour of a peer.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Fault {
    /// The peer sent a header that violates a consensus rule.
    #[error("sent an invalid header: {0}")]
    Header(#[from] HeaderError),
    /// The headers in one message do not form a chain.
    #[error("sent headers that do not follow each other")]
    BrokenHeaders,
    /// A message contains too many headers or locator hashes.
    #[error("sent {count} elements, but at most {limit} are allowed")]
    TooMany {
        /// The number of elements in the message.
        count: usize,
        /// The maximum number of elements allowed.
        limit: usize,
    },
    /// A block body does not match its header's commitment (POW-6).
    #[error("sent a body that does not belong to its header")]
    WrongBody,
    /// A block with a valid header is invalid. An honest node forwards only blocks that it has executed.
    #[error("passed on block {0}, which is invalid")]
    InvalidBlock(BlockHash),
    /// The peer sent a block that is known to be invalid, or a child of such a block.
    #[error("builds on the invalid block {0}")]
    OnInvalid(BlockHash),
    /// The peer keeps sending headers of low-work branches, which an honest node never forwards.
    #[error("floods this node with headers of little work")]
    Flood,
    /// The peer did not respond within the given number of milliseconds.
    #[error("did not answer within {0} ms")]
    TimedOut(u64),
    /// The peer did not deliver the headers up to the tip that it advertised.
    #[error("claims more work than it proves")]
    EmptyPromise,
}

/// Performs the stateless checks of a message: element counts, and the proof of work of announced or synced
/// headers.
///
/// # Errors
/// Returns the sender's fault if a check fails.
pub(super) fn check(rules: &Rules, message: &Message) -> Result<(), Fault> {
    match message {
        Message::AskHeaders { locator } => check_count(locator.len(), LOCATOR_LIMIT),
        Message::Headers { headers } => check_headers(rules, headers),
        Message::NewBlock(body) => check_work(body.header(), rules.limit()).map(drop).map_err(Fault::from),
        Message::NewHeader(header) => check_work(header, rules.limit()).map(drop).map_err(Fault::from),
        Message::AskTip
        | Message::Tip { .. }
        | Message::AskBody { .. }
        | Message::Body(_)
        | Message::NoBody { .. } => Ok(()),
    }
}

fn check_headers(rules: &Rules, headers: &[HashedHeader]) -> Result<(), Fault> {
    check_count(headers.len(), HEADERS_LIMIT)?;
    if headers.array_windows().any(|[previous, next]| next.parent() != previous.hash()) {
        return Err(Fault::BrokenHeaders);
    }
    for header in headers {
        check_work(header, rules.limit())?;
    }
    Ok(())
}

fn check_count(count: usize, limit: usize) -> Result<(), Fault> {
    if count > limit { Err(Fault::TooMany { count, limit }) } else { Ok(()) }
}
