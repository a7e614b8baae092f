//! A proxy in front of a real node. It rejects large requests, and holds transactions back when a test tells
//! it to.

use std::io::Write;
use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, Mutex};

use serde_json::Value;
use synod_api::client::{Url, http};

use super::deadline::request_timeout;

use super::node::read_request;

/// Larger requests get HTTP 413.
const MOST_BYTES: usize = 2_000;

pub struct Proxy {
    pub url: String,
    node: Url,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// How many more transactions pass, if not all.
    passing: Option<usize>,
    held: Vec<Value>,
}

impl Proxy {
    pub fn in_front_of(node: &str) -> Arc<Self> {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let proxy = Arc::new(Self { url, node: Url::parse(node).unwrap(), state: Mutex::default() });
        let shared = proxy.clone();
        std::thread::spawn(move || {
            for stream in listener.incoming() {
                shared.serve(stream.unwrap());
            }
        });
        proxy
    }

    /// Lets so many transactions pass. The requests with the others get no answer.
    pub fn hold_after(&self, transactions: usize) {
        self.state.lock().unwrap().passing = Some(transactions);
    }

    pub fn is_holding(&self) -> bool {
        !self.state.lock().unwrap().held.is_empty()
    }

    /// Lets all transactions pass again. Those that it holds arrive late, or are lost.
    pub fn stop_holding(&self, delivers: bool) {
        // Requests are served in order, so none of a killed command comes after this one.
        super::call_rpc(&self.url, "synod_status", Value::Array(Vec::new())).unwrap();
        let held = std::mem::take(&mut *self.state.lock().unwrap()).held;
        if delivers {
            for call in &held {
                self.forward(call);
            }
        }
    }

    fn serve(&self, mut stream: TcpStream) -> Option<()> {
        let request = read_request(&mut stream)?;
        if request.to_string().len() > MOST_BYTES {
            return stream.write_all(b"HTTP/1.0 413 Too Large\r\n\r\n<html>").ok();
        }
        let State { passing, held } = &mut *self.state.lock().unwrap();
        if let Some(passing) = passing.as_mut()
            && request[0]["method"] == "synod_submit"
        {
            let calls = request.as_array()?;
            let (first, rest) = calls.split_at(calls.len().min(*passing));
            *passing -= first.len();
            if !rest.is_empty() {
                first.iter().for_each(|call| drop(self.forward(call)));
                held.extend_from_slice(rest);
                return None;
            }
        }
        stream.write_all(&[b"HTTP/1.0 200 OK\r\n\r\n", &self.forward(&request)?[..]].concat()).ok()
    }

    fn forward(&self, request: &Value) -> Option<Vec<u8>> {
        http::post(&self.node, request.to_string().as_bytes(), request_timeout()).ok()
    }
}
