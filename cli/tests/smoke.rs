//! Pastes the shell blocks of the README, and then those of a guide that it links to, as a new user would.
//!
//! The commands run in a stand-in for a clone, whose scripts skip the build and choose free ports.

#![allow(clippy::unwrap_used)]

mod support;

use std::path::Path;

use crate::support::net::Net;
use crate::support::ports;
use crate::support::shell::{Shell, printed_command};

const README: &str = include_str!("../../README.md");

#[test]
fn the_commands_in_the_readme_and_the_join_guide_run_as_printed() {
    let clone = fake_repository_clone();
    let own_home = Net::new();
    let friends_home = Net::new();
    let mut terminals = vec![Shell::open(clone.path(), own_home.0.path())];
    let mut hash = String::new();
    let mut invitation = String::new();
    let mut balances = Vec::new();
    let pages = [README, include_str!("../../docs/join.md")];
    for (introduction, commands) in pages.into_iter().flat_map(shell_blocks) {
        if introduction.contains("second terminal") {
            terminals.push(Shell::open(clone.path(), own_home.0.path()));
        } else if introduction.contains("another machine") {
            let mut terminal = Shell::open(friends_home.0.path(), friends_home.0.path());
            terminal.run(&format!("export PATH='{}/target/release':$PATH", clone.path().display()));
            terminals.push(terminal);
        }
        let terminal = terminals.last_mut().unwrap();
        for command in commands.lines() {
            let command = command.replace("HASH", &hash).replace("INVITATION", &invitation);
            match command.split(' ').collect::<Vec<_>>()[..] {
                ["synod", "init", ..] => hash = word_after(&terminal.run(&command), "genesis "),
                ["synod", "invite", ..] => {
                    invitation = printed_command(&terminal.run(&command), "synod1").to_owned();
                }
                ["synod", "wallet", "balance", ..] => balances.push(terminal.run(&command)),
                ["synod", "node", ..] => run_founding_node(terminal, &command, &hash),
                ["synod", "join", ..] => drop(terminal.run_in_foreground(&command, "with 1 peer; mining")),
                _ => drop(terminal.run(&command)),
            }
        }
    }
    assert_eq!(terminals.len(), 3);
    let [paid, mined, founded] = &balances[..] else { panic!("{balances:?}") };
    assert!(paid.contains("12.5 SYN") && paid.contains("of test network"), "{paid}");
    assert!(!mined.contains("12.5 SYN") && mined.contains("of test network"), "{mined}");
    assert!(founded.contains("immature") && founded.contains(&hash[2..10]), "{founded}");
}

#[test]
fn the_commands_in_the_quick_start_run_as_printed_after_the_readme() {
    let clone = fake_repository_clone();
    let home = Net::new();
    let mut terminal = Shell::open(clone.path(), home.0.path());
    run_page_commands(&mut terminal, README);
    terminal.run("./testnet/up.sh");
    let output = run_page_commands(&mut terminal, include_str!("../../docs/quickstart.md"));
    assert!(output.contains("12.5 SYN to bob, in block 1, final"), "{output}");
    assert!(output.contains("12000000000000000000 (12e18)"), "{output}");
}

/// Runs the commands of a page's `sh` blocks, and returns their output.
fn run_page_commands(terminal: &mut Shell, page: &str) -> String {
    let commands = shell_blocks(page).into_iter().flat_map(|(_, commands)| commands.lines());
    commands.map(|command| terminal.run(command)).collect()
}

/// Starts the node, and checks what it tells its user until it has mined for a while.
fn run_founding_node(terminal: &mut Shell, command: &str, genesis_hash: &str) {
    let mut output = terminal.run_in_foreground(command, "mining with 1 thread");
    // The second reward shows that the first one is durable, and so visible to the wallet.
    for _ in 0..2 {
        output += &terminal.read_until("the reward is ");
    }
    assert!(output.contains(genesis_hash), "{output}");
    assert!(output.contains("the explorer is at http://127.0.0.1:"), "{output}");
    assert!(!output.contains(['{', '[']) && !output.contains("Some("), "debug output in:\n{output}");
}

/// Returns the text before each `sh` block of a page, and the block's commands.
fn shell_blocks(mut page: &str) -> Vec<(&str, &str)> {
    let mut blocks = Vec::new();
    while let Some((introduction, rest)) = page.split_once("```sh\n") {
        let (commands, after) = rest.split_once("```").unwrap();
        blocks.push((introduction, commands));
        page = after;
    }
    blocks
}

fn word_after(output: &str, label: &str) -> String {
    printed_command(output, label)[label.len()..].split(' ').next().unwrap().to_owned()
}

/// Creates the stand-in for a clone. As with the default ports, the founded node gets the test network's ports.
fn fake_repository_clone() -> tempfile::TempDir {
    let clone = tempfile::tempdir().unwrap();
    let synod = env!("CARGO_BIN_EXE_synod");
    let listen = |rpc: u16| {
        format!(
            "--rpc-listen 127.0.0.1:{rpc} --p2p-listen 127.0.0.1:{} --web-listen 127.0.0.1:{}",
            rpc + 8,
            rpc + 32
        )
    };
    let rpc = ports();
    let up = format!(
        "exec '{synod}' testnet up --rpc-port {rpc} --p2p-port {} --web-port {} --getwork-port {} \"$@\"",
        rpc + 8,
        rpc + 32,
        rpc + 40
    );
    let wrapper = format!(
        "case $1 in\n\
         init) exec '{synod}' \"$@\" {} --spacing 1 ;;\n\
         join) exec '{synod}' \"$@\" {} ;;\n\
         *) exec '{synod}' \"$@\" ;;\n\
         esac",
        listen(rpc),
        listen(rpc + 1)
    );
    let mut shell = Shell::open(clone.path(), clone.path());
    shell.run("mkdir -p testnet target/release");
    for (path, script) in [("testnet/up.sh", up), ("target/release/synod", wrapper)] {
        std::fs::write(clone.path().join("draft"), format!("#!/bin/sh\n{script}\n")).unwrap();
        // If this process wrote the script itself, a concurrent fork could keep it open and unexecutable.
        shell.run(&format!("install draft {path}"));
    }
    let contracts = Path::new(env!("CARGO_MANIFEST_DIR")).join("../vm");
    std::os::unix::fs::symlink(contracts, clone.path().join("vm")).unwrap();
    clone
}
