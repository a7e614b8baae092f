//! Accepts the playground's connections on loopback, and limits their number and duration.
//!
//! Requests from other web pages, and for foreign host names, are rejected.

use std::convert::Infallible;
use std::io;
use std::net::{Ipv4Addr, TcpListener};
use std::sync::Arc;
use std::time::Duration;

use hyper::server::conn::http1;
use hyper_util::rt::{TokioIo, TokioTimer};
use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use tokio::sync::Semaphore;

use super::catalogue::Catalogue;
use super::routes::Playground;

/// The port is fixed if possible, so that a link to a game also works on another student's machine.
const DEFAULT_PORT: u16 = 8700;
const CONNECTIONS: usize = 64;
const HEADER_BYTES: usize = 32 << 10;
const HEADER_TIMEOUT: Duration = Duration::from_secs(10);
/// The maximum lifetime of a connection, which serves one request.
const CONNECTION_TIMEOUT: Duration = Duration::from_mins(1);
const ACCEPT_RETRY_DELAY: Duration = Duration::from_millis(100);

pub(super) fn listen(port: Option<u16>) -> Outcome<TcpListener> {
    let bind = |port| {
        TcpListener::bind((Ipv4Addr::LOCALHOST, port)).map_err(|error| {
            Failure::failed(codes::NO_PORT, format!("the playground cannot listen on port {port}: {error}"))
                .hint("leave out --port to use a free port")
        })
    };
    match port {
        Some(port) => bind(port),
        None => bind(DEFAULT_PORT).or_else(|_| bind(0)),
    }
}

/// Serves requests until the process ends.
pub(super) fn serve(listener: TcpListener, catalogue: Catalogue) -> io::Result<()> {
    listener.set_nonblocking(true)?;
    let playground = Arc::new(Playground::new(catalogue));
    let connections = Arc::new(Semaphore::new(CONNECTIONS));
    tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(async {
        let listener = tokio::net::TcpListener::from_std(listener)?;
        while let Ok(permit) = Arc::clone(&connections).acquire_owned().await {
            let Ok((socket, _)) = listener.accept().await else {
                // The client has left, or the process is short of file descriptors. Both conditions pass.
                tokio::time::sleep(ACCEPT_RETRY_DELAY).await;
                continue;
            };
            let playground = Arc::clone(&playground);
            tokio::spawn(async move {
                serve_connection(socket, playground).await;
                drop(permit);
            });
        }
        Ok(())
    })
}

async fn serve_connection(socket: tokio::net::TcpStream, playground: Arc<Playground>) {
    let service = hyper::service::service_fn(move |request| {
        let playground = Arc::clone(&playground);
        async move { Ok::<_, Infallible>(playground.respond(request).await) }
    });
    let connection = http1::Builder::new()
        .keep_alive(false)
        .timer(TokioTimer::new())
        .header_read_timeout(HEADER_TIMEOUT)
        .max_buf_size(HEADER_BYTES)
        .serve_connection(TokioIo::new(socket), service);
    // The server keeps no state, so it does not matter how a connection ends.
    let _ = tokio::time::timeout(CONNECTION_TIMEOUT, connection).await;
}
