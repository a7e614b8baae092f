//! Fuzzes what peers send besides consensus messages: the handshake, peer exchange, gossip, and the requests
//! and responses for mempools, blocks and committee members.
//!
//! Most of these types are private, so a seed is encoded from the type's fields, after the index of its variant.

use std::hint::black_box;
use std::net::SocketAddr;

use synod_consensus_core::committee::{Attestation, Attested, Evidence, MemberIndex, SignedStatement, Stand};
use synod_hostile::Decoder;
use synod_network::{
    AddressBook, AdmissionPolicy, Allowlist, Endpoint, Invitation, KeyProof, PeerAddress, PeerName,
    fuzzing as network,
};
use synod_node::driver::fuzzing as node;
use synod_types::block::HEADER_LENGTH;
use synod_types::genesis::Ordering;
use synod_types::hash::sha256;
use synod_types::rules::NodeId;
use synod_types::{B256, Block, BlockHash, Bytes, Epoch, Genesis, Header, Height, Transaction, codec};

use crate::chain::{self, Consortium};
use crate::oracles::{decode, parser};

const GENESIS: B256 = B256::repeat_byte(3);
const PEER: PeerName = PeerName::from_bytes([1; 32]);
/// The number of frames that each side sends at most when it opens a stream.
const OPENING_FRAMES: usize = 4;

/// Builds the target.
pub fn decoders() -> Vec<Decoder> {
    let consortium = Consortium::new(Ordering::Pbft);
    let closed = Allowlist { keys: [chain::member_key(0).public()].into(), ..Allowlist::default() };
    let mut decoders = vec![
        hello(),
        opening("opening of an open network", None),
        opening("opening of a closed network", Some(closed)),
    ];
    decoders.extend(peer_exchange());
    decoders.extend(mempool(&consortium.genesis));
    decoders.extend(catch_up(&consortium.genesis));
    decoders.extend(contacts(&consortium));
    decoders.extend(membership(consortium));
    decoders
}

fn hello() -> Decoder {
    let frame = stream_opener(None)(&[]).sent;
    let body = frame[size_of::<u32>()..].to_vec();
    Decoder::bytes("hello", vec![body], network::hello)
}

/// The seed is the node's own side of the conversation, which grows by one frame each time it is echoed.
fn opening(name: &'static str, allowlist: Option<Allowlist>) -> Decoder {
    let open = stream_opener(allowlist);
    let mut conversation = Vec::new();
    for _ in 0..OPENING_FRAMES {
        conversation = open(&conversation).sent;
    }
    parser(name, vec![conversation], move |bytes| open(bytes).is_kept)
}

/// Returns a function that opens a stream to a peer that sends the given bytes.
fn stream_opener(guests: Option<Allowlist>) -> impl Fn(&[u8]) -> network::Opening {
    let runtime =
        tokio::runtime::Builder::new_current_thread().enable_time().build().expect("a runtime starts");
    let pass = KeyProof::new(GENESIS, PEER, &[chain::member_key(0)]);
    let policy = AdmissionPolicy { epoch: Epoch(1), guests, pass };
    move |received| runtime.block_on(network::open_stream(received, GENESIS, PEER, policy.clone()))
}

/// The addresses are only parsed and filed. Nothing is resolved or dialled.
fn peer_exchange() -> [Decoder; 2] {
    let sender = SocketAddr::from(([10, 0, 0, 1], 30_300));
    let others =
        [SocketAddr::from(([10, 0, 0, 2], 30_300)), SocketAddr::from(([0xfd00, 0, 0, 0, 0, 0, 0, 2], 1))];
    let own = vec!["0.0.0.0:30300", "/dns4/paris.example/tcp/30300"];
    let response = codec::encode(&(own, others.map(|socket| (PEER, socket)).to_vec()));
    let (_, book) = network::address_response(&response, sender).expect("the seed is valid");
    [
        Decoder::bytes("address response", vec![response], move |bytes| {
            network::address_response(bytes, sender).map(|(encoded, _)| encoded)
        }),
        address_book(book),
    ]
}

/// The input is the stored file without its checksum. The seeds are `book`, with and without a host name.
fn address_book(mut book: AddressBook) -> Decoder {
    let body_of = |book: &AddressBook| book.to_bytes(GENESIS).split_off(size_of::<B256>());
    let without_host_names = body_of(&book);
    let endpoint: Endpoint = "paris.example:30300".parse().expect("the seed is valid");
    let peers = [PeerName::from_bytes([2; 32]), PEER].map(|name| PeerAddress::new(name, endpoint.clone()));
    book.add_invitation(&Invitation { genesis: GENESIS, peers: peers.into() });
    let with_host_name = body_of(&book);
    assert_ne!(with_host_name, without_host_names, "the book did not store the host name");

    parser("address book", vec![without_host_names, with_host_name], move |body| {
        let checksum = sha256(&[GENESIS.as_slice(), body]);
        let Some(book) = AddressBook::from_bytes(&[checksum.as_slice(), body].concat(), GENESIS) else {
            return false;
        };
        black_box((book.reachable(), book.reachable_by_name()));
        // A node reads an empty list of host names, but omits that list when it writes the book.
        let written = body_of(&book);
        let with_empty_list = [written.as_slice(), &codec::encode(&Vec::<u8>::new())].concat();
        assert!(
            body == written || body == with_empty_list,
            "the address book changes when it is stored again"
        );
        true
    })
}

