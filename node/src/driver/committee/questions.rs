//! Questions about who may vote. They have protocol names of their own, which older releases do not offer.

use std::time::Duration;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use synod_consensus_core::committee::Certificate;
use synod_types::codec;

use crate::network::{Network, PeerName, RequestError, Subject};

/// The longest answer: a certificate of the largest committee for each of its members.
const ANSWER_LIMIT: usize = 512 * 1024;
/// The most members of a committee.
const MEMBERS: usize = 64;
/// How long a peer may take.
pub(in crate::driver) const PATIENCE: Duration = Duration::from_secs(4);

#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(in crate::driver) enum Question {
    /// The answer is a `Candidate`.
    Keys,
    /// The answer is a list of certificates.
    Signed,
    /// The answer is a `Seen`.
    Outlook,
    /// The answer is a `Seats`.
    Seats,
}

/// Asks a peer for the newest certificate that each member has signed. They are not checked.
pub(super) async fn ask_signed(network: &Network, peer: PeerName) -> Result<Vec<Certificate>, RequestError> {
    let mut certificates: Vec<Certificate> = ask(network, peer, Question::Signed).await?;
    certificates.truncate(MEMBERS);
    Ok(certificates)
}

pub(in crate::driver) async fn ask<T: Serialize + DeserializeOwned>(
    network: &Network,
    peer: PeerName,
    question: Question,
) -> Result<T, RequestError> {
    let subject = if matches!(question, Question::Seats) { Subject::Seats } else { Subject::Membership };
    let asking = network.request_about(peer, subject, codec::encode(&question).into());
    let answer = tokio::time::timeout(PATIENCE, asking).await.unwrap_or(Err(RequestError::TimedOut))?;
    codec::decode::<T, ANSWER_LIMIT>(&answer).map_err(|error| RequestError::Broken(error.to_string()))
}
