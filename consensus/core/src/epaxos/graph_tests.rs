//! Compares the algorithms with exhaustive searches on random graphs.
use std::collections::BTreeMap;

use super::*;
use crate::committee::MemberIndex;
use crate::random::Random;

type Committed = BTreeMap<Vertex, Vector>;

/// Up to four instances in each of three rows. Some are not committed.
fn random_graph(random: &mut Random, holes: u64) -> Committed {
    let lengths: Vec<u64> = (0..3).map(|_| random.below(5)).collect();
    let mut committed = Committed::new();
    for (member, length) in (0..).map(MemberIndex).zip(&lengths) {
        for number in 1..=*length {
            let mut deps: Vec<u64> = lengths.iter().map(|length| random.below(length + 1)).collect();
            for reach in &mut deps {
                *reach = if random.chance(400_000) { 0 } else { *reach };
            }
            deps[usize::from(member.0)] = number - 1;
            if !random.chance(holes) {
                committed.insert(Vertex { number, member }, deps.into());
            }
        }
    }
    committed
}

fn is_cut(cut: &Vector, committed: &Committed) -> bool {
    cut.iter().all(|(member, reach)| {
        (1..=reach)
            .all(|number| committed.get(&Vertex { number, member }).is_some_and(|deps| deps.is_within(cut)))
    })
}

fn all_vectors() -> impl Iterator<Item = Vector> {
    (0..125).map(|at| vec![at % 5, at / 5 % 5, at / 25].into())
}

/// All pairs of an instance and one that it depends on, directly or indirectly.
fn transitive_closure(committed: &Committed) -> BTreeSet<(Vertex, Vertex)> {
    let mut pairs = BTreeSet::new();
    for (at, deps) in committed {
        pairs.extend(committed.keys().filter(|other| deps.covers(**other)).map(|other| (*at, *other)));
    }
    for middle in committed.keys() {
        for from in committed.keys().filter(|from| pairs.contains(&(**from, *middle))).collect::<Vec<_>>() {
            for to in committed.keys() {
                if pairs.contains(&(*middle, *to)) {
                    pairs.insert((*from, *to));
                }
            }
        }
    }
    pairs
}

#[test]
fn epx_32_the_largest_cut_is_dependency_closed_and_contains_every_other_cut() {
    let mut random = Random::new(32);
    let mut reached = 0;
    for _ in 0..4_000 {
        let committed = random_graph(&mut random, 80_000);
        let cut = largest_cut(&Vector::none(3), |at| committed.get(&at));
        assert!(is_cut(&cut, &committed), "{cut:?} in {committed:?}");
        for other in all_vectors().filter(|other| is_cut(other, &committed)) {
            assert!(other.is_within(&cut), "{other:?} is a cut, too, of {committed:?}");
            assert_eq!(largest_cut(&other, |at| committed.get(&at)), cut, "from whichever cut one begins");
        }
        reached += u64::from(cut != Vector::none(3));
    }
    assert!(reached > 1_000, "{reached}");
}

#[test]
fn epx_34_components_are_ordered_by_dependency_and_then_by_id() {
    let mut random = Random::new(34);
    let mut cycles = 0;
    for _ in 0..2_000 {
        let committed = random_graph(&mut random, 0);
        let all = largest_cut(&Vector::none(3), |at| committed.get(&at));
        let sorted = components(&Vector::none(3), &all, |at| committed.get(&at));
        let pairs = transitive_closure(&committed);
        assert_eq!(sorted.iter().map(Vec::len).sum::<usize>(), committed.len());
        for (at, component) in sorted.iter().enumerate() {
            assert!(component.is_sorted());
            cycles += usize::from(component.len() > 1);
            for one in component {
                let both_ways =
                    |other: &Vertex| pairs.contains(&(*one, *other)) && pairs.contains(&(*other, *one));
                let connected = committed.keys().filter(|other| *other == one || both_ways(other));
                assert!(connected.eq(component), "{component:?}");
                for later in sorted[at + 1..].iter().flatten() {
                    assert!(
                        !pairs.contains(&(*one, *later)),
                        "{one:?} depends on {later:?}, which comes later"
                    );
                }
            }
        }
    }
    assert!(cycles > 500, "{cycles}");
}

/// Of any two seals, one depends on the other. So executing them in steps gives the same order as executing
/// them at once. This also holds if recoveries turned some into no-ops, which depend on nothing.
#[test]
fn epx_33_the_order_of_seals_does_not_depend_on_when_they_are_seen() {
    let mut random = Random::new(33);
    for _ in 0..2_000 {
        let mut committed = random_graph(&mut random, 0);
        let ids: Vec<Vertex> = committed.keys().copied().collect();
        let nops: BTreeSet<Vertex> = ids.iter().copied().filter(|_| random.chance(150_000)).collect();
        for (at, one) in ids.iter().enumerate() {
            for other in &ids[at + 1..] {
                let knows = committed[one].covers(*other) || committed[other].covers(*one);
                if !knows {
                    let (later, earlier) = if random.chance(500_000) { (one, other) } else { (other, one) };
                    committed.get_mut(later).unwrap().include_up_to(*earlier);
                }
            }
        }
        for nop in &nops {
            committed.insert(*nop, Vector::none(3));
        }
        let all = largest_cut(&Vector::none(3), |at| committed.get(&at));
        let order = |from: &Vector, to: &Vector| -> Vec<Vertex> {
            let sorted = components(from, to, |at| committed.get(&at)).into_iter().flatten();
            sorted.filter(|at| !nops.contains(at)).collect()
        };
        let at_once = order(&Vector::none(3), &all);
        for step in all_vectors().filter(|step| is_cut(step, &committed)) {
            assert_eq!(
                [order(&Vector::none(3), &step), order(&step, &all)].concat(),
                at_once,
                "{committed:?}"
            );
        }
    }
}

/// A published bug: execution followed dependencies by recursion, as deep as the chain was long.
#[test]
fn epx_8_a_long_dependency_chain_does_not_overflow_the_stack() {
    let length = 100_000;
    let mut committed = Committed::new();
    for number in 1..=length {
        committed.insert(Vertex { number, member: MemberIndex(0) }, vec![number - 1, number - 1].into());
        committed.insert(Vertex { number, member: MemberIndex(1) }, vec![number, number - 1].into());
    }
    let all: Vector = vec![length; 2].into();
    assert_eq!(largest_cut(&Vector::none(2), |at| committed.get(&at)), all);
    let sorted = components(&Vector::none(2), &all, |at| committed.get(&at));
    assert_eq!(sorted.len() as u64, 2 * length);
    assert!(sorted.is_sorted());
}
