//! Length-prefixed framing, and the hello message that opens a direct stream.
//!
//! A frame is a four-byte big-endian length followed by that many bytes. An empty frame is a keep-alive. A
//! length above the caller's limit ends the stream before anything is allocated. For a valid length, memory
//! is allocated only as bytes arrive, because a peer can announce any length.
//!
//! The hello is the first frame of a direct stream, and both sides send it at once. It contains a magic
//! number, the wire version, the full genesis hash and the agent name. The protocol name includes only four
//! bytes of the genesis hash, so only the hello shows that both sides have the same genesis.

use super::multiplexer::PIECE;
use alloy_primitives::{B256, Bytes};
use libp2p::futures::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use std::io;
use std::time::Duration;
use tokio::time::timeout;

/// The version of all wire formats in this crate.
pub(super) const WIRE_VERSION: u16 = 1;
/// The maximum size of a hello message, in bytes.
const HELLO_LIMIT: usize = 128;
const MAGIC: [u8; 4] = *b"SYND";
/// The chunk size for frame I/O, in bytes. A timeout applies to each chunk separately, and a reader
/// allocates at most one chunk before a frame's data arrives.
const CHUNK: usize = PIECE;

/// Why a frame could not be read or written.
#[derive(Debug, thiserror::Error)]
pub(super) enum FrameError {
    #[error("a frame announces {length} bytes, and at most {limit} are allowed")]
    TooLong { length: usize, limit: usize },
    #[error("a transfer made too little progress for {0:?}")]
    Stalled(Duration),
    #[error(transparent)]
    Stream(#[from] io::Error),
}

impl FrameError {
    /// Returns true if an honest peer with the same wire version never causes this error.
    pub(super) fn is_misbehaviour(&self) -> bool {
        matches!(self, Self::TooLong { .. })
    }
}

/// Reads a frame's length.
pub(super) async fn read_length(
    stream: &mut (impl AsyncRead + Unpin),
    limit: usize,
    time_limit: Duration,
) -> Result<usize, FrameError> {
    let mut header = [0; 4];
    with_timeout(time_limit, stream.read_exact(&mut header)).await?;
    let length = usize::try_from(u32::from_be_bytes(header)).unwrap_or(usize::MAX);
    if length > limit { Err(FrameError::TooLong { length, limit }) } else { Ok(length) }
}

/// Reads a frame's body. The timeout applies to each chunk, so it measures lack of progress.
pub(super) async fn read_body(
    stream: &mut (impl AsyncRead + Unpin),
    length: usize,
    time_limit: Duration,
) -> Result<Vec<u8>, FrameError> {
    read_body_with_progress(stream, length, time_limit, |_| {}).await
}

/// Reads a frame's body like [`read_body`]. While a body of several chunks is incomplete, calls `report` with the
/// number of the frame's bytes that have arrived, including its length.
pub(super) async fn read_body_with_progress(
    stream: &mut (impl AsyncRead + Unpin),
    length: usize,
    time_limit: Duration,
    report: impl Fn(usize),
) -> Result<Vec<u8>, FrameError> {
    let mut body = Vec::with_capacity(length.min(CHUNK));
    while body.len() < length {
        let start = body.len();
        if length > CHUNK {
            report(size_of::<u32>() + start);
        }
        body.resize(length.min(start + CHUNK), 0);
        with_timeout(time_limit, stream.read_exact(&mut body[start..])).await?;
    }
    Ok(body)
}

/// Appends a frame to a buffer.
pub(super) fn append(buffer: &mut Vec<u8>, body: &[u8]) {
    append_length(buffer, body);
    buffer.extend_from_slice(body);
}

/// Appends a frame's length prefix to a buffer. The body must be written next.
pub(super) fn append_length(buffer: &mut Vec<u8>, body: &[u8]) {
    let length = u32::try_from(body.len()).expect("callers send at most a few MiB");
    buffer.extend_from_slice(&length.to_be_bytes());
}

/// Writes and flushes a buffer. The timeout applies to each chunk, so a slow peer keeps its connection while
/// a dead peer loses it.
pub(super) async fn write(
    stream: &mut (impl AsyncWrite + Unpin),
    buffer: &[u8],
    time_limit: Duration,
) -> Result<(), FrameError> {
    for chunk in buffer.chunks(CHUNK) {
        with_timeout(time_limit, stream.write_all(chunk)).await?;
    }
    with_timeout(time_limit, stream.flush()).await
}

async fn with_timeout<T>(
    time_limit: Duration,
    work: impl Future<Output = io::Result<T>>,
) -> Result<T, FrameError> {
    match timeout(time_limit, work).await {
        Ok(done) => Ok(done?),
        Err(_) => Err(FrameError::Stalled(time_limit)),
    }
}

/// The handshake message that each side sends first on a direct stream.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Hello {
    pub(super) version: u16,
    pub(super) genesis: B256,
    /// The peer's software name and version, for display. It has at most 64 printable ASCII characters.
    pub(super) agent: String,
}

