//! The one rule for who may vote (GEN-3), as a pure function of what a folder holds and what peers have shown.
//!
//! A node signs for a seat only with the journal that an operator's command made for that seat before its first vote,
//! and only while no peer shows a signature that the folder cannot account for. A key never creates memory.
//!
//! A signature is compared with the [`Baseline`], which is fixed when the process first reads the journal. Blocks and epochs
//! that the node fetches afterwards account for nothing, so a late response proves as much as an early one.
//!
//! Anyone can replay a signature, so only those count that an intact folder always accounts for:
//!
//! - An attestation leaves only after its block is durable here. But blocks may have been cut or removed since, with
//!   `votes/` intact. After such a loss, attestations count again only once the chain has a later time.
//! - The journal names an epoch before anything is signed in it. So an attestation of a later epoch than it names
//!   counts, even after such a loss.
//! - A journal that `rejoin` made answers for no epoch before the rejoin.
//!
//! Votes never count: the journal trims them, and some leave before a sync.
//!
//! Keys are named by their addresses, which a sealed key file shows without its password.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use synod_types::address::address_of;
use synod_types::committee::Member;
use synod_types::{Address, B256, Epoch, Height};

use super::is_mutant;
use super::vote_journal::Owner;
use crate::rpc::types::NoVote;

/// A member's place in a committee.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Seat {
    pub(super) key: Address,
    pub(super) incarnation: u32,
}

impl Seat {
    pub(super) fn of(member: &Member) -> Self {
        Self { key: address_of(&member.key), incarnation: member.incarnation }
    }
}

/// What a journal was made for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct MadeFor {
    #[serde(flatten)]
    pub(super) seat: Seat,
    /// The journal knows nothing of earlier epochs.
    pub(super) first_epoch: Epoch,
}

/// The notes that commands leave in `votes/`. Releases up to 0.3.0 wrote none.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Notes {
    pub(super) made_for: Option<MadeFor>,
    /// A key that was created while this journal existed.
    pub(super) next: Option<Address>,
    /// The genesis hash of the network in which a node has used the journal. Releases up to 0.4.0 did not write it.
    pub(super) genesis: Option<B256>,
}

/// The position of an attestation: its epoch, and the height of its block.
pub(super) type Place = (Epoch, Height);

/// How far the data directory had come when this process first read its vote journal.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Baseline {
    /// The epoch that the journal named, or `None` if it had not begun one.
    pub(super) epoch: Option<Epoch>,
    /// The highest block that the directory had or had voted on. `None` if it may have lost blocks.
    pub(super) height: Option<Height>,
}

impl Baseline {
    /// The baseline of a journal, when nothing is known about the blocks beside it.
    pub(super) fn of(owner: Owner) -> Self {
        Self { epoch: owner.epoch, height: None }
    }
}

/// A journal, without its promises.
#[derive(Debug, Clone, Copy)]
pub(super) struct Memory {
    pub(super) owner: Owner,
    pub(super) notes: Notes,
}

impl Memory {
    pub(super) fn new(owner: Owner, notes: Notes) -> Self {
        // The `rejoin` of an older release begins a journal again, and leaves the notes of the earlier one.
        let are_stale = owner.epoch.is_none()
            && notes.made_for.is_some_and(|made| made.seat.incarnation < owner.incarnation);
        Self { owner, notes: if are_stale { Notes::default() } else { notes } }
    }

    /// Whether an older release's `rejoin` has just made it. Its key and its first epoch are then unknown.
    pub(super) fn is_of_unknown_rejoin(&self) -> bool {
        self.notes.made_for.is_none() && self.owner.epoch.is_none() && self.owner.incarnation > 0
    }

    /// Whether the journal holds votes that were cast in a network with another genesis.
    pub(super) fn is_of_other_network(&self, genesis: B256) -> bool {
        let names_other_genesis = self.notes.genesis.is_some_and(|named| named != genesis);
        names_other_genesis && self.owner.epoch.is_some() && !is_mutant("gen-3-any-genesis")
    }

