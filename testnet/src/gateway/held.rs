//! Holds transactions until the tests ask for a block. They cannot wait in a node's mempool, because the backups
//! would suspect the leader of censorship.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use alloy_primitives::{Address, B256};
use serde_json::{Value, json};
use synod_api::types::ErrorCode;
use synod_types::ethereum::EthereumTransaction;

use super::request::{Outcome, RpcError, decode};

/// The maximum number of held transactions.
const MAX_COUNT: usize = 1_000;
/// The maximum total size of the held transactions, in bytes. They all fit into one block and one request.
const MAX_BYTES: usize = 2 << 20;
/// The gas estimate for a call to a contract whose creation is still held.
const GAS_FOR_HELD_CONTRACT: u64 = 1_000_000;

/// The transactions that are in no block yet, in the order of their arrival.
#[derive(Debug, Clone, Default)]
pub(super) struct Held(Vec<EthereumTransaction>);

impl Held {
    /// Adds a transaction. It replaces a transaction with the same sender and nonce if it pays 10 % more.
    pub(super) fn insert(&mut self, new: EthereumTransaction) -> Outcome<()> {
        let key = |transaction: &EthereumTransaction| (transaction.sender(), transaction.request().nonce);
        if self.0.len() >= MAX_COUNT || self.bytes() + new.raw().len() > MAX_BYTES {
            let message = format!(
                "txpool is full: the gateway holds at most {MAX_COUNT} transactions and {} MiB; call evm_mine first",
                MAX_BYTES >> 20
            );
            return Err(RpcError::new(ErrorCode::PoolFull, message));
        }
        if let Some(index) = self.0.iter().position(|old| key(old) == key(&new)) {
            let old_fee = self.0[index].request().max_fee;
            if self.0[index].hash() == new.hash() {
                return Err(RpcError::new(ErrorCode::ReplacementUnderpriced, "already known"));
            }
            if new.request().max_fee < old_fee.saturating_add(old_fee / 10) {
                let message = "replacement transaction underpriced: its fee must be 10 % higher";
                return Err(RpcError::new(ErrorCode::ReplacementUnderpriced, message));
            }
            self.0.remove(index);
        }
        self.0.push(new);
        Ok(())
    }

    pub(super) fn find(&self, hash: B256) -> Option<&EthereumTransaction> {
        self.0.iter().find(|transaction| transaction.hash() == hash)
    }

    /// Removes a transaction, and returns true if it was held.
    pub(super) fn remove(&mut self, hash: B256) -> bool {
        self.0.extract_if(.., |transaction| transaction.hash() == hash).count() > 0
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn bytes(&self) -> usize {
        self.0.iter().map(|transaction| transaction.raw().len()).sum()
    }

    /// Returns the first nonce from `nonce` upwards that no held transaction of `sender` uses.
    pub(super) fn next_nonce(&self, sender: Address, mut nonce: u64) -> u64 {
        while self.0.iter().any(|held| held.sender() == sender && held.request().nonce == nonce) {
            nonce += 1;
        }
        nonce
    }

    /// Raises a node's gas estimate if a held transaction creates the contract that `call` calls. The node has not
    /// seen that transaction, and so has estimated a plain transfer.
    pub(super) fn correct_estimate(&self, call: &Value, gas: u64) -> u64 {
        let creations = self.0.iter().filter(|held| held.request().to.is_none());
        let mut created = creations.map(|held| held.sender().create(held.request().nonce));
        match decode::<Address>(&call["to"]) {
            Ok(to) if created.any(|address| address == to) => gas.max(GAS_FOR_HELD_CONTRACT),
            _ => gas,
        }
    }

    /// Returns the transactions in Hardhat's order: by tip, then by arrival, and each sender's by nonce.
    pub(super) fn in_block_order(&self) -> Vec<&EthereumTransaction> {
        let mut queues: BTreeMap<Address, Vec<(usize, &EthereumTransaction)>> = BTreeMap::new();
        for (arrival, transaction) in self.0.iter().enumerate() {
            queues.entry(transaction.sender()).or_default().push((arrival, transaction));
        }
        for queue in queues.values_mut() {
            queue.sort_by_key(|(_, transaction)| Reverse(transaction.request().nonce));
        }
        let priority = |queue: &&mut Vec<(usize, &EthereumTransaction)>| {
            queue.last().map(|(arrival, transaction)| (transaction.request().max_tip, Reverse(*arrival)))
        };
        let mut ordered = Vec::new();
        while let Some((_, transaction)) = queues.values_mut().max_by_key(priority).and_then(Vec::pop) {
            ordered.push(transaction);
        }
        ordered
    }
}

/// Returns the call object that executes like `transaction`, whatever the sender's nonce.
pub(super) fn as_call(transaction: &EthereumTransaction) -> Value {
    let request = transaction.request();
    let access_list = request.access_list.iter();
    let access_list = access_list.map(|item| json!({ "address": item.address, "storageKeys": item.slots }));
    let mut call = json!({
        "from": transaction.sender(),
        "to": request.to,
        "gas": format!("{:#x}", request.gas_limit.0),
        "value": request.value,
        "input": request.data,
        "chainId": request.chain_id.map(|id| format!("{id:#x}")),
        "accessList": Vec::from_iter(access_list),
    });
    if request.kind.has_tip() {
        call["maxFeePerGas"] = format!("{:#x}", request.max_fee).into();
        call["maxPriorityFeePerGas"] = format!("{:#x}", request.max_tip).into();
    } else {
        call["gasPrice"] = format!("{:#x}", request.max_fee).into();
    }
    if !request.authorizations.is_empty() {
        call["authorizationList"] = json!(request.authorizations);
    }
    call
}
