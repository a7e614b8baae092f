//! Explores every way in which the members of a small committee can be restored from copies, lose their disks, or be down.
//!
//! One block is final, and each of its signers holds the certificate unless that signer has lost data. The running members
//! then apply the real rule for ending a wait, until nothing changes. The search checks these properties:
//!
//! - No signer votes after it has forgotten the block, unless all signers were restored, which nobody can detect.
//! - A moved member votes again if a quorum of intact members runs, or if all members run with their journals.

use synod_consensus_core::committee::{Committee, EpochRecord, FaultModel, Member};
use synod_types::{Epoch, Height, SecretKey};

use super::GENESIS;
use crate::driver::committee::seat::copies::rule::{MemberState, Witnesses};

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

    fn shows_certificate(&self) -> bool {
        self.has_signed && matches!(self.condition, Condition::Intact | Condition::Moved)
    }
}

fn committee_of(size: u8, ordering: &str, model: FaultModel) -> Committee {
    let member = |index| Member::new(&format!("member{index}"), SecretKey::from_seed(&[index; 32]).public());
    let members = (0..size).map(member).collect();
    let record =
        EpochRecord { epoch: Epoch(0), ordering: ordering.to_owned(), model, base: Height(0), members };
    Committee::new(GENESIS, record).unwrap()
}

/// Lets the waiting members query the others, until no further wait ends.
fn run_waits(committee: &Committee, members: &mut [ModelMember]) {
    let keys: Vec<_> = committee.record().members.iter().map(|member| member.key).collect();
    let has_evidence = members.iter().any(ModelMember::shows_certificate);
    for index in (0..members.len()).cycle().take(members.len().pow(2)) {
        if members[index].state != Some(MemberState::Waiting) {
            continue;
        }
        let mut witnesses = Witnesses::default();
        for (key, member) in keys.iter().zip(&*members) {
            member.state.into_iter().for_each(|state| witnesses.record(*key, state));
        }
        if has_evidence && members[index].has_forgotten() {
            members[index].state = Some(MemberState::WithoutJournal);
        } else if witnesses.suffice(committee, Some(keys[index])) {
            members[index].state = Some(MemberState::Voting);
        }
    }
}

fn violated_property(committee: &Committee, members: &[ModelMember]) -> Option<&'static str> {
    let votes = |member: &ModelMember| member.state == Some(MemberState::Voting);
    let count = |condition| members.iter().filter(|member| member.condition == condition).count();
    let are_all_signers_restored = members.iter().all(|member| !member.has_signed || member.has_forgotten());
    if !are_all_signers_restored && members.iter().any(|member| member.has_forgotten() && votes(member)) {
        return Some("a member votes, and has forgotten a final block");
    }
    let has_enough_witnesses = count(Condition::Intact) >= committee.quorum()
        || count(Condition::Intact) + count(Condition::Moved) == members.len();
    if has_enough_witnesses
        && members.iter().any(|member| member.condition == Condition::Moved && !votes(member))
    {
        return Some("a moved member waits for ever");
    }
    None
}

fn find_violation() -> Option<String> {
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
                run_waits(&committee, &mut members);
                if let Some(property) = violated_property(&committee, &members) {
                    return Some(format!("{property}, under {}: {members:#?}", committee.record().ordering));
                }
            }
        }
    }
    None
}

#[test]
fn gen_3_no_combination_of_copies_and_outages_lets_a_member_forget_a_final_block() {
    if let Some(violation) = find_violation() {
        panic!("{violation}");
    }
}

#[test]
fn gen_3_the_search_of_restored_committees_kills_each_mutant() {
    for mutant in ["gen-3-copy-any-quorum", "gen-3-copy-any-witness", "gen-3-copy-needs-quorum"] {
        assert!(synod_types::mutant::with(mutant, find_violation).is_some(), "{mutant} survives");
    }
}
