//! Manages this node's *seat* in the committee: its validator key and incarnation, and the vote journal that
//! allows it to sign with them (GEN-3).
//!
//! - `rule` decides whether the node may sign. Startup, epoch changes, readiness checks, operator commands
//!   and `synod doctor` all use it.
//! - `keys` holds the current validator key and its replacement.
//! - `vote_journal` stores the durable voting state, and `files` manages its metadata in `votes/`.
//! - `quarantine` quarantines the journal of a deliberately Byzantine member.
//! - `commands` implements the operator commands that change the journal.
//! - `inquiry` queries peers for this member's signatures, and `late_members` waits for members that connect
//!   late.
//! - `copies` keeps the node from voting with a copied journal until that copy is known to be current.
//! - `marker` keeps the file that reveals a restore over the existing journal.
//! - `attested` tracks the blocks that this process attests, and `imported` checks an archive's certificates.
//! - `model` tests this code with a simulated operator who makes backups, restores them and rotates keys.

mod attested;
pub(crate) mod commands;
pub(in crate::driver) mod copies;
mod files;
pub(crate) mod imported;
pub(in crate::driver) mod inquiry;
pub(crate) mod keys;
mod late_members;
mod marker;
#[cfg(test)]
mod model;
pub(crate) mod quarantine;
mod rule;
#[cfg(test)]
mod tests;
pub(crate) mod vote_journal;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use serde::{Deserialize, Serialize};
use synod_api::types::NoVote;
use synod_consensus_core::agreement::Record;
use synod_consensus_core::committee::{Certificate, Committee, History, Signer};
use synod_types::address::address_of;
use synod_types::{Address, B256, Epoch, Height, SecretKey};
use tokio::sync::watch;

use self::attested::AttestedRanges;
use self::copies::UnconfirmedCopy;
use self::copies::identity::unconfirmed_journal_identity;
use self::keys::OwnKeys;
use self::late_members::LateMembers;
use self::rule::{
    AttestationPosition, JournalBinding, JournalMetadata, JournalNotes, StartupBaseline, VotingFacts,
    VotingIdentity,
};
use self::vote_journal::{JournalHeader, StoredJournal, VOTES, VoteJournal};
use crate::driver::error::NodeError;
use crate::is_mutant;

/// This node's right to vote: its validator keys and the state of its vote journal. Clones share their state.
#[derive(Clone, Default)]
pub(crate) struct OwnSeat(Arc<SeatData>);

#[derive(Default)]
struct SeatData {
    /// The directory that contains `votes/`.
    folder: PathBuf,
    sync: bool,
    keys: OwnKeys,
    /// The known state of the vote journal. The lock is held while an epoch is being opened.
    state: Mutex<SeatState>,
    attested: Mutex<AttestedRanges>,
    late_members: LateMembers,
    no_vote: Mutex<Option<NoVote>>,
    /// The copied vote journal for which the node waits. The value changes only while `state` is locked.
    copy: watch::Sender<Option<UnconfirmedCopy>>,
    has_unstable_identity: AtomicBool,
}

#[derive(Default)]
struct SeatState {
    /// The genesis hash of the node's network, once an epoch has been opened.
    genesis: Option<B256>,
    /// The vote journal's metadata as of the start of the current epoch.
    journal: Option<JournalMetadata>,
    /// The notes of the vote journal, if that journal was unusable at the start of the epoch.
    unusable_notes: Option<JournalNotes>,
    /// The epoch and height that the node had reached when this process first read the vote journal. Used to
    /// detect a restored backup. The value changes only if the journal is replaced.
    baseline: StartupBaseline,
    /// The current epoch, if the node votes in it.
    voting_epoch: Option<Epoch>,
    is_inquiring: bool,
    /// The highest block or certificate that the node had stored at the start of the current epoch.
    stored_height: Height,
    /// True once this start has been counted in the note with the journal's identity.
    has_counted_start: bool,
    /// For each of this node's validator keys, the epoch and height of the latest known block signature that
    /// this process did not make itself. Such signatures can reveal a restored backup; see [`VotingFacts`].
    seen_signatures: BTreeMap<Address, AttestationPosition>,
}

