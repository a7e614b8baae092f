//! Holds transactions until the tests ask for a block. They cannot wait in a node's mempool, because the backups
//! would suspect the leader of censorship.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use alloy_primitives::{Address, B256};
use synod_api::types::ErrorCode;
use synod_types::{Gas, TransactionId, VerifiedTransaction};

use crate::request::{Outcome, RpcError};

/// The maximum number of held transactions.
const MAX_COUNT: usize = 1_000;
/// The maximum total size of the held transactions, in bytes. They all fit into one block and one request.
const MAX_BYTES: usize = 2 << 20;
/// The gas estimate for a call to a contract whose creation is still held.
const GAS_FOR_HELD_CONTRACT: u64 = 1_000_000;

/// The transactions that are in no block yet, in the order of their arrival.
#[derive(Debug, Clone, Default)]
pub(crate) struct Held(Vec<VerifiedTransaction>);

impl Held {
    /// Adds a transaction. It replaces a transaction with the same sender and nonce if its fee and its tip are both 10 %
    /// higher, and then returns that transaction's id.
    pub(crate) fn insert(&mut self, new: VerifiedTransaction) -> Outcome<Option<TransactionId>> {
        let mut replaced = None;
        if let Some(old) = self.with_nonce(new.sender(), new.body().nonce) {
            if old.id() == new.id() {
                return Err(RpcError::new(ErrorCode::Unavailable, "already known"));
            }
            let is_higher = |old: u128, new: u128| new >= old.saturating_add(old / 10);
            if !is_higher(old.body().max_fee, new.body().max_fee)
                || !is_higher(old.body().max_tip, new.body().max_tip)
            {
                let message = "the fee and the tip must be 10 % higher than those of the held transaction";
                return Err(RpcError::new(ErrorCode::ReplacementUnderpriced, message));
            }
            replaced = Some(old.id());
        }

        let is_too_many = replaced.is_none() && self.0.len() >= MAX_COUNT;
        if is_too_many || self.bytes() + new.transaction().encoded_length() > MAX_BYTES {
            let message = format!(
                "the gateway holds at most {MAX_COUNT} transactions and {} MiB; call evm_mine first",
                MAX_BYTES >> 20
            );
            return Err(RpcError::new(ErrorCode::PoolFull, message));
        }
        self.0.retain(|held| Some(held.id()) != replaced);
        self.0.push(new);
        Ok(replaced)
    }

    fn with_nonce(&self, sender: Address, nonce: u64) -> Option<&VerifiedTransaction> {
        self.0.iter().find(|held| held.sender() == sender && held.body().nonce == nonce)
    }

    pub(crate) fn find(&self, hash: B256) -> Option<&VerifiedTransaction> {
        self.0.iter().find(|transaction| transaction.id().0 == hash)
    }

    /// Removes a transaction, and returns true if it was held.
    pub(crate) fn remove(&mut self, hash: B256) -> bool {
        self.0.extract_if(.., |transaction| transaction.id().0 == hash).count() > 0
    }

    /// Drops the transactions whose nonces other transactions have used. `nonces` has each sender's next nonce.
    pub(crate) fn drop_used_nonces(&mut self, nonces: &BTreeMap<Address, u64>) {
        self.0.retain(|held| held.body().nonce >= nonces[&held.sender()]);
    }

    /// Drops each transaction that a block has left out although it was its sender's next one, paid `base_fee` and fitted
    /// into `gas_left`. The ledger has rejected it, usually because earlier transactions have spent the funds. If it stayed,
    /// it would block its sender, and run unasked in a later test. So would the sender's later ones, which go too.
    pub(crate) fn drop_rejected(&mut self, nonces: &BTreeMap<Address, u64>, base_fee: u128, gas_left: Gas) {
        let had_chance =
            |held: &VerifiedTransaction| held.body().max_fee >= base_fee && held.body().gas_limit <= gas_left;
        for (sender, nonce) in nonces {
            if self.with_nonce(*sender, *nonce).is_some_and(had_chance) {
                self.0.retain(|held| held.sender() != *sender);
            }
        }
    }

    pub(crate) fn len(&self) -> usize {
        self.0.len()
    }

    pub(crate) fn senders(&self) -> BTreeSet<Address> {
        self.0.iter().map(VerifiedTransaction::sender).collect()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn bytes(&self) -> usize {
        self.0.iter().map(|transaction| transaction.transaction().encoded_length()).sum()
    }

    /// Returns the first nonce from `nonce` upwards that no held transaction of `sender` uses.
    pub(crate) fn next_nonce(&self, sender: Address, mut nonce: u64) -> u64 {
        while self.with_nonce(sender, nonce).is_some() {
            nonce += 1;
        }
        nonce
    }

    /// Raises a node's gas estimate if a held transaction creates the called contract `to`. The node has not seen that
    /// transaction, and so has estimated a plain transfer.
    pub(crate) fn correct_estimate(&self, to: Option<Address>, gas: u64) -> u64 {
        let mut creations = self.0.iter().filter(|held| held.body().to.is_none());
        let is_created = creations.any(|held| Some(held.sender().create(held.body().nonce)) == to);
        if is_created { gas.max(GAS_FOR_HELD_CONTRACT) } else { gas }
    }

    /// Returns the transactions in the order of a block, each with whether it follows its sender's nonce in `nonces`
    /// without a gap.
    pub(crate) fn list(&self, nonces: &BTreeMap<Address, u64>) -> Vec<(VerifiedTransaction, bool)> {
        let mut next_nonces = nonces.clone();
        let mut listed = Vec::new();
        for held in self.in_block_order() {
            let next_nonce = next_nonces.entry(held.sender()).or_default();
            let is_executable = held.body().nonce == *next_nonce;
            if is_executable {
                *next_nonce += 1;
            }
            listed.push((held.clone(), is_executable));
        }
        listed
    }

    /// Returns the transactions in Hardhat's order: by tip, then by arrival, and each sender's by nonce.
    pub(crate) fn in_block_order(&self) -> Vec<&VerifiedTransaction> {
        let mut queues: BTreeMap<Address, Vec<(usize, &VerifiedTransaction)>> = BTreeMap::new();
        for (arrival, transaction) in self.0.iter().enumerate() {
            queues.entry(transaction.sender()).or_default().push((arrival, transaction));
        }
        for queue in queues.values_mut() {
            queue.sort_by_key(|(_, transaction)| Reverse(transaction.body().nonce));
        }
        let priority = |queue: &&mut Vec<(usize, &VerifiedTransaction)>| {
            queue.last().map(|(arrival, transaction)| (transaction.body().max_tip, Reverse(*arrival)))
        };
        let mut ordered = Vec::new();
        while let Some((_, transaction)) = queues.values_mut().max_by_key(priority).and_then(Vec::pop) {
            ordered.push(transaction);
        }
        ordered
    }
}
