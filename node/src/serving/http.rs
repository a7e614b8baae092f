//! Accepts a server's connections and serves HTTP/1.1 on them.
//!
//! The servers differ only in their [`Settings`] and their [`Service`]. The service is a trait object, so that
//! hyper's connection code is compiled only once.

use std::convert::Infallible;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use hyper::Request;
use hyper::body::Incoming;
use hyper_util::rt::{TokioIo, TokioTimer};
use jsonrpsee::server::HttpResponse;
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::task::AbortHandle;

use super::admission::Admission;
use super::budget::Budget;
use super::listen::Listener;
use super::slots::{Slot, Slots};
use super::stream::{GuardedStream, Outbox};

/// The limits and timeouts of a server's connections.
///
/// A connection that has to close gets a *grace period*, in which it may finish its current response.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Settings {
    /// The timeout for reading a request's headers, which is also the idle timeout between requests.
    pub(crate) head_timeout: Duration,
    /// The size of the read buffer, which limits a request's headers.
    pub(crate) head_bytes: usize,
    /// The time after which a client that reads none of its pending responses is disconnected.
    pub(crate) stall_timeout: Duration,
    /// The limit on the unread RPC responses of all connections.
    pub(crate) unread_bytes: usize,
    /// The limit on the unread RPC responses of one connection.
    pub(crate) unread_bytes_of_one: usize,
    /// True if small writes are sent without delay (`TCP_NODELAY`).
    pub(crate) no_delay: bool,
    /// The maximum lifetime of a connection that has not been upgraded to a WebSocket.
    pub(crate) lifetime: Duration,
    /// The grace period at the end of the lifetime.
    pub(crate) lifetime_grace: Duration,
    /// The grace period after an eviction.
    pub(crate) eviction_grace: Duration,
    /// The grace period when the server stops.
    pub(crate) stop_grace: Duration,
    /// True if stopping the server ends a grace period that has already begun.
    pub(crate) stop_ends_grace: bool,
}

/// Responds to the requests of one server. A connection counts as busy until its response is ready.
pub(crate) trait Service: Send + Sync {
    fn respond(self: Arc<Self>, request: Request<Incoming>, connection: Arc<Connection>) -> HttpFuture;
}

pub(crate) type HttpFuture = Pin<Box<dyn Future<Output = HttpResponse> + Send>>;

/// A client's HTTP or WebSocket connection.
#[derive(Debug)]
pub(crate) struct Connection {
    pub(crate) address: IpAddr,
    /// The guard that counts this connection against the server's connection limit.
    pub(crate) slot: Slot,
    /// Counts the response bytes that the client has not read yet.
    pub(crate) outbox: Arc<Outbox>,
}

/// A handle to a running server. Dropping the handle stops the server.
#[derive(Debug)]
pub(crate) struct HttpServer {
    address: SocketAddr,
    stop: watch::Sender<bool>,
    accepting: AbortHandle,
}

impl HttpServer {
    /// Starts a server on the current tokio runtime.
    ///
    /// # Errors
    /// Fails if the address is in use or does not belong to this machine.
    pub(crate) fn start(
        listen: SocketAddr,
        slots: Arc<Slots>,
        settings: Settings,
        service: Arc<dyn Service>,
    ) -> io::Result<Self> {
        let name = slots.listener_name();
        let listener = Listener::open(name, listen)?;
        let address = listener.address();
        let (stop, stopped) = watch::channel(false);
        let task =
            ServerTask { name, settings, service, unread: Budget::new(settings.unread_bytes), stopped };
        let accepting = crate::tasks::spawn(task.accept(listener, slots)).abort_handle();
        Ok(Self { address, stop, accepting })
    }

    pub(crate) fn address(&self) -> SocketAddr {
        self.address
    }

    pub(crate) fn accept_task_handle(&self) -> AbortHandle {
        self.accepting.clone()
    }

    /// Stops accepting connections, and waits until all of them have closed or have been upgraded.
    pub(crate) async fn stop(self) {
        self.stop.send_replace(true);
        self.stop.closed().await;
    }
}

/// The state of the accept loop's task, and of each connection's task.
#[derive(Clone)]
struct ServerTask {
    name: &'static str,
    settings: Settings,
    service: Arc<dyn Service>,
    unread: Budget,
    stopped: watch::Receiver<bool>,
}

impl ServerTask {
    async fn accept(mut self, listener: Listener, slots: Arc<Slots>) {
        let mut admission = Admission::new(listener, slots);
        loop {
            let (socket, address, slot) = tokio::select! {
                accepted = admission.accept() => accepted,
                () = self.wait_for_stop() => return,
            };
            crate::tasks::spawn(self.clone().serve(socket, address, slot));
        }
    }

    async fn serve(mut self, socket: TcpStream, address: IpAddr, slot: Slot) {
        let Self { name, settings, .. } = self;
        if settings.no_delay {
            // Without this option the socket is slower, but works.
            let _ = socket.set_nodelay(true);
        }
        let outbox = Arc::new(Outbox::new(&self.unread, &address.into(), settings.unread_bytes_of_one));
        slot.set_unsent_counter(outbox.unread_counter());
        let stream = GuardedStream::new(socket, Arc::clone(&outbox), settings.stall_timeout);
        let connection = Arc::new(Connection { address, slot, outbox });
        let slot = &connection.slot;

        let service = Arc::clone(&self.service);
        let respond = hyper::service::service_fn(|request: Request<Incoming>| {
            let service = Arc::clone(&service);
            let connection = Arc::clone(&connection);
            async move {
                let _under_way = slot.busy_guard();
                Ok::<_, Infallible>(service.respond(request, connection).await)
            }
        });
        let serving = hyper::server::conn::http1::Builder::new()
            .timer(TokioTimer::new())
            .header_read_timeout(settings.head_timeout)
            .max_buf_size(settings.head_bytes)
            .serve_connection(TokioIo::new(stream), respond)
            .with_upgrades();
        tokio::pin!(serving);

        let (grace, is_ended_by_stop) = tokio::select! {
            // Read a request that has arrived before acting on an eviction.
            biased;
            ended = &mut serving => return log_end(name, ended),
            // The connection was idle when it was chosen for eviction. Still respond to a request that has
            // arrived since.
            () = slot.evicted() => {
                if !slot.is_busy() {
                    return;
                }
                (settings.eviction_grace, settings.stop_ends_grace)
            }
            () = self.wait_for_stop() => (settings.stop_grace, false),
            () = tokio::time::sleep(settings.lifetime) => (settings.lifetime_grace, settings.stop_ends_grace),
        };

        serving.as_mut().graceful_shutdown();
        tokio::select! {
            biased;
            ended = &mut serving => log_end(name, ended),
            () = tokio::time::sleep(grace) => {}
            () = slot.evicted() => {}
            () = self.wait_for_stop(), if is_ended_by_stop => {}
        }
    }

    /// Returns when the server stops, or is dropped.
    async fn wait_for_stop(&mut self) {
        // An error means that the server was dropped, which stops it as well.
        let _ = self.stopped.wait_for(|stopped| *stopped).await;
    }
}

fn log_end(listener: &str, ended: hyper::Result<()>) {
    if let Err(error) = ended {
        tracing::debug!(listener, %error, "a connection ended");
    }
}
