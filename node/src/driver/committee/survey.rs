//! Measures the links to the other members and this member's disk, for the ordering's timeout (GEN-14).
//!
//! Round trips come from the short questions that nodes ask each other anyway. Members tell each other what cannot be
//! measured from outside ([`Claims`]). A liar's claims change little, because only the fastest quorum counts.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use synod_consensus_core::Input;
use synod_consensus_core::committee::{Outcome, Reach, Surroundings};

use super::epoch::Current;
use super::wire::Writer;
use crate::driver::intake::DemandReport;
use crate::driver::stop::Stop;
use crate::network::LinkInfo;

/// How often ordering gets new measurements.
const TICK: Duration = Duration::from_millis(250);
/// The other members get this one's claims at every so many ticks.
const TICKS_BETWEEN_CLAIMS: u64 = 4;

/// What a member says about itself.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Claims {
    /// The floor of its timeout, in milliseconds.
    timeout_ms: u64,
    /// How long its journal's syncs take, in milliseconds.
    sync_ms: u64,
    /// How many members it is connected to, with itself.
    pub(super) reaches: u64,
    /// Whether it is connected to a node that is no member.
    pub(super) has_others: bool,
}

/// The durations of the journal's last two syncs. Clones share them.
#[derive(Debug, Clone, Default)]
pub(in crate::driver) struct SyncTimes(Arc<Mutex<[Duration; 2]>>);

impl SyncTimes {
    pub(super) fn note(&self, took: Duration) {
        let mut last = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        *last = [last[1], took];
    }

    /// The shorter of the two, so that a single slow sync changes nothing.
    fn usual_ms(&self) -> u64 {
        let [earlier, later] = *self.0.lock().unwrap_or_else(PoisonError::into_inner);
        u64::try_from(earlier.min(later).as_millis()).unwrap_or(u64::MAX)
    }
}

/// The task that measures.
pub(super) struct Survey {
    pub(super) writer: Writer,
    pub(super) syncs: SyncTimes,
    /// The floor of this member's timeout, in milliseconds.
    pub(super) timeout_ms: u64,
    pub(super) demand: Arc<DemandReport>,
    pub(super) stop: Stop,
}

impl Survey {
    pub(super) async fn run(self) {
        let mut ticks = tokio::time::interval(TICK);
        ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        for tick in 0_u64.. {
            tokio::select! {
                _ = ticks.tick() => self.measure(tick.is_multiple_of(TICKS_BETWEEN_CLAIMS)),
                _ = self.stop.stopped() => return,
            }
        }
    }

    fn measure(&self, tells_members: bool) {
        let current = self.writer.now.current();
        let links = self.writer.network.links();
        let members: Vec<Reach> = links.iter().filter_map(|link| reach(&current, link)).collect();
        let (sync_ms, reaches) = (self.syncs.usual_ms(), members.len() as u64 + 1);
        if tells_members && current.config.me().is_some() {
            let has_others = links.iter().filter(|link| link.connected).count() > members.len();
            self.writer.claim(Claims { timeout_ms: self.timeout_ms, sync_ms, reaches, has_others });
        }
        self.demand.measured(members.iter().map(|reach| reach.round_trip_ms).max().unwrap_or(0));
        // A full queue loses one measurement, and the next one follows soon.
        let _ = current.ordering.try_send(Input::Done(Outcome::Measured(Surroundings { sync_ms, members })));
    }
}

/// The member behind a link, if it is connected.
fn reach(current: &Current, link: &LinkInfo) -> Option<Reach> {
    let member = current.members.member(link.name).filter(|_| link.connected)?;
    let reach = Reach { is_old: link.is_old, ..Reach::new(member, link.health.recent_ms.into()) };
    Some(current.members.claims(link.name).map_or(reach, |claims| Reach {
        sync_ms: claims.sync_ms,
        timeout_ms: claims.timeout_ms,
        has_quorum: claims.reaches >= current.committee().quorum() as u64,
        ..reach
    }))
}
