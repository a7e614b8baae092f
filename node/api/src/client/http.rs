//! A blocking HTTP client: ureq, on a worker thread that the caller can abandon.
//!
//! Only [`HttpError::Connect`], [`HttpError::Exposed`], [`HttpError::UnusableProxy`] and [`HttpError::Tls`] mean that
//! nothing was sent. No request is repeated. Redirects are not followed, because they could lead an access token to
//! another host.

use std::io::{self, Cursor, ErrorKind, Read};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, Receiver, SyncSender};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use http::header::{CONNECTION, CONTENT_LENGTH, CONTENT_TYPE};
use http::request::Builder;
use http::{Method, Request, Response};
use ureq::{Agent, Proxy, SendBody};

use super::error::{HttpError, body_or_error};
use super::timeout::{RequestTimeout, SLICE};
use super::url::{CONNECT_TIMEOUT, Url};

/// The maximum size of an HTTP response. Nodes send at most 16 MiB (rule RPC-1).
const RESPONSE_LIMIT: u64 = 16 * 1024 * 1024;
/// The idle time after which a connection is reopened. A request fails if the server closes the connection at the same
/// moment, and some proxies do so after 5 s.
const IDLE: Duration = Duration::from_secs(4);
/// The maximum number of idle connections in a [`Pool`].
const POOL_LIMIT: usize = 16;

/// Posts a JSON body over a new connection, and returns the response body.
pub fn post(url: &Url, body: &[u8], time_limit: RequestTimeout<'_>) -> Result<Vec<u8>, HttpError> {
    let request = post_request(url, body).header(CONNECTION, "close");
    body_or_error(Connection::open(url)?.exchange(request, body, time_limit)?)
}

/// Sends a GET request to one of the user's own nodes, without a proxy. Returns the whole response, including the
/// status line and the headers.
pub fn get(url: &Url, time_limit: RequestTimeout<'_>) -> Result<String, HttpError> {
    let request = request(Method::GET, url).header(CONNECTION, "close");
    let response = Connection::through(None, url)?.exchange(request, &[], time_limit)?;
    let mut text = format!("{:?} {}\r\n", response.version(), response.status());
    for (name, value) in response.headers() {
        text += &format!("{name}: {}\r\n", String::from_utf8_lossy(value.as_bytes()));
    }
    Ok(text + "\r\n" + &String::from_utf8_lossy(response.body()))
}

/// A pool of idle connections. Clones of the pool share the connections.
#[derive(Debug, Clone, Default)]
pub struct Pool(Arc<Mutex<Vec<Connection>>>);

impl Pool {
    /// Posts a JSON body over an idle or a new connection, and returns the response body.
    pub fn post(&self, url: &Url, body: &[u8], time_limit: RequestTimeout<'_>) -> Result<Vec<u8>, HttpError> {
        self.exchange(url, post_request(url, body), body, time_limit)
    }

    /// Like [`Self::post`], but never uses an idle socket, which the server may be closing at this moment.
    pub fn post_over_new_socket(
        &self,
        url: &Url,
        body: &[u8],
        time_limit: RequestTimeout<'_>,
    ) -> Result<Vec<u8>, HttpError> {
        self.exchange(url, post_request(url, body).extension(NeedsNewSocket), body, time_limit)
    }

    fn exchange(
        &self,
        url: &Url,
        request: Builder,
        body: &[u8],
        time_limit: RequestTimeout<'_>,
    ) -> Result<Vec<u8>, HttpError> {
        let idle = || self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let fits = |connection: &mut Connection| {
            connection.url == *url && connection.url.credentials() == url.credentials()
        };
        let kept = idle().extract_if(.., fits).next();
        let mut connection = kept.map_or_else(|| Connection::open(url), Ok)?;
        let response = body_or_error(connection.exchange(request, body, time_limit)?)?;

        let mut idle = idle();
        if idle.len() < POOL_LIMIT {
            idle.push(connection);
        }
        Ok(response)
    }
}

/// A persistent HTTP connection. It connects for the first request, and again after an error.
#[derive(Debug)]
pub struct Connection {
    url: Url,
    proxy: Option<Proxy>,
    worker: Option<Worker>,
}

impl Connection {
    /// Prepares a connection to `url`.
    ///
    /// # Errors
    /// Fails with [`HttpError::Exposed`] if the URL's token would cross a network unencrypted, and with
    /// [`HttpError::UnusableProxy`] if the environment names a proxy that is not an HTTP proxy.
    pub fn open(url: &Url) -> Result<Self, HttpError> {
        Self::through(url.proxy()?, url)
    }

    fn through(proxy: Option<Proxy>, url: &Url) -> Result<Self, HttpError> {
        url.require_safe_for_credentials()?;
        Ok(Self { url: url.clone(), proxy, worker: None })
    }

    /// Returns the node's URL.
    pub fn url(&self) -> &Url {
        &self.url
    }

    /// Posts a JSON body, and returns the response body.
    pub fn post(&mut self, body: &[u8], time_limit: RequestTimeout<'_>) -> Result<Vec<u8>, HttpError> {
        body_or_error(self.exchange(post_request(&self.url, body), body, time_limit)?)
    }

