//! Exports the whole last state of a stopped node's data directory in the form of a genesis. The state is
//! verified in the same way as the [balances](super::balances).

use std::collections::BTreeMap;
use std::path::Path;

use synod_ledger::execution::lists::{self, Register};
use synod_ledger::state::{Record, RecordKey, StateRead, View};
use synod_types::committee::COMMITTEE_ADDRESS;
use synod_types::genesis::{Contract, Ordering};
use synod_types::rules::Consortium;
use synod_types::{Address, BlockHash, Genesis, Height, U256};

use super::balances::{BalancesError, DecidedChain, with_decided_chain};

/// The full state after the last block that the committee decided.
#[derive(Debug)]
pub struct CertifiedState {
    /// The height of the block after which the state was read.
    pub height: Height,
    /// The hash of the block after which the state was read.
    pub block_hash: BlockHash,
    /// The number of blocks at the end of the chain that consensus has decided, but for which no finality
    /// certificate is stored.
    pub uncertified: u64,
    /// The exported state, in the form of a genesis for a new network. It is the old genesis with the time,
    /// accounts, consensus protocol, rules and allowlists of the last block.
    pub state: Genesis,
}

/// Reads the certified state from a stopped node's data directory.
pub fn certified_state(folder: &Path) -> Result<CertifiedState, BalancesError> {
    with_decided_chain(folder, |DecidedChain { genesis, chain, uncertified, .. }| {
        let reader = chain.reader();
        let head = chain.reader().head();
        let (alloc, contracts) = accounts(&head.view).ok_or(BalancesError::Unproven(head.height()))?;
        let nodes = Register::of(&head.view).nodes.into_iter().map(|(name, (id, _))| (name, id)).collect();
        let accounts =
            lists::accounts(&head.view).map(|(address, listing)| (address, listing.role)).collect();
        let ordering = reader.record_after(&head).and_then(|record| Ordering::from_name(&record.ordering));
        let mut state = Genesis {
            time: head.time(),
            ordering: ordering.unwrap_or(genesis.ordering),
            members: Vec::new(),
            alloc,
            contracts,
            consortium: Consortium { nodes, accounts, ..genesis.consortium },
            left_out: None,
            ..genesis
        };
        reader.rules_after(&head).settings().write_to(&mut state);
        state.unprotected_transactions &= state.ethereum_transactions;
        Ok(CertifiedState { height: head.height(), block_hash: head.hash, uncertified, state })
    })
}

/// Returns all non-zero balances, and all accounts that have code, storage or a nonce, including the records of
/// payment names. Returns `None` if an account's code is missing.
fn accounts(view: &View) -> Option<(BTreeMap<Address, U256>, BTreeMap<Address, Contract>)> {
    let entries = view.entries();
    let mut balances = BTreeMap::new();
    let mut contracts = BTreeMap::<_, Contract>::new();
    for (address, account) in entries.accounts {
        if !account.balance.is_zero() {
            balances.insert(address, account.balance);
        }
        if account.nonce > 0 {
            contracts.entry(address).or_default().nonce = account.nonce;
        }
        if let Some(hash) = account.code_hash {
            contracts.entry(address).or_default().code = view.code(&hash)?;
        }
    }
    for record in entries.records {
        if let (RecordKey::Slot(address, slot), Record::Slot(value)) = record {
            contracts.entry(address).or_default().storage.insert(slot, value.into());
        }
    }
    // This system account stores the old committee and the allowlists, which must not be copied as raw
    // storage.
    contracts.remove(&COMMITTEE_ADDRESS);
    Some((balances, contracts))
}
