//! Work for miners that do not know this chain: `getwork`, the protocol that SHA-256d miners have used since 2011.
//!
//! A separate listener offers JSON-RPC 1.0 over HTTP with basic authentication. So an unmodified miner
//! (`minerd -a sha256d`, cpuminer-opt) can mine here:
//!
//! - `getwork` without parameters returns a header that no other miner has, and its target. With a parameter,
//!   it takes a solution and answers `true` or `false`; an HTTP header gives the reason.
//! - A request to the path in the header `X-Long-Polling` is answered when the miner's work is out of date:
//!   at once for a new tip, within seconds for new transactions.
//! - Every other method is unknown. Miners that first ask for `getblocktemplate` then use `getwork`.
//!
//! From the inside out: [`layout`] has the byte formats, `units` the work that was handed out. `dispatcher` turns
//! templates into work, and solutions into blocks. `call` reads and writes the JSON, `credentials`
//! authenticates, and [`server`] handles connections. All of it uses the same
//! [`Backend`](crate::rpc::Backend) as the RPC, like any miner that calls `synod_template` and `synod_solve`.

mod call;
mod config;
mod credentials;
mod dispatcher;
pub mod layout;
pub mod server;
mod units;

pub use config::{GetworkConfig, Password};
pub use server::{GetworkError, GetworkServer};
