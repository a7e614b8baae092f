//! The subcommands of `synod`, each in its own module.

pub(crate) mod bench;
pub(crate) mod chain;
pub(crate) mod completions;
pub(crate) mod contract;
pub(crate) mod doctor;
pub(crate) mod init;
pub(crate) mod invite;
pub(crate) mod join;
mod local_address;
pub(crate) mod manual;
mod members;
pub(crate) mod mine;
pub(crate) mod node;
mod node_password;
mod node_probe;
mod node_token;
pub(crate) mod settings;
pub(crate) mod sim;
pub(crate) mod testnet;
pub(crate) mod validator;
pub(crate) mod vm;
pub(crate) mod wallet;
