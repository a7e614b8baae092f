//! A wallet that pays from dev1 through a proxy, and a real node that a test can roll back.

use std::process::{Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use serde_json::{Value, json};
use synod_api::types::{ApiError, ErrorCode};
use synod_test_features::wait::until;
use synod_types::{Address, B256, Bytes, Transaction};

use super::deadline::{RunInTime, WaitInTime};
use super::falsifying_proxy::FalsifyingProxy;
use super::net::Net;
use super::process::{self, Node};
use super::{Home, Ran, call_rpc, ran};

/// The depth at which a mined block is settled.
const SETTLED_DEPTH: u64 = 8;
const HOUR_MS: u64 = 60 * 60 * 1_000;

/// The proxy's treatment of transactions.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ProxyMode {
    Forwards,
    /// Rejects the payments to this recipient for lack of funds, and forwards the others.
    Rejects(Address),
    /// Accepts every transaction, and loses it.
    Loses,
    /// Forwards every transaction, and reports that the node is busy.
    HidesAcceptance,
    /// Forwards every transaction, but shows no account's history, as if its blocks were pruned.
    HidesHistory,
}

pub struct WalletFixture {
    node: Option<Node>,
    /// Holds the node's data directory, `node`.
    server: Home,
    pub home: Home,
    pub rpc: String,
    pub proxy: FalsifyingProxy,
    pub is_mined: bool,
    /// The time that the proxy adds to the node's clock.
    clock_offset_ms: Arc<AtomicU64>,
}

pub fn person(number: u8) -> Address {
    Address::repeat_byte(0x51 + number)
}

impl WalletFixture {
    pub fn open(is_mined: bool) -> Self {
        Self::open_with(is_mined, &[])
    }

    /// Opens a network without the rule `payment_names`, on which only the wallet keeps a name from paying twice.
    pub fn open_without_names(is_mined: bool) -> Self {
        Self::open_with(is_mined, &["--no-payment-names"])
    }

    fn open_with(is_mined: bool, flags: &[&str]) -> Self {
        let ordering: &[&str] =
            if is_mined { &["pow", "--mine", "0", "--spacing", "60"] } else { &["paxos"] };
        let (net, _) = Net::up(&[&["--nodes", "1", "--no-sync", "--ordering"], ordering, flags].concat());
        net.json(&["testnet", "down"]);
        let rpc = net.rpc(0);
        let proxy = FalsifyingProxy::in_front_of(rpc.clone());
        let clock_offset_ms = Arc::default();
        let mut fixture = Self {
            node: None,
            server: Home::new(),
            home: Home::new(),
            rpc,
            proxy,
            is_mined,
            clock_offset_ms,
        };
        std::fs::rename(net.folder(0), fixture.server.folder().join("node")).unwrap();
        if is_mined {
            fixture.replace_network(|genesis| {
                let pow = &mut genesis["pow"];
                pow["settled_depth"] = SETTLED_DEPTH.into();
                pow["bits"] = pow["limit_bits"].clone();
                pow["half_life_seconds"] = 172_800.into();
                pow["future_limit_seconds"] = 7_200.into();
            });
        } else {
            fixture.restart_after("true");
        }
        fixture
    }

    /// Replaces a mined network with a new one, whose genesis is an edited copy.
    pub fn replace_network(&mut self, edit: impl FnOnce(&mut Value)) {
        let path = self.server.folder().join("node/genesis.json");
        let mut genesis = serde_json::from_slice(&std::fs::read(&path).unwrap()).unwrap();
        edit(&mut genesis);
        std::fs::write(path, genesis.to_string()).unwrap();
        self.restart_after(
            "mv node old && mkdir node && mv old/*.key old/node.toml old/genesis.json node && rm -r old",
        );
    }

    pub fn back_up(&mut self) {
        self.restart_after("cp -Rp node backup");
    }

    pub fn roll_back(&mut self) {
        self.restart_after("rm -r node && mv backup node");
    }

