//! Simulates networks of 3 to 30 peer selectors under seeded faults, and runs one scenario for each selection
//! rule.
//!
//! `SYNOD_PEER_SEEDS` sets the number of random networks, and `SYNOD_PEER_SEED` replays a single seed.
//!
//! The faults are NAT, firewalls, changing and swapped addresses, dynamic DNS names, sleep, outages,
//! partitions, restarts, shared subnets and IPv6-only hosts. All nodes must form one network within 60
//! simulated seconds, if the addresses and names that they know allow it. A node whose address book is full may
//! forget outdated addresses. The limits on inbound connections are not modelled.

#![allow(clippy::unwrap_used, clippy::print_stdout)]

mod world;

use rand_chacha::ChaCha8Rng;
use rand_core::{Rng, SeedableRng};
use synod_types::mutant;

use self::world::{Uplink, World};
use super::selector::OUTBOUND;

const FOUNDER: usize = 0;

#[test]
fn p2p_11_random_networks_reconnect_within_a_minute() {
    let number = |variable| std::env::var(variable).ok().map(|text| text.parse::<u64>().unwrap());
    let seeds = match number("SYNOD_PEER_SEED") {
        Some(seed) => seed..seed + 1,
        None => synod_hostile::seed_range(number("SYNOD_PEER_SEEDS").unwrap_or(7)),
    };
    for seed in seeds {
        if let Err(problem) = random_network(seed) {
            panic!(
                "{problem}\nreplay: SYNOD_PEER_SEED={seed} cargo test -p synod-network --lib random_networks"
            );
        }
    }
}

#[test]
fn p2p_11_the_inviter_is_found_at_its_new_address() {
    assert_fails_only_with_mutants(&["peers-configured-only"], || {
        let mut world =
            network_of([Uplink::accepting_inbound(0), Uplink::accepting_inbound(1), Uplink::behind_nat(2)]);
        world.hosts[FOUNDER].uplink.lease += 1;
        world.run(60);
        world.hosts[1].is_asleep = true;
        world.run_and_check_reconnection().is_ok()
    });
}

#[test]
fn p2p_11_nodes_in_one_subnet_do_not_depend_on_the_founder() {
    assert_fails_only_with_mutants(&["peers-strict-quotas"], || {
        let mut world = network_of([Uplink::accepting_inbound(0); 5]);
        world.hosts[FOUNDER].is_asleep = true;
        let networks = world.component_labels();
        networks[1..].iter().all(|network| *network == networks[1])
    });
}

#[test]
fn p2p_11_an_address_that_was_never_reached_survives_hours_offline() {
    assert_fails_only_with_mutants(&["peers-forget-early", "peers-long-backoff"], || {
        let mut world = network_of([Uplink::accepting_inbound(0), Uplink::accepting_inbound(1)]);
        world.hosts[1].is_asleep = true;
        let laptop = world.join(Uplink::behind_nat(2), Some(FOUNDER));
        world.run(5);
        world.hosts[laptop].uplink.is_online = false;
        world.hosts[FOUNDER].is_asleep = true;
        world.run(7_200);
        world.hosts[1].is_asleep = false;
        world.hosts[laptop].uplink.is_online = true;
        world.run_and_check_reconnection().is_ok()
    });
}

#[test]
fn p2p_11_a_partitioned_network_reconnects_although_both_halves_have_full_slots() {
    assert_fails_only_with_mutants(&["peers-no-visits"], || {
        // Only the host behind NAT has both families, and either half can fill its slots.
        let both_families = Uplink { has_ipv6: true, ..Uplink::accepting_inbound(0) };
        let mut world = network_of([both_families].into_iter().chain((1..11).map(Uplink::accepting_inbound)));
        let bridge = world.join(Uplink { is_behind_nat: true, group: 11, ..both_families }, Some(FOUNDER));
        world.run(10);
        for group in 12..22 {
            world.join(Uplink { has_ipv4: false, group, ..both_families }, Some(FOUNDER));
        }
        world.run(20);
        world.hosts[FOUNDER].is_asleep = true;
        for host in &mut world.hosts[bridge + 1..] {
            host.uplink.side = 1;
        }
        world.run(45);
        for host in &mut world.hosts {
            host.uplink.side = 0;
        }
        world.run_and_check_reconnection().is_ok()
    });
}

