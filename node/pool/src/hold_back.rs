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
//!
//! Only the node that proposed the failed transaction throttles its sender. These are the most unpaid
//! transactions that one node can send through consensus:
//!
//! - None, if a single leader proposes all blocks and the base fee is steady.
//! - One transaction of a delegated account (EIP-7702), if a paying transaction calls that account and so
//!   spends its balance or nonce.
//! - All payloads in flight, if the base fee rises or another member's block is executed before them. Each
//!   funded account can cause that once, and once more for each transaction that it pays for. Otherwise, each
//!   such event wastes one transaction per account.

use hashlink::LinkedHashMap;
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

/// The senders that may have only one transaction in unexecuted proposals at a time. A sender is throttled
/// when it causes one of its proposed transactions to be skipped at execution, which wastes block space
/// without paying a fee. The sender stays on this list even if it has no pending transactions left.
#[derive(Debug, Default)]
pub(super) struct Throttled {
    /// For each throttled sender, the nonce of the transaction that was skipped at execution. The throttling
    /// ends once the account has used that nonce.
    nonces: LinkedHashMap<Address, u64>,
}

impl Throttled {
    fn insert(&mut self, sender: Address, nonce: u64) {
        self.nonces.replace(sender, nonce);
        if self.nonces.len() > MAX_THROTTLED {
            self.nonces.pop_front();
        }
    }

    pub(super) fn contains(&self, queue: &Queue) -> bool {
        self.nonces.get(&queue.sender).is_some_and(|left_out| queue.account.nonce <= *left_out)
    }
}

impl Pool {
    /// Updates the mempool after execution has skipped some transactions of a payload (a proposed batch),
    /// which `digest` identifies. Throttles the senders that are at fault, and removes transactions that can
    /// never become valid.
    ///
    /// `next_nonce` returns an account's nonce after the block. Call this method before [`Offers::end`].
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

    /// Returns one sender's pending transactions that can be proposed next, in nonce order. `offers`
    /// describes the earlier proposals that have not been executed yet. Transactions that those proposals
    /// contain or would invalidate are excluded.
    pub(super) fn proposable<'a>(
        &self,
        queue: &'a Queue,
        offers: &'a Offers,
    ) -> impl Iterator<Item = &'a Entry> + use<'a> {
        let in_flight = offers.transaction_count_of(&queue.sender);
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
            !expires && !offers.authorization_uses_nonce(queue.sender, entry.nonce)
        };
        queue.executable().take(limit).filter(|entry| !offers.has(entry.id)).take_while(stays_valid)
    }

    /// Returns true if a transaction that is valid up to `last_height` may expire between being proposed and
    /// being executed.
    pub(super) fn is_near_deadline(&self, last_height: u64) -> bool {
        last_height < self.height.0.saturating_add(NEAR_DEADLINE_BLOCKS)
    }
}
