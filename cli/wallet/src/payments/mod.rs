//! Payments and lists of payments.

pub mod delivery;
pub mod draft;
pub mod fees;
pub mod list;
pub mod nonces;
mod obstacle;
pub mod outbox;
pub mod recipients;
pub mod refused;
