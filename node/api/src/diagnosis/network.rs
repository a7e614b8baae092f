//! Compares the statuses of a network's nodes, and identifies the fault that explains them.
//!
//! A single node cannot distinguish a crashed peer from a broken link, but several nodes can. If the peer
//! responds to another node, the link is broken. If the peer accepts connections but never responds, its
//! process is suspended.

use std::collections::{BTreeMap, BTreeSet};

use synod_types::genesis::Ordering;

use super::hash_split::{HASH_SPLIT, uncertified_tips_warning};
use super::{SET_CLOCK, duration, join_names};
use crate::codes;
use crate::shell::shell_quote;
use crate::types::{Concern, LinkView, StatusView};

/// The smallest difference between two clocks that is reported.
const CLOCKS_APART_SECONDS: u64 = 30;
/// The typical round-trip time at which a link is reported as slow. Intercontinental links take up to 300 ms.
const SLOW_ANSWER_MS: u32 = 350;
/// A link between two nodes is reported as faulty once corrupt data has broken this many of its connections.
/// A single broken connection may be an accident.
const DAMAGED: u32 = 2;
/// How often a peer's new connection must displace its existing one before the diagnosis reports two machines
/// with the same node key. A peer that merely restarts displaces its connection only once.
const REPLACED: u32 = 4;
/// How many seconds the newest block's timestamp may be ahead of every node's clock before the diagnosis
/// warns about it.
const CHAIN_AHEAD_SECONDS: u64 = 60;
/// The maximum number of node pairs that a warning about faulty links names.
const PAIRS: usize = 3;
/// The codes of the health warnings that affect only one node, such as a full disk. The network diagnosis
/// copies these warnings unchanged from each node's status.
const OF_A_MACHINE: [&str; 8] = [
    codes::STALLED,
    codes::JOURNAL_COPIED,
    codes::JOURNAL_IDENTITY_UNSTABLE,
    codes::DISK_FULL,
    codes::DISK_LOW,
    codes::JOB_FAILING,
    codes::DISORDER,
    codes::ALONE_IN_VIEW,
];

/// A node that was queried for its status, and the result of the query.
#[derive(Debug, Clone)]
pub struct Witness {
    /// The node's name.
    pub name: String,
    /// The result of the status query.
    pub answer: Answer,
}

/// The result of querying a node for its status.
#[derive(Debug, Clone)]
pub enum Answer {
    /// The node returned its status.
    Status(Box<StatusView>),
    /// The node accepted the connection but did not respond.
    Silence,
    /// Nothing listens at the node's address.
    Nobody,
    /// The node has a different genesis.
    Foreign,
}

/// Returns the problems that the nodes' statuses reveal, most severe first. `names` maps peer ids to the
/// names of peers that were not queried. `now` is the local Unix time in seconds.
pub fn of_network(witnesses: &[Witness], names: &BTreeMap<String, String>, now: u64) -> Vec<Concern> {
    let answers: Vec<&StatusView> = witnesses
        .iter()
        .filter_map(|witness| match &witness.answer {
            Answer::Status(status) => Some(&**status),
            _ => None,
        })
        .collect();
    let silent = |wanted: fn(&Answer) -> bool| -> Vec<&str> {
        witnesses
            .iter()
            .filter(|witness| wanted(&witness.answer))
            .map(|witness| witness.name.as_str())
            .collect()
    };
    let mut found: Vec<Concern> = Vec::new();
    found.extend(diagnose_fork(&answers));
    found.extend(diagnose_other_genesis(
        &silent(|answer| matches!(answer, Answer::Foreign)),
        &answers,
        names,
    ));
    found.extend(answers.iter().filter_map(|status| not_listed(status)));
    found.extend(diagnose_duplicate_nodes(&answers, names));
    found.extend(diagnose_down_nodes(&silent(|answer| matches!(answer, Answer::Nobody))));
    found.extend(diagnose_frozen_nodes(&silent(|answer| matches!(answer, Answer::Silence))));
    found.extend(answers.iter().filter_map(|status| of_wall_clock(status, now)));
    found.extend(diagnose_future_chain_time(&answers, now));
    let of_machines = answers.iter().flat_map(|status| &status.concerns);
    found.extend(of_machines.filter(|concern| OF_A_MACHINE.contains(&concern.code.as_str())).cloned());
    found.extend(diagnose_partition(&answers));
    found.extend(diagnose_bad_links(&answers, names));
    found
}

