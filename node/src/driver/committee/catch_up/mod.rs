//! Lets a lagging node catch up with the committee.
//!
//! - [`queries`] defines the requests and responses.
//! - [`fetch`] downloads blocks, and [`snapshot_sync`] downloads a snapshot.
//! - [`unverified`] holds downloaded blocks until a certificate covers them.
//! - [`serving`] responds to the requests of peers.

pub(in crate::driver) mod fetch;
pub(crate) mod queries;
pub(crate) mod serving;
mod snapshot_sync;
mod unverified;
