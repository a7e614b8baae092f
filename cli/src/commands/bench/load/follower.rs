//! Records when blocks become final at a node, with a subscription to its settled blocks.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use serde::Deserialize;
use serde_json::{Value, json};
use synod_api::client::{self, Patience, Url, WebSocket};

use crate::failure::{Exit, Failure, Outcome};

/// How long subscribing may take.
const PATIENCE: Duration = Duration::from_secs(30);

/// A settled block, as the subscription reports it.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Settled {
    /// Its height.
    pub(crate) height: u64,
    /// When the event arrived.
    pub(crate) at: Instant,
}

/// Follows one node until it is dropped.
pub(crate) struct Follower {
    settled: Arc<Mutex<Vec<Settled>>>,
    stop: Arc<AtomicBool>,
    thread: Option<JoinHandle<()>>,
}

impl Follower {
    /// Subscribes to the node's settled blocks.
    ///
    /// # Errors
    /// When the node does not answer, or refuses.
    pub(crate) fn start(url: &Url) -> Outcome<Self> {
        let failed = |error: Box<dyn std::error::Error>| {
            let message = format!("cannot subscribe to the blocks of the node at {url}: {error}");
            Failure::new(Exit::Unreachable, "node_unreachable", message)
        };
        let settled = Arc::new(Mutex::new(Vec::new()));
        let stop = Arc::new(AtomicBool::new(false));
        let socket = subscribe(url).map_err(failed)?;
        let told = Arc::clone(&settled);
        let stopped = Arc::clone(&stop);
        let thread = std::thread::Builder::new()
            .name("follower".to_owned())
            .spawn(move || follow(socket, &told, &stopped))
            .map_err(|error| failed(error.into()))?;
        Ok(Self { settled, stop, thread: Some(thread) })
    }

    /// All blocks so far, in order.
    pub(crate) fn settled(&self) -> Vec<Settled> {
        self.settled.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// The newest block.
    pub(crate) fn newest(&self) -> Option<Settled> {
        self.settled.lock().unwrap_or_else(PoisonError::into_inner).last().copied()
    }
}

impl Drop for Follower {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
        if let Some(thread) = self.thread.take() {
            // A panic there has been printed already, and there is nothing to clean up.
            let _ = thread.join();
        }
    }
}

fn subscribe(url: &Url) -> Result<WebSocket, Box<dyn std::error::Error>> {
    let patience = Patience::of(PATIENCE);
    let mut socket = WebSocket::open(url, patience)?;
    socket.send(&client::request(1, "synod_subscribe", json!(["settled"])))?;
    client::answer::<Value>(&socket.message(patience)?)??;
    Ok(socket)
}

/// Records events until the connection ends or the follower is dropped.
fn follow(mut socket: WebSocket, settled: &Mutex<Vec<Settled>>, stop: &AtomicBool) {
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
    while let Ok(message) = socket.message(Patience::of(Duration::MAX).unless(stop)) {
        let at = Instant::now();
        let Ok(Message { params: Params { result: Event { block } } }) = serde_json::from_slice(&message)
        else {
            continue;
        };
        let mut settled = settled.lock().unwrap_or_else(PoisonError::into_inner);
        settled.push(Settled { height: block.height, at });
    }
}