/// Returns the health warning for a fork: committee members have different blocks at the same height. `sides`
/// describes which members have which block.
pub fn of_fork(height: u64, sides: &str) -> Concern {
    let sentence = format!("the chain has forked at block {height} or before: {sides}");
    let hint = "a restart does not help. Keep the chain that most members have. At each other member, move blocks/, \
certificates/, any epochs/, evidence/, index/, snapshots/ and votes/ to a safe place, start it, and run `synod validator rejoin NAME`. \
Payments on its branch must be sent again. See \"After a fork\" in docs/recovery.md";
    Concern::new(codes::FORK, true, sentence, hint)
}

/// Returns a health warning if two nodes of a committee network have different chain tips at the same height,
/// or if a node reports a hash split.
fn diagnose_fork(answers: &[&StatusView]) -> Option<Concern> {
    let nodes = || answers.iter().copied().filter(|node| has_committee(node));
    let pairs = nodes().flat_map(|node| nodes().map(move |other| (node, other)));
    let differing: Vec<_> = pairs
        .filter(|(node, other)| node.head.height == other.head.height && node.head.hash != other.head.hash)
        .collect();
    // The advice for a fork discards vote journals. Unless one side has a quorum, that would end the chain.
    if let Some((node, other)) = differing.iter().find(|(node, _)| node.settled_height >= node.head.height) {
        let sides = format!("{} and {} have different blocks there", node.name, other.name);
        return Some(of_fork(node.head.height.0, &sides));
    }
    let reported = nodes().flat_map(|node| &node.concerns).find(|concern| concern.code == HASH_SPLIT);
    reported.cloned().or_else(|| differing.first().map(|(node, other)| uncertified_tips_warning(node, other)))
}

fn has_committee(status: &StatusView) -> bool {
    status.ordering != Ordering::Pow.name()
}

/// Returns a peer's name, or its id if the name is unknown.
fn peer_display_name<'a>(
    peer: &'a str,
    answers: &[&'a StatusView],
    names: &'a BTreeMap<String, String>,
) -> &'a str {
    let asked = answers.iter().find(|node| node.peer_id == peer).map(|node| &node.name);
    asked.or_else(|| names.get(peer)).map_or(peer, String::as_str)
}

/// Returns the names of the peers whose connection statistics, as reported by any queried node, satisfy the
/// predicate `has`.
fn peers_with<'a>(
    answers: &[&'a StatusView],
    names: &'a BTreeMap<String, String>,
    has: fn(&LinkView) -> bool,
) -> BTreeSet<&'a str> {
    let links = answers.iter().flat_map(|node| &node.links).filter(|link| has(link));
    links.map(|link| peer_display_name(&link.peer_id, answers, names)).collect()
}

/// Returns a health warning that names the nodes with a different genesis. `asked` holds the queried nodes
/// that have a different genesis. If it is empty, the warning names the peers for which the queried nodes
/// report a different genesis.
fn diagnose_other_genesis(
    asked: &[&str],
    answers: &[&StatusView],
    names: &BTreeMap<String, String>,
) -> Option<Concern> {
    let met: Vec<&str> = peers_with(answers, names, |link| link.other_genesis).into_iter().collect();
    let foreign = if asked.is_empty() { &met } else { asked };
    let first = answers.first()?;
    (!foreign.is_empty()).then(|| {
        let has = if foreign.len() == 1 { "has" } else { "have" };
        let sentence = format!(
            "{} {has} another genesis than {}, so they never connect",
            join_names(foreign),
            first.name
        );
        let hint = "compare their genesis.json, and give each node an exact copy of the founder's; if the files are \
                    equal, upgrade the older node";
        Concern::new(codes::OTHER_GENESIS, false, sentence, hint)
    })
}

/// Returns a health warning if a closed (permissioned) network rejects this node's connections.
pub fn not_listed(status: &StatusView) -> Option<Concern> {
    status.links.iter().any(|link| link.refuses).then(|| {
        let sentence = format!("the network is closed, and {} is neither a member nor listed", status.name);
        let hint = format!("a member must run: synod validator allow node NAME --peer {}", status.peer_id);
        Concern::new(codes::NOT_LISTED, true, sentence, hint)
    })
}

