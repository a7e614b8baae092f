//! Pins the encodings of a committee's peer messages, apart from those of the consensus protocols. See
//! [`crate::driver::golden`]. The signatures are real, so the samples also pin what is signed.

use serde_json::json;
use synod_api::types::FollowerView;
use synod_consensus_core::agreement::Message;
use synod_consensus_core::committee::{
    Attestation, Certificate, CommitteeMessage, Evidence, SignedStatement, Stand, Succession,
};
use synod_ledger::execution::Proposal;
use synod_ledger::snapshot::{Snapshots, make};
use synod_ledger::{Ledger, MemoryHistory, Options, testing};
use synod_log::disk::SimDisk;
use synod_network::{KeyProof, PeerName};
use synod_pool::fixture::{Terms, verified};
use synod_types::genesis::Contract;
use synod_types::rules::NodeId;
use synod_types::{Address, B256, Block, BlockHash, Bytes, Epoch, Genesis, Height, U256, UnixMillis, codec};

use super::catch_up::fetch::{read_blocks, read_headers};
use super::catch_up::queries::{SnapshotOffer, SyncRequest, SyncResponse};
use super::changes::candidates::CandidateSeats;
use super::changes::capabilities::CapabilityReport;
use super::changes::readiness::{self, ReadinessResponse};
use super::fixture::{self, Four};
use super::members::{Introduction, MemberClaims};
use super::payload_of;
use super::proofs::evidence::MisbehaviourProof;
use super::proofs::snapshot::SnapshotProof;
use super::queries::MembershipRequest;
use super::seat::SeatOffer;
use super::wire::DirectMessage;
use crate::driver::golden::Samples;

const GENESIS: B256 = B256::repeat_byte(1);
const PEER: PeerName = PeerName::from_bytes([0x9e; 32]);
const STAND: Stand = Stand { epoch: Epoch(2), votes: true, height: Height(3) };

#[test]
fn committee_messages_keep_their_encoding() {
    let mut samples = Samples::default();
    add_direct_messages(&mut samples);
    add_sync_messages(&mut samples);
    add_snapshot(&mut samples);
    add_membership_messages(&mut samples);
    add_readiness_messages(&mut samples);
    samples.assert_matches(include_str!("golden.txt"));
}

fn add_direct_messages(samples: &mut Samples) {
    let four = Four::new(1);
    let introduction = Introduction::new(&four.committee, &four.signers[2], PEER);
    samples.add("direct/Introduction", &DirectMessage::Introduction(introduction));
    let message = Message::Pbft(CommitteeMessage::certified(certificate(0xb1)));
    samples.add("direct/Ordering", &DirectMessage::Ordering { epoch: Epoch(2), message });
    samples.add("direct/Where", &DirectMessage::Where { epoch: Epoch(2), height: Height(3) });
    samples.add("direct/Waiting", &DirectMessage::Waiting(vec![Bytes::from_static(b"pay")]));
    let claims = MemberClaims { timeout_ms: 400, sync_ms: 5, reaches: 0b1011, has_others: true };
    samples.add("direct/Claims", &DirectMessage::Claims(claims));
    samples.add("direct/Urge", &DirectMessage::Urge(Bytes::from_static(b"pay")));

    let transactions = [verified(&Terms::default())];
    let payload = payload_of(UnixMillis(7), Address::repeat_byte(1), Address::repeat_byte(2), &transactions);
    samples.add_bytes("direct/payload", payload.unwrap().bytes());
}

fn add_sync_messages(samples: &mut Samples) {
    samples.add("sync/request/Headers", &SyncRequest::Headers { end: Height(9), count: 2 });
    samples.add("sync/request/Blocks", &SyncRequest::Blocks { first: Height(8) });
    samples.add("sync/request/Snapshot", &SyncRequest::Snapshot);
    samples.add("sync/request/Chunk", &SyncRequest::Chunk { height: Height(7), index: 1 });
    samples.add("sync/request/Stand", &SyncRequest::Stand);
    samples.add("sync/request/BaseSnapshot", &SyncRequest::BaseSnapshot);
    samples.add("sync/response/Here", &SyncResponse::Here(Bytes::from_static(b"data")));
    samples.add("sync/response/Pruned", &SyncResponse::Pruned(Height(6)));
    samples.add("sync/response/None", &SyncResponse::None);
    samples.add("sync/stand", &STAND);

    // These two responses have no type, so the node's own decoders must accept the samples.
    let blocks = fixture::chain(2);
    let hashes: Vec<BlockHash> = blocks.iter().map(Block::hash).collect();
    let headers: Vec<u8> = blocks.iter().flat_map(|block| block.header.to_bytes()).collect();
    assert!(read_headers(&headers, 2, hashes[1]).is_some());
    samples.add_bytes("sync/headers", &headers);
    let encoded: Vec<Bytes> = blocks.iter().map(|block| block.to_bytes().into()).collect();
    assert_eq!(read_blocks(&codec::encode(&encoded), &hashes), Some(blocks));
    samples.add("sync/blocks", &encoded);
}

