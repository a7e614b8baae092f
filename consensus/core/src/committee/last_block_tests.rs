//! Tests that, under every protocol, an executed block becomes final even if no further transaction arrives
//! (A6, PBFT-24).
//!
//! One of four members misses a proposal. Soon after the first member has executed the proposal, all members
//! lose power, and one of the other three never returns. All decisions are forgotten, and the certificate now
//! needs the member that missed the proposal.
//!
//! The block must also become final if its certificate survives only in the vote journals (GEN-22).

use std::assert_matches;

use synod_types::{Slot, mutant};

use super::rules::Rules;
use super::stage::{Stage, body, hash};
use super::{Certificate, CommitteeProtocol, Event, History, Job, Limits, Outcome};
use crate::bpcon::Bpcon;
use crate::epaxos::EPaxos;
use crate::fast_paxos::FastPaxos;
use crate::paxos::Paxos;
use crate::pbft::{self, Pbft};
use crate::protocol::{Input, Peer, Protocol};
use crate::zab::Zab;

const MEMBERS: usize = 4;
/// The delivery delay of every message, in milliseconds.
const DELAY_MS: u64 = 20;

/// Four members, and the last slot that each has executed.
struct Members<P: CommitteeProtocol> {
    stages: Vec<Stage<P>>,
    executed: [u64; MEMBERS],
    /// Whether the first block ends the epoch.
    ends: bool,
}

impl<P: CommitteeProtocol> Members<P> {
    /// Creates the members, and runs them long enough to elect a leader.
    fn new(ends: bool) -> Self {
        let stages =
            (0..MEMBERS).map(|me| Stage::with_members(MEMBERS as u8, me, Limits::default())).collect();
        let mut members = Self { stages, executed: [0; MEMBERS], ends };
        (0..1_000 / DELAY_MS).for_each(|_| members.exchange_messages(None));
        members
    }

    /// Gives a payload to the first member that asks for one, and returns that member.
    fn propose(&mut self) -> usize {
        let asks = |stage: &mut Stage<P>| {
            stage.step(Input::Demand {
                oldest_since: Some(stage.now),
                turn_since: Some(stage.now),
                bytes: 10,
            });
            stage.jobs.iter().any(|job| matches!(job, Job::Assemble { .. }))
        };
        let proposer = self.stages.iter_mut().position(asks).expect("a member may propose");
        self.stages[proposer].step(Input::Done(Outcome::Assembled(Some(body("one")))));
        self.stages
            .iter_mut()
            .for_each(|stage| stage.step(Input::Demand { oldest_since: None, turn_since: None, bytes: 0 }));
        proposer
    }

    /// Advances time by one message delay. The member `away` neither sends nor receives messages.
    fn exchange_messages(&mut self, away: Option<usize>) {
        let outboxes: Vec<_> = self.stages.iter_mut().map(|stage| std::mem::take(&mut stage.sent)).collect();
        for at in (0..MEMBERS).filter(|at| Some(*at) != away) {
            self.stages[at].advance_ms(DELAY_MS);
            for from in (0..MEMBERS).filter(|from| *from != at && Some(*from) != away) {
                let inbox = outboxes[from].iter().filter(|(to, _)| to.is_none_or(|to| to == Peer(at as u64)));
                inbox.for_each(|(_, message)| self.stages[at].receive(from as u8, message.clone()));
            }
            self.execute(at);
        }
    }

    fn execute(&mut self, at: usize) {
        for (position, _) in std::mem::take(&mut self.stages[at].appended) {
            if self.ends && self.executed[at] > 0 {
                break;
            }
            if self.ends {
                self.stages[at].step(Input::Done(Outcome::Ended { position }));
            }
            self.executed[at] = position.slot.0;
            self.stages[at].execute(position.slot.0);
        }
    }

    /// Restarts all members with their journals and blocks, and without certificates.
    fn cut_power(&mut self) {
        for (stage, executed) in self.stages.iter_mut().zip(self.executed) {
            (stage.sent, stage.appended, stage.events) = Default::default();
            stage.restart(History {
                executed: Slot(executed),
                block_hash: hash(executed),
                certificate: None,
                uncertified: (1..=executed).map(hash).collect(),
                has_ended: self.ends && executed > 0,
            });
        }
    }

    fn has_certificate(&self, at: usize) -> bool {
        self.stages[at].events.iter().any(|event| matches!(event, Event::Certified(_)))
    }
}

/// Simulates a power failure `moment` message delays after the first member has executed a block. All members
/// restart, except the one whose index is `distance` above the proposer's.
///
/// Returns whether the block becomes final within ten seconds, or `None` if none of the restarted members had
/// the block.
fn becomes_final<P: CommitteeProtocol>(ends: bool, moment: u64, distance: usize) -> Option<bool> {
    let mut members = Members::<P>::new(ends);
    let proposer = members.propose();
    let absent = (proposer + 1) % MEMBERS;
    let dead = (proposer + distance) % MEMBERS;
    let is_executed = (0..2_000 / DELAY_MS).any(|_| {
        members.exchange_messages(Some(absent));
        members.executed != [0; MEMBERS]
    });
    assert!(is_executed, "{}: three of four members decide", P::NAME);
    (0..moment).for_each(|_| members.exchange_messages(Some(absent)));
    let living = || (0..MEMBERS).filter(|at| *at != dead);
    living().find(|at| members.executed[*at] > 0)?;
    members.cut_power();
    Some((0..10_000 / DELAY_MS).any(|_| {
        members.exchange_messages(Some(dead));
        living().all(|at| members.has_certificate(at))
    }))
}

