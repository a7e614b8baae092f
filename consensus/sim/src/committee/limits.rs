//! Chooses the limits of simulated members, which are small enough for a run to reach them.
//!
//! A random search also varies the batch limits, the heartbeat interval and the send queues with its seed. These are
//! properties of the nodes, so unlike faults they still apply after healing.

use super::TIMEOUT_CAP_MS;
use crate::network::Network;
use crate::report::Timing;
use synod_consensus_core::committee::Limits;
use synod_consensus_core::random::Random;

/// Returns the limits of measurements and scripted runs.
pub(super) fn fixed(timing: Timing, transaction_bytes: usize) -> Limits {
    let is_unbounded = matches!(timing, Timing::UnknownBound | Timing::Asynchronous);
    Limits {
        timeout_cap_ms: if is_unbounded { u64::MAX } else { TIMEOUT_CAP_MS },
        in_flight: 6,
        window: 12,
        batch_bytes: 65 * transaction_bytes,
        batch_transactions: 8,
        eager_bytes: 3 * transaction_bytes as u64,
        retained_slots: 6,
        retained_bytes: 250 * transaction_bytes,
        final_payload_bytes: 2 * transaction_bytes,
        journal_bytes: 1_250 * transaction_bytes,
        promise_part: 2,
        counter_limit: 40,
        ..Limits::default()
    }
}

/// Enables heartbeat blocks in a third of the runs, and changes the batch limits in half of them.
pub(super) fn vary(limits: &mut Limits, transaction_bytes: usize, random: &mut Random) {
    if random.chance(333_333) {
        limits.idle_block_ms = Some(random.between(100, 1_200));
    }
    if random.chance(500_000) {
        return;
    }
    let mut one_of = |choices: &[usize]| *random.pick(choices).expect("not empty");
    limits.batch_transactions = one_of(&[2, 4, 8, 32]);
    limits.batch_bytes = one_of(&[8, 16, 65]) * transaction_bytes;
    limits.least_batch_bytes = 8 * transaction_bytes;
    limits.eager_bytes = (one_of(&[1, 3, 8]) * transaction_bytes) as u64;
    limits.linger_after_bytes = one_of(&[3, 65]) * transaction_bytes;
    limits.in_flight = one_of(&[1, 2, 6, 12]) as u64;
    // A lagging member is served `in_flight` full payloads per timeout. A real node retains twice as many, and much
    // more could not be served within the liveness bound.
    limits.retained_slots = (one_of(&[2, 6, 32]) as u64).min(4 * limits.in_flight);
    limits.retained_bytes = one_of(&[16, 250]) * transaction_bytes;
}

/// Returns the number of pending transactions at which simulated clients stop submitting. Simulated blocks are small,
/// so a longer backlog could fail the liveness check (A6) although consensus never stalled.
pub(super) fn backlog_limit(limits: &Limits) -> usize {
    let batches = (2 * limits.in_flight as usize).min(6);
    batches * limits.batch_transactions.min(8)
}

/// Gives each link a send queue that holds a few payloads, and takes up to 32 ms to drain (S-N7).
pub(super) fn bound_send_queues(network: &mut Network, transaction_bytes: usize, random: &mut Random) {
    let us_per_transaction = random.between(200, 1_000);
    network.narrow(us_per_transaction.div_ceil(transaction_bytes as u64));
    network.bound_send_queues(random.between(6, 32) as usize * transaction_bytes);
}
