//! Tests the replica's rules with a minimal protocol, which journals a number and votes for it.
use super::*;
use crate::journal::Journal;
use crate::protocol::{Peer, Verified};
use synod_types::{BlockHash, Position};

#[derive(Debug, Clone, PartialEq, serde::Serialize, serde::Deserialize)]
enum VoterMessage {
    Vote(u64),
    Hint(u64),
}

#[derive(Debug)]
struct Voter {
    voted: Vec<u64>,
}

impl Protocol for Voter {
    const NAME: &'static str = "voter";
    type Config = ();
    type Message = VoterMessage;
    type Record = u64;
    type History = ();
    type Job = ();
    type Outcome = u64;
    type Event = ();
    type Fault = String;

    fn check(_: &(), _: Peer, message: VoterMessage) -> Result<Verified<VoterMessage>, String> {
        Ok(Verified::new(message))
    }

    fn is_promise_free(message: &VoterMessage) -> bool {
        matches!(message, VoterMessage::Hint(_))
    }

    fn recover((): (), voted: Vec<u64>, (): (), _: &mut Context<'_, Self>) -> Self {
        Self { voted }
    }

    /// Even numbers are journalled and voted for; odd ones are only voted for (no record).
    fn step(&mut self, input: Input<Self>, context: &mut Context<'_, Self>) {
        let Input::Done(number) = input else { return };
        if number.is_multiple_of(2) {
            context.persist(number);
            self.voted.push(number);
        }
        context.broadcast(VoterMessage::Hint(number));
        context.broadcast(VoterMessage::Vote(number));
    }

    fn wake_at(&self) -> Option<Time> {
        Some(Time(5))
    }

    fn status(&self) -> Status {
        Status {
            protocol: Self::NAME,
            position: Position::default(),
            block_hash: BlockHash::default(),
            settled: Position::default(),
            best_height: Default::default(),
            waits_for: String::new(),
            facts: Vec::new(),
        }
    }
}

/// A journal in memory whose sync is called by hand.
#[derive(Default)]
struct MemoryJournal {
    written: Vec<Frame<u64>>,
    synced: usize,
}

impl Journal for MemoryJournal {
    fn durable_through(&self) -> FrameNumber {
        self.written[..self.synced].last().map_or(FrameNumber(0), |frame| frame.number)
    }
}

fn start(journal: &MemoryJournal) -> Replica<Voter> {
    let records = journal.written[..journal.synced].iter().flat_map(|frame| frame.records.clone()).collect();
    Replica::recover((), records, (), &Durable::proven_by(journal), 1, Time(0), UnixMillis(0))
}

fn step(replica: &mut Replica<Voter>, number: u64) {
    replica.step(Input::Done(number), Time(0), UnixMillis(0));
}

fn sent(replica: &mut Replica<Voter>) -> Vec<VoterMessage> {
    std::iter::from_fn(|| replica.next_effect())
        .map(|effect| match effect {
            Effect::Broadcast(word) => word,
            other => panic!("unexpected {other:?}"),
        })
        .collect()
}

/// A vote leaves once its frame is durable. A hint does not wait.
fn assert_vote_waits_for_its_frame() {
    let mut journal = MemoryJournal::default();
    let mut replica = start(&journal);
    step(&mut replica, 2);
    assert_eq!(sent(&mut replica), [VoterMessage::Hint(2)], "only what promises nothing leaves at once");
    journal.written.push(replica.take_frame().unwrap());
    replica.durable(&Durable::proven_by(&journal));
    assert_eq!(sent(&mut replica), [], "written is not durable");
    journal.synced = 1;
    replica.durable(&Durable::proven_by(&journal));
    assert_eq!(sent(&mut replica), [VoterMessage::Vote(2)]);
}

#[test]
fn gen_1_a_vote_is_sent_only_after_its_journal_frame_is_durable() {
    assert_vote_waits_for_its_frame();
}

#[test]
fn gen_1_steps_keep_their_order_and_share_the_next_frame() {
    let mut journal = MemoryJournal::default();
    let mut replica = start(&journal);
    step(&mut replica, 2);
    journal.written.push(replica.take_frame().unwrap());
    step(&mut replica, 4);
    step(&mut replica, 5);
    step(&mut replica, 6);
    assert_eq!(replica.take_frame(), None, "one unsynced frame at a time");
    sent(&mut replica);
    journal.synced = 1;
    replica.durable(&Durable::proven_by(&journal));
    assert_eq!(sent(&mut replica), [VoterMessage::Vote(2)]);
    let group = replica.take_frame().unwrap();
    assert_eq!((group.number, group.records.as_slice()), (FrameNumber(2), [4, 6].as_slice()));
    journal.written.push(group);
    journal.synced = 2;
    replica.durable(&Durable::proven_by(&journal));
    assert_eq!(sent(&mut replica), [VoterMessage::Vote(4), VoterMessage::Vote(5), VoterMessage::Vote(6)]);
}

#[test]
fn gen_1_a_step_without_records_waits_only_for_its_predecessors() {
    let journal = MemoryJournal::default();
    let mut replica = start(&journal);
    step(&mut replica, 3);
    assert_eq!(sent(&mut replica), [VoterMessage::Hint(3), VoterMessage::Vote(3)]);
    step(&mut replica, 2);
    step(&mut replica, 5);
    assert_eq!(sent(&mut replica), [VoterMessage::Hint(2), VoterMessage::Hint(5)]);
    assert_eq!(replica.sealed_steps(), 2);
}

/// After a failed write, the replica releases no effects and ignores all inputs.
fn assert_failed_write_stops_replica() {
    let mut journal = MemoryJournal::default();
    let mut replica = start(&journal);
    step(&mut replica, 2);
    journal.written.push(replica.take_frame().unwrap());
    replica.stop("journal: sync failed: EIO".into());
    step(&mut replica, 4);
    journal.synced = 1;
    replica.durable(&Durable::proven_by(&journal));
    assert_eq!(sent(&mut replica), []);
    assert_eq!((replica.wake_at(), replica.take_frame()), (None, None));
    assert!(replica.status().waits_for.contains("EIO"));
}

#[test]
fn gen_4_a_failed_write_stops_the_replica() {
    assert_failed_write_stops_replica();
}

#[test]
fn gen_1_a_restart_resumes_after_the_last_durable_frame() {
    let mut journal = MemoryJournal::default();
    let mut replica = start(&journal);
    step(&mut replica, 2);
    journal.written.push(replica.take_frame().unwrap());
    journal.synced = 1;
    let mut replica = start(&journal);
    assert_eq!(replica.protocol().voted, [2]);
    step(&mut replica, 4);
    assert_eq!(replica.take_frame().unwrap().number, FrameNumber(2));
}

#[test]
#[should_panic(expected = "never got")]
fn a_durability_proof_from_another_journal_panics() {
    let foreign = MemoryJournal {
        written: vec![Frame { number: FrameNumber(9), records: vec![], restates: false }],
        synced: 1,
    };
    start(&MemoryJournal::default()).durable(&Durable::proven_by(&foreign));
}

#[cfg(feature = "mutants")]
#[test]
fn the_send_before_persist_and_fsync_retry_mutants_are_detected() {
    type Scenario = fn();
    let table: [(&str, Scenario); 2] = [
        ("gen-1-send-before-persist", assert_vote_waits_for_its_frame),
        ("gen-4-retry-fsync", assert_failed_write_stops_replica),
    ];
    for (mutant, scenario) in table {
        let survived = std::panic::catch_unwind(|| synod_types::mutant::with(mutant, scenario)).is_ok();
        assert!(!survived, "{mutant} survived");
    }
}
