//! A blocking HTTP client: ureq's implementation of the protocol, on a [`Socket`] that the caller can cancel.
//!
//! Only [`HttpError::Connect`], [`HttpError::Exposed`] and [`HttpError::Tls`] occur before a request is written.
//! Redirects are not followed, because they could lead an access token to another host.

use std::time::{Duration, Instant};

use http::header::{CONNECTION, CONTENT_LENGTH, CONTENT_TYPE};
use http::request::Builder;
use http::{Method, Request, StatusCode};
use ureq_proto::BodyMode;
use ureq_proto::client::state::{RecvBody, RecvResponse};
use ureq_proto::client::{Call, RecvBodyResult, RecvResponseResult, SendRequestResult};

use super::Url;
use super::socket::{HttpError, RequestTimeout, Socket, invalid_request_error, unexpected_eof_error};

/// The maximum size of an HTTP response. Nodes send at most 16 MiB (rule RPC-1).
const ANSWER_LIMIT: usize = 16 * 1024 * 1024;
/// The maximum size of a request's head, which includes the access token.
const HEAD_LIMIT: usize = 16 * 1024;
/// The idle time after which a connection is reopened before its next use. Nodes close idle connections after
/// 30 s.
const IDLE: Duration = Duration::from_secs(10);

/// Posts a JSON body over a new connection, and returns the response body.
pub fn post(url: &Url, body: &[u8], time_limit: RequestTimeout<'_>) -> Result<Vec<u8>, HttpError> {
    let request = post_request(url, body).header(CONNECTION, "close");
    exchange(&mut Socket::connect(url, time_limit)?, request, body, time_limit)?.into_body()
}

/// Sends a GET request, and returns the whole response, including the status line and the headers.
pub fn get(url: &Url, time_limit: RequestTimeout<'_>) -> Result<String, HttpError> {
    let request = request(Method::GET, url).header(CONNECTION, "close");
    let response = exchange(&mut Socket::connect(url, time_limit)?, request, &[], time_limit)?;
    Ok(String::from_utf8_lossy(&[response.head, response.body].concat()).into_owned())
}

/// A persistent HTTP connection. After an error, the next request reconnects.
#[derive(Debug)]
pub struct Connection {
    url: Url,
    /// The socket, and the time of its last use.
    open: Option<(Socket, Instant)>,
}

impl Connection {
    /// Opens a connection to `url`.
    ///
    /// # Errors
    /// Fails with [`HttpError::Connect`] if the server is unreachable.
    pub fn open(url: &Url, time_limit: RequestTimeout<'_>) -> Result<Self, HttpError> {
        Ok(Self { url: url.clone(), open: Some((Socket::connect(url, time_limit)?, Instant::now())) })
    }

    /// Returns the node's URL.
    pub fn url(&self) -> &Url {
        &self.url
    }

    /// Posts a JSON body, and returns the response body.
    pub fn post(&mut self, body: &[u8], time_limit: RequestTimeout<'_>) -> Result<Vec<u8>, HttpError> {
        let mut socket = match self.open.take() {
            Some((socket, used)) if used.elapsed() < IDLE => socket,
            _ => Socket::connect(&self.url, time_limit)?,
        };
        let response = exchange(&mut socket, post_request(&self.url, body), body, time_limit)?;
        if response.keeps_connection {
            self.open = Some((socket, Instant::now()));
        }
        response.into_body()
    }
}

/// Fails for the HTTP statuses that are errors regardless of the response body.
pub(super) fn check_status(status: StatusCode) -> Result<(), HttpError> {
    match status {
        StatusCode::UNAUTHORIZED => Err(HttpError::Unauthorized),
        StatusCode::BAD_GATEWAY | StatusCode::GATEWAY_TIMEOUT => {
            Err(HttpError::Gateway(status.as_str().to_owned()))
        }
        _ => Ok(()),
    }
}

fn request(method: Method, url: &Url) -> Builder {
    let request = Request::builder().method(method).uri(url.path());
    url.headers().into_iter().fold(request, |request, (name, value)| request.header(name, value))
}

fn post_request(url: &Url, body: &[u8]) -> Builder {
    request(Method::POST, url).header(CONTENT_TYPE, "application/json").header(CONTENT_LENGTH, body.len())
}

fn exchange(
    socket: &mut Socket,
    request: Builder,
    body: &[u8],
    time_limit: RequestTimeout<'_>,
) -> Result<Response, HttpError> {
    let (head, call) = encode_head(request, body.len()).map_err(invalid_request_error)?;
    let written = socket.send(&[&head, body].concat());
    // A proxy may reject a request based on its headers, and close the connection while the body is being
    // written. Its response is therefore read even after a failed write.
    let response = Response::read(call, |buffer| socket.receive(buffer, time_limit));
    match (written, response) {
        (Ok(()), response) => response,
        (Err(_), Ok(response)) if response.status == StatusCode::PAYLOAD_TOO_LARGE => Ok(response),
        (Err(broken), _) => Err(broken),
    }
}

