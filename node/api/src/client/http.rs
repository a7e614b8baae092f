//! A minimal blocking HTTP client.
//!
//! A single [`post`] uses HTTP 1.0, so that a proxy never sends a chunked response. A [`Connection`] stays
//! open for many requests, and requires a Content-Length in each response. Nodes always send that header.

use std::time::{Duration, Instant};

use super::Url;
use super::socket::{HttpError, RequestTimeout, Socket, unexpected_eof_error};

/// The maximum size of an HTTP response. Nodes send at most 16 MiB (rule RPC-1).
const ANSWER_LIMIT: usize = 16 * 1024 * 1024;
/// The idle time after which a connection is reopened before its next use. Nodes close idle connections after
/// 30 s.
const IDLE: Duration = Duration::from_secs(10);

/// Posts a JSON body over a new connection, and returns the response body.
pub fn post(url: &Url, body: &[u8], time_limit: RequestTimeout<'_>) -> Result<Vec<u8>, HttpError> {
    let mut socket = Socket::connect(url, time_limit)?;
    if let Err(broken) = socket.write(&[post_head(url, "1.0", body).as_bytes(), body]) {
        // A proxy may reject a request based on its headers, and close the connection while the body is being
        // written.
        let answer = read_until(&mut socket, time_limit, is_response_complete).and_then(body_of);
        return Err(answer.err().filter(|error| matches!(error, HttpError::TooLarge)).unwrap_or(broken));
    }
    body_of(read_until(&mut socket, time_limit, is_response_complete)?)
}

/// Sends a GET request, and returns the whole response, including the status line and the headers.
pub fn get(url: &Url, time_limit: RequestTimeout<'_>) -> Result<String, HttpError> {
    let mut socket = Socket::connect(url, time_limit)?;
    let head = format!("GET {} HTTP/1.1\r\n{}Connection: close\r\n\r\n", url.path(), url.headers());
    socket.write(&[head.as_bytes()])?;
    Ok(String::from_utf8_lossy(&read_until(&mut socket, time_limit, is_response_complete)?).into_owned())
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
        socket.write(&[post_head(&self.url, "1.1", body).as_bytes(), body])?;
        let answer = read_until(&mut socket, time_limit, has_reached_content_length)?;
        if !is_response_complete(&answer)? {
            return Err(unexpected_eof_error());
        }
        self.open = Some((socket, Instant::now()));
        body_of(answer)
    }
}

fn post_head(url: &Url, version: &str, body: &[u8]) -> String {
    let path = url.path();
    let headers = url.headers();
    let length = body.len();
    format!(
        "POST {path} HTTP/{version}\r\n{headers}Content-Type: application/json\r\n\
         Content-Length: {length}\r\n\r\n"
    )
}

/// Reads until the response is complete or the server closes the connection.
fn read_until(
    socket: &mut Socket,
    time_limit: RequestTimeout<'_>,
    is_complete: fn(&[u8]) -> Result<bool, HttpError>,
) -> Result<Vec<u8>, HttpError> {
    let mut answer = Vec::new();
    let mut slice = [0; 32 * 1024];
    while !is_complete(&answer)? {
        match socket.read(&mut slice, time_limit)? {
            0 => break,
            length => answer.extend_from_slice(&slice[..length]),
        }
        if answer.len() > ANSWER_LIMIT {
            return Err(HttpError::Answer("longer than 16 MiB".to_owned()));
        }
    }
    Ok(answer)
}

/// Returns true if the body has reached its Content-Length. A body without that header ends when the
/// connection closes.
#[doc(hidden)]
pub fn is_response_complete(answer: &[u8]) -> Result<bool, HttpError> {
    let Some(body) = body_start(answer) else { return Ok(false) };
    Ok(parse_content_length(&answer[..body])?.is_some_and(|length| answer.len() - body >= length))
}

/// Returns true if the response body has reached its Content-Length. Fails if that header is missing, because
/// a persistent connection does not close to mark the end of the body.
#[doc(hidden)]
pub fn has_reached_content_length(answer: &[u8]) -> Result<bool, HttpError> {
    let Some(body) = body_start(answer) else { return Ok(false) };
    let length = parse_content_length(&answer[..body])?;
    Ok(answer.len() - body >= length.ok_or_else(|| HttpError::Answer("no Content-Length".to_owned()))?)
}

fn body_start(answer: &[u8]) -> Option<usize> {
    answer.windows(4).position(|window| window == b"\r\n\r\n").map(|at| at + 4)
}

