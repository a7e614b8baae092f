//! Forwards locally submitted transactions in batches, either by gossip or [directly to the
//! proposer](super::direct).

use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use alloy_primitives::Bytes;
use crossbeam_channel::{Receiver, after, never, select};
use synod_network::{Network, Topic};
use synod_types::codec;

use super::EncodeBatch;
use super::direct::{CurrentProposer, DirectBatches, OutgoingTransaction, ProposerRoute};
use super::execution_timer::ExecutionTimer;
use super::shared_pool::SharedPool;
use crate::driver::stop::StopHandle;

/// The size in bytes at which a batch of transactions is sent immediately.
pub(super) const BATCH_BYTES: usize = 60 * 1024;
/// The minimum interval between two batches that are not full.
const BATCH_AGE: Duration = Duration::from_millis(5);
/// Under load, transactions are sent only to the block proposer, and are gossiped later if it does not
/// include them. This is the interval at which an otherwise idle thread checks for such overdue transactions.
const RECHECK: Duration = Duration::from_millis(50);

/// The state of the thread that forwards locally submitted transactions to peers.
pub(super) struct BatchForwarder {
    pub(super) network: Network,
    pub(super) encode: EncodeBatch,
    pub(super) route: Arc<ProposerRoute>,
    pub(super) execution: Arc<ExecutionTimer>,
    pub(super) pool: Arc<SharedPool>,
}

impl BatchForwarder {
    /// Starts the `batches` thread, which runs until the node stops.
    ///
    /// # Errors
    /// Fails if the thread cannot be spawned.
    pub(super) fn spawn(
        self,
        outgoing: Receiver<Vec<OutgoingTransaction>>,
        stop: StopHandle,
    ) -> std::io::Result<JoinHandle<()>> {
        let mut direct = DirectBatches::new(Instant::now());
        let send = move |batch| {
            self.send(batch, &mut direct);
            !direct.is_empty()
        };
        std::thread::Builder::new()
            .name("batches".to_owned())
            .spawn(move || batch_and_send(&outgoing, BATCH_AGE, &stop, send))
    }

    /// Sends a batch of transactions, either by gossip or only to the block proposer. Before that, gossips
    /// any earlier transactions that went only to the proposer and were not included in time. `batch` may be
    /// empty.
    fn send(&self, batch: Vec<OutgoingTransaction>, direct: &mut DirectBatches) {
        let now = Instant::now();
        let proposer = self.route.proposer(now);
        direct.note_execution_time(self.execution.total(now));
        let keep_waiting = |batch: &mut Vec<OutgoingTransaction>| {
            let pool = self.pool.lock();
            batch.retain(|(id, _)| pool.has(*id));
        };
        while let Some(due) = direct.next_to_gossip(proposer, now, keep_waiting) {
            self.gossip(&due);
        }
        if batch.is_empty() {
            return;
        }
        // Members would hold back a batch that is only gossiped, because they expect its origin to propose it.
        if let Some(member) = self.route.delegate() {
            self.network.send_if_connected(member, (self.encode)(encodings(&batch)));
        }
        let is_worthwhile = direct.should_send_directly(batch.len(), self.route.load_threshold(now), now);
        let reaches = |proposer: &CurrentProposer| match proposer {
            CurrentProposer::ThisNode => true,
            CurrentProposer::Peer(peer) => {
                self.network.send_if_connected(*peer, (self.encode)(encodings(&batch)))
            }
        };
        match proposer.filter(|proposer| is_worthwhile && reaches(proposer)) {
            Some(proposer) => direct.record_sent(batch, proposer, now),
            None => self.gossip(&batch),
        }
    }

    fn gossip(&self, batch: &[OutgoingTransaction]) {
        if let Err(error) = self.network.gossip(Topic::Transactions, codec::encode(&encodings(batch)).into())
        {
            tracing::debug!(%error, "a batch of transactions was not gossiped");
        }
    }
}

fn encodings(batch: &[OutgoingTransaction]) -> Vec<Bytes> {
    batch.iter().map(|(_, bytes)| bytes.clone()).collect()
}

/// Groups transactions into batches and passes them to `send`, until the node stops. After an idle period,
/// the first transaction is sent immediately; later ones are collected for `age`. `send` returns true if it
/// has earlier batches to follow up, and is then also called periodically with an empty batch.
fn batch_and_send(
    outgoing: &Receiver<Vec<OutgoingTransaction>>,
    age: Duration,
    stop: &StopHandle,
    mut send: impl FnMut(Vec<OutgoingTransaction>) -> bool,
) {
    let mut due = Instant::now();
    let mut is_open = false;
    loop {
        let first = select! {
            recv(outgoing) -> first => first,
            recv(if is_open { after(RECHECK) } else { never() }) -> _ => {
                is_open = send(Vec::new());
                continue;
            }
            recv(stop.signal()) -> _ => return,
        };
        let Ok(first) = first else { return };
        let mut size = 0;
        let mut batch = Vec::new();
        let later = std::iter::from_fn(|| outgoing.recv_deadline(due).ok()).flatten();
        for (id, bytes) in first.into_iter().chain(later) {
            if size > 0 && size + bytes.len() > BATCH_BYTES {
                send(std::mem::take(&mut batch));
                size = 0;
            }
            size += bytes.len() + 8;
            batch.push((id, bytes));
        }
        due = Instant::now() + age;
        is_open = send(batch);
    }
}

#[cfg(test)]
mod tests {
    use crossbeam_channel::bounded;
    use synod_test_features::wait::DEADLINE;

    use super::*;

    #[test]
    fn the_first_transaction_is_sent_at_once_and_later_ones_in_batches() {
        let (submit, outgoing) = bounded(8);
        let (send, sent) = bounded(8);
        let long = Duration::from_hours(1);
        std::thread::spawn(move || {
            batch_and_send(&outgoing, long, &StopHandle::new(), |batch| send.send(batch.len()).is_err());
        });
        let id = synod_types::TransactionId(synod_types::B256::ZERO);
        let quarter = || submit.send(vec![(id, Bytes::from(vec![0; BATCH_BYTES / 4]))]).unwrap();
        quarter();
        assert_eq!(sent.recv_timeout(DEADLINE), Ok(1));
        (0..5).for_each(|_| quarter());
        drop(submit);
        assert_eq!(sent.iter().collect::<Vec<_>>(), [3, 2]);
    }
}
