//! A proof of an account that anyone can check offline, given a header that they trust.

pub use synod_types::proof::account::{AccountProof, AccountProofError};
