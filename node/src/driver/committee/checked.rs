//! The payloads that this node has checked or made lately. When one is decided, it is not decoded and looked up again.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use synod_consensus_core::committee::Payload;
use synod_ledger::execution::Proposal;
use synod_types::B256;

/// How many payloads are kept, and how many bytes of them. Beyond either, the oldest goes.
const PAYLOADS: usize = 32;
const BYTES: usize = 8 << 20;

/// The payloads' contents, oldest first. Clones share them.
#[derive(Debug, Clone, Default)]
pub(super) struct CheckedPayloads(Arc<Mutex<VecDeque<Checked>>>);

#[derive(Debug)]
struct Checked {
    digest: B256,
    bytes: usize,
    content: Proposal,
}

impl CheckedPayloads {
    /// Keeps the content of a payload.
    pub(super) fn keep(&self, payload: &Payload, content: Proposal) {
        let (digest, mut all) = (payload.digest(), self.all());
        all.retain(|one| one.digest != digest);
        all.push_back(Checked { digest, bytes: payload.bytes().len(), content });
        while all.len() > PAYLOADS || all.iter().map(|one| one.bytes).sum::<usize>() > BYTES {
            all.pop_front();
        }
    }

    /// Takes the content of a payload out, if it is kept.
    pub(super) fn take(&self, digest: B256) -> Option<Proposal> {
        let mut all = self.all();
        let at = all.iter().position(|one| one.digest == digest)?;
        all.remove(at).map(|one| one.content)
    }

    fn all(&self) -> MutexGuard<'_, VecDeque<Checked>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use synod_types::{Address, UnixMillis};

    use super::*;

    /// Keeps payloads of this size, and returns the numbers of those that can be taken afterwards.
    fn kept(count: u8, bytes: usize) -> Vec<u64> {
        let (checked, mut digests) = (CheckedPayloads::default(), Vec::new());
        for number in 0..count {
            let payload = Payload::new(vec![number; bytes].into()).expect("a payload");
            let (time, proposer, fee_recipient) = (UnixMillis(number.into()), Address::ZERO, Address::ZERO);
            checked.keep(&payload, Proposal { time, proposer, fee_recipient, transactions: Vec::new() });
            digests.push(payload.digest());
        }
        let taken = digests.into_iter().rev().filter_map(|digest| checked.take(digest));
        let numbers = taken.map(|content| content.time.0).collect();
        assert!(checked.all().is_empty());
        numbers
    }

    #[test]
    fn the_newest_payloads_are_kept_within_both_bounds() {
        assert_eq!(kept(40, 8), (8..40).rev().collect::<Vec<_>>());
        assert_eq!(kept(4, 3 << 20), [3, 2]);
    }
}
