//! Builds the seed messages of each consensus protocol. The fuzzer finds the simpler variants by itself, so
//! the seeds concentrate on those with signatures or nested lists.

use std::collections::BTreeMap;

use synod_consensus_core::agreement::Message;
use synod_consensus_core::committee::{Attestation, Certificate, MemberIndex, Payload, Signatures};
use synod_consensus_core::paxos::Ballot;
use synod_consensus_core::views::messages::{Choice, Decision, NewView, Phase, View, ViewChange, Vote};
use synod_consensus_core::{bpcon, epaxos, fast_paxos, paxos, pbft, pow, zab};
use synod_types::{Address, Genesis, Height, Slot, U256, UnixMillis, codec};

use crate::chain::{self, Consortium};

/// The member that sends the messages. It leads view 1 and [`BALLOT`].
pub(super) const SENDER: MemberIndex = MemberIndex(1);
const BALLOT: Ballot = Ballot { round: 1, member: SENDER };
const SLOT: Slot = Slot(2);

pub(super) fn pbft(network: &Consortium) -> Vec<Message> {
    use pbft::messages::{CarriedOver, Message as Pbft, Phase, Prepared};

    let committee = &network.committee;
    let prepared = Prepared {
        pre_prepare: vote(network, 0, Phase::PrePrepare, 0),
        prepares: votes(network, &[1, 2], Phase::Prepare),
    };
    let carried = CarriedOver { view: View(1), stable: Some(certificate(network)), prepared: vec![prepared] };
    let change = |member: usize| ViewChange::new(committee, &network.signers[member], carried.clone());
    let proposal = vote(network, 1, Phase::PrePrepare, 1);
    let new_view =
        NewView::new(committee, &network.signers[1], View(1), (0..3).map(change).collect(), vec![proposal]);
    let messages = [
        Pbft::PrePrepare { vote: proposal, body: Some(payload()) },
        Pbft::Prepare(vote(network, 1, Phase::Prepare, 0)),
        Pbft::ViewChange(change(1)),
        Pbft::NewView(new_view),
        Pbft::Decided(Decision { choice: choice(0), commits: votes(network, &[0, 1, 2], Phase::Commit) }),
        Pbft::Attestation(Attestation::new(committee, &network.signers[1], certificate(network).statement)),
        Pbft::Certified(certificate(network)),
    ];
    messages.map(Message::Pbft).into()
}

pub(super) fn bpcon(network: &Consortium) -> Vec<Message> {
    use bpcon::messages::{CarriedOver, Message as Bpcon, Phase, Proof};

    let committee = &network.committee;
    let proof = Proof {
        pre_prepare: vote(network, 0, Phase::PrePrepare, 0),
        echoes: votes(network, &[0, 1, 2], Phase::Echo),
    };
    let stable = Some(certificate(network));
    let carried = CarriedOver { view: View(1), stable, accepted: vec![proof.clone()], echoed: Vec::new() };
    let promise = |member: usize| ViewChange::new(committee, &network.signers[member], carried.clone());
    let proposal = vote(network, 1, Phase::PrePrepare, 1);
    let new_ballot =
        NewView::new(committee, &network.signers[1], View(1), (0..3).map(promise).collect(), vec![proposal]);
    let messages = [
        Bpcon::PrePrepare { vote: proposal, body: Some(payload()) },
        Bpcon::Echo(vote(network, 1, Phase::Echo, 0)),
        Bpcon::Prepare(proof),
        Bpcon::Promise(promise(1)),
        Bpcon::NewBallot(new_ballot),
        Bpcon::Committed(Decision { choice: choice(0), commits: votes(network, &[0, 1, 2], Phase::Accept) }),
    ];
    messages.map(Message::Bpcon).into()
}

pub(super) fn paxos(network: &Consortium) -> Vec<Message> {
    use paxos::messages::{Message as Paxos, Promise, Vote};

    let vote = Vote { ballot: BALLOT, slot: SLOT, digest: Some(payload().digest()) };
    let trimmed = Some(certificate(network));
    let messages = [
        Paxos::Prepare { ballot: BALLOT, from: SLOT },
        Paxos::Promise(Promise {
            ballot: BALLOT,
            from: SLOT,
            part: 0,
            parts: 1,
            trimmed,
            accepted: vec![vote],
        }),
        Paxos::Accept { vote, body: Some(payload()) },
        Paxos::Commit { ballot: BALLOT, through: SLOT },
    ];
    messages.map(Message::Paxos).into()
}

