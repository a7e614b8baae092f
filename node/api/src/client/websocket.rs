//! A blocking WebSocket client, with which the benchmarks and the tests subscribe to nodes.

use std::io::{self, ErrorKind};
use std::net::TcpStream;

use http::{HeaderName, StatusCode};
use rustls::StreamOwned;
use tungstenite::client::IntoClientRequest;
use tungstenite::protocol::WebSocketConfig;
use tungstenite::stream::MaybeTlsStream;
use tungstenite::{ClientHandshake, Error, HandshakeError, Message};

use super::timeout::SLICE;
use super::{HttpError, RequestTimeout, Url};

/// The maximum size of a WebSocket message. Nodes send at most 4 MiB (rule RPC-1).
const MESSAGE_LIMIT: usize = 4 << 20;
/// The initial size of a connection's read buffer.
const BUFFER_BYTES: usize = 16 * 1024;

/// A WebSocket to a node.
#[derive(Debug)]
pub struct WebSocket(tungstenite::WebSocket<MaybeTlsStream<TcpStream>>);

impl WebSocket {
    /// Opens a WebSocket connection to `url`.
    ///
    /// # Errors
    /// Fails with an [`HttpError`]. If the server rejects the upgrade for a reason other than the token, the
    /// error is an [`HttpError::Answer`] with the status line.
    pub fn open(url: &Url, time_limit: RequestTimeout<'_>) -> Result<Self, HttpError> {
        Self::open_with(url, &[], time_limit)
    }

    /// Opens a WebSocket connection with further headers, which replace the usual headers of the same name.
    ///
    /// # Errors
    /// Fails in the same cases as [`WebSocket::open`].
    pub fn open_with(
        url: &Url,
        headers: &[(&str, &str)],
        time_limit: RequestTimeout<'_>,
    ) -> Result<Self, HttpError> {
        url.require_safe_for_credentials()?;
        // Connecting directly would reveal traffic that the user wants to route.
        if url.proxy()?.is_some() {
            return Err(HttpError::invalid_request(
                "subscriptions cannot use a proxy; add this host to NO_PROXY",
            ));
        }
        // The socket is connected separately, so only the path of this URL matters.
        let mut request = format!("ws://localhost{}", url.path())
            .into_client_request()
            .map_err(HttpError::invalid_request)?;
        for (name, value) in url.headers().iter().chain(headers) {
            let name = HeaderName::try_from(*name).map_err(HttpError::invalid_request)?;
            request.headers_mut().insert(name, value.parse().map_err(HttpError::invalid_request)?);
        }
        let config = WebSocketConfig::default()
            .read_buffer_size(BUFFER_BYTES)
            .max_message_size(Some(MESSAGE_LIMIT))
            .max_frame_size(Some(MESSAGE_LIMIT));
        let socket = connect(url).map_err(HttpError::Connect)?;
        let socket = match url.roots() {
            Some(roots) => MaybeTlsStream::Rustls(StreamOwned::new(roots.session(url.host())?, socket)),
            None => MaybeTlsStream::Plain(socket),
        };
        let mut handshake =
            Some(ClientHandshake::start(socket, request, Some(config)).map_err(convert_error)?);
        let opened = time_limit.retry_until_deadline(|| {
            match handshake.take().expect("only an unfinished handshake is retried").handshake() {
                Ok((socket, _)) => Ok(Ok(Self(socket))),
                Err(HandshakeError::Failure(error)) => Ok(Err(error)),
                Err(HandshakeError::Interrupted(unfinished)) => {
                    handshake = Some(unfinished);
                    Err(ErrorKind::WouldBlock.into())
                }
            }
        })?;
        opened.map_err(|error| match error {
            Error::Io(error) => error
                .downcast::<rustls::Error>()
                .map_or_else(HttpError::Broken, |error| HttpError::Tls(error.into())),
            error => convert_error(error),
        })
    }

    /// Sends a text message.
    ///
    /// # Errors
    /// Fails with [`HttpError::Broken`] if the write fails.
    pub fn send(&mut self, text: &[u8]) -> Result<(), HttpError> {
        self.0.send(Message::text(String::from_utf8_lossy(text).into_owned())).map_err(convert_error)
    }

    /// Waits for the next text message, and replies to pings in the meantime.
    ///
    /// # Errors
    /// Fails with an [`HttpError`], after which the socket is unusable.
    pub fn receive(&mut self, time_limit: RequestTimeout<'_>) -> Result<Vec<u8>, HttpError> {
        loop {
            let message = time_limit.retry_until_deadline(|| match self.0.read() {
                Err(Error::Io(error)) => Err(error),
                message => Ok(message),
            })?;
            match message.map_err(convert_error)? {
                Message::Text(text) => return Ok(text.as_bytes().to_vec()),
                Message::Ping(_) | Message::Pong(_) => {}
                _ => return Err(HttpError::Broken(ErrorKind::UnexpectedEof.into())),
            }
        }
    }
}

fn connect(url: &Url) -> io::Result<TcpStream> {
    let socket = url.connect()?;
    socket.set_nodelay(true)?;
    socket.set_read_timeout(Some(SLICE))?;
    Ok(socket)
}

fn convert_error(error: Error) -> HttpError {
    match error {
        Error::Io(error) => HttpError::Broken(error),
        Error::Http(response) if response.status() == StatusCode::UNAUTHORIZED => HttpError::Unauthorized,
        Error::Http(response) => HttpError::Answer(format!("{:?} {}", response.version(), response.status())),
        Error::Capacity(error) => HttpError::Answer(error.to_string()),
        error => HttpError::Broken(io::Error::other(error)),
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;
    use std::net::TcpListener;
    use std::time::Duration;

    use tungstenite::protocol::frame::Frame;
    use tungstenite::protocol::frame::coding::{Data, OpCode};

    use super::*;

    #[test]
    fn a_fragmented_message_is_joined() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = Url::at(listener.local_addr().unwrap(), "/");
        let node = std::thread::spawn(move || {
            let mut socket = tungstenite::accept(listener.accept().unwrap().0).unwrap();
            socket.send(Message::Frame(Frame::message("[1,", OpCode::Data(Data::Text), false))).unwrap();
            socket.send(Message::Frame(Frame::message("2]", OpCode::Data(Data::Continue), true))).unwrap();
        });
        let time_limit = RequestTimeout::of(Duration::from_mins(1));
        let mut socket = WebSocket::open(&url, time_limit).unwrap();
        assert_eq!(socket.receive(time_limit).unwrap(), b"[1,2]");
        node.join().unwrap();
        assert_matches!(socket.receive(time_limit), Err(HttpError::Broken(_)));
    }
}