/// The opened vote journal and signer with which a node begins an epoch.
pub(crate) struct OpenedSeat {
    pub(crate) journal: VoteJournal,
    /// The voting records that the journal already holds for this epoch.
    pub(crate) records: Vec<Record>,
    /// The signer for this node's votes, or `None` if the node may not vote.
    pub(crate) signer: Option<Signer>,
    /// The incarnation (rejoin count) and epoch in the vote journal's header, before the header was updated
    /// for the new epoch. `None` if the node does not vote.
    pub(in crate::driver) previous_header: Option<JournalHeader>,
}

/// Whether a node would vote with one of its keys in the next epoch.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::driver) enum SeatOffer {
    /// The node has no vote journal for the key.
    None,
    /// The node has a vote journal, but the journal's incarnation (rejoin count) is unknown, because an older
    /// release wrote the journal without metadata files.
    Unknown,
    /// The node would vote if the committee lists the key with this incarnation, the number of times that the
    /// member has rejoined.
    Incarnation(u32),
}

impl OwnSeat {
    pub(crate) fn new(folder: PathBuf, sync: bool, keys: OwnKeys) -> Self {
        Self(Arc::new(SeatData { folder, sync, keys, ..SeatData::default() }))
    }

    /// Opens the vote journal for the epoch of `committee`. A node that may not vote gets a disposable
    /// journal instead. If the committee lists this node's replacement key rather than its current key, this
    /// call completes the key rotation. `stored_height` is the highest block or certificate that the node has.
    ///
    /// The previous epoch's journal must already be closed. The call can safely be repeated after a crash.
    ///
    /// # Errors
    /// Fails if the journal or the key files cannot be read or written.
    pub(crate) fn enter_epoch(
        &self,
        committee: &Committee,
        stored_height: Height,
    ) -> Result<OpenedSeat, NodeError> {
        let SeatData { folder, sync, keys, .. } = &*self.0;
        let key = keys.member_key(committee.record());
        let mut state = lock(&self.0.state);
        state.genesis = Some(committee.genesis());
        state.stored_height = stored_height;
        let signer = key.clone().and_then(|key| Signer::new(committee, key));
        let opened = self.open_journal(&mut state, committee, signer)?;
        if state.journal.is_none() {
            self.0.copy.send_replace(None);
        }
        key.map_or(Ok(()), |key| keys.rotate_to(&key, committee.epoch()))?;
        state.voting_epoch = opened.is_ok().then(|| committee.epoch());
        *lock(&self.0.no_vote) = opened.as_ref().err().copied();
        opened.or_else(|reason| {
            tracing::warn!("{reason}: this node follows the committee and does not vote");
            let journal = VoteJournal::of_follower(folder, *sync, committee.epoch())?;
            Ok(OpenedSeat { journal, records: Vec::new(), signer: None, previous_header: None })
        })
    }

    /// Starts checking whether the data directory was restored from an outdated backup. `height` is the
    /// highest block that the node has stored or voted on, if known, and is saved in the [`StartupBaseline`].
    /// Call this at startup, after the vote journal has been opened.
    pub(in crate::driver) fn begin_inquiry(&self, height: Option<Height>) {
        let mut state = lock(&self.0.state);
        // A copy keeps the height that it had when its wait began.
        if self.unconfirmed_copy().is_none() {
            state.baseline.height = height;
        }
        state.is_inquiring = true;
    }

    /// Ends the startup check for a restored backup, because enough peers have responded or the timeout has
    /// passed. The node may sign from now on.
    pub(super) fn end_backup_check(&self) {
        lock(&self.0.state).is_inquiring = false;
    }

    /// Records a block that this process is about to attest.
    pub(super) fn record_attestation(&self, epoch: Epoch, height: Height) {
        lock(&self.0.attested).record((epoch, height));
    }

    /// Records that this process will sign the stored blocks that have no finality certificate yet, as
    /// consensus does on startup. The check for a restored backup then ignores those signatures.
    pub(super) fn record_startup_attestations(&self, committee: &Committee, history: &History) {
        let tip = committee.record().base.0.saturating_add(history.executed.0);
        for depth in (0..history.uncertified.len() as u64).rev() {
            self.record_attestation(committee.epoch(), Height(tip.saturating_sub(depth)));
        }
    }