/// Returns a health warning if copies of one data directory run as two nodes with the same key.
fn diagnose_duplicate_nodes(answers: &[&StatusView], names: &BTreeMap<String, String>) -> Option<Concern> {
    let mut twins = peers_with(answers, names, |link| link.replaced >= REPLACED);
    let has_twin = |node: &&&StatusView| {
        answers.iter().any(|other| other.peer_id == node.peer_id && other.started_at != node.started_at)
    };
    twins.extend(answers.iter().filter(has_twin).map(|node| node.name.as_str()));
    if twins.is_empty() {
        return None;
    }
    let mut sentence = format!(
        "a copied data directory of {} runs on two machines: the copies share one key, so they push each other's \
         connections out",
        join_names(&twins.into_iter().collect::<Vec<_>>())
    );
    let hint = if answers.iter().any(|node| has_committee(node)) {
        sentence.push_str(", and may vote against each other");
        "stop both now. Never start one of the copies again; in the other, move votes/ away, start it, and run `synod validator \
         rejoin NAME` if it is a member"
    } else {
        "stop one copy, and give that machine its own key with `synod join INVITATION NEW_FOLDER`"
    };
    Some(Concern::new(codes::TWO_MACHINES, false, sentence, hint))
}

/// Returns a health warning if the newest block of a committee network has a timestamp ahead of every node's
/// clock. Later blocks cannot correct the timestamp, because a block's time is never earlier than its
/// parent's.
fn diagnose_future_chain_time(answers: &[&StatusView], now: u64) -> Option<Concern> {
    let clock = answers.iter().map(|node| node.clock.seconds()).max()?.max(now);
    let chain =
        answers.iter().filter(|node| has_committee(node)).map(|node| node.head.time.seconds()).max()?;
    let ahead = chain.checked_sub(clock).filter(|ahead| *ahead > CHAIN_AHEAD_SECONDS)?;
    let sentence = format!(
        "the chain's time is {} ahead of the clocks, because a leader's clock was wrong: it stands still until they \
reach it, and contracts see their deadlines pass early",
        duration(ahead)
    );
    let hint = "it cannot be set back: tell the contracts' owners, and keep all clocks right with `timedatectl set-ntp true`";
    Some(Concern::new(codes::CHAIN_TIME, false, sentence, hint))
}

fn diagnose_down_nodes(names: &[&str]) -> Option<Concern> {
    let (are, their, start) = match names {
        [] => return None,
        [one] => (
            "is",
            "its address",
            format!("start it again (`synod testnet start {}` on a local network)", shell_quote(one)),
        ),
        _ => {
            ("are", "their addresses", "start them again (`synod testnet up` on a local network)".to_owned())
        }
    };
    let sentence = format!("{} {are} down: nothing listens at {their}", join_names(names));
    Some(Concern::new(codes::NODE_DOWN, false, sentence, start))
}

fn diagnose_frozen_nodes(names: &[&str]) -> Option<Concern> {
    (!names.is_empty()).then(|| {
        let symptom = match names.len() {
            1 => "does not answer, but still accepts connections: its process is stopped or hangs",
            _ => "do not answer, but still accept connections: their processes are stopped or hang",
        };
        let sentence = format!("{} {symptom}", join_names(names));
        let hint = "`kill -CONT PID` continues a stopped process; restart one that hangs (on a test network: `synod \
                    testnet fault heal pause`)";
        Concern::new(codes::NODE_FROZEN, false, sentence, hint)
    })
}

/// Returns a health warning if a node's clock differs from the local clock. `now` is the local Unix time in
/// seconds.
pub fn of_wall_clock(status: &StatusView, now: u64) -> Option<Concern> {
    let node = status.clock.seconds();
    let now = now.saturating_add(status.ahead_ms() / 1_000);
    let apart = node.abs_diff(now);
    (node != 0 && apart >= CLOCKS_APART_SECONDS).then(|| {
        let side = if node < now { "behind" } else { "ahead of" };
        let right = if status.ahead_ms() == 0 { "this machine's" } else { "the test network's" };
        let sentence = format!("the clock of {} is {} {side} {right}", status.name, duration(apart));
        Concern::new(codes::CLOCK, false, sentence, SET_CLOCK)
    })
}

