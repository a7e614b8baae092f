//! Explores every way in which the members of a small committee can be restored from copies, lose their disks, or be down.
//!
//! Block 1 is final. Its signers hold the certificate, unless a crash has made all of them lose it. The running members
//! then apply the real rule for ending a wait, until nothing changes. The search checks these properties:
//!
//! - No signer votes after it has forgotten the block, unless all signers were restored, which nobody can detect.
//! - A moved member votes again if a quorum of intact members runs, or if all members run with their journals. If the
//!   certificate is lost, that holds only for signers, which can then certify the block again.

use synod_consensus_core::committee::{Committee, EpochRecord, FaultModel, Member};
use synod_types::{Epoch, Height, SecretKey};

use super::GENESIS;
use crate::driver::committee::seat::copies::rule::{MemberState, Response, Witnesses};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Condition {
    Intact,
    Down,
    /// The data directory is a current copy.
    Moved,
    /// The data directory is a copy from before the block.
    Restored,
    LostDisk,
}

const CONDITIONS: [Condition; 5] =
    [Condition::Intact, Condition::Down, Condition::Moved, Condition::Restored, Condition::LostDisk];

#[derive(Debug, Clone, Copy)]
struct ModelMember {
    condition: Condition,
    has_signed: bool,
    /// The member's state, or `None` if it is down.
    state: Option<MemberState>,
}

impl ModelMember {
    fn new(condition: Condition, has_signed: bool) -> Self {
        let state = match condition {
            Condition::Intact => Some(MemberState::Voting),
            Condition::Down => None,
            Condition::Moved | Condition::Restored => Some(MemberState::Waiting),
            Condition::LostDisk => Some(MemberState::WithoutJournal),
        };
        Self { condition, has_signed, state }
    }

    fn has_forgotten(&self) -> bool {
        self.has_signed && self.condition == Condition::Restored
    }

    fn height(&self) -> Height {
        let has_block = self.has_signed && matches!(self.condition, Condition::Intact | Condition::Moved);
        Height(u64::from(has_block))
    }

    fn response(&self, is_certificate_lost: bool) -> Option<Response> {
        let certified = if is_certificate_lost { Height(0) } else { self.height() };
        Some(Response { state: self.state?, height: self.height(), certified })
    }
}

fn committee_of(size: u8, ordering: &str, model: FaultModel) -> Committee {
    let member = |index| Member::new(format!("member{index}"), SecretKey::from_seed(&[index; 32]).public());
    let members = (0..size).map(member).collect();
    let record =
        EpochRecord { epoch: Epoch(0), ordering: ordering.to_owned(), model, base: Height(0), members };
    Committee::new(GENESIS, record).unwrap()
}

/// Lets the waiting members query the others, until no further wait ends.
fn run_waits(committee: &Committee, members: &mut [ModelMember], is_certificate_lost: bool) {
    let keys: Vec<_> = committee.record().members.iter().map(|member| member.key).collect();
    let has_evidence = !is_certificate_lost && members.iter().any(|member| member.height() > Height(0));
    for index in (0..members.len()).cycle().take(members.len().pow(2)) {
        if members[index].state != Some(MemberState::Waiting) {
            continue;
        }
        let mut witnesses = Witnesses::new(members[index].height());
        for (key, member) in keys.iter().zip(&*members) {
            if let Some(response) = member.response(is_certificate_lost) {
                witnesses.record(*key, response);
            }
        }
        if has_evidence && members[index].has_forgotten() {
            members[index].state = Some(MemberState::WithoutJournal);
        } else if witnesses.suffice(committee, Some(keys[index])) {
            members[index].state = Some(MemberState::Voting);
        }
    }
}

fn violated_property(
    committee: &Committee,
    members: &[ModelMember],
    is_certificate_lost: bool,
) -> Option<&'static str> {
    let votes = |member: &ModelMember| member.state == Some(MemberState::Voting);
    let count = |condition| members.iter().filter(|member| member.condition == condition).count();
    let are_all_signers_restored = members.iter().all(|member| !member.has_signed || member.has_forgotten());
    if !are_all_signers_restored && members.iter().any(|member| member.has_forgotten() && votes(member)) {
        return Some("a member votes, and has forgotten a final block");
    }
    let has_enough_witnesses = count(Condition::Intact) >= committee.quorum()
        || count(Condition::Intact) + count(Condition::Moved) == members.len();
    let must_vote = |member: &&ModelMember| {
        member.condition == Condition::Moved && (member.has_signed || !is_certificate_lost)
    };
    if has_enough_witnesses && !members.iter().filter(must_vote).all(votes) {
        return Some("a moved member waits for ever");
    }
    None
}

fn find_violation(is_certificate_lost: bool) -> Option<String> {
    let crash = (1..=5).map(|size| committee_of(size, "paxos", FaultModel::Crash));
    let byzantine = (4..=5).map(|size| committee_of(size, "pbft", FaultModel::Byzantine));
    for committee in crash.chain(byzantine) {
        let size = committee.len() as u32;
        // The members are interchangeable, so the signers can be the first ones.
        for signers in committee.quorum() as u32..=size {
            for choice in 0..CONDITIONS.len().pow(size) {
                let condition = |index| CONDITIONS[choice / CONDITIONS.len().pow(index) % CONDITIONS.len()];
                let mut members: Vec<_> =
                    (0..size).map(|index| ModelMember::new(condition(index), index < signers)).collect();
                run_waits(&committee, &mut members, is_certificate_lost);
                if let Some(property) = violated_property(&committee, &members, is_certificate_lost) {
                    return Some(format!("{property}, under {}: {members:#?}", committee.record().ordering));
                }
            }
        }
    }
    None
}

#[test]
fn gen_3_no_combination_of_copies_and_outages_lets_a_member_forget_a_final_block() {
    if let Some(violation) = [false, true].into_iter().find_map(find_violation) {
        panic!("{violation}");
    }
}

#[test]
fn gen_3_the_search_of_restored_committees_kills_each_mutant() {
    for mutant in [
        "gen-3-copy-any-quorum",
        "gen-3-copy-any-witness",
        "gen-3-copy-needs-quorum",
        "gen-3-copy-ignores-blocks",
    ] {
        let violation =
            synod_types::mutant::with(mutant, || [false, true].into_iter().find_map(find_violation));
        assert!(violation.is_some(), "{mutant} survives");
    }
}

#[test]
fn a_busy_member_is_a_witness_once_its_first_reported_block_has_a_certificate() {
    let committee = committee_of(1, "paxos", FaultModel::Crash);
    let mut witnesses = Witnesses::new(Height(0));
    let do_suffice = [(5, 3), (7, 4), (9, 5)].map(|(height, certified)| {
        let response =
            Response { state: MemberState::Voting, height: Height(height), certified: Height(certified) };
        witnesses.record(committee.record().members[0].key, response);
        witnesses.suffice(&committee, None)
    });
    assert_eq!(do_suffice, [false, false, true]);
}
