//! Asks peers whether this member's folder is an older copy (GEN-3).
//!
//! A member that was restored from a backup has forgotten promises, and could fork the chain. So from each start on, a node
//! asks every peer that connects for the certificates that the members have signed last. It signs nothing until enough
//! other members have answered, or their time is up. Later responses are judged, too, and so is every certificate that
//! the ordering adopts, before the node fetches its blocks.

use std::collections::BTreeSet;
use std::time::Duration;

use crossbeam_channel::{Receiver, Sender};
use synod_consensus_core::committee::Certificate;
use synod_types::{Height, Position};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use super::OwnSeat;
use crate::driver::committee::epoch::Now;
use crate::driver::committee::questions::ask_signed;
use crate::driver::stop::Stop;
use crate::network::{Network, PeerName, RequestError};

/// How long a member waits for answers at most, ...
const PATIENCE: Duration = Duration::from_secs(5);
/// ... and for the other members once enough have answered.
const GRACE: Duration = Duration::from_millis(200);
/// How often it looks for new peers meanwhile, ...
const TICK: Duration = Duration::from_millis(10);
/// ... and afterwards.
const LATER_TICK: Duration = Duration::from_millis(100);
/// Strangers can send many signatures to check. After the start, the node rests this many times as long as a check took.
const REST: u32 = 10;

/// The end of the wait for answers.
#[derive(Clone)]
pub(in crate::driver) struct Inquired(Receiver<()>);

impl Inquired {
    /// The wait ends when the sender is dropped.
    pub(in crate::driver) fn new() -> (Sender<()>, Self) {
        let (sender, receiver) = crossbeam_channel::bounded(0);
        (sender, Self(receiver))
    }

    /// Blocks until the node may sign, or is stopping.
    pub(in crate::driver) fn wait(&self) {
        let _ = self.0.recv();
    }
}

/// Collects certificates, and stops the node's voting when one proves a restored copy.
#[derive(Clone)]
pub(in crate::driver) struct Inquiry {
    pub(in crate::driver) seat: OwnSeat,
    pub(in crate::driver) now: Now,
    pub(in crate::driver) network: Network,
    pub(in crate::driver) stop: Stop,
}

#[derive(Default)]
struct Questions {
    asked: BTreeSet<PeerName>,
    answered: BTreeSet<PeerName>,
    open: JoinSet<(PeerName, Result<Vec<Certificate>, RequestError>)>,
}

impl Inquiry {
    /// Runs until the node stops. `waiting` is the sender of [`Inquired`].
    pub(in crate::driver) async fn run(self, waiting: Sender<()>) {
        let mut questions = Questions::default();
        let mut until = Instant::now() + PATIENCE;
        while Instant::now() < until && !self.stop.is_stopping() {
            self.ask_peers(&mut questions, TICK).await;
            until = until.min(Instant::now() + self.patience(&questions.answered));
        }
        if !self.stop.is_stopping() {
            self.seat.end_inquiry();
        }
        self.note_responses(&questions.answered);
        drop(waiting);
        while !self.stop.is_stopping() {
            let busy = self.ask_peers(&mut questions, LATER_TICK).await;
            self.note_responses(&questions.answered);
            let _ = tokio::time::timeout(busy * REST, self.stop.stopped()).await;
        }
        self.seat.0.late_members.release();
    }

    /// Blocks a voting node while a member that has connected late has not responded. Returns whether the node may continue.
    pub(in crate::driver) fn wait_for_late_members(&self) -> bool {
        let has_waited = self.seat.0.late_members.wait_for(|| {
            let current = self.now.current();
            if current.config.signer().is_some() { current.members.peers() } else { Vec::new() }
        });
        !(has_waited && self.stop.is_stopping())
    }

    fn note_responses(&self, answered: &BTreeSet<PeerName>) {
        let late_members = &self.seat.0.late_members;
        let has_quorum_responded = self.patience(answered) < PATIENCE;
        if has_quorum_responded {
            return late_members.release();
        }
        let members = self.now.current().members.peers();
        late_members.note_responses(members.into_iter().filter(|peer| answered.contains(peer)));
    }

