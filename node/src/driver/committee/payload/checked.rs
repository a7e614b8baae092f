//! Validates proposed payloads, and caches those that this node recently validated or built. When a cached
//! payload is decided, it does not have to be decoded and verified again, and its state is prefetched.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use synod_consensus_core::committee::{Footprint, InvalidPayload, Payload, Validity};
use synod_ledger::Prefetcher;
use synod_ledger::execution::Proposal;
use synod_types::B256;
use synod_types::genesis::Limits;

use super::footprint::footprint_of;
use super::{check_payload, reject_disabled_types};
use crate::driver::intake::{DemandReport, SignatureCheck};

/// The maximum number of cached payloads. The oldest is evicted when this limit or the size limit `BYTES` is
/// exceeded.
const PAYLOADS: usize = 32;
const BYTES: usize = 8 << 20;

/// A cache of decoded and verified payloads, oldest first. Clones share their state.
#[derive(Debug, Clone, Default)]
pub(in crate::driver) struct CheckedPayloads {
    payloads: Arc<Mutex<VecDeque<CachedPayload>>>,
    prefetcher: Prefetcher,
}

#[derive(Debug)]
struct CachedPayload {
    digest: B256,
    bytes: usize,
    content: Proposal,
}

impl CheckedPayloads {
    pub(in crate::driver) fn new(prefetcher: Prefetcher) -> Self {
        Self { payloads: Arc::default(), prefetcher }
    }

    /// Caches the decoded content of a payload, and starts loading its state while the members vote.
    pub(in crate::driver) fn keep(&self, payload: &Payload, content: Proposal) {
        let digest = payload.digest();
        let mut all = self.lock_payloads();
        if all.iter().all(|cached| cached.digest != digest) {
            self.prefetcher.hint(&content.transactions);
        }
        all.retain(|cached| cached.digest != digest);
        all.push_back(CachedPayload { digest, bytes: payload.bytes().len(), content });
        while all.len() > PAYLOADS || all.iter().map(|cached| cached.bytes).sum::<usize>() > BYTES {
            all.pop_front();
        }
    }

    /// Removes and returns the cached content of the payload with this digest.
    pub(in crate::driver) fn take(&self, digest: B256) -> Option<Proposal> {
        let mut all = self.lock_payloads();
        let at = all.iter().position(|cached| cached.digest == digest)?;
        all.remove(at).map(|cached| cached.content)
    }

    fn lock_payloads(&self) -> MutexGuard<'_, VecDeque<CachedPayload>> {
        self.payloads.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Validates a proposed batch of transactions (payload) before this node votes for it. The batch must decode,
/// fit into a block and contain only valid signatures. The mempool is also told that another node has
/// proposed these transactions, to avoid duplicate proposals.
pub(in crate::driver) struct PayloadValidator {
    pub(in crate::driver) signatures: Arc<SignatureCheck>,
    pub(in crate::driver) demand: Arc<DemandReport>,
    pub(in crate::driver) limits: Limits,
    /// The chain parameters that define which transaction types this epoch accepts.
    pub(in crate::driver) chain: synod_types::transaction::Chain,
    pub(in crate::driver) checked: CheckedPayloads,
}

impl std::fmt::Debug for PayloadValidator {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("PayloadValidator")
    }
}

impl Validity for PayloadValidator {
    fn check(&self, payload: &Payload) -> Result<(), InvalidPayload> {
        let content = check_payload(payload, &self.limits, |transactions| {
            let verdicts = reject_disabled_types(&self.chain, self.signatures.verify(transactions));
            self.demand.offered_elsewhere(&verdicts);
            verdicts
        })?;
        self.checked.keep(payload, content);
        Ok(())
    }

    fn footprint(&self, payload: &Payload) -> Footprint {
        footprint_of(payload)
    }
}

#[cfg(test)]
mod tests {
    use synod_types::{Address, UnixMillis};

    use super::*;

    /// Inserts `count` numbered payloads of `bytes` bytes each into a new cache, and returns the sequence
    /// numbers of those still cached.
    fn cached_after_inserting(count: u8, bytes: usize) -> Vec<u64> {
        let checked = CheckedPayloads::default();
        let mut digests = Vec::new();
        for number in 0..count {
            let payload = Payload::new(vec![number; bytes].into()).expect("a payload");
            let time = UnixMillis(number.into());
            let proposer = Address::ZERO;
            let fee_recipient = Address::ZERO;
            checked.keep(&payload, Proposal { time, proposer, fee_recipient, transactions: Vec::new() });
            digests.push(payload.digest());
        }
        let taken = digests.into_iter().rev().filter_map(|digest| checked.take(digest));
        let numbers = taken.map(|content| content.time.0).collect();
        assert!(checked.lock_payloads().is_empty());
        numbers
    }

    #[test]
    fn the_cache_keeps_the_newest_payloads_within_its_count_and_byte_limits() {
        assert_eq!(cached_after_inserting(40, 8), (8..40).rev().collect::<Vec<_>>());
        assert_eq!(cached_after_inserting(4, 3 << 20), [3, 2]);
    }
}
