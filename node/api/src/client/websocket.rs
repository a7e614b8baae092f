//! The few parts of RFC 6455 that a subscriber needs.

use super::Url;
use super::http::check_status;
use super::socket::{HttpError, Patience, Socket};

/// The longest message (RPC-1: nodes give at most 4 MiB over a WebSocket).
const MESSAGE_LIMIT: usize = 4 << 20;
/// The longest answer to the handshake.
const HEAD_LIMIT: usize = 16 * 1024;

/// The kinds of frames.
const TEXT: u8 = 1;
const PING: u8 = 9;
const PONG: u8 = 10;

/// A WebSocket to a node.
#[derive(Debug)]
pub struct WebSocket(Socket);

impl WebSocket {
    /// Connects.
    ///
    /// # Errors
    /// [`HttpError`]. A refusal, except for the token, is an [`HttpError::Answer`] with the status line.
    pub fn open(url: &Url, patience: Patience<'_>) -> Result<Self, HttpError> {
        Self::open_with(url, &url.headers(), patience)
    }

    /// The same with other headers, which include `Host`. Each ends with its line break.
    ///
    /// # Errors
    /// As [`WebSocket::open`].
    pub fn open_with(url: &Url, headers: &str, patience: Patience<'_>) -> Result<Self, HttpError> {
        let mut socket = Socket::connect(url, patience)?;
        let head = format!(
            "GET {} HTTP/1.1\r\n{headers}Connection: Upgrade\r\nUpgrade: websocket\r\n\
             Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n",
            url.path()
        );
        socket.write(&[head.as_bytes()])?;
        let mut answer = Vec::new();
        while !answer.ends_with(b"\r\n\r\n") && answer.len() < HEAD_LIMIT {
            let mut byte = [0];
            socket.fill(&mut byte, patience)?;
            answer.push(byte[0]);
        }
        if answer.starts_with(b"HTTP/1.1 101") {
            return Ok(Self(socket));
        }
        let line = String::from_utf8_lossy(&answer).lines().next().unwrap_or_default().to_owned();
        check_status(line.split(' ').nth(1).unwrap_or_default())?;
        Err(HttpError::Answer(line))
    }

    /// Sends a text message.
    ///
    /// # Errors
    /// [`HttpError::Broken`].
    pub fn send(&mut self, text: &[u8]) -> Result<(), HttpError> {
        self.send_frame(TEXT, text)
    }

    /// The next text message. Answers pings in between.
    ///
    /// # Errors
    /// [`HttpError`]. The socket is of no use afterwards.
    pub fn message(&mut self, patience: Patience<'_>) -> Result<Vec<u8>, HttpError> {
        loop {
            let [kind, length] = self.array(patience)?;
            let length = match length {
                126 => usize::from(u16::from_be_bytes(self.array(patience)?)),
                127 => usize::try_from(u64::from_be_bytes(self.array(patience)?)).unwrap_or(usize::MAX),
                short => usize::from(short),
            };
            if length > MESSAGE_LIMIT {
                return Err(HttpError::Answer("a message is longer than 4 MiB".to_owned()));
            }
            let mut payload = vec![0; length];
            self.0.fill(&mut payload, patience)?;
            match kind & 0x0f {
                TEXT => return Ok(payload),
                PING => self.send_frame(PONG, &payload)?,
                _ => return Err(HttpError::Broken(std::io::ErrorKind::ConnectionAborted.into())),
            }
        }
    }

    fn send_frame(&mut self, kind: u8, payload: &[u8]) -> Result<(), HttpError> {
        let long = (payload.len() as u64).to_be_bytes();
        let (short, length) = match payload.len() {
            0..126 => (long[7], &long[8..]),
            126..65_536 => (126, &long[6..]),
            _ => (127, &long[..]),
        };
        // The high bits mean "last frame" and "masked". A mask of zeros leaves the bytes as they are.
        self.0.write(&[&[0x80 | kind, 0x80 | short], length, &[0; 4], payload])
    }

    fn array<const N: usize>(&mut self, patience: Patience<'_>) -> Result<[u8; N], HttpError> {
        let mut bytes = [0; N];
        self.0.fill(&mut bytes, patience)?;
        Ok(bytes)
    }
}
