//! Stores and verifies signed proofs of finality and of members' misbehaviour.
//!
//! - [`certificates`] is the certificate log, and [`sealed_certificates`] reads its old segments.
//! - [`epoch_ends`] reads the certificates that link each committee to the next.
//! - [`snapshot`] defines the finality proof of a snapshot.
//! - [`evidence`] stores proofs of members' faults, and [`fork_watch`] notices a peer on another branch.

pub(crate) mod certificates;
pub(crate) mod epoch_ends;
pub(crate) mod evidence;
pub(in crate::driver) mod fork_watch;
pub(crate) mod sealed_certificates;
pub(crate) mod snapshot;