    /// Searches certificates for a signature that this validator has no record of making. Such a signature
    /// proves that the vote journal is outdated, so the journal is moved aside. Returns true if the node was
    /// voting and must therefore restart. The certificates may come from an untrusted source.
    ///
    /// # Errors
    /// Fails if the journal cannot be moved.
    pub(super) fn detect_outdated_journal(
        &self,
        certificates: &[Certificate],
        genesis: B256,
    ) -> Result<bool, NodeError> {
        let mut unexplained: Vec<&Certificate> = certificates
            .iter()
            .filter(|attestation| !lock(&self.0.attested).contains(attestation_position(attestation)))
            .collect();
        // The consensus thread calls this for each block, and must not read files then.
        if unexplained.is_empty() {
            return Ok(false);
        }
        let Some(facts) = self.voting_facts(&lock(&self.0.state)) else { return Ok(false) };
        unexplained.retain(|attestation| {
            let (epoch, height) = attestation_position(attestation);
            facts.is_beyond_baseline(epoch, height, Some(Epoch(0)))
        });
        let latest = |key: &SecretKey| {
            let own = unexplained
                .iter()
                .copied()
                .filter(|attestation| attestation.is_signed_by(&key.public(), genesis));
            Some((address_of(&key.public()), own.map(attestation_position).max()?))
        };
        let own: Vec<_> = self.0.keys.loaded_keys().iter().filter_map(latest).collect();

        let mut state = lock(&self.0.state);
        for (key, position) in own {
            state
                .seen_signatures
                .entry(key)
                .and_modify(|known| *known = position.max(*known))
                .or_insert(position);
        }
        // A journal created since the epoch began has not been read yet. It is checked when the next epoch
        // begins.
        let notes = files::read_notes(&self.0.folder).map(|notes| notes.binding);
        let is_known_journal = state.journal.is_some_and(|known| Ok(known.notes.binding) == notes);
        let is_outdated =
            self.voting_facts(&state).is_some_and(|facts| facts.is_outdated(state.voting_epoch));
        // Anyone can replay this member's signatures. Moving the journal aside for one that the journal
        // accounts for would let an untrusted peer take the member's vote away.
        if !is_known_journal || !is_outdated || is_mutant("gen-3-no-inquiry") {
            return Ok(false);
        }
        self.retire_outdated_journal(&mut state)?;
        Ok(state.voting_epoch.is_some())
    }

    /// Returns this node's validator keys, and whether it could vote with each of them in a future epoch.
    pub(super) fn offers(&self) -> Vec<(SecretKey, SeatOffer)> {
        let state = lock(&self.0.state);
        let facts = self.voting_facts(&state);
        let is_foreign = self.journal_names_other_genesis(&state) && !is_mutant("gen-3-offer-any-genesis");
        let is_copy =
            unconfirmed_journal_identity(&self.0.folder).is_some() && !is_mutant("gen-3-copy-offered");
        let offer = |key: &SecretKey| match &facts {
            _ if is_copy => SeatOffer::None,
            // A journal that was copied here during the epoch is checked only when the next epoch begins.
            // The committee must not count on it for the quorum of that epoch.
            _ if is_foreign => SeatOffer::None,
            Some(facts) => facts
                .usable_incarnation(address_of(&key.public()), Epoch(u64::MAX))
                .map_or(SeatOffer::None, SeatOffer::Incarnation),
            None if state.unusable_notes.is_none() && commands::has_vote_journal(&self.0.folder) => {
                SeatOffer::Unknown
            }
            None => SeatOffer::None,
        };
        self.0.keys.advertised().iter().map(|key| (key.clone(), offer(key))).collect()
    }

    /// Returns true if the node has both a member's key and a vote journal.
    pub(super) fn has_key_and_journal(&self, committee: &Committee) -> bool {
        self.0.keys.member_key(committee.record()).is_some() && commands::has_vote_journal(&self.0.folder)
    }

    /// Returns the reason why the node does not vote in the current epoch.
    pub(super) fn reason_not_voting(&self) -> Option<NoVote> {
        *lock(&self.0.no_vote)
    }

