//! Defines hashed block headers, and the checks of a header's proof of work and timestamp (POW-1, POW-3).

use std::fmt;

use alloy_primitives::U256;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use synod_types::{BlockHash, Header};

use super::compact::{CompactError, Target, Work};

/// How many blocks the median time is taken over.
pub const MEDIAN_SPAN: usize = 11;

/// A header with its hash, computed once when the header is read. Encodes as the header alone.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct HashedHeader {
    header: Header,
    hash: BlockHash,
}

impl HashedHeader {
    /// Hashes the header.
    pub fn new(header: Header) -> Self {
        Self { header, hash: header.hash() }
    }

    /// Returns the plain block header.
    pub fn header(&self) -> &Header {
        &self.header
    }

    /// Returns the block's hash.
    pub fn hash(&self) -> BlockHash {
        self.hash
    }

    /// Returns the parent block's hash.
    pub fn parent(&self) -> BlockHash {
        self.header.parent
    }
}

impl fmt::Debug for HashedHeader {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "header {} on {}", self.hash, self.header.parent)
    }
}

impl Serialize for HashedHeader {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.header.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for HashedHeader {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Header::deserialize(deserializer).map(Self::new)
    }
}

/// The reason why a header is invalid on this chain.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum HeaderError {
    /// The header's `bits` are not a valid target within the network's limit.
    #[error("{0}")]
    Bits(#[from] CompactError),
    /// The header's hash is above the header's own target.
    #[error("the hash does not meet the header's own target")]
    NoWork,
    /// The header's `bits` differ from the value that the difficulty rule requires after its parent.
    #[error("bits {found:#010x}, but its parent requires {expected:#010x}")]
    WrongBits {
        /// The compact target in the header.
        found: u32,
        /// The compact target that the difficulty rule requires.
        expected: u32,
    },
    /// The header's timestamp is not above the median of the previous eleven blocks.
    #[error("time {time} is not above the median {median} of its ancestors")]
    TooOld {
        /// The header's timestamp, in seconds.
        time: u32,
        /// The median timestamp of the header's ancestors, in seconds.
        median: u32,
    },
    /// The header's timestamp is before its parent's, on a network that requires monotonic time.
    #[error("time {time} is before the time {parent} of its parent")]
    BeforeParent {
        /// The header's timestamp, in seconds.
        time: u32,
        /// The parent's timestamp, in seconds.
        parent: u32,
    },
}

/// Checks that the header's hash meets its own target, and returns the header's work. The check needs no
/// ancestors.
///
/// # Errors
/// Returns [`HeaderError::Bits`] if the target is invalid, and [`HeaderError::NoWork`] if the hash does not
/// meet it.
pub fn check_work(header: &HashedHeader, limit: Target) -> Result<Work, HeaderError> {
    let target = Target::from_compact_within(header.header.bits, limit)?;
    if !target.is_met_by(header.hash) {
        return Err(HeaderError::NoWork);
    }
    Ok(target.work())
}

/// Returns the median of up to eleven ancestor timestamps, which are given newest first. For an even count,
/// returns the higher of the two middle values. Returns 0 for an empty slice, but only the genesis block has
/// no ancestors, and it is never checked.
pub fn median_time(newest_first: &[u32]) -> u32 {
    let count = newest_first.len().min(MEDIAN_SPAN);
    let mut times = [0; MEDIAN_SPAN];
    times[..count].copy_from_slice(&newest_first[..count]);
    times[..count].sort_unstable();
    times[count / 2]
}

/// True if a header's timestamp is currently too far ahead of the local clock. Such a header is not invalid,
/// and may be accepted later (POW-3).
pub fn is_too_early(time: u32, wall_seconds: u64, future_limit_seconds: u32) -> bool {
    u64::from(time) > wall_seconds.saturating_add(u64::from(future_limit_seconds))
}

/// Returns the work of a header that has already been validated.
pub(crate) fn work_of(header: &Header) -> Work {
    Target::from_compact(header.bits).map_or(Work(U256::ZERO), Target::work)
}

#[cfg(test)]
#[path = "header_tests.rs"]
mod tests;
