//! Tests mined networks at the default pace, on machines whose clocks skip ahead, are wrong, or get corrected.

use std::fs::{self, File};
use std::os::unix::fs::FileExt;
use std::process::{Command, Stdio};

use serde_json::{Value, json};
use synod_test_features::wait::{poll, until};
use synod_types::{B256, Bytes, Header, U256};

use crate::init::Node;
use crate::join::invitations::{Person, SHOP, words};
use crate::support::deadline::RunInTime;
use crate::support::node::{FakeNode, genesis};
use crate::support::terminal::Terminal;
use crate::support::{Ran, call_rpc, ran};

const DAY_SECONDS: i64 = 86_400;
/// The positions of the numbers in the control file of `movable_clock.c`.
const SKIPPED: u64 = 0;
const WALL_ERROR: u64 = 8;
const ADOPTED: u64 = 16;

/// A person whose commands run with the library `movable_clock.c`. The node's data directory is `node`.
struct Laptop {
    person: Person,
    clock: File,
}

impl Laptop {
    fn new() -> Self {
        let person = Person::new();
        let source = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/fixtures/movable_clock.c");
        let mut compile = Command::new("cc");
        compile.args(["-shared", "-fPIC", source, "-ldl", "-o"]).arg(person.home.folder().join("clock.so"));
        let compiled = ran(compile.output_in_time());
        assert_eq!(compiled.code, 0, "{compiled:?}");
        let clock = File::create_new(person.home.folder().join("clock")).unwrap();
        clock.set_len(24).unwrap();
        Self { person, clock }
    }

    /// Creates a network with these further flags of `synod init`. The account `me` has money.
    fn founder(flags: &str) -> Self {
        let laptop = Self::new();
        let account = laptop.run("wallet new me --json").json()["address"].as_str().unwrap().to_owned();
        laptop
            .run(&format!("init node {flags} --alloc {account}=100 {} --json", laptop.person.listen))
            .json();
        laptop
    }

    fn command(&self, line: &str) -> Command {
        let folder = self.person.home.folder();
        let mut command = self.person.home.command(&words(line));
        command.env("LD_PRELOAD", folder.join("clock.so")).env("MOVABLE_CLOCK", folder.join("clock"));
        command
    }

    fn run(&self, line: &str) -> Ran {
        ran(self.command(line).output_in_time())
    }

    /// Starts a command whose output goes to the file `name`.
    fn spawn(&self, mut command: Command, name: &str) -> Node {
        let output = File::create(self.person.home.folder().join(name)).unwrap();
        Node(command.stdout(output.try_clone().unwrap()).stderr(Stdio::from(output)).spawn().unwrap())
    }

    fn output(&self, name: &str) -> String {
        fs::read_to_string(self.person.home.folder().join(name)).unwrap()
    }

    fn start_node(&self) -> Node {
        let node = self.spawn(self.command("node --config node/node.toml"), "terminal");
        self.person.until_status(|_| true);
        node
    }

    /// Joins the network of `founder`, whose node must be running.
    fn join(&self, founder: &Self) -> Node {
        let invitation = founder.run("invite --config node/node.toml").stdout;
        let line = format!("join {invitation} node {}", self.person.listen);
        let node = self.spawn(self.command(&line), "terminal");
        self.person.until_status(|status| status["peers"] == 1);
        node
    }

    fn until_node_prints(&self, text: &str) {
        let shown = poll(|| self.output("terminal").contains(text).then_some(()));
        assert!(shown.is_some(), "no {text:?} in {}", self.output("terminal"));
    }

    fn read_clock(&self, position: u64) -> i64 {
        let mut bytes = [0; 8];
        self.clock.read_exact_at(&mut bytes, position).unwrap();
        i64::from_ne_bytes(bytes)
    }

    fn advance_clock(&self, seconds: i64) {
        self.clock
            .write_all_at(&(self.read_clock(SKIPPED) + seconds * 1_000).to_ne_bytes(), SKIPPED)
            .unwrap();
    }

    fn set_clock_error(&self, seconds: i64) {
        self.clock.write_all_at(&(seconds * 1_000).to_ne_bytes(), WALL_ERROR).unwrap();
    }

