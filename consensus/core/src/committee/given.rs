//! Decides when a member proposes the blocks that a test network's gateway has given it.
//!
//! Each block is given for one height, and only one member may propose it, because every decided payload becomes a
//! block. Under a protocol with a leader, all members hold the blocks, and the backups replace a leader that does not
//! propose them. Under EPaxos, only the member that is no standby holds them.

use std::ops::RangeInclusive;

use alloy_primitives::B256;
use synod_types::genesis::Ordering;
use synod_types::{Height, mutant};

use super::Pickup;
use crate::time::Time;

/// A request for consecutive blocks, from whose `content` the driver builds their payloads.
#[derive(Debug, Clone)]
pub struct GivenRequest<T> {
    /// The protocol of the member's epoch.
    pub ordering: Ordering,
    /// The heights of the blocks.
    pub heights: RangeInclusive<Height>,
    /// True if the gateway waits for another member.
    pub standby: bool,
    /// The times and transactions of the blocks.
    pub content: T,
}

/// The given blocks that are not in the chain yet.
#[derive(Debug)]
pub struct GivenQueue<T> {
    request: Option<GivenRequest<T>>,
    /// The digests of the payloads that this member has proposed, and that are neither executed nor abandoned.
    in_flight: Vec<B256>,
    /// When the blocks were given, or when the chain last grew.
    waiting_since: Time,
}

/// What a member should propose next.
#[derive(Debug, PartialEq, Eq)]
pub enum NextProposal<T> {
    /// No given block is missing.
    FromMempool,
    /// A payload from the mempool would take the height of a given block.
    Nothing,
    /// The block at this height, of the request with this content.
    Given(Height, T),
}

impl<T> Default for GivenQueue<T> {
    fn default() -> Self {
        Self { request: None, in_flight: Vec::new(), waiting_since: Time(0) }
    }
}

impl<T: Clone + PartialEq> GivenQueue<T> {
    /// Replaces the given blocks.
    pub fn replace(&mut self, request: GivenRequest<T>, now: Time) {
        if request.standby && request.ordering == Ordering::EPaxos && !mutant!("given-standby-proposes") {
            // Another member proposes now, so this member must not go on with the blocks of an earlier request.
            *self = Self::default();
            return;
        }
        // The gateway repeats a request whose connection has broken. If this member forgot its open proposals, it
        // would propose their blocks a second time.
        let is_repeated = self
            .request
            .as_ref()
            .is_some_and(|known| known.heights == request.heights && known.content == request.content);
        if !is_repeated || mutant!("given-repeat-forgets") {
            self.in_flight.clear();
            self.waiting_since = now;
        }
        self.request = Some(request);
    }

    /// Returns the content of this member's next payload, if its chain ends at `head`.
    pub fn next_proposal(&self, head: Height, pickup: Pickup) -> NextProposal<T> {
        let Some(request) = self.unfinished(head) else { return NextProposal::FromMempool };
        match self.height_to_propose(request, head, pickup) {
            Some(height) => NextProposal::Given(height, request.content.clone()),
            None => NextProposal::Nothing,
        }
    }

    /// Records that this member has built the payload that [`Self::next_proposal`] returned.
    pub fn note_proposed(&mut self, digest: B256) {
        self.in_flight.push(digest);
    }

    /// Records that a payload was executed or abandoned.
    pub fn note_ended(&mut self, digest: B256, now: Time) {
        self.in_flight.retain(|own| *own != digest);
        self.waiting_since = now;
    }

    /// Returns the demand to report instead of the mempool's: since when a block has been waiting, and a size in bytes.
    /// Returns `None` if no given block is missing after `head`.
    pub fn demand(&self, head: Height, pickup: Pickup) -> Option<(Time, u64)> {
        let height = self.height_to_propose(self.unfinished(head)?, head, pickup);
        // A large demand makes the leader propose the next block while earlier ones are undecided.
        let bytes = if height.is_some() { u32::MAX.into() } else { 0 };
        Some((self.waiting_since, bytes))
    }

    fn unfinished(&self, head: Height) -> Option<&GivenRequest<T>> {
        self.request.as_ref().filter(|request| head < *request.heights.end())
    }

    /// Returns the height of the given block that this member may propose now, if any.
    fn height_to_propose(&self, request: &GivenRequest<T>, head: Height, pickup: Pickup) -> Option<Height> {
        // Without a leader's order, concurrent payloads may be decided in any order, which would mix up their times.
        let may_propose = match request.ordering {
            Ordering::EPaxos => self.in_flight.is_empty(),
            // Every member could propose in a fast round. Only the leader's pickup is not late.
            Ordering::FastPaxos => self.in_flight.is_empty() && pickup != Pickup::Late,
            _ => true,
        };
        let height = Height(head.0 + 1 + self.in_flight.len() as u64);
        (may_propose && request.heights.contains(&height)).then_some(height)
    }
}
