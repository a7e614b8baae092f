//! Seeded tests of the address book and the peer selector against attackers. They use no sockets.

use std::collections::BTreeSet;
use std::time::Duration;

use alloy_primitives::B256;

use super::address::{Address, EXPIRY};
use super::book::{AddressBook, BUCKET, BUCKETS};
use super::host_names::{self, Resolved};
use super::selector::{Action, Addresses, Connection, Event, OUTBOUND, Selector, TICK};
use super::simulation::assert_fails_only_with_mutants;
use crate::{Endpoint, Invitation, PeerAddress, PeerName, Scope};

/// The index of the first IP range (/16) that the simulated attacker controls. The ranges with lower indexes
/// hold honest peers.
const HOSTILE: u32 = 20;

/// Returns the address of test peer `number` in the public /16 range with index `group`, of which there are
/// 16,384.
fn peer(group: u32, number: u32) -> Address {
    let name = B256::left_padding_from(&[group.to_be_bytes(), number.to_be_bytes()].concat());
    let ip = (20 << 24) + (group << 16) + number % (1 << 16);
    Address { name: PeerName::from_bytes(name.0), socket: (ip.to_be_bytes(), 30300).into() }
}

/// Returns an address book without attacker addresses. Four honest peers have each advertised one address in
/// every honest IP range.
fn honest_book() -> AddressBook {
    let mut book = AddressBook::default();
    for advertiser in 0..4 {
        assert!((0..HOSTILE).all(|group| book.add(peer(group, 0), peer(advertiser, 0))));
    }
    book
}

fn selector(book: AddressBook) -> Selector {
    Selector::new(PeerName::from_bytes([0xff; 32]), &[], book)
}

/// Runs the peer selector for 30 simulated seconds from `start`, and records its connections in `outbound`.
/// Every dial succeeds.
fn fill(selector: &mut Selector, outbound: &mut Vec<Address>, start: Duration) {
    for tick in 0.. {
        if tick >= 60 && outbound.len() <= OUTBOUND {
            return;
        }
        assert!(tick < 120, "surplus connections are closed");
        let connections = outbound.iter().map(|&address| Connection { address, is_outbound: true }).collect();
        for action in
            selector.handle(Event::Tick { connections, reserved: BTreeSet::new() }, start + TICK * tick)
        {
            match action {
                Action::Dial(address) => outbound.push(address),
                Action::Evict(evicted) => outbound.retain(|address| *address != evicted),
                Action::Probe(_) | Action::RequestAddresses(_) | Action::Resolve(..) => {}
            }
        }
    }
}

