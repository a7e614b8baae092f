//! Keeps a member from voting with a copy of its vote journal until the copy is known to be current (GEN-3).
//!
//! A node cannot tell a moved data directory from a restored backup, which has forgotten votes. Both change the
//! [`identity`] of `votes/`, except for a restore over the existing files, which the [`Marker`] reveals. The node then
//! *waits*: it follows the chain without voting, and peers count it as absent.
//! The wait has no timeout, and ends in one of three ways:
//!
//! - A peer shows a signature that the copy does not account for. The journal is moved aside, and the member must rejoin.
//! - Enough members respond without such evidence ([`rule`]).
//! - The operator confirms that the directory was only moved.
//!
//! Only in the last two cases is the new identity recorded. A waiting member then restarts within its process, and votes.
//! [`waiting_members`] finds out which other members wait.
//!
//! The node fetches blocks while it waits, and those blocks would hide the evidence from its next start. The height that
//! the copy had at first is therefore stored until the wait ends.

pub(in crate::driver) mod identity;
pub(in crate::driver::committee) mod rule;
pub(in crate::driver) mod waiting_members;

use std::sync::atomic::Ordering;

use synod_api::types::NoVote;
use synod_consensus_core::Journal;
use synod_consensus_core::committee::Committee;
use synod_types::address::address_of;
use synod_types::committee::Member;
use synod_types::{Epoch, Height, PublicKey, SecretKey};
use tokio::sync::watch;

use self::identity::{CopyBaseline, DirectoryIdentity, IdentityNote, confirm_journal_identity};
use self::rule::Witnesses;
use super::imported::highest_voted_height;
use super::marker::Marker;
use super::vote_journal::{StoredJournal, VOTES};
use super::{OwnSeat, SeatState, is_mutant, lock};
use crate::driver::error::NodeError;
use crate::driver::storage::disk::failed;

/// A vote journal that is a copy, and is not known to be current.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(in crate::driver) struct UnconfirmedCopy {
    pub(in crate::driver) identity: DirectoryIdentity,
    /// The other members that do not count as witnesses yet, each with the reason.
    pub(in crate::driver) missing_members: Vec<String>,
    /// The epoch that the node is in.
    epoch: Epoch,
    /// The highest block that the copy had stored or voted on when its wait began.
    pub(in crate::driver::committee) baseline: Height,
}

impl OwnSeat {
    /// Returns the copy for which this node waits, if any. Does not use the disk.
    pub(in crate::driver) fn unconfirmed_copy(&self) -> Option<UnconfirmedCopy> {
        self.0.copy.borrow().clone()
    }

    /// Returns a receiver of the changes of [`Self::unconfirmed_copy`].
    pub(in crate::driver::committee) fn watch_unconfirmed_copy(
        &self,
    ) -> watch::Receiver<Option<UnconfirmedCopy>> {
        self.0.copy.subscribe()
    }

    /// Returns true if only the wait keeps this member from voting. Does not use the disk.
    pub(in crate::driver) fn is_waiting_member(&self) -> bool {
        self.reason_not_voting() == Some(NoVote::Copied)
    }

    /// Returns true if several of the last starts have found a new identity.
    pub(in crate::driver) fn has_unstable_identity(&self) -> bool {
        self.0.has_unstable_identity.load(Ordering::Relaxed)
    }