    fn rpc(&self) -> String {
        format!("http://{}", words(&self.person.listen)[1])
    }

    fn status(&self) -> Value {
        call_rpc(&self.rpc(), "synod_status", json!([])).unwrap()
    }

    fn warning(&self, code: &str) -> Option<Value> {
        self.status()["concerns"].as_array()?.iter().find(|concern| concern["code"] == code).cloned()
    }

    /// Mines blocks, each after skipping `gap_seconds`.
    fn mine(&self, blocks: u32, gap_seconds: i64) {
        for _ in 0..blocks {
            self.advance_clock(gap_seconds);
            until("a block", || self.solve_template().is_some_and(|solved| solved["outcome"] == "accepted"));
        }
    }

    fn solve_template(&self) -> Option<Value> {
        let template = call_rpc(&self.rpc(), "synod_template", json!([SHOP])).ok()?;
        let bytes: Bytes = template["header"].as_str()?.parse().ok()?;
        let header = Header::from_bytes(bytes[..].try_into().ok()?);
        let target = U256::from_be_bytes(template["target"].as_str()?.parse::<B256>().ok()?.0);
        let nonce = (0..).find(|nonce| Header { nonce: *nonce, ..header }.hash().to_number() <= target)?;
        call_rpc(&self.rpc(), "synod_solve", json!([template["template_id"], 0, header.time, nonce])).ok()
    }

    /// Starts a payment that sees every skip. Its output goes to the file `payment`.
    fn start_payment(&self, flags: &str) -> Node {
        let mut command = self.command(&format!("wallet send --to {SHOP} 7 --yes {flags}"));
        command.env("MOVABLE_CLOCK_STEPS", "1");
        self.spawn(command, "payment")
    }

    /// Lets `seconds` pass in steps while the `wallet` polls. Returns its exit code if it has ended.
    fn advance_clock_while_wallet_polls(&self, wallet: &mut Node, seconds: i64) -> Option<i32> {
        for _ in 0..seconds / 10 {
            self.advance_clock(10);
            until("a poll", || {
                self.read_clock(ADOPTED) == self.read_clock(SKIPPED) || wallet.0.try_wait().unwrap().is_some()
            });
        }
        wallet.0.try_wait().unwrap().and_then(|status| status.code())
    }

    /// Runs the command that a hint has between backticks.
    fn run_hinted_command(&self, hint: &Value, flags: &str) -> Ran {
        let command = hint.as_str().unwrap().split('`').find(|part| part.starts_with("synod "));
        self.run(&format!("{} {flags} --json", command.unwrap().strip_prefix("synod ").unwrap()))
    }
}

/// Returns the output of a payment to a node with the default block interval that never mines.
fn stuck_payment_output(prepare: impl Fn(&FakeNode), flags: &str) -> String {
    let mut rules = genesis(true, 1);
    rules.pow.spacing_seconds = 30;
    let node = FakeNode::of(rules);
    node.set_instant_mining(false);
    prepare(&node);
    let laptop = Laptop::new();
    let mut wallet = laptop.start_payment(&format!("--from dev0 --rpc {} {flags}", node.url()));
    node.wait_for_pool(1);
    assert_eq!(
        laptop.advance_clock_while_wallet_polls(&mut wallet, 600),
        Some(5),
        "{}",
        laptop.output("payment")
    );
    laptop.output("payment")
}

#[test]
fn a_payment_keeps_waiting_through_long_block_gaps_and_shows_the_expected_time() {
    let ann = Laptop::founder("--difficulty 2 --settled-depth 6");
    let _node = ann.start_node();
    let mut wallet = ann.start_payment(&format!("--from me --wait final --rpc {}", ann.rpc()));
    until("the payment", || ann.status()["mempool"]["transactions"] == 1);
    for _ in 0..2 {
        assert_eq!(ann.advance_clock_while_wallet_polls(&mut wallet, 200), None, "{}", ann.output("payment"));
        ann.mine(1, 0);
    }
    ann.mine(4, 1);
    until("the receipt", || wallet.0.try_wait().unwrap().is_some());
    let output = ann.output("payment");
    assert!(wallet.0.wait().unwrap().success(), "{output}");
    assert!(output.contains("about 3 minutes to go") && output.contains("1 of 6 confirmations"), "{output}");
    assert!(output.contains("because a block is missing"), "{output}");
}

