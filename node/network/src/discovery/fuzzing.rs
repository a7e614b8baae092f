//! Gives the fuzz targets in `testnet/fuzz` access to the decoder of peer exchange responses.

use std::net::SocketAddr;

use synod_types::codec;

use super::address::Address;
use super::book::AddressBook;
use super::{ANSWER_LIMIT, Answer};
use crate::{Endpoint, PeerName};

/// Decodes a peer exchange response that came from `sender`, and files its addresses in a new address book.
/// Returns the re-encoded response, and the book.
#[inline]
pub fn address_response(bytes: &[u8], sender: SocketAddr) -> Option<(Vec<u8>, AddressBook)> {
    let answer = codec::decode::<Answer, ANSWER_LIMIT>(bytes).ok()?;
    let sender = Address { name: PeerName::from_bytes([1; 32]), socket: sender };
    let own_sockets = answer.own.iter().filter_map(|text| text.parse::<Endpoint>().ok()?.socket());
    let own = own_sockets.map(|socket| Address { socket, ..sender });
    let mut book = AddressBook::default();
    for address in own.chain(answer.others.iter().copied()) {
        book.add(address, sender);
    }
    Some((codec::encode(&answer), book))
}
