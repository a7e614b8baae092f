//! Messages between nodes, records of the journal, and jobs for the driver.

use alloy_primitives::Bytes;
use serde::{Deserialize, Serialize};
use synod_types::codec::{self, BLOCK_LIMIT, DecodeError};
use synod_types::{BlockHash, Height};

use super::body::Body;
use super::compact::Work;
use super::config::Rules;
use super::header::{HashedHeader, HeaderError, check_work};

/// The largest encoding of a message: a block and its frame.
pub const MESSAGE_LIMIT: usize = BLOCK_LIMIT + 64;
/// The most headers in one answer.
pub const HEADERS_LIMIT: usize = 2_000;
/// The most hashes in a locator: ten, and one for each doubling of the distance.
pub const LOCATOR_LIMIT: usize = 64;

/// Messages between nodes. None of them is a vote: work proves them.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Message {
    /// Asks for the receiver's tip.
    AskTip,
    /// The sender's tip: the last block that is executed and durable there.
    Tip {
        /// Its hash.
        block_hash: BlockHash,
        /// Its height.
        height: Height,
        /// The work of the chain up to it.
        work: Work,
    },
    /// Asks for the headers that follow the first of these blocks that the receiver has on its chain.
    AskHeaders {
        /// Blocks of the sender's chain, from its tip down to the genesis block, at growing distances.
        locator: Vec<BlockHash>,
    },
    /// Headers in order, each the parent of the next.
    Headers {
        /// At most [`HEADERS_LIMIT`].
        headers: Vec<HashedHeader>,
    },
    /// Asks for a block's body.
    AskBody {
        /// The block's hash.
        block_hash: BlockHash,
    },
    /// A body that was asked for.
    Body(Body),
    /// The sender does not have the body that was asked for.
    NoBody {
        /// The block's hash.
        block_hash: BlockHash,
    },
    /// Gossip: a whole new block. The node that passes it on has executed and synced it.
    NewBlock(Body),
    /// Gossip: the header of a new block that is too large for gossip. The node that passes it on has the
    /// body.
    NewHeader(HashedHeader),
}

impl Message {
    /// The bytes on the wire.
    pub fn to_bytes(&self) -> Vec<u8> {
        codec::encode(self)
    }

    /// Reads a message, at most [`MESSAGE_LIMIT`] bytes.
    ///
    /// # Errors
    /// [`DecodeError`]: the sender uses another protocol, or sends wrong lengths.
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, DecodeError> {
        codec::decode::<Self, MESSAGE_LIMIT>(bytes)
    }
}

/// Records of the journal.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Record {
    /// The block is invalid although its header is valid, and so are its descendants (POW-7). An attacker
    /// must do a block's work to cause such a record.
    Condemned {
        /// The block's hash.
        block_hash: BlockHash,
    },
}

/// Work for the driver.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Job {
    /// Let the ledger build a block on `parent`, the executed tip, with these `bits` and a zero nonce. Its
    /// time is the wall clock's, but not below `earliest`. The outcome is [`Outcome::Assembled`]. The next
    /// such job replaces this one.
    Assemble {
        /// The tip.
        parent: BlockHash,
        /// The new block's height.
        height: Height,
        /// The header's bits.
        bits: u32,
        /// The earliest time that the header may have, in seconds. It is one above the median time past and,
        /// on networks where time never goes back, at least the parent's.
        earliest: u32,
    },
    /// Search for a nonce and an extra nonce. The outcome is [`Outcome::Solved`]. Outside miners get the same
    /// template. A newer template replaces it.
    Search {
        /// The block's canonical bytes, unsolved.
        template: Bytes,
    },
}

/// The results of jobs.
#[derive(Debug, Clone, PartialEq)]
pub enum Outcome {
    /// The template for a parent.
    Assembled(Body),
    /// A solved block, by our miner or an outside one.
    Solved(Body),
}

/// Events for operators and subscribers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Event {
    /// The chain up to the tip changed branches.
    Reorganised {
        /// The last block common to both branches.
        fork: BlockHash,
        /// Its height.
        fork_height: Height,
        /// How many blocks were undone.
        depth: u64,
    },
    /// Blocks that were reported as settled were undone (POW-14).
    SettledReversed {
        /// How many blocks were undone.
        depth: u64,
    },
    /// A block with a valid header was refused.
    Condemned {
        /// The block's hash.
        block_hash: BlockHash,
        /// Its height.
        height: Height,
        /// The reason.
        reason: String,
    },
}

/// Misbehaviour of a peer.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Fault {
    /// A header breaks a rule.
    #[error("sent an invalid header: {0}")]
    Header(#[from] HeaderError),
    /// Headers of one message are not a chain.
    #[error("sent headers that do not follow each other")]
    BrokenHeaders,
    /// More elements than a message may have.
    #[error("sent {count} elements, but at most {limit} are allowed")]
    TooMany {
        /// The number of elements.
        count: usize,
        /// The allowed number.
        limit: usize,
    },
    /// A body is not the one that its header binds (POW-6).
    #[error("sent a body that does not belong to its header")]
    WrongBody,
    /// A block with a valid header is invalid. An honest node forwards only blocks that it has executed.
    #[error("passed on block {0}, which is invalid")]
    InvalidBlock(BlockHash),
    /// Built on a block that is known to be invalid.
    #[error("builds on the invalid block {0}")]
    OnInvalid(BlockHash),
    /// It keeps sending headers of light branches, which an honest node never forwards.
    #[error("floods this node with headers of little work")]
    Flood,
    /// No answer in time.
    #[error("did not answer within {0} ms")]
    TimedOut(u64),
    /// It did not deliver the tip that it advertised.
    #[error("claims more work than it proves")]
    EmptyPromise,
}

/// The checks that need no state: counts, and the work of every header in the message.
///
/// # Errors
/// The sender's fault.
pub(super) fn check(rules: &Rules, message: &Message) -> Result<(), Fault> {
    match message {
        Message::AskHeaders { locator } => within(locator.len(), LOCATOR_LIMIT),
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
    within(headers.len(), HEADERS_LIMIT)?;
    if headers.windows(2).any(|pair| pair[1].parent() != pair[0].hash()) {
        return Err(Fault::BrokenHeaders);
    }
    for header in headers {
        check_work(header, rules.limit())?;
    }
    Ok(())
}

fn within(count: usize, limit: usize) -> Result<(), Fault> {
    if count > limit { Err(Fault::TooMany { count, limit }) } else { Ok(()) }
}
