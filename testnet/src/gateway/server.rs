//! Serves JSON-RPC over HTTP and WebSocket on one loopback port.
//!
//! The gateway needs no token, so no web page may reach it. It rejects every request with an `Origin`, which browsers
//! always add, and every `Host` but loopback, which DNS rebinding would show.

use std::convert::Infallible;
use std::io;
use std::sync::Arc;
use std::time::Duration;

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
use synod_node::rpc::hosts::is_loopback;
use tokio::io::BufStream;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Mutex, OwnedSemaphorePermit, Semaphore, mpsc};
use tokio::task::spawn_blocking;
use tokio_util::compat::TokioAsyncReadCompatExt;

use super::methods::Gateway;
use super::request::{RpcError, response};

/// The maximum number of connections. Each runs one call at a time, and further connections wait.
const MAX_CONNECTIONS: usize = 256;
/// The maximum size of a request or a WebSocket message, in bytes.
const MAX_REQUEST_BYTES: usize = 5 << 20;
/// The number of notifications that may wait for a WebSocket's client.
const NOTIFICATION_QUEUE: usize = 1_024;
/// The timeout for a request's body, and for the head of a connection's next request.
const READ_TIMEOUT: Duration = Duration::from_secs(60);
/// The interval of [`Gateway::tick`], and of the check for the gateway's directory.
const TICK: Duration = Duration::from_millis(100);

type HttpResponse = Response<Full<Bytes>>;

/// Serves `listener` until `is_gone` returns true.
pub(super) fn run(
    listener: std::net::TcpListener,
    gateway: Gateway,
    is_gone: impl Fn() -> bool,
) -> io::Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let gateway = Arc::new(gateway);
    listener.set_nonblocking(true)?;
    let served = runtime.block_on(async {
        tokio::spawn(accept(TcpListener::from_std(listener)?, Arc::clone(&gateway)));
        tokio::spawn(tick(gateway));
        while !is_gone() {
            tokio::time::sleep(TICK).await;
        }
        Ok(())
    });
    // A call may still wait for nodes that no longer exist.
    runtime.shutdown_background();
    served
}

async fn tick(gateway: Arc<Gateway>) {
    loop {
        tokio::time::sleep(TICK).await;
        let gateway = Arc::clone(&gateway);
        let _ = spawn_blocking(move || gateway.tick()).await;
    }
}

async fn accept(listener: TcpListener, gateway: Arc<Gateway>) {
    let slots = Arc::new(Semaphore::new(MAX_CONNECTIONS));
    while let Ok(slot) = Arc::clone(&slots).acquire_owned().await {
        match listener.accept().await {
            Ok((stream, _)) => {
                drop(tokio::spawn(serve_connection(stream, Arc::clone(&gateway), Arc::new(slot))));
            }
            // The process may have run out of file descriptors for a moment.
            Err(_) => tokio::time::sleep(TICK).await,
        }
    }
}

async fn serve_connection(stream: TcpStream, gateway: Arc<Gateway>, slot: Arc<OwnedSemaphorePermit>) {
    // Without this option, the connection is only slower.
    let _ = stream.set_nodelay(true);
    let service = service_fn(move |request| {
        let responding = respond(request, Arc::clone(&gateway), Arc::clone(&slot));
        async { Ok::<_, Infallible>(responding.await) }
    });
    let mut builder = http1::Builder::new();
    builder.timer(TokioTimer::new()).header_read_timeout(READ_TIMEOUT);
    // A broken connection concerns only its client.
    let _ = builder.serve_connection(TokioIo::new(stream), service).with_upgrades().await;
}

async fn respond(
    request: Request<Incoming>,
    gateway: Arc<Gateway>,
    slot: Arc<OwnedSemaphorePermit>,
) -> HttpResponse {
    if let Err(reason) = check_caller(request.headers()) {
        return error_response(StatusCode::FORBIDDEN, reason);
    }
    if is_upgrade_request(&request) {
        let mut handshake = Server::new();
        let Ok(accepted) = handshake.receive_request(&request) else {
            return error_response(
                StatusCode::BAD_REQUEST,
                "the request is not a valid upgrade to WebSocket",
            );
        };
        tokio::spawn(async move {
            serve_websocket(request, handshake, gateway).await;
            drop(slot);
        });
        return accepted.map(|()| Full::default());
    }
    if request.method() != Method::POST {
        return error_response(StatusCode::METHOD_NOT_ALLOWED, "JSON-RPC calls use POST");
    }
    let reading = Limited::new(request.into_body(), MAX_REQUEST_BYTES).collect();
    let Ok(Ok(body)) = tokio::time::timeout(READ_TIMEOUT, reading).await else {
        return error_response(
            StatusCode::PAYLOAD_TOO_LARGE,
            "the request's body is too large or incomplete",
        );
    };
    // The slot stays taken if the client disconnects, which bounds the number of running calls.
    let responding = spawn_blocking(move || (gateway.respond(&body.to_bytes(), None), slot));
    match responding.await {
        Ok((text, _slot)) => json_response(StatusCode::OK, text),
        Err(_) => error_response(StatusCode::INTERNAL_SERVER_ERROR, "the gateway failed to respond"),
    }
}

fn check_caller(headers: &HeaderMap) -> Result<(), &'static str> {
    if headers.contains_key(header::ORIGIN) {
        return Err("web pages may not call the gateway; use a node's own port");
    }
    if !headers.get(header::HOST).and_then(|host| host.to_str().ok()).is_some_and(is_loopback) {
        return Err("call the gateway as 127.0.0.1 or localhost");
    }
    Ok(())
}

async fn serve_websocket(request: Request<Incoming>, handshake: Server, gateway: Arc<Gateway>) {
    let Ok(upgraded) = hyper::upgrade::on(request).await else { return };
    let mut builder = handshake.into_builder(BufStream::new(TokioIo::new(upgraded)).compat());
    builder.set_max_message_size(MAX_REQUEST_BYTES);
    let (sender, mut receiver) = builder.finish();
    let sender = Mutex::new(sender);
    let (subscriber, mut notifications) = mpsc::channel(NOTIFICATION_QUEUE);
    let calls = async {
        loop {
            let mut message = Vec::new();
            receiver.receive_data(&mut message).await.ok()?;
            // Holding the sender keeps a subscription's first notification behind the response with its id.
            let mut sender = sender.lock().await;
            let gateway = Arc::clone(&gateway);
            let subscriber = subscriber.clone();
            let text = spawn_blocking(move || gateway.respond(&message, Some(&subscriber))).await.ok()?;
            sender.send_text_owned(text).await.ok()?;
            sender.flush().await.ok()?;
        }
    };
    let notifying = async {
        loop {
            let text = notifications.recv().await?;
            let mut sender = sender.lock().await;
            sender.send_text_owned(text).await.ok()?;
            sender.flush().await.ok()?;
        }
    };
    let _: Option<Infallible> = tokio::select! {
        ended = calls => ended,
        ended = notifying => ended,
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
