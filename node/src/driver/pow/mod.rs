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
//! - `side`: answers the RPC's questions about mining. `start`: starts all of these.

mod execution;
mod miner;
mod outlet;
mod side;
mod start;
mod templates;
mod time;
mod wire;

pub(super) use side::MiningSide;
pub(super) use start::start;
pub(super) use time::chain_ahead;
