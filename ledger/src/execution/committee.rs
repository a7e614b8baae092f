//! The committee of each epoch: its record in the state, and its change by a quorum of members.
//!
//! The genesis defines the first epoch's record. Later records are in the state. A record's bytes are stored
//! like a contract's code, under their hash. The hash is in the one storage slot of
//! [`COMMITTEE_ADDRESS`](synod_types::committee::COMMITTEE_ADDRESS). So the state root covers the record,
//! checkpoints contain it, and a rewind restores it, without a format of its own.
//!
//! Once rules have been amended, the stored record has their values after its ordering's name, as a change has them. A
//! release that starts from a later snapshot never sees the change. But it cannot read that name either, and stops.
//!
//! A transaction to that address carries a [`SignedChange`]. The block with a valid one is the last of its
//! epoch. Only one can be valid in a block, because it ends the epoch that the others name. An invalid one
//! still pays its fee, and its receipt gives the reason.
//!
//! The reasons are part of receipts, and so of block hashes. Their sentences must never change.

use synod_types::committee::{COMMITTEE_ADDRESS, ChangeError, EpochRecord, SignedChange};
use synod_types::rules::{Amendment, Setting, Terms};
use synod_types::transaction::Body;
use synod_types::{B256, Bytes, Epoch, Height, Position, Slot, U256};

use super::amend::{self, Constitution};
use super::{Payment, Rules};
use crate::state::{DiffBuilder, StateRead};

/// The gas of a change, in addition to that of its transaction. It pays for 64 signatures and the record.
pub const CHANGE_GAS: u64 = synod_vm::inclusion::CHANGE_GAS;
/// The slot with the record's hash.
pub(crate) const RECORD_SLOT: B256 = B256::ZERO;

/// A valid change.
pub(super) struct Next {
    /// The next epoch's record.
    pub(super) record: EpochRecord,
    pub(super) amendments: Vec<Amendment>,
    /// The result of the amendments.
    pub(super) constitution: Constitution,
}

/// Whether the transaction is a change of the committee, on a chain that has one.
pub(super) fn is_change(rules: &Rules, body: &Body<'_>) -> bool {
    rules.committee.is_some() && synod_vm::inclusion::is_change(body)
}

/// The record of the epoch of the next block on `state`. `None` under proof of work.
///
/// # Panics
/// If the state names a record that it does not contain. Only a bug can cause this.
pub fn record_in_force<S: StateRead + ?Sized>(rules: &Rules, state: &S) -> Option<EpochRecord> {
    let first = rules.committee.as_ref()?;
    let Some(stored) = stored_record(state) else { return Some(first.clone()) };
    // With a rule that this release does not know, the whole text stays, and names no ordering that a node can run.
    let ordering = Terms::parse(&stored.ordering).map_or(stored.ordering, |terms| terms.ordering);
    Some(EpochRecord { ordering, ..stored })
}

/// The present values of all rules that were ever amended.
pub(super) fn settings_in_force<S: StateRead + ?Sized>(rules: &Rules, state: &S) -> Vec<Setting> {
    let stored = rules.committee.as_ref().and_then(|_| stored_record(state));
    let terms = stored.and_then(|stored| Terms::parse(&stored.ordering));
    terms.iter().flat_map(Terms::settings).collect()
}

fn stored_record<S: StateRead + ?Sized>(state: &S) -> Option<EpochRecord> {
    let named = Some(state.slot(&COMMITTEE_ADDRESS, &RECORD_SLOT)).filter(|named| !named.is_zero())?;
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

/// Checks a change of `current` in the block at `height` on `state`.
pub(super) fn judge<S: StateRead + ?Sized>(
    rules: &Rules,
    state: &S,
    current: &EpochRecord,
    body: &Body<'_>,
    height: Height,
) -> Result<Next, String> {
    if !body.value.is_zero() {
        return Err("a change of the committee takes no money".to_owned());
    }
    let judged = SignedChange::from_bytes(body.data).and_then(|signed| {
        let record = signed.apply(current, rules.genesis, height)?;
        let amendments = signed.change.amendments();
        let is_early = || record_in_force(rules, state).is_some_and(|open| open.epoch != current.epoch);
        if !amendments.is_empty() && is_early() {
            // The block has ended the epoch before, so older releases do not stop. They write this reason.
            return Err(ChangeError::Ordering(signed.change.ordering));
        }
        let amended = Constitution::of(rules, state).amended(&amendments, Height(height.0.saturating_add(1)));
        Ok(Next { record, amendments, constitution: amended.map_err(|_| ChangeError::Amendments)? })
    });
    judged.map_err(|error| error.to_string())
}

/// The next epoch's terms, if one of these transactions has a quorum's change to an ordering or a rule that this release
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

/// Puts a change in force. `index` is its transaction's. Returns the minted money.
pub(super) fn write<S: StateRead + ?Sized>(
    next: &Next,
    index: u32,
    changes: &mut DiffBuilder<'_, S>,
) -> Vec<Payment> {
    let Next { record, amendments, constitution } = next;
    let was_amended = |setting: &Setting| constitution.register.since.contains_key(setting.key());
    let amended = constitution.settings.each().into_iter().filter(was_amended);
    let terms =
        Terms { ordering: record.ordering.clone(), amendments: amended.map(Amendment::Set).collect() };
    let stored = EpochRecord { ordering: terms.to_string(), ..record.clone() };
    let hash = stored.hash();
    changes.add_code(hash, Bytes::from(stored.to_bytes()));
    changes.set_slot(&COMMITTEE_ADDRESS, RECORD_SLOT, U256::from_be_bytes(hash.0));
    amend::write(amendments, constitution, Height(record.base.0.saturating_add(1)), index, changes)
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
