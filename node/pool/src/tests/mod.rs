//! Tests the mempool with user scenarios, against a reference model, and for fairness between senders.

mod hold_back;
mod hostile;
mod model;
mod properties;
mod scenarios;
mod turns;
pub(crate) mod waits;
mod without_fees;