#[test]
fn p2p_11_an_attacker_who_fills_the_slots_during_an_outage_loses_them_afterwards() {
    assert_fails_only_with_mutants(&["peers-provisional-stays", "peers-provisional-anchor"], || {
        let mut world = network_of((0..10).map(Uplink::accepting_inbound).chain([Uplink::behind_nat(10)]));
        let victim = 10;
        for _ in 0..10 {
            let attacker = world.join(Uplink::accepting_inbound(99), Some(FOUNDER));
            world.hosts[attacker].is_attacker = true;
        }
        world.run(20);
        world.hosts[FOUNDER].is_asleep = true;
        world.hosts[victim].uplink.side = 1;
        world.run(45);
        let captured = world.outbound_attacker_addresses(victim);
        assert!(captured.len() >= OUTBOUND, "{captured:?}");
        let anchors =
            captured.iter().filter(|address| world.hosts[victim].selector.book.is_anchor(address)).count();

        world.hosts[victim].uplink.side = 0;
        // The attacker keeps the one slot of its group, and may be having a visit.
        anchors <= 1
            && world.run_and_check_reconnection().is_ok()
            && world.outbound_attacker_addresses(victim).len() <= 2
    });
}

#[test]
fn p2p_11_hosts_that_get_each_others_addresses_reconnect() {
    assert_fails_only_with_mutants(&["peers-ignore-other-peer"], || {
        let mut world = network_of([Uplink::accepting_inbound(0); 3]);
        world.swap_addresses(0, 1);
        world.swap_addresses(1, 2);
        (0..3).for_each(|index| world.restart(index));
        world.run_and_check_reconnection().is_ok()
    });
}

#[test]
fn p2p_11_a_host_is_found_at_the_former_address_of_a_connected_peer() {
    assert_fails_only_with_mutants(&["peers-skip-former-addresses"], || {
        let mut world = network_of([Uplink::accepting_inbound(0), Uplink::accepting_inbound(1)]);
        let newcomer = world.join(Uplink::accepting_inbound(2), None);
        world.swap_addresses(1, newcomer);
        world.restart(1);
        world.hosts[newcomer].is_asleep = true;
        world.run(30);
        world.hosts[newcomer].is_asleep = false;
        world.run_and_check_reconnection().is_ok()
    });
}

#[test]
fn p2p_11_hosts_are_found_at_the_former_addresses_of_indirect_peers() {
    assert_fails_only_with_mutants(&["peers-skip-indirect-addresses"], || {
        let mut world = network_of((0..16).map(Uplink::accepting_inbound));
        let finder = world.join(Uplink::behind_nat(16), Some(FOUNDER));
        world.run(10);
        let indirect: Vec<_> = (0..finder).filter(|host| !world.are_connected(finder, *host)).collect();
        // The finder also visits an arbitrary address every 30 seconds, which cannot find four hosts.
        for &former_owner in &indirect[..4] {
            join_at_address_of(&mut world, former_owner, finder);
        }
        world.run(40);
        world.hosts.iter_mut().for_each(|host| host.is_asleep = false);
        world.run_and_check_reconnection().is_ok()
    });
}

