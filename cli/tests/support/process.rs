//! Runs nodes created by `synod init` as child processes of a test.

use std::process::{Child, Command};

use serde_json::Value;
use synod_test_features::wait::poll;

use super::Home;
use super::deadline::WaitInTime;

/// A node's process, killed with the test.
pub struct Node(pub Child);

impl Drop for Node {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

impl Node {
    /// Asks it to end, and gives its exit code.
    pub fn terminate(mut self) -> i32 {
        let asked = Command::new("kill").args(["-TERM", &self.0.id().to_string()]).status().unwrap();
        assert!(asked.success());
        self.0.wait_in_time().code().unwrap()
    }
}

/// Three free ports of this machine, as `127.0.0.1:PORT`.
pub fn ports() -> [String; 3] {
    let first = super::ports();
    [0, 1, 2].map(|next| format!("127.0.0.1:{}", first + next))
}

pub fn init_arguments<'a>(folder: &'a str, ports: &'a [String; 3], rest: &[&'a str]) -> Vec<&'a str> {
    let listen = ["--rpc-listen", &ports[0], "--p2p-listen", &ports[1], "--web-listen", &ports[2]];
    [&["init", "--json", folder], &listen[..], rest].concat()
}

pub fn start(home: &Home, folder: &str) -> Node {
    let config = format!("{folder}/node.toml");
    let log = format!("{folder}/logs/node.log");
    Node(home.start(&["node", "--config", &config, "--log-file", &log]))
}

/// Repeats a command until it succeeds with a result for which `holds` is true. Returns that result.
#[track_caller]
pub fn until(home: &Home, line: &[&str], holds: impl Fn(&Value) -> bool) -> Value {
    let found = poll(|| {
        let ran = home.run(line);
        if ran.code != 0 {
            return None;
        }
        Some(ran.json()).filter(&holds)
    });
    found.unwrap_or_else(|| panic!("timed out waiting for the result of {line:?}: {:?}", home.run(line)))
}
