//! Lets a lagging node catch up with the committee.
//!
//! - [`queries`] defines the requests and responses.
//! - [`fetch`] downloads blocks, and [`snapshot_sync`] downloads a snapshot.
//! - [`serving`] responds to the requests of peers.

pub(in crate::driver) mod fetch;
pub(in crate::driver) mod queries;
pub(in crate::driver) mod serving;
mod snapshot_sync;