    /// Begins or continues the wait if the identity or the marker of `votes/` shows a copy, and otherwise gives the journal a
    /// valid marker. Call this when the epoch of `committee` begins, after the journal has been read.
    pub(super) fn check_identity(
        &self,
        state: &mut SeatState,
        committee: &Committee,
        stored: &mut StoredJournal,
    ) -> Result<(), NodeError> {
        let folder = &self.0.folder;
        let identity = DirectoryIdentity::of_journal(folder)?;
        let stored_note = IdentityNote::read(folder);
        let mut note = stored_note.clone().unwrap_or_else(|| IdentityNote::of_first_start(&identity));
        if !std::mem::replace(&mut state.has_counted_start, true) {
            note.count_start(&identity);
        }
        self.0.has_unstable_identity.store(note.is_unstable(), Ordering::Relaxed);

        let last_frame = stored.durable_through();
        let votes = folder.join(VOTES);
        let mut markers = Marker::list(&votes).map_err(failed(&votes))?;
        let has_lost_marker = note.has_marker && markers.is_empty() && !is_mutant("gen-3-marker-optional");
        let is_restored = has_lost_marker || markers.iter().any(|marker| marker.shows_restore(last_frame));
        if is_restored && !is_mutant("gen-3-marker-ignored") {
            note.revoke_confirmation();
        }
        if is_restored && is_mutant("gen-3-marker-repaired-first") {
            Marker::replace_all(&votes, last_frame)?;
        }

        // The only member of a committee has nobody to wait for.
        let no_witnesses = Witnesses::default();
        if self.may_end_wait(state, committee, &no_witnesses) || is_mutant("gen-3-copy-votes-at-once") {
            note.confirm(&identity);
        }
        let is_copy = !note.confirms(&identity);
        let journal_epoch = stored.header().and_then(|header| header.epoch);
        if is_copy && journal_epoch == Some(committee.epoch()) {
            let baseline = match note.baseline {
                // A journal with further frames has been used since, by a release that does not check the identity.
                Some(earlier)
                    if earlier.last_frame == last_frame.0 && !is_mutant("gen-3-copy-baseline-follows") =>
                {
                    earlier
                }
                _ => CopyBaseline {
                    last_frame: last_frame.0,
                    height: state.stored_height.max(highest_voted_height(stored, committee)?),
                },
            };
            note.baseline = Some(baseline);
            state.baseline.height = Some(baseline.height);
        }
        if is_mutant("gen-3-copy-recorded-early") {
            note.confirm(&identity);
        }
        if stored_note.as_ref() != Some(&note) {
            note.write(folder)?;
        }

        // The markers may be the only trace of a restore. If they were replaced before the note is durable, a crash
        // would let the member vote with the restored journal. A second restore overwrites that note, so they also stay
        // until the wait ends.
        stored.marker = match markers.pop() {
            _ if is_restored && is_copy && !is_mutant("gen-3-marker-repaired-while-waiting") => None,
            Some(marker) if markers.is_empty() && !is_restored => Some(marker),
            _ => Some(Marker::replace_all(&votes, last_frame)?),
        };
        if stored.marker.is_some() && !note.has_marker {
            note.has_marker = true;
            note.write(folder)?;
        }

        let baseline = note.baseline.map_or_default(|baseline| baseline.height);
        let missing_members = no_witnesses.missing_members(committee, self.own_key_in(committee));
        let copy = UnconfirmedCopy { identity, missing_members, epoch: committee.epoch(), baseline };
        self.0.copy.send_replace(is_copy.then_some(copy));
        Ok(())
    }

    /// Ends the wait if the `witnesses` suffice, or if the operator has confirmed or removed the copy. Returns true if
    /// the node must restart in order to vote.
    ///
    /// # Errors
    /// Fails if the new identity cannot be recorded.
    pub(in crate::driver::committee) fn end_wait_if_due(
        &self,
        committee: &Committee,
        witnesses: &Witnesses,
    ) -> Result<bool, NodeError> {
        let folder = &self.0.folder;
        let state = lock(&self.0.state);
        let Some(copy) = self.unconfirmed_copy().filter(|copy| copy.epoch == committee.epoch()) else {
            return Ok(false);
        };
        if DirectoryIdentity::of_journal(folder).ok().as_ref() != Some(&copy.identity) {
            self.abandon_wait(NoVote::Missing);
            return Ok(false);
        }
        if self.may_end_wait(&state, committee, witnesses) {
            tracing::info!("no member has evidence that the copied vote journal is outdated");
            confirm_journal_identity(folder, &copy.identity)?;
        }
        // A note that has disappeared confirms nothing: the operator may be deleting `votes/`.
        if !IdentityNote::read(folder).is_some_and(|note| note.confirms(&copy.identity)) {
            let missing_members = witnesses.missing_members(committee, self.own_key_in(committee));
            self.0.copy.send_replace(Some(UnconfirmedCopy { missing_members, ..copy }));
            return Ok(false);
        }
        if self.is_waiting_member() {
            return Ok(true);
        }
        self.0.copy.send_replace(None);
        Ok(false)
    }

    /// Ends the wait for a journal that is gone, and replaces the reason why the member does not vote.
    pub(super) fn abandon_wait(&self, reason: NoVote) {
        self.0.copy.send_replace(None);
        if self.is_waiting_member() {
            *lock(&self.0.no_vote) = Some(reason);
        }
    }

    fn may_end_wait(&self, state: &SeatState, committee: &Committee, witnesses: &Witnesses) -> bool {
        let Some(journal) = state.journal else { return false };
        // The members of an earlier epoch may know nothing about the epoch in which the journal has voted.
        if journal.header.epoch.is_some_and(|epoch| epoch > committee.epoch()) {
            return false;
        }
        // Evidence is sought only for the loaded keys, so a missing key would make any copy look current.
        let facts = self.facts_of(state, journal);
        let own_key = self.own_key_in(committee);
        let owns_journal =
            |member: &Member| facts.usable_incarnation(address_of(&member.key), Epoch(u64::MAX)).is_some();
        if own_key.is_none()
            && committee.record().members.iter().any(owns_journal)
            && !is_mutant("gen-3-copy-without-key")
        {
            return false;
        }
        witnesses.suffice(committee, own_key)
    }

    fn own_key_in(&self, committee: &Committee) -> Option<PublicKey> {
        let keys = self.0.keys.loaded_keys();
        keys.iter().map(SecretKey::public).find(|key| committee.record().find(key).is_some())
    }
}
