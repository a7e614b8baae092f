//! Tests with hostile callers: large and deeply nested requests, slow clients, floods, and foreign web pages.
//! `SYNOD_ABUSE_SCALE` scales the sizes (1 by default, about 10 before a release).

use std::time::Duration;

use serde_json::json;
use synod_api::types::ErrorCode;
use synod_test_features::async_wait::{until, with_deadline};

use super::client::{Http, Socket, refusal, request};
use super::mock::Mock;
use super::{serve, serve_limited, serve_with};
use crate::rpc::limits::Rate;

fn scale() -> usize {
    std::env::var("SYNOD_ABUSE_SCALE").ok().and_then(|text| text.parse().ok()).unwrap_or(1)
}

#[tokio::test]
async fn rpc_1_a_body_of_ten_megabytes_is_refused_before_it_is_read() {
    let (_server, _, address) = serve().await;
    let mut http = Http::connect(address).await;
    let head = "POST / HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: 10000000\r\n\r\n";
    http.send(head.as_bytes()).await.unwrap();
    let reply = http.reply().await.unwrap();
    assert_eq!(reply.status, 413);
    assert_eq!(refusal(&reply.json()).code, ErrorCode::LimitExceeded);
}

#[tokio::test]
async fn rpc_1_a_chunked_body_above_the_size_limit_is_rejected() {
    let (_server, _, address) = serve_limited(|limits| limits.drain_timeout = Duration::MAX).await;
    let mut http = Http::connect(address).await;
    let chunk = vec![b' '; 64 * 1024];
    let head = "POST / HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nTransfer-Encoding: chunked\r\n\r\n";
    http.send(head.as_bytes()).await.unwrap();
    for _ in 0..scale() * 100 {
        // The server stops reading, answers and closes; later chunks may fail.
        let sent = [format!("{:x}\r\n", chunk.len()).as_bytes(), &chunk, b"\r\n"].concat();
        if http.send(&sent).await.is_err() {
            break;
        }
    }
    assert_eq!(http.reply().await.unwrap().status, 413);
    Http::connect(address).await.result("synod_status", json!([])).await;
}

/// The server reads the rest of a refused body, within bounds. So a client that writes everything before it reads gets
/// the refusal, not a reset connection.
#[tokio::test]
async fn rpc_1_a_client_that_sends_a_whole_oversized_body_still_receives_the_error() {
    let (_server, _, address) = serve_limited(|limits| limits.drain_timeout = Duration::MAX).await;
    let body = vec![b' '; 20_000_000];
    for _ in 0..scale() {
        let reply = Http::connect(address).await.post(&body).await.unwrap();
        assert_eq!((reply.status, refusal(&reply.json()).code), (413, ErrorCode::LimitExceeded));
    }
}

#[tokio::test]
async fn rpc_1_draining_rejected_bodies_is_limited_in_bytes_time_and_connections() {
    let chunk = [b"10000\r\n", &[b' '; 65_536][..], b"\r\n"].concat();
    let head = "POST / HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nTransfer-Encoding: chunked\r\n\r\n";
    // The limit of bytes: an endless body ends with a closed connection.
    let (_server, _, address) = serve_limited(|limits| limits.drain_timeout = Duration::MAX).await;
    let mut http = Http::connect(address).await;
    http.send(head.as_bytes()).await.unwrap();
    let endless_body = async { while http.send(&chunk).await.is_ok() {} };
    with_deadline("the server to close the connection", endless_body).await;
    // The limit of time: a refused client that sends nothing more is disconnected, too.
    let (server, _, address) = serve_limited(|limits| {
        limits.body_bytes = 1000;
        limits.drain_timeout = Duration::from_millis(50);
    })
    .await;
    let mut silent = Http::connect(address).await;
    silent.send(&[head.as_bytes(), &chunk].concat()).await.unwrap();
    assert_eq!(silent.reply().await.unwrap().status, 413);
    silent.read_to_end().await;
    until("the server to close its connections", async || server.connections() == 0).await;
    // The limit of slots: if none is free, the server reads no further and closes the connection at once.
    let (server, _, address) = serve_limited(|limits| {
        limits.body_bytes = 1000;
        limits.drains = 1;
        limits.drain_timeout = Duration::from_mins(10);
    })
    .await;
    let mut first = Http::connect(address).await;
    first.send(&[head.as_bytes(), &chunk].concat()).await.unwrap();
    assert_eq!(first.reply().await.unwrap().status, 413);
    let mut second = Http::connect(address).await;
    second.send(&[head.as_bytes(), &chunk].concat()).await.unwrap();
    second.read_to_end().await;
    until("the server to close the second connection", async || server.connections() <= 1).await;
}

