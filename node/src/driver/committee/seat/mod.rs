//! This node's seat in the committee: a key and an incarnation, and the journal that lets it sign for them (GEN-3).
//!
//! - `rule`: whether the node may sign. The start, each new epoch, readiness, the commands and the doctor all go by it.
//! - `keys`: the present and the next one. `vote_journal`: the promises. `voided`: the journal of a member that has lied.
//! - `files`: the notes in `votes/`. `commands`: what operators' commands do to a folder.
//! - `inquiry`: asks peers for this member's signatures. `late_members`: waits for members that connect late.
//! - `attested`: the blocks that this process attests. `imported`: judges the certificates of an archive.
//! - `model`: a seeded operator who makes backups, restores them, and changes keys, on this code.

mod attested;
pub(in crate::driver) mod commands;
mod files;
pub(in crate::driver) mod imported;
pub(in crate::driver) mod inquiry;
pub(in crate::driver) mod keys;
mod late_members;
#[cfg(test)]
mod model;
mod rule;
#[cfg(test)]
mod tests;
pub(in crate::driver) mod voided;
pub(in crate::driver) mod vote_journal;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use serde::{Deserialize, Serialize};
use synod_consensus_core::agreement::Record;
use synod_consensus_core::committee::{Certificate, Committee, History, Signer};
use synod_types::address::address_of;
use synod_types::{Address, B256, Epoch, Height, SecretKey};

use self::attested::AttestedRanges;
use self::keys::OwnKeys;
use self::late_members::LateMembers;
use self::rule::{Baseline, Facts, MadeFor, Memory, Place, Seat};
use self::vote_journal::{Owner, Stored, VOTES, VoteJournal};
use crate::driver::error::NodeError;
use crate::rpc::types::NoVote;

/// The seat. Clones share it.
#[derive(Clone, Default)]
pub(in crate::driver) struct OwnSeat(Arc<Inner>);

#[derive(Default)]
struct Inner {
    /// The folder with `votes/`.
    folder: PathBuf,
    sync: bool,
    keys: OwnKeys,
    /// It stays locked while an epoch begins.
    state: Mutex<State>,
    attested: Mutex<AttestedRanges>,
    late_members: LateMembers,
    no_vote: Mutex<Option<NoVote>>,
}

#[derive(Default)]
struct State {
    /// The journal, as the present epoch's beginning left it.
    memory: Option<Memory>,
    /// The note, if any, of a journal that could not be read then.
    unusable: Option<Option<MadeFor>>,
    /// The baseline of the journal in `memory`. It changes only when another journal takes that one's place.
    baseline: Baseline,
    /// The present epoch, if the node votes in it.
    seated: Option<Epoch>,
    is_inquiring: bool,
    /// As in [`Facts`].
    shown: BTreeMap<Address, Place>,
}

/// The journal with which a node begins an epoch.
pub(in crate::driver) struct Opened {
    pub(in crate::driver) journal: VoteJournal,
    /// The promises of this epoch.
    pub(in crate::driver) records: Vec<Record>,
    /// Signs this node's votes, if it may vote.
    pub(in crate::driver) signer: Option<Signer>,
    /// The journal's owner until now, if the node votes.
    pub(in crate::driver) found: Option<Owner>,
}

/// Whether a node would vote with one of its keys in the next epoch.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::driver) enum Offer {
    /// It has no journal for the key.
    None,
    /// It has a journal whose incarnation an older release does not tell.
    Unknown,
    /// It would, if the committee gives the key this incarnation.
    Incarnation(u32),
}

impl OwnSeat {
    pub(in crate::driver) fn new(folder: PathBuf, sync: bool, keys: OwnKeys) -> Self {
        Self(Arc::new(Inner { folder, sync, keys, ..Inner::default() }))
    }

