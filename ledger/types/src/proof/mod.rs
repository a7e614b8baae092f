//! Proofs against the roots in a block's commitment. Checking them needs no ledger.

pub mod account;
#[doc(hidden)]
pub mod hash;
#[doc(hidden)]
pub mod list;
pub mod path;
