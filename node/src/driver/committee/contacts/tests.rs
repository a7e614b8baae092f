//! Tests which contact records are accepted, and how they spread.

use std::path::Path;

use synod_consensus_core::committee::MemberIndex;
use synod_network::PeerName;
use synod_types::committee::EpochRecord;
use synod_types::{B256, Epoch, PublicKey, SecretKey};

use super::statement::{ConnectedMembers, Contact, SignedContact};
use super::{Contacts, OwnContact};
use crate::driver::committee::fixture::Four;
use crate::driver::committee::seat::keys::OwnKeys;

const GENESIS: B256 = B256::repeat_byte(1);
const NOBODY: ConnectedMembers = ConnectedMembers::none(Epoch(0));

fn key(seed: u8) -> SecretKey {
    SecretKey::from_seed(&[seed; 32])
}

fn peer(seed: u8) -> PeerName {
    PeerName::from_bytes([seed; 32])
}

/// The fixture's members have the keys 1 to 4.
fn record() -> EpochRecord {
    Four::new(1).committee.record().clone()
}

/// The contacts of the node with this key, which listens at `address`.
fn book(folder: &Path, seed: u8, address: &str) -> Contacts {
    let own = OwnContact {
        keys: OwnKeys::of(key(seed)),
        peer: peer(seed),
        addresses: vec![address.to_owned()],
        nat: None,
    };
    Contacts::open(folder, GENESIS, Some(own), true, &record())
}

struct Node {
    contacts: Contacts,
    _folder: tempfile::TempDir,
}

impl Node {
    fn new(seed: u8, address: &str) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let contacts = book(folder.path(), seed, address);
        contacts.update(&record(), true, NOBODY, 1_000);
        Self { contacts, _folder: folder }
    }

    /// Asks another node, over loopback or from another machine.
    fn sync_from(&self, other: &Self, over_loopback: bool) {
        let answer = other.contacts.answer(&self.contacts.query(), over_loopback).unwrap();
        self.contacts.merge_response(&answer, over_loopback, &record()).unwrap();
    }

    fn contact_of(&self, seed: u8) -> Option<Contact> {
        self.contacts.find(&key(seed).public())
    }

    /// The members to dial, by the first byte of their names, and whether they are on this machine.
    fn dial_targets(&self) -> Vec<(u8, bool)> {
        let peers = self.contacts.peers_to_connect();
        let mut dials: Vec<_> = peers.iter().map(|peer| (peer.name.as_bytes()[0], peer.is_near)).collect();
        dials.sort_unstable();
        dials
    }
}

fn contact(seed: u8, counter: u64, addresses: usize) -> Contact {
    let addresses = vec!["/ip4/192.0.2.1/tcp/1".to_owned(); addresses];
    let mut contact = Contact::new(key(seed).public(), peer(seed), addresses, true, NOBODY);
    contact.counter = counter;
    contact
}

/// Gives a node one contact, as a peer would.
fn receive_contact(node: &Node, signed: &SignedContact) {
    let answer = synod_types::codec::encode(&vec![(signed.clone(), false)]);
    node.contacts.merge_response(&answer, false, &record()).unwrap();
}

#[test]
fn a_member_learns_all_addresses_through_one_known_member() {
    let [late, known, third] =
        [(1, "/ip4/192.0.2.1/tcp/1"), (2, "/ip4/192.0.2.2/tcp/1"), (3, "/dns4/rome.example/tcp/1")]
            .map(|(seed, address)| Node::new(seed, address));
    known.sync_from(&third, false);
    late.sync_from(&known, false);
    assert_eq!(late.dial_targets(), [(2, false), (3, false)]);
    assert_eq!(late.contact_of(3).unwrap().display_addresses(), ["/dns4/rome.example/tcp/1"]);
    // Contacts that the asker has are not sent again.
    let nothing = known.contacts.answer(&late.contacts.query(), false).unwrap();
    assert_eq!(nothing, synod_types::codec::encode(&Vec::<(SignedContact, bool)>::new()));
}

#[test]
fn only_the_newest_contact_signed_by_a_member_for_this_network_is_stored() {
    let node = Node::new(1, "/ip4/192.0.2.1/tcp/1");
    receive_contact(&node, &SignedContact::new(contact(9, 5, 1), &key(9), GENESIS));
    assert_eq!(node.contact_of(9), None, "not a member");
    receive_contact(&node, &SignedContact::new(contact(2, 5, 1), &key(3), GENESIS));
    receive_contact(&node, &SignedContact::new(contact(2, 5, 1), &key(2), B256::repeat_byte(7)));
    receive_contact(&node, &SignedContact::new(contact(2, 5, 5), &key(2), GENESIS));
    assert_eq!(node.contact_of(2), None, "forged, from another network, or with five addresses");
    receive_contact(&node, &SignedContact::new(contact(2, 5, 4), &key(2), GENESIS));
    assert_eq!(node.contact_of(2).unwrap().counter, 5);
    receive_contact(&node, &SignedContact::new(contact(2, 4, 1), &key(2), GENESIS));
    assert_eq!(node.contact_of(2).unwrap().counter, 5, "an older contact does not replace a newer one");

    let mut smaller = record();
    smaller.members.remove(1);
    node.contacts.update(&smaller, true, NOBODY, 1_000);
    assert_eq!(node.contact_of(2), None, "it is no longer a member");
}