/// Returns the test cases in which the block never becomes final.
fn cases_without_finality<P: CommitteeProtocol>(ends: bool) -> Vec<String> {
    let cases = (0..=2).flat_map(|moment| [0, 2, 3].map(|distance| (moment, distance)));
    let tried = cases.filter_map(|case| Some((case, becomes_final::<P>(ends, case.0, case.1)?)));
    let tried: Vec<_> = tried.collect();
    assert!(tried.len() >= 3, "{}: too few cuts come after the block: {tried:?}", P::NAME);
    let stuck = tried.into_iter().filter(|(_, is_final)| !is_final);
    stuck
        .map(|((moment, dead), _)| format!("{}: cut after {moment} delays, proposer + {dead} dead", P::NAME))
        .collect()
}

#[test]
fn a6_the_last_block_becomes_final_on_an_idle_chain_and_at_the_end_of_an_epoch() {
    let all = [
        cases_without_finality::<Pbft>,
        cases_without_finality::<Bpcon>,
        cases_without_finality::<Paxos>,
        cases_without_finality::<Zab>,
        cases_without_finality::<FastPaxos>,
        cases_without_finality::<EPaxos>,
    ];
    for ends in [false, true] {
        let stuck: Vec<String> = all.iter().flat_map(|stuck| stuck(ends)).collect();
        assert_eq!(stuck, Vec::<String>::new(), "the block ends the epoch: {ends}");
    }
}

#[test]
fn pbft_24_the_last_block_never_becomes_final_under_the_mutant_without_a_certificate_timer() {
    for ends in [false, true] {
        assert_eq!(mutant::with("pbft-24-content", || becomes_final::<Pbft>(ends, 1, 0)), Some(false));
        assert_eq!(mutant::with("pbft-24-content", || becomes_final::<Bpcon>(ends, 1, 0)), Some(false));
    }
}

/// Returns members that have certified one block, and have then compacted their journals.
fn members_with_compacted_journals<P>() -> Members<P>
where
    P: CommitteeProtocol + Rules<Record = <P as Protocol>::Record> + Clone,
{
    let mut members = Members::<P>::new(false);
    members.propose();
    (0..2_000 / DELAY_MS).for_each(|_| members.exchange_messages(None));
    assert!((0..MEMBERS).all(|at| members.has_certificate(at)));
    for stage in &mut members.stages {
        stage.records = stage.replica.protocol().clone().compacted_records();
    }
    members
}

fn is_final_after_power_cut<P: CommitteeProtocol>(mut members: Members<P>) -> bool {
    members.cut_power();
    (0..10_000 / DELAY_MS).any(|_| {
        members.exchange_messages(None);
        (0..MEMBERS).all(|at| members.has_certificate(at))
    })
}

#[test]
fn gen_22_a_block_is_final_again_if_only_the_vote_journals_keep_its_certificate() {
    let results = || {
        [
            is_final_after_power_cut(members_with_compacted_journals::<Pbft>()),
            is_final_after_power_cut(members_with_compacted_journals::<Bpcon>()),
            is_final_after_power_cut(members_with_compacted_journals::<Paxos>()),
            is_final_after_power_cut(members_with_compacted_journals::<Zab>()),
            is_final_after_power_cut(members_with_compacted_journals::<FastPaxos>()),
            is_final_after_power_cut(members_with_compacted_journals::<EPaxos>()),
        ]
    };
    assert_eq!(results(), [true; 6]);
    assert_eq!(mutant::with("gen-22-restored-silently", results), [false; 6]);
}

#[test]
fn gen_22_a_journalled_certificate_of_another_block_makes_nothing_final() {
    let mut members = members_with_compacted_journals::<Pbft>();
    members.stages[0].events.clear();
    members.stages[0].restart(History {
        executed: Slot(1),
        block_hash: hash(9),
        uncertified: vec![hash(9)],
        ..History::default()
    });
    assert_matches!(members.stages[0].events[..], [Event::Diverged { .. }, ..]);
    assert!(!members.has_certificate(0));
}

/// Restarts a member that has `executed` blocks, and only `certificate` in its journal. Returns whether the
/// member reports a certificate.
fn is_reported_after_restart(stage: &mut Stage<Pbft>, certificate: Certificate, executed: u64) -> bool {
    stage.records = vec![pbft::Record::Stable(certificate)];
    stage.events.clear();
    stage.restart(History {
        executed: Slot(executed),
        block_hash: hash(executed),
        uncertified: (1..=executed).map(hash).collect(),
        ..History::default()
    });
    stage.events.iter().any(|event| matches!(event, Event::Certified(_)))
}

#[test]
fn gen_22_a_journalled_certificate_is_reported_only_if_its_signatures_are_valid() {
    let mut stage = Stage::<Pbft>::with_members(MEMBERS as u8, 0, Limits::default());
    let valid = stage.certificate(3);
    let invalid = Certificate { signatures: stage.certificate(4).signatures, ..valid.clone() };
    assert!(is_reported_after_restart(&mut stage, valid, 1));
    assert!(!is_reported_after_restart(&mut stage, invalid, 1));
}

#[test]
fn gen_22_a_journalled_certificate_of_a_block_that_is_too_old_to_compare_makes_nothing_final() {
    let mut stage = Stage::<Pbft>::with_members(MEMBERS as u8, 0, Limits::default());
    let certificate = stage.certificate(1);
    assert!(!is_reported_after_restart(&mut stage, certificate, 2 * Limits::default().window + 1));
}
