//! Fuzzes what a node needs to join a network: the invitation code, peer addresses and the genesis. Addresses
//! are only parsed, and never resolved or dialled.

use std::hint::black_box;

use synod_hostile::Decoder;
use synod_ledger::testing;
use synod_network::{Endpoint, Invitation, NetworkKey, PeerAddress};
use synod_types::genesis::Ordering;
use synod_types::hash::sha256;
use synod_types::{B256, Genesis};

use crate::chain::Consortium;
use crate::oracles::{parser, text_round_trip};

const PREFIX: &str = "synod1";
const CHECKSUM_BYTES: usize = 4;
/// Longer content fits in no code, and encoding it in base58 would take quadratic time.
const CONTENT_LIMIT: usize = 1_500;
const ENDPOINTS: [&str; 3] = ["10.0.0.1:30300", "/ip6/fd00::1/tcp/30300", "/dns4/paris.example/tcp/30300"];

/// Builds the target.
pub fn decoders() -> Vec<Decoder> {
    let name = NetworkKey::from_bytes([7; 32]).name();
    let peer = |text: &str| PeerAddress::new(name, text.parse::<Endpoint>().expect("the seed is valid"));
    let invitation = Invitation { genesis: B256::repeat_byte(3), peers: ENDPOINTS.map(peer).into() };
    let code = invitation.to_string();
    vec![
        text_round_trip::<Invitation>("invitation code", &[&code, &format!("\"{code}\".\n")]),
        invitation_content(&code),
        text_round_trip::<PeerAddress>(
            "peer address",
            &[&invitation.peers[0].to_string(), &invitation.peers[2].to_string()],
        ),
        text_round_trip::<Endpoint>("endpoint", &ENDPOINTS),
        genesis(),
    ]
}

/// The input is the content of a code, without its checksum and its base58 encoding. Host names are read in
/// any case, so the content is not canonical.
fn invitation_content(sample: &str) -> Decoder {
    let mut content = bs58::decode(&sample[PREFIX.len()..]).into_vec().expect("a code is base58");
    content.truncate(content.len() - CHECKSUM_BYTES);
    parser("invitation content", vec![content], |content| {
        if content.len() > CONTENT_LIMIT {
            return false;
        }
        let bytes = [content, &sha256(&[content])[..CHECKSUM_BYTES]].concat();
        let Ok(invitation) = format!("{PREFIX}{}", bs58::encode(bytes).into_string()).parse::<Invitation>()
        else {
            return false;
        };
        assert_eq!(invitation.to_string().parse().as_ref(), Ok(&invitation));
        true
    })
}

fn genesis() -> Decoder {
    let mined = testing::genesis().to_json();
    let consortium = Consortium::new(Ordering::Pbft).genesis.to_json();
    Decoder::text("genesis", &[&mined, &consortium], |text| {
        let genesis = Genesis::from_json(text).ok()?;
        black_box((genesis.supply(), genesis.initial_base_fee()));
        let written = genesis.to_json();
        assert_eq!(Genesis::from_json(&written).ok().map(|read| read.hash()), Some(genesis.hash()));
        Some(written)
    })
}
