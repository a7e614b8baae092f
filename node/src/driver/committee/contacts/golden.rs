//! Pins the encodings of the exchange of contact records. See [`crate::driver::golden`].

use synod_consensus_core::committee::MemberIndex;
use synod_network::PeerName;
use synod_types::{Epoch, SecretKey};

use super::statement::ConnectedMembers;
use super::{Contacts, OwnContact};
use crate::driver::committee::fixture::Four;
use crate::driver::committee::seat::keys::OwnKeys;
use crate::driver::golden::Samples;

#[test]
fn contact_messages_keep_their_encoding() {
    let committee = Four::new(1).committee;
    let own = OwnContact {
        keys: OwnKeys::of(SecretKey::from_seed(&[1; 32])),
        peer: PeerName::from_bytes([0x9e; 32]),
        addresses: vec!["/ip4/192.0.2.9/tcp/30300".to_owned()],
        nat: None,
    };
    let folder = tempfile::tempdir().unwrap();
    let contacts = Contacts::open(folder.path(), committee.genesis(), Some(own), true, committee.record());
    let request_for_all = contacts.query();
    let links = ConnectedMembers::new(Epoch(2), [1, 3].map(MemberIndex).into_iter());
    contacts.update(committee.record(), true, links, 1_000);

    let mut samples = Samples::default();
    samples.add_bytes("contacts/request", &contacts.query());
    samples.add_bytes("contacts/response", &contacts.answer(&request_for_all, true).unwrap());
    samples.assert_matches(include_str!("golden.txt"));
}
