//! Measures the round-trip times to the other members and this member's disk latency, from which the leader
//! timeout is calculated (GEN-14).
//!
//! Round-trip times come from the short requests that nodes exchange anyway. Members report to each other
//! what cannot be measured remotely ([`MemberClaims`]). A Byzantine member's reports have little effect,
//! because only the fastest quorum counts. From the same list of connected members, a non-voting node chooses
//! the member that proposes for it.

use std::sync::Arc;
use std::time::Duration;

use synod_consensus_core::Input;
use synod_consensus_core::committee::{Measurements, Outcome, Reach};
use synod_network::{LinkInfo, PeerName};
use synod_types::genesis::Ordering;

use super::CommitteeWriter;
use crate::driver::committee::epoch::EpochState;
use crate::driver::committee::members::MemberClaims;
use crate::driver::committee::seat::vote_journal::SyncTimes;
use crate::driver::intake::{DemandReport, ProposerRoute};
use crate::driver::stop::StopHandle;

/// The interval at which new latency measurements are passed to the consensus protocol.
const TICK: Duration = Duration::from_millis(250);
/// The number of measurement intervals between this member's status reports to the other members.
const TICKS_BETWEEN_CLAIMS: u64 = 4;

/// The task that periodically reports network and disk latencies to the consensus protocol.
pub(in crate::driver) struct RoundTripProbe {
    pub(in crate::driver) writer: CommitteeWriter,
    pub(in crate::driver) syncs: SyncTimes,
    /// This member's minimum leader timeout, in milliseconds.
    pub(in crate::driver) timeout_ms: u64,
    pub(in crate::driver) demand: Arc<DemandReport>,
    pub(in crate::driver) route: Arc<ProposerRoute>,
    pub(in crate::driver) stop: StopHandle,
}

impl RoundTripProbe {
    pub(in crate::driver) async fn run(self) {
        let mut ticks = synod_network::ticks::interval(TICK);
        for tick in 0_u64.. {
            tokio::select! {
                _ = ticks.tick() => self.measure(tick.is_multiple_of(TICKS_BETWEEN_CLAIMS)),
                _ = self.stop.stopped() => return,
            }
        }
    }

    fn measure(&self, broadcasts_claims: bool) {
        let current = self.writer.shared_epoch.current();
        let links = self.writer.network.links();
        let members: Vec<Reach> = links.iter().filter_map(|link| member_reach(&current, link)).collect();
        let sync_ms = self.syncs.usual_ms();
        let reaches = members.len() as u64 + 1;
        if broadcasts_claims && current.config.me().is_some() {
            let has_others = links.iter().filter(|link| link.connected).count() > members.len();
            self.writer.broadcast_claims(MemberClaims {
                timeout_ms: self.timeout_ms,
                sync_ms,
                reaches,
                has_others,
            });
        }
        self.demand.set_round_trip(members.iter().map(|reach| reach.round_trip_ms).max().unwrap_or(0));
        self.route.set_delegate(choose_delegate(&current, &members));
        // A full queue loses one measurement, and the next one follows soon.
        current.ordering.try_send(Input::Done(Outcome::Measured(Measurements { sync_ms, members })));
    }
}

/// Returns the member that proposes a non-voting node's transactions under a protocol in which every member
/// proposes. All such nodes prefer the same member, so that their transactions do not collide.
fn choose_delegate(current: &EpochState, connected: &[Reach]) -> Option<PeerName> {
    let ordering = &current.committee().record().ordering;
    let all_propose =
        [Ordering::FastPaxos, Ordering::EPaxos].iter().any(|protocol| protocol.name() == ordering);
    if !all_propose || current.config.me().is_some() {
        return None;
    }
    current.members.peer(connected.iter().map(|reach| reach.member).min()?)
}

/// Returns the latency and status of the member at the other end of a link, or `None` if the peer is not a
/// connected member.
fn member_reach(current: &EpochState, link: &LinkInfo) -> Option<Reach> {
    let member = current.members.member(link.name)?;
    if !link.connected {
        return None;
    }
    let reach = Reach::new(member, link.health.recent_ms.into());
    Some(current.members.claims(link.name).map_or(reach, |claims| Reach {
        sync_ms: claims.sync_ms,
        timeout_ms: claims.timeout_ms,
        has_quorum: claims.reaches >= current.committee().quorum() as u64,
        ..reach
    }))
}
