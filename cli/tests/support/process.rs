//! Runs nodes created by `synod init` as child processes of a test.

use std::process::{Child, Command};
use std::time::Duration;

use serde_json::Value;

use super::Home;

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
    pub fn end(mut self) -> i32 {
        let asked = Command::new("kill").args(["-TERM", &self.0.id().to_string()]).status().unwrap();
        assert!(asked.success());
        self.0.wait().unwrap().code().unwrap()
    }
}

/// Three free ports of this machine, as `127.0.0.1:PORT`.
pub fn ports() -> [String; 3] {
    let first = super::ports();
    [0, 1, 2].map(|next| format!("127.0.0.1:{}", first + next))
}

pub fn init<'a>(folder: &'a str, ports: &'a [String; 3], rest: &[&'a str]) -> Vec<&'a str> {
    let listen = ["--rpc-listen", &ports[0], "--p2p-listen", &ports[1], "--web-listen", &ports[2]];
    [&["init", "--json", folder], &listen[..], rest].concat()
}

pub fn start(home: &Home, folder: &str) -> Node {
    let config = format!("{folder}/node.toml");
    let log = format!("{folder}/logs/node.log");
    Node(home.start(&["node", "--config", &config, "--log-file", &log]))
}

/// Asks until the answer pleases: blocks come by chance, and nothing here depends on how fast.
pub fn until(home: &Home, line: &[&str], pleases: impl Fn(&Value) -> bool) -> Value {
    for _ in 0..1_200 {
        let ran = home.run(line);
        if ran.code == 0 && pleases(&ran.json()) {
            return ran.json();
        }
        std::thread::sleep(Duration::from_millis(50));
    }
    panic!("{line:?} never pleased: {:?}", home.run(line));
}