/// Returns what `node` reports about its link to `peer`, or `None` if `node` has no reason to connect to
/// `peer`.
fn link<'a>(node: &'a StatusView, peer: &StatusView) -> Option<&'a LinkView> {
    node.links.iter().find(|link| link.peer_id == peer.peer_id)
}

/// Returns a health warning about running nodes that should be connected to each other but are not. Nodes
/// whose status lists no peer links are skipped, because they are still starting.
fn diagnose_partition(answers: &[&StatusView]) -> Option<Concern> {
    let nodes: Vec<&StatusView> = answers.iter().copied().filter(|node| !node.links.is_empty()).collect();
    let pairs =
        || (0..nodes.len()).flat_map(|first| (first + 1..nodes.len()).map(move |second| (first, second)));
    let links_of = |(first, second): (usize, usize)| {
        (link(nodes[first], nodes[second]), link(nodes[second], nodes[first]))
    };
    let is_joined = |pair| {
        let (one, other) = links_of(pair);
        one.or(other).is_none() || [one, other].into_iter().flatten().any(|link| link.connected)
    };
    let apart: Vec<(usize, usize)> = pairs().filter(|pair| !is_joined(*pair)).collect();
    let fell_silent = |link: Option<&LinkView>| link.is_some_and(|link| link.fell_silent);
    // If only one of the two nodes timed out waiting for the other, data passes in only one direction.
    let deaf = |(first, second): (usize, usize)| {
        let (one, other) = links_of((first, second));
        match (fell_silent(one), fell_silent(other)) {
            (true, false) => Some((second, first)),
            (false, true) => Some((first, second)),
            _ => None,
        }
    };
    let name = |node: usize| nodes[node].name.as_str();
    let one_way: Vec<String> = apart
        .iter()
        .filter_map(|pair| deaf(*pair))
        .map(|(from, to)| format!("from {} to {}", name(from), name(to)))
        .collect();
    let hint = "look at the firewalls, routes and cables between them: `nc -vz HOST PORT` from each side (on a test \
                network: `synod testnet fault heal`)";
    let found = |code, sentence| Some(Concern::new(code, false, sentence, hint));
    if apart.is_empty() {
        return None;
    }
    if one_way.len() == apart.len() {
        return found(
            codes::ONE_WAY,
            format!("data passes in one direction only, and not {}", abbreviate_pairs(&one_way)),
        );
    }
    let parts = connected_components(nodes.len(), &pairs().filter(|pair| is_joined(*pair)).collect());
    if parts.len() > 1 {
        let parts: Vec<String> = parts
            .iter()
            .map(|part| join_names(&part.iter().map(|node| name(*node)).collect::<Vec<_>>()))
            .collect();
        let sentence =
            format!("the network is split into parts that do not reach each other: {}", parts.join(" | "));
        return found(codes::SPLIT, sentence);
    }
    let apart: Vec<String> =
        apart.iter().map(|(first, second)| format!("{} and {}", name(*first), name(*second))).collect();
    found(
        codes::APART,
        format!("running nodes are not connected to each other: {}", abbreviate_pairs(&apart)),
    )
}

/// Returns the connected components of the graph whose edges are `joined`.
fn connected_components(nodes: usize, joined: &BTreeSet<(usize, usize)>) -> Vec<BTreeSet<usize>> {
    let mut parts: Vec<BTreeSet<usize>> = (0..nodes).map(|node| BTreeSet::from([node])).collect();
    for (one, other) in joined {
        let of = |node: &usize| parts.iter().position(|part| part.contains(node));
        if let (Some(first), Some(second)) = (of(one), of(other))
            && first != second
        {
            let merged = parts.remove(first.max(second));
            parts[first.min(second)].extend(merged);
        }
    }
    parts
}