#[tokio::test]
async fn rpc_1_a_batch_with_too_many_calls_is_rejected() {
    let (_server, _, address) = serve_limited(|limits| limits.batch = 100).await;
    let mut http = Http::connect(address).await;
    let call = request("synod_fees", json!([])).to_string();
    let batch = |count: usize, call: &str| format!("[{}]", vec![call; count].join(","));
    let hundred = http.post(batch(100, &call).as_bytes()).await.unwrap().json();
    assert_eq!(hundred.as_array().unwrap().len(), 100);
    for body in [batch(101, &call), batch(100_000, "1"), batch(100_000, "{}")] {
        let response = http.post(body.as_bytes()).await.unwrap().json();
        assert_eq!(refusal(&response).code, ErrorCode::LimitExceeded, "{}", body.len());
    }
    let mut socket = Socket::connect(address).await;
    socket.send(batch(100_000, "1").as_bytes()).await.unwrap();
    assert_eq!(refusal(&socket.receive().await.unwrap()).code, ErrorCode::LimitExceeded);
}

#[tokio::test]
async fn rpc_1_deep_json_is_refused_over_http_and_websocket() {
    let (_server, _, address) = serve().await;
    let deep = |depth: usize| {
        let nested = format!("{}{}", "[".repeat(depth), "]".repeat(depth));
        format!("{{\"jsonrpc\":\"2.0\",\"id\":1,\"method\":\"synod_status\",\"params\":{nested}}}")
    };
    let mut socket = Socket::connect(address).await;
    for depth in [65, 10_000, 100_000 * scale().min(5)] {
        let reply = Http::connect(address).await.post(deep(depth).as_bytes()).await.unwrap();
        assert_eq!((reply.status, refusal(&reply.json()).code), (400, ErrorCode::Malformed));
        if depth < 100_000 {
            socket.send(deep(depth).as_bytes()).await.unwrap();
            assert_eq!(refusal(&socket.receive().await.unwrap()).code, ErrorCode::Malformed);
        }
    }
    socket.send(&[b'['; 200_000]).await.unwrap();
    assert_eq!(socket.receive().await.unwrap()["error"]["code"], -32700);
}

#[tokio::test]
async fn rpc_2_slow_headers_and_bodies_time_out() {
    let (_server, _, address) = serve_limited(|limits| limits.body_timeout = Duration::from_millis(50)).await;
    let mut body = Http::connect(address).await;
    let head = "POST / HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: 100\r\n\r\n{";
    body.send(head.as_bytes()).await.unwrap();
    assert_eq!(body.reply().await.unwrap().status, 408);
    let (_server, _, address) = serve_limited(|limits| limits.head_timeout = Duration::from_millis(50)).await;
    let mut half_a_head = Http::connect(address).await;
    half_a_head.send(b"POST / HTTP/1.1\r\nHo").await.unwrap();
    assert!(half_a_head.reply().await.is_none_or(|reply| reply.status == 408));
    let mut silent = Http::connect(address).await;
    assert!(silent.reply().await.is_none_or(|reply| reply.status == 408));
}

#[tokio::test]
async fn r17_invalid_utf_8_and_invalid_json_get_an_error_response() {
    let (_server, _, address) = serve().await;
    let mut http = Http::connect(address).await;
    let bodies: [&[u8]; 6] =
        [b"{\"jsonrpc\":\"2.0\",\"id\":1,\"method\":\"\xff\xfe\"}", b"\xff", b"{", b"null", b"", b"[]"];
    for body in bodies {
        let reply = http.post(body).await.unwrap();
        assert!(reply.json().get("error").is_some(), "{body:?}");
    }
    let mut socket = Socket::connect(address).await;
    socket.send(b"nonsense").await.unwrap();
    assert_eq!(socket.receive().await.unwrap()["error"]["code"], -32700);
    socket.send(b"\xff\xfe").await.unwrap();
    // Text frames that are not UTF-8 violate the WebSocket protocol. The server may answer with an error or close.
    if let Some(message) = socket.receive().await {
        assert!(message.get("error").is_some());
    }
    http.result("synod_status", json!([])).await;
}

