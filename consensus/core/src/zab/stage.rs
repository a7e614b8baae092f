//! A test harness that drives a single Zab member step by step.

#![allow(clippy::unwrap_used)]
#![cfg_attr(not(test), allow(dead_code))]

use synod_types::Slot;

use super::messages::{Basis, Entry, Message, State, Vote};
use super::zxid::{Point, ZabEpoch, Zxid};
use super::{Limits, Zab};
use crate::committee::{CommitteeProtocol as _, MemberIndex, Payload};

pub(crate) type Stage = crate::committee::stage::Stage<Zab>;

impl Stage {
    /// Creates a harness for member `me` of a committee of three.
    pub(crate) fn new(me: usize) -> Self {
        Self::with_members(3, me, Limits { window: 12, in_flight: 6, ..Limits::default() })
    }

    /// Makes the member under test a prospective leader: the `followers` vote for it and send CEPOCH. Returns
    /// the new epoch.
    pub(crate) fn start_discovery(&mut self, followers: &[u8]) -> ZabEpoch {
        let me = MemberIndex(self.replica.protocol().common().me().unwrap().0);
        for member in followers {
            let vote = Vote { supports: Some(me), ..Vote::default() };
            self.receive(*member, Message::Vote(vote));
        }
        for member in followers {
            self.receive(*member, Message::FollowerInfo { accepted: ZabEpoch(0), votes: true });
        }
        self.last_new_epoch().unwrap()
    }

    /// Returns the epoch in the last NEWEPOCH that the member sent.
    pub(crate) fn last_new_epoch(&self) -> Option<ZabEpoch> {
        self.sent.iter().rev().find_map(|(_, message)| match message {
            Message::NewEpoch { epoch } => Some(*epoch),
            _ => None,
        })
    }

    /// Makes the member under test an established leader, with `followers` that start from empty histories.
    pub(crate) fn lead(&mut self, followers: &[u8]) -> ZabEpoch {
        let epoch = self.start_discovery(followers);
        for member in followers {
            self.receive(*member, Message::AckEpoch { epoch, counts: true, state: State::default() });
        }
        let through = self.last().slot;
        for member in followers {
            self.receive(*member, Message::AckLeader { epoch, through });
        }
        epoch
    }

    /// Makes the member follow a leader, and delivers the leader's epoch.
    pub(crate) fn follow(&mut self, leader: u8, epoch: u64) {
        let epoch = ZabEpoch(epoch);
        self.receive(leader, Message::Ping { epoch, through: None });
        self.receive(leader, Message::NewEpoch { epoch });
    }

    /// Makes the member follow a leader, and delivers the leader's history.
    pub(crate) fn receive_history(&mut self, leader: u8, epoch: u64, basis: Basis, entries: Vec<Entry>) {
        self.follow(leader, epoch);
        self.receive(leader, Message::NewLeader { epoch: ZabEpoch(epoch), basis, entries });
    }

    pub(crate) fn last(&self) -> Point {
        let kept = self.replica.protocol().promises();
        kept.log.last().map_or(kept.base, Entry::point)
    }

    pub(crate) fn propose(&mut self, leader: u8, entry: Entry, payload: &Payload) {
        self.receive(leader, Message::Propose { entry, body: Some(payload.clone()) });
    }
}

pub(crate) fn zxid(epoch: u64, counter: u32) -> Zxid {
    Zxid { epoch: ZabEpoch(epoch), counter }
}

pub(crate) fn point(epoch: u64, counter: u32, slot: u64) -> Point {
    Point { slot: Slot(slot), zxid: zxid(epoch, counter) }
}

pub(crate) fn entry(epoch: u64, counter: u32, slot: u64, payload: &Payload) -> Entry {
    Entry { slot: Slot(slot), zxid: zxid(epoch, counter), digest: payload.digest() }
}
