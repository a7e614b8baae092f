//! Keeps the recent leader changes and reverted blocks in memory, for `synod_recent` and `/metrics`.

use std::collections::BTreeSet;
use std::sync::{Mutex, MutexGuard, PoisonError};

use synod_api::types::{BlockSummary, LeaderChange, LeaderReason, LostBlock, RecentView};
use synod_consensus_core::committee::{EpochRecord, FaultModel, MemberIndex};
use synod_types::{Epoch, UnixMillis};

use super::clock::Clock;

/// The maximum number of leader changes, and of reverted blocks, that are kept.
const MAX_ENTRIES: usize = 50;
/// The reasons for leader changes that are counted, with their metric labels. The first leader does not count
/// as a change.
const COUNTED: [(LeaderReason, &str); 5] = [
    (LeaderReason::NewEpoch, "new_epoch"),
    (LeaderReason::Renewed, "renewed"),
    (LeaderReason::Lied, "lied"),
    (LeaderReason::Disconnected, "disconnected"),
    (LeaderReason::NoProgress, "no_progress"),
];

#[derive(Debug, Default)]
pub(super) struct RecentChanges(Mutex<RecentState>);

#[derive(Debug, Default)]
struct RecentState {
    view: RecentView,
    /// The members that were caught signing conflicting statements since the last leader change.
    equivocators: BTreeSet<u8>,
    changes: [u64; COUNTED.len()],
}

impl RecentChanges {
    fn lock(&self) -> MutexGuard<'_, RecentState> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn view(&self) -> RecentView {
        self.lock().view.clone()
    }

    /// Returns the number of leader changes for each reason.
    pub(super) fn leader_change_counts(&self) -> impl Iterator<Item = (&'static str, u64)> + use<> {
        COUNTED.into_iter().map(|(_, label)| label).zip(self.lock().changes)
    }

    /// Records the blocks that a reorganisation reverted.
    pub(super) fn note_reverted(&self, blocks: impl Iterator<Item = BlockSummary>, at: UnixMillis) {
        let mut newest: Vec<LostBlock> = blocks.map(|block| LostBlock { block, at }).collect();
        newest.sort_by_key(|lost| std::cmp::Reverse(lost.block.height));
        let lost = &mut self.lock().view.lost;
        lost.retain(|old| newest.iter().all(|new| new.block.hash != old.block.hash));
        lost.splice(..0, newest);
        lost.truncate(MAX_ENTRIES);
    }

    /// Records that a member signed conflicting statements.
    pub(super) fn note_equivocation(&self, member: MemberIndex) {
        self.lock().equivocators.insert(member.0);
    }

    /// Records the start of a new view or ballot, and infers why the leader changed. `is_there` returns
    /// whether a member is this node or is connected to it.
    pub(super) fn note_leader(
        &self,
        record: &EpochRecord,
        round: u64,
        leader: u64,
        is_there: impl Fn(MemberIndex) -> bool,
    ) {
        let Ok(leader) = u8::try_from(leader) else { return };
        // Under EPaxos the event means that a member recovers one instance.
        if record.ordering == "epaxos" {
            return;
        }
        let Some(member) = record.members.get(usize::from(leader)) else { return };
        let mut known = self.lock();
        let liars = std::mem::take(&mut known.equivocators);
        let leaders = &mut known.view.leaders;
        let in_epoch = leaders.first().filter(|last| Epoch(last.epoch) == record.epoch);
        // Primaries rotate, and no event announces the first primary, so derive the previous one from the
        // view number.
        let by_turn = if record.model == FaultModel::Byzantine { round.checked_sub(1) } else { None };
        let by_turn = by_turn.map(|round| (round, (round % record.members.len() as u64) as u8));
        let last = in_epoch.map(|last| (last.round, last.leader)).or(by_turn);
        let reason = match last {
            None if leaders.is_empty() => LeaderReason::First,
            None => LeaderReason::NewEpoch,
            Some(last) if last == (round, leader) => return,
            Some((_, old)) if old == leader => LeaderReason::Renewed,
            Some((_, old)) if liars.contains(&old) => LeaderReason::Lied,
            Some((_, old)) if !is_there(MemberIndex(old)) => LeaderReason::Disconnected,
            Some(_) => LeaderReason::NoProgress,
        };
        let change = LeaderChange {
            at: Clock::start().wall(),
            epoch: record.epoch.0,
            ordering: record.ordering.clone(),
            round,
            leader,
            name: member.name.clone(),
            before: last
                .and_then(|(_, old)| record.members.get(usize::from(old)))
                .map(|old| old.name.clone()),
            reason,
            skipped: last.map_or(0, |(old, _)| round.saturating_sub(old).saturating_sub(1)),
        };
        leaders.insert(0, change);
        leaders.truncate(MAX_ENTRIES);
        if let Some(place) = COUNTED.iter().position(|(counted, _)| *counted == reason) {
            known.changes[place] += 1;
        }
    }
}

#[cfg(test)]
mod tests {
    use synod_consensus_core::committee::Member;
    use synod_types::{Address, BlockHash, Gas, Height, SecretKey};

    use super::*;

    #[test]
    fn each_change_of_leader_has_its_reason_and_old_ones_are_forgotten() {
        let member =
            |index: u8| Member::new(format!("node{index}"), SecretKey::from_seed(&[index; 32]).public());
        let record = |epoch, ordering: &str| EpochRecord {
            epoch: Epoch(epoch),
            ordering: ordering.to_owned(),
            model: if ordering == "pbft" { FaultModel::Byzantine } else { FaultModel::Crash },
            base: Height(0),
            members: (0..4).map(member).collect(),
        };
        let recent = RecentChanges::default();
        let first = record(0, "pbft");
        let led = |round: u64| recent.note_leader(&first, round, round % 4, |member| member.0 != 1);
        [1, 1, 2].into_iter().for_each(led);
        recent.note_equivocation(MemberIndex(2));
        [4, 8].into_iter().for_each(led);
        recent.note_leader(&record(1, "epaxos"), 1, 3, |_| true);
        recent.note_leader(&record(2, "zab"), 1, 3, |_| true);
        let seen: Vec<_> = recent.view().leaders.iter().rev().map(|it| (it.reason, it.skipped)).collect();
        use LeaderReason::{Disconnected, Lied, NewEpoch, NoProgress, Renewed};
        assert_eq!(seen, [(NoProgress, 0), (Disconnected, 0), (Lied, 1), (Renewed, 3), (NewEpoch, 0)]);
        (10..200).for_each(led);
        assert_eq!((recent.view().leaders.len(), recent.view().leaders[0].round), (MAX_ENTRIES, 199));
        assert_eq!(
            recent.leader_change_counts().map(|(_, count)| count).sum::<u64>(),
            195,
            "forgotten ones still count"
        );
    }

    #[test]
    fn a_block_reverted_twice_is_listed_once_and_the_newest_come_first() {
        let block = |height: u8| BlockSummary {
            hash: BlockHash([height; 32].into()),
            height: Height(height.into()),
            parent: BlockHash::default(),
            time: UnixMillis(0),
            transactions: 0,
            gas_used: Gas(0),
            fee_recipient: Address::ZERO,
        };
        let recent = RecentChanges::default();
        recent.note_reverted((1..=99).map(block), UnixMillis(1));
        recent.note_reverted((97..=98).map(block), UnixMillis(2));
        let lost: Vec<_> = recent.view().lost.iter().map(|it| (it.block.height.0, it.at.0)).collect();
        assert_eq!((&lost[..4], lost.len()), (&[(98, 2), (97, 2), (99, 1), (96, 1)][..], MAX_ENTRIES));
    }
}
