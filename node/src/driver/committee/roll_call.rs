//! Finds out which other members are able to vote right now, for `/ready/to-stop`.
//!
//! An open connection proves nothing, because a host can vanish without closing its sockets. A member
//! therefore counts only if it responds to a request that was sent after the caller arrived. The requests are
//! those of linearisable reads and committee changes.
//!
//! Probes need no token. Concurrent callers therefore share a round of requests, and rounds are rate-limited.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use synod_consensus_core::committee::MemberIndex;
use synod_network::{Network, Subject};
use synod_types::{Epoch, Height};
use tokio::sync::Mutex;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use super::changes::candidates::ask_seats;
use super::epoch::EpochState;
use super::reads::{decode_status, status_request};

/// The time within which a member must respond. A caller may wait for two rounds, which must fit into the
/// 2.5 s for which `synod node --probe` waits.
const TIMEOUT: Duration = Duration::from_secs(1);
/// The minimum interval between two rounds, and before a failed request is repeated.
const INTERVAL: Duration = Duration::from_millis(250);

/// The state of a connected member, according to its response.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::driver) enum Presence {
    /// The member votes in this node's epoch, and has executed the chain up to this height.
    Voting(Height),
    /// The member does not vote in this node's epoch.
    NotVoting,
    /// The member did not respond in time.
    Silent,
}

/// The states of the other members that have proved their membership on an open connection.
pub(in crate::driver) type Presences = BTreeMap<MemberIndex, Presence>;

/// Queries the other members, one round at a time.
#[derive(Default)]
pub(in crate::driver) struct RollCall(Mutex<Option<RollCallRound>>);

struct RollCallRound {
    began: Instant,
    epoch: Epoch,
    /// The round's result, or `None` if its caller left before the end.
    presences: Option<Presences>,
}

impl RollCall {
    /// Returns the members' states at some moment after this call began.
    pub(in crate::driver) async fn run(&self, network: &Network, current: &Arc<EpochState>) -> Presences {
        self.run_or_join_round(current.epoch(), query_all(network, current)).await
    }

    /// Runs `query`, unless another caller's round begins after this call and can be used instead.
    async fn run_or_join_round(&self, epoch: Epoch, query: impl Future<Output = Presences>) -> Presences {
        let arrived = Instant::now();
        let mut last = self.0.lock().await;
        if let Some(round) = &*last {
            match &round.presences {
                Some(presences) if round.began > arrived && round.epoch == epoch => return presences.clone(),
                _ => sleep_until(round.began + INTERVAL).await,
            }
        }
        let round = last.insert(RollCallRound { began: Instant::now(), epoch, presences: None });
        round.presences.insert(query.await).clone()
    }
}

async fn query_all(network: &Network, current: &Arc<EpochState>) -> Presences {
    let mut responses = JoinSet::new();
    for member in current.committee().indexes().filter(|member| current.members.peer(*member).is_some()) {
        let network = network.clone();
        let current = Arc::clone(current);
        responses.spawn(async move {
            let retrying = async {
                loop {
                    match query(&network, &current, member).await {
                        Some(presence) => return presence,
                        None => sleep(INTERVAL).await,
                    }
                }
            };
            (member, timeout(TIMEOUT, retrying).await.unwrap_or(Presence::Silent))
        });
    }
    let mut presences = Presences::new();
    while let Some(response) = responses.join_next().await {
        presences.extend(response.ok());
    }
    presences
}

async fn query(network: &Network, current: &EpochState, member: MemberIndex) -> Option<Presence> {
    let peer = current.members.peer(member)?;
    let status = network.query_unshared(peer, Subject::Sync, status_request());
    let (status, seats) = tokio::join!(status, ask_seats(network, peer));
    let stand = decode_status(network, peer, &status.ok()?)?;
    if !stand.votes || stand.epoch != current.epoch() {
        return Some(Presence::NotVoting);
    }
    // The height in `stand` includes certified blocks that a syncing member has not fetched yet.
    Some(Presence::Voting(seats.ok()?.height()))
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;

    #[tokio::test]
    async fn callers_share_only_a_round_that_began_after_they_arrived() {
        let roll_call = RollCall::default();
        let rounds = Cell::new(0);
        let call = || {
            roll_call.run_or_join_round(Epoch(0), async {
                rounds.set(rounds.get() + 1);
                tokio::task::yield_now().await;
                Presences::from([(MemberIndex(1), Presence::Voting(Height(rounds.get())))])
            })
        };
        let start = Instant::now();
        let (first, second, third) = tokio::join!(call(), call(), call());
        assert_ne!(first, second);
        assert_eq!(second, third);
        assert!(start.elapsed() >= INTERVAL);
    }
}
