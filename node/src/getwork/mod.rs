//! A server for `getwork`, the protocol that SHA-256d miners have used since 2011.
//!
//! A separate listener offers JSON-RPC 1.0 over HTTP with basic authentication, so unmodified miners (`minerd
//! -a sha256d`, cpuminer-opt) can mine on this chain:
//!
//! - `getwork` without parameters returns a unique header and its target. With one parameter, it submits a
//!   solution and returns `true` or `false`; an HTTP header gives the reason for a rejection.
//! - A request to the path in the `X-Long-Polling` header gets its response when the miner's work is
//!   outdated: immediately for a new tip, and within seconds for new transactions.
//! - All other methods are unknown. Miners that try `getblocktemplate` first then fall back to `getwork`.
//!
//! [`layout`] defines the byte formats, and `units` tracks the work that was issued. `dispatcher` turns
//! templates into work and solutions into blocks. `call` parses and encodes the JSON, `credentials`
//! authenticates miners, and [`server`] handles connections. The server uses the RPC's
//! `MiningApi`, just like a miner that calls `synod_template` and `synod_solve`.

mod call;
mod config;
mod credentials;
mod dispatcher;
pub mod fuzzing;
pub mod layout;
pub mod server;
mod units;

pub use config::{GetworkConfig, Password};
pub use server::{GetworkError, GetworkServer};
