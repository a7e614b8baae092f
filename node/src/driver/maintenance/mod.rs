//! Runs background maintenance on a node's stored data.
//!
//! - [`snapshots`] creates snapshots, and [`prune`] removes the data below them. [`proofs`] provides the
//!   finality proofs that both need under a committee.
//! - [`scrubber`] seals and checks old log segments and index tables.
//! - [`segment`] repairs a damaged segment, and [`epoch_ends`] restores lost certificates, with data from
//!   [`peers`].

mod epoch_ends;
pub(super) mod peers;
pub(super) mod proofs;
mod prune;
pub(super) mod scrubber;
pub(super) mod segment;
pub(super) mod snapshots;
