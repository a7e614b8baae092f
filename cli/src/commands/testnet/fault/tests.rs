//! Tests the parsing and formatting of a fault's nodes, links and times.

use synod_testnet::plan::Link;
use synod_testnet::proxy::{Answer, Effect, Fault};

use super::show::FaultsReport;
use super::topology::{Topology, parse_clock_offset_ms};

/// Four nodes, and one that joined later.
fn topology() -> Topology {
    let address = ([127, 0, 0, 1], 1).into();
    let pairs = (0..4).flat_map(|from| (0..4).filter(move |to| *to != from).map(move |to| (from, to)));
    let links: Vec<Link> =
        pairs.map(|(from, to)| Link { from, to, listen: address, target: address }).collect();
    Topology::new(5, &links)
}

fn texts(line: &str) -> Vec<String> {
    line.split_whitespace().map(str::to_owned).collect()
}

#[test]
fn partition_groups_select_the_links_between_the_groups() {
    let pairs = |line: &str| -> Vec<(usize, usize)> {
        let links = topology().links_between_groups(&texts(line)).unwrap();
        assert!(links.iter().all(|(from, to)| links.contains(&(*to, *from))), "both directions");
        links.into_iter().filter(|(from, to)| from < to).collect()
    };
    assert_eq!(pairs("0,1 2,3"), [(0, 2), (0, 3), (1, 2), (1, 3)]);
    assert_eq!(pairs("0 1"), [(0, 1), (0, 2), (0, 3), (1, 2), (1, 3)], "the others stay together");
    assert_eq!(pairs("0,1,2 2,3"), [(0, 3), (1, 3)], "a bridge");
    assert_eq!(pairs("0,1 1,2 2,3 3,0"), [(0, 2), (1, 3)], "a ring");
    for wrong in ["0,0 1", "0 5", "a 1", "0, 1", "0,1,2,3 0"] {
        assert!(topology().links_between_groups(&texts(wrong)).is_err(), "{wrong}");
    }
}

#[test]
fn link_arguments_parse_as_bidirectional_or_one_way_links() {
    let links = |line: &str| topology().parse_links(&texts(line)).unwrap();
    assert_eq!(links("0-1"), [(0, 1), (1, 0)]);
    assert_eq!(links("0:1 2>3"), [(0, 1), (2, 3)]);
    assert_eq!(links("node0-node1 0-1"), [(0, 1), (1, 0)]);
    assert_eq!(links("2"), [(0, 2), (1, 2), (2, 0), (2, 1), (2, 3), (3, 2)]);
    assert_eq!(links("").len(), 12);
    for wrong in ["1-1", "0-", "0-1-2", "-1", "4", "0-4", "9"] {
        assert!(topology().parse_links(&texts(wrong)).is_err(), "{wrong}");
    }
    let without_proxy = Topology::new(4, &[]);
    assert!(without_proxy.parse_links(&[]).is_err_and(|error| error.code() == "no_proxy"));
    assert_eq!(without_proxy.parse_nodes_or_all(&[]).unwrap(), [0, 1, 2, 3]);
}

#[test]
fn clock_offsets_are_parsed_with_sign_and_unit() {
    let offsets = [("+1h", 3_600_000), ("-90s", -90_000), ("−90s", -90_000), ("2s", 2_000), ("-5", -5_000)];
    for (text, ms) in offsets {
        assert_eq!(parse_clock_offset_ms(text), Ok(ms), "{text}");
    }
    for wrong in ["--1s", "99999h", "+", "+-1s", "1h ahead"] {
        assert!(parse_clock_offset_ms(wrong).is_err(), "{wrong}");
    }
}

#[test]
fn active_faults_are_listed_in_command_line_syntax() {
    let fault = |name: &str, effect, line: &str, ends_in_ms| Fault {
        name: name.to_owned(),
        effect,
        links: topology().parse_links(&texts(line)).unwrap(),
        nodes: Vec::new(),
        ends_in_ms,
    };
    let clock = Effect::Clock(-90_000);
    let faults = vec![
        fault("delay", Effect::Delay(200), "", None),
        fault("cut", Effect::Hold, "0-1 2:3", Some(29_500)),
        Fault {
            name: "clock".to_owned(),
            effect: clock,
            links: Vec::new(),
            nodes: vec![0, 2],
            ends_in_ms: None,
        },
    ];
    let answer = Answer { rules: Vec::new(), faults, refused: None };
    let shown = FaultsReport::new(answer, &topology()).to_string();
    let words: Vec<String> =
        shown.lines().map(|line| line.split_whitespace().collect::<Vec<_>>().join(" ")).collect();
    let expected = [
        "delay 200 ms all links until it is healed",
        "cut data held 0-1 2:3 ends in 29 s",
        "clock 90 s behind node0 node2 until it is healed",
    ];
    assert_eq!(words, expected);
}
