//! Merkle proofs against the roots in a block's commitment, which can be verified without a ledger.

pub mod account;
#[doc(hidden)]
pub mod hash;
#[doc(hidden)]
pub mod list;
pub mod path;
