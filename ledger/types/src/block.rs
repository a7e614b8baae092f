//! Defines blocks. A block consists of an 80-byte header in Bitcoin's layout, a commitment whose hash is in
//! the header, and the transactions.
//!
//! External miners and header-only clients need only the header. All other fields, such as the height, roots,
//! fees and proposer, are in the [`Commitment`], whose SHA-256 takes the place of Bitcoin's Merkle root. The
//! extra nonce is the commitment's last field, so a miner that changes it rehashes only the end.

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
/// The value of the `version` field in new block headers.
pub const HEADER_VERSION: u32 = 1;
/// The length of a header, in bytes.
pub const HEADER_LENGTH: usize = 80;

/// A block's hash, the double SHA-256 of its header. As in Bitcoin, proof of work reads the hash as a
/// little-endian number. It is printed with its bytes reversed, so a mined hash starts with zeros.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct BlockHash(#[serde(with = "fixed")] pub B256);

impl BlockHash {
    /// Returns the hash as the integer that proof of work compares with the target.
    pub fn to_number(self) -> U256 {
        U256::from_le_bytes(self.0.0)
    }

    /// Returns the hash with its bytes reversed. This converts between the printed order and the order that
    /// contracts and Ethereum tools use.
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
    /// The hash of the parent block. In block 0, this is the hash of the genesis document.
    pub parent: BlockHash,
    /// The SHA-256 hash of the block's [`Commitment`].
    #[serde(with = "fixed")]
    pub commitment: B256,
    /// The block's timestamp, in whole seconds since the Unix epoch.
    pub time: u32,
    /// The proof-of-work target in Bitcoin's compact form, or 0 on a chain that is not mined.
    pub bits: u32,
    /// The value that a miner varies to find a valid hash, or 0 on a chain that is not mined.
    pub nonce: u32,
}

impl Header {
    /// Returns the header's 80-byte encoding.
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

    /// Decodes a header. Decoding cannot fail, because any 80 bytes form a header.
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

    /// Returns the block's hash, the double SHA-256 of the header.
    pub fn hash(&self) -> BlockHash {
        BlockHash(sha256d(&self.to_bytes()))
    }
}

/// The block fields that do not fit into the 80-byte header, which commits to them by hash.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Commitment {
    /// The version of the commitment's format, currently [`FORMAT_VERSION`].
    pub format: u32,
    /// The block's epoch, and its sequence number (slot) within that epoch.
    pub position: Position,
    /// The block's height.
    pub height: Height,
    /// The millisecond part of the block's timestamp, from 0 to 999. The seconds are in the header.
    pub millis: u16,
    /// The Merkle root ([`list_root`](crate::hash::list_root)) of the encoded transactions, including their
    /// signatures.
    #[serde(with = "fixed")]
    pub transactions_root: B256,
    /// The state tree's root after this block.
    #[serde(with = "fixed")]
    pub state_root: B256,
    /// The Merkle root ([`list_root`](crate::hash::list_root)) of the encoded receipts.
    #[serde(with = "fixed")]
    pub receipts_root: B256,
    /// The bloom filter of the receipts' logs.
    #[serde(with = "fixed")]
    pub logs_bloom: Bloom,
    /// The total gas used by the block's transactions.
    pub gas_used: Gas,
    /// The block's gas limit.
    pub gas_limit: Gas,
    /// The block's base fee, which is burnt, in wei per gas.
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
    /// An additional nonce, which a miner changes after exhausting the header's 32-bit nonce.
    pub extra_nonce: u64,
}

impl Commitment {
    /// Returns the commitment's hash, as stored in the block header.
    pub fn digest(&self) -> B256 {
        sha256(&[&codec::encode(self)])
    }
}

/// The batch of transactions and metadata that the consensus protocol decides. The ledger executes a payload
/// to build a block.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Payload {
    /// The block's timestamp.
    pub time: UnixMillis,
    /// The proposer's account.
    #[serde(with = "fixed")]
    pub proposer: Address,
    /// The account that receives the tips and the reward.
    #[serde(with = "fixed")]
    pub fee_recipient: Address,
    /// The transactions, in execution order.
    pub transactions: Vec<Transaction>,
}

impl Payload {
    /// Decodes a payload from its canonical encoding, which is limited to [`BLOCK_LIMIT`] bytes.
    ///
    /// # Errors
    /// Fails with a [`DecodeError`] if the bytes are invalid.
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, DecodeError> {
        codec::decode::<Self, BLOCK_LIMIT>(bytes)
    }
}

/// A complete block, with its header, commitment and transactions.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Block {
    /// The 80-byte header, whose hash identifies the block.
    pub header: Header,
    /// The remaining block fields, which the header commits to by hash.
    pub commitment: Commitment,
    /// The transactions, in order.
    pub transactions: Vec<Transaction>,
}

/// The way in which a block's body is inconsistent with its header.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum BodyMismatch {
    /// The block's `Commitment` (its height, roots and other extended header fields) does not match the hash
    /// in the header.
    #[error("the commitment does not match the header")]
    Commitment,
    /// The transactions do not match the transactions root in the commitment.
    #[error("the transactions do not match the commitment")]
    Transactions,
    /// The millisecond part of the timestamp is above 999.
    #[error("the commitment has {0} milliseconds, but at most 999 are allowed")]
    Millis(u16),
}

impl Block {
    /// Returns the block's hash.
    pub fn hash(&self) -> BlockHash {
        self.header.hash()
    }

    /// Returns the block's height.
    pub fn height(&self) -> Height {
        self.commitment.height
    }

    /// Returns the block's timestamp, which combines the header's seconds and the commitment's milliseconds.
    pub fn time(&self) -> UnixMillis {
        UnixMillis(u64::from(self.header.time) * 1000 + u64::from(self.commitment.millis))
    }

    /// Checks that the commitment and transactions match the header (POW-6). A mismatch is the fault of the
    /// peer that sent the body, and does not make the header invalid.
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

    /// Returns the inputs from which execution reproduces this block: its timestamp, proposer, fee recipient
    /// and transactions.
    pub fn payload(&self) -> Payload {
        Payload {
            time: self.time(),
            proposer: self.commitment.proposer,
            fee_recipient: self.commitment.fee_recipient,
            transactions: self.transactions.clone(),
        }
    }

    /// Returns the block's canonical encoding, as stored on disk and sent to peers.
    pub fn to_bytes(&self) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(1024 + 256 * self.transactions.len());
        codec::encode_into(&mut bytes, self);
        bytes
    }

    /// Returns the length of [`Self::to_bytes`], without encoding the transactions.
    #[doc(hidden)]
    pub fn encoded_length(&self) -> usize {
        let transaction_bytes: usize = self.transactions.iter().map(Transaction::encoded_length).sum();
        self.without_transactions().to_bytes().len() + transaction_bytes
    }

    /// Returns a copy of the header and the commitment, without the transactions.
    #[doc(hidden)]
    #[must_use]
    pub fn without_transactions(&self) -> Self {
        Self { header: self.header, commitment: self.commitment.clone(), transactions: Vec::new() }
    }

    /// Decodes a block from its canonical encoding, which is limited to [`BLOCK_LIMIT`] bytes.
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, DecodeError> {
        codec::decode::<Self, BLOCK_LIMIT>(bytes)
    }
}

/// Returns the Merkle root of the transactions' canonical encodings.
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
    fn pow_6_a_body_that_belongs_to_another_header_is_detected() {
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
