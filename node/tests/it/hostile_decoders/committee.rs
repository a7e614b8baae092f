//! Fuzzes the decoders of committee messages and vote journals. A value that decodes is then passed through
//! the signature and limit checks that guard the consensus state machine, as if another member had sent it.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::Serialize;
use serde::de::DeserializeOwned;
use synod_consensus_core::bpcon::{self, Bpcon};
use synod_consensus_core::committee::{
    Attestation, Attested, Certificate, Committee, EpochRecord, FaultModel, InvalidPayload, Member,
    MemberIndex, Payload, Signatures, Signer, Validity,
};
use synod_consensus_core::epaxos::messages::{Command, Cut, Id, Kind, State as Instance, Value};
use synod_consensus_core::epaxos::{self, EPaxos, Vertex};
use synod_consensus_core::fast_paxos::{self, FastPaxos, Round};
use synod_consensus_core::paxos::{self, Ballot, Paxos};
use synod_consensus_core::pbft::messages::{CarriedOver, Choice, Phase, Prepared, ViewChange, Vote};
use synod_consensus_core::pbft::{self, Pbft, View};
use synod_consensus_core::zab::messages::{Basis, Entry, State};
use synod_consensus_core::zab::{self, Point, Zab, ZabEpoch, Zxid};
use synod_consensus_core::{Peer, Protocol};
use synod_hostile::Decoder;
use synod_types::codec::{decode, encode};
use synod_types::{B256, BlockHash, Epoch, Height, Position, SecretKey, Slot};

#[derive(Debug)]
struct AnyBytes;

impl Validity for AnyBytes {
    fn check(&self, _: &Payload) -> Result<(), InvalidPayload> {
        Ok(())
    }
}

fn record(ordering: &str, model: FaultModel) -> (EpochRecord, Vec<SecretKey>) {
    let keys: Vec<_> = (1..=4).map(|index| SecretKey::from_seed(&[index; 32])).collect();
    let member = |(key, index): (&SecretKey, u8)| Member::new(index.to_string(), key.public());
    let members = keys.iter().zip(0u8..).map(member).collect();
    let ordering = ordering.to_owned();
    (EpochRecord { epoch: Epoch(0), ordering, model, base: Height(0), members }, keys)
}

fn committee(ordering: &str, model: FaultModel) -> (Committee, Vec<Signer>) {
    let (record, keys) = record(ordering, model);
    let committee = Committee::new(B256::ZERO, record).unwrap();
    let signers = keys.into_iter().map(|key| Signer::new(&committee, key).unwrap()).collect();
    (committee, signers)
}

fn payload() -> Payload {
    Payload::new([&1_000_u64.to_be_bytes()[..], b"some transactions"].concat().into()).unwrap()
}

fn statement() -> Attested {
    Attested {
        position: Position { epoch: Epoch(0), slot: Slot(3) },
        height: Height(3),
        block_hash: BlockHash(B256::repeat_byte(5)),
    }
}

fn certificate(committee: &Committee, signers: &[Signer]) -> Certificate {
    let signed: BTreeMap<_, _> = signers
        .iter()
        .map(|signer| (signer.index(), Attestation::new(committee, signer, statement()).signature))
        .collect();
    Certificate { statement: statement(), signatures: Signatures::new(&signed) }
}

