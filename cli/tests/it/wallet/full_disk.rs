//! Tests that the hint after a failed write to the payment journal never leads to a second payment.
//!
//! A limit on the size of the command's files stands in for a full disk.

use std::path::Path;
use std::process::{Child, Command, Stdio};

use rustix::process::{Pid, Resource, Rlimit, prlimit};

use super::payments::{SEND, id_of, with_arguments};
use crate::support::deadline::WaitInTime;
use crate::support::node::FakeNode;
use crate::support::{Home, ran};

#[test]
fn the_hint_for_a_full_disk_does_not_repeat_a_second_payment() {
    let node = FakeNode::start();
    node.set_instant_mining(false);
    let home = Home::connected_to(&node);
    let mut child = start_held(&home, &with_arguments(&SEND, &["--again"]));
    drop(child.stdin.take());
    node.wait_for_pool(1);
    limit_file_size(&child, 1);
    node.mine(0);
    let error = ran(child.output_in_time()).error(1);
    let id = id_of(&home.unresolved()[0]);
    assert!(error["hint"].as_str().unwrap().contains(&format!("run `synod wallet resume {id}`")), "{error}");
    assert_eq!(error["details"]["id"], id);
    assert_eq!(home.run(&["wallet", "resume", "--json", &id]).json()["status"], "included");
    assert_eq!(node.submission_count(), 1);
}

#[test]
fn the_hint_for_a_failed_write_after_the_receipt_does_not_repeat_the_payment() {
    let node = FakeNode::start();
    let hint = hint_after_a_failed_last_write(&Home::connected_to(&node), &SEND);
    assert!(hint.contains("synod wallet resume") && !hint.contains("same command"), "{hint}");
}

/// Runs a command three times. In the third run, the disk fills up during the journal's last record. Returns its hint.
fn hint_after_a_failed_last_write(home: &Home, arguments: &[&str]) -> String {
    let [first_size, second_size] = [(); 2].map(|()| {
        home.run(arguments).json();
        journal_size(home.folder())
    });
    let mut child = start_held(home, arguments);
    // The records of two runs differ by a few digits.
    limit_file_size(&child, 2 * second_size - first_size - 20);
    drop(child.stdin.take());
    let output = child.output_in_time();
    assert!(!output.status.success() && !output.stdout.is_empty(), "{output:?}");
    String::from_utf8(output.stderr).unwrap()
}

/// Starts a shell that becomes the command once its standard input is closed.
fn start_held(home: &Home, arguments: &[&str]) -> Child {
    // Without the trap, a write beyond the limit would end the command with a signal.
    const SCRIPT: &str = r#"trap '' XFSZ; read -r _; exec "$@""#;
    let synod = home.command(arguments);
    let mut shell = Command::new("/bin/sh");
    shell.args(["-c", SCRIPT, "sh"]).arg(synod.get_program()).args(synod.get_args());
    shell.env_clear().envs(synod.get_envs().filter_map(|(name, value)| Some((name, value?))));
    shell.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap()
}

fn limit_file_size(child: &Child, bytes: u64) {
    let limit = Rlimit { current: Some(bytes), maximum: Some(bytes) };
    prlimit(Some(Pid::from_child(child)), Resource::Fsize, limit).unwrap();
}

fn journal_size(path: &Path) -> u64 {
    match std::fs::read_dir(path) {
        Ok(entries) => entries.map(|entry| journal_size(&entry.unwrap().path())).sum(),
        Err(_) if path.extension().is_some_and(|ending| ending == "journal") => {
            path.metadata().unwrap().len()
        }
        Err(_) => 0,
    }
}
