//! Compares the message delays from a proposal to its decision with theory. Each message takes one delay.
//! Disks and ledgers take none.
//!
//! | | leader | others | certificate |
//! |---|---|---|---|
//! | PBFT | 3: PRE-PREPARE, PREPARE, COMMIT | 3 | 4: all attest |
//! | BPCon | 4: PRE-PREPARE, ECHO, PREPARE, ACCEPTED | 5: the commit certificate | 7: the primary gathers attestations |
//! | Multi-Paxos | 2: ACCEPT, ACCEPTED | 3: COMMIT | 4; of three 3, where the leader and one more are a quorum |
//! | Fast Paxos | 2, from any member: PROPOSE, VOTED | 2 | 3 |
//! | Zab | 2: PROPOSE, ACK | 3: COMMIT | as Multi-Paxos |
//! | EPaxos | 4, from any member: an exchange for the payload and one for the seal | 5: COMMIT | 6; of three 5 |

use synod_types::Slot;

use super::stage::{Stage, body};
use super::{CommitteeProtocol, Event, Limits};
use crate::protocol::Peer;
use crate::zab::messages::{Basis, Message};
use crate::zab::{Point, ZabEpoch};
use crate::{bpcon, epaxos, fast_paxos, paxos, pbft, zab};

/// For each member, the number of message delays until a proposed payload was decided, and until its block
/// was certified.
#[derive(Debug, PartialEq, Eq)]
struct Delays {
    decided: Vec<Option<u64>>,
    certified: Vec<Option<u64>>,
}

/// Lets one member propose a payload, and counts the message delays. Each message takes one delay, while disk
/// writes and execution take no time.
fn count_message_delays<P: CommitteeProtocol>(stages: &mut [Stage<P>], proposer: usize) -> Delays {
    for stage in &mut *stages {
        stage.take_sent();
    }
    stages[proposer].offer_payload(&body("one"));
    let none = || vec![None; stages.len()];
    let mut decided = none();
    let mut certified = none();
    let mut under_way: Vec<(usize, Option<Peer>, P::Message)> = Vec::new();
    for delay in 0..=7 {
        for (from, to, message) in std::mem::take(&mut under_way) {
            for (at, stage) in stages.iter_mut().enumerate() {
                if at != from && to.is_none_or(|to| to == Peer(at as u64)) {
                    stage.receive(from as u8, message.clone());
                }
            }
        }
        for (at, stage) in stages.iter_mut().enumerate() {
            if !stage.appended.is_empty() && decided[at].is_none() {
                decided[at] = Some(delay);
                stage.execute(1);
            }
            if stage.events.iter().any(|event| matches!(event, Event::Certified(_))) {
                certified[at].get_or_insert(delay);
            }
            let sent = std::mem::take(&mut stage.sent);
            under_way.extend(sent.into_iter().map(|(to, message)| (at, to, message)));
        }
    }
    Delays { decided, certified }
}

/// Prints and returns three counts of message delays: until the leader decides, until the other members
/// decide, and until those members have the finality certificate. Asserts that the counts are the same for
/// all members except the leader.
fn print_delay_counts(name: &str, leader: usize, found: &Delays) -> [u64; 3] {
    let others = |of: &[Option<u64>]| {
        let mut of: Vec<u64> =
            (0..of.len()).filter(|at| *at != leader).map(|at| of[at].expect("it gets there")).collect();
        of.dedup();
        assert_eq!(of.len(), 1, "{name}: the others differ: {found:?}");
        of[0]
    };
    let line = [found.decided[leader].expect("decided"), others(&found.decided), others(&found.certified)];
    println!(
        "{name:<14} n = {}: leader {}, others {}, certificate {}",
        found.decided.len(),
        line[0],
        line[1],
        line[2]
    );
    line
}

#[test]
fn decisions_take_as_many_message_delays_as_theory_says() {
    let mut stages: Vec<_> = (0..4).map(pbft::stage::Stage::new).collect();
    assert_eq!(print_delay_counts("PBFT", 0, &count_message_delays(&mut stages, 0)), [3, 3, 4]);
    let mut stages: Vec<_> = (0..4).map(bpcon::stage::Stage::new).collect();
    assert_eq!(print_delay_counts("BPCon", 0, &count_message_delays(&mut stages, 0)), [4, 5, 7]);
    for members in [3u8, 4, 5, 7] {
        let certificate = if members == 3 { 3 } else { 4 };
        let mut stages: Vec<_> =
            (0..members).map(|me| paxos::stage::Stage::with(members, me.into(), Limits::default())).collect();
        let reports = (1..members).map(|member| (member, Vec::new()));
        stages[0].elect_as_leader(&reports.collect::<Vec<_>>());
        assert_eq!(
            print_delay_counts("Multi-Paxos", 0, &count_message_delays(&mut stages, 0)),
            [2, 3, certificate]
        );

        let others: Vec<_> = (1..members).map(|member| (member, Vec::new())).collect();
        for proposer in 0..members.into() {
            let stage = |me: u8| fast_paxos::stage::Stage::with(members, me.into());
            let mut stages: Vec<_> = (0..members).map(stage).collect();
            let ballot = stages[0].elect_as_leader(&others);
            stages[1..].iter_mut().for_each(|stage| stage.follow(ballot));
            assert_eq!(
                print_delay_counts("Fast Paxos", proposer, &count_message_delays(&mut stages, proposer)),
                [2, 2, 3]
            );
        }

        for proposer in 0..members.into() {
            let mut stages = epaxos::stage::Members::new(members).0;
            let certificate = if members == 3 { 5 } else { 6 };
            assert_eq!(
                print_delay_counts("EPaxos", proposer, &count_message_delays(&mut stages, proposer)),
                [4, 5, certificate]
            );
        }

        let mut stages: Vec<_> = (0..members)
            .map(|me| zab::stage::Stage::with_members(members, me.into(), Limits::default()))
            .collect();
        let leader = members - 1;
        let others: Vec<u8> = (0..leader).collect();
        let epoch = stages[usize::from(leader)].lead(&others);
        for other in others {
            let stage = &mut stages[usize::from(other)];
            stage.receive_history(leader, epoch.0, Basis::Diff(Point::default()), Vec::new());
            stage.receive(leader, Message::CommitLeader { epoch: ZabEpoch(epoch.0), through: Slot(0) });
        }
        let leader = usize::from(leader);
        assert_eq!(
            print_delay_counts("Zab", leader, &count_message_delays(&mut stages, leader)),
            [2, 3, certificate]
        );
    }
}
