//! Tests `synod testnet`.

mod attack;
mod faults;
mod random_commands;
mod restore;
