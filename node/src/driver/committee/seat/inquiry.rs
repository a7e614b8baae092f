//! Queries peers to detect whether this member's data directory was restored from an outdated backup (GEN-3).
//!
//! A restored member has forgotten some of its votes, and could fork the chain. After every start, the node
//! therefore runs an *inquiry*: it requests from each connecting peer the latest certificate that each member
//! has signed. The node signs nothing until enough other members have responded or a timeout has passed.
//! Later responses are checked too, as is every certificate that the protocol adopts, before the node fetches
//! its blocks. A node that knows its journal to be a copy waits without a timeout ([`super::copies`]).

use std::collections::BTreeSet;
use std::time::Duration;

use crossbeam_channel::{Receiver, Sender};
use synod_consensus_core::committee::Certificate;
use synod_network::{Network, PeerName, RequestError};
use synod_types::{Height, Position};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use super::OwnSeat;
use crate::blocking;
use crate::driver::committee::epoch::SharedEpoch;
use crate::driver::committee::proofs::fork_watch::ForkWatch;
use crate::driver::committee::queries::request_latest_signatures;
use crate::driver::stop::StopHandle;

/// The longest time that a validator delays voting at startup while it asks peers for its own latest
/// signatures. These would reveal that its data was restored from an outdated backup.
const TIMEOUT: Duration = Duration::from_secs(5);
/// During the startup check for a restored backup, the extra time to wait for the remaining validators once a
/// quorum has responded.
const GRACE: Duration = Duration::from_millis(200);
/// The interval at which the node checks for new peers to query during startup.
const TICK: Duration = Duration::from_millis(10);
/// The interval at which the node checks for new peers to query after startup.
const LATER_TICK: Duration = Duration::from_millis(100);
/// After startup, the node sleeps for this multiple of the time spent verifying a response. This limits the
/// CPU time that untrusted peers can consume.
const REST: u32 = 10;

/// A latch that opens when the startup check for a restored backup has finished.
#[derive(Clone)]
pub(in crate::driver) struct InquiryLatch(Receiver<()>);

impl InquiryLatch {
    /// Creates the latch, which opens when the returned sender is dropped.
    pub(in crate::driver) fn new() -> (Sender<()>, Self) {
        let (sender, receiver) = crossbeam_channel::bounded(0);
        (sender, Self(receiver))
    }

    /// Returns true once the check has finished.
    pub(in crate::driver) fn is_open(&self) -> bool {
        self.0.try_recv().is_err_and(|error| error.is_disconnected())
    }

    /// Blocks until the node may sign, or is stopping.
    pub(in crate::driver) fn wait(&self) {
        let _ = self.0.recv();
    }
}

/// Collects certificates from peers, and stops the node from voting if they prove that its data directory is
/// an outdated backup.
#[derive(Clone)]
pub(in crate::driver) struct BackupInquiry {
    pub(in crate::driver) seat: OwnSeat,
    pub(in crate::driver) shared_epoch: SharedEpoch,
    pub(in crate::driver) fork_watch: ForkWatch,
    pub(in crate::driver) network: Network,
    pub(in crate::driver) stop: StopHandle,
}

#[derive(Default)]
struct InquiryRequests {
    asked: BTreeSet<PeerName>,
    answered: BTreeSet<PeerName>,
    open: JoinSet<(PeerName, Result<Vec<Certificate>, RequestError>)>,
}

impl BackupInquiry {
    /// Asks each peer that connects for this validator's latest signatures, until the node stops. Once enough
    /// peers have responded or the timeout has passed, drops `waiting`, which opens the [`InquiryLatch`]
    /// and lets the node vote.
    pub(in crate::driver) async fn run(self, waiting: Sender<()>) {
        let mut queries = InquiryRequests::default();
        let mut until = Instant::now() + TIMEOUT;
        while Instant::now() < until && !self.stop.is_stopping() {
            self.ask_peers(&mut queries, TICK).await;
            until = until.min(Instant::now() + self.remaining_wait(&queries.answered));
        }
        if !self.stop.is_stopping() {
            // Other threads hold the seat's lock while they read its files.
            let seat = self.seat.clone();
            blocking::run(move || seat.end_backup_check()).await;
        }
        self.note_responses(&queries.answered);
        // The node may sign from here on. Keep querying, because a peer that connects later can still reveal
        // a restored backup.
        drop(waiting);
        while !self.stop.is_stopping() {
            let busy = self.ask_peers(&mut queries, LATER_TICK).await;
            self.note_responses(&queries.answered);
            let _ = tokio::time::timeout(busy * REST, self.stop.stopped()).await;
        }
        self.seat.0.late_members.stop_waiting();
    }

    /// Blocks a voting node until all connected members have responded to the check for a restored backup.
    /// Returns false if the node must not continue.
    pub(in crate::driver) fn wait_for_late_members(&self) -> bool {
        let has_waited = self.seat.0.late_members.wait_for(|| {
            let current = self.shared_epoch.current();
            if current.config.signer().is_some() { current.members.peers() } else { Vec::new() }
        });
        !(has_waited && self.stop.is_stopping())
    }

