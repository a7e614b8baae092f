//! The subcommands of `synod`, each in its own module.
//!
//! No command imports another. Code that several commands need belongs in a module beside this one.

pub(crate) mod bench;
pub(crate) mod chain;
pub(crate) mod completions;
pub(crate) mod contract;
pub(crate) mod doctor;
pub(crate) mod init;
pub(crate) mod invite;
pub(crate) mod join;
pub(crate) mod manual;
pub(crate) mod mine;
pub(crate) mod node;
pub(crate) mod sim;
pub(crate) mod testnet;
pub(crate) mod validator;
pub(crate) mod vm;
pub(crate) mod wallet;
