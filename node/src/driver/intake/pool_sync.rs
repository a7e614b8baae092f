//! Synchronises the mempool with peers, fetching the pending transactions that gossip did not deliver.
//!
//! Gossip sends each transaction once, so an offline node misses it, and a full queue or a busy receiver
//! drops it. Every node therefore lists its peers' pending transactions in their arrival order, and fetches
//! those that it lacks. The receiver sets the pace: it requests the next *piece* of at most 1 MiB only after
//! admitting the previous piece. Transactions that it could not admit (its chain may be lagging) are listed
//! again in the next pass over that peer's mempool.
//!
//! On a slow link, gossip may be seconds behind. A node therefore starts fetching only if none of the missing
//! transactions arrives by gossip within a short time. Nothing else may cross such a link twice either: a page of
//! IDs is kept until it is used up, and a transaction is requested from a second peer only if the first is slow.
//!
//! Peers that run the first release do not support these requests. Locally submitted transactions are pushed
//! to them instead, in pieces of the same size, and are resent after a while.
//!
//! A peer with a lower per-sender limit drops the end of a sender's long queue. The mempool signals when such
//! a peer can accept more (`node/pool/src/window.rs`). These transactions are pushed without a request,
//! because the leader timeout is shorter than the polling interval.
//!
//! Announcing a transaction that stays pending for more than a second costs 40 bytes for each peer.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use alloy_primitives::Bytes;
use serde::{Deserialize, Serialize};
use synod_types::{TransactionId, UnixMillis, codec};
use tokio::task::{AbortHandle, JoinSet};

use super::Intake;
use super::batches::BATCH_BYTES;
use crate::driver::stop::StopHandle;
use crate::mempool::{Listed, Origin, Pool};
use crate::network::{
    Class, Demerit, Network, PeerInfo, PeerName, REQUEST_LIMIT, RequestError, Subject, Topic,
};

/// The maximum size of the transactions in flight to or from one peer, in bytes.
const PIECE_BYTES: usize = 1024 * 1024;
/// The maximum number of transaction IDs in one page of a mempool listing sent to a peer. `ASKED` is the
/// maximum number of transactions that can be requested at once.
const LISTED: usize = 4_096;
const ASKED: usize = 1_024;
/// The size of a page while this node has a long download. On a slow link, full pages for several peers would delay
/// this node's own request for so long that its receiver seems silent, and a second peer then sends the same piece.
const LISTED_WHILE_DOWNLOADING: usize = 32;
/// The maximum size of a response: `PIECE_BYTES` of transactions, plus framing and one more transaction.
pub(super) const ANSWER_LIMIT: usize = 2 * PIECE_BYTES;
/// The minimum age of a transaction before it is listed to peers, in milliseconds. The delay gives gossip
/// time to deliver it.
const GRACE_MS: u64 = 1_000;
/// How long a node waits for missing transactions to arrive by gossip before it fetches them.
const GOSSIP_WAIT: Duration = Duration::from_millis(400);
/// The number of peers that are queried concurrently, not counting slow steps.
const TURNS: usize = 3;
/// A step that takes longer than this lets another peer's step begin, so that slow peers do not hold up others.
const SLOW_TURN: Duration = Duration::from_secs(2);
/// The maximum number of concurrent steps, including slow ones. It is below the network's limit on requests.
const ALL_TURNS: usize = 6;
/// How often the list of connected peers is read.
const TICK: Duration = Duration::from_millis(250);
/// The delay before polling a peer again after it had no new transactions that could be admitted.
const PAUSE: Duration = Duration::from_secs(1);
/// After a poll that found nothing, the pause is at least this multiple of the poll's duration, up to [`REST`].
/// Polls are slow when the link is full, and would then take bandwidth from a download.
const PAUSE_PER_POLL: u32 = 4;
/// The delay before requesting the next page of a peer's pending transaction IDs, if the previous page held
/// only known transactions.
const STEP: Duration = Duration::from_millis(100);
/// The delay before retrying a peer that did not respond.
const REST: Duration = Duration::from_secs(5);
/// The initial interval between full passes over a peer's mempool. It doubles after each pass that finds
/// nothing, up to `LONGEST_ROUND`.
const ROUND: Duration = Duration::from_secs(15);
const LONGEST_ROUND: Duration = Duration::from_secs(480);

