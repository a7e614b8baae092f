//! Asks peers which members they caught in a lie, and stores the proofs that hold.
//!
//! A lie is often seen by one member only. With this, all nodes know the liar within seconds, and the proof outlives the
//! member that found it. A peer's answer has one proof for each liar ([`crate::driver::committee::changes::readiness`]).
//! Further proofs against a known liar are ignored.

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

/// The pause between two questions to one peer.
const PAUSE: Duration = Duration::from_secs(5);
/// How many proofs are remembered, so that none is checked again after each question.
const JUDGED: usize = 4_096;

/// The task that asks peers for evidence.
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

    /// The answers of all connected peers. Each is asked only once at a time.
    async fn ask(&self) -> Vec<Caught> {
        let mut answers = JoinSet::new();
        for peer in self.network.peers() {
            let network = self.network.clone();
            answers.spawn(async move { readiness::ask(&network, peer.name).await });
        }
        answers.join_all().await.into_iter().flatten().flat_map(|told| told.caught).collect()
    }

    /// Stores the proofs that hold, and returns which ones were judged. A proof of an epoch that is unknown here is judged
    /// when this node has come that far.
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
                "ANOTHER NODE CAUGHT A MEMBER IN A LIE: `synod chain evidence` shows the proof"
            );
            if let Err(error) = self.kept.contradiction(&evidence, proves, committee, self.epochs.tip()) {
                tracing::error!(%error, ?evidence, "evidence/ cannot be written");
            }
        }
        judged
    }
}
