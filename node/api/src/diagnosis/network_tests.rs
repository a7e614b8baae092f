//! Table-driven tests of the network diagnosis. Each case has a fault of `synod testnet fault`, the statuses
//! that it causes, and the expected message.

use synod_types::{Address, B256, BlockHash, Gas, Height, U256, UnixMillis};

use super::*;
use crate::diagnosis::{of_disk, of_disorder, of_full_disk};
use crate::types::{BlockSummary, MempoolSummary};

const NOW: u64 = 1_800_000_000;

/// A node that is connected to the three others.
pub(in crate::diagnosis) fn node(number: usize) -> StatusView {
    let link = |peer: usize| LinkView {
        peer_id: format!("peer{peer}"),
        connected: true,
        answers: 32,
        answer_ms: 3,
        late: 1,
        ..LinkView::default()
    };
    let head = BlockSummary {
        hash: BlockHash::default(),
        height: Height(9),
        parent: BlockHash::default(),
        time: UnixMillis(0),
        transactions: 0,
        gas_used: Gas(0),
        fee_recipient: Address::ZERO,
    };
    StatusView {
        version: "1".to_owned(),
        commit: None,
        name: format!("node{number}"),
        chain_id: 1,
        genesis_hash: B256::ZERO,
        ordering: "pbft".to_owned(),
        facts: BTreeMap::new(),
        waits_for: String::new(),
        testnet: true,
        peer_id: format!("peer{number}"),
        head,
        safe_height: Height(3),
        settled_height: Height(9),
        base_height: Height(0),
        state_height: None,
        snapshot_height: None,
        settled_reversals: 0,
        base_fee: 1,
        work: U256::ZERO,
        peers: 3,
        configured_peers: 3,
        isolated: false,
        reorganisations: Vec::new(),
        reach: None,
        mempool: MempoolSummary::default(),
        mining: None,
        syncing: None,
        started_at: UnixMillis(0),
        tokens: false,
        test_time: None,
        cache: None,
        ready: true,
        reason: None,
        concerns: Vec::new(),
        links: (0..4).filter(|peer| *peer != number).map(link).collect(),
        clock: UnixMillis(NOW * 1_000 + 900),
    }
}

/// Four nodes that answer.
struct Net([Answer; 4]);

impl Net {
    fn status(&mut self, number: usize) -> &mut StatusView {
        match &mut self.0[number] {
            Answer::Status(status) => status,
            other => panic!("node{number} said {other:?}"),
        }
    }

    /// What one node knows of its link to another.
    fn link(&mut self, from: usize, to: usize) -> &mut LinkView {
        let peer = format!("peer{to}");
        self.status(from).links.iter_mut().find(|link| link.peer_id == peer).expect("they know each other")
    }

    fn cut(&mut self, one: usize, other: usize) {
        self.link(one, other).connected = false;
        self.link(other, one).connected = false;
    }

    fn diagnose(&self) -> Vec<Concern> {
        let witnesses: Vec<Witness> = (0..4)
            .map(|number| Witness { name: format!("node{number}"), answer: self.0[number].clone() })
            .collect();
        of_network(&witnesses, &BTreeMap::new(), NOW)
    }
}

/// The command, the state that it leads to, the code, the sentence, and a part of the hint.
type Row = (&'static str, fn(&mut Net), &'static str, &'static str, &'static str);