fn mempool(genesis: &Genesis) -> [Decoder; 4] {
    let transactions = chain::transactions(genesis);
    let id = transactions[0].id(genesis.hash());
    let batch: Vec<Bytes> = transactions.iter().map(|transaction| transaction.to_bytes().into()).collect();
    let requests = vec![codec::encode(&(0_u32, 7_u64)), codec::encode(&(1_u32, vec![id]))];
    [
        Decoder::bytes("gossiped batch", vec![codec::encode(&batch)], |bytes| {
            let mut batch = Vec::new();
            for encoded in decode::<Vec<Bytes>>(bytes)? {
                batch.push(Bytes::from(Transaction::from_bytes(&encoded).ok()?.to_bytes()));
            }
            Some(codec::encode(&batch))
        }),
        Decoder::bytes("mempool request", requests, node::mempool_request),
        Decoder::bytes(
            "mempool listing",
            vec![codec::encode(&(vec![(7_u64, id)], true))],
            node::mempool_listing,
        ),
        Decoder::bytes(
            "mempool transactions",
            vec![codec::encode(&(&batch[..1], 1_u32))],
            node::mempool_transactions,
        ),
    ]
}

fn catch_up(genesis: &Genesis) -> [Decoder; 5] {
    let blocks = chain::blocks(genesis);
    let headers = blocks.iter().flat_map(|block| block.header.to_bytes()).collect();
    let bodies: Vec<Bytes> = blocks.iter().map(|block| block.to_bytes().into()).collect();
    let data = Bytes::from_static(b"data");
    let requests = vec![codec::encode(&(0_u32, Height(9), 5_u32)), codec::encode(&(3_u32, Height(9), 0_u32))];
    let responses = vec![codec::encode(&(0_u32, &data)), codec::encode(&(1_u32, Height(9)))];
    [
        Decoder::bytes("catch-up request", requests, node::catch_up_request),
        Decoder::bytes("catch-up response", responses, node::catch_up_response),
        Decoder::bytes("snapshot offer", vec![codec::encode(&(&data, &data))], node::snapshot_offer),
        Decoder::bytes("headers", vec![headers], reencode_headers),
        Decoder::bytes("blocks", vec![codec::encode(&bodies)], reencode_blocks),
    ]
}

/// Reads headers as a node does that expects the last of them.
fn reencode_headers(bytes: &[u8]) -> Option<Vec<u8>> {
    let last = Header::from_bytes(bytes.last_chunk()?).hash();
    let headers = node::headers_response(bytes, u32::try_from(bytes.len() / HEADER_LENGTH).ok()?, last)?;
    Some(headers.iter().rev().flat_map(Header::to_bytes).collect())
}

/// Reads blocks as a node does that expects their hashes.
fn reencode_blocks(bytes: &[u8]) -> Option<Vec<u8>> {
    let hash = |body: &Bytes| Block::from_bytes(body).map_or(BlockHash::default(), |block| block.hash());
    let expected: Vec<_> = decode::<Vec<Bytes>>(bytes)?.iter().map(hash).collect();
    let blocks = node::blocks_response(bytes, &expected)?;
    Some(codec::encode(&blocks.iter().map(|block| Bytes::from(block.to_bytes())).collect::<Vec<_>>()))
}

fn contacts(network: &Consortium) -> [Decoder; 2] {
    let key = chain::member_key(0);
    let request = codec::encode(&vec![(key.public(), 7_u64, true)]);
    let addresses = vec!["/ip4/10.0.0.1/tcp/30300", "paris.example:30300"];
    let contact = codec::encode(&(key.public(), 7_u64, PEER, addresses, true, Epoch(0), 0b1110_u64));
    let responder = network.committee.clone();
    let committee = network.committee.clone();
    [
        parser("contacts request", vec![request], move |bytes| {
            node::contacts_request(bytes, &responder).is_some()
        }),
        // The member signs whatever record the fuzzer writes.
        parser("contact record", vec![contact], move |contact| {
            let signature =
                key.sign(&[b"synod/contact/v1", committee.genesis().as_slice(), contact].concat());
            let response = [&codec::encode(&1_u64), contact, &codec::encode(&(signature, true))].concat();
            let addresses = node::contacts_response(&response, &committee).unwrap_or_default();
            let is_printable = |address: &String| address.bytes().all(|byte| byte.is_ascii_graphic());
            assert!(addresses.iter().all(is_printable), "an address could control a terminal: {addresses:?}");
            !addresses.is_empty()
        }),
    ]
}

fn membership(network: Consortium) -> [Decoder; 3] {
    let keys = KeyProof::with_tag(
        b"synod/candidate/v1",
        GENESIS,
        PEER,
        &[chain::member_key(0), chain::member_key(1)],
    );
    let seats = codec::encode(&(keys, Height(9), vec![(2_u32, 1_u32); 2]));
    let outlook = codec::encode(&(vec!["block_gas"], vec![(NodeId([1; 32]), "10.0.0.1", false)], true));

    let statement = network.certify(&chain::blocks(&network.genesis)[0]).statement;
    let attest = |statement| {
        SignedStatement::from(&Attestation::new(&network.committee, &network.signers[1], statement))
    };
    let second = attest(Attested { block_hash: BlockHash::default(), ..statement });
    let evidence = Evidence { member: MemberIndex(1), first: attest(statement), second };
    let stand = Stand { epoch: Epoch(0), votes: true, height: Height(9) };
    let readiness = codec::encode(&(stand, vec!["pbft"], vec![(Epoch(0), evidence)]));
    [
        Decoder::bytes("validator keys", vec![seats], |bytes| node::seats_response(bytes, GENESIS, PEER)),
        Decoder::bytes("supported rules", vec![outlook], node::outlook_response),
        Decoder::bytes("readiness", vec![readiness], move |bytes| {
            node::readiness_response(bytes, &network.committee)
        }),
    ]
}
