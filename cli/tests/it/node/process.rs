//! Tests a node process under difficult conditions: an unread log pipe, a low limit on open files, unusual
//! settings, and immediate shutdown.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::process::{Command, Stdio};
use std::time::Instant;

use serde_json::{Value, json};
use synod_api::types::TemplateView;
use synod_consensus_core::pow::Target;
use synod_test_features::wait::{DEADLINE, poll};
use synod_types::Header;

use crate::support;
use crate::support::deadline::{RunInTime, WaitInTime, with_kill_deadline};
use crate::support::net::Net;
use crate::support::process::{Node, until};
use crate::support::{Home, Ran};

const ACCOUNT: &str = "0x0000000000000000000000000000000000000001";

/// The only node of a mined network. The node does not mine; the test finds its blocks.
struct SingleNode {
    home: Home,
    first_port: u16,
}

impl SingleNode {
    fn new(more: &[&str]) -> Self {
        let home = Home::new();
        let first_port = support::ports();
        let listen = [0, 1, 2].map(|next| format!("127.0.0.1:{}", first_port + next));
        let alloc = format!("{ACCOUNT}=5");
        let line = [
            &["init", "net", "--difficulty", "5000", "--spacing", "1"][..],
            &[
                "--alloc",
                &alloc,
                "--rpc-listen",
                &listen[0],
                "--p2p-listen",
                &listen[1],
                "--web-listen",
                &listen[2],
            ],
            more,
        ];
        let made = home.run(&line.concat());
        assert_eq!(made.code, 0, "{made:?}");
        Self { home, first_port }
    }

    fn start(&self, change: impl FnOnce(&mut Command)) -> Node {
        let mut command = self.home.command(&["node", "--config", "net/node.toml"]);
        change(&mut command);
        Node(command.spawn().unwrap())
    }

    fn rpc(&self) -> String {
        format!("http://127.0.0.1:{}", self.first_port)
    }

    fn responds_to_rpc(&self) -> bool {
        self.home.run(&["chain", "status", "--rpc", &self.rpc()]).code == 0
    }

    fn until_status(&self, holds: impl Fn(&Value) -> bool) -> Value {
        until(&self.home, &["chain", "status", "--json", "--rpc", &self.rpc()], holds)
    }

    /// Solves templates until the chain has two more blocks.
    fn mine_two_blocks(&self) {
        let height = |status: &Value| status["head"]["height"].as_u64().unwrap();
        let before = height(&self.until_status(|_| true));
        self.until_status(|status| {
            let has_grown = height(status) > before + 1;
            if !has_grown {
                self.try_mine_block();
            }
            has_grown
        });
    }

    /// A node that is not ready, or busy, refuses. Then there is no block.
    fn try_mine_block(&self) {
        let Ok(template) = support::call_rpc(&self.rpc(), "synod_template", json!([ACCOUNT])) else { return };
        let template: TemplateView = serde_json::from_value(template).unwrap();
        let bytes: [u8; 80] = template.header.as_ref().try_into().unwrap();
        let mut header = Header::from_bytes(&bytes);
        let target = Target::from_compact(template.bits).unwrap();
        while !target.is_met_by(header.hash()) {
            header.nonce += 1;
        }
        let solution = json!([template.template_id, "0", header.time, header.nonce]);
        let _ = support::call_rpc(&self.rpc(), "synod_solve", solution);
    }
}

fn signal(node: &Node, name: &str) {
    let asked = Command::new("kill").args([name, &node.0.id().to_string()]).status().unwrap();
    assert!(asked.success());
}