fn parse_content_length(head: &[u8]) -> Result<Option<usize>, HttpError> {
    let head = String::from_utf8_lossy(head);
    for line in head.lines() {
        let Some((name, value)) = line.split_once(':') else { continue };
        if name.eq_ignore_ascii_case("content-length") {
            let length = value.trim().parse::<usize>().ok().filter(|length| *length <= ANSWER_LIMIT);
            return length.map(Some).ok_or_else(|| HttpError::Answer("an invalid Content-Length".to_owned()));
        }
    }
    Ok(None)
}

/// Returns the body of a response, or the error that its status or length indicates.
#[doc(hidden)]
pub fn body_of(mut answer: Vec<u8>) -> Result<Vec<u8>, HttpError> {
    let Some(start) = body_start(&answer) else {
        // A node that is stopping closes the connection before or during its response.
        let is_begun = answer.iter().zip(b"HTTP/1.").all(|(byte, expected)| byte == expected);
        return Err(if is_begun { unexpected_eof_error() } else { HttpError::Answer("not HTTP".to_owned()) });
    };
    let head = String::from_utf8_lossy(&answer[..start]).into_owned();
    let status = head.split_whitespace().nth(1).unwrap_or_default();
    let length = parse_content_length(head.as_bytes())?.unwrap_or(answer.len() - start);
    if !head.starts_with("HTTP/1.") {
        return Err(HttpError::Answer("not HTTP".to_owned()));
    }
    check_status(status)?;
    let body = answer.split_off(start);
    if status == "413" && !String::from_utf8_lossy(&body).contains("\"jsonrpc\"") {
        return Err(HttpError::TooLarge);
    }
    // JSON-RPC errors may come with any status, so the status only counts when the body is not JSON.
    if status != "200" && !body.starts_with(b"{") {
        let text = String::from_utf8_lossy(&body);
        // The error page of a proxy says what is wrong in its title.
        let title = text.split_once("<title>").and_then(|(_, rest)| rest.split('<').next());
        let reason = title.map_or(&*text, |title| title.trim_start_matches(status).trim_start());
        return Err(HttpError::Answer(format!(
            "HTTP {status} {}",
            reason.lines().next().unwrap_or_default()
        )));
    }
    if body.len() < length {
        return Err(unexpected_eof_error());
    }
    Ok(body)
}

/// Fails for the HTTP statuses that are errors regardless of the response body.
pub(super) fn check_status(status: &str) -> Result<(), HttpError> {
    match status {
        "401" => Err(HttpError::Unauthorized),
        "502" | "504" => Err(HttpError::Gateway(status.to_owned())),
        _ => Ok(()),
    }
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

    #[test]
    fn a_keep_alive_response_without_content_length_is_rejected() {
        let chunked = b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\n{}";
        assert!(matches!(has_reached_content_length(chunked), Err(HttpError::Answer(_))));
    }

    #[test]
    fn a_response_yields_its_body_or_the_error_for_its_status_or_truncation() {
        let body = |text: &str| body_of(text.as_bytes().to_vec());
        assert_eq!(body("HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{}").unwrap(), b"{}");
        assert_eq!(body("HTTP/1.0 200 OK\r\n\r\n{}").unwrap(), b"{}");
        assert!(matches!(body("HTTP/1.0 200 OK\r\nContent-Length: 9\r\n\r\n{}"), Err(HttpError::Broken(_))));
        assert!(matches!(body("HTTP/1.0 403 No\r\n\r\nforbidden host"), Err(HttpError::Answer(_))));
        assert!(matches!(body("HTTP/1.1 401 No\r\n\r\n{}"), Err(HttpError::Unauthorized)));
        assert!(matches!(body("HTTP/1.1 502 Bad Gateway\r\n\r\n<html>"), Err(HttpError::Gateway(_))));
        assert!(matches!(body("HTTP/1.1 413 No\r\n\r\n{\"message\":1}"), Err(HttpError::TooLarge)));
        assert!(matches!(body("SSH-2.0-OpenSSH\r\n\r\n"), Err(HttpError::Answer(_))));
        assert!(matches!(body("SSH-2.0"), Err(HttpError::Answer(_))));
        for of_a_stopped_node in ["", "HT", "HTTP/1.1 200 OK\r\n"] {
            assert!(matches!(body(of_a_stopped_node), Err(HttpError::Broken(_))));
        }
        let huge = "HTTP/1.0 200 OK\r\nContent-Length: 99999999999\r\n\r\n";
        assert!(matches!(is_response_complete(huge.as_bytes()), Err(HttpError::Answer(_))));
    }
}
