//! Records when blocks become final at a node, with a subscription to its settled blocks.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use serde::Deserialize;
use serde_json::{Value, json};
use synod_api::client::{self, RequestTimeout, Url, WebSocket};
use synod_api::codes;
use synod_client::failure::{Exit, Failure, Outcome};

/// The timeout for setting up the subscription.
const TIMEOUT: Duration = Duration::from_secs(30);

/// A notification from the node that a block has become final.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Settled {
    /// The height of the block.
    pub(crate) height: u64,
    /// The time at which the block's notification arrived.
    pub(crate) at: Instant,
}

/// A background subscription that records when each block becomes final at one node. Dropping the value ends
/// the subscription.
pub(crate) struct Follower {
    settled: Arc<Mutex<Vec<Settled>>>,
    stop: Arc<AtomicBool>,
    thread: Option<JoinHandle<()>>,
}

impl Follower {
    /// Subscribes to the node's notifications of final blocks.
    ///
    /// # Errors
    /// Fails if the node does not respond or rejects the subscription.
    pub(crate) fn start(url: &Url) -> Outcome<Self> {
        let failed = |error: Box<dyn std::error::Error>| {
            let message = format!("cannot subscribe to the blocks of the node at {url}: {error}");
            Failure::new(Exit::Unreachable, codes::NODE_UNREACHABLE, message)
        };
        let settled = Arc::new(Mutex::new(Vec::new()));
        let stop = Arc::new(AtomicBool::new(false));
        let socket = subscribe(url).map_err(failed)?;
        let shared_blocks = Arc::clone(&settled);
        let stopped = Arc::clone(&stop);
        let thread = std::thread::Builder::new()
            .name("follower".to_owned())
            .spawn(move || record_settled_blocks(socket, &shared_blocks, &stopped))
            .map_err(|error| failed(error.into()))?;
        Ok(Self { settled, stop, thread: Some(thread) })
    }

    /// Returns all blocks that the node has reported as final so far, oldest first.
    pub(crate) fn final_blocks(&self) -> Vec<Settled> {
        self.settled.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Returns the most recently reported block.
    pub(crate) fn newest(&self) -> Option<Settled> {
        self.settled.lock().unwrap_or_else(PoisonError::into_inner).last().copied()
    }
}

impl Drop for Follower {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
        if let Some(thread) = self.thread.take() {
            // If the thread panicked, the panic has already been printed, and there is nothing to clean up.
            let _ = thread.join();
        }
    }
}

fn subscribe(url: &Url) -> Result<WebSocket, Box<dyn std::error::Error>> {
    let time_limit = RequestTimeout::of(TIMEOUT);
    let mut socket = WebSocket::open(url, time_limit)?;
    socket.send(&client::encode_request(1, "synod_subscribe", json!(["settled"])))?;
    client::decode_response::<Value>(&socket.receive(time_limit)?)??;
    Ok(socket)
}

/// Records the height and arrival time of each final-block notification, until the connection ends or `stop`
/// is set.
fn record_settled_blocks(mut socket: WebSocket, settled: &Mutex<Vec<Settled>>, stop: &AtomicBool) {
    #[derive(Deserialize)]
    struct Message {
        params: Params,
    }
    #[derive(Deserialize)]
    struct Params {
        result: Event,
    }
    #[derive(Deserialize)]
    struct Event {
        block: Block,
    }
    #[derive(Deserialize)]
    struct Block {
        height: u64,
    }
    while let Ok(message) = socket.receive(RequestTimeout::of(Duration::MAX).with_cancel_flag(stop)) {
        let at = Instant::now();
        let Ok(Message { params: Params { result: Event { block } } }) = serde_json::from_slice(&message)
        else {
            continue;
        };
        let mut settled = settled.lock().unwrap_or_else(PoisonError::into_inner);
        settled.push(Settled { height: block.height, at });
    }
}
