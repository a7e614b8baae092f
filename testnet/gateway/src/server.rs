//! Serves JSON-RPC over HTTP and WebSocket on one loopback port.
//!
//! The gateway needs no token, so only local programs may reach it. A browser names the calling page in `Origin`, which
//! must be on loopback or an extension. The `Host` must be loopback too, because DNS rebinding would show there.

use std::cell::RefCell;
use std::convert::Infallible;
use std::io;
use std::rc::Rc;
use std::sync::Arc;
use std::time::{Duration, Instant};

use http_body_util::{BodyExt, Full, Limited};
use hyper::body::{Bytes, Incoming};
use hyper::header::{self, HeaderMap, HeaderValue};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Method, Request, Response, StatusCode};
use hyper_util::rt::{TokioIo, TokioTimer};
use serde_json::Value;
use soketto::handshake::http::{Server, is_upgrade_request};
use synod_api::types::ErrorCode;
use synod_node::rpc::hosts::{is_local_origin, is_loopback};
use synod_testnet::gateway_process::GatewayDirectory;
use tokio::io::BufStream;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use tokio::task::{LocalSet, spawn_local};
use tokio_util::compat::TokioAsyncReadCompatExt;

use crate::calls::{self, Caller};
use crate::request::{RpcError, response};
use crate::state::Gateway;

/// The maximum number of connections. Each runs one call at a time, and further connections wait.
const MAX_CONNECTIONS: usize = 256;
/// The maximum size of a request or a WebSocket message, in bytes.
const MAX_REQUEST_BYTES: usize = 5 << 20;
/// The number of a WebSocket's messages that may wait behind its running call. Together they have at most the size of one.
const CALL_QUEUE: usize = 1_024;
/// The number of notifications that may wait for a WebSocket's client.
const NOTIFICATION_QUEUE: usize = 1_024;
/// The timeout for a request's body, and for the head of a connection's next request.
const READ_TIMEOUT: Duration = Duration::from_mins(1);
/// The longest time between two checks for the gateway's directory, and for blocks that clients of the nodes have caused.
const TICK: Duration = Duration::from_millis(100);
/// The shortest time between two checks, in which calls run even if interval mining is always due.
const SHORTEST_TICK: Duration = Duration::from_millis(1);

type HttpResponse = Response<Full<Bytes>>;
type Shared = Rc<RefCell<Gateway>>;

/// Serves `listener` until `directory` is gone.
pub(crate) fn run(
    listener: std::net::TcpListener,
    gateway: Gateway,
    directory: &GatewayDirectory,
) -> io::Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let gateway = Rc::new(RefCell::new(gateway));
    listener.set_nonblocking(true)?;
    LocalSet::new().block_on(&runtime, async {
        spawn_local(accept(TcpListener::from_std(listener)?, Rc::clone(&gateway)));
        while !directory.is_gone() {
            let pause = tick(&mut gateway.borrow_mut());
            tokio::time::sleep(pause).await;
        }
        Ok(())
    })
}

/// Does the work that no call asks for, and returns the time until it is due again.
fn tick(gateway: &mut Gateway) -> Duration {
    // No client awaits this block, and the next one is tried anyway.
    let _ = gateway.mine_if_due();
    gateway.notify_subscribers();
    let due = gateway.interval_mining.as_ref().map(|mining| mining.due);
    due.map_or(TICK, |due| due.saturating_duration_since(Instant::now()).clamp(SHORTEST_TICK, TICK))
}

async fn accept(listener: TcpListener, gateway: Shared) {
    let slots = Arc::new(Semaphore::new(MAX_CONNECTIONS));
    while let Ok(slot) = Arc::clone(&slots).acquire_owned().await {
        match listener.accept().await {
            Ok((stream, _)) => {
                drop(spawn_local(serve_connection(stream, Rc::clone(&gateway), Rc::new(slot))));
            }
            // The process may have run out of file descriptors for a moment.
            Err(_) => tokio::time::sleep(TICK).await,
        }
    }
}

async fn serve_connection(stream: TcpStream, gateway: Shared, slot: Rc<OwnedSemaphorePermit>) {
    // Without this option, the connection is only slower.
    let _ = stream.set_nodelay(true);
    let service =
        service_fn(|request| async { Ok::<_, Infallible>(respond(request, &gateway, &slot).await) });
    let mut builder = http1::Builder::new();
    builder.timer(TokioTimer::new()).header_read_timeout(READ_TIMEOUT);
    // A broken connection concerns only its client. It also drops the running call.
    let _ = builder.serve_connection(TokioIo::new(stream), service).with_upgrades().await;
}

async fn respond(
    request: Request<Incoming>,
    gateway: &Shared,
    slot: &Rc<OwnedSemaphorePermit>,
) -> HttpResponse {
    if let Err(reason) = check_caller(request.headers()) {
        return error_response(StatusCode::FORBIDDEN, reason);
    }
    let origin = request.headers().get(header::ORIGIN).cloned();
    let mut response = match *request.method() {
        _ if is_upgrade_request(&request) => upgrade(request, gateway, slot),
        Method::OPTIONS => preflight(request.headers()),
        Method::POST => respond_to_post(request, gateway).await,
        _ => error_response(StatusCode::METHOD_NOT_ALLOWED, "JSON-RPC calls use POST"),
    };
    if let Some(origin) = origin {
        response.headers_mut().insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, origin);
        response.headers_mut().insert(header::VARY, HeaderValue::from_static("Origin"));
    }
    response
}