pub(super) fn fast_paxos(network: &Consortium) -> Vec<Message> {
    use fast_paxos::Round;
    use fast_paxos::messages::{Message as FastPaxos, Promise, Vote};

    let fast = Vote { round: Round::fast(BALLOT), slot: SLOT, digest: Some(payload().digest()) };
    let classic = Vote { round: Round::classic(BALLOT), ..fast };
    let trimmed = Some(certificate(network));
    let messages = [
        FastPaxos::Promise(Promise {
            ballot: BALLOT,
            from: SLOT,
            part: 0,
            parts: 1,
            trimmed,
            accepted: vec![fast],
        }),
        FastPaxos::Any { ballot: BALLOT, from: SLOT },
        FastPaxos::Propose { slot: SLOT, body: Some(payload()) },
        FastPaxos::Accept { vote: classic, body: Some(payload()) },
        FastPaxos::Voted(fast),
    ];
    messages.map(Message::FastPaxos).into()
}

pub(super) fn epaxos(network: &Consortium) -> Vec<Message> {
    use epaxos::Vertex;
    use epaxos::messages::{Command, Cut, Id, Kind, Message as EPaxos, State, Value};

    let id = Id { kind: Kind::Payload, at: Vertex { number: 1, member: SENDER } };
    let empty = Value::nop(network.committee.len()).deps;
    let value = Value { command: Command::Payload(payload().digest()), deps: empty.clone() };
    let seal = Value { command: Command::Seal(empty.clone()), deps: empty.clone() };
    let state = State { promised: BALLOT, value: Some(value.clone()), ..State::default() };
    let cut = Cut { first: SLOT, payloads: vec![payload().digest()], covered: empty.clone(), seals: empty };
    let messages = [
        EPaxos::PreAccept { id, initial: value, body: Some(payload()) },
        EPaxos::Accept { id: Id { kind: Kind::Seal, ..id }, ballot: BALLOT, value: seal },
        EPaxos::Report { id, ballot: BALLOT, state },
        EPaxos::Ask(vec![id]),
        EPaxos::Cut(cut),
    ];
    messages.map(Message::EPaxos).into()
}

pub(super) fn zab(network: &Consortium) -> Vec<Message> {
    use zab::messages::{Basis, Entry, Message as Zab, State, Vote};
    use zab::{Point, ZabEpoch, Zxid};

    let epoch = ZabEpoch(1);
    let point = Point { slot: Slot(1), zxid: Zxid { epoch, counter: 1 } };
    let entry = Entry { slot: SLOT, zxid: Zxid { epoch, counter: 2 }, digest: payload().digest() };
    let state = State { current: epoch, last: point };
    let basis = Basis::Snap { point, certificate: certificate(network) };
    let messages = [
        Zab::Vote(Vote { accepted: epoch, state: Some(state), supports: None, hears: 2 }),
        Zab::AckEpoch { epoch, counts: true, state },
        Zab::NewLeader { epoch, basis, entries: vec![entry] },
        Zab::Propose { entry, body: Some(payload()) },
    ];
    messages.map(Message::Zab).into()
}

pub(super) fn proof_of_work(genesis: &Genesis) -> Vec<pow::Message> {
    let bodies: Vec<_> = chain::blocks(genesis).iter().map(pow::Body::from_block).collect();
    let block_hash = bodies[1].hash();
    vec![
        pow::Message::Tip { block_hash, height: Height(2), work: pow::Work(U256::from(4)) },
        pow::Message::AskHeaders { locator: vec![block_hash; 2] },
        pow::Message::Headers { headers: bodies.iter().map(|body| *body.header()).collect() },
        pow::Message::NewHeader(*bodies[1].header()),
        pow::Message::NewBlock(bodies[1].clone()),
        pow::Message::Body(bodies[0].clone()),
    ]
}

/// Returns the choice of the seeds' payload in `view`.
pub(super) fn choice(view: u8) -> Choice {
    Choice { view: View(view.into()), slot: SLOT, digest: Some(payload().digest()) }
}

fn payload() -> Payload {
    let empty = synod_types::Payload {
        time: UnixMillis(1_000),
        proposer: Address::ZERO,
        fee_recipient: Address::ZERO,
        transactions: Vec::new(),
    };
    Payload::new(codec::encode(&empty).into()).expect("the payload is short")
}

/// Returns the certificate of the block before [`SLOT`].
fn certificate(network: &Consortium) -> Certificate {
    network.certify(&chain::blocks(&network.genesis)[0])
}

fn vote<P: Phase>(network: &Consortium, member: usize, phase: P, view: u8) -> Vote<P> {
    Vote::new(&network.committee, &network.signers[member], phase, choice(view))
}

/// Returns the signatures of the votes of `members` in view 0.
fn votes<P: Phase>(network: &Consortium, members: &[usize], phase: P) -> Signatures {
    let mut signatures = BTreeMap::new();
    for member in members {
        let vote = vote(network, *member, phase, 0);
        signatures.insert(vote.member, vote.signature);
    }
    Signatures::new(&signatures)
}
