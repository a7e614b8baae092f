//! Checks whether the members are ready for a committee change. Each member reports the consensus protocols
//! that its release supports, whether it votes, its epoch and height, and its evidence against other members.
//!
//! A member's claims about itself are not verified, since a false claim costs only its own vote. Accusations
//! against other members are verified against the committee of their epoch. The request uses its own protocol
//! name, which the first release does not support, so a member running that release can be told apart from an
//! offline member.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use alloy_primitives::Bytes;
use serde::{Deserialize, Serialize};
use synod_consensus_core::agreement::proves;
use synod_consensus_core::committee::{MemberIndex, Stand};
use synod_types::genesis::Ordering;
use synod_types::{PublicKey, codec};
use tokio::sync::Semaphore;
use tokio::task::JoinSet;
use tokio::time::timeout;

use super::candidates::{Seats, ask_seats};
use super::outlook::{Outlook, Seen, ask_outlook};
use crate::driver::committee::epoch::{Current, Epochs, Known, Now};
use crate::driver::committee::proofs::evidence::{Caught, EvidenceFolder, TOLD};
use crate::driver::committee::reads::stand;
use crate::driver::committee::seat::OwnSeat;
use crate::network::{Demerit, Network, PeerName, RequestError, Subject};
use crate::rpc::types::{
    CandidateView, CaughtView, ErrorCode, MemberAnswer, ReadinessView, ReadyMemberView, Refusal,
};

/// The body of the request that asks a validator whether it is ready for a committee change. The request has
/// no parameters, so the body is a constant.
const QUERY: &[u8] = &[0];
/// The maximum size of a readiness response, in bytes. Each proof of misbehaviour may take 64 KiB.
pub(in crate::driver::committee) const ANSWER_LIMIT: usize = 5 * 1024 * 1024;
/// The maximum number of consensus protocols listed in a response.
const ORDERINGS: usize = 64;
/// The timeout for a validator's response to a readiness request. It must be shorter than the 10 s for which
/// the CLI waits for the combined report.
const TIMEOUT: Duration = Duration::from_secs(4);
/// The delay before retrying a request to a busy member.
const PAUSE: Duration = Duration::from_millis(100);

/// A validator's response when asked whether it is ready for a committee change: its voting status and
/// height, the consensus protocols that it supports, and its evidence of misbehaviour.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(in crate::driver) struct ReadinessResponse {
    stand: Stand,
    orderings: Vec<String>,
    /// One proof of misbehaviour for each Byzantine member that the responder knows of.
    pub(in crate::driver) caught: Vec<Caught>,
}

/// Builds this node's readiness response.
fn tell(now: &Now, epochs: &impl Known, kept: &EvidenceFolder) -> ReadinessResponse {
    let committees = Ordering::ALL.into_iter().filter(|ordering| ordering.has_committee());
    let orderings = committees.map(|ordering| ordering.name().to_owned()).collect();
    ReadinessResponse { stand: stand(now, epochs), orderings, caught: kept.caught() }
}

/// Responds to a peer's readiness request. Returns `None` if the request is malformed.
pub(in crate::driver) fn answer(
    query: &[u8],
    now: &Now,
    epochs: &impl Known,
    kept: &EvidenceFolder,
) -> Option<Bytes> {
    (query == QUERY).then(|| codec::encode(&tell(now, epochs, kept)).into())
}

/// Queries all members about their readiness for a committee change.
pub(in crate::driver) struct Readiness {
    now: Now,
    epochs: Epochs,
    kept: EvidenceFolder,
    network: Network,
    seat: OwnSeat,
    outlook: Outlook,
    /// Allows only one readiness query at a time, because each query fans out to every member.
    place: Semaphore,
}

impl Readiness {
    pub(in crate::driver) fn new(
        now: Now,
        epochs: Epochs,
        kept: EvidenceFolder,
        network: Network,
        seat: OwnSeat,
        outlook: Outlook,
    ) -> Self {
        Self { now, epochs, kept, network, seat, outlook, place: Semaphore::new(1) }
    }