/// Idle connections of a proxy or a leaking service on this machine take every slot. Other callers still get answers.
#[tokio::test]
async fn rpc_1_idle_connections_are_evicted_for_new_callers() {
    let (server, _, address) = serve_limited(|limits| limits.connections = 8).await;
    let mut held = Vec::new();
    for _ in 0..8 {
        let mut http = Http::connect(address).await;
        http.result("synod_fees", json!([])).await;
        held.push(http);
    }
    for _ in 0..50 * scale() {
        Http::connect(address).await.result("synod_fees", json!([])).await;
    }
    assert!(server.connections() <= 8 + crate::serving::slots::LEAVING);
    assert!(held[0].read_to_end().await.is_empty(), "the longest idle one was closed");
}

#[tokio::test]
async fn rpc_1_websockets_and_running_calls_are_not_evicted() {
    let (release, hold) = std::sync::mpsc::sync_channel::<()>(0);
    let (server, _, address) = serve_with(Mock::blocking_calls_until(hold), |config| {
        config.limits.connections = 3;
        config.limits.queue_timeout = std::time::Duration::from_millis(10);
        config.limits.websockets = 3;
    })
    .await;
    let mut first = Socket::connect(address).await;
    let mut second = Socket::connect(address).await;
    let mut calling = Http::connect(address).await;
    let call = request("synod_call", json!([{}])).to_string();
    let head = format!(
        "POST / HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: {}\r\n\r\n{call}",
        call.len()
    );
    calling.send(head.as_bytes()).await.unwrap();
    // Until the server has read the call, its connection counts as idle and may be closed.
    until("the server to read the call", async || {
        server.connections() >= 3 && server.idle_connection_count() == 0
    })
    .await;
    for _ in 0..10 {
        assert_eq!(Http::connect(address).await.reply().await.unwrap().status, 503);
    }
    drop(release);
    assert_eq!(calling.reply().await.unwrap().status, 200);
    assert!(first.is_answered().await && second.is_answered().await);
}

#[tokio::test]
async fn a_call_that_never_ends_does_not_keep_the_server_from_stopping() {
    let (_release, hold) = std::sync::mpsc::sync_channel::<()>(0);
    let (server, _, address) = serve_with(Mock::blocking_calls_until(hold), |_| {}).await;
    let call = request("synod_call", json!([{}])).to_string();
    let calling = tokio::spawn(async move { Http::connect(address).await.post(call.as_bytes()).await });
    until("the server to read the call", async || {
        server.connections() > 0 && server.idle_connection_count() == 0
    })
    .await;
    with_deadline("the server to stop", server.stop()).await;
    assert!(calling.await.unwrap().is_none());
}

#[tokio::test]
async fn rpc_1_websockets_are_capped_and_closing_one_frees_its_slot() {
    let (_server, _, address) = serve_limited(|limits| limits.websockets = 2).await;
    let first = Socket::connect(address).await;
    let _second = Socket::connect(address).await;
    assert!(Socket::try_connect(address).await.is_none());
    drop(first);
    until("a free slot", async || Socket::try_connect(address).await.is_some()).await;
}

#[tokio::test]
async fn rpc_1_http_and_websocket_calls_share_the_rate_limit_of_an_address() {
    let rate = Rate { per_second: 0, burst: 5 };
    let (_server, _, address) = serve_limited(|limits| limits.loopback_rate = rate).await;
    let mut socket = Socket::connect(address).await;
    let mut http = Http::connect(address).await;
    // The upgrade took one call of the burst. At this rate no wait would be long enough for another.
    http.result("synod_fees", json!([])).await;
    http.result("synod_fees", json!([])).await;
    assert!(socket.call("synod_fees", json!([])).await.get("error").is_none());
    assert!(socket.call("synod_fees", json!([])).await.get("error").is_none());
    let refused = refusal(&socket.call("synod_fees", json!([])).await);
    assert_eq!(refused.code, ErrorCode::LimitExceeded);
    assert_eq!(http.post(b"{}").await.unwrap().status, 429);
}

