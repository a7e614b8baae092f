//! Stores the account and node allowlists, and the height of each rule amendment, in the storage of
//! [`COMMITTEE_ADDRESS`], so the state root, snapshots and old states cover them without a dedicated format.
//!
//! | slot | value |
//! |---|---|
//! | 0 | the hash of the epoch's record ([`super::committee`]) |
//! | 1 | the hash of the [`Register`], whose bytes are stored like a contract's code |
//! | 2 | the number of listed accounts |
//! | 1, zeros, an address | that account's role, its place in the list, and since when it has the role |
//! | 2, zeros, a place | the address at that place |
//!
//! Checking a transaction's sender takes one read, regardless of the list's length.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use synod_types::committee::{COMMITTEE_ADDRESS, NAME_LIMIT};
use synod_types::hash::sha256;
use synod_types::rules::{Consortium, NODES_LIMIT, NodeId, Role};
use synod_types::{Address, B256, Bytes, Height, U256, codec};

use crate::state::{DiffBuilder, StateRead};

pub(crate) const REGISTER_SLOT: B256 = B256::with_last_byte(1);
const COUNT_SLOT: B256 = B256::with_last_byte(2);
const REGISTER_TAG: &[u8] = b"synod/register/v1";
/// The maximum encoded size of a `Register` (the node allowlist and the heights of rule amendments), in
/// bytes.
const REGISTER_LIMIT: usize = {
    let name_and_height = size_of::<u64>() + NAME_LIMIT + size_of::<Height>();
    let rules = size_of::<u64>() + RULES_LIMIT * name_and_height;
    let nodes = size_of::<u64>() + NODES_LIMIT * (name_and_height + size_of::<NodeId>());
    rules + nodes
};
/// An upper bound for the number of chain rules, whose names are no longer than those of nodes.
const RULES_LIMIT: usize = 64;

/// The node allowlist, and the height at which each chain rule was last amended.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Register {
    /// For each amended rule, the height of the first block that used its current value.
    pub since: BTreeMap<String, Height>,
    /// The allowed nodes by name, each with the height from which it has been allowed.
    pub nodes: BTreeMap<String, (NodeId, Height)>,
}

/// An account's entry in the allowlist of a permissioned network.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Listing {
    /// The permission granted to the account.
    pub role: Role,
    /// The height of the first block in which the account had this role.
    pub since: Height,
    place: u64,
}

impl Register {
    /// Reads the node allowlist and the amendment heights from `state`.
    ///
    /// # Panics
    /// Panics if the state references a register that it does not contain, which indicates a bug.
    pub fn of<S: StateRead + ?Sized>(state: &S) -> Self {
        let named = state.slot(&COMMITTEE_ADDRESS, &REGISTER_SLOT);
        if named.is_zero() {
            return Self::default();
        }
        let bytes = state.code(&B256::from(named)).expect("the state holds the register that it names");
        codec::decode::<Self, REGISTER_LIMIT>(&bytes).expect("a register was written by `write`")
    }

    pub(super) fn write<S: StateRead + ?Sized>(&self, changes: &mut DiffBuilder<'_, S>) {
        let (hash, bytes) = self.encode_with_hash();
        changes.add_code(hash, bytes);
        changes.set_slot(&COMMITTEE_ADDRESS, REGISTER_SLOT, hash.into());
    }

    fn encode_with_hash(&self) -> EncodedRegister {
        let bytes = codec::encode(self);
        (Self::hash_of(&bytes), bytes.into())
    }

    /// Returns the hash under which the state stores an encoded `Register` (the node allowlist and the
    /// heights of rule amendments).
    pub(crate) fn hash_of(bytes: &[u8]) -> B256 {
        sha256(&[REGISTER_TAG, bytes])
    }
}

impl Listing {
    /// Returns the account's allowlist entry in `state`, or `None` if the account is not listed.
    pub fn of<S: StateRead + ?Sized>(state: &S, account: &Address) -> Option<Self> {
        Self::from_word(state.slot(&COMMITTEE_ADDRESS, &account_slot(account)))
    }

    fn from_word(word: U256) -> Option<Self> {
        let [role, place, since, _] = word.into_limbs();
        let role = [Role::Send, Role::Deploy].into_iter().find(|known| *known as u64 == role)?;
        Some(Self { role, since: Height(since), place })
    }

    fn to_word(self) -> U256 {
        U256::from_limbs([self.role as u64, self.place, self.since.0, 0])
    }
}

/// Returns the number of accounts on the allowlist.
pub fn count<S: StateRead + ?Sized>(state: &S) -> u64 {
    state.slot(&COMMITTEE_ADDRESS, &COUNT_SLOT).saturating_to()
}

