//! Tests `synod contract`, and the decoding of transactions. `tests/mined/contracts.rs` has more.

mod decoding;
mod development;
mod events;
mod untrusted_input;