#[test]
fn the_default_payment_timeout_is_extended_only_if_missing_blocks_are_the_sole_cause() {
    let no_block = stuck_payment_output(|_| {}, "");
    assert!(no_block.contains("(no progress for 480 s): no block was mined"), "{no_block}");
    let chosen = stuck_payment_output(|_| {}, "--timeout 60");
    assert!(chosen.contains("(no progress for 60 s): no block was mined"), "{chosen}");
    let isolated = stuck_payment_output(FakeNode::isolate, "");
    assert!(
        isolated.contains("s): the node has no peer") && !isolated.contains("a block is missing"),
        "{isolated}"
    );
}

#[test]
fn the_terminals_of_node_and_join_say_when_a_warning_begins_and_ends() {
    let ann = Laptop::founder("--difficulty 2");
    let _founder = ann.start_node();
    let ben = Laptop::new();
    let _friend = ben.join(&ann);
    ann.set_clock_error(3_600);
    for laptop in [&ann, &ben] {
        laptop.until_node_prints("the connected nodes disagree about the time");
    }
    let peers = format!("chain peers --rpc {}", ben.rpc());
    let offset = ben.run(&format!("{peers} --json")).json()["peers"][0]["clock_ahead_seconds"].as_i64();
    assert!((3_500..3_700).contains(&offset.unwrap()), "{offset:?}");
    assert!(ben.run(&peers).stdout.contains("minutes ahead of this node's"));
    ann.set_clock_error(0);
    for laptop in [&ann, &ben] {
        laptop.until_node_prints("(`clock_disputed`) has ended");
    }
}

#[test]
fn an_isolated_miner_settles_no_block_until_it_has_caught_up_with_a_peer_or_is_solo() {
    let ann = Laptop::founder("--difficulty 2 --settled-depth 2");
    let mut node = ann.start_node();
    let settled_heights = || {
        let block = call_rpc(&ann.rpc(), "eth_getBlockByNumber", json!(["finalized", false])).unwrap();
        let finalized = u64::from_str_radix(&block["number"].as_str().unwrap()[2..], 16).unwrap();
        [finalized, ann.status()["settled_height"].as_u64().unwrap()]
    };
    let is_held = || ann.person.home.folder().join("node/held.json").exists();
    let stop_only_peer = |peer: Node| {
        until("the end of the previous hold", || !is_held());
        drop(peer);
        until("the hold", || ann.status()["isolated"] == true && is_held());
    };
    ann.mine(3, 0);
    until("settling without any peer so far", || settled_heights() == [2; 2]);

    let ben = Laptop::new();
    let friend = ben.join(&ann);
    ben.person.until_status(|status| status["settled_height"] == 2);
    until("the record of the peer", || ann.person.home.folder().join("node/peers.seen").exists());
    stop_only_peer(friend);
    ann.mine(6, 0);
    assert_eq!((settled_heights(), &ann.status()["safe_height"]), ([2; 2], &json!(0)));
    assert_eq!(call_rpc(&ann.rpc(), "synod_block", json!([4])).unwrap()["settled"], false);
    drop(node);
    let exported = ann.person.home.run(&["chain", "export", "node", "chain.synod"]);
    assert!(exported.code == 6 && exported.stderr.contains("lacks 6 blocks"), "{exported:?}");
    assert_eq!(ann.person.home.run(&["chain", "check", "chain.synod", "--json"]).json()["last"], 2);
    node = ann.start_node();
    assert_eq!(settled_heights(), [2; 2], "after a restart");

    let friend = ben.start_node();
    until("settling with a peer", || settled_heights() == [8; 2]);
    stop_only_peer(friend);
    ann.mine(1, 0);
    drop(node);
    let path = ann.person.home.folder().join("node/node.toml");
    let mut settings: toml::Table = fs::read_to_string(&path).unwrap().parse().unwrap();
    settings["p2p"].as_table_mut().unwrap().insert("solo".to_owned(), true.into());
    fs::write(path, settings.to_string()).unwrap();
    let _node = ann.start_node();
    until("settling with p2p.solo", || settled_heights() == [9; 2]);
}

