//! Simulates a treasurer who pays months of overlapping payment lists on a real ledger. Seeded failures
//! occur, and the treasurer runs each command that the wallet suggests.
//!
//! No recipient may get more than the runs specify, no shortfall may go unreported, and the account
//! statements must agree with the ledger.
//!
//! The failures are edited lists, killed processes, timeouts and non-standard tokens. With `--ignored`, the
//! test simulates two years, and `SYNOD_SEED` chooses the seed.

#![allow(clippy::print_stderr, reason = "a failure shows its seed and its commands")]

use std::collections::BTreeMap;
use std::process::{Command, Stdio};
use std::sync::Arc;

use synod_types::Address;
use synod_types::amount::{SYN, parse_amount};

use crate::support::deadline::RunInTime;
use crate::support::net::Net;
use crate::support::proxy::Proxy;
use crate::support::token::{self, KEEPS_A_FEE, RETURNS_FALSE, WRAP};
use crate::support::wallet_fixture::find_quoted_command;
use crate::support::{Ran, ran};
use crate::wallet::bookkeeping::{statement, write};

/// The assets, and what arrives of each ten in a list.
const ASSETS: [(&str, u128); 3] = [("SYN", 10 * SYN), ("liar", 10), ("taxed", 9)];
const PEOPLE: usize = 3;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Row {
    person: usize,
    asset: usize,
    tens: u128,
}

struct Treasurer {
    net: Net,
    proxy: Arc<Proxy>,
    random: u64,
    contracts: [Option<Address>; 3],
    /// This month's list, and its file.
    rows: Vec<Row>,
    file: String,
    /// Every payment that should have been made.
    paid: Vec<Row>,
}

