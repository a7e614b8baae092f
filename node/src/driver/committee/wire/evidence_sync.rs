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
use synod_types::B256;
use tokio::task::JoinSet;
use tokio::time::MissedTickBehavior;

use crate::driver::committee::changes::readiness;
use crate::driver::committee::epoch::{Epochs, Known as _, Now};
use crate::driver::committee::proofs::evidence::{Caught, EvidenceFolder};
use crate::driver::stop::Stop;
use crate::network::Network;

/// The interval between evidence requests to each peer.
const PAUSE: Duration = Duration::from_secs(5);
/// The maximum number of misbehaviour proofs whose IDs are remembered. Peers return the same proofs at every
/// poll, and a remembered proof is not verified again.
const JUDGED: usize = 4_096;

/// The task that polls peers for evidence of members' misbehaviour.
pub(in crate::driver) struct EvidenceSync {
    pub(in crate::driver) now: Now,
    pub(in crate::driver) epochs: Epochs,
    pub(in crate::driver) kept: EvidenceFolder,
    pub(in crate::driver) network: Network,
    pub(in crate::driver) stop: Stop,
}

impl EvidenceSync {
    /// Runs until the node stops.
    pub(in crate::driver) async fn run(self) {
        let mut ticks = tokio::time::interval(PAUSE);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let this = Arc::new(self);
        let mut judged = BTreeSet::new();
        loop {
            tokio::select! {
                _ = ticks.tick() => {}
                _ = this.stop.stopped() => return,
            }
            let answered = this.ask().await;
            let is_news = |caught: &Caught| !judged.contains(&caught.evidence.id());
            let news: Vec<Caught> = answered.into_iter().filter(is_news).collect();
            if news.is_empty() {
                continue;
            }
            let judge = Arc::clone(&this);
            let found = tokio::task::spawn_blocking(move || judge.take(news)).await;
            if judged.len() >= JUDGED {
                judged.clear();
            }
            judged.extend(found.unwrap_or_default());
        }
    }

    /// Sends one request to each connected peer, and returns all proofs of misbehaviour in the responses.
    async fn ask(&self) -> Vec<Caught> {
        let mut answers = JoinSet::new();
        for peer in self.network.peers() {
            let network = self.network.clone();
            answers.spawn(async move { readiness::ask(&network, peer.name).await });
        }
        answers.join_all().await.into_iter().flatten().flat_map(|told| told.caught).collect()
    }

    /// Verifies proofs of misbehaviour, stores the valid proofs, and returns the IDs of all that were
    /// processed. A proof from an unknown epoch is deferred until this node reaches that epoch.
    fn take(&self, news: Vec<Caught>) -> Vec<B256> {
        let genesis = self.now.current().committee().genesis();
        let committees = self.epochs.committees(genesis, news.iter().map(|caught| caught.epoch));
        let mut judged = Vec::new();
        for Caught { epoch, evidence } in news {
            let Some(committee) = committees.get(&epoch) else { continue };
            judged.push(evidence.id());
            let member = committee.record().members.get(usize::from(evidence.member.0));
            if member.is_none_or(|member| self.kept.knows(&member.key)) {
                continue;
            }
            let Some(proves) = proves(&evidence, committee) else { continue };
            tracing::error!(
                member = %evidence.member, %epoch, %proves,
                "ANOTHER NODE CAUGHT A BYZANTINE MEMBER: `synod chain evidence` shows the proof"
            );
            if let Err(error) = self.kept.contradiction(&evidence, proves, committee, self.epochs.tip()) {
                let evidence = serde_json::json!(evidence);
                tracing::error!(%error, %evidence, "evidence/ cannot be written");
            }
        }
        judged
    }
}