    fn note_responses(&self, answered: &BTreeSet<PeerName>) {
        let late_members = &self.seat.0.late_members;
        let has_quorum_responded = self.remaining_wait(answered) < TIMEOUT;
        if has_quorum_responded {
            return late_members.stop_waiting();
        }
        let members = self.shared_epoch.current().members.peers();
        late_members.note_responses(members.into_iter().filter(|peer| answered.contains(peer)));
    }

    /// Asks every connected peer again for signatures that would reveal a restored backup. Call this before
    /// restarting from a snapshot. The check looks for this node's signatures above its chain height at
    /// startup, so it would miss them once the snapshot has raised that height.
    pub(in crate::driver) async fn query_all_peers(&self) {
        let mut requests = JoinSet::new();
        for peer in self.network.peers() {
            let network = self.network.clone();
            requests.spawn(async move { request_latest_signatures(&network, peer.name).await });
        }
        while let Some(response) = requests.join_next().await {
            if let Ok(Ok(certificates)) = response {
                self.check_response(certificates).await;
            }
        }
    }

    /// Records that this node will sign the block just decided at `position`. The check for a restored backup
    /// then does not mistake that signature for a forgotten one.
    pub(in crate::driver) fn note_decided(&self, position: Position) {
        let current = self.shared_epoch.current();
        if current.config.signer().is_some() {
            let base = current.committee().record().base;
            self.seat.record_attestation(position.epoch, Height(base.0.saturating_add(position.slot.0)));
        }
    }

    /// Checks whether a certificate that consensus has accepted holds a signature that this validator has no
    /// record of making. Such a signature proves that the data directory is an outdated backup. Returns true
    /// if the node may continue.
    pub(in crate::driver) fn check_adopted_certificate(&self, certificate: &Certificate) -> bool {
        let has_own_signature =
            self.shared_epoch.current().config.me().is_some_and(|me| certificate.signatures.has(me));
        // A node that waits with a copied journal has no index in the protocol, but may have signed too.
        let needs_check = has_own_signature || self.seat.is_waiting_member();
        !needs_check || self.check_certificates(std::slice::from_ref(certificate))
    }

    /// Returns how much longer the startup check for a restored backup should wait, given the peers that have
    /// responded. Responses from a quorum of the *other* members are enough. For every certificate that this
    /// member has signed, such a quorum includes an honest member that signed it too.
    fn remaining_wait(&self, answered: &BTreeSet<PeerName>) -> Duration {
        let current = self.shared_epoch.current();
        let committee = current.committee();
        let is_member = self.seat.0.keys.public().is_some_and(|key| committee.record().find(&key).is_some());
        let members = answered.iter().filter_map(|peer| current.members.member(*peer));
        match members.filter(|member| current.config.me() != Some(*member)).count() {
            others if others + usize::from(is_member) >= committee.len() => Duration::ZERO,
            others if others >= committee.quorum() => GRACE,
            _ => TIMEOUT,
        }
    }

    /// Queries newly connected peers, and processes one response if it arrives within `tick`. Returns the
    /// processing time.
    async fn ask_peers(&self, queries: &mut InquiryRequests, tick: Duration) -> Duration {
        let InquiryRequests { asked, answered, open } = queries;
        let peers: BTreeSet<PeerName> = self.network.peers().into_iter().map(|peer| peer.name).collect();
        asked.retain(|peer| peers.contains(peer));
        answered.retain(|peer| peers.contains(peer));
        let room = peers.len().saturating_sub(open.len());
        for peer in peers.into_iter().filter(|peer| asked.insert(*peer)).take(room) {
            let network = self.network.clone();
            open.spawn(async move { (peer, request_latest_signatures(&network, peer).await) });
        }
        let (peer, answer) = tokio::select! {
            Some(Ok(answer)) = open.join_next() => answer,
            () = sleep(tick) => return Duration::ZERO,
        };
        let began = Instant::now();
        if let Ok(certificates) = answer {
            self.check_response(certificates).await;
            answered.insert(peer);
        } else {
            asked.remove(&peer);
            sleep(tick).await;
        }
        began.elapsed()
    }

    pub(in crate::driver::committee) async fn check_response(&self, certificates: Vec<Certificate>) {
        let inquiry = self.clone();
        let check = move || {
            inquiry.check_certificates(&certificates);
            let current = inquiry.shared_epoch.current();
            for certificate in &certificates {
                inquiry.fork_watch.compare(certificate, current.committee());
            }
        };
        if let Err(error) = tokio::task::spawn_blocking(check).await {
            self.stop.fail(error.to_string());
        }
    }

    /// Restarts the node as a follower if the certificates prove that its data directory is an outdated
    /// backup. Returns true if the node may continue.
    fn check_certificates(&self, certificates: &[Certificate]) -> bool {
        match self
            .seat
            .detect_outdated_journal(certificates, self.shared_epoch.current().committee().genesis())
        {
            Ok(false) => return true,
            Ok(true) => self.stop.restart(),
            Err(error) => self.stop.fail(error.to_string()),
        }
        false
    }
}