#[tokio::test]
async fn rpc_2_unknown_hosts_and_origins_are_rejected() {
    let mock = Mock::new();
    let (_server, _, address) = serve_with(mock, |config| {
        config.cors = vec!["https://wallet.example".to_owned()];
        config.hosts = vec!["node.example".to_owned()];
    })
    .await;
    let body = request("synod_fees", json!([])).to_string();
    let cases = [
        ("Host: localhost\r\n", 200),
        ("Host: LOCALHOST:8545\r\n", 200),
        ("Host: 127.0.0.1:8545\r\n", 200),
        ("Host: [::1]:8545\r\n", 200),
        ("Host: node.example\r\n", 200),
        ("Host: node.example:8545\r\nOrigin: http://node.example:8545\r\n", 200),
        ("Host: rebound.attacker.example:8545\r\n", 403),
        ("Host: localhost.attacker.example\r\n", 403),
        ("Host: \r\n", 403),
        ("", 403),
        ("Host: localhost\r\nOrigin: https://wallet.example\r\n", 200),
        ("Host: localhost\r\nOrigin: https://attacker.example\r\n", 403),
        ("Host: localhost\r\nOrigin: null\r\n", 403),
    ];
    for (headers, status) in cases {
        let reply = Http::connect(address).await.post_with(headers, body.as_bytes()).await.unwrap();
        assert_eq!(reply.status, status, "{headers:?}");
        let allowed = reply.head.contains("access-control-allow-origin: https://wallet.example");
        assert_eq!(allowed, headers.contains("wallet.example"), "{headers:?}");
    }
    let mut http = Http::connect(address).await;
    http.send(b"OPTIONS / HTTP/1.1\r\nHost: localhost\r\nOrigin: https://wallet.example\r\n\r\n")
        .await
        .unwrap();
    let preflight = http.reply().await.unwrap();
    assert_eq!(preflight.status, 204);
    assert!(preflight.head.contains("access-control-allow-origin: https://wallet.example"));
    let mut page = Http::connect(address).await;
    let upgrade = "GET / HTTP/1.1\r\nHost: localhost\r\nOrigin: https://attacker.example\r\nConnection: Upgrade\r\n\
                   Upgrade: websocket\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n";
    page.send(upgrade.as_bytes()).await.unwrap();
    assert_eq!(page.reply().await.unwrap().status, 403);
}

#[tokio::test]
async fn requests_other_than_json_posts_are_rejected() {
    let (_server, _, address) = serve().await;
    let mut http = Http::connect(address).await;
    http.send(b"GET / HTTP/1.1\r\nHost: localhost\r\n\r\n").await.unwrap();
    assert_eq!(http.reply().await.unwrap().status, 405);
    let mut http = Http::connect(address).await;
    http.send(
        b"POST / HTTP/1.1\r\nHost: localhost\r\nContent-Type: text/plain\r\nContent-Length: 2\r\n\r\n{}",
    )
    .await
    .unwrap();
    assert_eq!(http.reply().await.unwrap().status, 415);
}

/// A client asks for large answers and does not read them. Calls beyond the bound wait, so the server holds only
/// a bounded number of answers, and all are answered once the client reads.
#[tokio::test]
async fn rpc_1_unread_responses_delay_further_calls_until_the_client_reads() {
    let mock = Mock::padded(200_000);
    let (_server, _, address) = serve_with(mock, |config| config.limits.output_of_one = 1_000_000).await;
    let mut socket = Socket::connect(address).await;
    let call = request("synod_block", json!(["latest"])).to_string();
    let calls = 100 * scale();
    for _ in 0..calls {
        socket.send(call.as_bytes()).await.unwrap();
    }
    for _ in 0..calls {
        assert_eq!(socket.receive().await.unwrap().get("error"), None);
    }
    assert!(socket.call("synod_fees", json!([])).await.get("error").is_none());
}

#[tokio::test]
async fn rpc_2_a_client_that_reads_nothing_is_closed() {
    let mock = Mock::padded(3_000_000);
    let (server, _, address) = serve_with(mock, |config| {
        config.limits.stall_timeout = Duration::from_millis(50);
        config.limits.output_of_one = usize::MAX;
        config.limits.output_bytes = usize::MAX;
    })
    .await;
    let mut socket = Socket::connect(address).await;
    let mut http = Http::connect(address).await;
    let call = request("synod_block", json!(["latest"])).to_string();
    for _ in 0..20 {
        socket.send(call.as_bytes()).await.unwrap();
    }
    let head = format!(
        "POST / HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: {}\r\n\r\n{call}",
        call.len()
    );
    for _ in 0..20 {
        http.send(head.as_bytes()).await.unwrap();
    }
    until("the server to close its connections", async || server.connections() == 0).await;
}

