//! Builds networks with history for the damage matrix. Node 0 is the honest peer, node 1 keeps all blocks,
//! and node 2 prunes. Under a committee, node 3 starts from a snapshot. The logs use small segments, so that
//! even a short chain has old segments.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use serde_json::{Value, json};
use synod_consensus_core::pow::Rules;
use synod_ledger::execution::{Proposal, genesis_block};
use synod_ledger::{Ledger, LoggedHistory, Options, testing};
use synod_log::blocks::{BlockLog, OpenedBlocks};
use synod_log::disk::RealDisk;
use synod_log::{LogOptions, Salt};
use synod_types::{Genesis, Height, UnixMillis};

use crate::chain::long_history::call;
use crate::support::deadline::WaitInTime;
use crate::support::net::{Net, logs};

/// The heights at which the older copies are taken, and the last one.
const OLDER: u64 = 520;
pub(super) const TIP: u64 = 780;

/// A node's process. Unlike `testnet start`, its start does not wait until it is ready.
pub(super) struct Process(Child);

impl Process {
    pub(super) fn start(net: &Net, node: usize) -> Self {
        let mut command = Command::new(env!("CARGO_BIN_EXE_synod"));
        command.args(["node", "--config", "node.toml", "--log-file", "logs/node.log"]);
        Self(command.current_dir(net.folder(node)).stdout(Stdio::null()).spawn().unwrap())
    }

    pub(super) fn is_running(&mut self) -> bool {
        self.0.try_wait().unwrap().is_none()
    }

    pub(super) fn stop(mut self, net: &Net) {
        assert!(
            Command::new("sh").args(["-c", &format!("kill {}", self.0.id())]).status().unwrap().success()
        );
        assert!(self.0.wait_in_time().success(), "{}", logs(net.0.path()));
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.0.kill().and_then(|()| self.0.wait()).unwrap();
    }
}

pub(super) fn status(net: &Net, node: usize) -> Value {
    call(&net.rpc(node), "synod_status", json!([]))
}

pub(super) fn remove(path: &Path) {
    let _absent = fs::remove_dir_all(path).or_else(|_| fs::remove_file(path));
}

pub(super) fn copy(from: &Path, to: &Path) {
    remove(to);
    assert!(Command::new("cp").arg("-R").args([from, to]).status().unwrap().success());
}

pub(super) fn older_copy_path(net: &Net, node: usize) -> PathBuf {
    net.folder(node).with_extension("older")
}

fn open_small_segment_log(path: &Path) -> BlockLog<RealDisk> {
    let options =
        LogOptions { segment_bytes: 64 << 10, step_bytes: 64 << 10, ..LogOptions::blocks(Salt([1; 16])) };
    let OpenedBlocks::Whole(log, _) = BlockLog::open(RealDisk::open(path).unwrap(), options).unwrap() else {
        panic!("the log is damaged");
    };
    log
}

fn configure(net: &Net, nodes: usize) {
    net.json(&["testnet", "down"]);
    for node in 0..nodes {
        let path = net.folder(node).join("node.toml");
        let text =
            fs::read_to_string(&path).unwrap().replace("snapshot_every = 10000", "snapshot_every = 50");
        let text = match node {
            2 => text.replace("[storage]", "[storage]\nkeep = \"380 blocks\""),
            // Only a node that prunes prefers a snapshot. This one keeps more blocks than the network has.
            3 => text
                .replace("snapshot_beyond = 10000", "snapshot_beyond = 50")
                .replace("[storage]", "[storage]\nkeep = \"100000 blocks\""),
            _ => text,
        };
        fs::write(path, text).unwrap();
    }
}

/// Runs the nodes until all have a height and a snapshot near it. `grow` makes the blocks.
fn run_to_height(net: &Net, nodes: usize, height: u64, grow: impl FnOnce()) {
    let running: Vec<_> = (0..nodes).map(|node| Process::start(net, node)).collect();
    let agrees =
        |node| status(net, node)["ready"] == true && status(net, node)["head"] == status(net, 0)["head"];
    net.until("the nodes", || (0..nodes).all(agrees));
    grow();
    for node in 0..nodes {
        let has_snapshot = |at| net.folder(node).join(format!("snapshots/{at}.manifest")).exists();
        net.until("the height", || {
            let status = status(net, node);
            let is_settled = status["ordering"] == "pow" || status["settled_height"] == height;
            status["head"]["height"] == height && is_settled && (height / 50 * 50..=height).any(has_snapshot)
        });
    }
    running.into_iter().for_each(|process| process.stop(net));
}

