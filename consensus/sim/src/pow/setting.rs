//! Defines the chain of the proof-of-work simulations: its parameters, its genesis block, and the nodes'
//! limits.

use alloy_primitives::B256;
use synod_types::genesis::ProofOfWork as Parameters;
use synod_types::{BlockHash, Header};

use super::{EPOCH_MS, GENESIS_BITS};
use synod_consensus_core::pow::{Config, Limits, Rules};

/// The number of confirmations after which simulated nodes report a block as safe ("settled"). It is small,
/// so that even short simulations test reorganisations beyond this depth.
const SETTLED_DEPTH: u64 = 8;

/// The parts of a proof-of-work simulation that do not depend on the seed: the chain's parameters, its
/// genesis, and the ledger implementation.
pub struct Setting<'a, L> {
    /// The proof-of-work parameters. The simulator is tuned for those that [`parameters`] returns, so these
    /// should be similar.
    pub parameters: Parameters,
    /// The genesis block's header.
    pub genesis: Header,
    /// Creates an empty ledger from a seed, which determines all of the ledger's random behaviour.
    pub open: &'a dyn Fn(u64) -> L,
}

/// Returns the proof-of-work parameters of the simulated networks.
pub fn parameters() -> Parameters {
    Parameters { settled_depth: SETTLED_DEPTH, ..Parameters::testnet(GENESIS_BITS) }
}

/// Returns the genesis header of chains that use the model ledger.
pub fn genesis() -> Header {
    Header {
        version: 1,
        parent: BlockHash::default(),
        commitment: B256::repeat_byte(1),
        time: (EPOCH_MS / 1000) as u32,
        bits: GENESIS_BITS,
        nonce: 0,
    }
}

/// Returns the nodes' configuration, with limits that are small enough for simulation runs to reach them.
pub(super) fn config<L>(setting: &Setting<'_, L>) -> Config {
    let limits = Limits {
        orphans: 24,
        orphans_per_peer: 8,
        side_headers: 400,
        side_headers_per_peer: 64,
        headers_per_message: 16,
        requests: 8,
        requests_per_peer: 4,
        recent_blocks: 12,
        invalid_blocks: 16,
        ..Limits::default()
    };
    let rules =
        Rules::new(&setting.parameters, &setting.genesis).expect("the simulation's parameters are valid");
    Config { rules, limits, mines: true }
}
