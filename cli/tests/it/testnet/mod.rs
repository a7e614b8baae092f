//! Tests `synod testnet`.

mod attack;
mod faults;
mod ports;
mod random_commands;
mod restore;
