//! Stores evidence of members' faults in `evidence/`, one file per finding.
//!
//! A *contradiction* is a pair of statements signed by one member that no honest member would both sign.
//! Anybody who knows the committee can verify it. A *divergence* records the disagreement with the committee
//! that made this member stop, or a fork that a peer has revealed ([`super::fork_watch`]). Both are rare, and are synced
//! immediately. A Byzantine member can contradict itself endlessly, so only the first few findings per member
//! and epoch are stored.
//!
//! One short proof for each Byzantine member is also kept in memory, to be served to peers
//! ([`crate::driver::committee::changes::readiness`], [`crate::driver::committee::wire::evidence_sync`]).

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::{fs, io};

use serde::{Deserialize, Serialize};
use synod_api::types::{ContradictionView, DivergenceView, EvidenceView};
use synod_consensus_core::committee::{Attested, Committee, Evidence};
use synod_files::listing;
use synod_types::{BlockHash, Epoch, Height, Position, PublicKey, codec};

use crate::blocking::Polled;
use crate::driver::clock::Clock;

/// The maximum number of evidence files stored per member and epoch.
const OF_ONE_MEMBER: usize = 16;
/// The maximum number of evidence files that are read.
const ALL: usize = 1_024;
/// The maximum size of an evidence file, in bytes. The largest evidence is a pair of conflicting view-change
/// messages with all their certificates, encoded as hex.
const FILE_LIMIT: u64 = 24 * 1024 * 1024;

/// The maximum size of a proof of misbehaviour that is sent to peers, in bytes. The usual proof, a pair of
/// conflicting votes, is much smaller.
const SHARED_PROOF_BYTES: usize = 64 * 1024;
/// The maximum number of Byzantine members that are reported to peers.
pub(in crate::driver) const SHARED_PROOFS_LIMIT: usize = 64;

/// Proof that a member signed conflicting statements, with the epoch whose committee can verify the proof.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(in crate::driver) struct MisbehaviourProof {
    pub(in crate::driver) epoch: Epoch,
    pub(in crate::driver) evidence: Evidence,
}

/// A handle to the `evidence/` directory. Clones share the in-memory cache.
#[derive(Debug, Clone)]
pub(crate) struct EvidenceFolder {
    path: PathBuf,
    /// The shortest proof of misbehaviour for each Byzantine member's key.
    caught: Arc<Mutex<BTreeMap<PublicKey, MisbehaviourProof>>>,
}

impl EvidenceFolder {
    /// Opens the evidence store of the data directory `node`. The `evidence/` directory is created on the
    /// first write.
    pub(crate) fn of(node: &Path) -> Self {
        let folder = Self { path: node.join("evidence"), caught: Arc::default() };
        let all = folder.all().unwrap_or_else(|error| {
            tracing::warn!(%error, "evidence/ cannot be read");
            Vec::new()
        });
        for view in all {
            if let EvidenceView::Contradiction(ContradictionView { key: Some(key), epoch, evidence, .. }) =
                view
                && let Ok(evidence) = codec::decode::<Evidence, SHARED_PROOF_BYTES>(&evidence)
            {
                folder.cache_proof(key, MisbehaviourProof { epoch: Epoch(epoch), evidence });
            }
        }
        folder
    }

    fn cache_proof(&self, key: PublicKey, caught: MisbehaviourProof) {
        let length = |caught: &MisbehaviourProof| codec::encode(&caught.evidence).len();
        let mut known = self.caught.lock().unwrap_or_else(PoisonError::into_inner);
        let is_better = match known.get(&key) {
            Some(before) => length(&caught) < length(before),
            None => known.len() < SHARED_PROOFS_LIMIT && length(&caught) <= SHARED_PROOF_BYTES,
        };
        if is_better {
            known.insert(key, caught);
        }
    }

    /// Returns one proof of misbehaviour for each known Byzantine member.
    pub(in crate::driver) fn proofs(&self) -> Vec<MisbehaviourProof> {
        self.caught.lock().unwrap_or_else(PoisonError::into_inner).values().cloned().collect()
    }

    /// Returns true if this node has proof that the member with this key misbehaved.
    pub(in crate::driver) fn has_proof_against(&self, liar: &PublicKey) -> bool {
        self.caught.lock().unwrap_or_else(PoisonError::into_inner).contains_key(liar)
    }

    /// Stores proof of conflicting signatures, unless it is a duplicate or the limit for that member has been
    /// reached.
    pub(in crate::driver) fn store_contradiction(
        &self,
        evidence: &Evidence,
        proves: String,
        committee: &Committee,
        height: Height,
    ) -> io::Result<()> {
        let epoch = committee.epoch();
        let member = evidence.member;
        let of_member = format!("epoch-{epoch}-member-{member}-");
        let known = self.file_names()?.into_iter().filter(|name| name.starts_with(&of_member)).count();
        if known >= OF_ONE_MEMBER {
            return Ok(());
        }
        let record = committee.record().members.get(usize::from(member.0));
        if let Some(record) = record {
            self.cache_proof(record.key, MisbehaviourProof { epoch, evidence: evidence.clone() });
        }
        let view = EvidenceView::Contradiction(ContradictionView {
            id: evidence.id(),
            epoch: epoch.0,
            member: member.0,
            name: record.map_or_default(|member| member.name.clone()),
            key: record.map(|member| member.key),
            proves,
            height,
            seen_ms: Clock::start().wall().0,
            evidence: codec::encode(evidence).into(),
        });
        self.write(&format!("{of_member}{}.json", &evidence.id().to_string()[2..18]), &view)
    }

