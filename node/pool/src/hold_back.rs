//! Holds back transactions that are valid at the tip, but that the payloads in flight would invalidate.
//!
//! A committee orders a payload before it executes it, and a transaction that is then left out pays nothing. So a
//! proposer skips a transaction, and its sender's later ones, in these cases:
//!
//! - Its `valid_until` is below the height that follows the payloads in flight.
//! - An authorization in flight (EIP-7702) uses its nonce.
//! - The sender's transactions in flight are no longer the front of its queue, because one of them was replaced,
//!   evicted or left out.
//! - The sender is *throttled*, and has a transaction in flight. A sender is throttled when it causes a transaction in
//!   this node's own payload to be left out, until its nonce advances.
//!
//! Each hold ends when the payloads that are in flight now have been executed. By then the transaction can be proposed,
//! or it has left every member's mempool. So a hold does not make an honest leader look like a censor; see `turns`.

use std::collections::{BTreeMap, VecDeque};

use synod_types::{Address, B256, VerifiedTransaction};
use synod_vm::inclusion::LeftOut;

use super::queue::{Entry, Queue};
use super::turns::is_mutant;
use super::validation::is_caused_by_sender;
use super::{Offers, Pool};

/// The maximum number of throttled senders. When the limit is exceeded, the oldest entry is dropped.
const MAX_THROTTLED: usize = 65_536;
/// A transaction that expires within this many blocks of the tip may expire between being proposed and being
/// executed.
const NEAR_DEADLINE_BLOCKS: u64 = 64;

/// The senders that are limited to one proposed transaction at a time, because they caused an ordered
/// transaction to be skipped at execution. An entry outlives the sender's queue, which is often empty by
/// then.
#[derive(Debug, Default)]
pub(super) struct Throttled {
    /// The nonce of each throttled sender's skipped transaction.
    nonces: BTreeMap<Address, u64>,
    oldest_first: VecDeque<Address>,
}

impl Throttled {
    fn insert(&mut self, sender: Address, nonce: u64) {
        if self.nonces.insert(sender, nonce).is_none() {
            self.oldest_first.push_back(sender);
        }
        if self.oldest_first.len() > MAX_THROTTLED
            && let Some(oldest) = self.oldest_first.pop_front()
        {
            self.nonces.remove(&oldest);
        }
    }

    pub(super) fn contains(&self, queue: &Queue) -> bool {
        self.nonces.get(&queue.sender).is_some_and(|left_out| queue.account.nonce <= *left_out)
    }
}

impl Pool {
    /// Handles the transactions that execution skipped in the payload with this digest: throttles senders
    /// that are at fault, and removes transactions that can never become valid.
    ///
    /// `next_nonce` reads the state after the block. Call this method before [`Offers::end`].
    pub fn left_out(
        &mut self,
        offers: &Offers,
        digest: B256,
        left_out: &[(VerifiedTransaction, LeftOut)],
        next_nonce: impl Fn(&Address) -> u64,
    ) {
        // A Byzantine proposer can have any transaction left out, so other members' payloads throttle nobody.
        let is_own = offers.has_payload(digest) || is_mutant("throttle-for-any-payload");
        for (transaction, reason) in left_out {
            let sender = transaction.sender();
            let nonce = transaction.body().nonce;
            if is_own && is_caused_by_sender(reason) && nonce == next_nonce(&sender) {
                self.throttled.insert(sender, nonce);
            }
            if !reason.may_pass_later() {
                self.remove(transaction.id());
            }
        }
    }

    /// Returns the sender's transactions that can be proposed after the payloads already in flight, in nonce
    /// order.
    pub(super) fn proposable<'a>(
        &self,
        queue: &'a Queue,
        offers: &'a Offers,
    ) -> impl Iterator<Item = &'a Entry> + use<'a> {
        let in_flight = offers.count_of(&queue.sender);
        let front_in_flight = queue.executable().take(in_flight).filter(|entry| offers.has(entry.id)).count();
        let limit = if front_in_flight < in_flight && !is_mutant("hold-no-broken-queue") {
            0
        } else if self.throttled.contains(queue) && !is_mutant("hold-no-throttle") {
            1
        } else {
            usize::MAX
        };
        let height = self.next_height().0.saturating_add(offers.payload_count());
        let stays_valid = move |entry: &&Entry| {
            let expires = entry.last_height < height && !is_mutant("hold-no-deadline");
            !expires && !offers.authorizes(queue.sender, entry.nonce)
        };
        queue.executable().take(limit).filter(|entry| !offers.has(entry.id)).take_while(stays_valid)
    }

    /// Returns true if a transaction that is valid up to `last_height` may expire between being proposed and
    /// being executed.
    pub(super) fn is_near_deadline(&self, last_height: u64) -> bool {
        last_height < self.height.0.saturating_add(NEAR_DEADLINE_BLOCKS)
    }
}
