//! Fuzzes the direct messages of every consensus protocol, and the checks that guard its state machine.

mod samples;

use std::hint::black_box;
use std::sync::Arc;

use synod_consensus_core::agreement::{self, Agreement, Message};
use synod_consensus_core::committee::{
    Committee, Evidence, InvalidPayload, Payload, SignedStatement, Signer, Validity,
};
use synod_consensus_core::pow::{self, ProofOfWork};
use synod_consensus_core::views::evidence::of_votes;
use synod_consensus_core::views::messages::{Carried, NewView, Phase, ViewChange, Vote};
use synod_consensus_core::{Peer, Protocol, bpcon, pbft, statement};
use synod_hostile::Decoder;
use synod_ledger::execution::genesis_block;
use synod_ledger::testing;
use synod_node::driver::fuzzing::direct_message;
use synod_types::genesis::Ordering;
use synod_types::{Bytes, Epoch, Height, codec};

use self::samples::SENDER;
use crate::chain::{self, Consortium};
use crate::oracles::{decode, encode_each, parser};

/// The tags that members sign, and that evidence can therefore cite.
const SIGNED_TAGS: [&[u8]; 11] = [
    b"synod/attestation/v1",
    b"synod/pbft/pre-prepare/v1",
    b"synod/pbft/prepare/v1",
    b"synod/pbft/commit/v1",
    pbft::messages::CarriedOver::VIEW_CHANGE_TAG,
    pbft::messages::CarriedOver::NEW_VIEW_TAG,
    b"synod/bpcon/pre-prepare/v1",
    b"synod/bpcon/echo/v1",
    b"synod/bpcon/accept/v1",
    bpcon::messages::CarriedOver::VIEW_CHANGE_TAG,
    bpcon::messages::CarriedOver::NEW_VIEW_TAG,
];

/// Builds the target.
pub fn decoders() -> Vec<Decoder> {
    vec![
        direct_message_decoder("PBFT message", Ordering::Pbft, samples::pbft),
        direct_message_decoder("BPCon message", Ordering::Bpcon, samples::bpcon),
        direct_message_decoder("Multi-Paxos message", Ordering::Paxos, samples::paxos),
        direct_message_decoder("Fast Paxos message", Ordering::FastPaxos, samples::fast_paxos),
        direct_message_decoder("EPaxos message", Ordering::EPaxos, samples::epaxos),
        direct_message_decoder("Zab message", Ordering::Zab, samples::zab),
        byzantine_message_decoder("signed PBFT message", Ordering::Pbft, samples::pbft),
        byzantine_message_decoder("signed BPCon message", Ordering::Bpcon, samples::bpcon),
        announcements(),
        evidence(),
        proof_of_work(),
    ]
}

/// A function that returns valid messages of one protocol.
type Samples = fn(&Consortium) -> Vec<Message>;

fn direct_message_decoder(name: &'static str, ordering: Ordering, samples: Samples) -> Decoder {
    let network = Consortium::new(ordering);
    // The envelope is private, so it is written as its variant's index and its fields.
    let enveloped = |message: Message| codec::encode(&(1_u32, Epoch(0), message));
    let samples = samples(&network).into_iter().map(enveloped).collect();
    let config = config(&network);
    Decoder::bytes(name, samples, move |bytes| direct_message(bytes, &config, SENDER.peer()))
}

/// The direct messages of a committee that belong to no consensus protocol.
fn announcements() -> Decoder {
    let network = Consortium::new(Ordering::Pbft);
    let signature = chain::member_key(1).sign(b"a peer ID");
    let transaction = Bytes::from(chain::transactions(&network.genesis)[0].to_bytes());
    let introduction = codec::encode(&(0_u32, Epoch(0), SENDER, signature));
    let position = codec::encode(&(2_u32, Epoch(0), Height(9)));
    let pending = codec::encode(&(3_u32, vec![&transaction]));
    let claims = codec::encode(&(4_u32, 1_000_u64, 5_u64, 4_u64, false));
    let urge = codec::encode(&(5_u32, &transaction));
    let config = config(&network);
    Decoder::bytes("announcement", vec![introduction, position, pending, claims, urge], move |bytes| {
        direct_message(bytes, &config, SENDER.peer())
    })
}

/// A Byzantine member signs whatever the fuzzer writes, so that the checks behind its signature run.
fn byzantine_message_decoder(name: &'static str, ordering: Ordering, samples: Samples) -> Decoder {
    let network = Consortium::new(ordering);
    let config = config(&network);
    parser(name, encode_each(&samples(&network)), move |bytes| {
        let Some(mut message) = decode::<Message>(bytes) else { return false };
        sign(&mut message, &network);
        Agreement::check(&config, SENDER.peer(), message).is_ok()
    })
}