    /// Opens this node's promises in the committee's epoch, or a follower's journal. The last one must be closed. If only
    /// the next key is a member's, it becomes the present one. After a crash in here, the next start does the same again.
    ///
    /// # Errors
    /// The disk failed, or a member's journal is damaged.
    pub(in crate::driver) fn enter(&self, committee: &Committee) -> Result<Opened, NodeError> {
        let Inner { folder, sync, keys, .. } = &*self.0;
        let key = keys.member_key(committee.record());
        let mut state = lock(&self.0.state);
        let signer = key.clone().and_then(|key| Signer::new(committee, key));
        let opened = self.open_votes(&mut state, committee, signer)?;
        key.map_or(Ok(()), |key| keys.make_present(&key))?;
        state.seated = opened.is_ok().then(|| committee.epoch());
        *lock(&self.0.no_vote) = opened.as_ref().err().copied();
        opened.or_else(|reason| {
            tracing::warn!("{reason}: this node follows the committee and does not vote");
            let journal = VoteJournal::of_follower(folder, *sync, committee.epoch())?;
            Ok(Opened { journal, records: Vec::new(), signer: None, found: None })
        })
    }

    /// Begins the inquiry, after the start has entered its epoch. `height` is that of the [`Baseline`].
    pub(in crate::driver) fn begin_inquiry(&self, height: Option<Height>) {
        let mut state = lock(&self.0.state);
        state.baseline.height = height;
        state.is_inquiring = true;
    }

    /// Ends the wait for responses: enough peers have responded, or the timeout has passed. The node may sign from now on.
    pub(super) fn end_inquiry(&self) {
        lock(&self.0.state).is_inquiring = false;
    }

    /// Records a block that this process is about to attest.
    pub(super) fn will_attest(&self, epoch: Epoch, height: Height) {
        lock(&self.0.attested).record((epoch, height));
    }

    /// Records the stored blocks without a certificate, which the ordering attests when it begins.
    pub(super) fn will_attest_again(&self, committee: &Committee, history: &History) {
        let tip = committee.record().base.0.saturating_add(history.executed.0);
        for depth in (0..history.uncertified.len() as u64).rev() {
            self.will_attest(committee.epoch(), Height(tip.saturating_sub(depth)));
        }
    }

    /// Judges certificates from any source, and puts the journal aside if they prove it outdated. Returns whether the
    /// node has lost its vote by that, and must start again.
    ///
    /// # Errors
    /// The disk failed.
    pub(super) fn hear(&self, shown: &[Certificate], genesis: B256) -> Result<bool, NodeError> {
        let mut unexplained: Vec<&Certificate> =
            shown.iter().filter(|one| !lock(&self.0.attested).contains(place_of(one))).collect();
        // The ordering thread calls this for each block, and must not read files then.
        if unexplained.is_empty() {
            return Ok(false);
        }
        let Some(facts) = self.facts(&lock(&self.0.state)) else { return Ok(false) };
        unexplained.retain(|one| {
            let (epoch, height) = place_of(one);
            facts.is_beyond(epoch, height, Some(Epoch(0)))
        });
        let latest = |key: &SecretKey| {
            let own = unexplained.iter().copied().filter(|one| one.is_signed_by(&key.public(), genesis));
            Some((address_of(&key.public()), own.map(place_of).max()?))
        };
        let own: Vec<_> = self.0.keys.all().iter().filter_map(latest).collect();

        let mut state = lock(&self.0.state);
        for (key, place) in own {
            state.shown.entry(key).and_modify(|known| *known = place.max(*known)).or_insert(place);
        }
        // A journal that has appeared since the epoch began is unread. It is judged when the next one begins.
        let notes = files::read_notes(&self.0.folder).map(|notes| notes.made_for);
        let is_read = state.memory.is_some_and(|known| Ok(known.notes.made_for) == notes);
        let is_outdated = self.facts(&state).is_some_and(|facts| facts.is_outdated(state.seated));
        if !is_read || !is_outdated || is_mutant("gen-3-no-inquiry") {
            return Ok(false);
        }
        self.put_aside(&mut state)?;
        Ok(state.seated.is_some())
    }