/// Messages of one ordering: what decodes must be judged without harm, whoever sent it.
fn message_decoder<P>(name: &'static str, samples: &[P::Message], config: P::Config) -> Decoder
where
    P: Protocol,
    P::Message: Serialize + DeserializeOwned + Clone,
    P::Config: 'static,
{
    const LIMIT: usize = 8 << 20;
    Decoder::bytes(name, samples.iter().map(encode).collect(), move |bytes| {
        let message = decode::<P::Message, LIMIT>(bytes).ok()?;
        for peer in [Peer(1), Peer(u64::MAX)] {
            let _ = P::check(&config, peer, message.clone()).map_err(|fault| fault.to_string());
        }
        Some(encode(&message))
    })
}

fn of_pbft() -> Vec<Decoder> {
    let (committee, signers) = committee("pbft", FaultModel::Byzantine);
    let certificate = certificate(&committee, &signers);
    let choice = Choice { view: View(0), slot: Slot(1), digest: Some(payload().digest()) };
    let vote = |member: usize, phase| Vote::new(&committee, &signers[member], phase, choice);
    let prepares = [1, 2].map(|member| (MemberIndex(member as u8), vote(member, Phase::Prepare).signature));
    let prepares = Signatures::new(&prepares.into());
    let prepared = Prepared { pre_prepare: vote(0, Phase::PrePrepare), prepares };
    let content = CarriedOver { view: View(1), stable: None, prepared: vec![prepared] };
    let change = ViewChange::new(&committee, &signers[1], content);
    let samples = [
        pbft::Message::PrePrepare { vote: vote(0, Phase::PrePrepare), body: Some(payload()) },
        pbft::Message::Commit(vote(1, Phase::Commit)),
        pbft::Message::ViewChange(change.clone()),
        pbft::Message::Certified(certificate.clone()),
        pbft::Message::Attestation(Attestation::new(&committee, &signers[1], statement())),
    ];
    let config = pbft::Config {
        committee: committee.clone(),
        signer: Some(signers[0].clone()),
        validity: Arc::new(AnyBytes),
        limits: pbft::Limits::default(),
        horizon: Arc::default(),
    };
    let genuine = certificate.clone();
    vec![
        message_decoder::<Pbft>("message of PBFT", &samples, config),
        super::canonical::<pbft::Record, { 8 << 20 }>("journal of PBFT", &[pbft::Record::ViewChange(change)]),
        Decoder::bytes("certificate", vec![encode(&certificate)], move |bytes| {
            let read = decode::<Certificate, { 64 << 10 }>(bytes).ok()?;
            assert!(read.verify(&committee).is_err() || read.statement == genuine.statement, "{read:?}");
            Some(encode(&read))
        }),
    ]
}

fn of_paxos() -> Vec<Decoder> {
    let (committee, signers) = committee("paxos", FaultModel::Crash);
    let ballot = Ballot { round: 3, member: MemberIndex(1) };
    let vote = paxos::messages::Vote { ballot, slot: Slot(1), digest: Some(payload().digest()) };
    let promise = paxos::messages::Promise {
        ballot,
        from: Slot(1),
        part: 0,
        parts: 1,
        trimmed: Some(certificate(&committee, &signers)),
        accepted: vec![vote; 3],
    };
    let samples = [
        paxos::Message::Prepare { ballot, from: Slot(1) },
        paxos::Message::Promise(promise),
        paxos::Message::Accept { vote, body: Some(payload()) },
        paxos::Message::Accepted(vote),
        paxos::Message::Commit { ballot, through: Slot(9) },
    ];
    let config = paxos::Config {
        committee,
        signer: Some(signers[0].clone()),
        validity: Arc::new(AnyBytes),
        limits: paxos::Limits::default(),
        horizon: Arc::default(),
    };
    let records = [paxos::Record::Promised(ballot), paxos::Record::Accepted(vote)];
    vec![
        message_decoder::<Paxos>("message of Multi-Paxos", &samples, config),
        super::canonical::<paxos::Record, { 8 << 20 }>("journal of Multi-Paxos", &records),
    ]
}

fn of_zab() -> Vec<Decoder> {
    let (committee, signers) = committee("zab", FaultModel::Crash);
    let epoch = ZabEpoch(2);
    let certificate = certificate(&committee, &signers);
    let entry = |slot: u32| Entry {
        slot: Slot(slot.into()),
        zxid: Zxid { epoch, counter: slot },
        digest: payload().digest(),
    };
    let point = Point { slot: Slot(3), zxid: entry(3).zxid };
    let basis = Basis::Snap { point, certificate: certificate.clone() };
    let state = State { current: epoch, last: point };
    let samples = [
        zab::Message::Vote(zab::messages::Vote {
            accepted: epoch,
            state: Some(state),
            supports: None,
            hears: 2,
        }),
        zab::Message::AckEpoch { epoch, counts: true, state },
        zab::Message::NewLeader { epoch, basis, entries: vec![entry(4), entry(5)] },
        zab::Message::Propose { entry: entry(6), body: Some(payload()) },
        zab::Message::Ping { epoch, through: Some(Slot(6)) },
    ];
    let config = zab::Config {
        committee,
        signer: Some(signers[0].clone()),
        validity: Arc::new(AnyBytes),
        limits: zab::Limits::default(),
        horizon: Arc::default(),
    };
    let records = [
        zab::Record::Base { point, certificate },
        zab::Record::Body { slot: Slot(4), payload: payload() },
        zab::Record::Logged(entry(4)),
        zab::Record::Current(epoch),
    ];
    vec![
        message_decoder::<Zab>("message of Zab", &samples, config),
        super::canonical::<zab::Record, { 8 << 20 }>("journal of Zab", &records),
    ]
}

fn of_fast_paxos() -> Vec<Decoder> {
    let (committee, signers) = committee("fast-paxos", FaultModel::Crash);
    let ballot = Ballot { round: 3, member: MemberIndex(1) };
    let digest = Some(payload().digest());
    let vote = |round| fast_paxos::messages::Vote { round, slot: Slot(1), digest };
    let promise = fast_paxos::messages::Promise {
        ballot,
        from: Slot(1),
        part: 0,
        parts: 1,
        trimmed: Some(certificate(&committee, &signers)),
        accepted: vec![vote(Round::fast(ballot)); 3],
    };
    let samples = [
        fast_paxos::Message::Promise(promise),
        fast_paxos::Message::Any { ballot, from: Slot(1) },
        fast_paxos::Message::AnyUncoordinated { ballot, from: Slot(1) },
        fast_paxos::Message::Propose { slot: Slot(1), body: Some(payload()) },
        fast_paxos::Message::Accept { vote: vote(Round::classic(ballot)), body: Some(payload()) },
        fast_paxos::Message::Voted(vote(Round::fast(ballot))),
    ];
    let config = fast_paxos::Config {
        committee,
        signer: Some(signers[0].clone()),
        validity: Arc::new(AnyBytes),
        limits: fast_paxos::Limits::default(),
        horizon: Arc::default(),
    };
    let records =
        [fast_paxos::Record::Promised(ballot), fast_paxos::Record::Voted(vote(Round::fast(ballot)))];
    vec![
        message_decoder::<FastPaxos>("message of Fast Paxos", &samples, config),
        super::canonical::<fast_paxos::Record, { 8 << 20 }>("journal of Fast Paxos", &records),
    ]
}

fn of_epaxos() -> Vec<Decoder> {
    let (committee, signers) = committee("epaxos", FaultModel::Crash);
    let ballot = Ballot { round: 3, member: MemberIndex(1) };
    let id = |kind| Id { kind, at: Vertex { number: 1, member: MemberIndex(1) } };
    let none = Value::nop(committee.len()).deps;
    let value = Value { command: Command::Payload(payload().digest()), deps: none.clone() };
    let seal = Value { command: Command::Seal(none.clone()), deps: none.clone() };
    let state = Instance { promised: ballot, value: Some(value.clone()), ..Instance::default() };
    let cut = Cut {
        first: Slot(1),
        payloads: vec![payload().digest(); 3],
        covered: none.clone(),
        seals: none.clone(),
    };
    let samples = [
        epaxos::Message::PreAccept { id: id(Kind::Payload), initial: value.clone(), body: Some(payload()) },
        epaxos::Message::PreAccepted { id: id(Kind::Payload), deps: none },
        epaxos::Message::Accept { id: id(Kind::Seal), ballot, value: seal },
        epaxos::Message::Commit { id: id(Kind::Payload), value },
        epaxos::Message::Report { id: id(Kind::Payload), ballot, state: state.clone() },
        epaxos::Message::Ask(vec![id(Kind::Payload), id(Kind::Seal)]),
        epaxos::Message::Cut(cut.clone()),
        epaxos::Message::Certified(certificate(&committee, &signers)),
    ];
    let config = epaxos::Config {
        committee,
        signer: Some(signers[0].clone()),
        validity: Arc::new(AnyBytes),
        limits: epaxos::Limits::default(),
        horizon: Arc::default(),
    };
    let records = [
        epaxos::Record::Body { slot: Slot(4), payload: payload() },
        epaxos::Record::Instance { id: id(Kind::Payload), state },
        epaxos::Record::Cut(cut),
    ];
    vec![
        message_decoder::<EPaxos>("message of EPaxos", &samples, config),
        super::canonical::<epaxos::Record, { 8 << 20 }>("journal of EPaxos", &records),
    ]
}

fn of_bpcon() -> Vec<Decoder> {
    use synod_consensus_core::bpcon::messages::{
        CarriedOver, Decision, NewBallot, Phase, Promise, Proof, Vote,
    };

    let (committee, signers) = committee("bpcon", FaultModel::Byzantine);
    let choice = Choice { view: View(0), slot: Slot(1), digest: Some(payload().digest()) };
    let vote = |member: usize, phase| Vote::new(&committee, &signers[member], phase, choice);
    let signed = |phase| {
        let vote = |member: usize| (MemberIndex(member as u8), vote(member, phase).signature);
        Signatures::new(&[0, 1, 2].map(vote).into())
    };
    let pre_prepare = vote(0, Phase::PrePrepare);
    let proof = Proof { pre_prepare, echoes: signed(Phase::Echo) };
    let promise = |member: usize| {
        let accepted = vec![proof.clone()];
        let content = CarriedOver { view: View(1), stable: None, accepted, echoed: Vec::new() };
        Promise::new(&committee, &signers[member], content)
    };
    let again = Choice { view: View(1), ..choice };
    let again = Vote::new(&committee, &signers[1], Phase::PrePrepare, again);
    let promises = [0, 1, 2].map(promise).to_vec();
    let begun = NewBallot::new(&committee, &signers[1], View(1), promises, vec![again]);
    let commits = signed(Phase::Accept);
    let samples = [
        bpcon::Message::PrePrepare { vote: pre_prepare, body: Some(payload()) },
        bpcon::Message::Prepare(proof.clone()),
        bpcon::Message::Committed(Decision { choice, commits }),
        bpcon::Message::Promise(promise(1)),
        bpcon::Message::NewBallot(begun.clone()),
    ];
    let config = bpcon::Config {
        committee: committee.clone(),
        signer: Some(signers[0].clone()),
        validity: Arc::new(AnyBytes),
        limits: bpcon::Limits::default(),
        horizon: Arc::default(),
    };
    let records = [bpcon::Record::Accepted(proof), bpcon::Record::NewBallot(begun)];
    vec![
        message_decoder::<Bpcon>("message of BPCon", &samples, config),
        super::canonical::<bpcon::Record, { 8 << 20 }>("journal of BPCon", &records),
    ]
}

pub(crate) fn decoders() -> Vec<Decoder> {
    let mut decoders = of_pbft();
    decoders.extend(of_bpcon());
    decoders.extend(of_paxos());
    decoders.extend(of_zab());
    decoders.extend(of_fast_paxos());
    decoders.extend(of_epaxos());
    let record = record("pbft", FaultModel::Byzantine).0;
    decoders.push(super::canonical::<EpochRecord, { 64 << 10 }>("epoch record", &[record]));
    decoders
}
