//! Checks whether the members are ready for a committee change. Each member reports the consensus protocols
//! that its release supports, whether it votes, its epoch and height, and its evidence against other members.
//!
//! A member's claims about itself are not verified, since a false claim costs only its own vote. Accusations
//! against other members are verified against the committee of their epoch.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use alloy_primitives::Bytes;
use serde::{Deserialize, Serialize};
use synod_api::types::{
    ApiError, CandidateView, CaughtView, ErrorCode, MemberAnswer, ReadinessView, ReadyMemberView,
};
use synod_consensus_core::agreement::proves;
use synod_consensus_core::committee::{MemberIndex, Stand};
use synod_network::{Demerit, Network, PeerName, RequestError, Subject};
use synod_types::genesis::Ordering;
use synod_types::{PublicKey, codec};
use tokio::sync::Semaphore;
use tokio::task::JoinSet;
use tokio::time::timeout;

use super::candidates::{CandidateSeats, ask_seats};
use super::capabilities::{CapabilityReport, CapabilityReporter, request_capabilities};
use crate::blocking::ThreadLimit;
use crate::driver::committee::epoch::{EpochHistory, EpochState, SharedEpoch, StoredEpochs};
use crate::driver::committee::proofs::evidence::{EvidenceFolder, MisbehaviourProof, SHARED_PROOFS_LIMIT};
use crate::driver::committee::reads::own_status;
use crate::driver::committee::seat::OwnSeat;

/// The body of the request that asks a validator whether it is ready for a committee change. The request has
/// no parameters, so the body is a constant.
pub(in crate::driver::committee) const QUERY: &[u8] = &[0];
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
    pub(in crate::driver) caught: Vec<MisbehaviourProof>,
}

/// Builds this node's readiness response.
fn own_readiness(
    shared_epoch: &SharedEpoch,
    epochs: &impl EpochHistory,
    evidence_folder: &EvidenceFolder,
) -> ReadinessResponse {
    let committees = Ordering::ALL.into_iter().filter(|ordering| ordering.has_committee());
    let orderings = committees.map(|ordering| ordering.name().to_owned()).collect();
    ReadinessResponse { stand: own_status(shared_epoch, epochs), orderings, caught: evidence_folder.proofs() }
}

/// Responds to a peer's readiness request. Returns `None` if the request is malformed.
pub(in crate::driver) fn answer(
    query: &[u8],
    shared_epoch: &SharedEpoch,
    epochs: &impl EpochHistory,
    evidence_folder: &EvidenceFolder,
) -> Option<Bytes> {
    (query == QUERY).then(|| codec::encode(&own_readiness(shared_epoch, epochs, evidence_folder)).into())
}

/// Queries all members about their readiness for a committee change.
pub(in crate::driver) struct ReadinessSurvey {
    shared_epoch: SharedEpoch,
    epochs: StoredEpochs,
    evidence_folder: EvidenceFolder,
    network: Network,
    seat: OwnSeat,
    capabilities: CapabilityReporter,
    /// Allows only one readiness query at a time, because each query fans out to every member.
    query_permit: Semaphore,
    disk_reader: ThreadLimit,
}

impl ReadinessSurvey {
    pub(in crate::driver) fn new(
        shared_epoch: SharedEpoch,
        epochs: StoredEpochs,
        evidence_folder: EvidenceFolder,
        network: Network,
        seat: OwnSeat,
        capabilities: CapabilityReporter,
    ) -> Self {
        Self {
            shared_epoch,
            epochs,
            evidence_folder,
            network,
            seat,
            capabilities,
            query_permit: Semaphore::new(1),
            disk_reader: ThreadLimit::new(1),
        }
    }