    /// The present key and the next one, and whether the node would vote with each in an epoch that has not begun.
    pub(super) fn offers(&self) -> Vec<(SecretKey, Offer)> {
        let state = lock(&self.0.state);
        let facts = self.facts(&state);
        let offer = |key: &SecretKey| match &facts {
            Some(facts) => facts
                .offer(address_of(&key.public()), Epoch(u64::MAX))
                .map_or(Offer::None, Offer::Incarnation),
            None if state.unusable.is_none() && commands::has_votes(&self.0.folder) => Offer::Unknown,
            None => Offer::None,
        };
        self.0.keys.all().iter().map(|key| (key.clone(), offer(key))).collect()
    }

    /// Whether the node has a member's key and a journal.
    pub(super) fn might_vote(&self, committee: &Committee) -> bool {
        self.0.keys.member_key(committee.record()).is_some() && commands::has_votes(&self.0.folder)
    }

    /// Why the node does not vote in the present epoch.
    pub(super) fn no_vote(&self) -> Option<NoVote> {
        *lock(&self.0.no_vote)
    }

    /// The member's own journal, or the reason why it does not count.
    fn open_votes(
        &self,
        state: &mut State,
        committee: &Committee,
        signer: Option<Signer>,
    ) -> Result<Result<Opened, NoVote>, NodeError> {
        let Some(signer) = signer else {
            // The journal is read all the same, since the node may be added. A follower bears a damaged one.
            if let Ok(Ok((_, facts))) = self.read_votes(state, committee.genesis())
                && facts.present.is_some()
            {
                self.bind(state, &facts)?;
            }
            return Ok(Err(NoVote::NoMember));
        };
        let seat = Seat::of(&committee.record().members[usize::from(signer.index().0)]);
        let epoch = committee.epoch();
        if is_mutant("gen-3-key-creates-memory") && self.0.keys.addresses()[1] == Some(seat.key) {
            files::make(&self.0.folder, MadeFor { seat, first_epoch: epoch })?;
        }
        let (stored, facts) = match self.read_votes(state, committee.genesis())? {
            Ok(read) => read,
            Err(reason) => return Ok(Err(reason)),
        };
        // Only a node that is stopping begins an epoch before its inquiry has ended.
        let in_time = if state.is_inquiring { Err(NoVote::Behind) } else { Ok(()) };
        match facts.may_sign(seat, epoch).and(in_time) {
            Ok(()) => {}
            Err(NoVote::Outdated) => return self.put_aside(state).map(|()| Err(NoVote::Outdated)),
            Err(NoVote::OtherKey) => {
                return self.bind(state, &facts).map(|()| Err(NoVote::OtherKey));
            }
            Err(reason) => return Ok(Err(reason)),
        }

        let Memory { owner: found, mut notes } = facts.memory;
        let owner = Owner { incarnation: seat.incarnation, epoch: Some(epoch) };
        if facts.journal_key() != Some(seat.key) && notes.next != Some(seat.key) {
            // Once the journal names this epoch, nothing else shows that it is older than the key's first vote.
            files::note_next(&self.0.folder, seat.key)?;
        }
        let (journal, records) = if found.epoch == owner.epoch {
            stored.resume(owner)
        } else {
            (stored.begin(owner)?, Vec::new())
        };
        if notes.made_for.is_none_or(|made| made.seat != seat) {
            files::note_seat(&self.0.folder, *notes.made_for.insert(MadeFor { seat, first_epoch: epoch }))?;
        }
        state.memory = Some(Memory { owner, notes });
        Ok(Ok(Opened { journal, records, signer: Some(signer), found: Some(found) }))
    }