/// Returns health warnings about links between nodes that lose, delay or corrupt data, or have low bandwidth.
fn diagnose_bad_links(nodes: &[&StatusView], names: &BTreeMap<String, String>) -> Vec<Concern> {
    let name = |peer: &str| {
        let asked = nodes.iter().find(|node| node.peer_id == peer).map(|node| &node.name);
        asked.or_else(|| names.get(peer)).cloned()
    };
    let mut seen: BTreeMap<String, Vec<&LinkView>> = BTreeMap::new();
    for node in nodes {
        for link in &node.links {
            let Some(peer) = name(&link.peer_id) else { continue };
            let (one, other) = if node.name < peer { (&node.name, &peer) } else { (&peer, &node.name) };
            seen.entry(format!("{one} and {other}")).or_default().push(link);
        }
    }
    // Returns the node pairs for which a measurement is bad, and the worst value.
    let bad = |figure: fn(&LinkView) -> Option<u64>| -> Option<(String, u64)> {
        let worst = |views: &Vec<&LinkView>| views.iter().filter_map(|view| figure(view)).max();
        let found: Vec<(&String, u64)> =
            seen.iter().filter_map(|(pair, views)| Some((pair, worst(views)?))).collect();
        let worst = found.iter().map(|(_, figure)| *figure).max()?;
        Some((abbreviate_pairs(&found.iter().map(|(pair, _)| (*pair).clone()).collect::<Vec<_>>()), worst))
    };
    let damaged = bad(|link| (link.damaged >= DAMAGED).then_some(u64::from(link.damaged))).map(|(pairs, times)| {
        let sentence = format!("data arrives damaged between {pairs}: {times} connections broke in the last 30 s");
        let hint = "replace the cable, card or router between them, and test the machines' memory (on a test network: \
                    `synod testnet fault heal corrupt`)";
        Concern::new(codes::DAMAGED_DATA, false, sentence, hint)
    });
    let lost = bad(|link| is_lossy(link).then(|| u64::from(link.late * 100 / link.answers))).map(|(pairs, percent)| {
        let sentence = format!(
            "data is lost and sent again between {pairs}: {percent} % of the answers come 0.2 s late or more"
        );
        let hint = "`mtr HOST` shows where packets are lost; a machine that is overloaded answers late, too (on a test \
                    network: `synod testnet fault heal loss`)";
        Concern::new(codes::LOST_DATA, false, sentence, hint)
    });
    let slow = bad(|link| {
        (link.answers >= 5 && link.answer_ms >= SLOW_ANSWER_MS).then_some(u64::from(link.answer_ms))
    });
    let slow = slow.map(|(pairs, ms)| {
        let sentence = format!("answers take long between {pairs}: {ms} ms");
        let hint = "`mtr HOST` shows where the time goes; a machine that is overloaded answers late, too (on a test \
                    network: `synod testnet fault heal delay`)";
        Concern::new(codes::SLOW_LINK, false, sentence, hint)
    });
    // Convert speed to time per megabyte, so that the worst link has the highest value. Lossy links are slow
    // too, but are reported above.
    let narrow = bad(|link| {
        let speed = link.bytes_per_second?;
        if !link.connected || is_lossy(link) {
            return None;
        }
        Some(1_000_000_000 / speed.max(1))
    });
    let narrow = narrow.map(|(pairs, wait)| {
        let sentence = format!(
            "the connection is narrow between {pairs}: {} kB a second get through",
            1_000_000 / wait.max(1)
        );
        let hint = "use a faster connection, or keep other traffic off it (on a test network: `synod testnet fault heal \
                    bandwidth`)";
        Concern::new(codes::NARROW_LINK, false, sentence, hint)
    });
    [damaged, lost, slow, narrow].into_iter().flatten().collect()
}

/// Returns true if at least one in eight responses on the link arrived late, which suggests packet loss.
fn is_lossy(link: &LinkView) -> bool {
    link.answers >= 16 && link.late >= 3 && link.late.saturating_mul(8) >= link.answers
}

/// Formats the first few node pairs, followed by the number of remaining pairs.
fn abbreviate_pairs(pairs: &[String]) -> String {
    let first = pairs.iter().take(PAIRS).map(String::as_str).collect::<Vec<_>>().join(", ");
    match pairs.len().saturating_sub(PAIRS) {
        0 => first,
        1 => format!("{first}, and one more pair"),
        more => format!("{first}, and {more} more pairs"),
    }
}

#[cfg(test)]
#[path = "network_tests.rs"]
pub(super) mod tests;
