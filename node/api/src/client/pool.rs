//! A pool of persistent HTTP connections, for clients that make many calls.

use std::sync::{Arc, Mutex, PoisonError};

use super::{Connection, HttpError, RequestTimeout, Url};

/// The maximum number of idle connections in a pool.
const KEPT: usize = 16;

/// A pool of idle connections to one node. Clones of the pool share the connections.
#[derive(Debug, Clone, Default)]
pub struct Pool(Arc<Mutex<Vec<Connection>>>);

impl Pool {
    /// Sends an HTTP request, and retries once if the node has closed the connection. The retry is safe even
    /// if the request submits a transaction, because the transaction's nonce prevents it from executing
    /// twice.
    pub fn post(&self, url: &Url, body: &[u8], time_limit: RequestTimeout<'_>) -> Result<Vec<u8>, HttpError> {
        let idle = || self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let kept = idle().pop();
        let mut connection = kept.map_or_else(|| Connection::open(url, time_limit), Ok)?;
        let answer = match connection.post(body, time_limit) {
            Err(HttpError::Broken(_)) => connection.post(body, time_limit),
            answer => answer,
        }?;
        let mut idle = idle();
        if idle.len() < KEPT {
            idle.push(connection);
        }
        Ok(answer)
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::super::http::tests::closing_node;
    use super::super::{decode_response, encode_request};
    use super::*;

    #[test]
    fn a_call_is_sent_again_when_the_node_has_closed_the_connection() {
        let (url, node) = closing_node();
        let pool = Pool::default();
        let time_limit = RequestTimeout::of(std::time::Duration::from_secs(60));
        for number in [1, 2] {
            let body =
                pool.post(&url, &encode_request(1, "count", serde_json::Value::Null), time_limit).unwrap();
            assert_eq!(decode_response::<u32>(&body).unwrap().unwrap(), number);
        }
        node.join().unwrap();
    }
}
