//! Writes to etcd with `etcdserverpb.KV/Put` over gRPC: many HTTP/2 requests at a time on each connection.

use std::net::SocketAddr;
use std::time::Instant;

use alloy_primitives::bytes::Bytes;
use h2::client::{self, SendRequest};
use synod_client::failure::Outcome;
use tokio::net::TcpStream;
use tokio::task::JoinSet;
use tokio::time::timeout;

use super::{TIMEOUT, Window, WriteStats, system_failure, written_value};
use crate::commands::bench::load::network::check_not_interrupted;

/// The flow-control window: how many bytes may arrive before they are read.
const WINDOW_BYTES: u32 = 1 << 20;

/// Sends writes to etcd until the measurement period ends. `shares` gives the number of writes to keep in
/// flight on each connection.
pub(super) fn run_write_load(
    address: SocketAddr,
    shares: &[u32],
    window: Window,
) -> Outcome<Vec<WriteStats>> {
    let broken = |error: String| system_failure("etcd", address, error);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.map_err(|error| broken(error.to_string()))?;
    runtime.block_on(async {
        let mut writers = JoinSet::new();
        for (share, lane) in shares.iter().zip(0_u32..) {
            let sender = timeout(TIMEOUT, connect(address)).await;
            let sender = sender.unwrap_or_else(|_| Err("no response".to_owned())).map_err(broken)?;
            for _ in 0..*share {
                writers.spawn(write_until_deadline(
                    sender.clone(),
                    address,
                    encode_put_request(&format!("synod-bench-{lane}")),
                    window,
                ));
            }
        }
        let mut all = Vec::new();
        while let Some(written) = writers.join_next().await {
            check_not_interrupted()?;
            all.push(written.expect("a writer does not panic").map_err(broken)?);
        }
        Ok(all)
    })
}

async fn connect(address: SocketAddr) -> Result<SendRequest<Bytes>, String> {
    let stream = TcpStream::connect(address).await.map_err(|error| error.to_string())?;
    stream.set_nodelay(true).map_err(|error| error.to_string())?;
    let mut builder = client::Builder::new();
    builder.initial_window_size(WINDOW_BYTES).initial_connection_window_size(WINDOW_BYTES);
    let (sender, connection) = builder.handshake(stream).await.map_err(|error| error.to_string())?;
    // If the connection breaks, the next write fails.
    tokio::spawn(connection);
    Ok(sender)
}

/// Writes values sequentially, with one request in flight, until the measurement period ends.
async fn write_until_deadline(
    mut sender: SendRequest<Bytes>,
    address: SocketAddr,
    body: Bytes,
    window: Window,
) -> Result<WriteStats, String> {
    tokio::time::sleep_until(window.begun.into()).await;
    let mut written = WriteStats::default();
    while Instant::now() < window.to {
        let sent = Instant::now();
        sender = sender.ready().await.map_err(|error| error.to_string())?;
        let answer = timeout(TIMEOUT, send_put(&mut sender, address, body.clone())).await;
        answer.unwrap_or_else(|_| Err("no response".to_owned()))?;
        written.record_response(sent, window);
    }
    Ok(written)
}

async fn send_put(sender: &mut SendRequest<Bytes>, address: SocketAddr, body: Bytes) -> Result<(), String> {
    let request = http::Request::post(format!("http://{address}/etcdserverpb.KV/Put"))
        .header("content-type", "application/grpc")
        .header("te", "trailers")
        .body(())
        .map_err(|error| error.to_string())?;
    let broken = |error: h2::Error| error.to_string();
    let (answer, mut stream) = sender.send_request(request, false).map_err(broken)?;
    stream.send_data(body, true).map_err(broken)?;
    let answer = answer.await.map_err(broken)?;
    let failed_at_once = answer.headers().get("grpc-status").cloned();
    let mut content = answer.into_body();
    while let Some(data) = content.data().await {
        let length = data.map_err(broken)?.len();
        content.flow_control().release_capacity(length).map_err(broken)?;
    }
    let trailers = content.trailers().await.map_err(broken)?;
    let status = trailers.and_then(|trailers| trailers.get("grpc-status").cloned()).or(failed_at_once);
    match status {
        Some(status) if status == "0" => Ok(()),
        status => Err(format!("etcd rejected a write: gRPC status {status:?}")),
    }
}

/// Encodes a gRPC frame with a `PutRequest` for `key`.
fn encode_put_request(key: &str) -> Bytes {
    let mut message = Vec::new();
    for (field, bytes) in [(1_u8, key.as_bytes()), (2, &written_value())] {
        message.push(field << 3 | 2);
        let mut length = bytes.len();
        while length >= 0x80 {
            message.push(length as u8 | 0x80);
            length >>= 7;
        }
        message.push(length as u8);
        message.extend(bytes);
    }
    let length = u32::try_from(message.len()).unwrap_or(u32::MAX);
    // The first byte says that the message is not compressed.
    let mut frame = vec![0];
    frame.extend(length.to_be_bytes());
    frame.extend(message);
    frame.into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_put_request_is_encoded_as_a_grpc_frame_with_its_key_and_value() {
        let frame = encode_put_request("ab");
        let length = 4 + 3 + 512;
        assert_eq!(&frame[..9], [0, 0, 0, (length >> 8) as u8, length as u8, 0x0a, 2, b'a', b'b']);
        assert_eq!(&frame[9..12], [0x12, 0x80, 0x04]);
        assert_eq!(frame.len(), 5 + length);
    }
}
