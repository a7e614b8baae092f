//! Blocks: an 80-byte header in Bitcoin's layout, a commitment whose hash is in the header, and the
//! transactions.
//!
//! Miners search over the header, and external miners and header-only clients know nothing else. All other
//! data (heights, roots, fees, the proposer) are in the [`Commitment`]. Its SHA-256 takes the header's field
//! for the Merkle root. The extra nonce is the commitment's last field, so a miner who changes it rehashes
//! only the end.

use std::fmt;
use std::str::FromStr;

use alloy_primitives::{Address, B256, Bloom, U256, hex};
use serde::{Deserialize, Serialize};

use crate::codec::{self, BLOCK_LIMIT, DecodeError, fixed};
use crate::hash::{encoded_root, sha256, sha256d};
use crate::number::{Gas, Height, Position, UnixMillis};
use crate::transaction::Transaction;

/// The current version of [`Commitment::format`].
pub const FORMAT_VERSION: u32 = 1;
/// The version of new headers.
pub const HEADER_VERSION: u32 = 1;
/// The length of a header, in bytes.
pub const HEADER_LENGTH: usize = 80;

/// A block's hash: SHA-256d of its header. Like Bitcoin's, it is compared as a little-endian number and
/// printed reversed, so that work shows as leading zeros.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct BlockHash(#[serde(with = "fixed")] pub B256);

impl BlockHash {
    /// The number that proof of work compares with the target.
    pub fn to_number(self) -> U256 {
        U256::from_le_bytes(self.0.0)
    }

    /// The hash whose bytes are in the opposite order. Contracts and Ethereum's tools show a block's hash that way.
    #[must_use]
    pub fn reversed(mut self) -> Self {
        self.0.0.reverse();
        self
    }
}

impl fmt::Display for BlockHash {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&hex::encode_prefixed(self.reversed().0))
    }
}

impl fmt::Debug for BlockHash {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, formatter)
    }
}

impl FromStr for BlockHash {
    type Err = hex::FromHexError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        Ok(Self(text.parse()?).reversed())
    }
}

/// A block header: 80 bytes in Bitcoin's layout, with little-endian integers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Header {
    /// The header's version.
    pub version: u32,
    /// The hash of the block below. The genesis block has the genesis hash here.
    pub parent: BlockHash,
    /// SHA-256 of the [`Commitment`].
    #[serde(with = "fixed")]
    pub commitment: B256,
    /// Whole seconds since the Unix epoch.
    pub time: u32,
    /// The target in compact form; 0 under a committee.
    pub bits: u32,
    /// The miner changes it to find a valid hash; 0 under a committee.
    pub nonce: u32,
}

impl Header {
    /// The header's 80 bytes.
    pub fn to_bytes(&self) -> [u8; HEADER_LENGTH] {
        let mut bytes = [0; HEADER_LENGTH];
        bytes[0..4].copy_from_slice(&self.version.to_le_bytes());
        bytes[4..36].copy_from_slice(self.parent.0.as_slice());
        bytes[36..68].copy_from_slice(self.commitment.as_slice());
        bytes[68..72].copy_from_slice(&self.time.to_le_bytes());
        bytes[72..76].copy_from_slice(&self.bits.to_le_bytes());
        bytes[76..80].copy_from_slice(&self.nonce.to_le_bytes());
        bytes
    }

    /// Reads a header. Any 80 bytes are valid.
    pub fn from_bytes(bytes: &[u8; HEADER_LENGTH]) -> Self {
        let word = |at: usize| u32::from_le_bytes([bytes[at], bytes[at + 1], bytes[at + 2], bytes[at + 3]]);
        Self {
            version: word(0),
            parent: BlockHash(B256::from_slice(&bytes[4..36])),
            commitment: B256::from_slice(&bytes[36..68]),
            time: word(68),
            bits: word(72),
            nonce: word(76),
        }
    }

    /// The block's hash.
    pub fn hash(&self) -> BlockHash {
        BlockHash(sha256d(&self.to_bytes()))
    }
}

/// The block's data that the header does not hold itself. The header has their hash.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Commitment {
    /// The format's version, now [`FORMAT_VERSION`].
    pub format: u32,
    /// The block's place in the order.
    pub position: Position,
    /// Its height.
    pub height: Height,
    /// The milliseconds within the header's second, 0 to 999.
    pub millis: u16,
    /// [`list_root`](crate::hash::list_root) of the transactions' canonical bytes, witnesses included.
    #[serde(with = "fixed")]
    pub transactions_root: B256,
    /// The state tree's root after this block.
    #[serde(with = "fixed")]
    pub state_root: B256,
    /// [`list_root`](crate::hash::list_root) of the receipts' canonical bytes.
    #[serde(with = "fixed")]
    pub receipts_root: B256,
    /// The bloom filter of the receipts' logs.
    #[serde(with = "fixed")]
    pub logs_bloom: Bloom,
    /// Gas used by all transactions.
    pub gas_used: Gas,
    /// The block's gas limit.
    pub gas_limit: Gas,
    /// Wei burnt for each unit of gas.
    pub base_fee: u128,
    /// The proposer's account.
    #[serde(with = "fixed")]
    pub proposer: Address,
    /// The account that receives the tips, and under proof of work the reward.
    #[serde(with = "fixed")]
    pub fee_recipient: Address,
    /// The hash of the next epoch's committee record, if this block ends the epoch; otherwise zero.
    #[serde(with = "fixed")]
    pub next_committee: B256,
    /// A miner changes it when all header nonces are used up.
    pub extra_nonce: u64,
}

