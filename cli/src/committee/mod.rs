//! Builds, signs and submits committee changes, for `synod validator` and `synod testnet join`.
//!
//! - [`options`] defines the shared flags, and takes a change through the following steps.
//! - [`change`] builds a change and signs it with the members' keys, and [`amend`] adds amendments of the rules.
//! - [`leaving`] denies the nodes of the members that leave a closed network.
//! - [`ready`] checks whether the members are ready for a change.
//! - [`mod@file`] reads and writes change files.
//! - [`submission`] submits a change and waits for the next epoch. [`mints`] keeps a mint from being made twice.
//! - [`change_status`] determines whether a change is pending, in effect or void.

pub(crate) mod amend;
pub(crate) mod change;
mod change_status;
pub(crate) mod file;
pub(crate) mod leaving;
mod mints;
pub(crate) mod options;
pub(crate) mod ready;
pub(crate) mod submission;
