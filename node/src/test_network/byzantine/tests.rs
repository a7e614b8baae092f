//! Tests committees of four members, some of them Byzantine, in virtual time. A Byzantine member leads the
//! first view.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use synod_consensus_core::agreement::Agreement;
use synod_consensus_core::agreement::{Config, proves};
use synod_consensus_core::committee::{
    Committee, Event, History, InvalidPayload, Job, Outcome, Payload, Signer, Validity,
};
use synod_consensus_core::{
    Durable, Effect, FrameNumber, Input, Journal, Peer, Protocol as _, Replica, Time,
};
use synod_types::hash::sha256;
use synod_types::{B256, BlockHash, Epoch, Height, Position, SecretKey, Slot, UnixMillis};

use super::*;
use crate::driver::committee::fixture::{Four, genesis};
use crate::driver::committee::seat::commands::{begin_seat, prepare_rejoin};
use crate::driver::committee::seat::keys::OwnKeys;
use crate::driver::committee::seat::quarantine::{has_lied, is_lying, void_votes};
use crate::driver::committee::seat::{OpenedSeat, OwnSeat};

/// How many blocks each honest member must have.
const GOAL: usize = 25;
/// A message's way takes a millisecond.
const HOP_MS: u64 = 1;
/// A run that takes longer is stuck.
const TIMEOUT: Time = Time(60_000_000);

#[derive(Debug)]
struct Any;

impl Validity for Any {
    fn check(&self, _: &Payload) -> Result<(), InvalidPayload> {
        Ok(())
    }
}

struct Log(FrameNumber);

impl Journal for Log {
    fn durable_through(&self) -> FrameNumber {
        self.0
    }
}

struct Member {
    config: Config,
    replica: Replica<Agreement>,
    log: Log,
    /// The digests of its blocks.
    blocks: Vec<Option<B256>>,
    proposals: u64,
    /// Changes its messages, if it lies.
    liar: Option<ByzantineSender>,
}

impl Member {
    fn new(committee: &Committee, key: SecretKey, attack: Option<Attack>) -> Self {
        let signer = Signer::new(committee, key);
        let config = Config::new(committee.clone(), signer, Arc::new(Any), &genesis().limits).unwrap();
        let log = Log(FrameNumber(0));
        let history = History::default();
        let proof = Durable::proven_by(&log);
        let replica =
            Replica::recover(config.clone(), Vec::new(), history, &proof, 1, Time(0), UnixMillis(0));
        let blocks = Vec::new();
        let liar = attack.map(ByzantineSender::new);
        Self { config, replica, log, blocks, proposals: 0, liar }
    }

    fn tip(&self) -> (Position, BlockHash) {
        let digests = self.blocks.iter().map(|digest| digest.unwrap_or_default());
        let chained = digests.fold(B256::ZERO, |parent, digest| sha256(&[&parent.0, &digest.0]));
        (Position { epoch: Epoch(0), slot: Slot(self.blocks.len() as u64) }, BlockHash(chained))
    }
}

struct Stage {
    members: Vec<Member>,
    now: Time,
    /// Messages by their time of arrival and their number: the sender and the receiver.
    mail: BTreeMap<(Time, u64), (usize, usize, Message)>,
    sent: u64,
    /// What evidence proves against which member.
    proven: BTreeSet<(u8, String)>,
    /// The members that honest ones blamed.
    blamed: BTreeSet<Peer>,
    /// The highest view of an honest member.
    view: u64,
}

impl Stage {
    /// The first members lie in these ways.
    fn new(ordering: &str, attacks: &[Attack]) -> Self {
        let mut record = Four::new(1).committee.record().clone();
        record.ordering = ordering.to_owned();
        let committee = Committee::new(B256::repeat_byte(1), record).unwrap();
        let keys = (1..=4).map(|seed| SecretKey::from_seed(&[seed; 32]));
        let attacks = attacks.iter().copied().map(Some).chain(std::iter::repeat(None));
        let mut stage = Self {
            members: keys.zip(attacks).map(|(key, attack)| Member::new(&committee, key, attack)).collect(),
            now: Time(0),
            mail: BTreeMap::new(),
            sent: 0,
            proven: BTreeSet::new(),
            blamed: BTreeSet::new(),
            view: 0,
        };
        for member in 0..4 {
            for other in (0..4).filter(|other| *other != member) {
                stage.step(member, Input::Connected(Peer(other as u64)));
            }
            let demand = stage.demand();
            stage.step(member, demand);
        }
        stage
    }

