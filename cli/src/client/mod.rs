//! The command's side of [`synod_client`].
//!
//! - [`locate`]: which node is asked. [`access`]: its token and its certificate.
//! - [`checks`]: whether its answers must be proven.
//! - [`interrupt`]: Ctrl-C, seen in the middle of a call.

pub(crate) mod access;
pub(crate) mod checks;
pub(crate) mod interrupt;
pub(crate) mod locate;

pub(crate) use synod_client::node::*;