/// Simulates an eclipse attack, and returns the largest number of the node's outbound connections that lead
/// to the attacker. The attacker's connections stay open, while honest connections keep closing.
fn max_attacker_connections(book: &AddressBook) -> usize {
    let is_honest = |address: &mut Address| address.socket < peer(HOSTILE, 0).socket;
    let run = |seed: u64| {
        let mut selector = selector(book.clone());
        let mut outbound = Vec::new();
        selector.book.seed = seed << 32;
        for start in (0..10).map(|round| Duration::from_secs(120 * round)) {
            fill(&mut selector, &mut outbound, start);
            assert_eq!(outbound.len(), OUTBOUND, "seed {seed}");
            for address in outbound.extract_if(.., is_honest) {
                selector.handle(Event::Closed(address), start + Duration::from_mins(1));
            }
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
    assert_eq!(max_attacker_connections(&book), OUTBOUND / 4);
}

#[test]
fn p2p_11_an_address_group_gets_one_slot_however_many_peers_advertise_it() {
    let mut book = honest_book();
    for number in 0..1_000 {
        book.add(peer(HOSTILE, number), peer(4 + number % 4, 0));
    }
    assert_eq!(max_attacker_connections(&book), 1);
}

#[test]
fn a_full_book_is_bounded_and_keeps_its_anchors_over_a_restart() {
    let mut book = honest_book();
    let before: Vec<_> = (0..OUTBOUND as u32).map(|group| peer(group, 0)).collect();
    for address in &before {
        book.record_reached(*address);
    }
    book.set_anchors(before.clone(), &[]);
    for number in 0..10_000 {
        book.add(peer(HOSTILE + number, 0), peer(HOSTILE + number / 50, 0));
    }
    assert!(book.len() <= BUCKETS * BUCKET);
    assert_eq!(book.verified().len(), OUTBOUND);

    let mut bytes = book.to_bytes(B256::ZERO);
    let mut after = Vec::new();
    fill(&mut selector(AddressBook::from_bytes(&bytes, B256::ZERO).unwrap()), &mut after, Duration::ZERO);
    let first_two = |slots: &[Address]| BTreeSet::from([slots[0], slots[1]]);
    assert_eq!(first_two(&after), first_two(&before));
    assert!(AddressBook::from_bytes(&bytes, B256::repeat_byte(1)).is_none());
    *bytes.last_mut().unwrap() ^= 1;
    assert!(AddressBook::from_bytes(&bytes, B256::ZERO).is_none());
}

#[test]
fn only_reached_addresses_are_passed_on_and_private_ones_stay_private() {
    let mut book = honest_book();
    let private = Address { socket: ([10, 0, 0, 5], 1).into(), ..peer(99, 0) };
    assert!(!book.add(private, peer(0, 0)) && book.add(private, private));
    assert_eq!(book.sample(Scope::Private, |_| true), []);
    book.record_reached(private);
    assert_eq!(
        (book.sample(Scope::Private, |_| true), book.sample(Scope::Public, |_| true)),
        (vec![private], vec![])
    );
    book.record_failure_at(private, Duration::ZERO, true);
    assert_eq!(book.sample(Scope::Private, |_| true), []);
}

#[test]
fn an_address_expires_after_days_of_failures_but_never_while_the_node_is_offline() {
    let in_the_house = Address { socket: ([10, 0, 0, 5], 1).into(), ..peer(99, 0) };
    for (connected, is_kept) in [(None, true), (Some(in_the_house), true), (Some(peer(1, 0)), false)] {
        let mut selector = selector(honest_book());
        let connections =
            connected.into_iter().map(|address| Connection { address, is_outbound: false }).collect();
        selector.handle(Event::Tick { connections, reserved: BTreeSet::new() }, Duration::ZERO);
        for step in 0..=100 {
            assert!(selector.book.sources_of(peer(9, 0)).next().is_some());
            selector.handle(Event::Closed(peer(9, 0)), EXPIRY / 100 * step);
        }
        assert_eq!(selector.book.sources_of(peer(9, 0)).next().is_some(), is_kept, "{connected:?}");
    }
}

#[test]
fn a_member_is_never_dialled_at_a_learnt_address() {
    let mut selector = selector(honest_book());
    let reserved = (1..HOSTILE).map(|group| peer(group, 0).name).collect();
    let actions = selector.handle(Event::Tick { connections: Vec::new(), reserved }, Duration::ZERO);
    assert_eq!(actions, [Action::Dial(peer(0, 0))]);
}

fn endpoint(text: &str) -> Endpoint {
    text.parse().unwrap()
}

#[test]
fn p2p_11_a_source_gains_no_slots_by_advertising_wrong_keys() {
    let mut selector = selector(honest_book());
    for number in 0..16 {
        let dialled = peer(HOSTILE + number, 0);
        selector.book.add(dialled, peer(HOSTILE, 1));
        // The host shows a new key at each dial.
        for key in 1..100 {
            let found = peer(HOSTILE + number, key).name;
            selector.handle(Event::OtherPeer { dialled, found }, Duration::ZERO);
        }
    }
    assert_eq!(selector.book.len(), honest_book().len() + 2 * 16);
    assert_eq!(max_attacker_connections(&selector.book), OUTBOUND / 4);
}

#[test]
fn p2p_11_a_full_bucket_keeps_an_unexpected_peer_until_it_has_been_dialled() {
    assert_fails_only_with_mutants(&["peers-keep-replaced-peer", "peers-evict-other-peer"], || {
        let advertiser = peer(0, 0);
        let mut selector = selector(AddressBook::default());
        for number in 0..BUCKET as u32 {
            selector.book.add(peer(1, number), advertiser);
            selector.book.record_reached(peer(1, number));
        }
        let dialled = peer(1, 0);
        let found = Address { name: peer(2, 0).name, ..dialled };
        selector.handle(Event::OtherPeer { dialled, found: found.name }, Duration::ZERO);
        selector.book.add(peer(3, 0), advertiser);
        let is_kept_before_dial = selector.book.sources_of(found).next().is_some();

        selector.handle(Event::Closed(found), TICK);
        selector.book.add(peer(3, 0), advertiser);
        is_kept_before_dial && selector.book.sources_of(found).next().is_none()
    });
}

#[test]
fn p2p_11_a_full_bucket_keeps_an_unexpected_peer_that_it_had_already_stored() {
    assert_fails_only_with_mutants(&["peers-evict-stored-other-peer"], || {
        let advertiser = peer(0, 0);
        let mut selector = selector(AddressBook::default());
        for number in 1..BUCKET as u32 {
            selector.book.add(peer(1, number), advertiser);
            selector.book.record_reached(peer(1, number));
        }
        let dialled = peer(1, 1);
        let found = Address { name: peer(2, 0).name, ..dialled };
        selector.book.add(found, advertiser);

        selector.handle(Event::OtherPeer { dialled, found: found.name }, Duration::ZERO);
        selector.book.add(peer(3, 0), advertiser);
        selector.book.sources_of(found).next().is_some()
    });
}

/// Returns an outdated address of the inbound peer in the IP range `group`.
fn former_address(group: u32, number: u32) -> Address {
    Address { socket: peer(group, 1 + number).socket, ..peer(group, 0) }
}

fn tick_with_inbound_peers(count: u32) -> Event {
    let connections = (0..count).map(|group| Connection { address: peer(group, 0), is_outbound: false });
    Event::Tick { connections: connections.collect(), reserved: BTreeSet::new() }
}

/// Returns a selector with one inbound peer in each of the first `count` IP ranges. Each peer has claimed an
/// address, and no probe of those addresses ends.
fn selector_with_inbound_peers(count: u32) -> Selector {
    let mut selector = selector(AddressBook::default());
    selector.handle(tick_with_inbound_peers(count), Duration::ZERO);
    for address in (0..count).map(|group| peer(group, 0)) {
        let addresses = Addresses { own: vec![address.socket], host_names: Vec::new(), others: Vec::new() };
        selector
            .handle(Event::Responded(Connection { address, is_outbound: false }, addresses), Duration::ZERO);
    }
    selector
}

#[test]
fn p2p_11_peers_behind_nat_do_not_delay_the_probe_of_a_former_address() {
    assert_fails_only_with_mutants(&["peers-sweep-shares-limit"], || {
        let mut selector = selector_with_inbound_peers(30);
        selector.book.add(former_address(0, 0), peer(0, 0));
        selector.handle(tick_with_inbound_peers(30), TICK).contains(&Action::Probe(former_address(0, 0)))
    });
}

#[test]
fn p2p_11_an_unexpected_peer_is_stored_although_its_address_was_evicted_during_the_probe() {
    assert_fails_only_with_mutants(&["peers-forget-attempts"], || {
        let advertiser = peer(0, 0);
        // The address is outside the advertiser's IP range, so the test tells the two possible sources apart.
        let dialled = Address { socket: peer(3, 0).socket, ..advertiser };
        let mut selector = selector_with_inbound_peers(1);
        selector.book.add(dialled, advertiser);
        assert!(selector.handle(tick_with_inbound_peers(1), TICK).contains(&Action::Probe(dialled)));
        for number in 0..BUCKET as u32 {
            selector.book.add(peer(1, number), advertiser);
        }
        assert_eq!(selector.book.sources_of(dialled).next(), None);

        let found = Address { name: peer(2, 0).name, ..dialled };
        selector.handle(Event::OtherPeer { dialled, found: found.name }, 2 * TICK);
        selector.book.sources_of(found).eq([advertiser.group()])
    });
}

#[test]
fn p2p_11_a_former_address_is_probed_every_20_seconds() {
    assert_fails_only_with_mutants(&["peers-sweep-without-pause"], || {
        let address = former_address(0, 0);
        let mut selector = selector_with_inbound_peers(1);
        selector.book.add(address, peer(0, 0));
        let mut probed_at_seconds = Vec::new();
        for second in 1..=60 {
            let now = Duration::from_secs(second);
            if selector.handle(tick_with_inbound_peers(1), now).contains(&Action::Probe(address)) {
                probed_at_seconds.push(second);
                selector.handle(Event::Probed { address, is_reached: false }, now);
            }
        }
        probed_at_seconds == [1, 21, 41]
    });
}

#[test]
fn p2p_11_the_former_addresses_of_five_sources_do_not_starve_a_sixth_source() {
    assert_fails_only_with_mutants(&["peers-sweep-ignores-sources"], || {
        let mut selector = selector_with_inbound_peers(6);
        for group in 0..5 {
            for number in 1..BUCKET as u32 {
                selector.book.add(former_address(group, number), peer(group, 0));
            }
        }
        selector.book.add(former_address(5, 0), peer(5, 0));
        let probe = Action::Probe(former_address(5, 0));
        (1..=100).any(|tick| selector.handle(tick_with_inbound_peers(6), TICK * tick).contains(&probe))
    });
}

#[test]
fn p2p_11_a_connected_peer_that_begins_to_reject_peer_exchange_is_not_probed() {
    assert_fails_only_with_mutants(&["peers-ignore-late-rejection"], || {
        let rejecting = former_address(0, 0);
        let mut selector = selector_with_inbound_peers(1);
        selector.book.add(rejecting, peer(0, 0));
        selector.handle(Event::Rejected(rejecting.name), Duration::ZERO);
        !selector.handle(tick_with_inbound_peers(1), TICK).contains(&Action::Probe(rejecting))
    });
}

#[test]
fn p2p_11_an_indirect_peer_that_no_longer_rejects_peer_exchange_is_probed_again() {
    assert_fails_only_with_mutants(&["peers-remember-rejections"], || {
        let former = former_address(1, 0);
        let informant = Connection { address: peer(0, 0), is_outbound: false };
        let mut selector = selector_with_inbound_peers(1);
        selector.book.add(former, informant.address);
        let addresses = Addresses { own: Vec::new(), host_names: Vec::new(), others: vec![peer(1, 0)] };
        selector.handle(Event::Responded(informant, addresses), Duration::ZERO);
        selector.handle(Event::Rejected(former.name), Duration::ZERO);

        let visit = Connection { address: peer(1, 0), is_outbound: false };
        let addresses = Addresses { own: Vec::new(), host_names: Vec::new(), others: Vec::new() };
        selector.handle(Event::Responded(visit, addresses), Duration::ZERO);
        selector.handle(tick_with_inbound_peers(1), TICK).contains(&Action::Probe(former))
    });
}

#[test]
fn p2p_11_an_indirect_peer_that_has_rejected_peer_exchange_is_not_probed() {
    assert_fails_only_with_mutants(&["peers-sweep-rejecting"], || {
        let rejecting = former_address(1, 0);
        let informant = Connection { address: peer(0, 0), is_outbound: false };
        let mut selector = selector_with_inbound_peers(1);
        selector.book.add(rejecting, informant.address);
        let addresses = Addresses { own: Vec::new(), host_names: Vec::new(), others: vec![peer(1, 0)] };
        selector.handle(Event::Responded(informant, addresses), Duration::ZERO);
        selector.handle(Event::Rejected(rejecting.name), Duration::ZERO);
        !selector.handle(tick_with_inbound_peers(1), TICK).contains(&Action::Probe(rejecting))
    });
}

#[test]
fn a_public_peers_host_name_never_leads_to_a_private_address() {
    let owner = peer(1, 0);
    let mut announced = AddressBook::default();
    announced.set_host_names(
        owner,
        vec![(endpoint("ben.example:1"), Vec::new()), (endpoint("nas.lan:1"), Vec::new())],
    );
    let mut invited = AddressBook::default();
    let peers = vec![
        PeerAddress::new(peer(0, 0).name, endpoint("ann.example:1")),
        PeerAddress::new(owner.name, endpoint("ben.example:1")),
    ];
    invited.add_invitation(&Invitation { genesis: B256::ZERO, peers });

    for book in [announced, invited] {
        let mut selector = selector(AddressBook::from_bytes(&book.to_bytes(B256::ZERO), B256::ZERO).unwrap());
        let tick = || Event::Tick { connections: Vec::new(), reserved: BTreeSet::new() };
        let name = PeerAddress::new(owner.name, endpoint("ben.example:1"));
        assert_eq!(selector.handle(tick(), Duration::ZERO), [Action::Resolve(name.clone(), Scope::Public)]);
        let sockets = vec![([127, 0, 0, 1], 1).into(), ([10, 0, 0, 5], 1).into(), owner.socket];
        selector
            .handle(Event::Resolved(Resolved { peer: owner.name, endpoint: name.endpoint, sockets }), TICK);
        assert_eq!(selector.book.len(), 1);
        assert_eq!(selector.handle(tick(), TICK), [Action::Dial(owner)]);
    }
}

#[test]
fn a_flood_of_host_names_is_bounded_and_keeps_a_name_that_has_worked() {
    let mut book = AddressBook::default();
    let friend = peer(HOSTILE, 0);
    book.add(friend, friend);
    book.record_reached(friend);
    book.set_host_names(friend, vec![(endpoint("ben.example:1"), vec![friend.socket])]);
    let long_name = endpoint(&format!("{}example:1", format!("{}.", "a".repeat(60)).repeat(4)));
    for number in 1..100 {
        book.set_host_names(peer(HOSTILE, number), vec![(long_name.clone(), Vec::new())]);
    }
    assert_eq!(book.host_names.iter().count(), host_names::PER_SOURCE);
    for number in 1..1_000 {
        book.set_host_names(peer(HOSTILE + number, 0), vec![(long_name.clone(), vec![friend.socket; 8])]);
    }
    assert_eq!(book.host_names.iter().count(), host_names::CAPACITY);
    let book = AddressBook::from_bytes(&book.to_bytes(B256::ZERO), B256::ZERO).unwrap();
    assert_eq!(book.reachable_by_name(), [PeerAddress::new(friend.name, endpoint("ben.example:1"))]);
}

#[test]
fn a_host_name_is_passed_on_only_while_it_is_announced_and_leads_to_its_peer() {
    let mut book = AddressBook::default();
    let friend = peer(1, 0);
    book.add(friend, friend);
    book.record_reached(friend);
    for (sockets, is_passed_on) in [(vec![peer(2, 0).socket], false), (vec![friend.socket], true)] {
        book.set_host_names(friend, vec![(endpoint("ben.example:1"), sockets)]);
        assert_eq!(book.reachable_by_name() != book.reachable(), is_passed_on);
    }
    book.set_host_names(friend, Vec::new());
    assert_eq!(book.reachable_by_name(), book.reachable());
}