    /// Writes an evidence file recording that this node's block at `height` differs from the committee's, and
    /// returns the file's name. The node stops after such a divergence.
    pub(in crate::driver) fn store_divergence(
        &self,
        position: Position,
        height: Height,
        ours: String,
        theirs: String,
    ) -> io::Result<String> {
        let name = format!("divergence-{height}.json");
        let view = EvidenceView::Divergence(DivergenceView {
            position,
            height,
            ours,
            theirs,
            both_final: false,
            seen_ms: Clock::start().wall().0,
        });
        self.write(&name, &view)?;
        Ok(name)
    }

    /// Records that the committee has certified `theirs` at the height of this node's final block `ours`. Only the first
    /// such finding of an epoch is stored.
    pub(super) fn store_fork(&self, theirs: &Attested, ours: BlockHash) -> io::Result<()> {
        let view = EvidenceView::Divergence(DivergenceView {
            position: theirs.position,
            height: theirs.height,
            ours: format!("block {ours}"),
            theirs: format!("block {}", theirs.block_hash),
            both_final: true,
            seen_ms: Clock::start().wall().0,
        });
        self.write(&format!("fork-epoch-{}.json", theirs.position.epoch), &view)
    }

    /// Returns all stored evidence, sorted by file name. Unreadable files are skipped with a warning.
    pub(in crate::driver) fn all(&self) -> io::Result<Vec<EvidenceView>> {
        let mut names = self.file_names()?;
        names.sort();
        names.truncate(ALL);
        let read = |name: String| {
            let view = self.read(&name);
            view.inspect_err(|error| tracing::warn!(%name, %error, "a file in evidence/ cannot be read")).ok()
        };
        Ok(names.into_iter().filter_map(read).collect())
    }

    fn read(&self, name: &str) -> io::Result<EvidenceView> {
        let path = self.path.join(name);
        if fs::metadata(&path)?.len() > FILE_LIMIT {
            return Err(io::Error::other("the file is too long"));
        }
        Ok(serde_json::from_slice(&fs::read(path)?)?)
    }

    /// Keeps counting the evidence files in the background. An operator may remove them at any time.
    pub(in crate::driver) fn poll_count(&self) -> Polled<Option<usize>> {
        let folder = self.clone();
        Polled::start(move || folder.file_names().ok().map(|names| names.len()))
    }

    /// Returns the names of the evidence files.
    fn file_names(&self) -> io::Result<Vec<String>> {
        let entries = match listing::read_dir(&self.path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
            entries => entries?,
        };
        let name = |entry: io::Result<fs::DirEntry>| entry.ok()?.file_name().into_string().ok();
        Ok(entries.filter_map(name).filter(|name| name.ends_with(".json")).collect())
    }

    fn write(&self, name: &str, view: &EvidenceView) -> io::Result<()> {
        fs::create_dir_all(&self.path)?;
        let path = self.path.join(name);
        if path.try_exists()? {
            return Ok(());
        }
        synod_files::write::replace(&path, &serde_json::to_vec_pretty(view)?)
    }
}

/// Returns the latest divergence recorded in the data directory `node`. A divergence is a mismatch between
/// the node's block and the committee's at the same height, which makes the node stop.
pub fn divergence(node: &Path) -> Option<DivergenceView> {
    let divergences = EvidenceFolder::of(node).all().ok()?.into_iter().filter_map(|view| match view {
        EvidenceView::Divergence(view) if !view.both_final => Some(view),
        _ => None,
    });
    divergences.max_by_key(|view| view.seen_ms)
}

#[cfg(test)]
mod tests {
    use synod_consensus_core::agreement::proves;
    use synod_consensus_core::committee::{Attestation, Attested, EpochRecord, SignedStatement};
    use synod_consensus_core::views::View;
    use synod_consensus_core::views::evidence::of_votes;
    use synod_consensus_core::views::messages::{Choice, Phase, Vote};
    use synod_consensus_core::{bpcon, pbft};
    use synod_types::{B256, BlockHash, Slot};

    use super::*;
    use crate::driver::committee::fixture::Four;

    fn two_blocks(four: &Four, height: u64) -> Evidence {
        let signer = &four.signers[2];
        let statement = |byte| {
            let position = Position { epoch: Epoch(0), slot: Slot(height) };
            let block_hash = BlockHash(B256::repeat_byte(byte));
            let statement = Attested { position, height: Height(height), block_hash };
            SignedStatement::from(&Attestation::new(&four.committee, signer, statement))
        };
        Evidence { member: signer.index(), first: statement(1), second: statement(2) }
    }

