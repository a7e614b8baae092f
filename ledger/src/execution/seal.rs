//! Builds a block's header from its execution results, and compares the header with that of a received block.

use synod_types::block::{FORMAT_VERSION, HEADER_VERSION};
use synod_types::committee::EpochRecord;
use synod_types::hash::encoded_root;
use synod_types::receipt::logs_bloom;
use synod_types::{B256, BlockHash, Commitment, Header, Receipt, UnixMillis};

use super::{Outcome, Rules};

/// The Merkle roots that a block commits to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Roots {
    /// The root of the block's transactions.
    pub transactions: B256,
    /// The root of the state after the block.
    pub state: B256,
    /// The root of the block's receipts.
    pub receipts: B256,
}

/// Returns the Merkle root of the receipts' canonical encodings.
pub fn receipts_root(receipts: &[Receipt]) -> B256 {
    encoded_root(receipts)
}

/// Builds the header of an executed block on top of `parent`, and its commitment (the further block fields
/// that the header covers by hash). `bits` is the mining target, and both mining nonces are set to zero.
pub fn seal(
    _rules: &Rules,
    parent: BlockHash,
    outcome: &Outcome,
    roots: Roots,
    bits: u32,
) -> (Header, Commitment) {
    let commitment = Commitment {
        format: FORMAT_VERSION,
        position: outcome.position,
        height: outcome.height,
        millis: (outcome.time.0 % 1000) as u16,
        transactions_root: roots.transactions,
        state_root: roots.state,
        receipts_root: roots.receipts,
        logs_bloom: logs_bloom(&outcome.receipts),
        gas_used: outcome.gas_used,
        gas_limit: outcome.gas_limit,
        base_fee: outcome.base_fee,
        proposer: outcome.proposer,
        fee_recipient: outcome.fee_recipient,
        next_committee: outcome.next_committee.as_ref().map_or(B256::ZERO, EpochRecord::hash),
        extra_nonce: 0,
    };
    let header = Header {
        version: HEADER_VERSION,
        parent,
        commitment: commitment.digest(),
        time: outcome.time.seconds() as u32,
        bits,
        nonce: 0,
    };
    (header, commitment)
}

/// The name of the first field in which a received block differs from the result of executing it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("its {0} differs from what its payload gives")]
pub struct Difference(pub &'static str);

/// Compares the header computed by executing a block with the header that was received. The mining fields
/// (bits, nonce and extra nonce) are ignored, because execution does not determine them.
///
/// `theirs` must come from a block that passed [`synod_types::Block::check_body`], so that its header covers
/// its commitment and transactions.
///
/// # Errors
/// Fails with the first [`Difference`] found.
pub fn compare(built: (&Header, &Commitment), theirs: (&Header, &Commitment)) -> Result<(), Difference> {
    let (our_header, ours) = built;
    let (their_header, other) = theirs;
    let fields = [
        ("header version", our_header.version == their_header.version),
        ("parent", our_header.parent == their_header.parent),
        ("time", our_header.time == their_header.time && ours.millis == other.millis),
        ("format version", ours.format == other.format),
        ("position", ours.position == other.position),
        ("height", ours.height == other.height),
        ("base fee", ours.base_fee == other.base_fee),
        ("gas limit", ours.gas_limit == other.gas_limit),
        ("gas used", ours.gas_used == other.gas_used),
        ("transactions root", ours.transactions_root == other.transactions_root),
        ("receipts root", ours.receipts_root == other.receipts_root),
        ("logs bloom", ours.logs_bloom == other.logs_bloom),
        ("proposer", ours.proposer == other.proposer),
        ("fee recipient", ours.fee_recipient == other.fee_recipient),
        ("next committee", ours.next_committee == other.next_committee),
        ("state root", ours.state_root == other.state_root),
    ];
    match fields.into_iter().find(|(_, equal)| !equal) {
        Some((name, _)) => Err(Difference(name)),
        None => Ok(()),
    }
}

/// Clamps a timestamp to the maximum that a block header can represent.
pub(super) fn clamp_time(time: UnixMillis) -> UnixMillis {
    UnixMillis(time.0.min(u64::from(u32::MAX) * 1000 + 999))
}
