//! The mining code that `synod mine`, `synod join` and `synod testnet` share.

pub(crate) mod earnings;
pub(crate) mod job;
pub(crate) mod on_demand;
