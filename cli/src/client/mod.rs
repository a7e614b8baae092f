//! Connects the CLI's flags and signals to [`synod_client`].
//!
//! - [`locate`] selects the node to query.
//! - [`access`] supplies the node's token and trusted certificates.
//! - [`checks`] decides whether responses must be proven.
//! - [`interrupt`] lets Ctrl-C cancel a call in progress.

pub(crate) mod access;
pub(crate) mod checks;
pub(crate) mod interrupt;
pub(crate) mod local_address;
pub(crate) mod local_node;
pub(crate) mod locate;

pub(crate) use synod_client::node::*;
