//! Finds out at a start whether this member's folder is an older copy (GEN-3).
//!
//! A member that was restored from a backup has forgotten promises, and could fork the chain. So before its first
//! step it asks its peers for the certificates that it has signed. Its own signature beyond everything in the folder
//! proves the loss. It then puts `votes/` aside, and follows without a vote until it rejoins.
//!
//! Anyone can replay a signature, so only those count that an intact folder always accounts for:
//!
//! - An attestation leaves only after its block is durable here. But blocks may have been cut or removed since, with
//!   `votes/` intact. After such a loss, attestations count again only once the chain has a later time.
//! - The journal names an epoch before anything is signed in it. So an attestation of a later epoch always counts.
//!
//! Votes never count: the journal trims them, and some leave before a sync.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::Duration;

use synod_consensus_core::committee::{Attested, Certificate};
use synod_types::{B256, Epoch, Height, PublicKey};
use tokio::task::JoinSet;
use tokio::time::{Instant, interval};

use super::epoch::Now;
use super::membership::ask_signed;
use super::vote_journal::put_aside;
use crate::driver::stop::Stop;
use crate::network::{Network, RequestError};

/// How long a member waits for answers at most, ...
const PATIENCE: Duration = Duration::from_secs(5);
/// ... and for the other members once a quorum has answered.
const GRACE: Duration = Duration::from_millis(200);
/// How often it looks for new peers.
const TICK: Duration = Duration::from_millis(10);

/// Everything that a folder accounts for.
#[derive(Debug, Clone)]
pub(super) struct Held {
    pub(super) genesis: B256,
    /// This node's keys.
    pub(super) keys: Vec<PublicKey>,
    /// The journal's epoch.
    pub(super) epoch: Epoch,
    /// The highest block of that epoch that the folder has, or knows of. `None` if it may have lost blocks.
    pub(super) height: Option<Height>,
}

impl Held {
    /// The statement of a certificate, if this member has signed it and the folder cannot account for that.
    fn forgotten(&self, certificate: &Certificate) -> Option<Attested> {
        let statement = certificate.statement;
        let epoch = statement.position.epoch;
        let is_beyond = epoch > self.epoch
            || (epoch == self.epoch && self.height.is_some_and(|held| statement.height > held));
        let is_own = || self.keys.iter().any(|key| certificate.is_signed_by(key, self.genesis));
        (is_beyond && is_own()).then_some(statement)
    }
}

/// The check before a member's first step.
pub(super) struct Inquiry {
    pub(super) held: Held,
    pub(super) folder: PathBuf,
    pub(super) now: Now,
    pub(super) network: Network,
    pub(super) stop: Stop,
}

impl Inquiry {
    /// Returns whether ordering may begin. Otherwise the node starts again, or stops.
    pub(super) async fn run(self) -> bool {
        let forgotten = tokio::select! {
            forgotten = tokio::time::timeout(PATIENCE, self.ask_peers()) => forgotten.ok().flatten(),
            _ = self.stop.stopped() => return false,
        };
        let Some(Attested { height, position, .. }) = forgotten else { return true };
        tracing::error!(
            %height, epoch = %position.epoch,
            "THIS FOLDER IS AN OLDER COPY: this member has signed a block that the folder never had"
        );
        match put_aside(&self.folder) {
            Ok(()) => self.stop.again(),
            Err(error) => self.stop.fail(error.to_string()),
        }
        false
    }

    /// Asks each peer as it connects, until enough members have answered.
    async fn ask_peers(&self) -> Option<Attested> {
        let current = self.now.current();
        let (committee, mut ticks) = (current.committee(), interval(TICK));
        let (mut asked, mut answered, mut answers) = (BTreeSet::new(), Vec::new(), JoinSet::new());
        let mut quorum_at = None;
        loop {
            let members = 1 + answered.iter().filter(|peer| current.members.member(**peer).is_some()).count();
            // A follower may have a single peer.
            let is_enough =
                members >= committee.quorum() || (current.config.signer().is_none() && !answered.is_empty());
            let has_waited = is_enough && quorum_at.get_or_insert_with(Instant::now).elapsed() >= GRACE;
            if members >= committee.len() || has_waited {
                return None;
            }
            for peer in
                self.network.peers().into_iter().map(|peer| peer.name).filter(|peer| asked.insert(*peer))
            {
                let network = self.network.clone();
                answers.spawn(async move { (peer, ask_signed(&network, peer).await) });
            }
            ticks.tick().await;
            while let Some(Ok((peer, answer))) = answers.try_join_next() {
                if matches!(answer, Err(RequestError::Busy | RequestError::NotConnected)) {
                    asked.remove(&peer);
                    continue;
                }
                answered.push(peer);
                if let Some(forgotten) = answer.iter().flatten().find_map(|one| self.held.forgotten(one)) {
                    return Some(forgotten);
                }
            }
        }
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use synod_consensus_core::committee::{Attestation, Committee, Signatures, Signer};
    use synod_types::{BlockHash, Position, SecretKey, Slot};

    use super::*;
    use crate::driver::committee::fixture::Four;

    fn key(member: u8) -> SecretKey {
        SecretKey::from_seed(&[member + 1; 32])
    }

    /// The signature of one member for a block, as a liar could show it.
    fn signed(member: u8, epoch: u64, height: u64) -> Certificate {
        let first = Four::new(1).committee;
        let mut record = first.record().clone();
        record.epoch = Epoch(epoch);
        let committee = Committee::new(first.genesis(), record).unwrap();
        let position = Position { epoch: Epoch(epoch), slot: Slot(height) };
        let statement = Attested { position, height: Height(height), block_hash: BlockHash::default() };
        let signer = Signer::new(&committee, key(member)).unwrap();
        let signature = Attestation::new(&committee, &signer, statement).signature;
        Certificate { statement, signatures: Signatures::new(&[(signer.index(), signature)].into()) }
    }

    fn held(height: Option<u64>) -> Held {
        let genesis = Four::new(1).committee.genesis();
        Held { genesis, keys: vec![key(1).public()], epoch: Epoch(2), height: height.map(Height) }
    }

    #[test]
    fn gen_3_an_own_signature_beyond_the_folder_proves_an_older_copy() {
        assert!(held(Some(10)).forgotten(&signed(1, 2, 11)).is_some());
        assert!(held(None).forgotten(&signed(1, 3, 11)).is_some(), "the journal would name that epoch");
    }

    #[test]
    fn gen_3_a_liar_that_replays_or_forges_signatures_silences_nobody() {
        let mut raised = signed(1, 2, 10);
        raised.statement.height = Height(11);
        let mut moved = signed(1, 1, 11);
        moved.statement.position.epoch = Epoch(3);
        for shown in [signed(1, 2, 10), signed(1, 1, 11), signed(2, 2, 11), signed(2, 3, 11), raised, moved] {
            assert_eq!(held(Some(10)).forgotten(&shown), None, "{shown:?}");
        }
        assert_eq!(
            held(None).forgotten(&signed(1, 2, 11)),
            None,
            "its blocks were lost, and not its promises"
        );
    }
}
