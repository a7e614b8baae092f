//! Connects Zab to the simulator. The protocol tolerates crash faults, but not Byzantine faults.

#[cfg(feature = "mutants")]
pub mod mutants;

use std::collections::{BTreeMap, BTreeSet};

use alloy_primitives::B256;
use synod_types::Slot;

use super::models::two_faced::{Doubles, OtherStory, TwoFaced};
use super::ordering::{Broken, Judge, Simulated};
use crate::report::Subject;
use synod_consensus_core::committee::{Committee, CommitteeProtocol as _, Evidence, MemberIndex, Payload};
use synod_consensus_core::protocol::Peer;
use synod_consensus_core::zab::messages::Entry;
use synod_consensus_core::zab::{Message, Zab, ZabEpoch, Zxid};

/// The promises and acknowledgements that a simulated process has sent, and must still remember after a crash
/// (A10).
#[derive(Debug, Clone, Default)]
pub struct Sent {
    /// The highest Zab epoch that the simulated node has acknowledged in the discovery phase, and the leader
    /// to which it sent that acknowledgement.
    accepted: (ZabEpoch, MemberIndex),
    /// The last Zab epoch in which the simulated node acknowledged a leader's history. The next field,
    /// `acked`, holds the log entries that it acknowledged in that epoch.
    current: ZabEpoch,
    acked: BTreeMap<Slot, Entry>,
}

impl Simulated for Zab {
    const SUBJECT: Subject = Subject::Zab;
    const FIRST_VIEW: u64 = 1;
    type Sent = Sent;
    type Judge = Observed;
    type Liar = TwoFaced;

    fn leadership(&self) -> Option<((u64, u8), MemberIndex)> {
        self.leader().map(|(epoch, leader)| ((epoch.0, leader.0), leader))
    }

    fn foremost(&self) -> Option<((u64, u8), MemberIndex)> {
        let begun = self.was_promised().zip(self.common().me()).map(|(epoch, me)| ((epoch.0, me.0), me));
        begun.max(self.leadership())
    }

    fn lost_promise(&self, sent: &Sent) -> Option<String> {
        let kept = self.promises();
        let (accepted, leader) = sent.accepted;
        if accepted > kept.accepted || (accepted == kept.accepted && leader != kept.accepted_for) {
            return Some(format!("that it promised itself to epoch {accepted} of member {leader}"));
        }
        if sent.current > kept.current {
            return Some(format!("that it took over the history of epoch {}", sent.current));
        }
        if kept.current > sent.current {
            // A later leader's history has replaced the log. The judge checks that this history has all
            // committed transactions.
            return None;
        }
        let open = sent.acked.values().filter(|entry| entry.slot > kept.base.slot);
        for acknowledged in open {
            if !kept.log.contains(acknowledged) {
                return Some(format!("that it acknowledged {acknowledged:?}"));
            }
            if !self.stands_on_body(acknowledged) {
                return Some(format!("the body of {acknowledged:?}"));
            }
        }
        None
    }

    fn is_proof(evidence: &Evidence, committee: &Committee) -> bool {
        evidence.is_double_attestation(committee)
    }

    fn kind(message: &Message) -> &'static str {
        match message {
            Message::Propose { .. } => "propose",
            Message::Ack { .. } => "ack",
            Message::Commit { .. } => "commit",
            Message::Attestation(_) => "attestation",
            Message::Ping { .. } | Message::Pong { .. } => "heartbeat",
            Message::Vote(_) | Message::FollowerInfo { .. } | Message::NewEpoch { .. } => "election",
            Message::AckEpoch { .. } | Message::Refused { .. } => "election",
            _ => "catching up",
        }
    }
}

impl OtherStory for Zab {
    fn proposed(message: &Message) -> Option<&Payload> {
        if let Message::Propose { body, .. } = message { body.as_ref() } else { None }
    }

    fn retold(message: &Message, doubles: &Doubles) -> Option<Message> {
        let Message::Propose { entry, .. } = message else { return None };
        let other = doubles.get(&entry.digest)?;
        let entry = Entry { digest: other.digest(), ..*entry };
        Some(Message::Propose { entry, body: Some(other.clone()) })
    }
}

/// The acknowledgements of all members, from which the simulator's safety checker computes the commits
/// independently of the protocol code.
#[derive(Debug, Default)]
pub struct Observed {
    /// The leader of each epoch.
    leaders: BTreeMap<ZabEpoch, MemberIndex>,
    /// Maps a Zab epoch and a member to the leader that the member agreed to follow in that epoch. Used to
    /// detect a member that supports two leaders.
    promised: BTreeMap<(ZabEpoch, MemberIndex), MemberIndex>,
    /// The slot and payload digest that were first proposed with each zxid.
    named: BTreeMap<Zxid, (Slot, B256)>,
    /// The members that have acknowledged a slot in an epoch, and so have it durably.
    acked: BTreeMap<(ZabEpoch, Slot), BTreeSet<MemberIndex>>,
    /// The committed log entries by slot, each with the first Zab epoch in which a quorum acknowledged it.
    committed: BTreeMap<Slot, (ZabEpoch, Entry)>,
}

