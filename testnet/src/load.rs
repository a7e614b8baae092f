//! Generates a steady load of signed transfers, and records which of them were acknowledged.
//!
//! Each funded `devN` account pays small amounts to its own set of addresses, with consecutive nonces. A
//! transfer counts as acknowledged once a node reports it in a block that is at least six deep or, under a
//! committee, in a certified block (A5). From then on, in a run without partitions, every node must report
//! the transfer as included.

use std::collections::BTreeMap;
use std::time::Instant;

use alloy_primitives::{Address, B256, Bytes, U256};
use synod_api::types::TransactionStatus;
use synod_types::{Gas, NativeTransaction, SecretKey, Transaction, TransactionId, test_accounts};

use crate::client::Client;
use crate::error::TestnetError;

/// The block depth at which a transfer counts as acknowledged under proof of work.
pub const ACKNOWLEDGED_DEPTH: u64 = 6;
/// The condition under which the load generator considers a transfer confirmed (acknowledged). The network
/// must never lose such a transfer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Acknowledged {
    /// The transfer's block is [`ACKNOWLEDGED_DEPTH`] blocks deep. Used under proof of work.
    Deep,
    /// The transfer's block has a finality certificate. Used under a committee.
    Settled,
}

/// The number of transfers that one account keeps in flight.
const WINDOW: u64 = 16;
/// The amount of each transfer, in wei.
const VALUE: u128 = 1_000_000_000_000_000;

/// A sending account and its unacknowledged transfers.
#[derive(Debug)]
struct Payer {
    key: SecretKey,
    address: Address,
    /// The lowest nonce without an acknowledged transfer.
    done: u64,
    /// The transactions that are submitted but not acknowledged yet, by nonce.
    waiting: BTreeMap<u64, (TransactionId, Transaction)>,
}

/// A generator of transfers that tracks which ones the network has acknowledged.
#[derive(Debug)]
pub struct Load {
    rule: Acknowledged,
    chain_id: u64,
    genesis: B256,
    payers: Vec<Payer>,
    /// The acknowledged transfers, with the heights of their blocks.
    acknowledged: BTreeMap<TransactionId, u64>,
    /// The ids of the acknowledged transfers, in order of acknowledgement.
    order: Vec<TransactionId>,
    /// The chain's progress as the load generator saw it. An entry of time and block height is added whenever
    /// a transfer is confirmed in a higher block than before.
    final_heights: Vec<(Instant, u64)>,
    /// The block heights of the first sending account's transfers, by nonce.
    first: BTreeMap<u64, u64>,
    submitted: u64,
}

impl Load {
    /// Creates a load generator that sends from the first `payers` dev accounts, starting at their current
    /// nonces. The last dev account is left to other commands. If they shared an account with the generator,
    /// they could use up the nonce of one of its transfers.
    ///
    /// # Errors
    /// Fails if the node does not respond.
    pub async fn new(client: &Client, payers: u8, rule: Acknowledged) -> Result<Self, TestnetError> {
        let status = client.status().await?;
        let mut list = Vec::new();
        for index in 0..payers.min(test_accounts::DEV_ACCOUNTS - 1) {
            let key = test_accounts::dev_key(index);
            let address = synod_types::address::address_of(&key.public());
            let done = client.account(&address).await?.nonce;
            list.push(Payer { key, address, done, waiting: BTreeMap::new() });
        }
        Ok(Self {
            rule,
            chain_id: status.chain_id,
            genesis: status.genesis_hash,
            payers: list,
            acknowledged: BTreeMap::new(),
            order: Vec::new(),
            final_heights: Vec::new(),
            first: BTreeMap::new(),
            submitted: 0,
        })
    }

    /// Returns the condition under which this load counts a transfer as acknowledged.
    pub fn rule(&self) -> Acknowledged {
        self.rule
    }

    /// Returns the number of transfers submitted so far.
    pub fn submitted(&self) -> u64 {
        self.submitted
    }

    /// Returns the acknowledged transfers, with the heights of their blocks.
    pub fn acknowledged(&self) -> &BTreeMap<TransactionId, u64> {
        &self.acknowledged
    }

    /// Returns the chain's progress as the load generator saw it, oldest first: the time and block height
    /// whenever a transfer was confirmed in a higher block than before.
    pub fn told(&self) -> &[(Instant, u64)] {
        &self.final_heights
    }

    /// Returns the first sending account's address, and the block heights of its transfers by nonce.
    pub fn first_payer(&self) -> (Address, &BTreeMap<u64, u64>) {
        (self.payers[0].address, &self.first)
    }

