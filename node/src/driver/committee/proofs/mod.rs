//! Stores and verifies signed proofs of finality and of members' misbehaviour.
//!
//! - [`certificates`] is the certificate log, and [`sealed_certificates`] reads its old segments.
//! - [`epoch_ends`] reads the certificates that link each committee to the next.
//! - [`snapshot`] defines the finality proof of a snapshot.
//! - [`evidence`] stores proofs of members' faults.

pub(in crate::driver) mod certificates;
pub(in crate::driver) mod epoch_ends;
pub(in crate::driver) mod evidence;
pub(in crate::driver) mod sealed_certificates;
pub(in crate::driver) mod snapshot;
