//! Golden tests for the encoding of every consensus message and journal record. Old and new releases must
//! work together in one committee, and a new release must be able to read an old release's journal.
//!
//! `golden.txt` holds the encoded samples. A changed line means that compatibility is broken. Add new
//! variants at the end of their enum, because the encoding uses the variant index.
use alloy_primitives::{Address, B256, Bloom, U256, hex};
use serde::Serialize;
use serde::de::DeserializeOwned;
use synod_types::codec::{self, BLOCK_LIMIT};
use synod_types::hash::sha256;
use synod_types::{Block, BlockHash, Commitment, Epoch, Gas, Header, Height, Position, Signature, Slot};

use crate::agreement::{self, MESSAGE_LIMIT};
use crate::committee::{Attestation, Attested, Certificate, MemberIndex, Payload, Signatures, SyncStatus};
use crate::{bpcon, epaxos, fast_paxos, paxos, pbft, pow, zab};

/// The maximum length of an encoding that is printed in full. Longer encodings are printed as a hash.
const SHOWN: usize = 100;

/// Builds one sample of each enum variant. A missing variant causes a compile error.
macro_rules! samples {
    (@ $kind:ident $variant:ident ($value:expr)) => { $kind::$variant($value) };
    (@ $kind:ident $variant:ident $fields:tt) => { $kind::$variant $fields };
    ($kind:ty: $($variant:ident $value:tt)*) => {{
        type Kind = $kind;
        let _is_covered = |kind: &Kind| match kind {
            $(Kind::$variant { .. } => {})*
        };
        [$((stringify!($variant), samples!(@ Kind $variant $value))),*]
    }};
}

fn payload() -> Payload {
    Payload::new([&1_000_u64.to_be_bytes()[..], b"pay"].concat().into()).unwrap()
}

fn digest() -> B256 {
    B256::repeat_byte(0xd1)
}

fn signatures() -> Signatures {
    Signatures::from_parts(0b101, vec![Signature([0xa0; 64]), Signature([0xa2; 64])])
}

fn statement() -> Attested {
    Attested {
        position: Position { epoch: Epoch(2), slot: Slot(3) },
        height: Height(4),
        block_hash: BlockHash(B256::repeat_byte(0xb1)),
    }
}

fn attestation() -> Attestation {
    Attestation { statement: statement(), member: MemberIndex(1), signature: Signature([0xa1; 64]) }
}

fn certificate() -> Certificate {
    Certificate { statement: statement(), signatures: signatures() }
}

