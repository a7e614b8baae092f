//! Tests the scheduling priority of mining threads, as Linux reports it.

use std::fs;
use std::process::{Command, Stdio};

use synod_node::config::MINING_PRIORITY_VARIABLE;
use synod_test_features::wait::until;

use crate::support::deadline::RunInTime;
use crate::support::node::FakeNode;
use crate::support::process::{self, Node, init_arguments, ports};
use crate::support::{Home, find_on_path, report_skipped};

const SCHED_OTHER: u32 = 0;
const SCHED_IDLE: u32 = 5;
const REWARD_TO: &str = "0x0000000000000000000000000000000000001234";

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs /proc")]
fn the_cli_mines_at_idle_priority_unless_its_flag_says_normal() {
    let node = FakeNode::start();
    let home = Home::connected_to(&node);
    let mine = || {
        let mut command = home.command(&["mine", "--to", "dev3"]);
        command.env_remove(MINING_PRIORITY_VARIABLE);
        command
    };

    let normal = start(mine().args(["--priority", "normal"]));
    // A thread sets its priority before it mines.
    node.wait_for_solution();
    assert_eq!(scheduling_policy(&normal), Some(SCHED_OTHER));
    drop(normal);

    let idle = start(&mut mine());
    until("idle priority", || scheduling_policy(&idle) == Some(SCHED_IDLE));
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs /proc")]
fn a_node_mines_at_idle_priority_unless_its_environment_says_normal() {
    let home = Home::new();
    let ports = ports();
    let flags = ["--difficulty", "5000", "--mine", "1", "--reward-to", REWARD_TO];
    let mut create = home.command(&init_arguments("net", &ports, &flags));
    assert!(create.env_remove(MINING_PRIORITY_VARIABLE).output_in_time().status.success());
    let node = || home.command(&["node", "--config", "net/node.toml"]);

    let normal = start(node().env(MINING_PRIORITY_VARIABLE, "normal"));
    let status = ["chain", "status", "--json", "--rpc", &ports[0]];
    process::until(&home, &status, |status| status["head"]["height"].as_u64() > Some(0));
    assert_eq!(scheduling_policy(&normal), Some(SCHED_OTHER));
    drop(normal);

    let idle = start(node().env_remove(MINING_PRIORITY_VARIABLE));
    until("idle priority", || scheduling_policy(&idle) == Some(SCHED_IDLE));
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs /proc")]
fn starved_miners_name_their_priority_and_its_setting() {
    let Some(taskset) = find_on_path("taskset") else { return report_skipped("starved miners need taskset") };
    let home = Home::new();
    let ports = ports();
    let flags = ["--difficulty", "1000000000000", "--mine", "1", "--reward-to", REWARD_TO];
    home.run(&init_arguments("net", &ports, &flags)).json();
    let spawn = |line: &[&str], name: &str| {
        let output = fs::File::create(home.folder().join(name)).unwrap();
        Node(home.command(line).env_remove(MINING_PRIORITY_VARIABLE).stderr(output).spawn().unwrap())
    };
    let node = spawn(&["node", "--config", "net/node.toml"], "node.out");
    process::until(&home, &["chain", "status", "--json", "--rpc", &ports[0]], |_| true);
    let miner = spawn(&["mine", "--to", REWARD_TO, "--rpc", &ports[0]], "mine.out");
    until("the miner", || scheduling_policy(&miner).is_some());

    // This process is killed first, because a starved thread needs CPU time to end.
    let busy = start(Command::new("sh").args(["-c", "while :; do :; done"]));
    let status = fs::read_to_string("/proc/self/status").unwrap();
    let cores = status.lines().find_map(|line| line.strip_prefix("Cpus_allowed_list:")).unwrap();
    let core = cores.trim().split([',', '-']).next().unwrap();
    for process in [&busy, &node, &miner] {
        let mut pin = Command::new(&taskset);
        pin.args(["--all-tasks", "--pid", "--cpu-list", core, &process.0.id().to_string()]);
        // A thread may end while it is being pinned.
        until("one core", || pin.output_in_time().status.success());
    }
    let has_printed =
        |name: &str, text: &str| fs::read_to_string(home.folder().join(name)).unwrap().contains(text);
    until("the node's warning", || has_printed("node.out", "mining.priority"));
    until("the miner's warning", || has_printed("mine.out", "--priority normal"));
    until("the doctor's warning", || {
        let doctor = home.run(&["doctor", "--rpc", &ports[0]]);
        (doctor.stdout + &doctor.stderr).contains("idle priority")
    });
}

fn start(command: &mut Command) -> Node {
    Node(command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap())
}

/// Returns the scheduling policy of the process's first mining thread, or `None` if it has no such thread yet.
fn scheduling_policy(process: &Node) -> Option<u32> {
    // `man proc_pid_stat` numbers the fields from 1, and the thread's name is the second.
    const POLICY_FIELD: usize = 41;
    let threads = fs::read_dir(format!("/proc/{}/task", process.0.id())).unwrap();
    let mut stats =
        threads.flatten().filter_map(|thread| fs::read_to_string(thread.path().join("stat")).ok());
    let stat = stats.find(|stat| stat.contains("(mine-0)"))?;
    stat.split(' ').nth(POLICY_FIELD - 1)?.parse().ok()
}