const TABLE: [Row; 18] = [
    (
        "partition 0,1 2,3",
        |net| [(0, 2), (0, 3), (1, 2), (1, 3)].into_iter().for_each(|(first, second)| net.cut(first, second)),
        "split",
        "the network is split into parts that do not reach each other: node0 and node1 | node2 and node3",
        "heal",
    ),
    (
        "partition 2 0,1,3",
        |net| [0, 1, 3].into_iter().for_each(|other| net.cut(2, other)),
        "split",
        "the network is split into parts that do not reach each other: node0, node1 and node3 | node2",
        "heal",
    ),
    (
        "partition 0,1,2 2,3",
        |net| [0, 1].into_iter().for_each(|other| net.cut(3, other)),
        "apart",
        "running nodes are not connected to each other: node0 and node3, node1 and node3",
        "nc -vz",
    ),
    (
        "cut 0-1",
        |net| net.cut(0, 1),
        "apart",
        "running nodes are not connected to each other: node0 and node1",
        "nc -vz",
    ),
    (
        "cut 0-1 --hold",
        |net| {
            net.cut(0, 1);
            net.link(0, 1).fell_silent = true;
            net.link(1, 0).fell_silent = true;
        },
        "apart",
        "running nodes are not connected to each other: node0 and node1",
        "nc -vz",
    ),
    (
        "cut 0:1",
        |net| {
            net.cut(0, 1);
            net.link(1, 0).fell_silent = true;
        },
        "one_way",
        "data passes in one direction only, and not from node0 to node1",
        "nc -vz",
    ),
    (
        "delay 200 0-1",
        |net| net.link(1, 0).answer_ms = 412,
        "slow_link",
        "answers take long between node0 and node1: 412 ms",
        "heal delay",
    ),
    (
        "loss 20 0-1",
        |net| net.link(0, 1).late = 9,
        "lost_data",
        "data is lost and sent again between node0 and node1: 28 % of the answers come 0.2 s late or more",
        "mtr",
    ),
    (
        "corrupt 5 0-1",
        |net| net.link(1, 0).damaged = 7,
        "damaged_data",
        "data arrives damaged between node0 and node1: 7 connections broke in the last 30 s",
        "heal corrupt",
    ),
    (
        "bandwidth 256 0-1",
        |net| net.link(0, 1).bytes_per_second = Some(32_000),
        "narrow_link",
        "the connection is narrow between node0 and node1: 32 kB a second get through",
        "heal bandwidth",
    ),
    (
        "duplicate 20 2",
        |net| net.status(2).concerns = vec![of_disorder("node2", 41)],
        "disorder",
        "node2 gets messages twice or out of order, 41 since it started: a fault of this test network",
        "heal duplicate reorder",
    ),
    (
        "reorder 20 2",
        |net| net.status(2).concerns = vec![of_disorder("node2", 7)],
        "disorder",
        "node2 gets messages twice or out of order, 7 since it started: a fault of this test network",
        "heal duplicate reorder",
    ),
    (
        "pause 2",
        |net| net.0[2] = Answer::Silence,
        "node_frozen",
        "node2 does not answer, but still accepts connections: its process is stopped or hangs",
        "kill -CONT",
    ),
    (
        "crash 2",
        |net| net.0[2] = Answer::Nobody,
        "node_down",
        "node2 is down: nothing listens at its address",
        "synod testnet start node2",
    ),
    (
        "clock +1h 2",
        |net| net.status(2).clock.0 += 3_600_000,
        "clock",
        "the clock of node2 is 60 minutes ahead of this machine's",
        "timedatectl",
    ),
    (
        "clock -1h 2",
        |net| net.status(2).clock.0 -= 3_600_000,
        "clock",
        "the clock of node2 is 60 minutes behind this machine's",
        "timedatectl",
    ),
    (
        "disk 2",
        |net| net.status(2).concerns = of_disk("node2", 0).into_iter().collect(),
        "disk_low",
        "the disk of node2 has 0 MB left: when it is full, the node stops until space is freed",
        "heal disk",
    ),
    (
        "disk 2",
        |net| {
            [0, 1, 3].into_iter().for_each(|other| net.cut(2, other));
            net.status(2).links.clear();
            net.status(2).concerns = vec![of_full_disk("node2", "no space left to write a segment")];
        },
        "disk_full",
        "the disk of node2 is full, so the node waits until space is freed: no space left to write a segment",
        "free some space",
    ),
];

#[test]
fn each_network_fault_yields_one_warning_with_the_expected_message_and_hint() {
    for (command, happens, code, sentence, hint) in TABLE {
        let mut net = Net([0, 1, 2, 3].map(|number| Answer::Status(Box::new(node(number)))));
        assert!(net.diagnose().is_empty(), "a healthy network: {:?}", net.diagnose());
        happens(&mut net);
        let found = net.diagnose();
        assert_eq!(found.len(), 1, "{command}: {found:?}");
        assert_eq!((found[0].code.as_str(), found[0].sentence.as_str()), (code, sentence), "{command}");
        assert!(found[0].hint.contains(hint), "{command}: {}", found[0].hint);
    }
}

