//! Reports a Zab member's status, and exposes its voting state for the simulator to check.

use synod_types::Slot;

use super::messages::Entry;
use super::zxid::{Point, ZabEpoch};
use super::{FollowerState, Zab, ZabRole};
use crate::committee::MemberIndex;
use crate::protocol::Status;

/// A copy of a member's voting state, which the simulator compares with the messages that the member has sent
/// (A10).
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Promises {
    /// ZooKeeper's `acceptedEpoch`. The member ignores leaders of earlier epochs.
    pub accepted: ZabEpoch,
    /// The leader to which the member promised its accepted epoch.
    pub accepted_for: MemberIndex,
    /// ZooKeeper's `currentEpoch`: the last epoch whose leader's history the member adopted.
    pub current: ZabEpoch,
    /// The point up to which the member's log has been trimmed.
    pub base: Point,
    /// The log entries above `base`.
    pub log: Vec<Entry>,
}

impl Zab {
    /// Returns a copy of this member's voting state.
    pub fn promises(&self) -> Promises {
        let (accepted, accepted_for) = self.accepted;
        let current = self.current;
        let base = self.log.trim_point();
        Promises { accepted, accepted_for, current, base, log: self.log.entries_above(Slot(0)).collect() }
    }

    /// Checks that this member has not lost the transaction batch of a log entry. True if it still holds the
    /// batch, or no longer needs it because the slot is executed or final.
    pub fn stands_on_body(&self, entry: &Entry) -> bool {
        entry.slot <= self.common.executed.max(self.committed_and_certified())
            || self.common.bodies.get(entry.digest).is_some()
    }

    /// Returns the epoch and index of the established leader, which may be this member.
    pub fn leader(&self) -> Option<(ZabEpoch, MemberIndex)> {
        match self.role {
            ZabRole::Following(FollowerState { epoch, is_active: true, leader, .. }) => {
                epoch.zip(Some(leader))
            }
            _ if self.is_leading() => self.leads().zip(self.common.me()),
            _ => None,
        }
    }

    /// Returns the epoch that this member has started as a prospective or established leader.
    pub fn leads(&self) -> Option<ZabEpoch> {
        if let ZabRole::Leading(leading) = &self.role { leading.epoch } else { None }
    }

    /// Returns this leader's epoch once a quorum has accepted it, even if the leader is not established yet.
    /// From then on, no earlier leader has a quorum.
    pub fn was_promised(&self) -> Option<ZabEpoch> {
        match &self.role {
            ZabRole::Leading(leading) if leading.is_syncing => leading.epoch,
            _ => None,
        }
    }

    /// True if this member is the established leader.
    pub fn is_leading(&self) -> bool {
        matches!(&self.role, ZabRole::Leading(leading) if leading.is_established)
    }

    /// Returns the last slot that this member knows to be committed.
    pub fn committed(&self) -> Slot {
        self.committed
    }

    /// Returns the name of the current phase, as used in the Zab paper.
    pub fn phase(&self) -> &'static str {
        match &self.role {
            ZabRole::Looking(_) => "election",
            ZabRole::Following(FollowerState { epoch: None, .. }) => "discovery",
            ZabRole::Following(following) if !following.is_active || !following.is_synced => {
                "synchronization"
            }
            ZabRole::Leading(leading) if !leading.is_syncing => "discovery",
            ZabRole::Leading(leading) if !leading.is_established => "synchronization",
            ZabRole::Following(_) | ZabRole::Leading(_) => "broadcast",
        }
    }

    pub(super) fn describe(&self) -> Status {
        let or_none = |what: Option<String>| what.unwrap_or_else(|| "none".to_owned());
        let leader = self.leader();
        let own = [
            ("zab_epoch", or_none(leader.map(|(epoch, _)| epoch.to_string()))),
            ("zxid", self.log.last().zxid.to_string()),
            ("leader", or_none(leader.map(|(_, member)| member.to_string()))),
            ("is_leader", self.is_leading().to_string()),
            ("phase", self.phase().to_owned()),
            ("accepted_epoch", self.accepted.0.to_string()),
            ("current_epoch", self.current.to_string()),
        ];
        let back_off = [
            ("failed_attempts", self.timers.failed.to_string()),
            ("timeout_ms", self.timers.timeout_ms(self.common.limits()).to_string()),
        ];
        let waits_for = self.common.describe_wait(self.describe_leader_change());
        self.common.status::<Self>(waits_for.unwrap_or_else(|| self.describe_wait()), own, back_off)
    }

    /// Describes what election, discovery or synchronisation is waiting for. Returns `None` in the broadcast
    /// phase.
    fn describe_leader_change(&self) -> Option<String> {
        let phase = self.phase();
        let quorum = self.common.quorum();
        if phase == "broadcast" {
            return None;
        }
        let is_discovery = phase == "discovery";
        Some(match &self.role {
            ZabRole::Looking(looking) => {
                let have = (looking.votes.len() + 1).min(quorum);
                format!("a leader ({have} of {quorum} members look for one)")
            }
            ZabRole::Following(FollowerState { leader, .. }) if is_discovery => {
                format!("member {leader} to begin an epoch")
            }
            ZabRole::Following(FollowerState { leader, .. }) => format!("the history of member {leader}"),
            ZabRole::Leading(leading) if is_discovery => {
                let have = leading.followers.values().filter(|it| it.joined.is_some()).count().min(quorum);
                format!("promises for its epoch ({have} of {quorum} have come)")
            }
            ZabRole::Leading(leading) => {
                let have = leading.followers.values().filter(|it| it.acked.is_some()).count().min(quorum);
                format!("{quorum} members to take over its history ({have} have)")
            }
        })
    }

    fn describe_wait(&self) -> String {
        if self.log.last().slot > self.committed {
            return format!("a quorum to acknowledge slot {}", self.committed.0 + 1);
        }
        match (self.common.proposing.demand.oldest_since, self.leader()) {
            (Some(_), Some((_, leader))) => format!("member {leader} to propose"),
            _ => "transactions".to_owned(),
        }
    }
}
