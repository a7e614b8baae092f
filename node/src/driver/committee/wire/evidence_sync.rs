//! Polls peers for evidence against Byzantine members, and stores the valid proofs.
//!
//! Often only one member witnesses a fault. Polling spreads the proof to all nodes within seconds, so that it
//! outlives the member that found it. A peer's response has one proof per Byzantine member
//! ([`crate::driver::committee::changes::readiness`]). Further proofs against a member that is already known
//! to be Byzantine are ignored.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use synod_consensus_core::agreement::proves;
use synod_network::Network;
use synod_types::B256;
use tokio::task::JoinSet;

use crate::driver::committee::changes::readiness;
use crate::driver::committee::epoch::{EpochHistory as _, SharedEpoch, StoredEpochs};
use crate::driver::committee::proofs::evidence::{EvidenceFolder, MisbehaviourProof};
use crate::driver::stop::StopHandle;

/// The interval between evidence requests to each peer.
const PAUSE: Duration = Duration::from_secs(5);
/// The maximum number of misbehaviour proofs whose IDs are remembered. Peers return the same proofs at every
/// poll, and a remembered proof is not verified again.
const VERIFIED_IDS_LIMIT: usize = 4_096;

/// The task that polls peers for evidence of members' misbehaviour.
pub(in crate::driver) struct EvidenceSync {
    pub(in crate::driver) shared_epoch: SharedEpoch,
    pub(in crate::driver) epochs: StoredEpochs,
    pub(in crate::driver) evidence_folder: EvidenceFolder,
    pub(in crate::driver) network: Network,
    pub(in crate::driver) stop: StopHandle,
}

impl EvidenceSync {
    /// Runs until the node stops.
    pub(in crate::driver) async fn run(self) {
        let mut ticks = synod_network::ticks::interval(PAUSE);
        let this = Arc::new(self);
        let mut checked_ids = BTreeSet::new();
        loop {
            tokio::select! {
                _ = ticks.tick() => {}
                _ = this.stop.stopped() => return,
            }
            let answered = this.request_proofs().await;
            let is_news = |caught: &MisbehaviourProof| !checked_ids.contains(&caught.evidence.id());
            let news: Vec<MisbehaviourProof> = answered.into_iter().filter(is_news).collect();
            if news.is_empty() {
                continue;
            }
            let verifier = Arc::clone(&this);
            let found = tokio::task::spawn_blocking(move || verifier.verify_and_store(news)).await;
            if checked_ids.len() >= VERIFIED_IDS_LIMIT {
                checked_ids.clear();
            }
            checked_ids.extend(found.unwrap_or_default());
        }
    }

    /// Sends one request to each connected peer, and returns all proofs of misbehaviour in the responses.
    async fn request_proofs(&self) -> Vec<MisbehaviourProof> {
        let mut answers = JoinSet::new();
        for peer in self.network.peers() {
            let network = self.network.clone();
            answers.spawn(async move { readiness::request_readiness(&network, peer.name).await });
        }
        answers.join_all().await.into_iter().flatten().flat_map(|response| response.caught).collect()
    }

    /// Verifies proofs of misbehaviour, stores the valid proofs, and returns the IDs of all that were
    /// processed. A proof from an unknown epoch is deferred until this node reaches that epoch.
    fn verify_and_store(&self, news: Vec<MisbehaviourProof>) -> Vec<B256> {
        let genesis = self.shared_epoch.current().committee().genesis();
        let committees = self.epochs.committees(genesis, news.iter().map(|caught| caught.epoch));
        let mut checked_ids = Vec::new();
        for MisbehaviourProof { epoch, evidence } in news {
            let Some(committee) = committees.get(&epoch) else { continue };
            checked_ids.push(evidence.id());
            let member = committee.record().members.get(usize::from(evidence.member.0));
            if member.is_none_or(|member| self.evidence_folder.has_proof_against(&member.key)) {
                continue;
            }
            let Some(proves) = proves(&evidence, committee) else { continue };
            tracing::error!(
                member = %evidence.member, %epoch, %proves,
                "ANOTHER NODE CAUGHT A BYZANTINE MEMBER: `synod chain evidence` shows the proof"
            );
            if let Err(error) =
                self.evidence_folder.store_contradiction(&evidence, proves, committee, self.epochs.tip())
            {
                let evidence = serde_json::json!(evidence);
                tracing::error!(%error, %evidence, "evidence/ cannot be written");
            }
        }
        checked_ids
    }
}