/// A peer, and the result of one step of mempool sync with that peer.
type FinishedStep = (PeerName, Result<(SyncStepResult, IdPage), RequestError>);

/// A mempool synchronisation request to a peer.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum MempoolRequest {
    /// Requests the IDs of the transactions whose arrival sequence number is greater than `after`. The
    /// response is a [`IdPage`].
    List { after: u64 },
    /// Requests as many of these transactions as fit into one response. The response is a
    /// [`TransactionPiece`].
    Give(Vec<TransactionId>),
}

/// One page of a peer's pending transaction IDs, in arrival order.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct IdPage {
    /// The arrival sequence number and ID of each transaction.
    entries: Vec<(u64, TransactionId)>,
    /// True if more transactions follow this page.
    more: bool,
}

/// A response that contains requested transactions.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct TransactionPiece {
    /// The requested transactions that are still pending, in encoded form.
    transactions: Vec<Bytes>,
    /// The number of requested IDs that this response covers, counted from the start of the request.
    done: u32,
}

/// Responds to a peer's mempool synchronisation request. Returns `None` if the request is malformed.
pub(super) fn answer(pool: &Pool, query: &[u8], now: UnixMillis, is_downloading: bool) -> Option<Bytes> {
    let page_size = if is_downloading { LISTED_WHILE_DOWNLOADING } else { LISTED };
    match codec::decode::<MempoolRequest, REQUEST_LIMIT>(query).ok()? {
        MempoolRequest::List { after } => Some(codec::encode(&list(pool, after, now, page_size)).into()),
        MempoolRequest::Give(ids) => Some(codec::encode(&requested_transactions(pool, &ids)).into()),
    }
}

fn list(pool: &Pool, after: u64, now: UnixMillis, page_size: usize) -> IdPage {
    let mut old = pool.arrivals(after).take_while(|(_, listed)| has_waited(listed, now));
    let entries: Vec<_> =
        old.by_ref().take(page_size).map(|(place, listed)| (place, listed.transaction.id())).collect();
    IdPage { entries, more: old.next().is_some() }
}

fn has_waited(listed: &Listed<'_>, now: UnixMillis) -> bool {
    listed.received.0.saturating_add(GRACE_MS) <= now.0
}

fn requested_transactions(pool: &Pool, ids: &[TransactionId]) -> TransactionPiece {
    let mut transactions = Vec::new();
    let mut room = PIECE_BYTES;
    let mut done = 0;
    for id in ids.iter().take(ASKED) {
        if let Some(listed) = pool.find(*id) {
            let Some(left) = room.checked_sub(listed.bytes) else { break };
            room = left;
            transactions.push(listed.transaction.transaction().to_bytes().into());
        }
        done += 1;
    }
    TransactionPiece { transactions, done }
}

/// Builds batches of locally submitted transactions for a peer that runs Synod's first release, which cannot
/// request them itself. Takes up to `PIECE_BYTES` of the transactions whose arrival sequence number is above
/// `after`. Each batch is paired with its last sequence number.
fn batches(pool: &Pool, after: u64, now: UnixMillis, batch_bytes: usize) -> Vec<(u64, Vec<Bytes>)> {
    let mut batches = Vec::<(u64, Vec<Bytes>)>::new();
    let mut total = 0;
    let mut room = 0;
    let old = pool.arrivals(after).take_while(|(_, listed)| has_waited(listed, now));
    for (place, listed) in old.filter(|(_, listed)| listed.origin == Origin::Local) {
        total += listed.bytes;
        if total > PIECE_BYTES {
            break;
        }
        let bytes = Bytes::from(listed.transaction.transaction().to_bytes());
        match batches.last_mut() {
            Some((last, batch)) if listed.bytes <= room => {
                room -= listed.bytes;
                *last = place;
                batch.push(bytes);
            }
            _ => {
                room = batch_bytes.saturating_sub(listed.bytes);
                batches.push((place, vec![bytes]));
            }
        }
    }
    batches
}