#[test]
fn uptime_adds_up_across_restarts_to_settle_blocks_and_the_export_ends_at_the_settled_height() {
    let ann = Laptop::founder("--difficulty 20000 --half-life 240 --settled-depth 8");
    let mut node = ann.start_node();
    ann.mine(9, 30);
    ann.mine(3, 600);
    let settled_height = || {
        let settled = ann.status()["settled_height"].clone();
        assert_eq!(ann.run("chain export node chain.synod --json").json()["last"], settled);
        settled.as_u64().unwrap()
    };
    // No run watches for the 240 s that a block needs, even if the test is slow.
    for run in 0..4 {
        drop(node);
        ann.advance_clock(DAY_SECONDS);
        node = ann.start_node();
        ann.mine(2, 90);
        assert!(run > 1 || settled_height() <= 12);
    }
    ann.mine(6, 1);
    assert!(settled_height() >= 14, "{}", ann.status());
    assert!(ann.status()["facts"]["settled_by_work_height"].as_str().unwrap().parse::<u64>().unwrap() < 14);
    let sentence = ann.warning("low_work").unwrap()["sentence"].to_string();
    assert!(sentence.contains("this lasts for about"), "{sentence}");
}

#[test]
fn blocks_of_a_fast_clock_are_set_aside_and_keep_their_payment() {
    let ann = Laptop::founder("--difficulty 2");
    let node = ann.start_node();
    let ben = Laptop::new();
    let _friend = ben.join(&ann);
    ann.mine(2, 0);
    ann.set_clock_error(DAY_SECONDS);
    let rpc = format!("--rpc {}", ann.rpc());
    ann.run(&format!("wallet send --from me --to {SHOP} 7 --yes --wait submitted {rpc} --json")).json();
    ann.mine(3, 0);
    ann.set_clock_error(0);
    until("the cause", || {
        ann.warning("chain_time")
            .is_some_and(|warning| warning.to_string().contains("while a clock was fast"))
    });
    let hint = ann.run(&format!("doctor {rpc} --json")).error(1)["hint"].clone();
    assert_eq!(ann.run_hinted_command(&hint, "").error_code(1), "node_running");
    assert_eq!(node.terminate(), 0);
    // A payment that had come from a peer would not be in this file.
    fs::remove_file(ann.person.home.folder().join("node/pool.log")).unwrap();
    let dropped = ann.run_hinted_command(&hint, "").json()["reorganisation"].clone();
    assert_eq!([&dropped["blocks"], &dropped["own_blocks"], &dropped["transactions"]], [3, 3, 1]);
    assert_eq!(ann.run_hinted_command(&hint, "").json()["reorganisation"], Value::Null);

    let _node = ann.start_node();
    assert_eq!(ann.status()["reorganisations"][0], dropped);
    ann.mine(1, 0);
    let tip = ann.status()["head"].clone();
    assert_eq!([&tip["height"], &tip["transactions"]], [3, 1]);
    ben.person.until_status(|status| status["head"] == tip);
}

#[test]
fn a_payment_is_kept_even_if_another_dropped_payment_has_funded_it() {
    let ann = Laptop::founder("--difficulty 2");
    let node = ann.start_node();
    ann.run("wallet new bob --json").json();
    ann.set_clock_error(DAY_SECONDS);
    for payment in ["--from me --to bob 1".to_owned(), format!("--from bob --to {SHOP} 0.5")] {
        ann.run(&format!("wallet send {payment} --yes --wait submitted --rpc {} --json", ann.rpc())).json();
        ann.mine(1, 30);
    }
    assert_eq!(node.terminate(), 0);
    ann.set_clock_error(0);
    // An older release has met peers, but has not recorded their clocks.
    File::create(ann.person.home.folder().join("node/peers.seen")).unwrap();
    assert_eq!(ann.run("chain set-aside node --json").error_code(2), "confirmation_needed");
    assert_eq!(ann.run("chain set-aside node --yes --json").json()["reorganisation"]["transactions"], 2);
    for _ in 0..2 {
        let _node = ann.start_node();
        assert_eq!(ann.status()["mempool"]["transactions"], 2);
    }
    let _node = ann.start_node();
    ann.mine(2, 30);
    assert_eq!(ann.status()["mempool"]["transactions"], 0);
}

