//! The command-line layer over [`synod_wallet`], with its flags and prompts.
//!
//! - [`fees`] and [`values`] define flags and parse their values.
//! - [`password`], [`secret`] and [`terminal`] read secrets from files or from the terminal.

pub(crate) mod fees;
pub(crate) mod password;
pub(crate) mod secret;
pub(crate) mod terminal;
pub(crate) mod values;