    /// Returns the number of transfers that have been submitted but not acknowledged.
    pub fn waiting(&self) -> usize {
        self.payers.iter().map(|payer| payer.waiting.len()).sum()
    }

    /// Submits transfers through `client` until every account has `WINDOW` unconfirmed transfers. Rejections
    /// and unreachable nodes are ignored, because the next call safely resubmits the same transactions.
    pub async fn submit(&mut self, client: &Client) {
        let Ok(fees) = client.fees().await else { return };
        let fee = fees.next_base_fee.max(fees.base_fee).saturating_mul(4).saturating_add(fees.suggested_tip);
        for payer in &mut self.payers {
            for nonce in payer.done..payer.done.saturating_add(WINDOW) {
                let chain_id = self.chain_id;
                let genesis = self.genesis;
                let is_new = !payer.waiting.contains_key(&nonce);
                let (_, transaction) = payer.waiting.entry(nonce).or_insert_with(|| {
                    transfer(&payer.key, chain_id, genesis, nonce, fee, fees.suggested_tip)
                });
                if client.submit(transaction).await.is_ok() && is_new {
                    self.submitted += 1;
                }
            }
        }
    }

    /// Resubmits all pending transfers without creating new ones. A node may have crashed or lost its disk
    /// before it gossiped them.
    pub async fn offer_again(&self, client: &Client) {
        for (_, transaction) in self.payers.iter().flat_map(|payer| payer.waiting.values()) {
            // A node that already has the transfer may reject or accept it; either is fine.
            let _ = client.submit(transaction).await;
        }
    }

    /// Queries the pending transfers, and records those that are now final or deep enough as acknowledged.
    pub async fn observe(&mut self, client: &Client) {
        for (index, payer) in self.payers.iter_mut().enumerate() {
            let Ok(account) = client.account(&payer.address).await else { return };
            let nonces: Vec<u64> = payer.waiting.range(..account.nonce).map(|(nonce, _)| *nonce).collect();
            for nonce in nonces {
                let (id, _) = payer.waiting[&nonce];
                let Ok(view) = client.transaction(id).await else { return };
                let deep = match self.rule {
                    Acknowledged::Deep => view.depth.is_some_and(|depth| depth >= ACKNOWLEDGED_DEPTH),
                    Acknowledged::Settled => view.settled,
                };
                if view.status == TransactionStatus::Included && deep {
                    let height = view.height.map_or(0, |height| height.0);
                    if self.acknowledged.insert(id, height).is_none() {
                        self.order.push(id);
                    }
                    if self.final_heights.last().is_none_or(|(_, highest)| *highest < height) {
                        self.final_heights.push((Instant::now(), height));
                    }
                    if index == 0 {
                        self.first.insert(nonce, height);
                    }
                    payer.waiting.remove(&nonce);
                    payer.done = payer.done.max(nonce + 1);
                }
            }
        }
    }

    /// Checks the newest `count` confirmed transfers, and returns those that the node does not report as
    /// included. If the node started from a snapshot, transfers from before the snapshot are skipped, because
    /// the node does not have their blocks.
    ///
    /// # Errors
    /// Fails if the node does not respond.
    pub async fn denied(&self, client: &Client, count: usize) -> Result<Vec<TransactionId>, TestnetError> {
        let mut denied = Vec::new();
        let base = client.status().await?.base_height.0;
        let newest = self.order.iter().rev().take(count);
        for &id in newest.filter(|id| self.acknowledged.get(id).is_none_or(|height| *height > base)) {
            if client.transaction(id).await?.status != TransactionStatus::Included {
                denied.push(id);
            }
        }
        Ok(denied)
    }
}

/// Signs a small transfer to one of 64 addresses derived from the sender's key. Returns the id and the
/// transaction.
pub fn transfer(
    key: &SecretKey,
    chain_id: u64,
    genesis: B256,
    nonce: u64,
    max_fee: u128,
    max_tip: u128,
) -> (TransactionId, Transaction) {
    let digest = synod_types::hash::sha256(&[b"synod/load/v1", &key.public().0, &(nonce % 64).to_be_bytes()]);
    let native = NativeTransaction {
        chain_id,
        sender: key.public(),
        nonce,
        max_fee,
        max_tip: max_tip.min(max_fee),
        gas_limit: Gas(21_000),
        to: Some(Address::from_slice(&digest[12..])),
        value: U256::from(VALUE),
        data: Bytes::new(),
        access_list: Vec::new(),
        valid_until: None,
    };
    let id = TransactionId(synod_types::hash::sha256(&[&native.signed_bytes(genesis)]));
    (id, Transaction::Native(native.sign(genesis, key)))
}