    fn exchange(
        &mut self,
        request: Builder,
        body: &[u8],
        time_limit: RequestTimeout<'_>,
    ) -> Result<Response<Vec<u8>>, HttpError> {
        let was_read = Arc::new(AtomicBool::new(false));
        let body = WatchedBody { bytes: Cursor::new(body.to_vec()), was_read: Arc::clone(&was_read) };
        let request = request.body(body).map_err(HttpError::invalid_request)?;
        time_limit.check_not_cancelled()?;
        let worker = self.worker.take().map_or_else(|| Worker::spawn(self.agent()), Ok)?;
        worker.requests.send(request).map_err(|_| HttpError::Connect(ErrorKind::BrokenPipe.into()))?;

        let response = time_limit.retry_until_deadline(|| match worker.responses.recv_timeout(SLICE) {
            Ok(response) => Ok(response),
            Err(mpsc::RecvTimeoutError::Timeout) => Err(ErrorKind::TimedOut.into()),
            Err(mpsc::RecvTimeoutError::Disconnected) => Err(ErrorKind::BrokenPipe.into()),
        })?;
        let response =
            response.map_err(|error| self.convert_error(error, was_read.load(Ordering::SeqCst)))?;
        self.worker = Some(worker);
        Ok(response)
    }

    fn convert_error(&self, error: ureq::Error, may_be_sent: bool) -> HttpError {
        match (HttpError::of(error, may_be_sent), &self.proxy) {
            (HttpError::Connect(error), Some(proxy)) => {
                let message = format!("{error}, through the proxy {}:{}", proxy.host(), proxy.port());
                HttpError::Connect(io::Error::new(error.kind(), message))
            }
            (error, _) => error,
        }
    }

    fn agent(&self) -> Agent {
        let mut config = Agent::config_builder()
            .user_agent(concat!("synod/", env!("CARGO_PKG_VERSION")))
            .proxy(self.proxy.clone())
            .timeout_connect(Some(CONNECT_TIMEOUT))
            .max_idle_age(IDLE)
            .max_redirects(0)
            .http_status_as_error(false);
        if let Some(roots) = self.url.roots() {
            config = config.tls_config(roots.config());
        }
        config.build().into()
    }
}

/// The thread that runs a connection's requests. Dropping the worker closes the connection, which ends the thread.
#[derive(Debug)]
struct Worker {
    agent: Agent,
    requests: SyncSender<Request<WatchedBody>>,
    responses: Receiver<Result<Response<Vec<u8>>, ureq::Error>>,
}

impl Worker {
    fn spawn(agent: Agent) -> Result<Self, HttpError> {
        let (requests, request_queue) = mpsc::sync_channel(1);
        let (response_queue, responses) = mpsc::sync_channel(1);
        let worker = Self { agent: agent.clone(), requests, responses };
        let work = move || {
            request_queue.iter().try_for_each(|request| response_queue.send(run(&agent, request)).ok())
        };
        std::thread::Builder::new().name("http".to_owned()).spawn(work).map_err(HttpError::Connect)?;
        Ok(worker)
    }
}

impl Drop for Worker {
    fn drop(&mut self) {
        self.agent.clone().shutdown();
    }
}

fn run(agent: &Agent, request: Request<WatchedBody>) -> Result<Response<Vec<u8>>, ureq::Error> {
    let is_get = request.method() == Method::GET;
    let mut request =
        request.map(|body| if is_get { SendBody::none() } else { SendBody::from_owned_reader(body) });
    if request.extensions().get::<NeedsNewSocket>().is_some() {
        request = agent.configure_request(request).max_idle_age(Duration::ZERO).build();
    }
    let (head, body) = agent.run(request)?.into_parts();
    Ok(Response::from_parts(head, body.into_with_config().limit(RESPONSE_LIMIT).read_to_vec()?))
}

/// Marks a request that must not use an idle socket.
#[derive(Debug, Clone)]
struct NeedsNewSocket;

/// A request's body. ureq's errors do not say whether they came before the connection, but a body that ureq has not read
/// has not been sent.
#[derive(Debug)]
struct WatchedBody {
    bytes: Cursor<Vec<u8>>,
    was_read: Arc<AtomicBool>,
}

impl Read for WatchedBody {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.was_read.store(true, Ordering::SeqCst);
        self.bytes.read(buffer)
    }
}

fn request(method: Method, url: &Url) -> Builder {
    let request = Request::builder().method(method).uri(url.to_string());
    url.headers().into_iter().fold(request, |request, (name, value)| request.header(name, value))
}

fn post_request(url: &Url, body: &[u8]) -> Builder {
    request(Method::POST, url).header(CONTENT_TYPE, "application/json").header(CONTENT_LENGTH, body.len())
}

#[cfg(test)]
mod tests {
    use std::assert_matches;
    use std::io::Write;
    use std::net::{TcpListener, TcpStream};

    use super::*;