    /// Runs with one liar until all honest members have enough blocks, and checks that these are the same.
    fn run(ordering: &str, attack: Attack) -> Self {
        let mut stage = Self::new(ordering, &[attack]);
        while stage.members[1..].iter().any(|member| member.blocks.len() < GOAL) {
            let heights: Vec<usize> = stage.members.iter().map(|member| member.blocks.len()).collect();
            assert!(stage.now < TIMEOUT, "{ordering}, {attack}: stuck at {heights:?} in view {}", stage.view);
            stage.advance();
        }
        let chains: BTreeSet<_> = stage.members[1..].iter().map(|member| &member.blocks[..GOAL]).collect();
        assert_eq!(chains.len(), 1, "{ordering}, {attack}: the honest members have different blocks");
        let accused = stage.proven.iter().map(|(member, _)| Peer((*member).into()));
        assert!(accused.chain(stage.blamed.iter().copied()).all(|peer| peer == Peer(0)));
        stage
    }

    /// Something always waits, and the oldest payment since now.
    fn demand(&self) -> Input<Agreement> {
        Input::Demand { oldest_since: Some(self.now), turn_since: Some(self.now), bytes: 1_000 }
    }

    fn advance(&mut self) {
        let wakes = self.members.iter().zip(0..);
        let wake = wakes.filter_map(|(member, index)| Some((member.replica.wake_at()?, index))).min();
        let arrival = self.mail.keys().next().map(|(at, _)| *at);
        match (wake, arrival) {
            (Some((at, member)), arrival) if arrival.is_none_or(|arrival| at < arrival) => {
                self.now = self.now.max(at);
                self.step(member, Input::Wake);
            }
            _ => {
                let ((at, _), (from, to, message)) = self.mail.pop_first().unwrap();
                self.now = self.now.max(at);
                self.deliver(from, to, message);
            }
        }
    }

    fn deliver(&mut self, from: usize, to: usize, message: Message) {
        let from = Peer(from as u64);
        if !Agreement::awaits(&self.members[to].config, &message) {
            return;
        }
        match Agreement::check(&self.members[to].config, from, message) {
            Ok(message) => self.step(to, Input::Message { from, message }),
            Err(_) => drop(self.blamed.insert(from)),
        }
    }

    fn step(&mut self, member: usize, input: Input<Agreement>) {
        let mut inputs = VecDeque::from([input]);
        while let Some(input) = inputs.pop_front() {
            let now = self.now;
            let wall = UnixMillis(1_000_000 + self.now.0 / 1_000);
            let Member { replica, log, .. } = &mut self.members[member];
            replica.step(input, now, wall);
            while let Some(frame) = replica.take_frame() {
                log.0 = frame.number;
                replica.durable(&Durable::proven_by(log));
            }
            while let Some(effect) = self.members[member].replica.next_effect() {
                inputs.extend(self.carry_out(member, effect));
            }
        }
    }

