//! Gossips the transactions of this node's clients, in batches.

use std::time::{Duration, Instant};

use alloy_primitives::Bytes;
use crossbeam_channel::{Receiver, select};
use synod_types::codec;

use super::stop::Stop;
use crate::network::{Network, Topic};

/// A batch is sent when it reaches this size.
pub(super) const BATCH_BYTES: usize = 60 * 1024;
/// The time between two batches that are not full.
const BATCH_AGE: Duration = Duration::from_millis(5);
/// After a batch of several transactions, the next one is collected up to this many times as long. Each receiver
/// checks a batch in one equation, so a busy network spends less on each signature.
const LONGEST_AGES: usize = 4;

/// Gossips until the node stops.
pub(super) fn gossip(outgoing: &Receiver<Bytes>, network: &Network, stop: &Stop) {
    collect(outgoing, BATCH_AGE, stop, |batch| {
        if let Err(error) = network.gossip(Topic::Transactions, codec::encode(&batch).into()) {
            tracing::debug!(%error, "a batch of transactions was not gossiped");
        }
    });
}

/// Passes transactions to `send` in batches until the node stops. After a quiet time a batch leaves at once. The
/// transactions behind it are collected for `age`, or longer under load.
fn collect(outgoing: &Receiver<Bytes>, age: Duration, stop: &Stop, mut send: impl FnMut(Vec<Bytes>)) {
    let mut due = Instant::now();
    loop {
        let first = select! {
            recv(outgoing) -> first => first,
            recv(stop.signal()) -> _ => return,
        };
        let Ok(first) = first else { return };
        let (mut size, mut batch) = (first.len() + 8, vec![first]);
        while let Ok(bytes) = outgoing.recv_deadline(due) {
            if size + bytes.len() > BATCH_BYTES {
                send(std::mem::take(&mut batch));
                size = 0;
            }
            size += bytes.len() + 8;
            batch.push(bytes);
        }
        due = Instant::now() + age * batch.len().div_ceil(2).min(LONGEST_AGES) as u32;
        send(batch);
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use crossbeam_channel::bounded;

    use super::*;

    #[test]
    fn a_lone_transaction_leaves_at_once_and_those_behind_it_together() {
        let ((submit, outgoing), (send, sent)) = (bounded(8), bounded(8));
        let long = Duration::from_secs(3_600);
        std::thread::spawn(move || {
            collect(&outgoing, long, &Stop::new(), |batch| send.send(batch.len()).unwrap());
        });
        let quarter = || submit.send(Bytes::from(vec![0; BATCH_BYTES / 4])).unwrap();
        quarter();
        assert_eq!(sent.recv_timeout(Duration::from_secs(30)), Ok(1));
        (0..5).for_each(|_| quarter());
        drop(submit);
        assert_eq!(sent.iter().collect::<Vec<_>>(), [3, 2]);
    }
}