#[test]
fn a_loopback_address_is_used_only_if_it_was_relayed_entirely_over_loopback() {
    let [here, beside, far] =
        [(1, "/ip4/127.0.1.2/tcp/1"), (2, "/ip4/127.0.1.3/tcp/1"), (3, "/ip4/192.0.2.3/tcp/1")]
            .map(|(seed, address)| Node::new(seed, address));
    far.sync_from(&here, false);
    beside.sync_from(&far, false);
    assert_eq!(beside.dial_targets(), [(1, false), (3, false)], "it came from another machine");
    beside.sync_from(&here, true);
    assert_eq!(beside.dial_targets(), [(1, true), (3, false)], "the same contact, heard on this machine");
    far.sync_from(&beside, false);
    assert_eq!(far.dial_targets(), [(1, false), (2, false)]);
}

#[test]
fn a_member_that_lost_its_disk_continues_above_its_previous_contact_counter() {
    let [old, other] =
        [(1, "/ip4/192.0.2.1/tcp/1"), (2, "/ip4/192.0.2.2/tcp/1")].map(|(s, a)| Node::new(s, a));
    old.contacts.update(&record(), false, NOBODY, 9_000);
    other.sync_from(&old, false);
    assert_eq!(other.contact_of(1).unwrap().counter, 9_000);
    // The new disk is empty, and the clock is behind.
    let again = Node::new(1, "/ip4/192.0.2.9/tcp/1");
    again.sync_from(&other, false);
    again.contacts.update(&record(), true, NOBODY, 2_000);
    other.sync_from(&again, false);
    let known = other.contact_of(1).unwrap();
    assert_eq!((known.counter, known.display_addresses()), (9_001, vec!["/ip4/192.0.2.9/tcp/1".to_owned()]));
    again.contacts.update(&record(), true, NOBODY, 50_000);
    assert_eq!(again.contact_of(1).unwrap().counter, 9_001, "nothing has changed");
}

#[test]
fn contacts_survive_a_restart_and_are_learnt_again_after_file_damage() {
    let folder = tempfile::tempdir().unwrap();
    let other = Node::new(2, "/ip4/192.0.2.2/tcp/1");
    let learn = || {
        let contacts = book(folder.path(), 1, "/ip4/192.0.2.1/tcp/1");
        let answer = other.contacts.answer(&contacts.query(), false).unwrap();
        contacts.merge_response(&answer, false, &record()).unwrap();
        assert!(contacts.is_unsaved());
        contacts.save().unwrap();
        assert!(!contacts.is_unsaved());
    };
    let remembered = || book(folder.path(), 1, "").find(&key(2).public()).is_some();
    learn();
    assert!(remembered());

    let path = folder.path().join("members.json");
    let text = std::fs::read_to_string(&path).unwrap();
    let moved = text.replace("192.0.2.2", "192.0.2.3");
    for damage in [&text[..text.len() / 2], "", "\0\0\0", "[]", "{}", moved.as_str()] {
        std::fs::write(&path, damage).unwrap();
        assert!(!remembered(), "{damage:?}");
        learn();
        assert!(remembered());
    }
}

#[test]
fn a_follower_dials_all_members_unless_it_is_behind_proxies() {
    let folder = tempfile::tempdir().unwrap();
    let members = [1, 2, 3, 4].map(|seed| Node::new(seed, "/ip4/192.0.2.1/tcp/1"));
    let hear = |contacts: &Contacts| {
        for member in &members {
            let answer = member.contacts.answer(&contacts.query(), false).unwrap();
            contacts.merge_response(&answer, false, &record()).unwrap();
        }
        contacts.peers_to_connect().len()
    };
    assert_eq!(hear(&Contacts::open(folder.path(), GENESIS, None, true, &record())), 4);
    assert_eq!(hear(&book(folder.path(), 9, "")), 4, "its key belongs to no member");
    assert_eq!(hear(&Contacts::open(folder.path(), GENESIS, None, false, &record())), 0);
}

#[test]
fn malformed_or_oversized_contact_messages_are_rejected() {
    let node = Node::new(1, "/ip4/192.0.2.1/tcp/1");
    assert!(node.contacts.answer(&[1, 2, 3], false).is_none());
    assert!(node.contacts.merge_response(&[255; 40], false, &record()).is_err());
    let many = vec![(SignedContact::new(contact(2, 1, 0), &key(2), GENESIS), false); 65];
    assert!(node.contacts.merge_response(&synod_types::codec::encode(&many), false, &record()).is_err());
}

#[test]
fn a_list_of_connected_members_is_valid_only_in_its_epoch() {
    let links =
        ConnectedMembers::new(Epoch(3), [MemberIndex(0), MemberIndex(5), MemberIndex(63)].into_iter());
    assert_eq!(links.in_epoch(Epoch(3)), Some(vec![0, 5, 63]));
    assert_eq!(links.in_epoch(Epoch(4)), None, "the indexes may mean other members now");
}

/// The signed bytes must not change. Another order or width would make releases disagree.
#[test]
fn the_signed_bytes_of_a_contact_keep_their_encoding() {
    let signed = SignedContact::new(contact(2, 5, 1), &key(2), GENESIS);
    assert!(signed.is_valid(GENESIS));
    let bytes = synod_types::codec::encode(&signed.contact);
    let text = b"/ip4/192.0.2.1/tcp/1";
    let member: PublicKey = key(2).public();
    assert_eq!(bytes[..32], member.0);
    assert!(bytes.windows(text.len()).any(|window| window == text));
}
