//! A minimal WebSocket client, which implements only the parts of RFC 6455 that RPC subscriptions need.

use super::Url;
use super::http::check_status;
use super::socket::{HttpError, RequestTimeout, Socket};

/// The maximum size of a WebSocket message. Nodes send at most 4 MiB (rule RPC-1).
const MESSAGE_LIMIT: usize = 4 << 20;
/// The maximum size of the handshake response.
const HEAD_LIMIT: usize = 16 * 1024;

/// The opcode of a WebSocket text frame.
const TEXT: u8 = 1;
const PING: u8 = 9;
const PONG: u8 = 10;

/// A WebSocket to a node.
#[derive(Debug)]
pub struct WebSocket(Socket);

impl WebSocket {
    /// Opens a WebSocket connection to `url`.
    ///
    /// # Errors
    /// Fails with an [`HttpError`]. If the server rejects the upgrade for a reason other than the token, the
    /// error is an [`HttpError::Answer`] with the status line.
    pub fn open(url: &Url, time_limit: RequestTimeout<'_>) -> Result<Self, HttpError> {
        Self::open_with(url, &url.headers(), time_limit)
    }

    /// Opens a WebSocket connection with custom headers. The headers must include `Host`, and each must end
    /// with a line break.
    ///
    /// # Errors
    /// Fails in the same cases as [`WebSocket::open`].
    pub fn open_with(url: &Url, headers: &str, time_limit: RequestTimeout<'_>) -> Result<Self, HttpError> {
        let mut socket = Socket::connect(url, time_limit)?;
        let head = format!(
            "GET {} HTTP/1.1\r\n{headers}Connection: Upgrade\r\nUpgrade: websocket\r\n\
             Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n",
            url.path()
        );
        socket.write(&[head.as_bytes()])?;
        let mut answer = Vec::new();
        while !answer.ends_with(b"\r\n\r\n") && answer.len() < HEAD_LIMIT {
            let mut byte = [0];
            socket.read_exact(&mut byte, time_limit)?;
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
    /// Fails with [`HttpError::Broken`] if the write fails.
    pub fn send(&mut self, text: &[u8]) -> Result<(), HttpError> {
        self.send_frame(TEXT, text)
    }

    /// Waits for the next text message, and replies to pings in the meantime.
    ///
    /// # Errors
    /// Fails with an [`HttpError`], after which the socket is unusable.
    pub fn receive(&mut self, time_limit: RequestTimeout<'_>) -> Result<Vec<u8>, HttpError> {
        loop {
            let (opcode, payload) = read_frame(&mut |bytes| self.0.read_exact(bytes, time_limit))?;
            match opcode {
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
}

/// A function that fills a buffer with the next bytes from the server.
type Fill<'a> = dyn FnMut(&mut [u8]) -> Result<(), HttpError> + 'a;

/// Reads one WebSocket frame from a server, and returns its opcode and its payload.
#[doc(hidden)]
pub fn read_frame(fill: &mut Fill<'_>) -> Result<(u8, Vec<u8>), HttpError> {
    let [kind, length] = read_array(fill)?;
    let length = match length {
        126 => usize::from(u16::from_be_bytes(read_array(fill)?)),
        127 => usize::try_from(u64::from_be_bytes(read_array(fill)?)).unwrap_or(usize::MAX),
        short => usize::from(short),
    };
    if length > MESSAGE_LIMIT {
        return Err(HttpError::Answer("a message is longer than 4 MiB".to_owned()));
    }
    let mut payload = vec![0; length];
    fill(&mut payload)?;
    Ok((kind & 0x0f, payload))
}

fn read_array<const N: usize>(fill: &mut Fill<'_>) -> Result<[u8; N], HttpError> {
    let mut bytes = [0; N];
    fill(&mut bytes)?;
    Ok(bytes)
}