/// The reason why the exchange of hello messages failed.
#[derive(Debug, thiserror::Error)]
pub(super) enum HelloError {
    #[error("it is on another chain: its genesis is {theirs}, and this node's is {ours}")]
    Genesis { theirs: B256, ours: B256 },
    #[error("it uses wire version {theirs}, and this node uses {WIRE_VERSION}: upgrade the older one")]
    Version { theirs: u16 },
    #[error("its hello is malformed")]
    Malformed,
    #[error("it sent no hello: {0}")]
    Missing(#[from] FrameError),
}

impl Hello {
    pub(super) fn ours(genesis: B256) -> Self {
        Self {
            version: WIRE_VERSION,
            genesis,
            agent: format!("synod/{}", synod_types::version::release_with_commit()),
        }
    }

    /// Sends this node's hello, reads the peer's, and compares them.
    pub(super) async fn exchange(
        &self,
        stream: &mut (impl AsyncRead + AsyncWrite + Unpin),
        time_limit: Duration,
    ) -> Result<Self, HelloError> {
        let mut buffer = Vec::with_capacity(HELLO_LIMIT);
        append(&mut buffer, &self.encode());
        write(stream, &buffer, time_limit).await?;
        let length = read_length(stream, HELLO_LIMIT, time_limit).await?;
        let theirs = Self::decode(&read_body(stream, length, time_limit).await?)?;
        if theirs.genesis != self.genesis {
            return Err(HelloError::Genesis { theirs: theirs.genesis, ours: self.genesis });
        }
        Ok(theirs)
    }

    pub(super) fn encode(&self) -> Vec<u8> {
        [&MAGIC[..], &self.version.to_be_bytes(), self.genesis.as_slice(), self.agent.as_bytes()].concat()
    }

    /// Decodes a hello. The version is checked first, because other versions may use a different layout for
    /// the remaining fields.
    pub(super) fn decode(bytes: &[u8]) -> Result<Self, HelloError> {
        let rest = bytes.strip_prefix(&MAGIC).ok_or(HelloError::Malformed)?;
        let (version, rest) = rest.split_first_chunk::<2>().ok_or(HelloError::Malformed)?;
        let version = u16::from_be_bytes(*version);
        if version != WIRE_VERSION {
            return Err(HelloError::Version { theirs: version });
        }
        let (genesis, agent) = rest.split_first_chunk::<32>().ok_or(HelloError::Malformed)?;
        let printable =
            agent.len() <= 64 && agent.iter().all(|byte| byte.is_ascii_graphic() || *byte == b' ');
        match std::str::from_utf8(agent) {
            Ok(agent) if printable => Ok(Self { version, genesis: genesis.into(), agent: agent.to_owned() }),
            _ => Err(HelloError::Malformed),
        }
    }
}

/// The status byte at the start of a response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub(super) enum Status {
    /// The request succeeded, and the response data follows.
    Here = 0,
    /// The server is rate-limiting this peer, or is serving too many other requests.
    Busy = 1,
    /// The server rejected the request.
    Refused = 2,
}

/// Encodes the body of a response frame: the status byte followed by the data.
pub(super) fn encode_response(status: Status, bytes: &Bytes) -> Vec<u8> {
    let mut body = Vec::with_capacity(1 + bytes.len());
    body.push(status as u8);
    body.extend_from_slice(bytes);
    body
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;
    use libp2p::futures::io::Cursor;
    use synod_test_features::wait::DEADLINE;

    #[tokio::test]
    async fn a_frame_round_trips_and_an_oversized_one_is_rejected_by_its_length_prefix() {
        let mut buffer = Vec::new();
        append(&mut buffer, b"hello");
        assert_eq!(buffer, b"\0\0\0\x05hello");
        let mut stream = Cursor::new(buffer);
        let length = read_length(&mut stream, 5, DEADLINE).await.unwrap();
        assert_eq!(read_body(&mut stream, length, DEADLINE).await.unwrap(), b"hello");

        let mut stream = Cursor::new(u32::MAX.to_be_bytes());
        let error = read_length(&mut stream, 5, DEADLINE).await.unwrap_err();
        assert!(error.is_misbehaviour(), "{error}");
    }

    #[tokio::test]
    async fn a_truncated_frame_is_a_stream_error() {
        let mut stream = Cursor::new(b"abc".to_vec());
        let error = read_body(&mut stream, 8 << 20, DEADLINE).await.unwrap_err();
        assert_matches!(error, FrameError::Stream(_));
    }

    #[test]
    fn gen_6_the_hello_has_a_fixed_encoding_and_malformed_ones_are_rejected() {
        let hello = Hello { version: 1, genesis: B256::repeat_byte(3), agent: "synod/9".into() };
        let bytes = [&b"SYND\0\x01"[..], &[3; 32], b"synod/9"].concat();
        assert_eq!(hello.encode(), bytes);
        assert_eq!(Hello::decode(&bytes).unwrap(), hello);
        for cut in 0..38 {
            assert_matches!(Hello::decode(&bytes[..cut]), Err(HelloError::Malformed), "cut at {cut}");
        }
        let newer = [&b"SYND\0\x02"[..], b"whatever version two sends"].concat();
        assert_matches!(Hello::decode(&newer), Err(HelloError::Version { theirs: 2 }));
        let control = [&bytes[..], b"\x1b[2J"].concat();
        assert_matches!(Hello::decode(&control), Err(HelloError::Malformed));
    }
}