#[test]
fn overlapping_payment_lists_pay_each_recipient_the_listed_amounts_despite_failures() {
    simulate_months_of_payments(1, 7);
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn overlapping_payment_lists_pay_each_recipient_the_listed_amounts_over_two_years() {
    let seeds =
        std::env::var("SYNOD_SEED").map_or(2..=5, |seed| seed.parse().unwrap()..=seed.parse().unwrap());
    seeds.for_each(|seed| simulate_months_of_payments(seed, 24));
}

fn simulate_months_of_payments(seed: u64, months: usize) {
    eprintln!("replay: SYNOD_SEED={seed} cargo test -p synod-cli --test it treasurer -- --ignored");
    let (net, _) = Net::up(&["--ordering", "paxos", "--nodes", "3", "--no-sync"]);
    let contracts = [
        None,
        Some(token::deploy(&net, "liar", RETURNS_FALSE)),
        Some(token::deploy(&net, "taxed", KEEPS_A_FEE)),
    ];
    let proxy = Proxy::in_front_of(&net.rpc(0));
    let rows = (0..PEOPLE).map(|person| Row { person, asset: 0, tens: 1 }).collect();
    let mut treasurer =
        Treasurer { net, proxy, random: seed, contracts, rows, file: String::new(), paid: Vec::new() };
    let mut closed = None;
    for month in 0..months {
        treasurer.pay_month(month);
        treasurer.net.json(&["contract", "send", ASSETS[1 + month % 2].0, WRAP, "--from", "dev5"]);
        if month == 3 {
            closed = Some(treasurer.close_a_period());
        }
    }
    let (end, before) = closed.unwrap();
    assert_eq!(treasurer.period_until(&end), before, "later blocks changed a closed period");
    treasurer.check_statement(synod_types::test_accounts::dev_accounts()[5].1);
    treasurer.check_statement(person(0));
}

fn person(number: usize) -> Address {
    Address::repeat_byte(0x11 + number as u8)
}

impl Treasurer {
    fn random_below(&mut self, end: usize) -> usize {
        self.random =
            self.random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.random >> 33) as usize % end
    }

    /// The first months are plain: coins only, and no failures.
    fn pay_month(&mut self, month: usize) {
        let raised = self.random_below(self.rows.len());
        let is_plain = month < 2;
        self.rows[raised].tens += if is_plain { 1 } else { self.random_below(2) as u128 };
        self.file = format!("month {month}.csv");
        self.save_list();
        let pay = format!("synod wallet pay '{}' --from dev5 --run m{month}", self.file);
        if !is_plain {
            self.add_row_and_reorder();
            self.succeed(&format!("{pay} --dry-run"));
            self.check_balances();
            self.interrupt_payment(&pay);
            self.add_late_row(&pay);
        }
        self.paid.extend(&self.rows);
        for _ in 0..2 {
            self.succeed(&pay);
            self.check_balances();
        }
        self.rows.truncate(6);
    }

    /// Adds a row to a run that has begun, and takes it back if the run already pays that person in that asset.
    fn add_late_row(&mut self, pay: &str) {
        let row = self.add_row_and_reorder();
        if self.rows[1..].iter().any(|other| (other.person, other.asset) == (row.person, row.asset)) {
            assert_eq!(self.run(&format!("{pay} --json")).error_code(2), "reference_taken");
            self.rows.remove(0);
            self.save_list();
        }
    }

    /// Adds a row, which may equal another, and changes the order.
    fn add_row_and_reorder(&mut self) -> Row {
        let row = Row {
            person: self.random_below(PEOPLE),
            asset: self.random_below(ASSETS.len()),
            tens: 1 + self.random_below(2) as u128,
        };
        self.rows.push(row);
        self.rows.reverse();
        self.save_list();
        row
    }

    fn save_list(&self) {
        let line = |row: &Row| format!("{},{}0,{}\n", person(row.person), row.tens, ASSETS[row.asset].0);
        write(
            &self.net,
            &self.file,
            &format!("to,amount,token\n{}", String::from_iter(self.rows.iter().map(line))),
        );
    }

    /// The command times out or is killed in the middle. Its other transactions arrive late, or never.
    fn interrupt_payment(&mut self, pay: &str) {
        let passing = self.random_below(self.rows.len());
        let arrive_late = self.random_below(2) == 0;
        self.proxy.hold_after(passing);
        if self.random_below(4) == 0 {
            let ended = self.run(&format!("{pay} --timeout 1"));
            assert!(
                ended.code == 5 && ended.stderr.contains("already submitted may still be paid"),
                "{ended:?}"
            );
        } else {
            let mut child = self.command(pay).stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
            self.net.until("the command submits", || self.proxy.is_holding());
            let impatient = self.run(&format!("{pay} --json"));
            child.kill().unwrap();
            child.wait().unwrap();
            assert_eq!(impatient.error_code(1), "payment_in_progress");
        }
        let mistyped = (self.random_below(2) == 0).then(|| self.run(&format!("{pay}x --json")));
        self.proxy.stop_holding(arrive_late);
        if let Some(stopped) = mistyped {
            let hint = stopped.error(5)["hint"].to_string();
            self.succeed(&format!("synod {}", find_quoted_command(&hint, "resume").unwrap()));
        }
    }

    /// A line as a shell runs it.
    fn command(&self, line: &str) -> Command {
        eprintln!("$ {line}");
        let mut command = Command::new("sh");
        command.args(["-c", &line.replacen("synod", "exec \"$0\"", 1), env!("CARGO_BIN_EXE_synod")]);
        command
            .current_dir(self.net.0.path())
            .env("SYNOD_HOME", self.net.0.path())
            .env("SYNOD_RPC", &self.proxy.url);
        command
    }

    fn run(&self, line: &str) -> Ran {
        ran(self.command(line).output_in_time())
    }

    fn succeed(&self, line: &str) -> Ran {
        let ran = self.run(line);
        assert_eq!(ran.code, 0, "{ran:?}");
        ran
    }

    #[track_caller]
    fn check_balances(&self) {
        for (asset, (name, arriving)) in ASSETS.iter().enumerate() {
            for number in 0..PEOPLE {
                let rows = self.paid.iter().filter(|row| (row.person, row.asset) == (number, asset));
                let held = token::balance(&self.net, self.contracts[asset], person(number), None);
                assert_eq!(
                    held,
                    rows.map(|row| row.tens * arriving).sum::<u128>(),
                    "{name} of person {number}"
                );
            }
        }
    }

    /// The last second with a payment, once it is over, and the statement up to it.
    fn close_a_period(&self) -> (String, String) {
        let end = statement(&self.net, &["dev5"]).pop().unwrap()["time"].clone();
        let second = end.parse::<jiff::Timestamp>().unwrap().as_second();
        self.net.until("the period is over", || jiff::Timestamp::now().as_second() > second);
        let text = self.period_until(&end);
        assert_eq!(text.matches(",closing,").count(), ASSETS.len(), "{text}");
        (end, text)
    }

    fn period_until(&self, end: &str) -> String {
        ran(self.net.synod(&["wallet", "history", "dev5", "--csv", "--until", end])).stdout
    }

    /// Each balance is the sum of the rows so far, and each block ends with the ledger's.
    fn check_statement(&self, holder: Address) {
        let mut sums = [0; ASSETS.len()];
        let mut ends = BTreeMap::new();
        for row in statement(&self.net, &[&holder.to_string(), "--since", "2001-01"])
            .iter()
            .skip_while(|row| row["kind"] == "opening")
        {
            let asset = ASSETS.iter().position(|(name, _)| row["asset"].starts_with(name)).unwrap();
            let number = |column: &str| {
                let wei = parse_amount(row[column].trim_start_matches('-')).unwrap().to::<u128>();
                if asset == 0 { wei } else { wei / SYN }
            };
            let sum = &mut sums[asset];
            *sum = if row["amount"].starts_with('-') {
                *sum - number("amount")
            } else {
                *sum + number("amount")
            } - number("fee");
            // The payer of this token loses more than its events say, somewhere in the block.
            let may_be_unknown = ASSETS[asset].0 == "taxed" && row["kind"] == "token";
            assert!(may_be_unknown && row["balance"].is_empty() || number("balance") == *sum, "{row:?}");
            ends.insert((row["block"].parse().unwrap(), asset), *sum);
        }
        assert!(ends.len() > 3);
        for ((height, asset), sum) in ends {
            assert_eq!(
                token::balance(&self.net, self.contracts[asset], holder, Some(height)),
                sum,
                "block {height}"
            );
        }
    }
}