#[test]
fn p2p_11_a_peer_is_followed_through_its_host_name_after_a_restart() {
    assert_fails_only_with_mutants(&["peers-forget-host-names"], || {
        let mut world =
            network_of([Uplink::accepting_inbound(0), Uplink::accepting_inbound(1), Uplink::behind_nat(2)]);
        world.hosts[1].has_host_name = true;
        world.run(20);
        world.hosts[FOUNDER].is_asleep = true;
        world.hosts[1].uplink.lease += 1;
        world.restart(2);
        world.run_and_check_reconnection().is_ok()
    });
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn random_networks_catch_the_mutants_that_forget_host_names_or_ignore_peers() {
    for id in ["peers-forget-host-names", "peers-ignore-other-peer", "peers-skip-indirect-addresses"] {
        let seed = (0..500).find(|seed| mutant::with(id, || random_network(*seed).is_err()));
        println!("{id}: seed {seed:?}");
        assert!(seed.is_some(), "the mutant {id} survives");
    }
}

pub(super) fn assert_fails_only_with_mutants(mutants: &[&str], scenario: impl Fn() -> bool) {
    assert!(scenario());
    for id in mutants {
        assert!(!mutant::with(id, &scenario), "the mutant {id} survives");
    }
}

/// Builds a simulated network in which the first host is the configured peer of all other hosts.
fn network_of(uplinks: impl IntoIterator<Item = Uplink>) -> World {
    let mut world = World::new(0);
    for uplink in uplinks {
        let inviter = if world.hosts.is_empty() { None } else { Some(FOUNDER) };
        world.join(uplink, inviter);
    }
    world.run(10);
    world
}

fn random_network(seed: u64) -> Result<(), String> {
    let mut random = ChaCha8Rng::seed_from_u64(seed);
    let mut below = |bound: usize| random.next_u32() as usize % bound;
    let size = [3, 4, 5, 7, 10, 16, 30][seed as usize % 7];
    let groups = [1, 3, 200][below(3)];
    let nat_percent = [0, 40, 80][below(3)];

    let mut world = World::new(seed);
    world.join(Uplink { has_ipv6: true, ..Uplink::accepting_inbound(0) }, None);
    for index in 1..size {
        let (has_ipv4, has_ipv6) = [(true, false), (true, false), (true, true), (false, true)][below(4)];
        let is_behind_nat = below(100) < nat_percent;
        let inviter = Some(below(index)).filter(|inviter| !world.hosts[*inviter].uplink.is_behind_nat);
        let uplink =
            Uplink { has_ipv4, has_ipv6, is_behind_nat, ..Uplink::accepting_inbound(below(groups) as u8) };
        world.join(uplink, inviter.or(Some(FOUNDER)));
        world.hosts[index].has_host_name = below(4) == 0;
    }
    world.run(15);

    for _ in 0..2 {
        for _ in 0..6 {
            let index = below(size);
            match below(9) {
                0 | 1 => world.hosts[index].uplink.lease += 1,
                2 => world.hosts[index].is_asleep = true,
                3 => world.hosts[index].uplink.is_online = false,
                4 => world.restart(index),
                5 => world.hosts[FOUNDER].is_asleep = true,
                6 => world.swap_addresses(index, below(size)),
                // A whole class comes back, and the addresses are dealt anew.
                7 => (0..size).for_each(|host| world.swap_addresses(host, below(size))),
                _ => world.hosts.iter_mut().for_each(|host| host.uplink.side = below(2) as u8),
            }
            world.run(below(20) as u64);
        }
        // The faults end, but a founder who has left does not return.
        for (index, host) in world.hosts.iter_mut().enumerate() {
            host.is_asleep &= index == FOUNDER;
            host.uplink.is_online = true;
            host.uplink.side = 0;
        }
        world.run_and_check_reconnection()?;
    }

    // Only one host can reach each newcomer. Otherwise, any host's success would hide the failures of the rest.
    for _ in 0..3 {
        let former_owner = below(size);
        let newcomer = join_at_address_of(&mut world, former_owner, below(size));
        world.run(below(40) as u64);
        world.hosts[newcomer].is_asleep = false;
    }
    world.run_and_check_reconnection()
}

/// Moves the host `former_owner` to a new address, and gives its old address to a new, sleeping host. The new
/// host knows no peer, and only the host `finder` can reach it. Returns the new host's index.
fn join_at_address_of(world: &mut World, former_owner: usize, finder: usize) -> usize {
    let uplink = Uplink { is_behind_nat: false, ..world.hosts[former_owner].uplink };
    let newcomer = world.join(uplink, None);
    world.swap_addresses(former_owner, newcomer);
    world.hosts[newcomer].admits_only = Some(finder);
    world.hosts[newcomer].is_asleep = true;
    newcomer
}
