//! A probe request for padding, with which a download measures how fast a peer can send.

use alloy_primitives::Bytes;

use super::config::MIB;

const PREFIX: &[u8] = b"sample";
/// The maximum size of the padding. It is charged to the peer's rate limit like any response.
const LIMIT: usize = 4 * MIB;

/// Encodes a request for this many bytes of padding.
pub(super) fn request(bytes: usize) -> Vec<u8> {
    [PREFIX, &u32::try_from(bytes).unwrap_or(u32::MAX).to_be_bytes()].concat()
}

/// Returns the response to a probe, which is empty unless the probe requests padding.
pub(super) fn response(probe: &[u8]) -> Bytes {
    let requested =
        probe.strip_prefix(PREFIX).and_then(|length| length.try_into().ok()).map(u32::from_be_bytes);
    vec![0; (requested.unwrap_or(0) as usize).min(LIMIT)].into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_request_for_padding_gets_padding_and_its_size_is_bounded() {
        assert_eq!(response(&request(7)).len(), 7);
        assert_eq!(response(&request(usize::MAX)).len(), LIMIT);
        for probe in [&[][..], &[0; 5_000], PREFIX] {
            assert!(response(probe).is_empty());
        }
    }
}
