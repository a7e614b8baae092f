//! The address book against attackers, with seeds and without sockets.

use std::collections::BTreeSet;
use std::time::Duration;

use alloy_primitives::B256;

use super::book::{Address, AddressBook, BUCKET, BUCKETS, OUTBOUND, Slot};
use crate::{PeerName, Scope};

/// The groups below this one are honest.
const HOSTILE: u32 = 20;

/// A peer in one of 16,384 public address groups.
fn peer(group: u32, number: u32) -> Address {
    let name = B256::left_padding_from(&[group.to_be_bytes(), number.to_be_bytes()].concat());
    let ip = (20 << 24) + (group << 16) + number % (1 << 16);
    Address { name: PeerName::from_bytes(name.0), socket: (ip.to_be_bytes(), 30300).into() }
}

/// Four honest peers have each told of all honest groups.
fn honest_book() -> AddressBook {
    let mut book = AddressBook::default();
    for teller in 0..4 {
        assert!((0..HOSTILE).all(|group| book.add(peer(group, 0), peer(teller, 0))));
    }
    book
}

fn fill(book: &mut AddressBook, outbound: &mut Vec<Slot>, now: Duration) {
    while let Some(slot) = book.choose(outbound, &BTreeSet::new(), now) {
        book.reached(slot.address);
        outbound.push(slot);
    }
}

/// The most slots that the attacker gets, if it keeps every one while honest connections end again and again.
fn most_captured(book: &AddressBook) -> usize {
    let is_honest = |slot: &mut Slot| slot.address.socket < peer(HOSTILE, 0).socket;
    let run = |seed: u64| {
        let (mut book, mut outbound) = (book.clone(), Vec::new());
        book.seed = seed << 32;
        for now in (0..10).map(|minute| Duration::from_secs(60 * minute)) {
            fill(&mut book, &mut outbound, now);
            assert_eq!(outbound.len(), OUTBOUND, "seed {seed}");
            outbound.extract_if(.., is_honest).for_each(|slot| book.failed(slot.address, now));
        }
        outbound.len()
    };
    (0..10).map(run).max().unwrap()
}

#[test]
fn p2p_11_a_source_of_100_000_addresses_gets_a_quarter_of_the_slots() {
    let mut book = honest_book();
    for number in 0..100_000 {
        // New names and neighbouring addresses do not make it another source.
        book.add(peer(HOSTILE + number % 16_000, number), peer(HOSTILE, number));
    }
    assert_eq!(book.len(), honest_book().len() + BUCKET);
    assert_eq!(most_captured(&book), OUTBOUND / 4);
}

#[test]
fn p2p_11_an_address_group_gets_one_slot_whoever_tells_of_it() {
    let mut book = honest_book();
    for number in 0..1_000 {
        book.add(peer(HOSTILE, number), peer(4 + number % 4, 0));
    }
    assert_eq!(most_captured(&book), 1);
}

#[test]
fn a_full_book_is_bounded_and_keeps_its_anchors_over_a_restart() {
    let (mut book, mut before, mut after) = (honest_book(), Vec::new(), Vec::new());
    fill(&mut book, &mut before, Duration::ZERO);
    book.set_anchors(before.iter().map(|slot| slot.address).collect());
    for number in 0..10_000 {
        book.add(peer(HOSTILE + number, 0), peer(HOSTILE + number / 50, 0));
    }
    assert!(book.len() <= BUCKETS * BUCKET);
    assert_eq!(book.verified().len(), OUTBOUND);

    let mut bytes = book.to_bytes(B256::ZERO);
    fill(&mut AddressBook::from_bytes(&bytes, B256::ZERO).unwrap(), &mut after, Duration::ZERO);
    let first_two = |slots: &[Slot]| BTreeSet::from([slots[0].address, slots[1].address]);
    assert_eq!(first_two(&after), first_two(&before));
    assert!(AddressBook::from_bytes(&bytes, B256::repeat_byte(1)).is_none());
    *bytes.last_mut().unwrap() ^= 1;
    assert!(AddressBook::from_bytes(&bytes, B256::ZERO).is_none());
}

#[test]
fn only_reached_addresses_are_passed_on_and_private_ones_stay_private() {
    let (mut book, private) = (honest_book(), Address { socket: ([10, 0, 0, 5], 1).into(), ..peer(99, 0) });
    assert!(!book.add(private, peer(0, 0)) && book.add(private, private));
    assert_eq!(book.sample(Scope::Private), []);
    book.reached(private);
    assert_eq!((book.sample(Scope::Private), book.sample(Scope::Public)), (vec![private], vec![]));
    book.failed(private, Duration::ZERO);
    assert_eq!(book.sample(Scope::Private), []);
}
