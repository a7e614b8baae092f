//! Defines the peer requests about validator keys and signatures that determine who may vote.

use std::time::Duration;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use synod_consensus_core::committee::Certificate;
use synod_network::{Network, PeerName, RequestError, Subject};
use synod_types::codec;

/// The maximum size of a response, which fits one certificate per member of the largest possible committee.
pub(super) const ANSWER_LIMIT: usize = 512 * 1024;
/// The maximum number of members in a committee.
const MEMBERS: usize = 64;
/// The timeout for a peer's response.
pub(in crate::driver) const TIMEOUT: Duration = Duration::from_secs(4);

#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(in crate::driver) enum MembershipRequest {
    /// Is always refused. The variant keeps the positions of the others in the encoding.
    Keys,
    /// Requests the newest certificate that each member has signed. The response is a list of certificates.
    Signed,
    /// Requests the chain rules that the peer's release supports, and the non-voting nodes connected to the
    /// peer. The response is a `CapabilityReport`.
    Outlook,
    /// Requests all of the peer's validator keys, and whether it can vote with each. The response is a
    /// `CandidateSeats`.
    Seats,
}

/// Requests the newest certificate that each member has signed. The caller must verify the certificates.
pub(super) async fn request_latest_signatures(
    network: &Network,
    peer: PeerName,
) -> Result<Vec<Certificate>, RequestError> {
    let mut certificates: Vec<Certificate> = ask(network, peer, MembershipRequest::Signed).await?;
    certificates.truncate(MEMBERS);
    Ok(certificates)
}

pub(in crate::driver) async fn ask<T: Serialize + DeserializeOwned>(
    network: &Network,
    peer: PeerName,
    query: MembershipRequest,
) -> Result<T, RequestError> {
    let subject =
        if matches!(query, MembershipRequest::Seats) { Subject::Seats } else { Subject::Membership };
    let asking = network.request_about(peer, subject, codec::encode(&query).into());
    let answer = tokio::time::timeout(TIMEOUT, asking).await.unwrap_or(Err(RequestError::TimedOut))?;
    codec::decode::<T, ANSWER_LIMIT>(&answer).map_err(|error| RequestError::Broken(error.to_string()))
}