#[test]
fn operator_mistakes_such_as_a_wrong_genesis_or_a_copied_data_directory_are_diagnosed() {
    type Mistake = (fn(&mut Net), &'static str);
    let rows: [Mistake; 7] = [
        (|net| net.0[3] = Answer::Foreign, "node3 has another genesis than node0"),
        (|net| net.link(0, 2).other_genesis = true, "node2 has another genesis than node0"),
        (|net| net.link(0, 1).replaced = 4, "copied data directory of node1 runs on two machines"),
        (
            |net| *net.status(3) = StatusView { started_at: UnixMillis(1), ..node(2) },
            "copied data directory of node2 runs on two",
        ),
        (
            |net| net.status(2).head.hash = BlockHash(B256::repeat_byte(1)),
            "forked at block 9 or before: node0 and node2",
        ),
        (
            |net| net.status(1).head.time = UnixMillis((NOW + 7_200) * 1_000),
            "the chain's time is 2 hours ahead",
        ),
        (
            |net| {
                net.status(1)
                    .concerns
                    .extend(crate::diagnosis::of_view("node1", &[("alone".into(), "true".into())].into()));
            },
            "node1 is alone in a later view",
        ),
    ];
    for (happens, sentence) in rows {
        let mut net = Net([0, 1, 2, 3].map(|number| Answer::Status(Box::new(node(number)))));
        happens(&mut net);
        let found = net.diagnose();
        assert!(found.len() == 1 && found[0].sentence.contains(sentence), "{sentence}: {found:?}");
    }
}

/// The manual shows the same table, with figures of its own.
#[test]
fn the_manual_names_each_fault() {
    let without_figures =
        |text: &str| text.chars().filter(|letter| !letter.is_ascii_digit()).collect::<String>();
    let manual = include_str!("../../../../docs/testnet.md");
    let mut named = std::collections::BTreeSet::new();
    for (command, _, _, sentence, _) in TABLE {
        let (kind, _) = command.split_once(' ').expect("a fault has a place");
        if named.insert(kind) {
            assert!(manual.contains(&format!("| `{kind} ")), "{kind} is not in the manual's table");
            let begins = without_figures(sentence.split(':').next().unwrap_or_default());
            assert!(without_figures(manual).contains(&begins), "{begins:?} is not in the manual");
        }
    }
}

#[test]
fn a_brief_slowdown_or_a_half_closed_connection_raises_no_warning() {
    let mut net = Net([0, 1, 2, 3].map(|number| Answer::Status(Box::new(node(number)))));
    *net.link(0, 1) = LinkView { answers: 4, answer_ms: 900, late: 2, damaged: 1, ..net.link(0, 1).clone() };
    // A connection that only one side has closed so far.
    net.link(1, 2).connected = false;
    assert!(net.diagnose().is_empty(), "{:?}", net.diagnose());
}

/// An operator asks one node. The other members' names come from the committee.
#[test]
fn a_slow_link_is_diagnosed_from_the_status_of_a_single_node() {
    let mut one = node(0);
    one.links[2].answer_ms = 500;
    let witness = Witness { name: "node0".to_owned(), answer: Answer::Status(Box::new(one)) };
    let names = BTreeMap::from([("peer3".to_owned(), "oslo".to_owned())]);
    let found = of_network(&[witness], &names, NOW);
    assert_eq!(found.len(), 1, "{found:?}");
    assert_eq!(found[0].sentence, "answers take long between node0 and oslo: 500 ms");
}

#[test]
fn many_slow_links_are_summarised_in_one_warning() {
    let mut net = Net([0, 1, 2, 3].map(|number| Answer::Status(Box::new(node(number)))));
    for (from, to) in [(0, 1), (0, 2), (0, 3), (1, 2), (1, 3), (2, 3)] {
        net.link(from, to).answer_ms = 400;
    }
    let found = net.diagnose();
    assert_eq!(found.len(), 1, "{found:?}");
    assert!(found[0].sentence.contains("node0 and node3, and 3 more pairs: 400 ms"), "{}", found[0].sentence);
}

#[test]
fn different_tips_are_a_fork_only_if_one_of_them_is_final() {
    let code_with = |settled_height| {
        let one = StatusView { settled_height: Height(8), ..node(0) };
        let mut other = StatusView { settled_height, ..node(1) };
        other.head.hash.0[0] = 1;
        diagnose_fork(&[&one, &other]).map(|concern| concern.code)
    };
    assert_eq!(code_with(Height(9)).as_deref(), Some("fork"));
    assert_eq!(code_with(Height(8)).as_deref(), Some(HASH_SPLIT));
}
