//! Tests `synod chain`.

mod audit;
mod diff;
pub(crate) mod long_history;
mod verify;
mod watch;
