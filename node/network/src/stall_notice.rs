//! Defines the notice with which a node tells a peer that it is *stalled*: it runs, but cannot vote or execute blocks.
//!
//! A notice speaks only for its sender, is never relayed, and ends with its connection. It changes only what the
//! receiver reports. Closing the connection instead would turn a few slow syncs into an outage.

use alloy_primitives::Bytes;
use serde::{Deserialize, Serialize};
use synod_types::codec;

/// The maximum size of an encoded notice, in bytes.
const LIMIT: usize = 16;

/// A node's report on itself. The default holds for a connection without a notice.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct StallNotice {
    /// Increases with every change of the sender's state.
    pub(super) sequence: u64,
    pub(super) is_stalled: bool,
}

impl StallNotice {
    pub(super) fn to_bytes(self) -> Bytes {
        codec::encode(&self).into()
    }

    pub(super) fn from_bytes(bytes: &[u8]) -> Option<Self> {
        codec::decode::<Self, LIMIT>(bytes).ok()
    }

    /// Replaces this notice if `received` is newer.
    pub(super) fn update(&mut self, received: Self) {
        // Requests use separate streams. Without this check, a delayed notice could undo a recovery for ever.
        if received.sequence > self.sequence {
            *self = received;
        }
    }
}

#[cfg(test)]
mod tests {
    use alloy_primitives::hex;

    use super::*;

    const STALLED: StallNotice = StallNotice { sequence: 1, is_stalled: true };
    const RECOVERED: StallNotice = StallNotice { sequence: 2, is_stalled: false };

    #[test]
    fn notices_keep_their_golden_bytes() {
        for (notice, bytes) in
            [(STALLED, hex!("000000000000000101")), (RECOVERED, hex!("000000000000000200"))]
        {
            assert_eq!(notice.to_bytes()[..], bytes);
            assert_eq!(StallNotice::from_bytes(&bytes), Some(notice));
        }
    }

    #[test]
    fn a_delayed_notice_does_not_undo_a_recovery() {
        let mut known = StallNotice::default();
        known.update(RECOVERED);
        known.update(STALLED);
        assert_eq!(known, RECOVERED);
    }
}
