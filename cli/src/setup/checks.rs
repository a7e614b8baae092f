//! Checks the genesis and the flags of a new node, before anything is written.

use std::path::Path;

use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_consensus_core::pow::{Rules, Target};
use synod_types::Genesis;
use synod_types::genesis::Ordering;

use crate::genesis::read_genesis;

pub(crate) fn read_genesis_to_join(path: &Path) -> Outcome<Genesis> {
    let refused = |problem: String| Failure::usage(codes::GENESIS, problem);
    let genesis = read_genesis(path, refused)?;
    if genesis.testnet {
        return Err(refused(format!("{} is the genesis of a test network", path.display()))
            .hint("use `synod testnet up` for test networks; it creates the data directories itself"));
    }
    Ok(genesis)
}

/// Validates the genesis as a node does at startup, and returns the initial mining target.
pub(crate) fn validate_genesis(genesis: &Genesis) -> Outcome<Target> {
    let refused = |problem: String| Failure::usage(codes::GENESIS, problem);
    genesis.check().map_err(|error| refused(error.to_string()))?;
    let block = synod_ledger::execution::genesis_block(genesis);
    let rules = Rules::new(&genesis.pow, &block.header).map_err(|error| refused(error.to_string()))?;
    Ok(rules.asert.anchor_target)
}

/// Rejects mining flags on a committee network.
///
/// # Errors
/// Fails if the user passed any of `flags`.
pub(crate) fn reject_mining_flags_on_committee(
    ordering: Ordering,
    flags: &[(&'static str, bool)],
) -> Outcome<()> {
    match flags.iter().find(|(_, given)| *given) {
        None => Ok(()),
        Some((flag, _)) => Err(Failure::usage(
            codes::NO_MINING,
            format!(
                "{flag} needs proof of work, but this network is ordered by {ordering}: its blocks are made on demand"
            ),
        )
        .hint(format!("omit {flag}, or create a proof-of-work network with --ordering pow"))),
    }
}
