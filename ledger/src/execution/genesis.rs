//! Derives the initial state and block 0 from a genesis document.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use synod_types::block::{FORMAT_VERSION, HEADER_VERSION, transactions_root};
use synod_types::committee::COMMITTEE_ADDRESS;
use synod_types::hash::list_root;
use synod_types::{
    Address, B256, Block, BlockHash, Bloom, Commitment, Gas, Genesis, Header, Height, Position,
};

use crate::state::{Account, Entries, Record, RecordKey, System, leaves};
use crate::trie::Trie;

/// A genesis document and its lazily computed block 0. Hashing the initial state is slow, and a node that
/// starts from a checkpoint does not need the block.
#[derive(Debug)]
pub struct Beginning {
    genesis: Arc<Genesis>,
    block: OnceLock<Block>,
}

impl Beginning {
    /// Wraps a genesis document, without computing its block yet.
    pub fn new(genesis: Genesis) -> Self {
        Self { genesis: Arc::new(genesis), block: OnceLock::new() }
    }

    /// Returns the genesis document.
    pub fn genesis(&self) -> &Arc<Genesis> {
        &self.genesis
    }

    /// Returns the block at height 0, computing it on first use.
    pub fn block(&self) -> &Block {
        self.block.get_or_init(|| genesis_block(&self.genesis))
    }
}

/// Returns the initial state: the allocated balances, the contracts, the allowlists and the initial base fee.
pub fn genesis_entries(genesis: &Genesis) -> Entries {
    let genesis = genesis.with_initial_state();
    let funded = genesis.alloc.iter().filter(|(_, balance)| !balance.is_zero());
    let mut accounts: BTreeMap<_, _> =
        funded.map(|(address, balance)| (*address, Account::funded(*balance))).collect();
    let mut records = Vec::new();
    let mut code = BTreeMap::new();
    for (address, contract) in &genesis.contracts {
        let account = accounts.entry(*address).or_default();
        account.nonce = contract.nonce;
        if !contract.code.is_empty() {
            let hash = synod_vm::code::code_hash(&contract.code);
            account.code_hash = Some(Box::new(hash));
            code.insert(hash, contract.code.clone());
        }
        let filled = contract.storage.iter().filter(|(_, value)| !value.is_zero());
        records.extend(
            filled.map(|(slot, value)| (RecordKey::Slot(*address, *slot), Record::Slot((*value).into()))),
        );
    }
    let (slots, register) = super::lists::genesis_storage(&genesis.consortium);
    records.extend(
        slots
            .into_iter()
            .map(|(slot, value)| (RecordKey::Slot(COMMITTEE_ADDRESS, slot), Record::Slot(value))),
    );
    records.sort_by_key(|(key, _)| *key);
    code.extend(register);
    Entries {
        accounts: accounts.into_iter().filter(|(_, account)| !account.is_empty()).collect(),
        records,
        code: code.into_iter().collect(),
        system: System { base_fee: genesis.initial_base_fee(), ..System::default() },
    }
}

/// Builds the block at height 0, whose parent hash is the hash of the genesis document. Its `bits` field is
/// the initial proof-of-work target, or 0 under a committee.
pub fn genesis_block(genesis: &Genesis) -> Block {
    let commitment = Commitment {
        format: FORMAT_VERSION,
        position: Position::default(),
        height: Height(0),
        millis: (genesis.time.0 % 1000) as u16,
        transactions_root: transactions_root(&[]),
        state_root: genesis
            .initial_state_root(|| Trie::from_leaves(leaves::all(&genesis_entries(genesis))).root()),
        receipts_root: list_root::<[u8; 0]>([]),
        logs_bloom: Bloom::ZERO,
        gas_used: Gas(0),
        gas_limit: genesis.limits.block_gas,
        base_fee: genesis.initial_base_fee(),
        proposer: Address::ZERO,
        fee_recipient: Address::ZERO,
        next_committee: B256::ZERO,
        extra_nonce: 0,
    };
    let header = Header {
        version: HEADER_VERSION,
        parent: BlockHash(genesis.hash()),
        commitment: commitment.digest(),
        time: genesis.time.seconds() as u32,
        bits: if genesis.ordering.has_committee() { 0 } else { genesis.pow.bits },
        nonce: 0,
    };
    Block { header, commitment, transactions: Vec::new() }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};

    use super::*;

    #[test]
    fn the_initial_state_of_a_large_genesis_is_hashed_once_for_all_its_clones() {
        let whole = Arc::new(crate::testing::genesis());
        let loads = Arc::new(AtomicUsize::new(0));
        let lean = whole.without_initial_state(Arc::new({
            let whole = Arc::clone(&whole);
            let loads = Arc::clone(&loads);
            move || {
                loads.fetch_add(1, Ordering::Relaxed);
                Arc::clone(&whole)
            }
        }));
        for clone in [lean.clone(), lean] {
            assert_eq!(genesis_block(&clone), genesis_block(&whole));
        }
        assert_eq!(loads.load(Ordering::Relaxed), 1);
    }
}