    /// Opens the member's vote journal, or returns the reason why the node may not vote with it.
    fn open_journal(
        &self,
        state: &mut SeatState,
        committee: &Committee,
        signer: Option<Signer>,
    ) -> Result<Result<OpenedSeat, NoVote>, NodeError> {
        let Some(signer) = signer else {
            // Read the journal anyway, because the node may be added to the committee later. A follower
            // tolerates a damaged journal.
            if let Ok(Ok((_, facts))) = self.read_journal(state, committee)
                && facts.current_key.is_some()
            {
                self.bind_journal_to_key(state, &facts)?;
            }
            return Ok(Err(NoVote::NoMember));
        };
        let seat = VotingIdentity::of(&committee.record().members[usize::from(signer.index().0)]);
        let epoch = committee.epoch();
        if is_mutant("gen-3-key-creates-memory") && self.0.keys.addresses()[1] == Some(seat.key) {
            files::create_journal(&self.0.folder, JournalBinding { seat, first_epoch: epoch }, None)?;
        }
        let (stored, mut facts) = match self.read_journal(state, committee)? {
            Ok(read) => read,
            Err(reason) => return Ok(Err(reason)),
        };
        // Among several other keys, the committee decides which one is the replacement.
        if facts.current_key != Some(seat.key) && facts.journal.notes.binding.is_some() {
            facts.next_key = Some(seat.key);
        }
        // Only a node that is stopping begins an epoch before its inquiry has ended.
        let inquiry_finished = if state.is_inquiring { Err(NoVote::Behind) } else { Ok(()) };
        match facts.may_sign(seat, epoch).and(inquiry_finished) {
            Ok(()) => {}
            Err(NoVote::Outdated) => {
                return self.retire_outdated_journal(state).map(|()| Err(NoVote::Outdated));
            }
            Err(NoVote::OtherKey) => {
                return self.bind_journal_to_key(state, &facts).map(|()| Err(NoVote::OtherKey));
            }
            Err(reason) => return Ok(Err(reason)),
        }

        let JournalMetadata { header: previous_header, mut notes } = facts.journal;
        let header = JournalHeader { incarnation: seat.incarnation, epoch: Some(epoch) };
        if facts.journal_key() != Some(seat.key) && notes.next_key != Some(seat.key) {
            // Record the key first: once the journal names this epoch, nothing else shows that the journal
            // predates the key's first vote.
            files::write_next_key_note(&self.0.folder, seat.key)?;
        }
        // A copy may be a backup that lacks votes, and the evidence for that may be at members that are down.
        if self.unconfirmed_copy().is_some() {
            return Ok(Err(NoVote::Copied));
        }
        // Resetting the journal within its epoch would erase votes that this member could then contradict.
        let (journal, records) = if previous_header.epoch == header.epoch {
            stored.resume(header)
        } else {
            (stored.reset(header)?, Vec::new())
        };
        if notes.binding.is_none_or(|binding| binding.seat != seat) {
            files::write_seat_note(
                &self.0.folder,
                *notes.binding.insert(JournalBinding { seat, first_epoch: epoch }),
            )?;
        }
        state.journal = Some(JournalMetadata { header, notes });
        Ok(Ok(OpenedSeat { journal, records, signer: Some(signer), previous_header: Some(previous_header) }))
    }

    fn read_journal(
        &self,
        state: &mut SeatState,
        committee: &Committee,
    ) -> Result<Result<(StoredJournal, VotingFacts), NoVote>, NodeError> {
        let genesis = committee.genesis();
        let previous = state.journal.take();
        state.unusable_notes = None;
        let notes = match files::read_notes(&self.0.folder) {
            Ok(notes) => notes,
            Err(reason) => return Ok(Err(reason)),
        };
        state.unusable_notes = Some(notes);
        let Some(mut stored) = StoredJournal::open_if_intact(&self.0.folder.join(VOTES), self.0.sync)? else {
            return Ok(Err(NoVote::Missing));
        };
        let Some(header) = stored.header() else { return Ok(Err(NoVote::Missing)) };
        // Another network's journal holds none of this network's votes, and reusing it could erase the votes
        // that the other network relies on.
        if JournalMetadata::new(header, notes).is_of_other_network(genesis) {
            return Ok(Err(NoVote::OtherNetwork));
        }
        // The genesis hash must be durable before the journal begins an epoch of this network.
        if notes.genesis != Some(genesis) {
            files::write_network_note(&self.0.folder, genesis)?;
        }
        let is_same_journal =
            previous.is_some_and(|known| known.header == header && known.notes.binding == notes.binding);
        if !is_same_journal {
            state.baseline = StartupBaseline::of(header);
        }
        state.journal = Some(JournalMetadata { header, notes });
        state.unusable_notes = None;
        self.check_identity(state, committee, &mut stored)?;
        Ok(Ok((stored, self.facts_of(state, JournalMetadata::new(header, notes)))))
    }

