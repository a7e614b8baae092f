//! A JSON WebSocket client for tests, and a subscriber built on it.

use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, sync_channel};
use std::time::Duration;

use serde_json::{Value, json};
use synod_api::client::{HttpError, Url, WebSocket};
use synod_test_features::wait::DEADLINE;

use super::deadline::request_timeout;

/// The most unread messages.
const WAITING: usize = 1 << 16;

/// A subscription to the blocks of a node. A thread reads it all the time, because a node disconnects a client that
/// does not answer its pings, and a test may be busy for long.
pub struct Subscriber {
    messages: Receiver<Value>,
    /// The blocks that joined the chain and have not left it, according to the events.
    pub view: Vec<String>,
    /// The blocks that left.
    pub reverted: Vec<String>,
}

impl Subscriber {
    pub fn subscribe_to_blocks(url: &str) -> Self {
        let mut socket = Socket::open(url);
        let call = json!({ "jsonrpc": "2.0", "id": 1, "method": "synod_subscribe", "params": ["blocks"] });
        socket.send_request(&call).unwrap();
        assert!(socket.message().unwrap().get("result").is_some(), "subscribed");
        let (sender, messages) = sync_channel(WAITING);
        std::thread::spawn(move || {
            // The thread ends with the node or the test.
            while let Ok(message) = socket.message()
                && sender.send(message).is_ok()
            {}
        });
        Self { messages, view: Vec::new(), reverted: Vec::new() }
    }

    /// Follows the events until the view ends at the node's tip, which may move meanwhile.
    pub fn follow_to(&mut self, tip: impl Fn() -> String) {
        while self.view.last() != Some(&tip()) {
            let message = self.messages.recv_timeout(DEADLINE).expect("an event, or the end of the node");
            let event = &message["params"]["result"];
            let hash = event["block"]["hash"].as_str().unwrap_or_else(|| panic!("{message}")).to_owned();
            match event["kind"].as_str().unwrap() {
                "block" => self.view.push(hash),
                "reverted" => {
                    // Blocks from before the subscription leave without having been seen to join.
                    assert!(self.view.pop().is_none_or(|last| last == hash), "events lead block by block");
                    self.reverted.push(hash);
                }
                other => panic!("an event of kind {other}"),
            }
        }
    }
}

const KEEP_ALIVE_INTERVAL: Duration = Duration::from_secs(2);

pub struct Socket(WebSocket);

impl Socket {
    fn open(url: &str) -> Self {
        Self(WebSocket::open(&Url::parse(url).unwrap(), request_timeout()).unwrap())
    }

    /// The WebSocket of a node's page, for a page of `origin`. A refusal is the answer's status line.
    pub fn connect_to_explorer(url: &str, host: &str, origin: &str) -> Result<Self, String> {
        let url = Url::parse(&format!("{url}/page/rpc")).unwrap();
        let headers = [("Host", host), ("Origin", origin)];
        match WebSocket::open_with(&url, &headers, request_timeout()) {
            Err(HttpError::Answer(status)) => Err(status),
            opened => Ok(Self(opened.unwrap())),
        }
    }

    /// Keeps `sockets` open until the returned handle is dropped. A node closes a socket that stays silent for 40
    /// seconds, and on a busy machine a browser can take longer to start.
    pub fn keep_open(mut sockets: Vec<Self>) -> SyncSender<()> {
        let (handle, closed) = sync_channel(0);
        std::thread::spawn(move || {
            let request = json!({ "jsonrpc": "2.0", "id": 1, "method": "synod_status" });
            while closed.recv_timeout(KEEP_ALIVE_INTERVAL) == Err(RecvTimeoutError::Timeout) {
                // The node may stop before the handle is dropped, so a broken socket is no failure here.
                sockets
                    .retain_mut(|socket| socket.send_request(&request).is_ok() && socket.message().is_ok());
            }
        });
        handle
    }

    pub fn send_request(&mut self, call: &Value) -> Result<(), HttpError> {
        self.0.send(call.to_string().as_bytes())
    }

    pub fn message(&mut self) -> Result<Value, HttpError> {
        Ok(serde_json::from_slice(&self.0.receive(request_timeout())?).unwrap())
    }
}
