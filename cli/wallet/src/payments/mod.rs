//! Makes payments exactly once, despite crashes, retries and faulty nodes.
//!
//! All decisions are made by a pure state machine, which a model checker explores:
//!
//! - [`record`] and [`journal`]: what the wallet knows about each nonce of an account.
//! - `debts`: what is still owed, and which results the user has seen.
//! - `early_retries`: retries before settlement.
//! - `fetched`, `tag` and [`salvaged`]: the account's transactions from elsewhere, the references that they carry, and
//!   the user's decisions about the others.
//! - [`engine`]: takes requests, node responses and timers, and returns the next action.
//!
//! The other modules perform I/O and prepare input and output:
//!
//! - [`payer`]: runs the engine, and recovers from rollbacks and damage.
//! - [`store`]: the journal on disk, and the only place that loads finished payments.
//! - `nodes` and `observe`: the requests to the nodes.
//! - [`error`] and `diagnosis`: why a payment stopped, and what the user can do.
//! - [`alerts`], [`dropped`] and [`unresolved`]: the outcomes of earlier payments.
//! - [`list`]: matches the rows of a payment list with earlier payments.
//! - [`draft`], [`fees`] and [`recipients`]: prepare and check a transaction before it is signed.

pub mod alerts;
mod debts;
mod diagnosis;
pub mod draft;
pub mod dropped;
mod early_retries;
pub mod engine;
pub mod error;
pub mod fees;
mod fetched;
pub mod journal;
pub mod list;
#[cfg(test)]
mod model;
mod mutants;
mod nodes;
mod observe;
pub mod payer;
pub mod recipients;
pub mod record;
pub mod salvaged;
pub mod signing;
pub mod store;
mod tag;
pub mod unresolved;
