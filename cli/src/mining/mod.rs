//! The mining code that `synod mine` and `synod testnet` share.

pub(crate) mod job;
pub(crate) mod on_demand;