/// Iterates over the accounts on the allowlist. The order can change between blocks, because removing an
/// account moves the list's last account into the gap.
pub fn accounts<S: StateRead + ?Sized>(state: &S) -> impl Iterator<Item = (Address, Listing)> {
    (0..count(state)).filter_map(|place| {
        let account = Address::from_word(state.slot(&COMMITTEE_ADDRESS, &place_slot(place)).into());
        Some((account, Listing::of(state, &account)?))
    })
}

/// Adds an account to the allowlist, or changes its role.
pub(super) fn add_to_allowlist<S: StateRead + ?Sized>(
    account: &Address,
    role: Role,
    since: Height,
    changes: &mut DiffBuilder<'_, S>,
) {
    let count: u64 = changes.slot(&COMMITTEE_ADDRESS, &COUNT_SLOT).saturating_to();
    let place = read_listing(account, changes).map_or(count, |listed| listed.place);
    write_listing(account, Listing { role, since, place }, changes);
    changes.set_slot(&COMMITTEE_ADDRESS, COUNT_SLOT, U256::from(count.max(place + 1)));
}

/// Removes an account from the allowlist, if it is listed.
pub(super) fn remove_from_allowlist<S: StateRead + ?Sized>(
    account: &Address,
    changes: &mut DiffBuilder<'_, S>,
) {
    let Some(Listing { place, .. }) = read_listing(account, changes) else { return };
    let end = changes.slot(&COMMITTEE_ADDRESS, &COUNT_SLOT).saturating_to::<u64>() - 1;
    let last = Address::from_word(changes.slot(&COMMITTEE_ADDRESS, &place_slot(end)).into());
    let moved = read_listing(&last, changes).expect("each place has a listed account");
    write_listing(&last, Listing { place, ..moved }, changes);
    for (slot, value) in [(account_slot(account), 0), (place_slot(end), 0), (COUNT_SLOT, end)] {
        changes.set_slot(&COMMITTEE_ADDRESS, slot, U256::from(value));
    }
}

/// The hash and encoded bytes of a `Register` (the node allowlist and the heights of rule amendments).
type EncodedRegister = (B256, Bytes);

/// Converts the allowlists in the genesis into initial state. Returns the storage slots to set, and the
/// encoded node allowlist with its hash. Both are empty if the genesis has no allowlists.
pub(super) fn genesis_storage(consortium: &Consortium) -> (Vec<(B256, U256)>, Option<EncodedRegister>) {
    let listed = consortium.accounts.iter().zip(0..);
    let mut slots: Vec<_> = listed
        .flat_map(|((account, role), place)| {
            slots_of(account, Listing { role: *role, since: Height(0), place })
        })
        .collect();
    slots.push((COUNT_SLOT, U256::from(consortium.accounts.len())));
    let nodes = consortium.nodes.iter().map(|(name, id)| (name.clone(), (*id, Height(0)))).collect();
    let register =
        (!consortium.nodes.is_empty()).then(|| Register { nodes, ..Register::default() }.encode_with_hash());
    slots.extend(register.iter().map(|(hash, _)| (REGISTER_SLOT, (*hash).into())));
    slots.retain(|(_, value)| !value.is_zero());
    (slots, register)
}

fn read_listing<S: StateRead + ?Sized>(account: &Address, changes: &DiffBuilder<'_, S>) -> Option<Listing> {
    Listing::from_word(changes.slot(&COMMITTEE_ADDRESS, &account_slot(account)))
}

fn write_listing<S: StateRead + ?Sized>(
    account: &Address,
    listing: Listing,
    changes: &mut DiffBuilder<'_, S>,
) {
    for (slot, value) in slots_of(account, listing) {
        changes.set_slot(&COMMITTEE_ADDRESS, slot, value);
    }
}

fn slots_of(account: &Address, listing: Listing) -> [(B256, U256); 2] {
    [(account_slot(account), listing.to_word()), (place_slot(listing.place), account.into_word().into())]
}

fn account_slot(account: &Address) -> B256 {
    let mut slot = account.into_word();
    slot[0] = 1;
    slot
}

fn place_slot(place: u64) -> B256 {
    let mut slot = B256::from(U256::from(place));
    slot[0] = 2;
    slot
}

#[cfg(test)]
mod tests {
    use synod_types::rules::Settings;

    use super::*;

    #[test]
    fn the_largest_allowed_register_fits_the_decoding_limit() {
        let rules = Settings::of(&crate::testing::genesis()).all();
        let node = |number| (format!("{number:0NAME_LIMIT$}"), (NodeId([1; 32]), Height(1)));
        let register = Register {
            since: rules.iter().map(|rule| (rule.key().to_owned(), Height(1))).collect(),
            nodes: (0..NODES_LIMIT).map(node).collect(),
        };
        assert_eq!(codec::decode::<Register, REGISTER_LIMIT>(&register.encode_with_hash().1), Ok(register));
    }
}
