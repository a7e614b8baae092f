//! Background work on what a running node has stored.
//!
//! - [`snapshots`]: makes snapshots. [`prune`]: removes the past below them. [`proofs`]: a committee's part in both.
//! - [`scrubber`]: seals and checks old segments and tables. It has a damaged [`segment`], or lost [`epoch_ends`], fetched from
//!   [`peers`].

mod epoch_ends;
pub(super) mod peers;
pub(super) mod proofs;
mod prune;
pub(super) mod scrubber;
pub(super) mod segment;
pub(super) mod snapshots;