/// Wraps and encodes each sample, and returns one line of the golden file per sample.
fn lines<T, W>(
    title: &str,
    samples: impl IntoIterator<Item = (&'static str, T)>,
    wrap: fn(T) -> W,
) -> Vec<String>
where
    W: Serialize + DeserializeOwned + PartialEq + std::fmt::Debug,
{
    let line = |(name, sample): (&str, T)| {
        let wrapped = wrap(sample);
        let bytes = codec::encode(&wrapped);
        assert_eq!(codec::decode::<W, { MESSAGE_LIMIT + BLOCK_LIMIT }>(&bytes).unwrap(), wrapped);
        let shown = if bytes.len() <= SHOWN { hex::encode(&bytes) } else { sha256(&[&bytes]).to_string() };
        format!("{title} {name}: {} bytes {shown}", bytes.len())
    };
    samples.into_iter().map(line).collect()
}

fn pbft_lines() -> Vec<String> {
    use pbft::messages::{
        CarriedOver, Choice, Decision, NewView, Phase, Prepared, ViewChange, ViewStatus, Vote,
    };
    use pbft::{Message, Record, View};

    let choice = Choice { view: View(5), slot: Slot(6), digest: Some(digest()) };
    let vote = |phase| Vote { phase, choice, member: MemberIndex(1), signature: Signature([0xa1; 64]) };
    let prepared = || Prepared { pre_prepare: vote(Phase::PrePrepare), prepares: signatures() };
    let content = || CarriedOver { view: View(7), stable: Some(certificate()), prepared: vec![prepared()] };
    let change =
        || ViewChange { content: content(), member: MemberIndex(2), signature: Signature([0xa2; 64]) };
    let null = Vote { choice: Choice { digest: None, ..choice }, ..vote(Phase::PrePrepare) };
    let new_view = || NewView {
        view: View(7),
        view_changes: vec![change()],
        pre_prepares: vec![null],
        signature: Signature([0xa3; 64]),
    };
    let messages = samples! { Message:
        PrePrepare { vote: vote(Phase::PrePrepare), body: Some(payload()) }
        Prepare(vote(Phase::Prepare))
        Commit(vote(Phase::Commit))
        Attestation(attestation())
        ViewChange(change())
        NewView(new_view())
        AskBody { digest: digest() }
        Body(payload())
        Decided(Decision { choice, commits: signatures() })
        Certified(certificate())
        Standing(ViewStatus { view: View(7), is_active: true, executed: Slot(8), certified: Slot(9) })
        Complaint(View(7))
    };
    let records = samples! { Record:
        Body { slot: Slot(6), payload: payload() }
        Accepted(vote(Phase::PrePrepare))
        Prepared(prepared())
        ViewChange(change())
        NewView(new_view())
        Stable(certificate())
    };
    let messages = lines("message of pbft", messages, agreement::Message::Pbft);
    [messages, lines("record of pbft", records, agreement::Record::Pbft)].concat()
}

fn paxos_lines() -> Vec<String> {
    use paxos::messages::{Promise, SyncStatus, Vote};
    use paxos::{Ballot, Message, Record};

    let ballot = Ballot { round: 5, member: MemberIndex(1) };
    let vote = Vote { ballot, slot: Slot(6), digest: Some(digest()) };
    let accepted = vec![vote, Vote { slot: Slot(7), digest: None, ..vote }];
    let trimmed = Some(certificate());
    let messages = samples! { Message:
        Probe { ballot }
        Willing { ballot }
        Prepare { ballot, from: Slot(6) }
        Promise(Promise { ballot, from: Slot(6), part: 1, parts: 2, trimmed, accepted })
        Refused { ballot, promised: Ballot { round: 8, member: MemberIndex(2) } }
        Accept { vote, body: Some(payload()) }
        Accepted(vote)
        Heartbeat { ballot }
        Following { ballot }
        Commit { ballot, through: Slot(7) }
        Chosen { slot: Slot(6), digest: Some(digest()) }
        AskBody { digest: digest() }
        Body(payload())
        Attestation(attestation())
        Certified(certificate())
        Standing(SyncStatus { executed: Slot(8), certified: Slot(9) })
    };
    let records = samples! { Record:
        Promised(ballot)
        Body { slot: Slot(6), payload: payload() }
        Accepted(vote)
        Stable(certificate())
    };
    let messages = lines("message of paxos", messages, agreement::Message::Paxos);
    [messages, lines("record of paxos", records, agreement::Record::Paxos)].concat()
}

fn zab_lines() -> Vec<String> {
    use zab::messages::{Basis, Entry, SyncStatus, Vote};
    use zab::{Message, Point, Record, State, ZabEpoch, Zxid};

    let epoch = ZabEpoch(5);
    let zxid = Zxid { epoch, counter: 2 };
    let point = Point { slot: Slot(6), zxid };
    let entry = Entry { slot: Slot(6), zxid, digest: digest() };
    let state = State { current: ZabEpoch(4), last: point };
    let vote = Vote { accepted: epoch, state: Some(state), supports: Some(MemberIndex(1)), hears: 3 };
    let snap = Basis::Snap { point, certificate: certificate() };
    let new_leader = |basis| Message::NewLeader { epoch, basis, entries: vec![entry] };
    let messages = samples! { Message:
        Vote(vote)
        FollowerInfo { accepted: epoch, votes: true }
        NewEpoch { epoch }
        AckEpoch { epoch, counts: true, state }
        NewLeader { epoch, basis: snap, entries: vec![entry] }
        AckLeader { epoch, through: Slot(6) }
        CommitLeader { epoch, through: Slot(6) }
        Propose { entry, body: Some(payload()) }
        Ack { epoch, through: Slot(6) }
        Commit { epoch, through: Slot(6) }
        Ping { epoch, through: Some(Slot(6)) }
        Pong { epoch }
        Refused { epoch, accepted: ZabEpoch(9) }
        AskBody { digest: digest() }
        Body(payload())
        Attestation(attestation())
        Certified(certificate())
        Standing(SyncStatus { executed: Slot(8), certified: Slot(9) })
    };
    let ways = [("Diff", new_leader(Basis::Diff(point))), ("Trunc", new_leader(Basis::Trunc(point)))];
    let records = samples! { Record:
        Accepted { epoch, leader: MemberIndex(1) }
        Body { slot: Slot(6), payload: payload() }
        Truncated(Slot(6))
        Base { point, certificate: certificate() }
        Fetching {}
        Logged(entry)
        Current(epoch)
    };
    let messages = lines("message of zab", messages.into_iter().chain(ways), agreement::Message::Zab);
    [messages, lines("record of zab", records, agreement::Record::Zab)].concat()
}

fn fast_paxos_lines() -> Vec<String> {
    use fast_paxos::messages::{Promise, Vote};
    use fast_paxos::{Ballot, Message, Record, Round};

    let ballot = Ballot { round: 5, member: MemberIndex(1) };
    let fast = Vote { round: Round::fast(ballot), slot: Slot(6), digest: Some(digest()) };
    let classic = Vote { round: Round::classic(ballot), slot: Slot(7), digest: None };
    let trimmed = Some(certificate());
    let accepted = vec![fast, classic];
    let messages = samples! { Message:
        Probe { ballot }
        Willing { ballot }
        Prepare { ballot, from: Slot(6) }
        Promise(Promise { ballot, from: Slot(6), part: 1, parts: 2, trimmed, accepted })
        Refused { ballot, promised: Ballot { round: 8, member: MemberIndex(2) } }
        Any { ballot, from: Slot(6) }
        Propose { slot: Slot(6), body: Some(payload()) }
        Accept { vote: classic, body: Some(payload()) }
        Voted(fast)
        Heartbeat { ballot }
        Following { ballot }
        Chosen { slot: Slot(6), digest: Some(digest()) }
        AskBody { digest: digest() }
        Body(payload())
        Attestation(attestation())
        Certified(certificate())
        Standing(SyncStatus { executed: Slot(8), certified: Slot(9) })
        AnyUncoordinated { ballot, from: Slot(6) }
    };
    let records = samples! { Record:
        Promised(ballot)
        Body { slot: Slot(6), payload: payload() }
        Voted(classic)
        Stable(certificate())
    };
    let messages = lines("message of fast-paxos", messages, agreement::Message::FastPaxos);
    [messages, lines("record of fast-paxos", records, agreement::Record::FastPaxos)].concat()
}

fn epaxos_lines() -> Vec<String> {
    use epaxos::messages::{Command, Cut, Id, Kind, Phase, State, Value};
    use epaxos::{Ballot, Message, Record, Vertex};

    let vector = |rows: [u64; 3]| epaxos::Vector::from(rows.to_vec());
    let ballot = Ballot { round: 5, member: MemberIndex(1) };
    let at = Vertex { number: 7, member: MemberIndex(2) };
    let id = Id { kind: Kind::Payload, at };
    let seal = Id { kind: Kind::Seal, at };
    let value = || Value { command: Command::Payload(digest()), deps: vector([1, 2, 6]) };
    let cut = || Value { command: Command::Seal(vector([3, 4, 5])), deps: vector([1, 2, 6]) };
    let state = || State {
        promised: ballot,
        accepted: Ballot::default(),
        phase: Phase::Accepted,
        value: Some(value()),
        initial: Some(Value::nop(3)),
    };
    let released = || Cut {
        first: Slot(6),
        payloads: vec![digest(), B256::ZERO],
        covered: vector([3, 4, 5]),
        seals: vector([1, 0, 2]),
    };
    let messages = samples! { Message:
        PreAccept { id, initial: value(), body: Some(payload()) }
        PreAccepted { id: seal, deps: vector([1, 2, 6]) }
        Accept { id: seal, ballot, value: cut() }
        Accepted { id, ballot }
        Commit { id, value: Value::nop(3) }
        Recover { id, ballot }
        Report { id, ballot, state: state() }
        Refused { id, promised: ballot }
        Ask(vec![id, seal])
        AskCut { last: Slot(6) }
        Cut(released())
        AskBody { digest: digest() }
        Body(payload())
        Attestation(attestation())
        Certified(certificate())
        Standing(crate::committee::SyncStatus { executed: Slot(8), certified: Slot(9) })
    };
    let records = samples! { Record:
        Body { slot: Slot(6), payload: payload() }
        Instance { id, state: state() }
        Cut(released())
        Stable(certificate())
    };
    let messages = lines("message of epaxos", messages, agreement::Message::EPaxos);
    [messages, lines("record of epaxos", records, agreement::Record::EPaxos)].concat()
}

fn bpcon_lines() -> Vec<String> {
    use bpcon::messages::{
        CarriedOver, Choice, Decision, NewBallot, Phase, Promise, Proof, ViewStatus, Vote,
    };
    use bpcon::{Ballot, Message, Record};

    let choice = Choice { view: Ballot(5), slot: Slot(6), digest: Some(digest()) };
    let vote = |phase| Vote { phase, choice, member: MemberIndex(1), signature: Signature([0xa1; 64]) };
    let proof = || Proof { pre_prepare: vote(Phase::PrePrepare), echoes: signatures() };
    let null = Vote { choice: Choice { digest: None, ..choice }, ..vote(Phase::PrePrepare) };
    let content = || CarriedOver {
        view: Ballot(7),
        stable: Some(certificate()),
        accepted: vec![proof()],
        echoed: vec![null],
    };
    let promise = || Promise { content: content(), member: MemberIndex(2), signature: Signature([0xa2; 64]) };
    let new_ballot = || NewBallot {
        view: Ballot(7),
        view_changes: vec![promise()],
        pre_prepares: vec![null],
        signature: Signature([0xa3; 64]),
    };
    let messages = samples! { Message:
        PrePrepare { vote: vote(Phase::PrePrepare), body: Some(payload()) }
        Echo(vote(Phase::Echo))
        Prepare(proof())
        Accepted(vote(Phase::Accept))
        Committed(Decision { choice, commits: signatures() })
        Attestation(attestation())
        Promise(promise())
        NewBallot(new_ballot())
        AskBody { digest: digest() }
        Body(payload())
        Certified(certificate())
        Standing(ViewStatus { view: Ballot(7), is_active: true, executed: Slot(8), certified: Slot(9) })
        Complaint(Ballot(7))
    };
    let records = samples! { Record:
        Body { slot: Slot(6), payload: payload() }
        Echoed(vote(Phase::PrePrepare))
        Accepted(proof())
        Promised(promise())
        NewBallot(new_ballot())
        Stable(certificate())
    };
    let messages = lines("message of bpcon", messages, agreement::Message::Bpcon);
    [messages, lines("record of bpcon", records, agreement::Record::Bpcon)].concat()
}

fn mined_block() -> Block {
    let header = Header {
        version: 1,
        parent: statement().block_hash,
        commitment: digest(),
        time: 2,
        bits: 3,
        nonce: 4,
    };
    let commitment = Commitment {
        format: 1,
        position: statement().position,
        height: Height(4),
        millis: 5,
        transactions_root: B256::repeat_byte(6),
        state_root: B256::repeat_byte(7),
        receipts_root: B256::repeat_byte(8),
        logs_bloom: Bloom::repeat_byte(9),
        gas_used: Gas(10),
        gas_limit: Gas(11),
        base_fee: 12,
        proposer: Address::repeat_byte(13),
        fee_recipient: Address::repeat_byte(14),
        next_committee: B256::repeat_byte(15),
        extra_nonce: 16,
    };
    Block { header, commitment, transactions: Vec::new() }
}

fn pow_lines() -> Vec<String> {
    use pow::{Body, Message, Record, Work};

    let block_hash = statement().block_hash;
    let body = Body::from_block(&mined_block());
    let messages = samples! { Message:
        AskTip {}
        Tip { block_hash, height: Height(4), work: Work(U256::from(5)) }
        AskHeaders { locator: vec![block_hash] }
        Headers { headers: vec![*body.header()] }
        AskBody { block_hash }
        Body(body.clone())
        NoBody { block_hash }
        NewBlock(body.clone())
        NewHeader(*body.header())
    };
    let records = samples! { Record:
        InvalidBlock { block_hash }
    };
    let messages = lines("message of pow", messages, std::convert::identity);
    [messages, lines("record of pow", records, std::convert::identity)].concat()
}

#[test]
fn messages_and_journal_records_match_their_golden_encodings() {
    let found = [
        pbft_lines(),
        paxos_lines(),
        zab_lines(),
        fast_paxos_lines(),
        bpcon_lines(),
        epaxos_lines(),
        pow_lines(),
    ]
    .concat()
    .join("\n")
        + "\n";
    assert!(found == include_str!("golden.txt"), "the bytes are now:\n{found}");
}
