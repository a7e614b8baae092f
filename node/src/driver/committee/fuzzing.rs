//! Gives the fuzz targets in `testnet/fuzz` access to the decoders of a committee's peer messages.
//!
//! Each function decodes one kind of message, and runs the checks that a node runs on it without a chain. It
//! returns the re-encoded message, unless it says otherwise. The functions are `#[inline]`, so only a crate
//! that calls them compiles them.

use std::hint::black_box;
use std::path::Path;

use synod_consensus_core::agreement::{Agreement, Config, proves};
use synod_consensus_core::committee::Committee;
use synod_consensus_core::{Peer, Protocol};
use synod_network::PeerName;
use synod_types::{B256, Block, BlockHash, Genesis, Header, Height, codec};

use super::catch_up::fetch::{read_blocks, read_headers};
use super::catch_up::queries::{self as catch_up, SnapshotOffer, SyncRequest, SyncResponse};
use super::changes::candidates::CandidateSeats;
use super::changes::capabilities::CapabilityReport;
use super::changes::readiness::{self, ReadinessResponse};
use super::contacts::Contacts;
use super::members::MemberPeers;
use super::proofs::snapshot::SnapshotProof;
use super::queries;
use super::wire::{DirectMessage, WIRE_LIMIT};

const SENDER: PeerName = PeerName::from_bytes([1; 32]);

/// Reads a direct message from the member `sender`.
#[inline]
pub fn direct_message(bytes: &[u8], config: &Config, sender: Peer) -> Option<Vec<u8>> {
    let wire = codec::decode::<DirectMessage, WIRE_LIMIT>(bytes).ok()?;
    let encoded = codec::encode(&wire);
    match wire {
        DirectMessage::Introduction(introduction) => {
            let _ = MemberPeers::new(config.committee().clone()).register_introduction(SENDER, &introduction);
        }
        DirectMessage::Ordering { message, .. } => {
            black_box((message.executed(), message.has_body(), Agreement::awaits(config, &message)));
            let _ = Agreement::check(config, sender, message).map_err(|fault| fault.to_string());
        }
        DirectMessage::Where { .. }
        | DirectMessage::Waiting(_)
        | DirectMessage::Claims(_)
        | DirectMessage::Urge(_) => {}
    }
    Some(encoded)
}

/// Reads a request for chain data.
#[inline]
pub fn catch_up_request(bytes: &[u8]) -> Option<Vec<u8>> {
    SyncRequest::from_bytes(bytes).map(|query| codec::encode(&query))
}

/// Reads the envelope of a response with chain data.
#[inline]
pub fn catch_up_response(bytes: &[u8]) -> Option<Vec<u8>> {
    SyncResponse::from_bytes(bytes).map(|answer| codec::encode(&answer))
}

/// Returns the headers of a response, highest first, if `count` of them form a chain that ends at `last`.
#[inline]
pub fn headers_response(bytes: &[u8], count: u32, last: BlockHash) -> Option<Vec<Header>> {
    read_headers(bytes, count, last)
}

/// Returns the blocks of a response, if they have the `expected` hashes.
#[inline]
pub fn blocks_response(bytes: &[u8], expected: &[BlockHash]) -> Option<Vec<Block>> {
    read_blocks(bytes, expected)
}

/// Reads the envelope of a snapshot offer.
#[inline]
pub fn snapshot_offer(bytes: &[u8]) -> Option<Vec<u8>> {
    codec::decode::<SnapshotOffer, { catch_up::ANSWER_LIMIT }>(bytes).ok().map(|offer| codec::encode(&offer))
}

/// Reads a snapshot's finality proof. Also returns whether it proves that the given block is final.
#[inline]
pub fn finality_proof(
    bytes: &[u8],
    genesis: &Genesis,
    height: Height,
    hash: BlockHash,
) -> Option<(Vec<u8>, bool)> {
    let proof = SnapshotProof::from_bytes(bytes)?;
    Some((proof.to_bytes(), proof.proves(genesis, height, hash)))
}

/// Reads a response with contact records, and returns the addresses of the valid records.
#[inline]
pub fn contacts_response(bytes: &[u8], committee: &Committee) -> Option<Vec<String>> {
    let contacts = empty_contacts(committee);
    contacts.merge_response(bytes, true, committee.record()).ok()?;
    let records = committee.record().members.iter().filter_map(|member| contacts.find(&member.key));
    Some(records.flat_map(|contact| contact.display_addresses()).collect())
}

/// Reads a request for contact records, and returns the response of a node that has none.
#[inline]
pub fn contacts_request(bytes: &[u8], committee: &Committee) -> Option<Vec<u8>> {
    empty_contacts(committee).answer(bytes, true)
}

/// Reads a member's response about its readiness for a committee change.
#[inline]
pub fn readiness_response(bytes: &[u8], committee: &Committee) -> Option<Vec<u8>> {
    let response = codec::decode::<ReadinessResponse, { readiness::ANSWER_LIMIT }>(bytes).ok()?;
    for caught in &response.caught {
        black_box(proves(&caught.evidence, committee));
    }
    Some(codec::encode(&response))
}

/// Reads a node's response about its validator keys.
#[inline]
pub fn seats_response(bytes: &[u8], genesis: B256, sender: PeerName) -> Option<Vec<u8>> {
    let seats = codec::decode::<CandidateSeats, { queries::ANSWER_LIMIT }>(bytes).ok()?;
    black_box(seats.proven(genesis, sender));
    Some(codec::encode(&seats))
}

/// Reads a member's response about the rules that it supports and the nodes that follow it.
#[inline]
pub fn outlook_response(bytes: &[u8]) -> Option<Vec<u8>> {
    codec::decode::<CapabilityReport, { queries::ANSWER_LIMIT }>(bytes).ok().map(|seen| codec::encode(&seen))
}

/// Returns a store that does not learn addresses, and therefore never reads its directory.
#[inline]
fn empty_contacts(committee: &Committee) -> Contacts {
    Contacts::open(Path::new(""), committee.genesis(), None, false, committee.record())
}
