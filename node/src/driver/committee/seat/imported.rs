//! Checks an archive's certificates for proof that the data directory was restored from an outdated backup
//! (GEN-3).
//!
//! After an import, the directory contains the blocks that the backup lacked, so peers could no longer reveal
//! that it is outdated. The import therefore first applies the same check as a starting node, with the same
//! exemptions.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use synod_consensus_core::agreement::{Agreement, Config};
use synod_consensus_core::committee::{Certificate, Committee, History, InvalidPayload, Payload, Validity};
use synod_consensus_core::{Durable, Replica};
use synod_types::address::address_of;
use synod_types::genesis::Limits;
use synod_types::{Height, PublicKey, UnixMillis};

use super::rule::{AttestationPosition, JournalMetadata, StartupBaseline, VotingFacts};
use super::vote_journal::{StoredJournal, VOTES};
use super::{attestation_position, files, is_mutant};
use crate::driver::clock::Clock;
use crate::driver::error::NodeError;
use crate::driver::storage::lost_blocks::may_lack_signed;
use crate::identity::KeyPaths;

/// The latest block that each member has signed in an archive.
#[derive(Debug, Default)]
pub(crate) struct LatestSignatures(BTreeMap<PublicKey, AttestationPosition>);

/// The end of a data directory's chain before an import.
pub(crate) struct ChainEnd {
    /// The committee responsible for the next block.
    pub(crate) committee: Committee,
    /// The greatest height for which the data directory has a block or a certificate.
    pub(crate) height: Height,
    /// The time of the last block.
    pub(crate) time: UnixMillis,
}

impl LatestSignatures {
    /// Records a certificate's signers. Certificates must be passed in ascending order, and must be verified
    /// before [`Self::retire_journal_if_outdated`] is called.
    pub(crate) fn record(&mut self, committee: &Committee, certificate: &Certificate) {
        for (index, member) in committee.indexes().zip(&committee.record().members) {
            if certificate.signatures.has(index) {
                self.0.insert(member.key, attestation_position(certificate));
            }
        }
    }

    /// Checks whether the imported archive holds a signature by this validator that its data directory does
    /// not know of. If so, the vote journal comes from an outdated backup: it is moved aside, and the result
    /// is true.
    ///
    /// # Errors
    /// Fails on an I/O error, or if a validator key cannot be read.
    pub(crate) fn retire_journal_if_outdated(
        &self,
        folder: &Path,
        end: &ChainEnd,
    ) -> Result<bool, NodeError> {
        let Ok(notes) = files::read_notes(folder) else { return Ok(false) };
        let Some(stored) = StoredJournal::open_if_intact(&folder.join(VOTES), true)? else {
            return Ok(false);
        };
        let Some(header) = stored.header() else { return Ok(false) };
        let journal = JournalMetadata::new(header, notes);
        if journal.is_of_other_network(end.committee.genesis()) {
            return Ok(false);
        }
        let mut baseline = StartupBaseline::of(header);
        if header.epoch == Some(end.committee.epoch()) && !may_lack_signed(folder, end.time, true)? {
            baseline.height = Some(end.height.max(highest_voted_height(&stored, &end.committee)?));
        }
        let mut keys = KeyPaths::of_folder(folder).validator_files()?;
        if let Some(error) = keys.unreadable.pop() {
            return Err(error.into());
        }
        let facts = |next_key| VotingFacts {
            current_key: keys.current.as_ref().map(|file| file.address),
            next_key,
            journal,
            baseline,
            seen_signatures: self.0.iter().map(|(key, position)| (address_of(key), *position)).collect(),
        };
        // The imported blocks may have made any of the other keys the member's key.
        let others = keys.pending.iter().chain(&keys.retired).map(|file| Some(file.address));
        let mut replacements = others.chain([keys.pending.first().map(|file| file.address)]);
        if !replacements.any(|next_key| facts(next_key).is_outdated(None))
            || is_mutant("gen-3-import-unjudged")
        {
            return Ok(false);
        }
        files::move_journal_aside(folder)?;
        Ok(true)
    }
}

/// Returns the greatest block height that appears in a vote journal. The journal must belong to the epoch of
/// `committee`. Its records are specific to the consensus protocol, so they are read by replaying them into a
/// temporary protocol instance that cannot sign.
pub(super) fn highest_voted_height(
    stored: &StoredJournal,
    committee: &Committee,
) -> Result<Height, NodeError> {
    let records = stored.voting_records();
    let config = Config::new(committee.clone(), None, Arc::new(AlreadyChecked), &Limits::default())?;
    let clock = Clock::start();
    let durable = Durable::proven_by(stored);
    let replica: Replica<Agreement> =
        Replica::recover(config, records, History::default(), &durable, 0, clock.now(), clock.wall());
    Ok(replica.protocol().highest_known())
}

/// A payload validator that accepts everything, because the payloads in a vote journal were validated before
/// they were written.
#[derive(Debug)]
struct AlreadyChecked;

impl Validity for AlreadyChecked {
    fn check(&self, _: &Payload) -> Result<(), InvalidPayload> {
        Ok(())
    }
}
