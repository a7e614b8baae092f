//! A keep-alive connection to a node's RPC server. Any error on the connection ends the benchmark.

use std::time::Duration;

use serde::de::DeserializeOwned;
use serde_json::Value;
use synod_api::client::{self, HttpError, RequestTimeout, Url};
use synod_api::codes;
use synod_client::failure::{Exit, Failure, Outcome};

/// The timeout for an RPC response.
const TIMEOUT: Duration = Duration::from_secs(30);

/// A keep-alive HTTP connection to a node's RPC server.
pub(crate) struct Connection(client::Connection);

impl Connection {
    /// Prepares a connection to the node at `url`.
    ///
    /// # Errors
    /// Fails if the URL's token would be sent unencrypted.
    pub(crate) fn open(url: &Url) -> Outcome<Self> {
        client::Connection::open(url).map(Self).map_err(|error| unreachable_failure(url, &error))
    }

    /// Posts a request body, and returns the response body.
    ///
    /// # Errors
    /// Fails if the connection breaks or the response is not valid HTTP.
    pub(crate) fn post(&mut self, body: &[u8]) -> Outcome<Vec<u8>> {
        self.0
            .post(body, RequestTimeout::of(TIMEOUT))
            .map_err(|error| unreachable_failure(self.0.url(), &error))
    }

    /// Makes one JSON-RPC call and decodes its result.
    ///
    /// # Errors
    /// Fails if the connection breaks or the node rejects the call.
    pub(crate) fn call<T: DeserializeOwned>(&mut self, method: &str, params: Value) -> Outcome<T> {
        client::decode_response(&self.post(&client::encode_request(1, method, params))?)
            .map_err(|error| Failure::failed(codes::BENCH, format!("{method}: {error}")))?
            .map_err(|refusal| {
                Failure::failed(codes::BENCH, format!("the node rejected {method}: {refusal}"))
            })
    }
}

fn unreachable_failure(url: &Url, error: &HttpError) -> Failure {
    Failure::new(
        Exit::Unreachable,
        codes::NODE_UNREACHABLE,
        format!("the node at {url} does not answer: {error}"),
    )
}