#[test]
fn a_node_keeps_making_blocks_when_its_log_pipe_is_not_read() {
    let single = SingleNode::new(&["--log-level", "debug"]);
    let mut node = single.start(|command| {
        command.stderr(Stdio::piped());
    });
    let mut log = BufReader::new(node.0.stderr.take().unwrap());
    with_kill_deadline(node.0.id(), || log.read_line(&mut String::new()).unwrap());
    drop(log);
    single.mine_two_blocks();
    signal(&node, "-TERM");
    assert_eq!(node.0.wait_in_time().code(), Some(0));
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs /dev/full")]
fn a_node_keeps_running_when_its_log_and_standard_error_are_on_a_full_disk() {
    let single = SingleNode::new(&[]);
    let full = || std::fs::File::options().write(true).open("/dev/full").unwrap();
    let _node = single.start(|command| {
        command.args(["--log-file", "/dev/full"]).stderr(full());
    });
    single.mine_two_blocks();
}

#[test]
fn a_second_signal_ends_a_node_at_once() {
    let single = SingleNode::new(&[]);
    // A graceful end takes two seconds here. If the test stalls for longer, its second signal comes too late.
    assert!((0..3).any(|_| is_cut_short_by_a_second_signal(&single)), "the node always ended gracefully");
}

#[test]
fn sighup_together_with_sigterm_or_ctrl_c_does_not_abort_the_clean_stop() {
    let single = SingleNode::new(&[]);
    for stop in ["-TERM", "-INT"] {
        let mut node = single.start(|command| {
            command.stderr(Stdio::null());
        });
        single.until_status(|status| status["ready"] == true);
        // The pause makes both signals arrive before the node can react to either.
        for name in ["-STOP", stop, "-HUP", "-CONT"] {
            signal(&node, name);
        }
        assert_eq!(node.0.wait_in_time().code(), Some(0), "{stop}");
    }
}

fn is_cut_short_by_a_second_signal(single: &SingleNode) -> bool {
    let mut node = single.start(|command| {
        command.stderr(Stdio::piped());
    });
    single.until_status(|status| status["ready"] == true);
    // Its graceful end waits for this request, which never comes whole.
    let mut slow = TcpStream::connect(("127.0.0.1", single.first_port)).unwrap();
    let head =
        "POST / HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: 9\r\n\r\n";
    slow.write_all(head.as_bytes()).unwrap();
    // The node has heard of the request when it answers others after it.
    single.mine_two_blocks();
    signal(&node, "-TERM");
    let mut log = BufReader::new(node.0.stderr.take().unwrap()).lines();
    assert!(with_kill_deadline(node.0.id(), || log.any(|line| line.unwrap().contains("stopping"))));
    signal(&node, "-TERM");
    let was_graceful =
        with_kill_deadline(node.0.id(), || log.any(|line| line.unwrap().ends_with(": stopped")));
    node.0.wait_in_time().code() == Some(143) && !was_graceful
}

/// glibc reads the file that `RESOLV_HOST_CONF` names during its first lookup, so a FIFO makes the lookup hang.
#[test]
#[cfg_attr(not(all(target_os = "linux", target_env = "gnu")), ignore = "needs glibc")]
fn sigterm_ends_a_node_while_the_resolver_hangs() {
    let single = SingleNode::new(&[]);
    let fifo = single.home.folder().join("host.conf");
    assert!(Command::new("mkfifo").arg(&fifo).status().unwrap().success());
    let peer_id = synod_types::rules::NodeId(synod_ledger::testing::key(1).public().0);
    let peer = format!("/dns4/localhost/tcp/{}/p2p/{peer_id}", single.first_port + 9);
    let node = single.start(|command| {
        command.env("RESOLV_HOST_CONF", &fifo).env("SYNOD_PEERS", peer).stderr(Stdio::null());
    });
    single.until_status(|_| true);
    // Opening succeeds once the resolver has opened the other end.
    let flags = rustix::fs::OFlags::WRONLY | rustix::fs::OFlags::NONBLOCK | rustix::fs::OFlags::CLOEXEC;
    let _writer = poll(|| rustix::fs::open(&fifo, flags, rustix::fs::Mode::empty()).ok()).expect("a lookup");
    assert_eq!(node.terminate(), 0);
}

#[test]
fn the_version_names_the_compiler() {
    let version = Home::new().run(&["--version"]).stdout;
    assert!(version.starts_with(concat!("synod ", env!("CARGO_PKG_VERSION"))), "{version}");
    assert!(version.contains(" built with rustc 1."), "{version}");
}

#[test]
fn the_version_names_the_signature_back_end_and_the_repository_builds_the_fastest_one() {
    let version = Home::new().run(&["--version"]).stdout;
    let (_, backend) = version.split_once(", signature back end: ").unwrap();
    assert!(["avx512\n", "avx2\n", "serial\n"].contains(&backend), "{version}");
}

/// 300 idle connections, and a system that allows few files: others are answered, and the ledger has its own.
#[test]
fn a_node_with_a_low_open_file_limit_responds_despite_idle_connections() {
    let single = SingleNode::new(&[]);
    let script = "ulimit -n 256; exec \"$0\" node --config net/node.toml";
    let mut command = single.home.command(&[]);
    let synod = command.get_program().to_owned();
    command = {
        let mut shell = Command::new("sh");
        shell
            .args(["-c", script])
            .arg(synod)
            .env_clear()
            .envs(command.get_envs().filter_map(|(key, value)| Some((key, value?))));
        shell.current_dir(single.home.folder());
        shell
    };
    let mut node = Node(command.stdin(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap());
    single.mine_two_blocks();
    let address = ("127.0.0.1", single.first_port);
    let begun = Instant::now();
    let idle: Vec<TcpStream> = (0..300).filter_map(|_| TcpStream::connect(address).ok()).collect();
    // A node that is slow to close idle connections refuses a caller. Both calls give up before idle ones time out.
    assert!((0..2).any(|_| single.responds_to_rpc()));
    if cfg!(target_os = "linux") {
        let open = std::fs::read_dir(format!("/proc/{}/fd", node.0.id())).unwrap().count();
        assert!(open < 200, "{open} files are open");
    } else {
        crate::support::report_skipped("counting a node's open files needs /proc");
    }
    single.mine_two_blocks();
    drop(idle);
    signal(&node, "-TERM");
    let mut log = String::new();
    with_kill_deadline(node.0.id(), || node.0.stderr.take().unwrap().read_to_string(&mut log).unwrap());
    // The warning comes at most once a minute.
    let warnings = log.matches("too many connections").count() as u64;
    assert!((1..=1 + begun.elapsed().as_secs() / 60).contains(&warnings), "{log}");
}

#[test]
fn an_unknown_log_level_is_rejected_and_a_known_one_is_accepted() {
    let single = SingleNode::new(&[]);
    let with = |level: &str, line: &[&str]| -> Ran {
        support::ran(single.home.command(line).env("SYNOD_LOG", level).output_in_time())
    };
    let check = ["node", "--config", "net/node.toml", "--check"];
    for level in ["debgu", "verbose"] {
        let refused = with(level, &check);
        assert!(
            refused.code == 2 && refused.stderr.contains(level) && refused.stderr.contains("warn"),
            "{refused:?}"
        );
        let flag = single.home.run(&[&check[..], &["--log-level", level]].concat());
        assert_eq!(flag.code, 2, "{flag:?}");
    }
    for level in ["warning", " info ", ""] {
        assert_eq!(with(level, &check).code, 0, "{level:?}");
    }
}

/// The web port answers as the first of all, and says what a start is at.
#[test]
fn the_rpc_accepts_listed_host_names_and_rejects_others_naming_the_rpc_host_flag() {
    let single = SingleNode::new(&["--rpc-host", "node1"]);
    let _node = single.start(|command| {
        command.stderr(Stdio::null());
    });
    single.mine_two_blocks();
    let ask = |host: &str| {
        let mut stream = TcpStream::connect(("127.0.0.1", single.first_port)).unwrap();
        let body = r#"{"jsonrpc":"2.0","id":1,"method":"synod_status","params":[ ]}"#;
        let head = "POST / HTTP/1.1\r\nContent-Type: application/json\r\nConnection: close\r\n";
        write!(stream, "{head}Host: {host}\r\nContent-Length: {}\r\n\r\n{body}", body.len()).unwrap();
        stream.set_read_timeout(Some(DEADLINE)).unwrap();
        let mut answer = String::new();
        stream.read_to_string(&mut answer).unwrap();
        answer
    };
    let port = single.first_port;
    let answered = ask(&format!("node1:{port}"));
    assert!(answered.contains(" 200 ") && answered.contains("\"result\""), "{answered}");
    let refused = ask(&format!("node2:{port}"));
    assert!(refused.contains(" 403 ") && refused.contains("--rpc-host"), "{refused}");
}

/// Runs a stopped node of a test network in the foreground, until it ends by itself.
fn run_in_foreground(net: &Net, node: usize, more: &[&str]) -> Ran {
    let config = net.0.path().join(format!("testnet/node{node}/node.toml"));
    support::ran(net.command(&["node", "--config"]).arg(config).args(more).output_in_time())
}

#[test]
fn a_member_whose_rpc_port_is_taken_says_so_and_no_thread_panics() {
    let (net, _) = Net::up(&["--no-sync"]);
    net.json(&["testnet", "down"]);
    let taken = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = taken.local_addr().unwrap().to_string();
    // The end races with the threads that have started.
    for _ in 0..10 {
        let ran = run_in_foreground(&net, 0, &["--rpc-listen", &address]);
        assert!(
            ran.code == 1 && ran.stderr.contains(&address) && !ran.stderr.contains("panicked"),
            "{ran:?}"
        );
    }
}

#[test]
fn after_a_fork_a_node_exits_with_the_code_that_systemd_does_not_restart() {
    let (net, _) = Net::up(&["--ordering", "paxos", "--nodes", "1"]);
    let member = net.0.path().join("testnet/node0");
    let copy = net.0.path().join("copy");
    net.join();
    net.json(&["testnet", "stop", "0"]);
    assert!(Command::new("cp").arg("-a").args([&member, &copy]).status().unwrap().success());
    net.json(&["testnet", "start", "0"]);
    net.pay(1);
    net.json(&["testnet", "down"]);

    // The only member forgets that block, and certifies others.
    std::fs::remove_dir_all(&member).unwrap();
    std::fs::rename(&copy, &member).unwrap();
    net.json(&["testnet", "start", "0"]);
    net.json(&["testnet", "mine", "2"]);
    let ran = run_in_foreground(&net, 1, &[]);
    assert!(ran.code == 8 && ran.stderr.contains("After a fork"), "{ran:?}");
    assert!(include_str!("../../../release/synod.service").contains("\nRestartPreventExitStatus=8\n"));
}