    /// Queries every member, and returns the combined readiness report.
    ///
    /// # Errors
    /// Fails with `busy` while another client's query is in progress.
    pub(in crate::driver) async fn query_members(&self) -> Result<ReadinessView, ApiError> {
        let _place = self.query_permit.try_acquire().map_err(|_| {
            ApiError::new(ErrorCode::Busy, "another readiness query is already in progress")
                .hint("try again in a few seconds")
        })?;
        let current = self.shared_epoch.current();
        let mut answers = JoinSet::new();
        for member in current.committee().indexes() {
            let network = self.network.clone();
            let current = Arc::clone(&current);
            let own = (current.config.me() == Some(member) && !self.is_stalled())
                .then(|| own_readiness(&self.shared_epoch, &self.epochs, &self.evidence_folder));
            answers.spawn(async move {
                let response = match own {
                    Some(own) => Some(own),
                    None => match current.members.peer(member) {
                        Some(peer) => request_readiness(&network, peer).await,
                        None => None,
                    },
                };
                (member, response)
            });
        }
        let (candidates, mut capabilities) =
            tokio::join!(self.candidates(), self.query_capabilities(&current));
        let response: BTreeMap<MemberIndex, Option<ReadinessResponse>> =
            answers.join_all().await.into_iter().collect();
        // Include this node's own evidence, because a follower can also detect misbehaviour.
        let own = self.evidence_folder.proofs();
        let caught = response.values().flatten().flat_map(|response| &response.caught).chain(&own);
        let caught = self.verify_evidence(caught.collect()).await?;
        let record = current.committee().record();
        let member = |(index, response): (MemberIndex, Option<ReadinessResponse>)| {
            let member = &record.members[usize::from(index.0)];
            // A member that connects between the two requests must not appear to support no rules.
            let response = response.filter(|_| capabilities.contains_key(&index));
            let CapabilityReport { rules, followers, has_tokens } =
                capabilities.remove(&index).unwrap_or_default();
            let index = index.0;
            let name = member.name.clone();
            let key = member.key;
            match response {
                Some(ReadinessResponse { stand, orderings, .. }) => ReadyMemberView {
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
                None => ReadyMemberView {
                    index,
                    name,
                    key,
                    answer: MemberAnswer::NotConnected,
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
            members: response.into_iter().map(member).collect(),
            caught,
            without_votes: candidates
                .iter()
                .filter_map(|candidate| candidate.as_ref().err().copied())
                .collect(),
            candidates: candidates.into_iter().flatten().collect(),
        })
    }

    /// Returns true if this node refuses its peers' requests, and must therefore not count itself either.
    fn is_stalled(&self) -> bool {
        self.network.is_stalled(self.network.name())
    }

    /// Asks each validator which chain rules it supports and which non-voting nodes are connected to it.
    /// Validators that do not respond are omitted.
    async fn query_capabilities(&self, current: &EpochState) -> BTreeMap<MemberIndex, CapabilityReport> {
        let mut answers = JoinSet::new();
        for member in current.committee().indexes() {
            let network = self.network.clone();
            let peer = current.members.peer(member);
            answers.spawn(async move { Some((member, request_capabilities(&network, peer?).await.ok()?)) });
        }
        let own = current.config.me().map(|me| (me, self.capabilities.report()));
        answers.join_all().await.into_iter().flatten().chain(own).collect()
    }

    /// Returns the validator keys that this node and its peers prove they hold.
    async fn candidates(&self) -> Vec<Result<CandidateView, PublicKey>> {
        let genesis = self.shared_epoch.current().committee().genesis();
        let own = self.network.name();
        let mut answers = JoinSet::new();
        for peer in self.network.peers() {
            let network = self.network.clone();
            answers.spawn(async move { Some((peer.name, ask_seats(&network, peer.name).await.ok()?)) });
        }
        let seat = self.seat.clone();
        let height = self.epochs.tip();
        let own_seats = self.disk_reader.run(move || (own, CandidateSeats::own(&seat, genesis, own, height)));
        // With a hung disk, this node is left out like a peer that does not respond.
        let own_seats = timeout(TIMEOUT, own_seats).await.ok();
        let mut nodes: Vec<(PeerName, CandidateSeats)> =
            answers.join_all().await.into_iter().flatten().collect();
        if !self.is_stalled() {
            nodes.extend(own_seats);
        }
        nodes.iter().flat_map(|(name, node)| node.proven(genesis, *name)).collect()
    }

    /// Verifies the reported evidence, and returns the members that it proves to be Byzantine.
    async fn verify_evidence(&self, caught: Vec<&MisbehaviourProof>) -> Result<Vec<CaughtView>, ApiError> {
        if caught.is_empty() {
            return Ok(Vec::new());
        }
        let genesis = self.shared_epoch.current().committee().genesis();
        let stored = self.epochs.clone();
        let epochs: Vec<_> = caught.iter().map(|caught| caught.epoch).collect();
        let committees = self.disk_reader.run(move || stored.committees(genesis, epochs.into_iter()));
        let committees = timeout(TIMEOUT, committees).await.map_err(|_| {
            ApiError::new(ErrorCode::NotReady, "this node's disk does not respond").hint("query another node")
        })?;
        let mut byzantine = BTreeMap::<PublicKey, CaughtView>::new();
        for MisbehaviourProof { epoch, evidence } in caught {
            let Some(committee) = committees.get(epoch) else { continue };
            let members = &committee.record().members;
            let Some(member) = members.get(usize::from(evidence.member.0)) else { continue };
            if !byzantine.contains_key(&member.key)
                && let Some(proves) = proves(evidence, committee)
            {
                let view = CaughtView { name: member.name.clone(), key: member.key, epoch: epoch.0, proves };
                byzantine.insert(member.key, view);
            }
        }
        Ok(byzantine.into_values().collect())
    }
}

/// Sends a readiness request to a peer, retrying until the timeout while the peer is busy. Returns `None` if the
/// peer gives no valid response.
pub(in crate::driver) async fn request_readiness(
    network: &Network,
    peer: PeerName,
) -> Option<ReadinessResponse> {
    let asking = async {
        loop {
            let query = Bytes::from_static(QUERY);
            match network.request_about(peer, Subject::Readiness, query).await {
                Err(RequestError::Busy) => tokio::time::sleep(PAUSE).await,
                answer => return answer,
            }
        }
    };
    let answer = timeout(TIMEOUT, asking).await.ok()?.ok()?;
    let response = codec::decode::<ReadinessResponse, ANSWER_LIMIT>(&answer).ok();
    let is_bounded = |response: &ReadinessResponse| {
        response.orderings.len() <= ORDERINGS && response.caught.len() <= SHARED_PROOFS_LIMIT
    };
    let response = response.filter(is_bounded);
    if response.is_none() {
        network.demote(peer, Demerit::Invalid);
    }
    response
}
