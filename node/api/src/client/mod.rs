//! The client of a node, for the command, the benches and the test network.
//!
//! - [`Url`]: where a node answers. It carries the caller's [`Credentials`], and the [`Roots`] for `https://`.
//! - [`http`]: one request, or many over a [`Connection`]. [`WebSocket`]: for subscriptions.
//! - [`request`], [`answer`]: a JSON-RPC call as bytes, and its result. [`batch_request`], [`batch_answer`]: many calls.
//! - [`Pool`]: connections that stay open.
//!
//! All waiting happens in slices, so that a deadline and Ctrl-C work in the middle of a long poll
//! ([`Patience`]). Every answer has a size limit.

mod call;
mod credentials;
pub mod http;
mod pool;
mod socket;
mod tls;
mod url;
mod websocket;

pub use self::call::{Answers, answer, batch_answer, batch_request, request};
pub use self::credentials::Credentials;
pub use self::http::Connection;
pub use self::pool::Pool;
pub use self::socket::{HttpError, Patience};
pub use self::tls::{Roots, TlsError};
pub use self::url::Url;
pub use self::websocket::WebSocket;
