//! Tests recovery from damaged data directories with a seeded matrix of node kinds, file kinds and types of
//! damage. Each damaged node is started next to an honest peer. Every response must match the recorded
//! response or be an error, and all recorded responses must eventually return. No retained block may be
//! deleted, and an export must be importable.
//!
//! `SYNOD_DAMAGE` selects cells by any part of their names (`all` selects every cell), and
//! `SYNOD_DAMAGE_SEED` chooses other files and bytes. By default, a sample runs.

#![allow(clippy::print_stdout)]

mod epoch_ends;
mod networks;

use std::assert_matches;
use std::fs;
use std::os::unix::fs::FileExt;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use synod_log::disk::Choices;
use synod_test_features::wait::DEADLINE;

use self::networks::{Process, TIP, copy, older_copy_path, remove, status};
use crate::chain::long_history::{call, text};
use crate::support::net::{Net, logs};

const NODES: [&str; 3] = ["whole", "pruned", "joined"];
const HARMS: [&str; 4] = ["flipped", "cut", "lost", "older"];
/// The kinds of file: a folder and a part of a name. Without one, the whole folder. A pair is an old segment whose
/// table is lost, too.
const FILES: [&str; 29] = [
    "blocks/",
    "blocks/old",
    "blocks/tail",
    "blocks/table",
    "blocks/shelf",
    "blocks/marker",
    "certificates/",
    "certificates/seg",
    "certificates/marker",
    "epochs/synod",
    "snapshots/",
    "snapshots/manifest",
    "snapshots/.00",
    "snapshots/proof",
    "index/",
    "index/past/",
    "index/past/receipts",
    "index/past/state",
    "index/accounts/",
    "index/accounts/db",
    "index/accounts/conf",
    "votes/seg",
    "votes/marker",
    "./floor",
    "./headers",
    "./pool.log",
    "./members.json",
    "follower/marker",
    "blocks/pair",
];

#[test]
#[ignore = "long: .ci/long runs it"]
fn a_committee_node_recovers_from_damaged_files_without_serving_wrong_data() {
    run_damage_matrix(
        "committee",
        &networks::committee_network(),
        3,
        "whole:index/accounts/:lost,pruned:blocks/tail:flipped",
    );
}

#[test]
fn a_proof_of_work_node_recovers_from_damaged_files_without_serving_wrong_data() {
    run_damage_matrix(
        "pow",
        &networks::mined_network(),
        2,
        "pruned:blocks/old:lost,whole:index/past/state:lost",
    );
}

fn run_damage_matrix(ordering: &str, net: &Net, nodes: usize, sample: &str) {
    let wanted = std::env::var("SYNOD_DAMAGE").unwrap_or_else(|_| sample.to_owned());
    let seed: u64 = std::env::var("SYNOD_DAMAGE_SEED").map_or(0, |seed| seed.parse().unwrap());
    let _peer = Process::start(net, 0);
    let mut failed = Vec::new();
    for (node, kind) in (1..=nodes).zip(NODES) {
        let oracle = Oracle::record(net, node);
        let own = net.folder(node);
        copy(&own, &own.with_extension("good"));
        for (number, (file, harm)) in (0..).zip(FILES.iter().flat_map(|file| HARMS.map(|harm| (file, harm))))
        {
            let name = format!("{ordering}:{kind}:{file}:{harm}");
            if !wanted.split(',').any(|part| part == "all" || name.contains(part)) {
                continue;
            }
            copy(&own.with_extension("good"), &own);
            let Some(done) = damage_one_file(
                &own,
                &older_copy_path(net, node),
                file,
                harm,
                Choices::new(seed * 1_000 + number),
            ) else {
                continue;
            };
            println!("{name}: {done}");
            if catch_unwind(AssertUnwindSafe(|| oracle.assert_node_recovers(net, node))).is_err() {
                failed.push(name);
            }
        }
    }
    let replay = format!("SYNOD_DAMAGE={} SYNOD_DAMAGE_SEED={seed}", failed.join(","));
    assert!(
        failed.is_empty(),
        "replay: {replay} cargo test -p synod-cli --test it damage:: -- --include-ignored"
    );
}

/// Harms one file of a kind, and says which. `None` if this node has none that can be harmed so.
fn damage_one_file(own: &Path, older: &Path, kind: &str, harm: &str, mut choices: Choices) -> Option<String> {
    let (within, part) = kind.rsplit_once('/').unwrap();
    let own = own.join(within);
    let older = older.join(within);
    if part.is_empty() {
        match harm {
            "lost" if own.exists() => remove(&own),
            "older" if older.exists() => copy(&older, &own),
            _ => return None,
        }
        return Some("all of it".to_owned());
    }
    let is_of_kind = |name: &String| {
        let is_sealed = own.join(name).with_extension("table").exists();
        match part {
            "old" | "pair" | "tail" => name.contains(".seg") && is_sealed == (part != "tail"),
            _ => name.contains(part),
        }
    };
    let can_be_harmed = |name: &String| {
        let bytes = fs::read(own.join(name)).unwrap();
        let is_blank =
            bytes.is_empty() || (name.contains(".seg") && bytes.get(8_192).is_none_or(|byte| *byte == 0));
        !is_blank && (harm != "older" || fs::read(older.join(name)).is_ok_and(|before| before != bytes))
    };
    let names = fs::read_dir(&own).ok()?.map(|file| file.unwrap().file_name().into_string().unwrap());
    let mut names: Vec<_> = names.filter(is_of_kind).filter(can_be_harmed).collect();
    names.sort();
    let name = names.get(choices.below(names.len().max(1) as u64) as usize)?;
    let bytes = fs::read(own.join(name)).unwrap();
    let file = fs::File::options().write(true).open(own.join(name)).unwrap();
    let used: Vec<usize> = (0..bytes.len().min(1 << 20)).filter(|at| bytes[*at] != 0).collect();
    let at = used[choices.below(used.len() as u64) as usize];
    match harm {
        "flipped" => file.write_all_at(&[bytes[at] ^ 1 << choices.below(8)], at as u64).unwrap(),
        "cut" => file.set_len(at as u64).unwrap(),
        "lost" => remove(&own.join(name)),
        _ => copy(&older.join(name), &own.join(name)),
    }
    if part == "pair" {
        remove(&own.join(name).with_extension("table"));
    }
    Some(format!("{name}, byte {at}"))
}

