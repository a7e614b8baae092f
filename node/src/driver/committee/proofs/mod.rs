//! Signed proofs: that a block is final, or that a member has lied.
//!
//! - [`certificates`]: their log. [`sealed_certificates`]: those in its old segments.
//! - [`epoch_ends`]: the certificates that lead from one committee to the next. [`snapshot`]: the proof of a snapshot.
//! - [`evidence`]: members' faults.

pub(in crate::driver) mod certificates;
pub(in crate::driver) mod epoch_ends;
pub(in crate::driver) mod evidence;
pub(in crate::driver) mod sealed_certificates;
pub(in crate::driver) mod snapshot;
