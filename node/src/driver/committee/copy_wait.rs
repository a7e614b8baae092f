//! Queries the other members for as long as this node waits with a copied vote journal ([`super::seat::copies`]).
//!
//! Members are recognised by the keys that they prove on connection, because a waiting member sends no introduction.

use std::time::Duration;

use synod_network::{PeerName, Subject};
use synod_types::Epoch;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use super::epoch::EpochState;
use super::queries::{TIMEOUT, request_latest_signatures};
use super::reads::{decode_status, status_request};
use super::seat::copies::rule::{MemberState, Response, Witnesses};
use super::seat::copies::waiting_members::{connected_member_keys, request_is_waiting};
use super::seat::inquiry::BackupInquiry;
use crate::blocking;

/// The pause between two rounds of requests.
const PAUSE: Duration = Duration::from_millis(250);

/// Collects witnesses whenever the vote journal is an unconfirmed copy, until the future is dropped.
pub(in crate::driver) async fn run(inquiry: BackupInquiry) {
    let mut copies = inquiry.seat.watch_unconfirmed_copy();
    let mut witnesses = Witnesses::default();
    let mut waiting_for = None;
    loop {
        let Ok(Some(copy)) = copies.wait_for(Option::is_some).await.map(|copy| copy.clone()) else { return };
        let current = inquiry.shared_epoch.current();
        // A response says nothing about another epoch or another journal.
        let subject = Some((current.epoch(), copy.identity, copy.baseline));
        if waiting_for != subject {
            waiting_for = subject;
            witnesses = Witnesses::new(copy.baseline);
        }
        run_round(&inquiry, &current, &mut witnesses).await;
        sleep(PAUSE).await;
    }
}

async fn run_round(inquiry: &BackupInquiry, current: &EpochState, witnesses: &mut Witnesses) {
    let mut requests = JoinSet::new();
    for (peer, key) in connected_member_keys(&inquiry.network, current) {
        let inquiry = inquiry.clone();
        let epoch = current.epoch();
        requests.spawn(async move { Some((key, query_member(&inquiry, peer, epoch).await?)) });
    }
    // The operator may have confirmed the copy, and a silent member must not delay the end of the wait.
    while !end_wait_if_due(inquiry, current, witnesses).await
        && let Some(response) = requests.join_next().await
    {
        if let Ok(Some((key, response))) = response {
            witnesses.record(key, response);
        }
    }
}

/// Returns the response of a member in `epoch`, after its certificates have been checked for evidence.
async fn query_member(inquiry: &BackupInquiry, peer: PeerName, epoch: Epoch) -> Option<Response> {
    let network = &inquiry.network;
    let status = timeout(TIMEOUT, network.query_unshared(peer, Subject::Sync, status_request())).await;
    let status = decode_status(network, peer, &status.ok()?.ok()?)?;
    let state = if status.votes {
        MemberState::Voting
    } else if request_is_waiting(network, peer).await? {
        MemberState::Waiting
    } else {
        MemberState::WithoutJournal
    };
    // The certificates are requested last, so that they cover everything that the member had in that state.
    let certificates = request_latest_signatures(network, peer).await.ok()?;
    let certified =
        certificates.iter().map(|certificate| certificate.statement.height).max().unwrap_or_default();
    inquiry.check_response(certificates).await;
    (status.epoch == epoch).then_some(Response { state, height: status.height, certified })
}

/// Returns true if the node is about to restart or stop.
async fn end_wait_if_due(inquiry: &BackupInquiry, current: &EpochState, witnesses: &Witnesses) -> bool {
    let seat = inquiry.seat.clone();
    let committee = current.committee().clone();
    let witnesses = witnesses.clone();
    match blocking::run(move || seat.end_wait_if_due(&committee, &witnesses)).await {
        Ok(false) => return false,
        Ok(true) => {
            tracing::info!("the copied vote journal is confirmed: the node restarts, and then votes");
            inquiry.stop.restart();
        }
        Err(error) => inquiry.stop.fail(error.to_string()),
    }
    true
}
