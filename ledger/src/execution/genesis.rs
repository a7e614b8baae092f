//! The state and the block of a genesis.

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

/// A genesis and its block. The block is computed only when it is needed, because hashing the whole first
/// state takes time, and a start from a checkpoint does not need it.
#[derive(Debug)]
pub struct Beginning {
    genesis: Arc<Genesis>,
    block: OnceLock<Block>,
}

impl Beginning {
    /// The beginning of a network.
    pub fn new(genesis: Genesis) -> Self {
        Self { genesis: Arc::new(genesis), block: OnceLock::new() }
    }

    /// The genesis document.
    pub fn genesis(&self) -> &Arc<Genesis> {
        &self.genesis
    }

    /// The block at height 0.
    pub fn block(&self) -> &Block {
        self.block.get_or_init(|| genesis_block(&self.genesis))
    }
}

/// The first state: the allocated balances, the contracts, the lists, and the fee meter with the initial base fee.
pub fn genesis_entries(genesis: &Genesis) -> Entries {
    let genesis = genesis.whole();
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
    let (slots, register) = super::lists::first(&genesis.consortium);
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

/// The block at height 0. Its parent is the genesis hash. Its target is the first one of proof of work, or
/// none under a committee.
pub fn genesis_block(genesis: &Genesis) -> Block {
    let commitment = Commitment {
        format: FORMAT_VERSION,
        position: Position::default(),
        height: Height(0),
        millis: (genesis.time.0 % 1000) as u16,
        transactions_root: transactions_root(&[]),
        state_root: Trie::from_leaves(leaves::all(&genesis_entries(genesis))).root(),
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