#[test]
fn set_aside_asks_a_solo_miner_for_confirmation_only_in_a_terminal_and_can_be_undone() {
    let ann = Laptop::founder("--difficulty 2");
    let node = ann.start_node();
    ann.set_clock_error(DAY_SECONDS);
    ann.mine(3, 30);
    assert_eq!(node.terminate(), 0);
    ann.set_clock_error(0);
    let mut terminal = Terminal::run(&ann.person.home, &["chain", "set-aside", "node"]);
    terminal.answer("no peer has ever confirmed this clock", "n\n");
    assert_eq!(terminal.wait_for_exit().0, Some(1));

    let dropped = ann.run("chain set-aside node --json").json();
    assert!(dropped["undo"].as_str().unwrap().contains("`rm node/set-aside.json`"), "{dropped}");
    ann.set_clock_error(DAY_SECONDS);
    fs::remove_file(ann.person.home.folder().join("node/set-aside.json")).unwrap();
    let _node = ann.start_node();
    ann.person.until_status(|status| status["head"]["height"] == 3);
}

#[test]
fn a_clock_that_is_behind_its_peer_sets_nothing_aside() {
    let ann = Laptop::founder("--difficulty 2 --time 1700000000");
    let node = ann.start_node();
    let ben = Laptop::new();
    let _friend = ben.join(&ann);
    ann.mine(3, 0);
    until("the peer's time", || ann.person.home.folder().join("node/peer-time.json").exists());
    ann.set_clock_error(-DAY_SECONDS);
    let warning = ann.warning("chain_time").unwrap().to_string();
    assert!(warning.contains("clock is behind") && !warning.contains("set-aside"), "{warning}");
    assert_eq!(node.terminate(), 0);
    assert_eq!(ann.run("chain set-aside node --yes --json").error_code(3), "clock");
}

#[test]
fn settled_blocks_are_set_aside_only_on_confirmation_and_end_their_archive() {
    let ann = Laptop::founder("--difficulty 2 --settled-depth 2");
    let node = ann.start_node();
    ann.mine(2, 30);
    ann.set_clock_error(DAY_SECONDS);
    ann.mine(4, 30);
    assert_eq!(ann.run("chain export node chain.synod --json").json()["last"], 5);
    assert_eq!(node.terminate(), 0);
    ann.set_clock_error(0);
    assert_eq!(ann.run("chain set-aside node --json").error_code(2), "confirmation_needed");
    assert_eq!(ann.run("chain set-aside node --yes --json").json()["reorganisation"]["settled_blocks"], 3);

    // The dropped blocks have more work, but do not return when their time has come.
    ann.advance_clock(2 * DAY_SECONDS);
    let _node = ann.start_node();
    ann.mine(1, 30);
    assert_eq!(ann.status()["head"]["height"], 3);
    let refused = ann.run("chain export node chain.synod --json").error(6);
    assert_eq!(ann.run_hinted_command(&refused["hint"], "").json()["last"], 2);
}

#[test]
fn a_node_in_a_terminal_starts_with_plain_text_instead_of_log_fields() {
    let ann = Laptop::founder("--difficulty 2");
    let mut terminal = Terminal::run(&ann.person.home, &["node", "--config", "node/node.toml"]);
    terminal.answer("Password of the node's key: ", "correct horse\n");
    terminal.answer("Ctrl-C stops it", "\x03");
    assert_eq!(terminal.wait_for_exit().0, Some(0));
    let (first_lines, _) = terminal.shown.split_once("Ctrl-C stops it").unwrap();
    assert!(first_lines.contains("a node of network") && !first_lines.contains('='), "{first_lines}");
}
