//! Tests `synod chain`.

mod audit;
pub(crate) mod long_history;
mod verify;
mod watch;
