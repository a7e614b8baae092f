//! Re-exports account proofs, which anyone can verify offline against a trusted header.

pub use synod_types::proof::account::{AccountProof, AccountProofError};
