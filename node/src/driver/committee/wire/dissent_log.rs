//! Warns about members that attest other block hashes than this node has computed, at a limited rate.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use synod_consensus_core::committee::{Committee, MemberIndex};
use synod_types::{BlockHash, Height};

/// The minimum interval between two warnings about one member.
const WARNING_INTERVAL: Duration = Duration::from_mins(1);

/// The time of the last warning about each member. The limit is per member, so that a Byzantine member cannot
/// suppress the warnings about another member.
#[derive(Debug, Default)]
pub(in crate::driver) struct DissentLog(BTreeMap<MemberIndex, Instant>);

impl DissentLog {
    pub(super) fn warn(
        &mut self,
        committee: &Committee,
        member: MemberIndex,
        height: Height,
        ours: BlockHash,
        theirs: BlockHash,
    ) {
        if self.try_take_warning_permit(member, Instant::now())
            && let Some(member) = committee.record().members.get(usize::from(member.0))
        {
            tracing::warn!(
                member = %member.name, %height, %ours, %theirs,
                "a member attests another block hash than this node computed: compare `synod --version` on \
                 both machines, and run `synod doctor`"
            );
        }
    }

    /// Returns true, and starts a new interval, if a warning about `member` is due.
    fn try_take_warning_permit(&mut self, member: MemberIndex, now: Instant) -> bool {
        let is_due = self.0.get(&member).is_none_or(|last| now >= *last + WARNING_INTERVAL);
        if is_due {
            self.0.insert(member, now);
        }
        is_due
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_member_gets_one_warning_per_interval() {
        let mut log = DissentLog::default();
        let start = Instant::now();
        assert!(log.try_take_warning_permit(MemberIndex(1), start));
        assert!(log.try_take_warning_permit(MemberIndex(2), start));
        assert!(!log.try_take_warning_permit(MemberIndex(1), start + WARNING_INTERVAL / 2));
        assert!(log.try_take_warning_permit(MemberIndex(1), start + WARNING_INTERVAL));
    }
}