    pub fn set_proxy_mode(&self, mode: ProxyMode) {
        let clock_offset_ms = Arc::clone(&self.clock_offset_ms);
        self.proxy.respond_with(move |call| {
            if call.method == "synod_status" {
                let mut status = call.forward()?;
                status["clock"] =
                    (status["clock"].as_u64().unwrap() + clock_offset_ms.load(Ordering::SeqCst)).into();
                return Ok(status);
            }
            if ["synod_history", "synod_nonce_uses"].contains(&call.method) && mode == ProxyMode::HidesHistory
            {
                return call.forward_with_field("/items", json!([]));
            }
            if call.method != "synod_submit" {
                return call.forward();
            }
            let raw: Bytes = call.params[0].as_str().unwrap().parse().unwrap();
            let recipient = Transaction::from_bytes(&raw).unwrap().body().to;
            match mode {
                ProxyMode::Rejects(to) if recipient == Some(to) => {
                    Err(ApiError::new(ErrorCode::InsufficientFunds, "no funds"))
                }
                ProxyMode::Loses => Ok(json!({"id": B256::ZERO, "outcome": "pending"})),
                ProxyMode::HidesAcceptance => call.forward().and(Err(ApiError::new(ErrorCode::Busy, "busy"))),
                _ => call.forward(),
            }
        });
    }

    /// Makes all blocks look older, by moving the clock that the proxy reports. Applies after [`Self::set_proxy_mode`].
    pub fn advance_clock_hours(&self, hours: u64) {
        self.clock_offset_ms.fetch_add(hours * HOUR_MS, Ordering::SeqCst);
    }

    /// Runs a command, and mines what it submits.
    pub fn run(&self, line: &str) -> Ran {
        self.run_in(&self.home, line)
    }

    /// Runs a command as [`Self::run`] does, but with another wallet.
    pub fn run_in(&self, home: &Home, line: &str) -> Ran {
        self.execute(home, line, || true)
    }

    pub fn run_unmined(&self, home: &Home, line: &str) -> Ran {
        self.execute(home, line, || false)
    }

    /// Runs a command that replaces a pending transaction, and mines only once the mempool has changed.
    pub fn run_replacement(&self, line: &str) -> Ran {
        let ids = || {
            let mempool = call_rpc(&self.rpc, "synod_pool", json!([])).unwrap();
            Vec::from_iter(mempool["entries"].as_array().unwrap().iter().map(|entry| entry["id"].clone()))
        };
        let before = ids();
        self.execute(&self.home, line, || ids() != before)
    }

    /// Runs `synod` and `line` in a shell. `SYNOD_WALLET` can name the binary of another release.
    #[allow(clippy::print_stderr, reason = "a failure shows the commands and their output")]
    fn execute(&self, home: &Home, line: &str, may_mine: impl Fn() -> bool) -> Ran {
        let binary = std::env::var("SYNOD_WALLET").unwrap_or_else(|_| env!("CARGO_BIN_EXE_synod").to_owned());
        let mut command = Command::new("/bin/sh");
        command.args(["-c", &format!("synod() {{ \"$0\" \"$@\"; }}; synod {line}"), &binary]);
        command.env_clear().current_dir(home.folder());
        command.env("SYNOD_HOME", home.folder()).env("SYNOD_RPC", &self.proxy.url);
        let mut child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
        until("the command to end", || {
            if self.is_mined && self.has_executable_payment() && may_mine() {
                self.add_blocks(if line.contains("--wait final") { SETTLED_DEPTH } else { 1 });
            }
            child.try_wait().unwrap().is_some()
        });
        let ended = ran(child.output_in_time());
        eprintln!("$ synod {line}\n{}{}(exit code {})", ended.stderr, ended.stdout, ended.code);
        ended
    }

    #[track_caller]
    pub fn json(&self, line: &str) -> Value {
        self.run(&format!("{line} --json")).json()
    }

    /// Runs a command that must fail with `code`, and returns the error.
    #[track_caller]
    pub fn expect_error_code(&self, line: &str, code: &str) -> Value {
        let ended = self.run(&format!("{line} --json"));
        let error = serde_json::from_str::<Value>(&ended.stderr).expect("an error")["error"].take();
        assert_eq!(error["code"], code);
        error
    }

