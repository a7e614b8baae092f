//! Tests `synod testnet`.

mod attack;
pub(crate) mod controls;
mod faults;
mod ports;
mod random_commands;
mod restore;