/// A node's answers before the damage.
struct Oracle {
    base: u64,
    answers: Vec<(&'static str, Value, Value)>,
}

impl Oracle {
    fn record(net: &Net, node: usize) -> Self {
        let process = Process::start(net, node);
        let url = net.rpc(node);
        let is_pruned = || !net.folder(node).join("blocks/0000000000.seg").exists();
        net.until("the node", || status(net, node)["head"]["height"] == TIP && is_pruned() == (node == 2));
        let base = [0, TIP - 380, 50][node - 1];
        let mut questions = Vec::new();
        assert_eq!(status(net, node)["base_height"] == 0, base == 0);
        for height in (base + 1..TIP).step_by(47).map(|height| format!("{height:#x}")) {
            let block = call(&url, "eth_getBlockByNumber", json!([height, true]));
            let paid = &block["transactions"][0];
            questions.extend([
                ("eth_getBlockByHash", json!([block["hash"], false])),
                ("eth_getTransactionReceipt", json!([paid["hash"]])),
                ("eth_getBalance", json!([paid["from"], height])),
            ]);
        }
        // The record of a committee is stored as code, and no later snapshot has it.
        questions.push(("synod_rules", json!([null, base + 1])));
        let record = |(method, params): (_, Value)| (method, params.clone(), call(&url, method, params));
        let answers: Vec<_> = questions.into_iter().map(record).collect();
        assert!(answers.iter().all(|(.., answer)| !answer.is_null() && !is_refusal(answer)), "{answers:?}");
        process.stop(net);
        Self { base, answers }
    }

    fn assert_node_recovers(&self, net: &Net, node: usize) {
        let own = net.folder(node);
        let url = net.rpc(node);
        let begun = Instant::now();
        let archive = net.0.path().join("chain.synod");
        remove(&archive);
        let exported = net.synod(&["chain", "export", text(&own), text(&archive)]);
        assert_matches!(exported.status.code(), Some(0 | 6), "{exported:?}");
        let mut process = Process::start(net, node);
        let checked = loop {
            let before = status(net, node);
            let asked = if before["head"]["height"] == TIP { self.answers.as_slice() } else { &[] };
            let answers = asked
                .iter()
                .map(|(method, params, right)| (params, call(&url, method, params.clone()), right));
            let differing: Vec<_> = answers.filter(|(_, answer, right)| answer != *right).collect();
            // A node that starts again gives no answers for a moment.
            let is_up =
                before["head"]["height"] == TIP && status(net, node)["started_at"] == before["started_at"];
            assert!(!is_up || differing.iter().all(|(_, answer, _)| is_refusal(answer)), "{differing:?}");
            let checked =
                (is_up && differing.is_empty()).then(|| net.synod(&["chain", "check", text(&own), "--json"]));
            let checked = checked
                .and_then(|output| serde_json::from_slice::<Value>(&output.stdout).ok())
                .unwrap_or_default();
            // Only its operator can give a member its vote back.
            let is_mended = checked["damaged"]
                .as_array()
                .is_some_and(|all| all.iter().all(|finding| finding["file"] == "votes/"));
            let proves = || !is_refusal(&call(&url, "synod_proof", json!([self.answers[2].1[0]])));
            if is_mended && checked["last"] == TIP && proves() {
                break checked;
            }
            let keep_running = process.is_running() && begun.elapsed() < DEADLINE;
            assert!(keep_running, "{checked} {:?}{}", differing.first(), logs(net.0.path()));
            std::thread::sleep(Duration::from_millis(250));
        };
        assert!(checked["first"].as_u64().unwrap() <= self.base + 1, "kept blocks are gone: {checked}");
        process.stop(net);
        Self::restore_from_backup(net, &own, &archive);
    }

    fn restore_from_backup(net: &Net, own: &Path, archive: &Path) {
        let [first, empty] = ["first.synod", "empty"].map(|name| net.0.path().join(name));
        [&first, &empty].into_iter().for_each(|path| remove(path));
        // The export fails if the node lacks block 1, but keeps the other blocks.
        let exported = net.synod(&["chain", "export", "--json", text(own), text(archive)]);
        let exported: Value =
            serde_json::from_slice(&exported.stdout).unwrap_or_else(|_| panic!("{exported:?}"));
        net.json(&["chain", "export", "node0", text(&first), "--to", &exported["first"].to_string()]);
        fs::create_dir(&empty).unwrap();
        ["node.toml", "genesis.json"].iter().for_each(|name| copy(&own.join(name), &empty.join(name)));
        let imported = net.json(&["chain", "import", text(&empty), text(&first), text(archive)]);
        assert!(
            imported["height"] == exported["last"] && exported["last"].as_u64() > Some(TIP - 10),
            "{exported}"
        );
    }
}

fn is_refusal(answer: &Value) -> bool {
    answer["code"].is_i64() && answer["message"].is_string()
}
