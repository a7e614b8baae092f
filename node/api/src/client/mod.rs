//! The transport that the CLI, the benchmarks and the test network use to reach a node.
//!
//! - [`Url`] is a node's address. It carries the caller's [`Credentials`], and the [`Roots`] for `https://`.
//! - [`http`] sends a single request, or many over a [`Connection`]. [`WebSocket`] carries subscriptions.
//! - [`encode_request`] and [`decode_response`] handle a JSON-RPC call; [`encode_batch_request`] and
//!   [`decode_batch_response`] do so for batches.
//! - [`Pool`] keeps connections open between calls.
//!
//! A deadline or Ctrl-C can end any request, even a long poll ([`RequestTimeout`]).
//! Every response has a size limit.

mod call;
mod credentials;
mod error;
pub mod http;
mod timeout;
mod tls;
mod url;
mod websocket;

pub use self::call::{Answers, decode_batch_response, decode_response, encode_batch_request, encode_request};
pub use self::credentials::Credentials;
pub use self::error::HttpError;
pub use self::http::{Connection, Pool};
pub use self::timeout::RequestTimeout;
pub use self::tls::{PemError, Roots, TlsError};
pub use self::url::{Url, UrlError};
pub use self::websocket::WebSocket;
