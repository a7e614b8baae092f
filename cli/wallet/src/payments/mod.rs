//! Makes payments exactly once, despite crashes, retries and faulty nodes.
//!
//! All decisions are made by a pure state machine, which a model checker explores:
//!
//! - [`record`] and [`journal`]: what the wallet knows about each nonce of an account.
//! - [`name`]: the names of payments, and the claims with which the ledger lets each name succeed once.
//! - `debts`: what is still owed, and which results the user has seen.
//! - `retries`: the records of a payment that has had several nonces.
//! - `fetched` and [`equality`]: the account's transactions from elsewhere, and those that may have made a payment.
//! - [`engine`]: takes requests, node responses and timers, and returns the next action.
//!
//! The other modules perform I/O and prepare input and output:
//!
//! - [`payer`]: runs the engine, and recovers from rollbacks and damage.
//! - [`store`]: the journal on disk, and the only place that loads finished payments.
//! - `nodes` and `observe`: the requests to the nodes.
//! - [`error`], `stops` and `diagnosis`: why a payment stopped, and what the user can do.
//! - [`alerts`], [`dropped`] and [`unresolved`]: the outcomes of earlier payments.
//! - [`list`]: names and pays the rows of a payment list.
//! - [`draft`], [`fees`] and [`recipients`]: prepare and check a transaction before it is signed.

pub mod alerts;
mod debts;
mod diagnosis;
pub mod draft;
pub mod dropped;
pub mod engine;
pub mod equality;
pub mod error;
pub mod fees;
mod fetched;
pub mod journal;
pub mod list;
#[cfg(test)]
mod model;
mod mutants;
pub mod name;
mod nodes;
mod observe;
pub mod payer;
pub mod recipients;
pub mod record;
mod retries;
pub mod signing;
mod stops;
pub mod store;
pub mod unresolved;