/// Requests that two HTTP parsers could split differently are refused, and nothing after them on the connection is
/// answered. If a body is chunked and has a length, the chunks count, as RFC 9112 says.
#[tokio::test]
async fn r17_requests_that_could_be_smuggled_are_refused() {
    let (_server, _, address) = serve().await;
    let call = request("synod_fees", json!([])).to_string();
    let inner = format!(
        "POST / HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: {}\r\n\r\n{call}",
        call.len()
    );
    let lengths = format!("Content-Length: 0\r\nContent-Length: {}\r\n", inner.len());
    let ambiguous = [
        lengths.as_str(),
        "Transfer-Encoding: identity, chunked\r\nTransfer-Encoding: identity\r\n",
        "Transfer-Encoding: xchunked\r\n",
        "Content-Length: +5\r\n",
        "Content-Length: 5, 7\r\n",
        "Content-Length : 5\r\n",
        "X: y\r\n Content-Length: 5\r\n",
    ];
    let both = format!("Content-Length: {}\r\nTransfer-Encoding: chunked\r\n", 5 + inner.len());
    for headers in ambiguous.into_iter().chain([both.as_str()]) {
        let mut http = Http::connect(address).await;
        let head =
            format!("POST / HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n{headers}\r\n");
        // One parser could read the `0` as the end of the first request, and `inner` as a second request.
        http.send(format!("{head}0\r\n\r\n{inner}").as_bytes()).await.unwrap();
        http.shutdown_write().await.unwrap();
        let received = String::from_utf8_lossy(&http.read_to_end().await).into_owned();
        let answers = received.matches("\"base_fee\"").count();
        if headers == both {
            assert!(received.matches("HTTP/1.1 ").count() <= 2 && answers <= 1, "{headers:?}: {received}");
        } else {
            assert!(received.is_empty() || received.starts_with("HTTP/1.1 4"), "{headers:?}: {received}");
            assert_eq!(answers, 0, "{headers:?}: {received}");
        }
    }
    Http::connect(address).await.result("synod_status", json!([])).await;
}

/// Many clients ask for large answers at once and do not read them. Calls beyond the bound on answers are refused,
/// although there was room when they came in.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rpc_1_concurrent_calls_beyond_the_response_memory_limit_are_rejected_as_busy() {
    // More than the sockets' own buffers take.
    const ANSWER: usize = 12_000_000;
    let (_server, _, address) = serve_with(Mock::padded(ANSWER), |config| {
        config.limits.output_bytes = ANSWER / 3;
        config.limits.readers = 1;
    })
    .await;
    let call = request("synod_block", json!(["latest"])).to_string();
    let mut callers = Vec::new();
    for _ in 0..12 {
        let mut http = Http::connect(address).await;
        let head = "POST / HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n";
        http.send(format!("{head}Content-Length: {}\r\n\r\n{call}", call.len()).as_bytes()).await.unwrap();
        callers.push(http);
    }
    let mut answered = 0;
    let mut refused = 0;
    // The last call first: until it ends, nobody reads the answers to the calls before it.
    for mut http in callers.into_iter().rev() {
        let response = http.reply().await.unwrap().json();
        if response.get("error").is_some() {
            assert_eq!(refusal(&response).code, ErrorCode::Busy);
            refused += 1;
        } else {
            answered += 1;
        }
    }
    assert!(answered > 0 && refused > 0, "{answered} answered, {refused} refused");
}

/// Many WebSockets ask for 100 subscriptions each. Each gets 16, and the node keeps working.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rpc_1_a_flood_of_subscriptions_is_bounded() {
    let (_server, mock, address) = serve_limited(|limits| limits.subscriptions = 16).await;
    let subscribe = request("synod_subscribe", json!(["blocks"])).to_string();
    let mut sockets = Vec::new();
    for _ in 0..16 * scale() {
        let Some(mut socket) = Socket::try_connect(address).await else { break };
        let mut granted = 0;
        let mut refused = 0;
        for _ in 0..100 {
            socket.send(subscribe.as_bytes()).await.unwrap();
            let answer = socket.receive().await.unwrap();
            if answer.get("result").is_some() { granted += 1 } else { refused += 1 }
        }
        assert_eq!((granted, refused), (16, 84));
        sockets.push(socket);
    }
    mock.add_best_branch(0, 3, 1, &[]);
    for socket in &mut sockets {
        assert_eq!(socket.event().await["kind"], "block");
    }
    Http::connect(address).await.result("synod_status", json!([])).await;
}