/// Returns the head of a request, and the state in which the call awaits its response.
fn encode_head(
    request: Builder,
    body_length: usize,
) -> Result<(Vec<u8>, Call<RecvResponse>), Box<dyn std::error::Error + Send + Sync>> {
    let mut call = Call::new(request.body(())?)?.proceed();
    let mut head = vec![0; HEAD_LIMIT];
    let length = call.write(&mut head)?;
    head.truncate(length);
    let call = match call.proceed()? {
        Some(SendRequestResult::RecvResponse(call)) => Some(call),
        Some(SendRequestResult::SendBody(mut call)) => {
            call.consume_direct_write(body_length)?;
            call.proceed()
        }
        Some(SendRequestResult::Await100(_)) | None => None,
    };
    Ok((head, call.ok_or("the URL or the access token is too long")?))
}

/// A complete HTTP response.
struct Response {
    status: StatusCode,
    /// The status line and the headers, as the server wrote them.
    head: Vec<u8>,
    body: Vec<u8>,
    keeps_connection: bool,
}

impl Response {
    /// Reads a response. `receive` fills a buffer with the next bytes, and returns 0 at the end of the stream.
    fn read(
        mut call: Call<RecvResponse>,
        receive: impl FnMut(&mut [u8]) -> Result<usize, HttpError>,
    ) -> Result<Self, HttpError> {
        let mut input = Input { receive, unparsed: Vec::new(), total_bytes: 0 };
        let mut response = loop {
            let (length, parsed) = call.try_response(&input.unparsed, false).map_err(malformed_error)?;
            let head = input.unparsed.drain(..length).collect();
            if let Some(parsed) = parsed {
                break Self { status: parsed.status(), head, body: Vec::new(), keeps_connection: false };
            }
            // A node that is stopping closes the connection before or during its response.
            if length == 0 && !input.receive_more()? {
                return Err(unexpected_eof_error());
            }
        };
        if let Some(RecvResponseResult::RecvBody(mut call)) = call.proceed() {
            response.body = input.read_body(&mut call)?;
            response.keeps_connection = matches!(call.proceed(), Some(RecvBodyResult::Cleanup(call)) if !call.must_close_connection());
        }
        Ok(response)
    }

    /// Returns the body, or the error that the status indicates.
    fn into_body(self) -> Result<Vec<u8>, HttpError> {
        let Self { status, body, .. } = self;
        check_status(status)?;
        if status == StatusCode::PAYLOAD_TOO_LARGE && !String::from_utf8_lossy(&body).contains("\"jsonrpc\"")
        {
            return Err(HttpError::TooLarge);
        }
        // JSON-RPC errors may come with any status, so the status only counts when the body is not JSON.
        if status == StatusCode::OK || body.starts_with(b"{") {
            return Ok(body);
        }
        let status = status.as_str();
        let text = String::from_utf8_lossy(&body);
        // The error page of a proxy says what is wrong in its title.
        let title = text.split_once("<title>").and_then(|(_, rest)| rest.split('<').next());
        let reason = title.map_or(&*text, |title| title.trim_start_matches(status).trim_start());
        Err(HttpError::Answer(format!("HTTP {status} {}", reason.lines().next().unwrap_or_default())))
    }
}

/// The incoming bytes of one response.
struct Input<F> {
    receive: F,
    unparsed: Vec<u8>,
    total_bytes: usize,
}

impl<F: FnMut(&mut [u8]) -> Result<usize, HttpError>> Input<F> {
    /// Waits for more bytes. Returns false at the end of the stream.
    fn receive_more(&mut self) -> Result<bool, HttpError> {
        let mut buffer = [0; 32 * 1024];
        let length = (self.receive)(&mut buffer)?;
        self.total_bytes += length;
        if self.total_bytes > ANSWER_LIMIT {
            return Err(HttpError::Answer("longer than 16 MiB".to_owned()));
        }
        self.unparsed.extend_from_slice(&buffer[..length]);
        Ok(length > 0)
    }

    fn read_body(&mut self, call: &mut Call<RecvBody>) -> Result<Vec<u8>, HttpError> {
        let ends_with_stream = call.body_mode() == BodyMode::CloseDelimited;
        let mut body = Vec::new();
        loop {
            let start = body.len();
            body.resize(start + self.unparsed.len(), 0);
            let (parsed, decoded) = call.read(&self.unparsed, &mut body[start..]).map_err(malformed_error)?;
            body.truncate(start + decoded);
            self.unparsed.drain(..parsed);
            if call.can_proceed() && !ends_with_stream {
                return Ok(body);
            }
            if parsed == 0 && !self.receive_more()? {
                return if ends_with_stream { Ok(body) } else { Err(unexpected_eof_error()) };
            }
        }
    }
}

