//! Runs [`synod_consensus_core::pow`] on a proof-of-work node.
//!
//! ```text
//!   network ──► wire ──► ordering ◄──► execution ──► templates ──► external miners
//!      ▲                  │    ▲
//!      └───── outlet ◄────┘    └── solutions ◄── miner
//! ```
//!
//! - `wire` encodes, decodes and checks messages, and `outlet` performs the protocol's effects.
//! - `held_gossip` keeps a peer's block from being relayed before it is executed.
//! - `execution` appends and reverts blocks, and builds templates.
//! - `miner` is the built-in miner, and `templates` tracks the work given to external miners.
//! - `time` handles jumps of the wall clock, and `measurements` reads the peers' clocks and watches slow links.
//! - `peer_clocks` remembers those clocks.
//! - `reorganisations` records what reverted blocks have cost this node's miners.
//! - `rpc_backend` handles RPC requests about mining.

pub(super) mod execution;
mod external_miners;
mod held_gossip;
pub(super) mod measurements;
pub(super) mod miner;
pub(super) mod outlet;
pub(super) mod peer_clocks;
pub(super) mod reorganisations;
pub(super) mod rpc_backend;
pub(super) mod templates;
pub(super) mod time;
pub(super) mod wire;

pub(super) use self::rpc_backend::MiningBackend;
