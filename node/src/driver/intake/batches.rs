//! Gossips the transactions of this node's clients, in batches.

use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use alloy_primitives::Bytes;
use crossbeam_channel::{Receiver, select};
use synod_types::codec;

use crate::driver::stop::Stop;
use crate::network::{Network, Topic};

/// A batch is sent when it reaches this size.
pub(super) const BATCH_BYTES: usize = 60 * 1024;
/// The time between two batches that are not full.
const BATCH_AGE: Duration = Duration::from_millis(5);

/// Starts the thread. It gossips until the node stops.
///
/// # Errors
/// The system has no thread left.
pub(super) fn spawn(
    outgoing: Receiver<Vec<Bytes>>,
    network: Network,
    stop: Stop,
) -> std::io::Result<JoinHandle<()>> {
    std::thread::Builder::new().name("batches".to_owned()).spawn(move || gossip(&outgoing, &network, &stop))
}

fn gossip(outgoing: &Receiver<Vec<Bytes>>, network: &Network, stop: &Stop) {
    collect(outgoing, BATCH_AGE, stop, |batch| {
        if let Err(error) = network.gossip(Topic::Transactions, codec::encode(&batch).into()) {
            tracing::debug!(%error, "a batch of transactions was not gossiped");
        }
    });
}

/// Passes transactions to `send` in batches until the node stops. After a quiet time a batch leaves at once. The
/// transactions behind it are collected for `age`.
fn collect(outgoing: &Receiver<Vec<Bytes>>, age: Duration, stop: &Stop, mut send: impl FnMut(Vec<Bytes>)) {
    let mut due = Instant::now();
    loop {
        let first = select! {
            recv(outgoing) -> first => first,
            recv(stop.signal()) -> _ => return,
        };
        let Ok(first) = first else { return };
        let (mut size, mut batch) = (0, Vec::new());
        let later = std::iter::from_fn(|| outgoing.recv_deadline(due).ok()).flatten();
        for bytes in first.into_iter().chain(later) {
            if size > 0 && size + bytes.len() > BATCH_BYTES {
                send(std::mem::take(&mut batch));
                size = 0;
            }
            size += bytes.len() + 8;
            batch.push(bytes);
        }
        due = Instant::now() + age;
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
        let quarter = || submit.send(vec![Bytes::from(vec![0; BATCH_BYTES / 4])]).unwrap();
        quarter();
        assert_eq!(sent.recv_timeout(Duration::from_secs(30)), Ok(1));
        (0..5).for_each(|_| quarter());
        drop(submit);
        assert_eq!(sent.iter().collect::<Vec<_>>(), [3, 2]);
    }
}