/// A function that pushes a batch of transactions to a peer, and returns whether the batch was queued.
pub(super) type SendBatch = Box<dyn Fn(PeerName, Vec<Bytes>) -> bool + Send + Sync>;

/// The transactions that are being downloaded, which no other step requests meanwhile.
#[derive(Debug, Clone, Default)]
struct RequestedIds(Arc<Mutex<BTreeSet<TransactionId>>>);

/// A reservation of the transactions being requested from one peer. Dropping it lets them be requested from
/// other peers.
struct IdReservation {
    under_way: RequestedIds,
    ids: Vec<TransactionId>,
}

impl RequestedIds {
    /// Reserves missing transactions in order, stopping at the first that is already being requested from
    /// another peer.
    fn claim(&self, lacking: &[(u64, TransactionId)]) -> IdReservation {
        let mut claimed = self.lock();
        let is_free = |id: &TransactionId| !claimed.contains(id);
        let free = lacking.iter().map(|(_, id)| *id).take_while(is_free);
        let ids: Vec<TransactionId> = free.take(ASKED).collect();
        claimed.extend(&ids);
        IdReservation { under_way: self.clone(), ids }
    }

    fn lock(&self) -> MutexGuard<'_, BTreeSet<TransactionId>> {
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

/// The progress of mempool synchronisation with one connected peer.
#[derive(Debug)]
struct PeerSync {
    /// The age of the connection when it was last checked. A smaller age later on means that the peer has
    /// reconnected.
    connected_for: Duration,
    /// True if the peer runs the first release, which does not support mempool requests.
    is_of_first_release: bool,
    /// The start of the step in flight, if there is one.
    asked_at: Option<Instant>,
    /// The part of the last page of IDs that has not been dealt with yet.
    unread: Option<IdPage>,
    /// The sync cursor: the arrival sequence number up to which the peer's mempool has been read. A peer that
    /// runs Synod's first release has transactions pushed to it instead, and the cursor then refers to this
    /// node's mempool.
    cursor: u64,
    next: Instant,
    round_ends: Instant,
    round: Duration,
    /// True if the current pass over the peer's mempool has found any new transaction.
    found_new: bool,
    /// True if every transaction last fetched from this peer was new. Gossip is evidently not delivering
    /// them, so the next fetch skips the usual wait for gossip.
    is_fruitful: bool,
}

/// The result of one step of mempool sync, which lists a page of a peer's transaction IDs and fetches the
/// missing transactions.
#[derive(Debug, PartialEq, Eq)]
struct SyncStepResult {
    cursor: u64,
    fetched: usize,
    admitted: usize,
    reached_end: bool,
}

impl IdPage {
    /// Returns the entries that `turn` has left for the next step, if there are any.
    fn remainder(mut self, turn: &SyncStepResult) -> Option<Self> {
        self.entries.retain(|(place, _)| *place > turn.cursor);
        (!turn.reached_end && !self.entries.is_empty()).then_some(self)
    }
}

impl SyncStepResult {
    /// Returns the result of a mempool sync step in which the peer listed only transactions that this node
    /// already has.
    fn of_known(listing: &IdPage, after: u64) -> Self {
        let cursor = listing.entries.last().map_or(after, |(cursor, _)| after.max(*cursor));
        Self { cursor, fetched: 0, admitted: 0, reached_end: !listing.more }
    }

