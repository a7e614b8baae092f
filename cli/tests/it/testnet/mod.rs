//! Tests `synod testnet`.

mod alloc_file;
mod attack;
pub(crate) mod controls;
mod faults;
mod foreground;
mod ports;
mod random_commands;
mod restore;
