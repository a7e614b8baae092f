//! Pins the bytes of peer exchange, like [`crate::golden`]. The request is empty.

use std::net::Ipv6Addr;

use alloy_primitives::hex;
use synod_types::codec;

use super::Answer;
use super::address::Address;
use crate::PeerName;

#[test]
fn the_response_keeps_its_encoding() {
    let others = vec![
        Address { name: PeerName::from_bytes([4; 32]), socket: ([192, 0, 2, 9], 30_300).into() },
        Address { name: PeerName::from_bytes([6; 32]), socket: (Ipv6Addr::LOCALHOST, 30_301).into() },
    ];
    let expected = hex!(
        "0000000000000001" "0000000000000003" "6f776e"
        "0000000000000002"
        "0404040404040404040404040404040404040404040404040404040404040404"
        "00000000" "c0000209" "765c"
        "0606060606060606060606060606060606060606060606060606060606060606"
        "00000001" "00000000000000000000000000000001" "765d"
    );
    assert_eq!(codec::encode(&Answer { own: vec!["own".to_owned()], others }), expected);
}