    /// Returns the result of a mempool sync step that requested the first `asked` transactions in `lacking`.
    /// Returns `None` if the peer's response, `piece`, does not match that request.
    fn of_piece(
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

impl PeerSync {
    fn new(connected_for: Duration, now: Instant) -> Self {
        Self {
            connected_for,
            is_of_first_release: false,
            asked_at: None,
            unread: None,
            cursor: 0,
            next: now,
            round_ends: now + ROUND,
            round: ROUND,
            found_new: false,
            is_fruitful: false,
        }
    }

    fn is_due(&self, now: Instant) -> bool {
        self.asked_at.is_none() && self.next <= now
    }

    /// Records how far the peer's mempool was read, and schedules the next request. That request is immediate
    /// only if new transactions were admitted.
    fn advance(&mut self, turn: &SyncStepResult, now: Instant) {
        self.cursor = turn.cursor;
        self.found_new |= turn.admitted > 0;
        self.is_fruitful = turn.admitted > 0 && turn.admitted == turn.fetched && !turn.reached_end;
        let pause = match turn {
            SyncStepResult { reached_end: true, .. } => PAUSE,
            SyncStepResult { admitted: 1.., .. } => Duration::ZERO,
            SyncStepResult { fetched: 0, .. } => STEP,
            _ => PAUSE,
        };
        self.next = now + pause;
        if turn.reached_end && self.round_ends <= now {
            self.round = if self.found_new { ROUND } else { (self.round * 2).min(LONGEST_ROUND) };
            self.cursor = 0;
            self.found_new = false;
            self.round_ends = now + self.round;
        }
    }
}

/// The task that fetches missing transactions from peers' mempools.
pub(super) struct PoolSync {
    pub(super) intake: Intake,
    pub(super) network: Network,
    pub(super) send: SendBatch,
    pub(super) has_committee: bool,
    pub(super) stop: StopHandle,
}

impl PoolSync {
    /// Starts the mempool synchronisation task. Must be called inside a tokio runtime.
    pub(super) fn spawn(self) -> AbortHandle {
        tokio::spawn(self.run()).abort_handle()
    }

    async fn run(self) {
        let mut syncs = BTreeMap::<PeerName, PeerSync>::new();
        let mut turns = JoinSet::<(PeerName, Result<(SyncStepResult, IdPage), RequestError>)>::new();
        let under_way = RequestedIds::default();
        let mut ticks = tokio::time::interval(TICK);
        ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        loop {
            tokio::select! {
                _ = ticks.tick() => {}
                () = self.intake.pool.resends_due() => self.resend(),
                Some(Ok((peer, turn))) = turns.join_next() => {
                    if let Some(sync) = syncs.get_mut(&peer) {
                        finish_step(sync, turn);
                    }
                }
                _ = self.stop.stopped() => return,
            }
            let peers = self.network.peers();
            track_connected_peers(&mut syncs, &peers);
            self.start_due_steps(&mut syncs, &peers, &under_way, &mut turns);
        }
    }

    /// Starts the next step of mempool sync with each peer that is due, beginning with the most overdue.
    fn start_due_steps(
        &self,
        syncs: &mut BTreeMap<PeerName, PeerSync>,
        peers: &[PeerInfo],
        under_way: &RequestedIds,
        turns: &mut JoinSet<FinishedStep>,
    ) {
        let now = Instant::now();
        let is_quick = |sync: &&PeerSync| sync.asked_at.is_some_and(|asked_at| now < asked_at + SLOW_TURN);
        let mut quick_turns = syncs.values().filter(is_quick).count();
        let mut due: Vec<_> = syncs.iter_mut().filter(|(_, sync)| sync.is_due(now)).collect();
        due.sort_by_key(|(_, sync)| sync.next);
        let has_room = self.intake.pool.has_capacity_for(PIECE_BYTES);
        for (peer, sync) in due {
            if sync.is_of_first_release {
                let is_idle = peers.iter().any(|info| info.name == *peer && info.queued == 0);
                if is_idle {
                    sync.advance(&self.send_piece(*peer, sync.cursor), now);
                    sync.next = sync.next.min(now + TICK);
                }
            } else if has_room && quick_turns < TURNS && turns.len() < ALL_TURNS {
                quick_turns += 1;
                sync.asked_at = Some(now);
                let step = SyncStep {
                    intake: self.intake.clone(),
                    network: self.network.clone(),
                    under_way: under_way.clone(),
                    peer: *peer,
                    after: sync.cursor,
                    is_eager: sync.is_fruitful,
                };
                let unread = sync.unread.take();
                turns.spawn(async move { (step.peer, step.run(unread).await) });
            }
        }
    }

    /// Resends to every peer the transactions that it may have dropped because their nonces were too far
    /// ahead. The senders' account nonces have since advanced, so peers can now accept them.
    fn resend(&self) {
        let pool = &self.intake.pool;
        let due = pool.lock().take_resends(pool.clock.wall(), PIECE_BYTES);
        let mut due = due.iter().map(|one| Bytes::from(one.transaction().to_bytes())).peekable();
        // Proof of work has no leader timeout, so normal polling is fast enough there.
        while self.has_committee
            && let Some(first) = due.next()
        {
            let mut bytes = first.len();
            let mut batch = vec![first];
            while let Some(next) = due.next_if(|next| bytes + next.len() <= BATCH_BYTES) {
                bytes += next.len();
                batch.push(next);
            }
            for peer in self.network.peers() {
                (self.send)(peer.name, batch.clone());
            }
        }
    }

    /// Pushes the next locally submitted transactions to a peer that runs Synod's first release, which cannot
    /// request them itself.
    fn send_piece(&self, peer: PeerName, after: u64) -> SyncStepResult {
        let pool = &self.intake.pool;
        let batches = batches(&pool.lock(), after, pool.clock.wall(), BATCH_BYTES);
        let mut cursor = after;
        let mut sent = 0;
        for (last, batch) in &batches {
            if !(self.send)(peer, batch.clone()) {
                break;
            }
            cursor = *last;
            sent += batch.len();
        }
        // The peer sends no acknowledgement, so transactions that stay pending are resent at growing
        // intervals.
        SyncStepResult { cursor, fetched: sent, admitted: 0, reached_end: batches.is_empty() }
    }
}

/// Updates the per-peer state to match the connected peers. A reconnected peer's mempool is read again from
/// the start.
fn track_connected_peers(syncs: &mut BTreeMap<PeerName, PeerSync>, peers: &[PeerInfo]) {
    let now = Instant::now();
    syncs.retain(|name, _| peers.iter().any(|info| info.name == *name));
    for info in peers {
        let sync = syncs.entry(info.name).or_insert_with(|| PeerSync::new(info.connected_for, now));
        if info.connected_for < sync.connected_for {
            *sync = PeerSync { asked_at: sync.asked_at, ..PeerSync::new(info.connected_for, now) };
        }
        sync.connected_for = info.connected_for;
    }
}

fn finish_step(sync: &mut PeerSync, turn: Result<(SyncStepResult, IdPage), RequestError>) {
    let now = Instant::now();
    let duration = sync.asked_at.take().map_or(Duration::ZERO, |asked_at| now - asked_at);
    match turn {
        Ok((turn, listing)) => {
            sync.advance(&turn, now);
            if listing.entries.is_empty() {
                sync.next = sync.next.max(now + (PAUSE_PER_POLL * duration).min(REST));
            }
            sync.unread = listing.remainder(&turn);
        }
        Err(RequestError::Unsupported) => {
            *sync = PeerSync { is_of_first_release: true, ..PeerSync::new(sync.connected_for, now) };
        }
        Err(_) => sync.next = now + REST,
    }
}

/// One step of mempool sync with a peer.
struct SyncStep {
    intake: Intake,
    network: Network,
    under_way: RequestedIds,
    peer: PeerName,
    /// The arrival sequence number after which the step begins.
    after: u64,
    /// True if the step does not wait for gossip to deliver the missing transactions.
    is_eager: bool,
}

impl SyncStep {
    /// Lists the peer's transactions unless IDs are still `unread`, and fetches the next batch of those that are
    /// missing locally. Also returns the listing.
    async fn run(&self, unread: Option<IdPage>) -> Result<(SyncStepResult, IdPage), RequestError> {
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
        let lacking = self.intake.pool.lacking(&listing.entries);
        if lacking.is_empty() {
            return Ok(SyncStepResult::of_known(listing, self.after));
        }
        if !self.is_eager {
            tokio::time::sleep(GOSSIP_WAIT).await;
            if self.intake.pool.lacking(&lacking).len() < lacking.len() {
                return Ok(postponed);
            }
        }
        let claim = self.under_way.claim(&lacking);
        if claim.ids.is_empty() {
            // The first missing transaction is already being fetched from another peer.
            return Ok(postponed);
        }
        let (sender, piece) = self.download(claim.ids.clone()).await?;
        let Some(turn) = SyncStepResult::of_piece(listing, &lacking, claim.ids.len(), &piece) else {
            return Err(penalise_invalid_response(&self.network, sender));
        };
        Ok(SyncStepResult { admitted: self.admit(sender, piece).await?, ..turn })
    }

    /// Verifies the transactions from `sender`, and returns the number that the mempool has admitted.
    async fn admit(&self, sender: PeerName, piece: TransactionPiece) -> Result<usize, RequestError> {
        let signatures = Arc::clone(&self.intake.signatures);
        let taken = tokio::task::spawn_blocking(move || signatures.take_fetched(&piece.transactions)).await;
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

/// Penalises a peer that violated the protocol or sent invalid signatures, and returns the corresponding
/// error.
fn penalise_invalid_response(network: &Network, peer: PeerName) -> RequestError {
    tracing::warn!(%peer, "a peer sent an invalid response to a mempool request");
    network.demote(peer, Demerit::Invalid);
    RequestError::Broken("invalid response to a mempool request".to_owned())
}

/// Returns a function that pushes transactions by gossip. Proof-of-work networks use it for peers that run
/// Synod's first release, which cannot request transactions themselves.
pub(super) fn by_gossip(network: Network) -> SendBatch {
    Box::new(move |_, batch| network.gossip(Topic::Transactions, codec::encode(&batch).into()).is_ok())
}

/// Returns a function that pushes transactions in direct messages, as used on networks with a committee.
pub(super) fn directly(network: Network, encode: super::EncodeBatch) -> SendBatch {
    Box::new(move |peer, batch| network.send(peer, Class::Transaction, encode(batch)))
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;
    use crate::mempool::PoolLimits;
    use crate::mempool::fixture::{Accounts, CHAIN, NOW, Terms, pool, verified};
    use serde::de::DeserializeOwned;
    use synod_types::{Gas, Transaction};

    const LATER: UnixMillis = UnixMillis(NOW.0 + GRACE_MS);

    /// Returns a mempool with `count` transactions of `data` bytes each, from 30 senders.
    fn full(count: u64, data: usize) -> Pool {
        let mut pool = pool(PoolLimits::default());
        for number in 0..count {
            let terms = Terms { sender: (number % 30) as u8, nonce: number / 30, data, ..Terms::default() };
            pool.insert(verified(&terms), Origin::Local, NOW, &Accounts::rich()).unwrap();
        }
        pool
    }

    fn asked<T: Serialize + DeserializeOwned>(there: &Pool, query: &MempoolRequest) -> T {
        let answer = answer(there, &codec::encode(query), LATER, false).unwrap();
        codec::decode::<T, ANSWER_LIMIT>(&answer).unwrap()
    }

    /// Runs one list-and-fetch exchange like [`SyncStep::run`], but without a network.
    fn fetch(here: &mut Pool, there: &Pool, after: u64) -> SyncStepResult {
        let listing: IdPage = asked(there, &MempoolRequest::List { after });
        let lacking: Vec<_> =
            listing.entries.iter().filter(|(_, id)| here.find(*id).is_none()).copied().collect();
        if lacking.is_empty() {
            return SyncStepResult::of_known(&listing, after);
        }
        let ids = lacking.iter().take(ASKED).map(|(_, id)| *id).collect();
        let piece: TransactionPiece = asked(there, &MempoolRequest::Give(ids));
        assert!(piece.transactions.iter().map(|one| one.len()).sum::<usize>() <= PIECE_BYTES);
        for bytes in &piece.transactions {
            let one = Transaction::from_bytes(bytes).unwrap().verify(&CHAIN).unwrap();
            here.insert(one, Origin::Network, LATER, &Accounts::rich()).unwrap();
        }
        let turn = SyncStepResult::of_piece(&listing, &lacking, ASKED, &piece).unwrap();
        SyncStepResult { admitted: turn.fetched, ..turn }
    }

    #[test]
    fn all_that_waits_comes_in_pieces_and_what_is_known_does_not_come_again() {
        // 9 MB of large transactions, then more small ones than one listing holds.
        for (count, data) in [(100, 90_000), (LISTED as u64 / 3 + 300, 0)] {
            let there = full(count, data);
            let mut here = full(count / 3, data);
            let mut after = 0;
            let mut turns = 0;
            let mut fetched = 0;
            loop {
                let turn = fetch(&mut here, &there, after);
                assert!(turn.cursor > after || turn.reached_end, "it makes progress: {turn:?}");
                after = turn.cursor;
                turns += 1;
                fetched += turn.fetched;
                if turn.reached_end {
                    break;
                }
            }
            assert_eq!((here.len(), fetched as u64), (there.len(), count - count / 3));
            assert!(turns > 1);
            assert_eq!(fetch(&mut here, &there, 0).fetched, 0);
        }
    }

    #[test]
    fn what_one_peer_was_asked_for_is_asked_of_no_other_meanwhile() {
        let there = full(5, 0);
        let under_way = RequestedIds::default();
        let lacking = list(&there, 0, LATER, LISTED).entries;
        let first = under_way.claim(&lacking[2..4]);
        assert_eq!(first.ids.len(), 2);
        let second = under_way.claim(&lacking);
        assert_eq!(second.ids.len(), 2, "the two before them");
        assert!(under_way.claim(&lacking).ids.is_empty());
        drop((first, second));
        assert_eq!(under_way.claim(&lacking).ids.len(), 5);
        assert!(under_way.lock().is_empty());
    }

    #[test]
    fn a_page_of_ids_is_kept_until_it_is_used_up() {
        let there = full(5, 0);
        let places: Vec<u64> =
            list(&there, 0, LATER, LISTED).entries.iter().map(|(cursor, _)| *cursor).collect();
        let unread_after = |cursor, reached_end| {
            let mut sync = PeerSync::new(Duration::ZERO, Instant::now());
            finish_step(
                &mut sync,
                Ok((
                    SyncStepResult { cursor, fetched: 0, admitted: 0, reached_end },
                    list(&there, 0, LATER, LISTED),
                )),
            );
            sync.unread.map(|listing| listing.entries.len())
        };
        assert_eq!(unread_after(0, false), Some(5));
        assert_eq!(unread_after(places[1], false), Some(3));
        assert_eq!(unread_after(places[4], false), None);
        assert_eq!(unread_after(places[1], true), None);
    }

    #[test]
    fn a_node_with_a_long_download_lists_its_mempool_in_short_pages() {
        let there = full(100, 0);
        let query = codec::encode(&MempoolRequest::List { after: 0 });
        for (is_downloading, length, more) in [(false, 100, false), (true, LISTED_WHILE_DOWNLOADING, true)] {
            let response = answer(&there, &query, LATER, is_downloading).unwrap();
            let page = codec::decode::<IdPage, ANSWER_LIMIT>(&response).unwrap();
            assert_eq!((page.entries.len(), page.more), (length, more));
        }
    }

    #[test]
    fn gossip_has_its_time_before_a_transaction_is_listed() {
        let there = full(1, 0);
        assert_eq!(list(&there, 0, NOW, LISTED).entries, []);
        assert_eq!(list(&there, 0, LATER, LISTED).entries.len(), 1);
        assert!(batches(&there, 0, NOW, 60_000).is_empty());
        assert!(answer(&there, b"no question", LATER, false).is_none());
    }

    #[test]
    fn answers_that_do_not_fit_the_question_are_found_out() {
        let there = full(3, 0);
        let listing = list(&there, 0, LATER, LISTED);
        let lacking = &listing.entries[1..];
        let of_piece = |transactions: usize, done| {
            let piece = TransactionPiece { transactions: vec![Bytes::new(); transactions], done };
            SyncStepResult::of_piece(&listing, lacking, ASKED, &piece)
                .map(|turn| (turn.cursor, turn.reached_end))
        };
        assert_eq!(of_piece(1, 1), Some((lacking[0].0, false)));
        assert_eq!(of_piece(0, 2), Some((lacking[1].0, true)), "they are in a block by now");
        for (transactions, done) in [(0, 0), (2, 1), (0, 3), (0, u32::MAX)] {
            assert_eq!(of_piece(transactions, done), None);
        }
    }

    /// A peer that runs Synod's first release cannot request transactions. Locally submitted ones are
    /// therefore pushed to it in arrival order, at most `PIECE_BYTES` at a time.
    #[test]
    fn peers_of_the_first_release_are_told_in_pieces() {
        let here = full(60, 50_000);
        let mut after = 0;
        let mut sent = 0;
        loop {
            let batches = batches(&here, after, LATER, 120_000);
            let Some((last, _)) = batches.last() else { break };
            let bytes: Vec<usize> =
                batches.iter().map(|(_, batch)| batch.iter().map(|one| one.len()).sum()).collect();
            assert!(
                bytes.iter().sum::<usize>() <= PIECE_BYTES && bytes.iter().all(|bytes| *bytes <= 120_000)
            );
            sent += batches.iter().map(|(_, batch)| batch.len()).sum::<usize>();
            assert!(*last > after);
            after = *last;
        }
        assert_eq!(sent, 60);
        let foreign = Terms { gas: Gas(21_000).0, ..Terms::default() };
        let mut pool = pool(PoolLimits::default());
        pool.insert(verified(&foreign), Origin::Network, NOW, &Accounts::rich()).unwrap();
        assert!(
            super::batches(&pool, 0, LATER, 60_000).is_empty(),
            "the nodes where they were submitted send them"
        );
    }

    #[test]
    fn a_pool_is_gone_through_again_ever_more_seldom_while_that_brings_nothing() {
        let start = Instant::now();
        let mut sync = PeerSync::new(Duration::ZERO, start);
        let through = |admitted| SyncStepResult { cursor: 7, fetched: admitted, admitted, reached_end: true };
        sync.advance(&through(3), start);
        assert_eq!((sync.cursor, sync.next), (7, start + PAUSE));
        sync.advance(&through(0), start + ROUND);
        assert_eq!((sync.cursor, sync.round), (0, ROUND), "this round brought something");
        let mut now = start + ROUND;
        for _ in 0..9 {
            now = sync.round_ends;
            sync.advance(&through(0), now);
        }
        assert_eq!(sync.round, LONGEST_ROUND);
        let piece = |admitted| SyncStepResult { cursor: 9, fetched: 2, admitted, reached_end: false };
        sync.advance(&piece(2), now);
        assert!(sync.is_due(now), "the next piece is asked for at once");
        sync.advance(&piece(0), now);
        assert!(!sync.is_due(now), "after a piece that was refused here there is a pause");
    }
}