fn malformed_error(error: ureq_proto::Error) -> HttpError {
    HttpError::Answer(format!("not HTTP ({error})"))
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
pub(super) mod tests {
    use std::io::{Read, Write};
    use std::net::TcpListener;
    use std::sync::atomic::AtomicBool;
    use std::thread::JoinHandle;

    use super::*;

    const MINUTE: Duration = Duration::from_secs(60);

    /// Starts a mock node that accepts two connections. It responds to one call on each, with the results 1
    /// and 2, and then closes the connection as a real node does when idle.
    pub(in crate::client) fn closing_node() -> (Url, JoinHandle<()>) {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = Url::at(listener.local_addr().unwrap(), "/");
        let node = std::thread::spawn(move || {
            for result in 1..=2 {
                let (mut socket, _) = listener.accept().unwrap();
                let mut request = Vec::new();
                while !request.ends_with(b"}") {
                    let mut byte = [0];
                    socket.read_exact(&mut byte).unwrap();
                    request.push(byte[0]);
                }
                let body = format!("{{\"result\":{result}}}");
                let head = format!("HTTP/1.1 200 OK\r\nContent-Length: {}\r\n\r\n", body.len());
                socket.write_all([head, body].concat().as_bytes()).unwrap();
            }
        });
        (url, node)
    }

    #[test]
    fn an_idle_connection_is_reopened_for_the_next_request() {
        let (url, node) = closing_node();
        let mut connection = Connection::open(&url, RequestTimeout::of(MINUTE)).unwrap();
        assert_eq!(connection.post(b"{}", RequestTimeout::of(MINUTE)).unwrap(), br#"{"result":1}"#);
        connection.open.as_mut().unwrap().1 -= IDLE;
        assert_eq!(connection.post(b"{}", RequestTimeout::of(MINUTE)).unwrap(), br#"{"result":2}"#);
        node.join().unwrap();
    }

    #[test]
    fn a_request_to_a_silent_server_ends_on_timeout_or_cancellation() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = Url::at(listener.local_addr().unwrap(), "/");
        let late = post(&url, b"{}", RequestTimeout::of(Duration::from_millis(200)));
        assert!(matches!(late, Err(HttpError::Timeout(_))), "{late:?}");
        let left = post(&url, b"{}", RequestTimeout::of(MINUTE).with_cancel_flag(&AtomicBool::new(true)));
        assert!(matches!(left, Err(HttpError::Interrupted)), "{left:?}");
    }

    #[test]
    fn an_access_token_is_never_sent_unencrypted_to_a_remote_host() {
        // This address leads to the listener, but is not loopback.
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = Url::parse(&format!("al:token@0.0.0.0:{}", listener.local_addr().unwrap().port())).unwrap();
        assert!(matches!(post(&url, b"{}", RequestTimeout::of(MINUTE)), Err(HttpError::Exposed)));
        listener.set_nonblocking(true).unwrap();
        assert!(listener.accept().is_err());
    }

    /// Returns the body of a response that arrives byte by byte, after which the server closes the connection.
    fn body(response: &str) -> Result<Vec<u8>, HttpError> {
        let (_, call) = encode_head(post_request(&Url::parse("8545").unwrap(), b"{}"), 2).unwrap();
        let mut rest = response.as_bytes();
        Response::read(call, |buffer| Ok(rest.read(&mut buffer[..1]).unwrap()))?.into_body()
    }

    #[test]
    fn a_chunked_response_is_joined_and_must_be_complete() {
        let chunks = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n1\r\n{\r\n1\r\n}\r\n";
        assert_eq!(body(&format!("{chunks}0\r\n\r\n")).unwrap(), b"{}");
        assert!(matches!(body(chunks), Err(HttpError::Broken(_))));
    }

    #[test]
    fn a_response_yields_its_body_or_the_error_for_its_status_or_truncation() {
        assert_eq!(body("HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{}").unwrap(), b"{}");
        assert_eq!(body("HTTP/1.0 200 OK\r\n\r\n{}").unwrap(), b"{}");
        assert_eq!(body("HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 200 OK\r\n\r\n{}").unwrap(), b"{}");
        assert!(matches!(body("HTTP/1.0 200 OK\r\nContent-Length: 9\r\n\r\n{}"), Err(HttpError::Broken(_))));
        assert!(matches!(body("HTTP/1.0 403 No\r\n\r\nforbidden host"), Err(HttpError::Answer(_))));
        assert!(matches!(body("HTTP/1.1 401 No\r\n\r\n{}"), Err(HttpError::Unauthorized)));
        assert!(matches!(body("HTTP/1.1 502 Bad Gateway\r\n\r\n<html>"), Err(HttpError::Gateway(_))));
        assert!(matches!(body("HTTP/1.1 413 No\r\n\r\n{\"message\":1}"), Err(HttpError::TooLarge)));
        assert!(matches!(body("SSH-2.0"), Err(HttpError::Answer(_))));
        for of_a_stopped_node in ["", "HT", "HTTP/1.1 200 OK\r\n"] {
            assert!(matches!(body(of_a_stopped_node), Err(HttpError::Broken(_))));
        }
    }

    #[test]
    fn an_endless_response_is_cut_off() {
        let (_, call) = encode_head(request(Method::GET, &Url::parse("8545").unwrap()), 0).unwrap();
        let mut endless = b"HTTP/1.1 200 OK\r\n\r\n".chain(std::io::repeat(b' '));
        let response = Response::read(call, |buffer| Ok(endless.read(buffer).unwrap()));
        assert!(matches!(response, Err(HttpError::Answer(_))));
    }
}
