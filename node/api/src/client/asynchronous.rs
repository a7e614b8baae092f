//! Calls for async code. Each waits on a thread of tokio's blocking pool, which suits tens of calls at once.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use serde::de::DeserializeOwned;
use serde_json::Value;

use super::{Connection, HttpError, Patience, Url, answer, request};
use crate::types::Refusal;

/// The most connections that stay open between calls.
const KEPT: usize = 16;

/// Why a call has no result.
#[derive(Debug, thiserror::Error)]
pub enum CallError {
    /// No answer came.
    #[error(transparent)]
    Http(#[from] HttpError),
    /// The answer is not the method's.
    #[error("cannot read the answer: {0}")]
    Garbled(#[from] serde_json::Error),
    /// The node refused.
    #[error(transparent)]
    Refused(#[from] Refusal),
}

/// A client for one node. Its clones share their connections.
#[derive(Debug, Clone)]
pub struct AsyncClient {
    url: Url,
    timeout: Duration,
    idle: Arc<Mutex<Vec<Connection>>>,
}

/// Frees the waiting thread when the call's future is dropped.
struct Abandon(Arc<AtomicBool>);

impl Drop for Abandon {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

impl AsyncClient {
    /// A client whose calls may take `timeout`. It connects at the first call.
    pub fn new(url: Url, timeout: Duration) -> Self {
        Self { url, timeout, idle: Arc::default() }
    }

    /// One call. It is sent again if the node has closed an idle connection. That is safe, because transactions
    /// have nonces.
    ///
    /// # Errors
    /// [`CallError`].
    pub async fn call<T: DeserializeOwned>(&self, method: &str, params: Value) -> Result<T, CallError> {
        let abandon = Abandon(Arc::default());
        let (client, body, flag) = (self.clone(), request(1, method, params), Arc::clone(&abandon.0));
        let posted = tokio::task::spawn_blocking(move || client.post(&body, &flag)).await;
        Ok(answer(&posted.unwrap_or(Err(HttpError::Interrupted))?)??)
    }

    fn post(&self, body: &[u8], abandoned: &AtomicBool) -> Result<Vec<u8>, HttpError> {
        let patience = Patience::of(self.timeout).unless(abandoned);
        let idle = || self.idle.lock().unwrap_or_else(PoisonError::into_inner);
        let kept = idle().pop();
        let mut connection = kept.map_or_else(|| Connection::open(&self.url, patience), Ok)?;
        let answer = match connection.post(body, patience) {
            Err(HttpError::Broken(_)) => connection.post(body, patience),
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
    use super::*;

    #[tokio::test]
    async fn a_call_is_sent_again_when_the_node_has_closed_the_connection() {
        let (url, node) = closing_node();
        let client = AsyncClient::new(url, Duration::from_secs(60));
        assert_eq!(client.call::<u32>("one", Value::Null).await.unwrap(), 1);
        assert_eq!(client.call::<u32>("two", Value::Null).await.unwrap(), 2);
        node.join().unwrap();
    }
}