impl Commitment {
    /// The commitment's hash, which the header holds.
    pub fn digest(&self) -> B256 {
        sha256(&[&codec::encode(self)])
    }
}

/// The input of execution, decided by the consensus protocol. The ledger builds the block from it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Payload {
    /// The block's time.
    pub time: UnixMillis,
    /// The proposer's account.
    #[serde(with = "fixed")]
    pub proposer: Address,
    /// The account that receives the tips and the reward.
    #[serde(with = "fixed")]
    pub fee_recipient: Address,
    /// In the order of execution.
    pub transactions: Vec<Transaction>,
}

/// A whole block.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Block {
    /// Its hash is the block's hash.
    pub header: Header,
    /// The header has its hash.
    pub commitment: Commitment,
    /// The transactions, in order.
    pub transactions: Vec<Transaction>,
}

/// Why a block's parts do not match.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum BodyMismatch {
    /// The commitment is not the header's.
    #[error("the commitment does not match the header")]
    Commitment,
    /// The transactions are not the commitment's.
    #[error("the transactions do not match the commitment")]
    Transactions,
    /// The milliseconds are above 999.
    #[error("the commitment has {0} milliseconds, but at most 999 are allowed")]
    Millis(u16),
}

impl Block {
    /// The block's hash.
    pub fn hash(&self) -> BlockHash {
        self.header.hash()
    }

    /// The block's height.
    pub fn height(&self) -> Height {
        self.commitment.height
    }

    /// The block's time: the header's seconds and the commitment's milliseconds.
    pub fn time(&self) -> UnixMillis {
        UnixMillis(u64::from(self.header.time) * 1000 + u64::from(self.commitment.millis))
    }

    /// Checks that this body belongs to the header (POW-6). A mismatch does not make the header invalid: the
    /// sender of the body is to blame, and another body may match.
    pub fn check_body(&self) -> Result<(), BodyMismatch> {
        if self.commitment.digest() != self.header.commitment {
            return Err(BodyMismatch::Commitment);
        }
        if transactions_root(&self.transactions) != self.commitment.transactions_root {
            return Err(BodyMismatch::Transactions);
        }
        if self.commitment.millis > 999 {
            return Err(BodyMismatch::Millis(self.commitment.millis));
        }
        Ok(())
    }

    /// The payload from which the ledger can build this block again.
    pub fn payload(&self) -> Payload {
        Payload {
            time: self.time(),
            proposer: self.commitment.proposer,
            fee_recipient: self.commitment.fee_recipient,
            transactions: self.transactions.clone(),
        }
    }

    /// The canonical bytes, as stored and sent.
    pub fn to_bytes(&self) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(1024 + 256 * self.transactions.len());
        codec::encode_into(&mut bytes, self);
        bytes
    }

    /// Reads canonical bytes, at most [`BLOCK_LIMIT`] of them.
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, DecodeError> {
        codec::decode::<Self, BLOCK_LIMIT>(bytes)
    }
}

/// The Merkle root of the transactions' canonical bytes.
pub fn transactions_root(transactions: &[Transaction]) -> B256 {
    encoded_root(transactions)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sample() -> Block {
        let commitment = Commitment {
            format: FORMAT_VERSION,
            position: Position::default(),
            height: Height(5),
            millis: 250,
            transactions_root: transactions_root(&[]),
            state_root: B256::repeat_byte(1),
            receipts_root: B256::repeat_byte(2),
            logs_bloom: Bloom::ZERO,
            gas_used: Gas(0),
            gas_limit: Gas(100),
            base_fee: 1,
            proposer: Address::repeat_byte(3),
            fee_recipient: Address::repeat_byte(4),
            next_committee: B256::ZERO,
            extra_nonce: 6,
        };
        let header = Header {
            version: HEADER_VERSION,
            parent: BlockHash(B256::repeat_byte(9)),
            commitment: commitment.digest(),
            time: 1_700_000_000,
            bits: 0x207f_ffff,
            nonce: 42,
        };
        Block { header, commitment, transactions: Vec::new() }
    }

    #[test]
    fn golden_bytes_of_a_block() {
        let bytes = sample().to_bytes();
        assert_eq!(
            (bytes.len(), sha256(&[&bytes]).to_string().as_str()),
            (582, "0xf56ebe0bd5984f39c5d5991c5082c12bc6731f5b3e53c1792403ca7036f5dc89")
        );
        assert_eq!(
            sample().hash().to_string(),
            "0xbadeecac48ea20f23f68fde485f1fcff429b231754172a1af61559fab8af0827"
        );
        assert_eq!(Block::from_bytes(&bytes), Ok(sample()));
        assert_eq!(Header::from_bytes(&sample().header.to_bytes()), sample().header);
    }

    #[test]
    fn pow_6_a_body_of_another_header_is_told_apart() {
        assert_eq!(sample().check_body(), Ok(()));
        let mut other = sample();
        other.commitment.extra_nonce += 1;
        assert_eq!(other.check_body(), Err(BodyMismatch::Commitment));
        let mut other = sample();
        other.commitment.transactions_root = B256::ZERO;
        other.header.commitment = other.commitment.digest();
        assert_eq!(other.check_body(), Err(BodyMismatch::Transactions));
    }

    #[test]
    fn hashes_are_printed_reversed_and_read_back() {
        let hash = sample().hash();
        assert_eq!(hash.to_string().parse(), Ok(hash));
        assert_eq!(hash.to_string()[2..4], format!("{:02x}", hash.0[31]));
    }
}
