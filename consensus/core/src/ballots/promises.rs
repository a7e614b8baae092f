//! Implements Paxos phase 1 for all slots at once.
//!
//! A promise reports all values that its sender has accepted, and is split into parts of bounded size
//! (MPX-3). For slots that the sender has trimmed, the promise carries the certificate that makes them final
//! (MPX-4).

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use synod_types::{Slot, mutant};

use super::Ballot;
use crate::committee::{Certificate, Committee, Common, Fault, MemberIndex};

/// The maximum number of accepted values in one part of a promise.
pub const PART_LIMIT: usize = 512;
/// The maximum number of parts in a promise.
pub const PARTS_LIMIT: u32 = 512;
/// The maximum distance between a promise's first slot and any slot that it reports.
pub const SPAN: u64 = 65_536;

/// A value that was accepted for a slot.
pub trait Accepted: Copy {
    /// Returns the slot for which the value was accepted.
    fn slot(&self) -> Slot;
    /// Returns the ballot in which the value was accepted.
    fn ballot(&self) -> Ballot;
}

/// One part of a Paxos phase 1b response (promise). Large promises are split into several messages, and count
/// only when all parts have arrived.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Promise<V> {
    /// The promised ballot. The sender rejects all lower ballots from now on.
    pub ballot: Ballot,
    /// The first slot that the promise covers.
    pub from: Slot,
    /// The number of this part, from 0.
    pub part: u32,
    /// The total number of parts in the promise.
    pub parts: u32,
    /// The sender's newest block certificate. Slots up to the certificate are final and are not reported.
    pub trimmed: Option<Certificate>,
    /// The values that the sender has accepted, sorted by slot.
    pub accepted: Vec<V>,
}

impl<V: Accepted> Promise<V> {
    /// Builds the parts of a promise that reports all values accepted from slot `from` onwards. Certified
    /// slots are omitted.
    pub(crate) fn parts(
        ballot: Ballot,
        from: Slot,
        accepted: impl Iterator<Item = V>,
        common: &Common,
    ) -> Vec<Self> {
        let trimmed =
            common.attestations.newest_certificate().filter(|certificate| certificate.slot() >= from);
        // Votes for certified slots are not reported. Without the certificate, the candidate would take those
        // slots for free, and propose other values in them.
        let trimmed = if mutant!("mpx-4-trimmed-is-empty") { None } else { trimmed.cloned() };
        let low = Slot(common.certified_slot().0 + 1).max(from);
        let accepted: Vec<V> = accepted.filter(|vote| vote.slot() >= low).collect();
        let length = common.limits().promise_part.clamp(1, PART_LIMIT);
        let mut parts: Vec<Vec<V>> = accepted.chunks(length).map(<[V]>::to_vec).collect();
        if parts.is_empty() {
            parts.push(Vec::new());
        }
        if mutant!("mpx-3-truncated-promise") {
            parts.truncate(1);
        }
        let count = parts.len() as u32;
        let part = |(part, accepted): (u32, Vec<V>)| {
            let trimmed = trimmed.clone();
            Self { ballot, from, part, parts: count, trimmed, accepted }
        };
        (0..).zip(parts).map(part).collect()
    }

    pub(crate) fn check(&self, committee: &Committee) -> Result<(), Fault> {
        self.ballot.check(committee)?;
        if self.part >= self.parts || self.parts > PARTS_LIMIT || self.accepted.len() > PART_LIMIT {
            return Err(Fault::malformed("promise", "its parts are out of bounds"));
        }
        let mut low = self.from;
        for vote in &self.accepted {
            vote.ballot().check(committee)?;
            let slot = vote.slot();
            if slot < low || slot.0 - self.from.0 > SPAN || vote.ballot() > self.ballot {
                return Err(Fault::malformed("promise", "a slot or a ballot is out of place"));
            }
            low = Slot(slot.0.saturating_add(1));
        }
        self.trimmed.as_ref().map_or(Ok(()), |certificate| Ok(certificate.verify(committee)?))
    }
}

/// The parts of one member's promise that have arrived.
#[derive(Debug, Clone)]
struct PromiseParts<V> {
    expected_parts: u32,
    trimmed: Option<Certificate>,
    received: BTreeMap<u32, Vec<V>>,
}

impl<V> PromiseParts<V> {
    fn add_part(&mut self, promise: Promise<V>) {
        let [known, new] = [&self.trimmed, &promise.trimmed].map(|it| it.as_ref().map(Certificate::slot));
        // This part is left over from a promise that the sender has since replaced.
        if new < known {
            return;
        }
        if new > known || self.expected_parts != promise.parts {
            // After more slots were trimmed, a repeated promise is divided differently. So its parts do not
            // mix with the earlier ones.
            *self =
                Self { expected_parts: promise.parts, trimmed: promise.trimmed, received: BTreeMap::new() };
        }
        self.received.insert(promise.part, promise.accepted);
    }

    fn is_complete(&self) -> bool {
        self.expected_parts > 0 && self.received.len() == self.expected_parts as usize
    }
}

/// The promises that a candidate has received.
#[derive(Debug, Clone)]
pub(crate) struct CollectedPromises<V> {
    /// The first slot that the promises cover.
    pub(crate) from: Slot,
    by_member: BTreeMap<MemberIndex, PromiseParts<V>>,
}

impl<V> CollectedPromises<V> {
    pub(crate) fn from(from: Slot) -> Self {
        Self { from, by_member: BTreeMap::new() }
    }

    /// Stores one part of a member's promise, and returns the number of members whose promises are now
    /// complete.
    pub(crate) fn add_part(&mut self, member: MemberIndex, promise: Promise<V>) -> usize {
        // A promise that starts at another slot does not describe the requested slots.
        if promise.from == self.from {
            let none = || PromiseParts { expected_parts: 0, trimmed: None, received: BTreeMap::new() };
            self.by_member.entry(member).or_insert_with(none).add_part(promise);
        }
        // An incomplete promise does not count, because its missing part may report a chosen value.
        self.by_member.values().filter(|parts| parts.is_complete()).count()
    }

    /// Returns the number of members that have sent at least one part of their promise.
    pub(crate) fn responding_members(&self) -> usize {
        self.by_member.len()
    }

    /// Returns the contents of all fully received promises: each member's accepted values, and the finality
    /// certificates that stand in for log slots that the members have pruned.
    pub(crate) fn into_complete(self) -> (BTreeMap<MemberIndex, Vec<V>>, Vec<Certificate>) {
        let mut trimmed = Vec::new();
        let into_complete = self.by_member.into_iter().filter(|(_, parts)| parts.is_complete());
        let accepted = into_complete.map(|(member, parts)| {
            trimmed.extend(parts.trimmed);
            (member, parts.received.into_values().flatten().collect())
        });
        (accepted.collect(), trimmed)
    }
}
