//! Sends the most expensive requests to every RPC method and web route, on a chain of full blocks, and
//! measures the node's allocations. `SYNOD_FULLNESS` sets the blocks' size as a percentage of the maximum: 10
//! by default, and 100 in the long tier. `SYNOD_REQUEST_STRIDE` samples the requests: by default, the test sends
//! the first request of each method and every eighth after it, and the long tier sends all.
//!
//! The allocations must stay within the documented limit, and an input that is ten times as large may use at
//! most fifteen times as much memory.

mod allocator;
mod chain;
mod requests;

use serde_json::Value;
use synod_api::client::{Url, WebSocket, http};
use synod_node::rpc::{ethereum, limits, methods};

use self::allocator::{Allocated, measure};
use self::chain::FullChain;
use crate::support::{RunningNode, folder_with, follower, request_timeout};

/// A buffer that doubles may be twice as large as its content, and the node's other threads allocate, too.
const NOISE: usize = 2 << 20;

#[test]
fn no_request_takes_memory_out_of_proportion() {
    synod_hostile::alone(module_path!(), "no_request_takes_memory_out_of_proportion", || {
        let percent: usize = std::env::var("SYNOD_FULLNESS").map_or(10, |text| text.parse().unwrap());
        let most = limits::CALL_MEMORY * (percent + 70) / 170;
        let mut small = Vec::new();
        let mut faults = Vec::new();
        let mut highest = (0, String::new());
        // Larger blocks leave the memory, and a read from the index cannot be compared with one from there.
        if percent == 10 {
            each_request(1, |_, run| small.push(run()));
        }
        let mut small = small.into_iter();
        each_request(percent, |name, run| {
            let tenth = small.next().map(|small| small.in_all);
            let is_bounded = |it: Allocated| {
                it.at_once <= most && tenth.is_none_or(|tenth| it.in_all <= 15 * tenth + NOISE)
            };
            let allocated = run();
            highest = highest.clone().max((allocated.at_once >> 20, name.to_owned()));
            // The index may have been written meanwhile.
            if !is_bounded(allocated) && !(0..3).any(|_| is_bounded(run())) {
                faults.push(format!("{name}: {allocated:?}, and {tenth:?} in all for a tenth"));
            }
        });
        println!("the most memory: {} MiB for {}", highest.0, highest.1);
        assert!(faults.is_empty(), "{}", faults.join("\n"));
    });
}

/// Starts a node, and passes on each request's name with a function that sends it.
fn each_request(percent: usize, mut visit: impl FnMut(&str, &dyn Fn() -> Allocated)) {
    let folder = folder_with(&chain::genesis(percent));
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let mut config = follower(folder.path());
    config.storage.sync = false;
    let node = runtime.block_on(RunningNode::start(&config));
    let mut chain =
        FullChain { url: Url::at(config.rpc.listen, "/"), percent, last: Vec::new(), filter: Value::Null };
    chain.fill();
    let stride = std::env::var("SYNOD_REQUEST_STRIDE").map_or(8, |text| text.parse().unwrap());
    let mut seen = Vec::new();
    for method in methods::all().chain(ethereum::methods()) {
        for (at, params) in chain.requests(method, &mut seen).iter().enumerate().step_by(stride) {
            let body = format!(r#"{{"jsonrpc":"2.0","id":1,"method":"{}","params":{params}}}"#, method.name);
            let name = format!("{} {params:.170}", method.name);
            visit(&name, &|| {
                let (answer, allocated) = measure(|| send(&chain.url, method.name, &body));
                let answer = String::from_utf8_lossy(&answer[..answer.len().min(300)]);
                assert!(
                    at > 0 || !answer.contains("the parameter"),
                    "{name} does not reach the method: {answer}"
                );
                assert!(!answer.contains("\"internal\""), "{name}: {answer}");
                allocated
            });
        }
    }
    for route in synod_node::web::routes() {
        let url = Url::at(config.web.listen, &route.replace("{what}", &"1".repeat(70 * percent)));
        visit(route, &|| {
            measure(|| assert!(http::get(&url, request_timeout()).unwrap().starts_with("HTTP/1.1"))).1
        });
    }
    runtime.block_on(node.stop());
}

/// The answer. A subscription from a cursor is followed through the blocks with events.
fn send(url: &Url, method: &str, body: &str) -> Vec<u8> {
    if !method.ends_with("subscribe") {
        return http::post(url, body.as_bytes(), request_timeout()).unwrap();
    }
    let mut socket = WebSocket::open(url, request_timeout()).unwrap();
    socket.send(body.as_bytes()).unwrap();
    let answer = socket.receive(request_timeout()).unwrap();
    if body.contains("cursor") && String::from_utf8_lossy(&answer).contains("\"result\"") {
        (0..3).for_each(|_| drop(socket.receive(request_timeout()).unwrap()));
    }
    answer
}