    /// Queries every member, and returns the combined readiness report.
    ///
    /// # Errors
    /// Fails with `busy` while another client's query is in progress.
    pub(in crate::driver) async fn ask(&self) -> Result<ReadinessView, Refusal> {
        let _place = self.place.try_acquire().map_err(|_| {
            Refusal::new(ErrorCode::Busy, "another readiness query is already in progress")
                .hint("try again in a few seconds")
        })?;
        let current = self.now.current();
        let mut answers = JoinSet::new();
        for member in current.committee().indexes() {
            let network = self.network.clone();
            let current = Arc::clone(&current);
            let own =
                (current.config.me() == Some(member)).then(|| tell(&self.now, &self.epochs, &self.kept));
            answers.spawn(async move {
                let told = match own {
                    Some(own) => Ok(own),
                    None => match current.members.peer(member) {
                        Some(peer) => ask(&network, peer).await,
                        None => Err(MemberAnswer::NotConnected),
                    },
                };
                (member, told)
            });
        }
        let (candidates, mut outlooks) = tokio::join!(self.candidates(), self.outlooks(&current));
        let told: BTreeMap<MemberIndex, Result<ReadinessResponse, MemberAnswer>> =
            answers.join_all().await.into_iter().collect();
        // Include this node's own evidence, because a follower can also detect misbehaviour.
        let own = self.kept.caught();
        let caught = told.values().flatten().flat_map(|told| &told.caught).chain(&own);
        let caught = self.proven(caught);
        let record = current.committee().record();
        let member = |(index, told): (MemberIndex, Result<ReadinessResponse, MemberAnswer>)| {
            let member = &record.members[usize::from(index.0)];
            // A member that connects between the two requests must not appear to support no rules.
            let told = told.and_then(|told| {
                if outlooks.contains_key(&index) { Ok(told) } else { Err(MemberAnswer::NotConnected) }
            });
            let Seen { rules, followers, has_tokens } = outlooks.remove(&index).unwrap_or_default();
            let index = index.0;
            let name = member.name.clone();
            let key = member.key;
            match told {
                Ok(ReadinessResponse { stand, orderings, .. }) => ReadyMemberView {
                    index,
                    name,
                    key,
                    answer: MemberAnswer::Answered,
                    orderings,
                    votes: stand.votes && stand.epoch == record.epoch,
                    height: Some(stand.height),
                    rules,
                    followers,
                    has_tokens,
                },
                Err(answer) => ReadyMemberView {
                    index,
                    name,
                    key,
                    answer,
                    orderings: Vec::new(),
                    votes: false,
                    height: None,
                    rules,
                    followers,
                    has_tokens,
                },
            }
        };
        Ok(ReadinessView {
            epoch: record.epoch.0,
            height: self.epochs.tip(),
            members: told.into_iter().map(member).collect(),
            caught,
            without_votes: candidates.iter().filter_map(|one| one.as_ref().err().copied()).collect(),
            candidates: candidates.into_iter().flatten().collect(),
        })
    }

    /// Asks each validator which chain rules it supports and which non-voting nodes are connected to it.
    /// Validators that do not respond are omitted. A validator whose release does not support the request
    /// gets an empty report.
    async fn outlooks(&self, current: &Current) -> BTreeMap<MemberIndex, Seen> {
        let mut answers = JoinSet::new();
        for member in current.committee().indexes() {
            let network = self.network.clone();
            let peer = current.members.peer(member);
            answers.spawn(async move {
                match ask_outlook(&network, peer?).await {
                    Err(RequestError::Unsupported) => Some((member, Seen::default())),
                    seen => Some((member, seen.ok()?)),
                }
            });
        }
        let own = current.config.me().map(|me| (me, self.outlook.seen()));
        answers.join_all().await.into_iter().flatten().chain(own).collect()
    }

    /// Returns the validator keys that this node and its peers prove they hold.
    async fn candidates(&self) -> Vec<Result<CandidateView, PublicKey>> {
        let genesis = self.now.current().committee().genesis();
        let own = self.network.name();
        let mut answers = JoinSet::new();
        for peer in self.network.peers() {
            let network = self.network.clone();
            answers.spawn(async move { Some((peer.name, ask_seats(&network, peer.name).await.ok()?)) });
        }
        let mut nodes: Vec<(PeerName, Seats)> = answers.join_all().await.into_iter().flatten().collect();
        nodes.push((own, Seats::own(&self.seat, genesis, own, self.epochs.tip())));
        nodes.iter().flat_map(|(name, node)| node.proven(genesis, *name)).collect()
    }

    /// Verifies the reported evidence, and returns the members that it proves to be Byzantine.
    fn proven<'a>(&self, caught: impl Iterator<Item = &'a Caught>) -> Vec<CaughtView> {
        let caught: Vec<&Caught> = caught.collect();
        if caught.is_empty() {
            return Vec::new();
        }
        let genesis = self.now.current().committee().genesis();
        let committees = self.epochs.committees(genesis, caught.iter().map(|caught| caught.epoch));
        let mut liars = BTreeMap::<PublicKey, CaughtView>::new();
        for Caught { epoch, evidence } in caught {
            let Some(committee) = committees.get(epoch) else { continue };
            let members = &committee.record().members;
            let Some(member) = members.get(usize::from(evidence.member.0)) else { continue };
            if !liars.contains_key(&member.key)
                && let Some(proves) = proves(evidence, committee)
            {
                let view = CaughtView { name: member.name.clone(), key: member.key, epoch: epoch.0, proves };
                liars.insert(member.key, view);
            }
        }
        liars.into_values().collect()
    }
}

/// Sends a readiness request to a peer, retrying until the timeout while the peer is busy.
pub(in crate::driver) async fn ask(
    network: &Network,
    peer: PeerName,
) -> Result<ReadinessResponse, MemberAnswer> {
    let asking = async {
        loop {
            let query = Bytes::from_static(QUERY);
            match network.request_about(peer, Subject::Readiness, query).await {
                Err(RequestError::Busy) => tokio::time::sleep(PAUSE).await,
                answer => return answer,
            }
        }
    };
    let answer = timeout(TIMEOUT, asking).await.unwrap_or(Err(RequestError::TimedOut));
    let answer = answer.map_err(|error| match error {
        RequestError::Unsupported => MemberAnswer::OldRelease,
        _ => MemberAnswer::NotConnected,
    })?;
    let told = codec::decode::<ReadinessResponse, ANSWER_LIMIT>(&answer).ok();
    let is_bounded =
        |told: &ReadinessResponse| told.orderings.len() <= ORDERINGS && told.caught.len() <= TOLD;
    told.filter(is_bounded).ok_or_else(|| {
        network.demote(peer, Demerit::Invalid);
        MemberAnswer::NotConnected
    })
}