    fn minute() -> RequestTimeout<'static> {
        RequestTimeout::of(Duration::from_mins(1))
    }

    fn server() -> (TcpListener, Url) {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = Url::at(listener.local_addr().unwrap(), "/");
        (listener, url)
    }

    fn read_request(socket: &mut TcpStream) -> String {
        let mut request = String::new();
        while !request.ends_with('}') {
            let mut byte = [0];
            socket.read_exact(&mut byte).unwrap();
            request.push(char::from(byte[0]));
        }
        request
    }

    /// Posts to a server that sends `response`, and then closes the connection.
    fn outcome_of(mut response: impl Read + Send + 'static) -> Result<Vec<u8>, HttpError> {
        let (listener, url) = server();
        std::thread::spawn(move || {
            let (mut socket, _) = listener.accept().unwrap();
            read_request(&mut socket);
            io::copy(&mut response, &mut socket).ok();
        });
        post(&url, b"{}", minute())
    }

    #[test]
    fn a_pool_keeps_its_connection_and_repeats_no_request() {
        let (listener, url) = server();
        let node = std::thread::spawn(move || {
            let (mut socket, _) = listener.accept().unwrap();
            assert!(read_request(&mut socket).contains("user-agent: synod/"));
            socket.write_all(b"HTTP/1.1 200 OK\r\nContent-Length: 1\r\n\r\n1").unwrap();
            read_request(&mut socket);
        });
        let pool = Pool::default();
        assert_eq!(pool.post(&url, b"{}", minute()).unwrap(), b"1");
        assert_matches!(pool.post(&url, b"{}", minute()), Err(HttpError::Broken(_)));
        node.join().unwrap();
    }

    #[test]
    fn a_request_to_a_silent_server_ends_on_timeout_or_cancellation_and_closes_its_connection() {
        let (_silent, url) = server();
        let late = post(&url, b"{}", RequestTimeout::of(Duration::from_millis(200)));
        assert_matches!(late, Err(HttpError::Timeout(_)));

        let (listener, url) = server();
        let cancelled = AtomicBool::new(false);
        std::thread::scope(|scope| {
            let client = scope.spawn(|| post(&url, b"{}", minute().with_cancel_flag(&cancelled)));
            let (mut socket, _) = listener.accept().unwrap();
            read_request(&mut socket);
            cancelled.store(true, Ordering::Relaxed);
            assert_matches!(client.join().unwrap(), Err(HttpError::Interrupted));
            assert_eq!(socket.read(&mut [0]).unwrap(), 0);
        });
    }

    #[test]
    fn an_access_token_is_never_sent_unencrypted_to_a_remote_host() {
        // This address leads to the listener, but is not loopback.
        let (listener, _) = server();
        let url = Url::parse(&format!("al:token@0.0.0.0:{}", listener.local_addr().unwrap().port())).unwrap();
        assert_matches!(post(&url, b"{}", minute()), Err(HttpError::Exposed));
        listener.set_nonblocking(true).unwrap();
        assert!(listener.accept().is_err());
    }

    #[test]
    fn a_response_yields_its_body_or_the_error_for_its_status() {
        let outcome =
            |status: &str, rest: &str| outcome_of(Cursor::new(format!("HTTP/1.0 {status} X\r\n{rest}")));
        assert_eq!(outcome("200", "\r\n{}").unwrap(), b"{}");
        assert!(outcome("429", "\r\n{\"jsonrpc\":\"2.0\"}").is_ok());
        assert_matches!(outcome("403", "\r\nforbidden host"), Err(HttpError::Status { .. }));
        assert_matches!(outcome("500", "\r\n<html>"), Err(HttpError::Status { .. }));
        assert_matches!(outcome("404", "\r\n<html>"), Err(HttpError::Answer(_)));
        assert_matches!(outcome("401", "\r\n{}"), Err(HttpError::Unauthorized));
        assert_matches!(outcome("502", "\r\n<html>"), Err(HttpError::Gateway(_)));
        assert_matches!(outcome("413", "\r\n{\"message\":1}"), Err(HttpError::TooLarge));
        assert_matches!(outcome("429", "\r\n{\"message\":1}"), Err(HttpError::Unavailable(_)));
        assert_matches!(outcome("503", "\r\n<html>"), Err(HttpError::Unavailable(_)));
        assert_matches!(outcome("307", "Location: /new\r\n\r\n"), Err(HttpError::Redirect { to, .. }) if to == "/new");
    }

    #[test]
    fn a_response_must_be_complete_and_within_the_limit() {
        let unfinished_chunks = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n1\r\n{\r\n";
        for cut in [
            "",
            "HT",
            "HTTP/1.1 200 OK\r\n",
            "HTTP/1.0 200 OK\r\nContent-Length: 9\r\n\r\n{}",
            unfinished_chunks,
        ] {
            assert_matches!(outcome_of(cut.as_bytes()), Err(HttpError::Broken(_)), "{cut}");
        }
        assert_matches!(outcome_of(&b"SSH-2.0\r\n"[..]), Err(HttpError::Answer(_)));
        let endless = b"HTTP/1.1 200 OK\r\n\r\n".chain(io::repeat(b' '));
        assert_matches!(outcome_of(endless), Err(HttpError::Answer(_)));
    }
}
