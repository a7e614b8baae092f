//! The committee of each epoch: its record in the state, and its change by a quorum of members.
//!
//! The genesis defines the first epoch's record. Later records are in the state. A record's bytes are stored
//! like a contract's code, under their hash. The hash is in the one storage slot of
//! [`COMMITTEE_ADDRESS`](synod_types::committee::COMMITTEE_ADDRESS). So the state root covers the record,
//! checkpoints contain it, and a rewind restores it, without a format of its own.
//!
//! A transaction to that address carries a [`SignedChange`]. The block with a valid one is the last of its
//! epoch. Only one can be valid in a block, because it ends the epoch that the others name. An invalid one
//! still pays its fee, and its receipt gives the reason.
//!
//! The reasons are part of receipts, and so of block hashes. Their sentences must never change.

use synod_types::committee::{COMMITTEE_ADDRESS, ChangeError, EpochRecord, SignedChange};
use synod_types::transaction::Body;
use synod_types::{B256, Bytes, Epoch, Height, Position, Slot, U256};

use super::Rules;
use crate::state::{DiffBuilder, StateRead};

/// The gas of a change, in addition to that of its transaction. It pays for 64 signatures and the record.
pub const CHANGE_GAS: u64 = 500_000;
/// The slot with the record's hash.
const RECORD_SLOT: B256 = B256::ZERO;

/// Whether the transaction is a change of the committee, on a chain that has one. One with authorizations is not: only
/// the VM applies those.
pub(super) fn is_change(rules: &Rules, body: &Body<'_>) -> bool {
    rules.committee.is_some() && body.to == Some(COMMITTEE_ADDRESS) && body.authorizations.is_empty()
}

/// The record of the epoch of the next block on `state`. `None` under proof of work.
///
/// # Panics
/// If the state names a record that it does not contain. Only a bug can cause this.
pub fn record_in_force<S: StateRead + ?Sized>(rules: &Rules, state: &S) -> Option<EpochRecord> {
    let first = rules.committee.as_ref()?;
    let named = state.slot(&COMMITTEE_ADDRESS, &RECORD_SLOT);
    if named.is_zero() {
        return Some(first.clone());
    }
    let bytes = state.code(&B256::from(named)).expect("the state holds the record that it names");
    Some(EpochRecord::from_bytes(&bytes).expect("a record was written by `write`"))
}

/// The place of the block at `height` in the order, with this `record` in force. Under proof of work there is
/// one epoch, and the slot is the height.
pub fn position_in(record: Option<&EpochRecord>, height: Height) -> Position {
    match record {
        None => Position { epoch: Epoch(0), slot: Slot(height.0) },
        Some(record) => Position { epoch: record.epoch, slot: Slot(height.0.saturating_sub(record.base.0)) },
    }
}

/// Checks a change of `current` in the block at `height`, and returns the next record.
pub(super) fn judge(
    rules: &Rules,
    current: &EpochRecord,
    body: &Body<'_>,
    height: Height,
) -> Result<EpochRecord, String> {
    if !body.value.is_zero() {
        return Err("a change of the committee takes no money".to_owned());
    }
    let judged = SignedChange::from_bytes(body.data);
    judged
        .and_then(|signed| signed.apply(current, rules.genesis, height))
        .map_err(|error: ChangeError| error.to_string())
}

/// The next epoch's ordering, if one of these transactions has a quorum's change to an ordering that this release
/// does not know. What such a block contains is unknown here: the node must stop before it.
pub fn unknown_ordering<'a>(
    rules: &Rules,
    current: &EpochRecord,
    transactions: impl IntoIterator<Item = Body<'a>>,
) -> Option<String> {
    let mut changes = transactions.into_iter().filter(|body| is_change(rules, body));
    changes.find_map(|body| {
        let signed = SignedChange::from_bytes(body.data).ok()?;
        signed.unknown_ordering(current, rules.genesis).map(ToOwned::to_owned)
    })
}

/// Puts `record` in force.
pub(super) fn write<S: StateRead + ?Sized>(record: &EpochRecord, changes: &mut DiffBuilder<'_, S>) {
    let hash = record.hash();
    changes.add_code(hash, Bytes::from(record.to_bytes()));
    changes.set_slot(&COMMITTEE_ADDRESS, RECORD_SLOT, U256::from_be_bytes(hash.0));
}

/// Encodes a reason as contracts do: `Error(string)`.
pub(super) fn reason_bytes(reason: &str) -> Bytes {
    const ERROR: [u8; 4] = [0x08, 0xc3, 0x79, 0xa0];
    let word = |number: usize| B256::left_padding_from(&number.to_be_bytes()).0;
    let padding = vec![0; reason.len().next_multiple_of(32) - reason.len()];
    [&ERROR[..], &word(32), &word(reason.len()), reason.as_bytes(), &padding].concat().into()
}

/// The record whose hash `next` is in the commitment of the block at `height`, read from the change in the
/// block's body.
pub fn record_in_body<'a>(
    transactions: impl IntoIterator<Item = Body<'a>>,
    next: B256,
    height: Height,
) -> Option<EpochRecord> {
    let to = |body: &Body<'_>| body.to == Some(COMMITTEE_ADDRESS);
    transactions.into_iter().filter(to).find_map(|body| {
        let signed = SignedChange::from_bytes(body.data).ok()?;
        signed.change.record(height).ok().filter(|record| record.hash() == next)
    })
}