    /// The earliest epoch in which the journal may be used.
    pub(super) fn earliest(&self) -> Epoch {
        self.first_epoch().max(self.owner.epoch.unwrap_or(Epoch(0)))
    }

    /// The first epoch that the journal was made for.
    fn first_epoch(&self) -> Epoch {
        let made_for = self.notes.made_for.filter(|_| !is_mutant("gen-3-any-epoch"));
        made_for.map_or(Epoch(0), |made| made.first_epoch)
    }
}

/// Everything that the rule looks at.
#[derive(Debug, Clone)]
pub(super) struct Facts {
    /// The key in `validator.key`.
    pub(super) present: Option<Address>,
    /// The key in `validator.next.key`.
    pub(super) next: Option<Address>,
    pub(super) memory: Memory,
    pub(super) baseline: Baseline,
    /// For each key, the latest attestation that was shown to this process and that this process did not make.
    pub(super) shown: BTreeMap<Address, Place>,
}

impl Facts {
    /// Whether the node may sign for `seat` in `epoch`.
    pub(super) fn may_sign(&self, seat: Seat, epoch: Epoch) -> Result<(), NoVote> {
        if self.incarnation_of(seat.key, epoch).ok_or(NoVote::OtherKey)? != seat.incarnation {
            return Err(NoVote::OtherIncarnation);
        }
        if self.is_outdated(Some(epoch)) && !is_mutant("gen-3-no-inquiry") {
            return Err(NoVote::Outdated);
        }
        if epoch < self.memory.earliest() { Err(NoVote::Behind) } else { Ok(()) }
    }

    /// The incarnation with which the node may sign for `key` in `epoch`.
    pub(super) fn offer(&self, key: Address, epoch: Epoch) -> Option<u32> {
        let incarnation = self.incarnation_of(key, epoch)?;
        self.may_sign(Seat { key, incarnation }, epoch).ok().map(|()| incarnation)
    }

    /// The key that the journal belongs to.
    pub(super) fn journal_key(&self) -> Option<Address> {
        match self.memory.notes.made_for.filter(|_| !is_mutant("gen-3-any-key")) {
            Some(made) => Some(made.seat.key),
            // The next key may be the member's by now, and the present one may have had this incarnation long ago.
            None if self.memory.is_of_unknown_rejoin() => self.next.or(self.present),
            None => self.present,
        }
    }

    fn incarnation_of(&self, key: Address, epoch: Epoch) -> Option<u32> {
        if self.journal_key() == Some(key) {
            return Some(self.memory.owner.incarnation);
        }
        self.passes_to(key, epoch).then_some(0)
    }

    /// Whether the journal goes on under a new key. It must be older than all that the key can have signed in `epoch`.
    fn passes_to(&self, key: Address, epoch: Epoch) -> bool {
        let Memory { owner, notes } = self.memory;
        let is_older = match owner.epoch {
            Some(named) => named < epoch,
            None => notes.made_for.is_none() && owner.incarnation == 0,
        };
        notes.next == Some(key) || (self.next == Some(key) && is_older)
    }

    /// Whether a peer has shown that the folder is an older copy. `seated` is an epoch that has the journal's seat.
    pub(super) fn is_outdated(&self, seated: Option<Epoch>) -> bool {
        self.shown.iter().any(|(key, (epoch, height))| {
            self.incarnation_of(*key, *epoch).is_some() && self.is_beyond(*epoch, *height, seated)
        })
    }

    /// Whether the folder could not account for an attestation of its own at this place.
    pub(super) fn is_beyond(&self, epoch: Epoch, height: Height, seated: Option<Epoch>) -> bool {
        match self.baseline.epoch {
            Some(named) if epoch == named => self.baseline.height.is_some_and(|held| height > held),
            Some(named) => epoch > named,
            None if self.memory.is_of_unknown_rejoin() => seated.is_some_and(|seated| epoch >= seated),
            None => epoch >= self.memory.first_epoch(),
        }
    }
}