    /// Writes `seat.json`, the file that names a vote journal's validator key, if it is missing. A journal
    /// without this file implicitly belongs to the key in `validator.key`. The link must be made explicit
    /// before a key rotation replaces that key.
    fn bind_journal_to_key(&self, state: &mut SeatState, facts: &VotingFacts) -> Result<(), NodeError> {
        let JournalMetadata { header, mut notes } = facts.journal;
        if notes.binding.is_some() || facts.journal.is_from_legacy_rejoin() {
            return Ok(());
        }
        if let Some(next) = facts.next_key
            && header.epoch.is_none()
        {
            files::write_next_key_note(&self.0.folder, *notes.next_key.insert(next))?;
        }
        let seat =
            VotingIdentity { key: facts.current_key.unwrap_or_default(), incarnation: header.incarnation };
        let binding = *notes
            .binding
            .insert(JournalBinding { seat, first_epoch: facts.journal.earliest_usable_epoch() });
        state.journal = Some(JournalMetadata { header, notes });
        files::write_seat_note(&self.0.folder, binding)
    }

    fn retire_outdated_journal(&self, state: &mut SeatState) -> Result<(), NodeError> {
        tracing::error!(
            "THIS DATA DIRECTORY IS AN OLDER COPY: this member has signed a block that the directory \
             never contained"
        );
        state.journal = None;
        self.abandon_wait(NoVote::Outdated);
        files::move_journal_aside(&self.0.folder)
    }

    /// Collects the inputs for deciding whether the node may vote. The vote journal's metadata files are read
    /// again, because an operator command may have changed them. The journal's header is taken from `state`.
    fn voting_facts(&self, state: &SeatState) -> Option<VotingFacts> {
        let notes = files::read_notes(&self.0.folder).ok()?;
        if let Some(known) = state.journal.filter(|known| known.notes.binding == notes.binding) {
            return Some(self.facts_of(state, JournalMetadata::new(known.header, notes)));
        }
        if state.unusable_notes.is_some_and(|unusable| unusable.describe_same_journal(&notes)) {
            return None;
        }
        // A command has made a new journal since the epoch began.
        let header = JournalHeader { incarnation: notes.binding?.seat.incarnation, epoch: None };
        Some(VotingFacts {
            baseline: StartupBaseline::of(header),
            ..self.facts_of(state, JournalMetadata::new(header, notes))
        })
    }

    fn journal_names_other_genesis(&self, state: &SeatState) -> bool {
        let named = files::read_notes(&self.0.folder).ok().and_then(|notes| notes.genesis);
        named.zip(state.genesis).is_some_and(|(named, own)| named != own)
    }

    fn facts_of(&self, state: &SeatState, journal: JournalMetadata) -> VotingFacts {
        let [current_key, next_key] = self.0.keys.addresses();
        VotingFacts {
            current_key,
            next_key,
            journal,
            baseline: state.baseline,
            seen_signatures: state.seen_signatures.clone(),
        }
    }
}

fn attestation_position(certificate: &Certificate) -> AttestationPosition {
    (certificate.statement.position.epoch, certificate.statement.height)
}

fn lock<T>(shared: &Mutex<T>) -> MutexGuard<'_, T> {
    shared.lock().unwrap_or_else(PoisonError::into_inner)
}

/// A fault injection point, called before each write to key files and vote journals. The model test simulates
/// crashes here.
pub(super) fn inject_write_fault() -> Result<(), NodeError> {
    #[cfg(test)]
    model::consume_write_budget()?;
    Ok(())
}
