//! The command's side of [`synod_client`].
//!
//! - [`locate`]: which node is asked. [`access`]: its token and its certificate.
//! - [`interrupt`]: Ctrl-C, seen in the middle of a call.

pub(crate) mod access;
pub(crate) mod interrupt;
pub(crate) mod locate;

pub(crate) use synod_client::node::*;
