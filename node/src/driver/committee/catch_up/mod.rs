//! A node that lags behind asks its peers [`questions`], to [`fetch`] blocks or for a [`snapshot_sync`]. [`serving`] answers.

pub(in crate::driver) mod fetch;
pub(in crate::driver) mod questions;
pub(in crate::driver) mod serving;
mod snapshot_sync;