    fn read_votes(
        &self,
        state: &mut State,
        genesis: B256,
    ) -> Result<Result<(Stored, Facts), NoVote>, NodeError> {
        let previous = state.memory.take();
        state.unusable = None;
        let notes = match files::read_notes(&self.0.folder) {
            Ok(notes) => notes,
            Err(reason) => return Ok(Err(reason)),
        };
        state.unusable = Some(notes.made_for);
        let Some(stored) = Stored::open_if_whole(&self.0.folder.join(VOTES), self.0.sync)? else {
            return Ok(Err(NoVote::Missing));
        };
        let Some(owner) = stored.owner() else { return Ok(Err(NoVote::Missing)) };
        if Memory::new(owner, notes).is_of_other_network(genesis) {
            return Ok(Err(NoVote::OtherNetwork));
        }
        // The note is durable before the journal begins an epoch of this network.
        if notes.genesis != Some(genesis) {
            files::note_genesis(&self.0.folder, genesis)?;
        }
        let is_same_journal =
            previous.is_some_and(|known| known.owner == owner && known.notes.made_for == notes.made_for);
        if !is_same_journal {
            state.baseline = Baseline::of(owner);
        }
        state.memory = Some(Memory { owner, notes });
        state.unusable = None;
        Ok(Ok((stored, self.facts_of(state, Memory::new(owner, notes)))))
    }

    /// A journal without a note belongs to the key in `validator.key`. So it gets one before another key can move there.
    fn bind(&self, state: &mut State, facts: &Facts) -> Result<(), NodeError> {
        let Memory { owner, mut notes } = facts.memory;
        if notes.made_for.is_some() || facts.memory.is_of_unknown_rejoin() {
            return Ok(());
        }
        if let Some(next) = facts.next.filter(|_| owner.epoch.is_none()) {
            files::note_next(&self.0.folder, *notes.next.insert(next))?;
        }
        let seat = Seat { key: facts.present.unwrap_or_default(), incarnation: owner.incarnation };
        let made_for = *notes.made_for.insert(MadeFor { seat, first_epoch: facts.memory.earliest() });
        state.memory = Some(Memory { owner, notes });
        files::note_seat(&self.0.folder, made_for)
    }

    fn put_aside(&self, state: &mut State) -> Result<(), NodeError> {
        tracing::error!(
            "THIS FOLDER IS AN OLDER COPY: this member has signed a block that the folder never had"
        );
        state.memory = None;
        files::put_aside(&self.0.folder)
    }

    /// The facts at this moment. Commands may have changed the folder, so the notes are read again; the journal is not.
    fn facts(&self, state: &State) -> Option<Facts> {
        let notes = files::read_notes(&self.0.folder).ok()?;
        if let Some(known) = state.memory.filter(|known| known.notes.made_for == notes.made_for) {
            return Some(self.facts_of(state, Memory::new(known.owner, notes)));
        }
        if state.unusable == Some(notes.made_for) {
            return None;
        }
        // A command has made a new journal since the epoch began.
        let owner = Owner { incarnation: notes.made_for?.seat.incarnation, epoch: None };
        Some(Facts { baseline: Baseline::of(owner), ..self.facts_of(state, Memory::new(owner, notes)) })
    }

    fn facts_of(&self, state: &State, memory: Memory) -> Facts {
        let [present, next] = self.0.keys.addresses();
        Facts { present, next, memory, baseline: state.baseline, shown: state.shown.clone() }
    }
}

fn place_of(certificate: &Certificate) -> Place {
    (certificate.statement.position.epoch, certificate.statement.height)
}

fn lock<T>(shared: &Mutex<T>) -> MutexGuard<'_, T> {
    shared.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Whether the model runs with this deliberate bug.
fn is_mutant(name: &str) -> bool {
    cfg!(test) && synod_types::mutant::active(name)
}

/// Stands before each write to keys and journals. The model kills a node or a command here.
pub(super) fn before_write() -> Result<(), NodeError> {
    #[cfg(test)]
    model::may_write()?;
    Ok(())
}
