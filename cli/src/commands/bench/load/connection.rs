//! A kept-alive connection to a node's RPC, whose errors end the bench.

use std::time::Duration;

use serde::de::DeserializeOwned;
use serde_json::Value;
use synod_api::client::{self, HttpError, Patience, Url};

use crate::failure::{Exit, Failure, Outcome};

/// How long an answer may take.
const PATIENCE: Duration = Duration::from_secs(30);

/// The connection.
pub(crate) struct Connection(client::Connection);

impl Connection {
    /// Opens it.
    ///
    /// # Errors
    /// When nothing listens there.
    pub(crate) fn open(url: &Url) -> Outcome<Self> {
        client::Connection::open(url, Patience::of(PATIENCE)).map(Self).map_err(|error| silent(url, &error))
    }

    /// Posts a body, and returns the answer's body.
    ///
    /// # Errors
    /// When the connection breaks, or the answer is not valid HTTP.
    pub(crate) fn post(&mut self, body: &[u8]) -> Outcome<Vec<u8>> {
        self.0.post(body, Patience::of(PATIENCE)).map_err(|error| silent(self.0.url(), &error))
    }

    /// One call.
    ///
    /// # Errors
    /// When the connection fails, or the node refuses.
    pub(crate) fn call<T: DeserializeOwned>(&mut self, method: &str, params: Value) -> Outcome<T> {
        client::answer(&self.post(&client::request(1, method, params))?)
            .map_err(|error| Failure::failed("bench", format!("{method}: {error}")))?
            .map_err(|refusal| Failure::failed("bench", format!("the node refuses {method}: {refusal}")))
    }
}

fn silent(url: &Url, error: &HttpError) -> Failure {
    Failure::new(Exit::Unreachable, "node_unreachable", format!("the node at {url} does not answer: {error}"))
}
