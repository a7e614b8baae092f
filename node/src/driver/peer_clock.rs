//! Reads a peer's wall clock. The request is empty, and the response is the Unix time in milliseconds, as eight
//! big-endian bytes.

use alloy_primitives::Bytes;
use synod_consensus_core::pow::ClockReading;
use synod_network::{Network, PeerName, Subject};
use synod_types::UnixMillis;

use super::clock::Clock;

/// Requests a peer's clock. Returns `None` if the peer does not respond, or rejects the request.
pub(super) async fn read(network: &Network, peer: PeerName, clock: Clock) -> Option<ClockReading> {
    let requested = clock.wall();
    let response = network.request_about(peer, Subject::Clock, Bytes::new()).await.ok()?;
    let reported = UnixMillis(u64::from_be_bytes(response[..].try_into().ok()?));
    Some(ClockReading { requested, reported, received: clock.wall() })
}

/// Returns the response to a peer's request.
pub(super) fn response(clock: Clock) -> Bytes {
    encode(clock.wall())
}

fn encode(time: UnixMillis) -> Bytes {
    time.0.to_be_bytes().into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_response_keeps_its_encoding() {
        assert_eq!(encode(UnixMillis(0x0102_0304_0506))[..], [0, 0, 1, 2, 3, 4, 5, 6]);
    }
}
