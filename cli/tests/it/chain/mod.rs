//! Tests `synod chain`.

mod archives;
mod audit;
pub(crate) mod long_history;
mod nonce_uses;
mod other_network;
mod pruned;
mod verify;
mod watch;