    /// Asks a member what it does as a liar; `None` if it is honest.
    fn with_liar<T>(
        &mut self,
        member: usize,
        ask: impl FnOnce(&mut ByzantineSender, &Forger<'_>) -> T,
    ) -> Option<T> {
        let Member { config, liar, .. } = &mut self.members[member];
        let forger = Forger { committee: config.committee(), signer: config.signer().unwrap() };
        liar.as_mut().map(|liar| ask(liar, &forger))
    }

    /// Carries out an effect, and returns the answers to it.
    fn carry_out(&mut self, member: usize, effect: Effect<Agreement>) -> Vec<Input<Agreement>> {
        let is_honest = self.members[member].liar.is_none();
        match effect {
            Effect::Send { to, message } => self.send(member, to.0 as usize, &message),
            Effect::Broadcast(message) => {
                (0..4).filter(|to| *to != member).for_each(|to| self.send(member, to, &message));
            }
            Effect::Append { digest, .. } => {
                self.members[member].blocks.push(digest);
                let (position, block_hash) = self.members[member].tip();
                return vec![Input::Executed { position, block_hash }, self.demand()];
            }
            Effect::Start(Job::Assemble { .. }) => {
                self.members[member].proposals += 1;
                let proposal =
                    [1_000_000 + self.now.0 / 1_000, member as u64, self.members[member].proposals];
                let bytes: Vec<u8> = proposal.into_iter().flat_map(u64::to_be_bytes).collect();
                return vec![Input::Done(Outcome::Assembled(Payload::new(bytes.into()).ok()))];
            }
            Effect::Start(Job::Fetch { certificate }) => {
                let goal = certificate.slot().0 as usize;
                let source = self.members[1..].iter().find(|source| source.blocks.len() >= goal);
                let fetched = source.map(|source| source.blocks[..goal].to_vec());
                self.members[member].blocks = fetched.unwrap_or_else(|| self.members[member].blocks.clone());
                let (position, block_hash) = self.members[member].tip();
                return vec![Input::Done(Outcome::Installed { position, block_hash })];
            }
            Effect::Accuse { peer, .. } if is_honest => drop(self.blamed.insert(peer)),
            Effect::Tell(Event::Caught(evidence)) if is_honest => {
                let proof = proves(&evidence, self.members[member].config.committee()).unwrap();
                self.proven.insert((evidence.member.0, proof));
            }
            Effect::Tell(Event::LeaderChanged { view, .. }) if is_honest => self.view = self.view.max(view),
            Effect::Tell(Event::LeaderChanged { view, .. }) => {
                self.with_liar(member, |liar, _| liar.view = view);
            }
            _ => {}
        }
        Vec::new()
    }

    fn send(&mut self, from: usize, to: usize, message: &Message) {
        let receiver = MemberIndex(to as u8);
        let now_ms = self.now.0 / 1_000;
        let falsified =
            self.with_liar(from, |liar, forger| liar.outgoing_messages(forger, receiver, message, now_ms));
        for message in falsified.unwrap_or_else(|| vec![message.clone()]) {
            self.post(from, to, message);
        }
    }

    fn post(&mut self, from: usize, to: usize, message: Message) {
        let delay = self.members[from].liar.as_ref().map_or(Duration::ZERO, |liar| liar.delay(&message));
        let at = self.now.plus_ms(HOP_MS).plus_us(delay.as_micros() as u64);
        self.sent += 1;
        self.mail.insert((at, self.sent), (from, to, message));
    }
}

#[test]
fn pbft_survives_every_attack_and_records_evidence_of_provable_ones() {
    // Whether it is proven, whether its messages are refused, and whether it is replaced as the leader.
    let expected = [
        (Attack::Equivocate, true, true, false),
        (Attack::Silent, false, false, true),
        (Attack::Selective, false, false, false),
        (Attack::Withhold, false, false, true),
        (Attack::Forge, false, true, true),
        (Attack::Replay, false, false, false),
        (Attack::Slow, false, false, false),
        (Attack::ViewChanges, true, true, false),
    ];
    for (attack, is_proven, is_blamed, is_replaced) in expected {
        let stage = Stage::run("pbft", attack);
        let found = (!stage.proven.is_empty(), !stage.blamed.is_empty(), stage.view > 0);
        assert_eq!(found, (is_proven, is_blamed, is_replaced), "{attack}: {:?}", stage.proven);
    }
}

#[test]
fn bpcon_survives_every_attack_and_records_evidence_of_equivocation() {
    for attack in Attack::ALL {
        let stage = Stage::run("bpcon", attack);
        assert!(attack != Attack::Equivocate || !stage.proven.is_empty(), "two proposals are proof");
    }
}

#[test]
fn a_slow_leader_delays_every_block_until_shortly_before_the_timeout() {
    let stage = Stage::run("pbft", Attack::Slow);
    assert!(stage.now.0 / 1_000 >= GOAL as u64 * 300, "{} blocks were ready at {}", GOAL, stage.now);
}

#[test]
fn sync_responses_are_falsified_only_by_the_lying_sync_attack() {
    let served = |attack, data: &Bytes| ByzantineMember { attack }.falsify_sync_data(data.clone());
    let data = Bytes::from(vec![7_u8; 9]);
    assert_eq!(served(Attack::Silent, &data), data);
    assert_ne!(served(Attack::LyingSync, &data), data);
    assert_eq!(served(Attack::LyingSync, &Bytes::new()), Bytes::new());
}

#[test]
fn a_censor_leaves_out_one_sender() {
    use synod_ledger::testing::{genesis, key, transfer};
    let rules = synod_ledger::execution::Rules::from(&genesis());
    let pay = |from: u64, nonce| transfer(&rules, &key(from), nonce, key(9).public(), 1);
    let mut censor = super::FalseSelection::Censor(None);
    let mut selected = vec![pay(1, 0), pay(2, 0), pay(1, 1)];
    censor.apply(&mut selected);
    assert_eq!(selected, [pay(2, 0)]);
    let mut selected = vec![pay(2, 1), pay(1, 0)];
    censor.apply(&mut selected);
    assert_eq!(selected, [pay(2, 1)], "it is the same sender every time");
}

/// Whether an ordinary start, or one that lies, may vote with the memory that it finds.
fn may_vote(folder: &std::path::Path, incarnation: u32) -> bool {
    start(folder, incarnation).signer.is_some()
}

fn start(folder: &std::path::Path, incarnation: u32) -> OpenedSeat {
    let mut record = Four::new(1).committee.record().clone();
    record.epoch.0 = incarnation.into();
    record.members[1].incarnation = incarnation;
    let committee = Committee::new(B256::repeat_byte(1), record).unwrap();
    OwnSeat::new(folder.to_owned(), false, OwnKeys::of(SecretKey::from_seed(&[2; 32])))
        .enter_epoch(&committee, Height(0))
        .unwrap()
}

#[test]
fn gen_3_a_member_that_ran_an_attack_votes_only_after_a_rejoin() {
    let folder = tempfile::tempdir().unwrap();
    let node = folder.path();
    let first = Four::new(1).committee.record().clone();
    crate::identity::write_plain(&node.join(crate::identity::VALIDATOR_KEY_FILE), &[2; 32]).unwrap();
    begin_seat(node, &first.members[1].key).unwrap();
    assert!(may_vote(node, 0) && !has_lied(node) && !is_lying(node));
    let lies = void_votes(node).unwrap();
    assert!(may_vote(&lies, 0), "it lies with its own vote");
    assert!(has_lied(node) && !may_vote(node, 0));
    assert_eq!(void_votes(node).unwrap(), lies);
    assert!(may_vote(&lies, 0), "another attack goes on with the same memory");

    let running = start(&lies, 0);
    assert!(is_lying(node));
    drop(running);
    assert!(!is_lying(node));

    prepare_rejoin(node, &first.members[1], first.epoch, B256::repeat_byte(1)).unwrap();
    assert!(may_vote(node, 1) && !may_vote(&lies, 1), "the committee has readmitted it");
    void_votes(node).unwrap();
    assert!(may_vote(&lies, 1) && !may_vote(node, 1));
}

#[test]
fn under_paxos_an_equivocating_leader_sends_different_valid_proposals() {
    let mut record = Four::new(1).committee.record().clone();
    record.ordering = "paxos".to_owned();
    record.model = synod_consensus_core::committee::FaultModel::Crash;
    let committee = Committee::new(B256::repeat_byte(1), record).unwrap();
    let key = |seed: u8| SecretKey::from_seed(&[seed; 32]);
    let signer = Signer::new(&committee, key(1)).unwrap();
    let forger = Forger { committee: &committee, signer: &signer };
    let body = Payload::new(vec![1; 30].into()).unwrap();
    let ballot = synod_consensus_core::paxos::Ballot { round: 1, member: MemberIndex(0) };
    let vote =
        synod_consensus_core::paxos::messages::Vote { ballot, slot: Slot(1), digest: Some(body.digest()) };
    let message = Message::Paxos(synod_consensus_core::paxos::Message::Accept { vote, body: Some(body) });
    let mut liar = ByzantineSender::new(Attack::Equivocate);
    let mut sent_to = |to| liar.outgoing_messages(&forger, MemberIndex(to), &message, 0);
    let [one, other] = [sent_to(1), sent_to(2)];
    assert_eq!((one.len(), other.len()), (1, 1));
    assert_ne!(one, other);
    let receiver = Member::new(&committee, key(2), None);
    for proposal in [one, other].into_iter().flatten() {
        assert!(Agreement::check(&receiver.config, Peer(0), proposal).is_ok());
    }
}