    /// Runs a command while the node rejects the payments to one person, and returns the error.
    #[track_caller]
    pub fn run_rejected(&self, line: &str, to: u8) -> Value {
        self.set_proxy_mode(ProxyMode::Rejects(person(to)));
        let error = self.expect_error_code(line, "insufficient_funds");
        self.set_proxy_mode(ProxyMode::Forwards);
        error
    }

    /// Runs a command whose transactions the node accepts and loses, and returns the result.
    #[track_caller]
    pub fn run_lost(&self, line: &str) -> Value {
        self.set_proxy_mode(ProxyMode::Loses);
        let result = self.json(&format!("{line} --wait submitted"));
        self.set_proxy_mode(ProxyMode::Forwards);
        result
    }

    /// Runs the command in an error's hint that contains `word`.
    #[track_caller]
    pub fn run_hinted_command(&self, error: &Value, word: &str) -> Value {
        self.json(
            find_quoted_command(error["hint"].as_str().unwrap(), word)
                .expect("the hint offers such a command"),
        )
    }

    /// Returns the command that pays 1 wei to a person.
    pub fn send_command(&self, to: u8) -> String {
        format!("wallet send --from dev1 --to {} 1wei", person(to))
    }

    /// Writes a list that pays 1 wei to each person, and returns its command.
    pub fn write_list_command(&self, run: &str, people: &[u8]) -> String {
        let rows: String = people.iter().map(|to| format!("{},1 wei\n", person(*to))).collect();
        std::fs::write(self.home.folder().join(format!("{run}.csv")), format!("to,amount\n{rows}")).unwrap();
        format!("wallet pay {run}.csv --from dev1 --run {run}")
    }

    pub fn listed_payments(&self) -> Vec<Value> {
        self.run_unmined(&self.home, "wallet payments --json").json()["payments"].as_array().unwrap().clone()
    }

    /// Returns how many wei each of the first three people holds, once the mempool has nothing to execute.
    pub fn balances_once_executed(&self) -> [usize; 3] {
        until("the pending payments", || {
            if self.is_mined && self.has_executable_payment() {
                self.add_blocks(1);
            }
            !self.has_executable_payment()
        });
        self.balances()
    }

    /// Returns how many wei each of the first three people holds now.
    pub fn balances(&self) -> [usize; 3] {
        [0, 1, 2].map(|to| self.account(person(to))["balance"].as_str().unwrap().parse().unwrap())
    }

    /// Adds enough blocks to settle all earlier ones.
    pub fn settle(&self) {
        self.balances_once_executed();
        self.add_blocks(if self.is_mined { SETTLED_DEPTH } else { 1 });
    }

    fn add_blocks(&self, count: u64) {
        let line = if self.is_mined {
            format!("mine --to dev9 --threads 1 --blocks {count}")
        } else {
            "wallet send --from dev9 --to dev9 1".to_owned()
        };
        let ended = Home::new().run(&Vec::from_iter(line.split(' ').chain(["--rpc", &self.rpc])));
        assert_eq!(ended.code, 0, "{ended:?}");
    }

    fn has_executable_payment(&self) -> bool {
        let account = self.account(synod_types::test_accounts::dev_accounts()[1].1);
        account["nonce"] != account["pending_nonce"]
    }

    fn account(&self, address: Address) -> Value {
        call_rpc(&self.rpc, "synod_account", json!([address])).unwrap()
    }

    fn restart_after(&mut self, script: &str) {
        if let Some(node) = self.node.take() {
            assert_eq!(node.terminate(), 0);
        }
        let ended =
            Command::new("sh").args(["-c", script]).current_dir(self.server.folder()).output_in_time();
        assert!(ended.status.success(), "{ended:?}");
        self.node = Some(process::start(&self.server, "node"));
        until("the node", || self.server.run(&["node", "--probe", "--config", "node/node.toml"]).code == 0);
    }
}

/// Returns the first quoted command in `text` that contains `word`, without the program's name.
pub fn find_quoted_command<'a>(text: &'a str, word: &str) -> Option<&'a str> {
    text.split('`').filter_map(|part| part.strip_prefix("synod ")).find(|command| command.contains(word))
}