/// Adds the snapshot of a state with an account, a contract's code and a storage slot.
fn add_snapshot(samples: &mut Samples) {
    let storage = [(B256::with_last_byte(1), B256::with_last_byte(2))].into();
    let contract = Contract { nonce: 1, code: Bytes::from_static(&[0x5f, 0x54]), storage };
    let genesis = Genesis {
        members: testing::four_members(0),
        alloc: [(Address::repeat_byte(0xa1), U256::from(7))].into(),
        contracts: [(Address::repeat_byte(0xc0), contract)].into(),
        ..fixture::genesis()
    };
    let (mut ledger, _) =
        Ledger::open(genesis.clone(), MemoryHistory::default(), Options::new([1; 32])).unwrap();
    let proposal = Proposal {
        time: UnixMillis(5_000),
        proposer: Address::repeat_byte(1),
        fee_recipient: Address::repeat_byte(2),
        transactions: Vec::new(),
    };
    let block = ledger.extend(proposal).unwrap().executed;
    let end = Succession {
        header: block.header,
        commitment: block.commitment.clone(),
        certificate: certificate(0xb1),
        next: Four::new(1).committee.record().clone(),
    };
    let proof =
        SnapshotProof { ends: vec![end], certificate: certificate(0xb2), headers: vec![block.header] };
    let (snapshots, _) = Snapshots::open(SimDisk::new(0), &genesis).unwrap();
    let manifest = make(&snapshots, &genesis, &block, vec![block.header], &proof.to_bytes()).unwrap();

    let offer =
        SnapshotOffer { manifest: Bytes::from_static(b"manifest"), proof: Bytes::from_static(b"proof") };
    samples.add("snapshot/offer", &offer);
    samples.add_bytes("snapshot/manifest", &manifest.to_bytes());
    samples.add_bytes("snapshot/proof", &proof.to_bytes());
    samples.add_bytes("snapshot/chunk/Leaves", &snapshots.chunk(Height(1), 0).unwrap());
    samples.add_bytes("snapshot/chunk/Code", &snapshots.chunk(Height(1), 1).unwrap());
}

fn add_membership_messages(samples: &mut Samples) {
    samples.add("membership/request/Keys", &MembershipRequest::Keys);
    samples.add("membership/request/Signed", &MembershipRequest::Signed);
    samples.add("membership/request/Outlook", &MembershipRequest::Outlook);
    samples.add("membership/request/Seats", &MembershipRequest::Seats);
    samples.add("membership/signed", &vec![certificate(0xb1)]);
    samples.add("membership/admission", &KeyProof::new(GENESIS, PEER, &[testing::key(1)]));

    let follower =
        FollowerView { peer_id: NodeId(*PEER.as_bytes()), ip: "192.0.2.9".to_owned(), is_old: false };
    let report = json!({"rules": ["closed"], "followers": [follower], "has_tokens": true});
    samples.add_fields::<CapabilityReport>("membership/outlook", &report);

    let keys = KeyProof::with_tag(b"synod/candidate/v1", GENESIS, PEER, &[testing::key(1)]);
    let offers = [SeatOffer::Incarnation(5), SeatOffer::Unknown, SeatOffer::None];
    let seats = json!({"node": {"keys": keys, "height": Height(3)}, "offers": offers});
    let seats: CandidateSeats = serde_json::from_value(seats).unwrap();
    assert_eq!(seats.proven(GENESIS, PEER).len(), 1);
    samples.add("membership/seats", &seats);
}

fn add_readiness_messages(samples: &mut Samples) {
    let four = Four::new(1);
    let signer = &four.signers[2];
    let attest =
        |byte| SignedStatement::from(&Attestation::new(&four.committee, signer, certificate(byte).statement));
    let evidence = Evidence { member: signer.index(), first: attest(0xb1), second: attest(0xb2) };
    let proof = MisbehaviourProof { epoch: Epoch(1), evidence };
    samples.add_bytes("readiness/request", readiness::QUERY);
    let response = json!({"stand": STAND, "orderings": ["pbft", "zab"], "caught": [proof]});
    samples.add_fields::<ReadinessResponse>("readiness/response", &response);
}

/// Returns a certificate for the block whose hash repeats `byte`.
fn certificate(byte: u8) -> Certificate {
    Four::new(1).certificate(4, BlockHash(B256::repeat_byte(byte)))
}
