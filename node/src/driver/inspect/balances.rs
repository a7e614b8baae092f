//! Reads the last certified balances from a stopped node's folder. A new network can begin with them when the
//! old one can no longer decide anything.
//!
//! The blocks are executed and checked as at every start of a node, and the committees are followed from the
//! genesis to the certificate. So nothing depends on trusting the folder. Blocks above the certified one are
//! left out, because nobody can tell any more whether they were decided.

use std::path::Path;
use std::sync::Arc;

use synod_ledger::log::blocks::{BlockLog, OpenedBlocks};
use synod_ledger::log::{LogOptions, Salt};
use synod_types::{Address, BlockHash, Genesis, Height, U256};

use crate::config::Config;
use crate::driver::chain::Chain;
use crate::driver::committee::epoch::Epochs;
use crate::driver::committee::proof::Proof;
use crate::driver::committee::{inherited, open_certificates};
use crate::driver::start::{NodeError, open_stores, random};
use crate::driver::stop::Stop;
use crate::driver::storage::disk::open_disk;
use crate::driver::storage::history::{BLOCKS, HeaderChain};
use crate::home::{Home, HomeError};

/// The last state that a quorum signed.
#[derive(Debug)]
pub struct CertifiedBalances {
    /// The network.
    pub genesis: Genesis,
    /// The ordering of the certified block's epoch.
    pub ordering: String,
    /// The balances are those after this block.
    pub height: Height,
    /// Its hash.
    pub block_hash: BlockHash,
    /// How many members signed that it is final.
    pub signers: usize,
    /// How many blocks without a certificate are above it here.
    pub uncertified: u64,
    /// Each account's balance, by address.
    pub accounts: Vec<(Address, U256)>,
    /// The balances of contracts. Only their code can move this money.
    pub contracts: Vec<(Address, U256)>,
}

/// Why there are no certified balances.
#[derive(Debug, thiserror::Error)]
pub enum BalancesError {
    /// The node is running, or this is not a node's folder.
    #[error(transparent)]
    Home(#[from] HomeError),
    /// Proof of work has no certificates.
    #[error("this network uses proof of work, so it has no certified blocks")]
    NotCertified,
    /// No block was certified.
    #[error("no block was certified here: the network's balances are those of its genesis.json")]
    OnlyGenesis,
    /// The block log must be repaired first.
    #[error("blocks/: damaged in its middle; start the node once, which cuts it before the damage")]
    Damaged,
    /// The certificate or the state does not follow from the genesis.
    #[error(
        "the last certified block, {0}, is missing here or cannot be proven: use the folder of another member"
    )]
    Unproven(Height),
    /// Anything else that keeps a node from starting.
    #[error(transparent)]
    Node(#[from] NodeError),
}

/// Reads the certified balances from a node's folder.
///
/// # Errors
/// [`BalancesError`].
pub fn certified_balances(folder: &Path) -> Result<CertifiedBalances, BalancesError> {
    let home = Home::open(folder)?;
    let genesis = home.genesis().clone();
    if !genesis.ordering.has_committee() {
        return Err(BalancesError::NotCertified);
    }
    let config = Config::read(&folder.join("node.toml")).map_err(NodeError::from)?;

    let disk = open_disk(&folder.join(BLOCKS), true)?;
    let options = LogOptions::blocks(Salt(random()?));
    let mut headers = HeaderChain::default();
    let opened = BlockLog::open_and_show(disk, options, &mut |record| headers.follow(record));
    let OpenedBlocks::Whole(log, _) = opened.map_err(NodeError::from)? else {
        return Err(BalancesError::Damaged);
    };
    let mut headers = headers.finish().map_err(NodeError::from)?;
    let stores = open_stores(&config, &genesis, log, &mut headers, &Stop::new())?;
    let chain = Arc::new(Chain::new(stores.ledger.reader(), stores.blocks.clone(), &headers));

    let (certificates, _) = open_certificates(folder, true)?;
    let snapshots = stores.snapshots.as_ref().ok_or(BalancesError::NotCertified)?;
    let ends = inherited(&chain, snapshots, &certificates)?;
    let epochs = Epochs::new(Arc::clone(&chain), certificates.clone(), ends);

    let tip = chain.reader().head().height();
    let certificate = certificates.newest().ok_or(BalancesError::OnlyGenesis)?;
    let (height, block_hash) = (certificate.statement.height, certificate.statement.block_hash);
    let unproven = || BalancesError::Unproven(height);
    let signers = certificate.signatures.members().count();
    let ends = epochs.successions(certificate.statement.position.epoch).ok_or_else(unproven)?;
    let ordering = ends.last().map_or(genesis.ordering.name(), |end| &end.next.ordering).to_owned();
    let proof = Proof { ends, certificate, headers: Vec::new() };
    let is_here = chain.is_best(height, block_hash);
    if !(is_here && proof.proves(&genesis, height, block_hash)) {
        return Err(unproven());
    }
    let view = chain.reader().view_at(height).map_err(|_| unproven())?;
    let (mut accounts, mut contracts) = (Vec::new(), Vec::new());
    for (address, account) in view.entries().accounts {
        let side = if account.has_code() { &mut contracts } else { &mut accounts };
        if account.balance > U256::ZERO {
            side.push((address, account.balance));
        }
    }
    let uncertified = tip.0.saturating_sub(height.0);
    Ok(CertifiedBalances { genesis, ordering, height, block_hash, signers, uncertified, accounts, contracts })
}
