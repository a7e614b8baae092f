//! Tracks the payloads (transaction batches) that this node has proposed and that are still *in flight*, that
//! is, not yet executed.
//!
//! Their transactions stay in the mempool until a block includes them, and must not be selected for another
//! payload in the meantime.
//!
//! A new epoch clears all payloads in flight at once. The protocol's report of an abandoned proposal could be
//! lost, and its transactions would then block their senders for ever.

use std::collections::{BTreeMap, BTreeSet};

use foldhash::HashMap;
use synod_types::{Address, B256, TransactionId, U256, VerifiedTransaction};

/// The transactions selected for a new proposal, with the nonces that their EIP-7702 authorizations consume.
#[derive(Debug, Default)]
pub struct Selection {
    transactions: Vec<VerifiedTransaction>,
    authorized: BTreeSet<(Address, u64)>,
}

impl Selection {
    /// Creates the transaction list of a proposal. An EIP-7702 authorization uses up a nonce of its signer,
    /// so a later transaction with that nonce would be invalid. Such a transaction is dropped, together with
    /// its sender's subsequent ones.
    ///
    /// Recovering the authorizations' signers is slow, so do not hold the mempool lock during this call.
    pub fn new(mut transactions: Vec<VerifiedTransaction>, chain_id: u64) -> Self {
        let mut authorized = BTreeSet::new();
        let mut dropped_senders = BTreeSet::new();
        transactions.retain(|transaction| {
            let sender = transaction.sender();
            let body = transaction.body();
            if authorized.contains(&(sender, body.nonce)) || dropped_senders.contains(&sender) {
                dropped_senders.insert(sender);
                return false;
            }
            for authorization in body.authorizations {
                // Anybody can replay an authorization of another chain, so that must not delay its signer.
                let is_for_chain =
                    authorization.chain_id.is_zero() || authorization.chain_id == U256::from(chain_id);
                if is_for_chain && let Some(authority) = authorization.authority() {
                    authorized.insert((authority, authorization.nonce));
                }
            }
            true
        });
        Self { transactions, authorized }
    }

    /// Returns the selected transactions in execution order.
    pub fn transactions(&self) -> &[VerifiedTransaction] {
        &self.transactions
    }

    /// Consumes the selection and returns its transactions.
    pub fn into_transactions(self) -> Vec<VerifiedTransaction> {
        self.transactions
    }
}

/// The transaction batches (payloads) that this node has proposed and that have not been executed yet,
/// indexed by digest.
#[derive(Debug, Default)]
pub struct Offers {
    offers: BTreeMap<B256, Vec<TransactionId>>,
    taken: HashMap<TransactionId, InFlight>,
    /// The number of proposed but unexecuted transactions per sender, including those that have left the
    /// mempool.
    senders: HashMap<Address, usize>,
    /// For each proposed batch of transactions, the (account, nonce) pairs that its EIP-7702 authorizations
    /// will use up. The key is the batch's digest.
    authorized: BTreeMap<B256, BTreeSet<(Address, u64)>>,
    /// The total size of the proposed transactions, cached because it is read whenever transactions arrive.
    bytes: usize,
    /// The number of transaction batches that this node has proposed so far.
    pub(super) begun: u64,
}

/// A transaction that has been proposed but not yet executed.
#[derive(Debug)]
struct InFlight {
    bytes: usize,
    sender: Option<Address>,
}

impl Offers {
    /// Records a batch of transactions that this node has just proposed. Until the batch is executed, the
    /// mempool does not select transactions that the batch would invalidate.
    pub fn propose(&mut self, digest: B256, selection: &Selection) {
        let in_flight = selection.transactions.iter().map(|transaction| {
            let bytes = transaction.transaction().encoded_length();
            (transaction.id(), InFlight { bytes, sender: Some(transaction.sender()) })
        });
        self.insert(digest, in_flight);
        if !selection.authorized.is_empty() {
            self.authorized.insert(digest, selection.authorized.clone());
        }
    }

    /// Records a proposed batch of transactions, given only their IDs and sizes. Prefer [`Self::propose`],
    /// which also tracks senders and EIP-7702 authorizations.
    pub fn begin(&mut self, digest: B256, transactions: impl IntoIterator<Item = (TransactionId, usize)>) {
        self.insert(
            digest,
            transactions.into_iter().map(|(id, bytes)| (id, InFlight { bytes, sender: None })),
        );
    }

    /// Stops tracking a transaction that has been included in a block and has left the mempool.
    pub fn included(&mut self, id: TransactionId) {
        let Some(in_flight) = self.taken.remove(&id) else { return };
        self.bytes -= in_flight.bytes;
        if let Some(sender) = in_flight.sender
            && let Some(count) = self.senders.get_mut(&sender)
        {
            *count -= 1;
            if *count == 0 {
                self.senders.remove(&sender);
            }
        }
    }

    /// Stops tracking a proposed batch of transactions, because it has been executed or abandoned.
    pub fn end(&mut self, digest: B256) {
        self.authorized.remove(&digest);
        for id in self.offers.remove(&digest).unwrap_or_default() {
            self.included(id);
        }
    }

    /// Returns true if the transaction has been proposed but not yet executed.
    pub fn has(&self, id: TransactionId) -> bool {
        self.taken.contains_key(&id)
    }

    /// Returns the total size of the proposed but unexecuted transactions, in bytes.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    pub(super) fn has_payload(&self, digest: B256) -> bool {
        self.offers.contains_key(&digest)
    }

    pub(super) fn payload_count(&self) -> u64 {
        self.offers.len() as u64
    }

    /// Returns the number of the sender's transactions that have been proposed but not yet executed.
    pub(super) fn transaction_count_of(&self, sender: &Address) -> usize {
        self.senders.get(sender).copied().unwrap_or(0)
    }

    /// Returns true if an EIP-7702 authorization in a proposed payload consumes this nonce of the account.
    pub(super) fn authorization_uses_nonce(&self, account: Address, nonce: u64) -> bool {
        self.authorized.values().any(|authorized| authorized.contains(&(account, nonce)))
    }

    fn insert(&mut self, digest: B256, transactions: impl Iterator<Item = (TransactionId, InFlight)>) {
        let mut ids = Vec::with_capacity(transactions.size_hint().0);
        for (id, in_flight) in transactions {
            // A transaction that is offered twice counts once.
            self.included(id);
            self.bytes += in_flight.bytes;
            if let Some(sender) = in_flight.sender {
                *self.senders.entry(sender).or_default() += 1;
            }
            self.taken.insert(id, in_flight);
            ids.push(id);
        }
        self.offers.insert(digest, ids);
        self.begun += 1;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_proposed_transaction_counts_as_in_flight_until_it_is_included_or_its_payload_ends() {
        let one = B256::repeat_byte(1);
        let two = B256::repeat_byte(2);
        let id = |number| TransactionId(B256::repeat_byte(number));
        let mut offers = Offers::default();
        offers.begin(one, [(id(10), 100), (id(11), 50)]);
        offers.begin(two, [(id(12), 7)]);
        assert_eq!((offers.bytes(), offers.has(id(11)), offers.has(id(13))), (157, true, false));
        offers.included(id(10));
        offers.included(id(13));
        assert_eq!((offers.bytes(), offers.has(id(10))), (57, false));
        offers.end(one);
        offers.end(one);
        assert_eq!((offers.bytes(), offers.has(id(11))), (7, false));
        offers.begin(two, [(id(12), 9)]);
        assert_eq!(offers.bytes(), 9, "offered twice, but counted once");
        offers.end(two);
        assert_eq!(offers.bytes(), 0);
    }
}