    #[test]
    fn a9_stored_evidence_is_read_back_complete() {
        let four = Four::new(1);
        let folder = tempfile::tempdir().unwrap();
        let evidence_folder = EvidenceFolder::of(folder.path());
        assert_eq!(evidence_folder.all().unwrap(), []);
        let evidence = two_blocks(&four, 7);
        let proves = proves(&evidence, &four.committee).unwrap();
        assert_eq!(proves, "attested two blocks at one place");
        for _ in 0..2 {
            evidence_folder
                .store_contradiction(&evidence, proves.clone(), &four.committee, Height(6))
                .unwrap();
        }
        assert_eq!(
            evidence_folder.proofs(),
            EvidenceFolder::of(folder.path()).proofs(),
            "it is known after a restart"
        );
        assert_eq!(
            evidence_folder.proofs(),
            [MisbehaviourProof { epoch: Epoch(0), evidence: evidence.clone() }]
        );
        let all = EvidenceFolder::of(folder.path()).all().unwrap();
        let [EvidenceView::Contradiction(view)] = &all[..] else { panic!("{all:?}") };
        assert_eq!((view.member, view.name.as_str(), view.height), (2, "2", Height(6)));
        let read: Evidence = codec::decode::<_, { 1 << 20 }>(&view.evidence).unwrap();
        assert_eq!(read, evidence);
    }

    /// A node keeps the evidence from earlier epochs, whichever consensus protocol they used.
    #[test]
    fn evidence_of_each_protocol_is_recognised_described_and_kept_after_a_switch() {
        let four = Four::new(1);
        let folder = tempfile::tempdir().unwrap();
        let evidence_folder = EvidenceFolder::of(folder.path());
        let under = |epoch, ordering: &str| {
            let epoch = Epoch(epoch);
            let ordering = ordering.to_owned();
            let record = EpochRecord { epoch, ordering, ..four.committee.record().clone() };
            Committee::new(four.committee.genesis(), record).unwrap()
        };
        let first = under(0, "pbft");
        let second = under(1, "bpcon");
        let cases = [
            (two_votes(&four, &first, 1, pbft::messages::Phase::Commit), &first, &second, "sent two COMMIT"),
            (
                two_votes(&four, &second, 3, bpcon::messages::Phase::Accept),
                &second,
                &first,
                "sent two ACCEPTED",
            ),
        ];
        for (evidence, committee, other, expected_prefix) in &cases {
            let found = proves(evidence, committee).unwrap();
            assert!(found.starts_with(expected_prefix), "{found}");
            assert_eq!(proves(evidence, other), None, "it was signed in another epoch");
            evidence_folder.store_contradiction(evidence, found, committee, Height(0)).unwrap();
        }
        let mut caught = EvidenceFolder::of(folder.path()).proofs();
        caught.sort_by_key(|caught| caught.epoch);
        let stored: Vec<_> =
            caught.into_iter().map(|MisbehaviourProof { epoch, evidence }| (epoch, evidence)).collect();
        let expected = cases.map(|(evidence, committee, ..)| (committee.epoch(), evidence));
        assert_eq!(stored, expected);
    }

    fn two_votes<P: Phase>(four: &Four, committee: &Committee, member: usize, phase: P) -> Evidence {
        let vote = |digest| {
            let choice = Choice { view: View(2), slot: Slot(5), digest };
            Vote::new(committee, &four.signers[member], phase, choice)
        };
        of_votes(&vote(None), &vote(Some(B256::ZERO)))
    }

    #[test]
    fn a7_stored_evidence_is_bounded_per_member() {
        let four = Four::new(1);
        let folder = tempfile::tempdir().unwrap();
        let evidence_folder = EvidenceFolder::of(folder.path());
        for height in 1..100 {
            let evidence = two_blocks(&four, height);
            evidence_folder
                .store_contradiction(&evidence, "lied".to_owned(), &four.committee, Height(0))
                .unwrap();
        }
        let position = Position { epoch: Epoch(0), slot: Slot(9) };
        let name = evidence_folder
            .store_divergence(position, Height(9), "this".to_owned(), "that".to_owned())
            .unwrap();
        assert_eq!(name, "divergence-9.json");
        assert_eq!(evidence_folder.all().unwrap().len(), OF_ONE_MEMBER + 1);
    }

    #[test]
    fn a_damaged_evidence_file_does_not_hide_the_valid_ones() {
        let four = Four::new(1);
        let folder = tempfile::tempdir().unwrap();
        let evidence_folder = EvidenceFolder::of(folder.path());
        evidence_folder
            .store_contradiction(&two_blocks(&four, 1), "lied".to_owned(), &four.committee, Height(0))
            .unwrap();
        fs::write(folder.path().join("evidence/a.json"), b"{").unwrap();
        assert_eq!(evidence_folder.all().unwrap().len(), 1);
    }
}
