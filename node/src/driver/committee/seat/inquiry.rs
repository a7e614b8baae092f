//! Asks peers whether this member's folder is an older copy (GEN-3).
//!
//! A member that was restored from a backup has forgotten promises, and could fork the chain. So from each start on, a node
//! asks every peer that connects for the certificates that the members have signed last. It signs nothing until enough
//! other members have answered, or their time is up. Later answers are judged, too.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use crossbeam_channel::{Receiver, Sender};
use synod_consensus_core::committee::Certificate;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use super::OwnSeat;
use crate::driver::chain::Chain;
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

/// The task that asks.
pub(in crate::driver) struct Inquiry {
    pub(in crate::driver) seat: OwnSeat,
    pub(in crate::driver) chain: Arc<Chain>,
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
        let (mut questions, mut until) = (Questions::default(), Instant::now() + PATIENCE);
        while Instant::now() < until && !self.stop.is_stopping() {
            self.ask_peers(&mut questions, TICK).await;
            until = until.min(Instant::now() + self.patience(&questions.answered));
        }
        if !self.stop.is_stopping() {
            self.seat.end_inquiry();
        }
        drop(waiting);
        while !self.stop.is_stopping() {
            let busy = self.ask_peers(&mut questions, LATER_TICK).await;
            let _ = tokio::time::timeout(busy * REST, self.stop.stopped()).await;
        }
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
            Ok(certificates) => self.judge(certificates).await,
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

    async fn judge(&self, certificates: Vec<Certificate>) {
        let (seat, genesis) = (self.seat.clone(), self.now.current().committee().genesis());
        let tip = self.chain.reader().head().height();
        match tokio::task::spawn_blocking(move || seat.hear(&certificates, genesis, tip)).await {
            Ok(Ok(false)) => {}
            Ok(Ok(true)) => self.stop.again(),
            Ok(Err(error)) => self.stop.fail(error.to_string()),
            Err(error) => self.stop.fail(error.to_string()),
        }
    }
}
