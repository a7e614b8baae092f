//! Tests `synod chain`.

mod archives;
mod audit;
pub(crate) mod long_history;
mod pruned;
mod verify;
mod watch;
