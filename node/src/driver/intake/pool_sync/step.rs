//! Runs one step of mempool synchronisation: lists a peer's transactions, and fetches a piece of the missing ones.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use alloy_primitives::Bytes;
use synod_network::{Demerit, Network, PeerName, RequestError, Subject};
use synod_types::{TransactionId, codec};

use super::messages::{ANSWER_LIMIT, ASKED, IdPage, LISTED, MempoolRequest, TransactionPiece};
use crate::driver::intake::Intake;

/// How long a node waits for missing transactions to arrive by gossip before it fetches them.
const GOSSIP_WAIT: Duration = Duration::from_millis(400);

/// One step of mempool sync with a peer.
pub(super) struct SyncStep {
    pub(super) intake: Intake,
    pub(super) network: Network,
    pub(super) under_way: RequestedIds,
    pub(super) peer: PeerName,
    /// The arrival sequence number after which the step begins.
    pub(super) after: u64,
    /// True if the step does not wait for gossip to deliver the missing transactions.
    pub(super) is_eager: bool,
}

impl SyncStep {
    /// Lists the peer's transactions unless IDs are still `unread`, and fetches the next batch of those that are
    /// missing locally. Also returns the listing.
    pub(super) async fn run(&self, unread: Option<IdPage>) -> Result<(SyncStepResult, IdPage), RequestError> {
        let listing = match unread {
            Some(listing) => listing,
            None => self.list().await?,
        };
        Ok((self.fetch_missing(&listing).await?, listing))
    }

    async fn list(&self) -> Result<IdPage, RequestError> {
        let query = codec::encode(&MempoolRequest::List { after: self.after });
        let response = self.network.request_about(self.peer, Subject::Pool, query.into()).await?;
        let listing = codec::decode::<IdPage, ANSWER_LIMIT>(&response).ok();
        listing
            .filter(|listing| listing.entries.len() <= LISTED)
            .ok_or_else(|| penalise_invalid_response(&self.network, self.peer))
    }

    async fn fetch_missing(&self, listing: &IdPage) -> Result<SyncStepResult, RequestError> {
        let postponed = SyncStepResult { cursor: self.after, fetched: 0, admitted: 0, reached_end: false };
        let lacking = self.intake.pool.filter_missing(&listing.entries);
        if lacking.is_empty() {
            return Ok(SyncStepResult::all_known(listing, self.after));
        }
        if !self.is_eager {
            tokio::time::sleep(GOSSIP_WAIT).await;
            if self.intake.pool.filter_missing(&lacking).len() < lacking.len() {
                return Ok(postponed);
            }
        }
        let claim = self.under_way.claim(&lacking);
        if claim.ids.is_empty() {
            // The first missing transaction is already being fetched from another peer.
            return Ok(postponed);
        }
        let (sender, piece) = self.download(claim.ids.clone()).await?;
        let Some(turn) = SyncStepResult::from_response(listing, &lacking, claim.ids.len(), &piece) else {
            return Err(penalise_invalid_response(&self.network, sender));
        };
        Ok(SyncStepResult { admitted: self.admit(sender, piece).await?, ..turn })
    }

    /// Verifies the transactions from `sender`, and returns the number that the mempool has admitted.
    async fn admit(&self, sender: PeerName, piece: TransactionPiece) -> Result<usize, RequestError> {
        let signatures = Arc::clone(&self.intake.signatures);
        let taken =
            tokio::task::spawn_blocking(move || signatures.verify_and_insert_fetched(&piece.transactions))
                .await;
        taken.ok().flatten().ok_or_else(|| penalise_invalid_response(&self.network, sender))
    }

