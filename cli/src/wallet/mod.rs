//! The command-line layer over [`synod_wallet`], with its flags and prompts.
//!
//! - [`fees`] and [`values`] define flags and parse their values.
//! - [`password`], [`secret`] and [`terminal`] read secrets from files or from the terminal.

pub(crate) mod fees;
pub(crate) mod password;
pub(crate) mod secret;
pub(crate) mod terminal;
pub(crate) mod values;

pub(crate) use synod_wallet::home::{locks, network};
pub(crate) use synod_wallet::keys::{keystore, mnemonic, v3};
pub(crate) use synod_wallet::names::{contacts, labels};
pub(crate) use synod_wallet::payments::{draft, list, recipients};
pub(crate) use synod_wallet::session::{maturity, pages, query_budget};
pub(crate) use synod_wallet::tokens::{asset, effect};
pub(crate) use synod_wallet::{names, payments, statements, text, tokens};