    /// Queries every connected peer once more. A node does this before it restarts from a snapshot, because the restart
    /// raises the height that signatures are compared with.
    pub(in crate::driver) async fn query_all_peers(&self) {
        let mut requests = JoinSet::new();
        for peer in self.network.peers() {
            let network = self.network.clone();
            requests.spawn(async move { ask_signed(&network, peer.name).await });
        }
        while let Some(response) = requests.join_next().await {
            if let Ok(Ok(certificates)) = response {
                self.judge_response(certificates).await;
            }
        }
    }

    /// Records a block that the ordering has decided. A voting member attests it once it is durable.
    pub(in crate::driver) fn note_decided(&self, position: Position) {
        let current = self.now.current();
        if current.config.signer().is_some() {
            let base = current.committee().record().base;
            self.seat.will_attest(position.epoch, Height(base.0.saturating_add(position.slot.0)));
        }
    }

    /// Judges a certificate that the ordering has verified. Returns whether the node may continue.
    pub(in crate::driver) fn judge_adopted(&self, certificate: &Certificate) -> bool {
        let has_own_signature =
            self.now.current().config.me().is_some_and(|me| certificate.signatures.has(me));
        !has_own_signature || self.judge(std::slice::from_ref(certificate))
    }

    /// How long further answers are worth waiting for. A quorum of the *other* members includes an honest signer of each
    /// certificate that this member has signed.
    fn patience(&self, answered: &BTreeSet<PeerName>) -> Duration {
        let current = self.now.current();
        let committee = current.committee();
        let is_member = self.seat.0.keys.public().is_some_and(|key| committee.record().find(&key).is_some());
        let members = answered.iter().filter_map(|peer| current.members.member(*peer));
        match members.filter(|member| current.config.me() != Some(*member)).count() {
            others if others + usize::from(is_member) >= committee.len() => Duration::ZERO,
            others if others >= committee.quorum() => GRACE,
            _ => PATIENCE,
        }
    }

    /// Asks the peers that have connected, and judges an answer that arrives within `tick`. Returns how long that took.
    async fn ask_peers(&self, questions: &mut Questions, tick: Duration) -> Duration {
        let Questions { asked, answered, open } = questions;
        let peers: BTreeSet<PeerName> = self.network.peers().into_iter().map(|peer| peer.name).collect();
        asked.retain(|peer| peers.contains(peer));
        answered.retain(|peer| peers.contains(peer));
        let room = peers.len().saturating_sub(open.len());
        for peer in peers.into_iter().filter(|peer| asked.insert(*peer)).take(room) {
            let network = self.network.clone();
            open.spawn(async move { (peer, ask_signed(&network, peer).await) });
        }
        let (peer, answer) = tokio::select! {
            Some(Ok(answer)) = open.join_next() => answer,
            () = sleep(tick) => return Duration::ZERO,
        };
        let began = Instant::now();
        match answer {
            Ok(certificates) => self.judge_response(certificates).await,
            Err(RequestError::Unsupported) => {}
            Err(_) => {
                asked.remove(&peer);
                sleep(tick).await;
                return began.elapsed();
            }
        }
        answered.insert(peer);
        began.elapsed()
    }

    async fn judge_response(&self, certificates: Vec<Certificate>) {
        let inquiry = self.clone();
        if let Err(error) = tokio::task::spawn_blocking(move || inquiry.judge(&certificates)).await {
            self.stop.fail(error.to_string());
        }
    }

    /// Restarts the node as a follower if the certificates prove a restored copy. Returns whether the node may continue.
    fn judge(&self, certificates: &[Certificate]) -> bool {
        match self.seat.hear(certificates, self.now.current().committee().genesis()) {
            Ok(false) => return true,
            Ok(true) => self.stop.again(),
            Err(error) => self.stop.fail(error.to_string()),
        }
        false
    }
}