impl Observed {
    /// Records that member `of` has acknowledged its log up to `through` in this Zab epoch. Reports a
    /// violation if two different entries thereby become committed in one slot.
    fn note_acked(
        &mut self,
        epoch: ZabEpoch,
        log: &[Entry],
        through: Slot,
        of: MemberIndex,
        quorum: usize,
    ) -> Broken {
        let mut broken = Vec::new();
        for entry in log.iter().filter(|entry| entry.slot <= through) {
            let members = self.acked.entry((epoch, entry.slot)).or_default();
            members.insert(of);
            if members.len() < quorum {
                continue;
            }
            let known = self.committed.entry(entry.slot).or_insert((epoch, *entry));
            known.0 = known.0.min(epoch);
            if known.1 != *entry {
                broken.push((
                    "A1",
                    format!("slot {} is committed twice, the second time {entry:?}", entry.slot),
                ));
            }
        }
        broken
    }

    /// Checks that a zxid names only one transaction.
    fn check_zxid_is_unique(&mut self, entry: &Entry) -> Broken {
        let known = *self.named.entry(entry.zxid).or_insert((entry.slot, entry.digest));
        if known == (entry.slot, entry.digest) {
            Vec::new()
        } else {
            vec![("A1", format!("{} names two transactions", entry.zxid))]
        }
    }

    /// Checks Zab's safety invariant: a leader's initial history contains all transactions that were
    /// committed in earlier epochs.
    fn check_history(&self, epoch: ZabEpoch, from: Slot, entries: &[Entry]) -> Broken {
        let earlier = self.committed.iter().filter(|(slot, (of, _))| *of < epoch && **slot > from);
        let lacks = |entry: &Entry| !entries.contains(entry);
        let lost = earlier.map(|(_, (_, entry))| entry).find(|entry| lacks(entry));
        let violation = |entry: &Entry| {
            ("A1", format!("the history of epoch {epoch} lacks {entry:?}, which is committed"))
        };
        lost.map(violation).into_iter().collect()
    }
}

impl Judge<Zab> for Observed {
    fn check_sent(
        &mut self,
        machine: &Zab,
        sent: &mut Sent,
        to: Option<Peer>,
        message: &Message,
        committee: &Committee,
    ) -> Broken {
        let (kept, Some(me)) = (machine.promises(), machine.common().me()) else { return Vec::new() };
        match message {
            Message::AckEpoch { epoch, counts: true, .. } => {
                let Some(leader) = to.and_then(|peer| committee.member(peer)) else { return Vec::new() };
                let first = *self.promised.entry((*epoch, me)).or_insert(leader);
                let broken = first != leader || *epoch < sent.accepted.0;
                sent.accepted = sent.accepted.max((*epoch, leader));
                if broken { vec![("A10", format!("epoch {epoch} gets a second ACK-E"))] } else { Vec::new() }
            }
            Message::NewLeader { epoch, basis, entries } => {
                // Two members may try to begin the same epoch, but only one of them can have a quorum's
                // promises.
                let mut broken = self.check_history(*epoch, basis.point().slot, entries);
                if *self.leaders.entry(*epoch).or_insert(me) != me {
                    broken.push(("A10", format!("epoch {epoch} has two leaders")));
                }
                broken
            }
            Message::Propose { entry, .. } => self.check_zxid_is_unique(entry),
            // An acknowledgement from an epoch that the member has left does not describe its present log.
            Message::AckLeader { epoch, .. } | Message::Ack { epoch, .. } if *epoch != kept.current => {
                Vec::new()
            }
            Message::AckLeader { epoch, through } | Message::Ack { epoch, through } => {
                let mut broken = Vec::new();
                if *epoch > sent.current {
                    sent.current = *epoch;
                    sent.acked.clear();
                }
                let acked: Vec<Entry> =
                    kept.log.iter().filter(|entry| entry.slot <= *through).copied().collect();
                if let Some(bare) = acked.iter().find(|entry| !machine.stands_on_body(entry)) {
                    broken.push(("A10", format!("{bare:?} is acknowledged without its body")));
                }
                broken.extend(self.note_acked(*epoch, &acked, *through, me, committee.quorum()));
                sent.acked = sent.acked.split_off(&kept.base.slot);
                sent.acked.extend(acked.into_iter().map(|entry| (entry.slot, entry)));
                broken
            }
            // A leader's own log is durable before it announces a commit.
            Message::CommitLeader { epoch, through } | Message::Commit { epoch, through }
                if *epoch == kept.current =>
            {
                self.note_acked(*epoch, &kept.log, *through, me, committee.quorum())
            }
            _ => Vec::new(),
        }
    }

    fn check_received(&mut self, _: &Message, _: &Committee) -> Broken {
        Vec::new()
    }

    fn named(&self) -> BTreeSet<MemberIndex> {
        BTreeSet::new()
    }

    fn worthless(&self) -> u64 {
        0
    }
}
