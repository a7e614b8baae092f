//! Obtains the genesis that has the trusted hash, and caches a summary of it.
//!
//! The hash covers every initial balance, so the document can be verified only as a whole, which takes seconds if it
//! lists many accounts. Later commands read the summary instead. They need the document again only to prove an account
//! while the chain has no block after the genesis.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use synod_types::{Address, B256, Genesis};

use super::Fault;
use crate::node::{CallError, Node};

/// The maximum size of a genesis file, in bytes.
const GENESIS_LIMIT: usize = 1024 * 1024 * 1024;

/// The values of a genesis that a wallet needs. The initial balances and code are not among them.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct GenesisSummary {
    #[serde(with = "synod_types::codec::fixed")]
    hash: B256,
    /// The initial base fee. If the genesis disables fees, this is the base fee that would apply with fees enabled.
    pub base_fee: u128,
    /// True if the rule `payment_names` applies from the first block.
    pub has_payment_names: bool,
    /// The intended time between mined blocks, in seconds.
    pub spacing_seconds: u64,
    /// The number of confirmations after which a mined block is settled.
    pub settled_depth: u64,
    /// The initial nonces that are not zero, by address.
    nonces: BTreeMap<[u8; 20], u64>,
}

impl GenesisSummary {
    /// Summarises `genesis`, whose hash the caller has verified to be `hash`.
    pub fn new(genesis: &Genesis, hash: B256) -> Self {
        let used = genesis.contracts.iter().filter(|(_, account)| account.nonce > 0);
        Self {
            hash,
            base_fee: genesis.initial_base_fee().max(genesis.fees.base_fee_floor.into()),
            has_payment_names: genesis.has_payment_names(),
            spacing_seconds: genesis.pow.spacing_seconds.into(),
            settled_depth: genesis.pow.settled_depth,
            nonces: used.map(|(address, account)| (address.into_array(), account.nonce)).collect(),
        }
    }

    /// Returns an account's initial nonce.
    pub fn nonce(&self, account: Address) -> u64 {
        self.nonces.get(&account.into_array()).copied().unwrap_or_default()
    }
}

impl Node {
    /// Returns the summary of the trusted genesis. Returns `None` if the client trusts no genesis hash, or if the genesis
    /// is unavailable.
    pub fn trusted_genesis(&self) -> Option<&GenesisSummary> {
        let checks = &self.checks;
        if checks.trust.genesis_hash.is_zero() {
            return None;
        }
        if checks.genesis_summary.get().is_none() {
            match checks.store.genesis_summary().filter(|kept| kept.hash == checks.trust.genesis_hash) {
                Some(kept) => return Some(checks.genesis_summary.get_or_init(|| kept)),
                None => self.proven_genesis().ok()?,
            };
        }
        checks.genesis_summary.get()
    }

    /// Returns the whole genesis that has the trusted hash, and caches its summary.
    pub(super) fn proven_genesis(&self) -> Result<&Genesis, Fault> {
        let checks = &self.checks;
        if let Some(genesis) = checks.genesis.get() {
            return Ok(genesis);
        }
        let genesis = match self.genesis_from_files() {
            Some(genesis) => genesis,
            None => self.genesis_from_node()?,
        };
        checks.genesis_summary.get_or_init(|| {
            let summary = GenesisSummary::new(&genesis, checks.trust.genesis_hash);
            checks.store.save_genesis_summary(&summary);
            summary
        });
        Ok(checks.genesis.get_or_init(|| genesis))
    }

    fn genesis_from_files(&self) -> Option<Genesis> {
        let trust = &self.checks.trust;
        trust
            .genesis_files
            .iter()
            .filter_map(|path| synod_files::read::read_text(path, GENESIS_LIMIT).ok())
            .filter_map(|text| Genesis::from_json(&text).ok())
            .find(|genesis| genesis.hash() == trust.genesis_hash)
    }

    fn genesis_from_node(&self) -> Result<Genesis, Fault> {
        let trust = &self.checks.trust;
        let given = match self.genesis() {
            Err(CallError::Refused(_)) => None,
            answer => Genesis::from_json(&answer?.to_string()).ok(),
        };
        match given {
            Some(genesis) if genesis.hash() == trust.genesis_hash => Ok(genesis),
            Some(_) => {
                Err(Fault::Refuted(format!("its genesis does not have the hash {}", trust.genesis_hash)))
            }
            None => {
                let step = trust
                    .genesis_files
                    .first()
                    .map(|path| format!("; copy it from a node's data directory to {}", path.display()));
                Err(Fault::Unusable(format!(
                    "the node gives no genesis that can be read{}",
                    step.unwrap_or_default()
                )))
            }
        }
    }
}