/// Replaces the signatures that a sender can make alone, and those of nested view changes.
fn sign(message: &mut Message, network: &Consortium) {
    let committee = &network.committee;
    let signer = &network.signers[usize::from(SENDER.0)];
    match message {
        Message::Pbft(
            pbft::Message::PrePrepare { vote, .. }
            | pbft::Message::Prepare(vote)
            | pbft::Message::Commit(vote),
        ) => sign_vote(vote, committee, signer),
        Message::Pbft(pbft::Message::ViewChange(change)) => sign_view_change(change, network),
        Message::Pbft(pbft::Message::NewView(new_view)) => sign_new_view(new_view, network, signer),
        Message::Bpcon(
            bpcon::Message::PrePrepare { vote, .. }
            | bpcon::Message::Echo(vote)
            | bpcon::Message::Accepted(vote),
        ) => sign_vote(vote, committee, signer),
        Message::Bpcon(bpcon::Message::Promise(change)) => sign_view_change(change, network),
        Message::Bpcon(bpcon::Message::NewBallot(new_view)) => sign_new_view(new_view, network, signer),
        _ => {}
    }
}

fn sign_vote<P: Phase>(vote: &mut Vote<P>, committee: &Committee, signer: &Signer) {
    *vote = Vote::new(committee, signer, vote.phase, vote.choice);
}

fn sign_view_change<C: Carried>(change: &mut ViewChange<C>, network: &Consortium) {
    if let Some(signer) = network.signers.get(usize::from(change.member.0)) {
        *change = ViewChange::new(&network.committee, signer, change.content.clone());
    }
}

fn sign_new_view<P: Phase, C: Carried>(new_view: &mut NewView<P, C>, network: &Consortium, signer: &Signer) {
    let mut changes = std::mem::take(&mut new_view.view_changes);
    for change in &mut changes {
        sign_view_change(change, network);
    }
    let mut pre_prepares = std::mem::take(&mut new_view.pre_prepares);
    for vote in &mut pre_prepares {
        sign_vote(vote, &network.committee, signer);
    }
    *new_view = NewView::new(&network.committee, signer, new_view.view, changes, pre_prepares);
}

/// The accused member signs both statements, so that their content is decoded and compared.
fn evidence() -> Decoder {
    let network = Consortium::new(Ordering::Pbft);
    let signer = network.signers[usize::from(SENDER.0)].clone();
    let choice = samples::choice(1);
    let vote = |choice| Vote::new(&network.committee, &signer, pbft::messages::Phase::Commit, choice);
    let sample = of_votes(&vote(choice), &vote(pbft::messages::Choice { digest: None, ..choice }));
    parser("evidence", vec![codec::encode(&sample)], move |bytes| {
        let Some(mut evidence) = decode::<Evidence>(bytes) else { return false };
        for signed in [&mut evidence.first, &mut evidence.second] {
            sign_statement(signed, &network.committee, &signer);
            black_box(statement::describe(signed));
        }
        let is_proof = agreement::proves(&evidence, &network.committee).is_some();
        assert!(!is_proof || evidence.first != evidence.second, "a statement contradicts itself");
        is_proof
    })
}

fn sign_statement(statement: &mut SignedStatement, committee: &Committee, signer: &Signer) {
    if let Some(tag) = SIGNED_TAGS.into_iter().find(|tag| statement.tag[..] == **tag) {
        statement.signature = signer.sign(committee, tag, &statement.content);
    }
}

/// The seeds' target is so easy that every second mutated header has a valid proof of work.
fn proof_of_work() -> Decoder {
    let genesis = testing::genesis();
    let rules = pow::Rules::new(&genesis.pow, &genesis_block(&genesis).header).expect("the rules are valid");
    let config = pow::Config { rules, limits: pow::Limits::default(), mines: false };
    Decoder::bytes("proof-of-work message", encode_each(&samples::proof_of_work(&genesis)), move |bytes| {
        let message = pow::Message::from_bytes(bytes).ok()?;
        let encoded = message.to_bytes();
        let _ = ProofOfWork::check(&config, Peer(1), message).map_err(|fault| fault.to_string());
        Some(encoded)
    })
}

/// Returns the configuration of the member that receives the messages.
fn config(network: &Consortium) -> agreement::Config {
    let signer = Some(network.signers[0].clone());
    agreement::Config::new(network.committee.clone(), signer, Arc::new(AnyPayload), &network.genesis.limits)
        .expect("the ordering is known")
}

/// Accepts every payload. The target `transactions` fuzzes their content.
#[derive(Debug)]
struct AnyPayload;

impl Validity for AnyPayload {
    fn check(&self, _: &Payload) -> Result<(), InvalidPayload> {
        Ok(())
    }
}
