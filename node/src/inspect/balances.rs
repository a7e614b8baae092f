//! Reads the last certified balances from a stopped node's data directory. They can seed a new network when
//! the old network can no longer reach consensus.
//!
//! The blocks are executed and verified as at node startup, and the committee changes are verified from the
//! genesis to the last certificate. Blocks above that certificate are included too: a block enters the log
//! only after it is decided, and its certificate is written up to 100 ms later, by which time its payments
//! may have been reported as final.

use std::path::Path;
use std::sync::Arc;

use synod_ledger::state::StateRead;
use synod_log::blocks::OpenedBlocks;
use synod_types::{Address, BlockHash, Genesis, Height, U256};

use crate::config::Config;
use crate::driver::chain::SharedChain;
use crate::driver::committee::epoch::StoredEpochs;
use crate::driver::committee::proofs::certificates::open_certificates;
use crate::driver::committee::proofs::epoch_ends::successions_from_snapshot;
use crate::driver::committee::proofs::snapshot::SnapshotProof;
use crate::driver::error::NodeError;
use crate::driver::stop::StopHandle;
use crate::driver::storage::block_log::{BLOCKS, open_log};
use crate::driver::storage::stores::open_stores;
use crate::home::{Home, HomeError};

/// The account balances after the last block that the committee decided.
#[derive(Debug)]
pub struct CertifiedBalances {
    /// The network's genesis.
    pub genesis: Genesis,
    /// The consensus protocol of the last certified block's epoch.
    pub ordering: String,
    /// The height of the block after which the balances were read.
    pub height: Height,
    /// The hash of the block after which the balances were read.
    pub block_hash: BlockHash,
    /// The number of validators that signed the last finality certificate.
    pub signers: usize,
    /// The number of blocks at the end of the chain that consensus has decided, but for which no finality
    /// certificate is stored.
    pub uncertified: u64,
    /// Each account's balance, by address.
    pub accounts: Vec<(Address, U256)>,
    /// The balances of contracts, which only the contracts' code can spend.
    pub contracts: Vec<(Address, U256)>,
}

/// An error from reading the certified balances.
#[derive(Debug, thiserror::Error)]
pub enum BalancesError {
    /// The node is running, or the path is not a data directory.
    #[error(transparent)]
    Home(#[from] HomeError),
    /// The network uses proof of work, so it has no finality certificates to verify the balances with.
    #[error("this network uses proof of work, so it has no certified blocks")]
    NotCertified,
    /// The data directory holds no block after the genesis.
    #[error("no block was certified here: this data directory holds only the state of its genesis.json")]
    OnlyGenesis,
    /// The block log is damaged, and must be repaired before balances can be read.
    #[error("blocks/: damaged in its middle; start the node once, which truncates the log before the damage")]
    Damaged,
    /// The last certificate or its state cannot be verified from the genesis.
    #[error(
        "the last certified block, {0}, is missing here or cannot be proven: use the data directory \
         of another member"
    )]
    Unproven(Height),
    /// Any other error that would also prevent the node from starting.
    #[error(transparent)]
    Node(#[from] NodeError),
}

/// Reads the certified balances from a stopped node's data directory.
pub fn certified_balances(folder: &Path) -> Result<CertifiedBalances, BalancesError> {
    with_decided_chain(folder, balances)
}

fn balances(decided: DecidedChain) -> Result<CertifiedBalances, BalancesError> {
    let DecidedChain { genesis, chain, ordering, signers, uncertified } = decided;
    let head = chain.reader().head();
    let height = head.height();
    let block_hash = head.hash;
    let view = chain.reader().view_at(height).map_err(|_| BalancesError::Unproven(height))?;
    let fork = chain.reader().next_rules().fork_at(height);
    let mut accounts = Vec::new();
    let mut contracts = Vec::new();
    for (address, account) in view.entries().accounts {
        // An account that delegates (EIP-7702) has code, but its key still spends its money.
        let code = account.code_hash.and_then(|hash| view.code(&hash));
        let holders = if code.is_some_and(|code| fork.delegate(&code).is_none()) {
            &mut contracts
        } else {
            &mut accounts
        };
        if account.balance > U256::ZERO {
            holders.push((address, account.balance));
        }
    }
    Ok(CertifiedBalances { genesis, ordering, height, block_hash, signers, uncertified, accounts, contracts })
}

/// A stopped node's chain, verified up to its last certificate. See [`CertifiedBalances`] for the meaning of
/// the fields.
pub(super) struct DecidedChain {
    pub(super) genesis: Genesis,
    pub(super) chain: Arc<SharedChain>,
    ordering: String,
    signers: usize,
    pub(super) uncertified: u64,
}

/// Opens and verifies a data directory, and keeps it locked while `read` runs.
pub(super) fn with_decided_chain<T>(
    folder: &Path,
    read: impl FnOnce(DecidedChain) -> Result<T, BalancesError>,
) -> Result<T, BalancesError> {
    let home = Home::open(folder)?;
    let genesis = home.genesis().clone();
    if !genesis.ordering.has_committee() {
        return Err(BalancesError::NotCertified);
    }
    // No environment variable affects the balances, so an invalid one must not stop a recovery.
    let config = Config::read_with_env(&folder.join("node.toml"), |_| None).map_err(NodeError::from)?;

    // Opening would create an empty log, and hide from the next start that the blocks were lost.
    if !folder.join(BLOCKS).is_dir() {
        return Err(BalancesError::OnlyGenesis);
    }
    let OpenedBlocks::Whole(log, _) = open_log(&config, &genesis, BLOCKS, &mut |_| {})? else {
        return Err(BalancesError::Damaged);
    };
    let stores = open_stores(&config, &genesis, log, &StopHandle::new())?;
    let chain = Arc::new(SharedChain::new(stores.ledger.reader(), stores.blocks.clone(), &[], folder));

    let (certificates, _) = open_certificates(folder, true)?;
    let ends = successions_from_snapshot(&chain, &stores.snapshots, &certificates)?;
    let epochs = StoredEpochs::new(Arc::clone(&chain), certificates.clone(), ends);

    let mut certified = Height(0);
    let mut signers = 0;
    let mut ordering = genesis.ordering.name().to_owned();
    if let Some(certificate) = certificates.newest() {
        let statement = certificate.statement;
        let unproven = || BalancesError::Unproven(statement.height);
        certified = statement.height;
        signers = certificate.signatures.count();
        let ends = epochs.successions(statement.position.epoch).ok_or_else(unproven)?;
        ordering = ends.last().map_or(ordering, |end| end.next.ordering.clone());
        let proof = SnapshotProof { ends, certificate, headers: Vec::new() };
        // Without this check, a new network could start from the balances of a fork that the committee never
        // certified.
        if !(chain.is_on_best_chain(certified, statement.block_hash)
            && proof.proves(&genesis, certified, statement.block_hash))
        {
            return Err(unproven());
        }
    }
    if chain.reader().head().height() == Height(0) {
        return Err(BalancesError::OnlyGenesis);
    }
    let uncertified = chain.reader().head().height().0.saturating_sub(certified.0);
    read(DecidedChain { genesis, chain, ordering, signers, uncertified })
}
