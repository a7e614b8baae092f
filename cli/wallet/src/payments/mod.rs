//! Payments that are made exactly once.
//!
//! The decisions are in a pure state machine, which a model checker explores:
//!
//! - [`record`] and [`journal`]: what the wallet knows about each nonce of an account.
//! - [`engine`]: takes requests, node responses and timers, and returns the next action.
//!
//! The I/O is around it:
//!
//! - [`payer`]: runs the engine. [`store`]: the journal on disk. `nodes` and `observe`: the requests to the nodes.
//! - [`error`] and `diagnosis`: why a payment stopped, and what helps.
//! - [`alerts`] and [`unresolved`]: what became of earlier payments.
//! - [`list`]: matches the rows of a file with the payments of its run.
//! - [`draft`], [`fees`] and [`recipients`]: a transaction before it is signed.

pub mod alerts;
mod diagnosis;
pub mod draft;
pub mod engine;
pub mod error;
pub mod fees;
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
pub mod signing;
pub mod store;
pub mod unresolved;
