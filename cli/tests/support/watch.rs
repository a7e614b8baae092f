//! Runs `synod chain watch`, and reads its lines.

use std::io::{BufRead, BufReader};
use std::process::Stdio;
use std::sync::mpsc::{Receiver, sync_channel};

use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use synod_test_features::wait::DEADLINE;

use super::net::Net;
use super::process::Node;

pub struct Watcher {
    process: Node,
    lines: Receiver<String>,
}

impl Watcher {
    /// Starts the command, and waits until it watches.
    pub fn start(net: &Net, arguments: &[&str]) -> Self {
        let mut command = net.command(&[&["chain", "watch"], arguments].concat());
        let mut child = command.stdout(Stdio::piped()).spawn().unwrap();
        let output = BufReader::new(child.stdout.take().unwrap());
        let (sender, lines) = sync_channel(8);
        std::thread::spawn(move || output.lines().try_for_each(|line| sender.send(line.unwrap())));
        let watcher = Self { process: Node(child), lines };
        watcher.text_until("watching");
        watcher
    }

    /// Returns the output up to the first line that has `words`.
    #[track_caller]
    pub fn text_until(&self, words: &str) -> String {
        let mut text = String::new();
        while !text.contains(words) {
            text += &self.lines.recv_timeout(DEADLINE).unwrap_or_else(|_| panic!("no {words:?} in: {text}"));
            text.push('\n');
        }
        text
    }

    /// Returns the next JSON line.
    #[track_caller]
    pub fn line(&self) -> Value {
        serde_json::from_str(&self.text_until("\n")).unwrap()
    }

    /// Returns the next JSON line that is about the chain. A busy machine may add lines about the node at any time.
    #[track_caller]
    pub fn next_chain_event(&self, kind: &str) -> Value {
        loop {
            let line = self.line();
            if !["disconnected", "reconnected", "behind", "not_ready", "ready"]
                .contains(&line["kind"].as_str().unwrap())
            {
                assert_eq!(line["kind"], kind, "{line}");
                return line;
            }
        }
    }

    /// Suspends the command while `events` runs.
    pub fn while_suspended<T>(&self, events: impl FnOnce() -> T) -> T {
        let pid = Pid::from_child(&self.process.0);
        kill_process(pid, Signal::STOP).unwrap();
        let result = events();
        kill_process(pid, Signal::CONT).unwrap();
        result
    }

    /// Interrupts the command, and returns its exit code.
    pub fn interrupt(self) -> i32 {
        self.process.terminate()
    }
}
