//! Fetches headers from the last block before the damage up to the frontier. One answer gives hundreds of
//! lost hashes, while a body gives only its parent's. This only saves time: a repair also ends without
//! headers.
//!
//! One peer at a time walks, in turn. Its headers must have proof of work, continue where its last answer
//! ended, and meet the frontier at the frontier's height. A peer that does not advance the walk is given up
//! for a while and goes to the end of the queue, and its headers are forgotten. A peer that reconnects goes
//! to the end, too. So a walk is never longer than the lost range, and no peer can delay the repair for long
//! (P2P-9, POW-5).

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use synod_consensus_core::pow::messages::HEADERS_LIMIT;
use synod_consensus_core::pow::{HashedHeader, Message};
use synod_ledger::log::blocks::Tip;
use synod_types::BlockHash;

use super::search::ANSWER_TIMEOUT;
use crate::network::{Demerit, PeerName};

/// How many hashes are remembered. While more blocks are lost, they are asked for one after another.
pub(super) const LINKS: u64 = 100_000;
/// How long a peer that did not advance a walk is not asked for headers.
pub(super) const REST: Duration = Duration::from_secs(60);

/// A range of lost blocks: from the held block before it (exclusive) to the frontier (inclusive).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Gap {
    pub(super) above: Tip,
    pub(super) frontier: Tip,
}

/// The peers' queue, and the current walk.
#[derive(Debug, Default)]
pub(super) struct Walks {
    turns: BTreeMap<PeerName, Turn>,
    walk: Option<Walk>,
    /// The next place at the end of the queue.
    next_place: u64,
}

#[derive(Debug)]
struct Turn {
    place: u64,
    rests_until: Option<Instant>,
}

#[derive(Debug)]
struct Walk {
    peer: PeerName,
    above: Tip,
    /// The hashes of the blocks above it, in order.
    hashes: Vec<BlockHash>,
    asked: Instant,
}

impl Walks {
    pub(super) fn connected(&mut self, peer: PeerName) {
        self.turns.insert(peer, Turn { place: self.next_place, rests_until: None });
        self.next_place += 1;
    }

    pub(super) fn disconnected(&mut self, peer: PeerName) {
        self.turns.remove(&peer);
        self.walk.take_if(|walk| walk.peer == peer);
    }

    /// Begins a walk over the gap, if there is none and a peer is available. Returns the question.
    pub(super) fn begin(&mut self, gap: Option<Gap>, now: Instant) -> Option<(PeerName, Message)> {
        self.walk.take_if(|walk| gap.is_none_or(|gap| gap.above != walk.above));
        let gap = gap.filter(|gap| gap.frontier.height.0 - gap.above.height.0 <= LINKS)?;
        // Fetched bodies moved the frontier down to the walk, and it turns out to be on another chain.
        if self.walk.as_ref().is_some_and(|walk| walk.reaches(gap.frontier) && !walk.leads_to(gap.frontier)) {
            self.give_up(now);
        }
        if self.walk.is_some() {
            return None;
        }
        let rested = |turn: &Turn| turn.rests_until.is_none_or(|until| until <= now);
        let (peer, _) =
            self.turns.iter().filter(|(_, turn)| rested(turn)).min_by_key(|(_, turn)| turn.place)?;
        self.walk = Some(Walk { peer: *peer, above: gap.above, hashes: Vec::new(), asked: now });
        Some((*peer, ask_above(gap.above.hash)))
    }

    /// Takes valid headers. Returns the next question, or the peer's fault. Headers that were not asked for
    /// are ignored.
    pub(super) fn headers(
        &mut self,
        from: PeerName,
        headers: &[HashedHeader],
        gap: Gap,
        now: Instant,
    ) -> Result<Option<Message>, Demerit> {
        let asked = self.walk.as_mut().filter(|walk| walk.peer == from && walk.above == gap.above);
        let Some(walk) = asked.filter(|walk| !walk.reaches(gap.frontier)) else { return Ok(None) };
        if headers.first().is_some_and(|first| first.parent() != walk.last()) {
            self.give_up(now);
            return Err(Demerit::Useless);
        }
        let missing = gap.frontier.height.0 - walk.above.height.0 - walk.hashes.len() as u64;
        let wanted = usize::try_from(missing).unwrap_or(usize::MAX);
        walk.hashes.extend(headers.iter().take(wanted).map(HashedHeader::hash));
        walk.asked = now;
        let last = walk.last();
        if headers.len() >= wanted {
            if walk.leads_to(gap.frontier) {
                return Ok(None);
            }
            self.give_up(now);
            return Err(Demerit::Useless);
        }
        if headers.len() < HEADERS_LIMIT {
            // The peer's chain ends here. That is no fault: it may still grow, or be under repair itself.
            self.give_up(now);
            return Ok(None);
        }
        Ok(Some(ask_above(last)))
    }

    /// Gives up a peer that did not answer in time.
    pub(super) fn give_up_late(&mut self, frontier: Option<Tip>, now: Instant) -> Option<PeerName> {
        let walk = self.walk.as_ref()?;
        let done = frontier.is_some_and(|frontier| walk.reaches(frontier));
        if done || now.duration_since(walk.asked) < ANSWER_TIMEOUT {
            return None;
        }
        let peer = walk.peer;
        self.give_up(now);
        Some(peer)
    }

    /// The hash of the block below the frontier, once the walk has met the frontier.
    pub(super) fn below(&self, frontier: Tip) -> Option<BlockHash> {
        let walk = self.walk.as_ref().filter(|walk| walk.leads_to(frontier))?;
        match walk.place_of(frontier)? {
            0 => Some(walk.above.hash),
            place => walk.hashes.get(place - 1).copied(),
        }
    }

    /// Ends the walk. Its peer pauses, and goes to the end of the queue.
    fn give_up(&mut self, now: Instant) {
        if let Some(turn) = self.walk.take().and_then(|walk| self.turns.get_mut(&walk.peer)) {
            *turn = Turn { place: self.next_place, rests_until: Some(now + REST) };
            self.next_place += 1;
        }
    }
}

impl Walk {
    fn last(&self) -> BlockHash {
        self.hashes.last().copied().unwrap_or(self.above.hash)
    }

    fn place_of(&self, block: Tip) -> Option<usize> {
        usize::try_from(block.height.0.checked_sub(self.above.height.0 + 1)?).ok()
    }

    /// Whether the walk has reached this block's height.
    fn reaches(&self, block: Tip) -> bool {
        self.place_of(block).is_some_and(|place| place < self.hashes.len())
    }

    /// Whether the walk has met this block. Then all hashes below it are right, because each block names its
    /// parent.
    fn leads_to(&self, block: Tip) -> bool {
        self.place_of(block).and_then(|place| self.hashes.get(place)) == Some(&block.hash)
    }
}

fn ask_above(hash: BlockHash) -> Message {
    Message::AskHeaders { locator: vec![hash] }
}