    /// Downloads transactions from the peer that listed them, or from a faster peer that has them too. Returns the
    /// sender and its response.
    async fn download(&self, ids: Vec<TransactionId>) -> Result<(PeerName, TransactionPiece), RequestError> {
        let mut peers: Vec<PeerName> = self.network.peers().into_iter().map(|peer| peer.name).collect();
        peers.retain(|peer| *peer != self.peer);
        self.network.sort_by_speed(&mut peers);
        peers.insert(0, self.peer);
        let query = Bytes::from(codec::encode(&MempoolRequest::Give(ids)));
        let mut download = self.network.download(peers, Subject::Pool, move |_| query.clone());
        while let Some((sender, response)) = download.next().await {
            let piece = response.and_then(|bytes| {
                codec::decode::<TransactionPiece, ANSWER_LIMIT>(&bytes)
                    .map_err(|_| penalise_invalid_response(&self.network, sender))
            });
            if sender == self.peer {
                return Ok((sender, piece?));
            }
            let Some(piece) = piece.ok().filter(|piece| (1..=ASKED).contains(&piece.transactions.len()))
            else {
                continue;
            };
            if piece.transactions.len() == piece.done as usize {
                return Ok((sender, piece));
            }
            // Only the peer that listed a transaction may report that it is gone, so the download continues. The
            // other transactions are admitted now, or a Byzantine peer could hold them up by listing a false ID.
            // An invalid piece concerns only its sender, whom `admit` penalises.
            let _ = self.admit(sender, piece).await;
        }
        Err(RequestError::NotConnected)
    }
}

/// The result of one step of mempool sync, which lists a page of a peer's transaction IDs and fetches the
/// missing transactions.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct SyncStepResult {
    pub(super) cursor: u64,
    pub(super) fetched: usize,
    pub(super) admitted: usize,
    pub(super) reached_end: bool,
}

impl IdPage {
    /// Returns the entries that `turn` has left for the next step, if there are any.
    pub(super) fn remainder(mut self, turn: &SyncStepResult) -> Option<Self> {
        self.entries.retain(|(place, _)| *place > turn.cursor);
        (!turn.reached_end && !self.entries.is_empty()).then_some(self)
    }
}

impl SyncStepResult {
    /// Returns the result of a mempool sync step in which the peer listed only transactions that this node
    /// already has.
    pub(super) fn all_known(listing: &IdPage, after: u64) -> Self {
        let cursor = listing.entries.last().map_or(after, |(cursor, _)| after.max(*cursor));
        Self { cursor, fetched: 0, admitted: 0, reached_end: !listing.more }
    }

    /// Returns the result of a mempool sync step that requested the first `asked` transactions in `lacking`.
    /// Returns `None` if the peer's response, `piece`, does not match that request.
    pub(super) fn from_response(
        listing: &IdPage,
        lacking: &[(u64, TransactionId)],
        asked: usize,
        piece: &TransactionPiece,
    ) -> Option<Self> {
        let done = piece.done as usize;
        let fetched = piece.transactions.len();
        let (place, _) = lacking.iter().take(asked).nth(done.checked_sub(1)?)?;
        let reached_end = !listing.more && done == lacking.len();
        (fetched <= done).then_some(Self { cursor: *place, fetched, admitted: 0, reached_end })
    }
}

/// The transactions that are being downloaded, which no other step requests meanwhile.
#[derive(Debug, Clone, Default)]
pub(super) struct RequestedIds(Arc<Mutex<BTreeSet<TransactionId>>>);

/// A reservation of the transactions being requested from one peer. Dropping it lets them be requested from
/// other peers.
pub(super) struct IdReservation {
    under_way: RequestedIds,
    pub(super) ids: Vec<TransactionId>,
}

impl RequestedIds {
    /// Reserves missing transactions in order, stopping at the first that is already being requested from
    /// another peer.
    pub(super) fn claim(&self, lacking: &[(u64, TransactionId)]) -> IdReservation {
        let mut claimed = self.lock();
        let is_free = |id: &TransactionId| !claimed.contains(id);
        let free = lacking.iter().map(|(_, id)| *id).take_while(is_free);
        let ids: Vec<TransactionId> = free.take(ASKED).collect();
        claimed.extend(&ids);
        IdReservation { under_way: self.clone(), ids }
    }

    pub(super) fn lock(&self) -> MutexGuard<'_, BTreeSet<TransactionId>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for IdReservation {
    fn drop(&mut self) {
        let mut claimed = self.under_way.lock();
        for id in &self.ids {
            claimed.remove(id);
        }
    }
}

/// Penalises a peer that violated the protocol or sent invalid signatures, and returns the corresponding
/// error.
fn penalise_invalid_response(network: &Network, peer: PeerName) -> RequestError {
    tracing::warn!(%peer, "a peer sent an invalid response to a mempool request");
    network.demote(peer, Demerit::Invalid);
    RequestError::Broken("invalid response to a mempool request".to_owned())
}
