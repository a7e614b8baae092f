//! The command's side of [`synod_wallet`]: flags and prompts.
//!
//! - [`fees`], [`values`]: flags. [`password`], [`secret`], [`terminal`]: secrets that are read, typed or pasted.

pub(crate) mod fees;
pub(crate) mod password;
pub(crate) mod secret;
pub(crate) mod terminal;
pub(crate) mod values;

pub(crate) use synod_wallet::*;