/// A committee with three epochs.
pub(super) fn committee_network() -> Net {
    let (net, _) = Net::up(&["--ordering", "paxos", "--no-sync"]);
    net.join();
    configure(&net, 4);
    let grow = |ordering: Option<&str>, height: u64| {
        ordering.map(|ordering| net.json(&["validator", "order", ordering, "--rpc", &net.rpc(0)]));
        let paid = net.pay(0)["height"].as_u64().unwrap();
        net.add_blocks(height - paid);
    };
    run_to_height(&net, 3, 60, || grow(Some("zab"), 60));
    run_to_height(&net, 4, OLDER, || grow(None, OLDER));
    for blocks in (1..4).map(|node| net.folder(node).join("blocks")) {
        fs::rename(&blocks, blocks.with_extension("large")).unwrap();
        let large = open_small_segment_log(&blocks.with_extension("large"));
        let mut small = open_small_segment_log(&blocks);
        large.base().unwrap().filter(|base| base.height.0 > 0).inspect(|base| small.restart(*base).unwrap());
        for record in (large.heights().start.0..=OLDER).map(|height| large.block_at(Height(height)).unwrap())
        {
            small.append(record.block, record.parent, &record.bytes).unwrap();
            record.block.height.0.is_multiple_of(4).then(|| small.commit().unwrap());
        }
        remove(&blocks.with_extension("large"));
    }
    run_to_height(&net, 4, OLDER, || {});
    (1..4).for_each(|node| copy(&net.folder(node), &older_copy_path(&net, node)));
    run_to_height(&net, 4, TIP, || grow(Some("paxos"), TIP));
    net
}

/// Proof of work. All nodes but the peer have blocks that reorganisations replaced.
pub(super) fn mined_network() -> Net {
    let (net, _) = Net::up(&["--ordering", "pow", "--nodes", "3", "--mine", "0", "--no-sync"]);
    configure(&net, 3);
    let genesis = testing::genesis();
    for node in 0..3 {
        ["blocks", "index", "pool.log"].iter().for_each(|name| remove(&net.folder(node).join(name)));
        fs::write(net.folder(node).join("genesis.json"), genesis.to_json()).unwrap();
        mine(&net.folder(node), &genesis, OLDER, node > 0);
    }
    run_to_height(&net, 3, OLDER, || {});
    (1..3).for_each(|node| copy(&net.folder(node), &older_copy_path(&net, node)));
    (0..3).for_each(|node| mine(&net.folder(node), &genesis, TIP, node > 0));
    run_to_height(&net, 3, TIP, || {});
    net
}

fn mine(folder: &Path, genesis: &Genesis, tip: u64, has_forks: bool) {
    let rules = Rules::new(&genesis.pow, &genesis_block(genesis).header).unwrap();
    let log = LoggedHistory::new(open_small_segment_log(&folder.join("blocks")), genesis);
    let mut ledger = Ledger::open(genesis.clone(), log, Options::new([1; 32])).unwrap().0;
    let key = testing::key(0);
    for height in ledger.head().height().0 + 1..=tip {
        let parent = ledger.head();
        let target = rules.asert.next_target(height - 1, parent.header.time);
        for miner in [8, 9].into_iter().skip(usize::from(!has_forks || height % 8 != 0)).map(testing::account)
        {
            ledger.rewind(&parent.hash).unwrap();
            let payment = testing::unsigned(ledger.rules(), key.public(), height - 1, miner, 5);
            let transactions = vec![testing::signed(ledger.rules(), &key, payment)];
            let time = UnixMillis(parent.time().0 + 1_000 * u64::from(genesis.pow.spacing_seconds));
            let proposal = Proposal { time, proposer: miner, fee_recipient: miner, transactions };
            let mut block = ledger.build(proposal, target.to_compact()).block;
            while !target.is_met_by(block.hash()) {
                block.header.nonce += 1;
            }
            ledger.append(&block, &()).unwrap();
        }
        height.is_multiple_of(4).then(|| ledger.commit().unwrap());
    }
}