fn check_caller(headers: &HeaderMap) -> Result<(), &'static str> {
    if headers.get(header::ORIGIN).is_some_and(|origin| !is_local_origin(origin.as_bytes())) {
        return Err("only browser wallets and pages from localhost or 127.0.0.1 may call the gateway");
    }
    if !headers.get(header::HOST).and_then(|host| host.to_str().ok()).is_some_and(is_loopback) {
        return Err("call the gateway as 127.0.0.1 or localhost");
    }
    Ok(())
}

/// Allows a browser the request that it announces. Some libraries add headers of their own.
fn preflight(request: &HeaderMap) -> HttpResponse {
    let mut response = HttpResponse::default();
    *response.status_mut() = StatusCode::NO_CONTENT;
    let headers = response.headers_mut();
    headers.insert(header::ACCESS_CONTROL_ALLOW_METHODS, HeaderValue::from_static("POST"));
    headers.insert(header::ACCESS_CONTROL_MAX_AGE, HeaderValue::from_static("600"));
    if let Some(names) = request.get(header::ACCESS_CONTROL_REQUEST_HEADERS) {
        headers.insert(header::ACCESS_CONTROL_ALLOW_HEADERS, names.clone());
    }
    response
}

async fn respond_to_post(request: Request<Incoming>, gateway: &Shared) -> HttpResponse {
    let caller = Caller { is_hardhat: is_hardhat(request.headers()), subscriber: None };
    let reading = Limited::new(request.into_body(), MAX_REQUEST_BYTES).collect();
    let Ok(Ok(body)) = tokio::time::timeout(READ_TIMEOUT, reading).await else {
        return error_response(
            StatusCode::PAYLOAD_TOO_LARGE,
            "the request's body is too large or incomplete",
        );
    };
    json_response(StatusCode::OK, calls::respond(gateway, &body.to_bytes(), caller).await)
}

fn is_hardhat(headers: &HeaderMap) -> bool {
    let agent = headers.get(header::USER_AGENT).map_or(&[][..], HeaderValue::as_bytes);
    agent.to_ascii_lowercase().starts_with(b"hardhat")
}

fn upgrade(request: Request<Incoming>, gateway: &Shared, slot: &Rc<OwnedSemaphorePermit>) -> HttpResponse {
    let mut handshake = Server::new();
    let Ok(accepted) = handshake.receive_request(&request) else {
        return error_response(StatusCode::BAD_REQUEST, "the request is not a valid upgrade to WebSocket");
    };
    let gateway = Rc::clone(gateway);
    let slot = Rc::clone(slot);
    spawn_local(async move {
        serve_websocket(request, handshake, &gateway).await;
        drop(slot);
    });
    accepted.map(|()| Full::default())
}

async fn serve_websocket(request: Request<Incoming>, handshake: Server, gateway: &Shared) {
    let Ok(upgraded) = hyper::upgrade::on(request).await else { return };
    let mut builder = handshake.into_builder(BufStream::new(TokioIo::new(upgraded)).compat());
    builder.set_max_message_size(MAX_REQUEST_BYTES);
    let (mut sender, mut receiver) = builder.finish();
    let queued_bytes = Semaphore::new(MAX_REQUEST_BYTES);
    let (messages, mut received) = mpsc::channel(CALL_QUEUE);
    let (subscriber, mut notifications) = mpsc::channel(NOTIFICATION_QUEUE);

    // Reading continues during a call, so that the call ends when its client leaves.
    let reading = async {
        loop {
            let mut message = Vec::new();
            receiver.receive_data(&mut message).await.ok()?;
            let permit = queued_bytes.acquire_many(u32::try_from(message.len()).ok()?).await.ok()?;
            messages.send((message, permit)).await.ok()?;
        }
    };
    // One loop writes everything, which keeps a subscription's first notification behind the response with its id.
    let writing = async {
        let caller = Caller { is_hardhat: false, subscriber: Some(&subscriber) };
        loop {
            let text = tokio::select! {
                queued = received.recv() => {
                    let (message, permit) = queued?;
                    drop(permit);
                    calls::respond(gateway, &message, caller).await
                }
                notification = notifications.recv() => notification?,
            };
            sender.send_text_owned(text).await.ok()?;
            sender.flush().await.ok()?;
        }
    };
    let _: Option<Infallible> = tokio::select! {
        ended = reading => ended,
        ended = writing => ended,
    };
}

fn error_response(status: StatusCode, message: &str) -> HttpResponse {
    json_response(status, response(&Value::Null, Err(RpcError::new(ErrorCode::Unavailable, message))))
}

fn json_response(status: StatusCode, text: String) -> HttpResponse {
    let mut response = Response::new(Full::from(text));
    *response.status_mut() = status;
    response.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static("application/json"));
    response
}
