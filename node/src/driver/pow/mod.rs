//! A node under proof of work: what runs [`synod_consensus_core::pow`].
//!
//! ```text
//!   network ──► wire ──► ordering ◄──► execution ──► templates ──► outside miners
//!      ▲                  │    ▲
//!      └───── outlet ◄────┘    └── solutions ◄── miner
//! ```
//!
//! - `wire`: turns bytes into checked messages, and back. `outlet`: carries out ordering's effects.
//! - `execution`: appends and rewinds blocks, and builds templates.
//! - `miner`: the node's own miner. `templates`: work for outside miners. `time`: clocks that jump.
//! - `side`: answers the RPC's questions about mining.

pub(super) mod execution;
pub(super) mod miner;
pub(super) mod outlet;
pub(super) mod reorganisations;
pub(super) mod side;
mod templates;
pub(super) mod time;
pub(super) mod wire;

pub(super) use self::side::MiningSide;
pub(super) use self::time::chain_ahead;
