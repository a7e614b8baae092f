//! Stores each epoch's committee in the state, and applies committee changes that a quorum of members has
//! signed.
//!
//! The genesis defines the first epoch's record, and later records are kept in the state. A record is stored
//! under its hash, like contract code, and the hash is kept in storage slot 0 of
//! [`COMMITTEE_ADDRESS`](synod_types::committee::COMMITTEE_ADDRESS). The state root, checkpoints and rewinds
//! thus cover the record without a dedicated format.
//!
//! Once rules have been amended, their values are appended to the ordering's name in the stored record, in
//! the same syntax as in a change. An older release that starts from a later snapshot never sees the change
//! itself, but it cannot parse this name either, and so it stops.
//!
//! A transaction to the committee address carries a [`SignedChange`]. A block with a valid change is the last
//! block of its epoch, so no further change in that block can be valid. An invalid change still pays its fee,
//! and its receipt gives the reason.
//!
//! These reasons are part of the receipts, and therefore of block hashes. Their only source is
//! `ChangeFailure::receipt_text`.

use synod_types::committee::{COMMITTEE_ADDRESS, ChangeError, ChangeFailure, EpochRecord, SignedChange};
use synod_types::rules::{Amendment, Setting, Terms};
use synod_types::transaction::Body;
use synod_types::{B256, Bytes, Epoch, Height, Position, Slot, U256};

use super::amend::{self, Constitution};
use super::{Payment, Rules};
use crate::state::{DiffBuilder, StateRead};

/// The gas that a committee change costs on top of the intrinsic gas. It covers verifying 64 signatures and
/// storing the epoch record.
pub const CHANGE_GAS: u64 = synod_vm::inclusion::CHANGE_GAS;
/// The storage slot that holds the hash of the record describing the current committee. The slot belongs to
/// the reserved account `COMMITTEE_ADDRESS`.
pub(crate) const RECORD_SLOT: B256 = B256::ZERO;

/// A validated committee change, which defines the next epoch.
#[derive(Clone)]
pub(super) struct ValidatedChange {
    /// The committee and consensus protocol of the next epoch.
    pub(super) record: EpochRecord,
    pub(super) amendments: Vec<Amendment>,
    /// The chain rules after the change's amendments are applied.
    pub(super) constitution: Constitution,
}

/// Returns true if the chain has a committee and the transaction is a committee change.
pub(super) fn is_committee_change(rules: &Rules, body: &Body<'_>) -> bool {
    rules.committee.is_some() && synod_vm::inclusion::is_change(body)
}

/// Returns the committee and consensus protocol for the next block on `state`, or `None` under proof of work.
///
/// # Panics
/// Panics if the state holds the hash of an epoch record but not the record itself, which indicates a bug.
pub fn record_in_force<S: StateRead + ?Sized>(rules: &Rules, state: &S) -> Option<EpochRecord> {
    let first = rules.committee.as_ref()?;
    let Some(stored) = stored_record(state) else { return Some(first.clone()) };
    // If the text contains a rule that this release does not know, keep it unparsed. It then matches no
    // ordering, so the node stops.
    let ordering = Terms::parse(&stored.ordering).map_or(stored.ordering, |terms| terms.ordering);
    Some(EpochRecord { ordering, ..stored })
}

/// Returns the current values of all chain rules that have ever been amended.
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

/// Returns the position of the block at `height`: the epoch that `record` describes, and the block's sequence
/// number (slot) in that epoch. Proof of work has a single epoch, in which the slot equals the height.
pub fn position_in(record: Option<&EpochRecord>, height: Height) -> Position {
    match record {
        None => Position { epoch: Epoch(0), slot: Slot(height.0) },
        Some(record) => Position { epoch: record.epoch, slot: Slot(height.0.saturating_sub(record.base.0)) },
    }
}

/// Validates a transaction that changes the committee in the block at `height`. `current` describes the
/// committee that must have approved it. On failure, returns the reason to store in the transaction's
/// receipt.
pub(super) fn validate_committee_change<S: StateRead + ?Sized>(
    rules: &Rules,
    state: &S,
    current: &EpochRecord,
    body: &Body<'_>,
    height: Height,
) -> Result<ValidatedChange, ChangeFailure> {
    // A change never transfers its value, so a successful receipt would suggest a payment that did not
    // happen.
    if !body.value.is_zero() {
        return Err(ChangeFailure::CarriesValue);
    }
    let validated = SignedChange::from_bytes(body.data).and_then(|signed| {
        // Anyone can send this transaction. Without the quorum's approvals, which `apply` verifies, its
        // sender could take over the committee or mint coins.
        let record = signed.apply(current, rules.genesis, height)?;
        let amendments = signed.change.amendments();
        let is_early = || record_in_force(rules, state).is_some_and(|open| open.epoch != current.epoch);
        if !amendments.is_empty() && is_early() {
            // An earlier change in this block has ended the epoch, so releases without amendments do not stop
            // at this change. Return the same reason as they do, to keep the receipts identical.
            return Err(ChangeError::Ordering(signed.change.ordering));
        }
        let amended = Constitution::of(rules, state).amended(&amendments, Height(height.0.saturating_add(1)));
        Ok(ValidatedChange {
            record,
            amendments,
            constitution: amended.map_err(|_| ChangeError::Amendments)?,
        })
    });
    validated.map_err(|error| ChangeFailure::new(error, body.data))
}

/// Searches `transactions` for a quorum-signed committee change that names a consensus protocol or chain rule
/// unknown to this release. Returns the text that names it.
///
/// This release cannot execute a block with such a change, so the node must stop before that block.
pub fn unknown_ordering<'a>(
    rules: &Rules,
    current: &EpochRecord,
    transactions: impl IntoIterator<Item = Body<'a>>,
) -> Option<String> {
    let mut changes = transactions.into_iter().filter(|body| is_committee_change(rules, body));
    changes.find_map(|body| {
        let signed = SignedChange::from_bytes(body.data).ok()?;
        signed.unknown_ordering(current, rules.genesis).map(ToOwned::to_owned)
    })
}

/// Writes a validated committee change to the state, and returns the coins that it mints. `index` is the
/// position of the change's transaction in the block.
pub(super) fn apply_committee_change<S: StateRead + ?Sized>(
    next: &ValidatedChange,
    index: u32,
    changes: &mut DiffBuilder<'_, S>,
) -> Vec<Payment> {
    let ValidatedChange { record, amendments, constitution } = next;
    let was_amended = |setting: &Setting| constitution.register.since.contains_key(setting.key());
    let amended = constitution.settings.all().into_iter().filter(was_amended);
    let terms =
        Terms { ordering: record.ordering.clone(), amendments: amended.map(Amendment::Set).collect() };
    let stored = EpochRecord { ordering: terms.to_string(), ..record.clone() };
    let hash = stored.hash();
    changes.add_code(hash, Bytes::from(stored.to_bytes()));
    changes.set_slot(&COMMITTEE_ADDRESS, RECORD_SLOT, U256::from_be_bytes(hash.0));
    amend::apply_amendments(amendments, constitution, Height(record.base.0.saturating_add(1)), index, changes)
}

/// Reconstructs the next epoch's record from the committee change among the transactions of the block at
/// `height`. `next` is the record's hash, as given in that block's commitment.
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
