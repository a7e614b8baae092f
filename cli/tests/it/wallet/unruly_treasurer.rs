//! Simulates a treasurer who issues any command at any time, against a real node.
//!
//! The oracle sees only the commands, their output and the chain. The treasurer counts *intentions*, as the
//! payment model's user does. Every payment is 1 wei, so a balance shows how many intentions have executed.
//!
//! The node runs Multi-Paxos or proof of work. Each seed issues seven commands to two recipients, and then
//! follows the hints. A proxy rejects, loses or conceals transactions, and the node is rolled back. `.ci/system`
//! runs 2 seeds for each network, and `.ci/long` runs 25. The test has one wallet and one node, and
//! kills no command. `SYNOD_WALLET` can name the binary of another release.

#![allow(clippy::print_stderr, reason = "a failure shows its seed and its commands")]

use serde_json::Value;
use synod_consensus_core::Random;

use crate::support::Ran;
use crate::support::wallet_fixture::{ProxyMode, WalletFixture, find_quoted_command, person};

const COMMANDS: usize = 7;
const PEOPLE: [u8; 2] = [0, 1];

#[derive(Debug)]
struct Intention {
    to: u8,
    /// The run or the reference.
    name: Option<String>,
    belief: Belief,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Belief {
    Owed,
    Submitted,
    Paid,
    /// The payment may or may not execute.
    GivenUp,
}

struct Treasurer {
    fixture: WalletFixture,
    random: Random,
    intentions: Vec<Intention>,
    month: usize,
}

/// The description of a broken invariant.
type Verdict = Result<(), String>;

#[test]
fn random_commands_make_each_intended_payment_once_under_a_committee() {
    check_seeds(false, 2);
}

#[test]
fn random_commands_make_each_intended_payment_once_under_proof_of_work() {
    check_seeds(true, 2);
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn random_commands_make_each_intended_payment_once_for_many_seeds_under_a_committee() {
    check_seeds(false, 25);
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn random_commands_make_each_intended_payment_once_for_many_seeds_under_proof_of_work() {
    check_seeds(true, 25);
}

fn check_seeds(is_mined: bool, count: u64) {
    let first = std::env::var("SYNOD_SEED").map_or(1, |seed| seed.parse().unwrap());
    let mut violations = Vec::new();
    for seed in first..first + count {
        eprintln!("replay: SYNOD_SEED={seed} cargo test -p synod-cli --test it unruly_treasurer");
        let fixture = WalletFixture::open(is_mined);
        let mut treasurer =
            Treasurer { fixture, random: Random::new(seed), intentions: Vec::new(), month: 0 };
        if let Err(violation) = (0..COMMANDS)
            .try_for_each(|_| treasurer.run_random_command())
            .and_then(|()| treasurer.follow_hints())
        {
            violations.push(format!("seed {seed}: {violation}: {:?}", treasurer.intentions));
        }
    }
    assert!(violations.is_empty(), "{}", violations.join("\n"));
}

impl Intention {
    fn matches_listed(&self, listed: &Value) -> bool {
        listed["to"] == person(self.to).to_string() && listed["reference"].as_str() == self.name.as_deref()
    }
}

impl Treasurer {
    fn run_random_command(&mut self) -> Verdict {
        let to = self.pick(&[0, 0, 1]);
        let rejects = ProxyMode::Rejects(person(to));
        let faults = [rejects, rejects, rejects, ProxyMode::Loses, ProxyMode::HidesAcceptance];
        // Trouble is most instructive at the beginning, when the remaining commands can react to it.
        let is_faulty = self.intentions.is_empty() || self.random.below(4) == 0;
        let handling = if is_faulty { self.pick(&faults) } else { ProxyMode::Forwards };
        eprintln!("the proxy: {handling:?}");
        self.fixture.set_proxy_mode(handling);
        let wait = self.pick(&["submitted", "included", "included", "final"]);
        let flags = format!("--wait {wait} --timeout 1");
        let named_flags = format!("{flags} {}", self.pick(&["", "--reopen"]));
        match self.random.below(if self.intentions.is_empty() { 7 } else { 13 }) {
            0 | 1 => self.pay_list(&named_flags)?,
            2 | 3 => {
                self.month += 1;
                self.pay_list(&flags)?;
            }
            4 => {
                let name = format!("invoice-{to}-{}", self.random.below(2));
                let ended = self
                    .fixture
                    .run(&format!("{} --reference {name} {named_flags}", self.fixture.send_command(to)));
                self.record_named_payments(&name, &[to], &named_flags, &ended);
            }
            5 => {
                let again = self.pick(&["", "--again"]);
                self.send(to, &format!("{flags} {again}"));
            }
            6..=8 => {
                self.send(to, &flags);
            }
            9 => self.lose_a_payment(to),
            _ => {
                let verb = self.pick(&["cancel", "cancel", "bump"]);
                self.replace(verb, &flags)?;
            }
        }
        self.check_received_amounts(&[Belief::Paid])
    }

    fn pay_list(&mut self, flags: &str) -> Verdict {
        let run = format!("month-{}", self.month);
        let is_new = self.intentions.iter().all(|intention| intention.name.as_ref() != Some(&run));
        let before = self.fixture.balances_once_executed();
        let ended = self.fixture.run(&format!("{} {flags}", self.fixture.write_list_command(&run, &PEOPLE)));
        let after = self.fixture.balances_once_executed();
        let claims_payment = is_new && ended.code == 0 && !ended.stdout.contains(", submitted");
        if claims_payment && PEOPLE.map(usize::from).iter().any(|to| after[*to] == before[*to]) {
            return Err("a new run has shown an old receipt".to_owned());
        }
        self.record_named_payments(&run, &PEOPLE, flags, &ended);
        Ok(())
    }

    fn record_named_payments(&mut self, name: &str, people: &[u8], flags: &str, ended: &Ran) {
        if has_stopped_early(ended) {
            return;
        }
        for to in people {
            let known = self
                .intentions
                .iter()
                .position(|intention| intention.to == *to && intention.name.as_deref() == Some(name));
            let index = known.unwrap_or_else(|| self.add_intention(*to, Some(name.to_owned())));
            if self.intentions[index].belief != Belief::GivenUp || flags.contains("--reopen") {
                self.update_belief(index, ended);
            }
        }
    }

    /// Sends a plain payment, and returns its intention.
    fn send(&mut self, to: u8, flags: &str) -> Option<usize> {
        let ended = self.fixture.run(&format!("{} {flags}", self.fixture.send_command(to)));
        if has_stopped_early(&ended) {
            return None;
        }
        let find = |belief| {
            let is_plain = |intention: &Intention| intention.to == to && intention.name.is_none();
            self.intentions.iter().rposition(|intention| is_plain(intention) && intention.belief == belief)
        };
        let retried = if ended.stderr.contains("resuming") {
            find(Belief::Owed).or_else(|| find(Belief::GivenUp))
        } else {
            find(Belief::Owed).filter(|_| !flags.contains("--again"))
        };
        let index = retried.unwrap_or_else(|| self.add_intention(to, None));
        self.update_belief(index, &ended);
        Some(index)
    }

    /// The network loses a payment that was reported as made, and the wallet says so.
    fn lose_a_payment(&mut self, to: u8) {
        self.fixture.set_proxy_mode(ProxyMode::Forwards);
        self.fixture.back_up();
        let sent = self.send(to, "--timeout 2");
        self.fixture.roll_back();
        self.fixture.settle();
        let mut output = self.fixture.run("wallet payments");
        if let Some(command) = find_quoted_command(&output.stderr, "reconcile") {
            output = self.fixture.run(command);
        }
        if let Some(index) = sent
            && (output.stderr.contains("has dropped") || output.stdout.contains("lost "))
        {
            self.intentions[index].belief = Belief::Owed;
        }
    }

    fn replace(&mut self, verb: &str, flags: &str) -> Verdict {
        let listed = self.fixture.listed_payments();
        let Some(payment) = listed.first() else { return Ok(()) };
        let before = self.fixture.balances_once_executed();
        let ended = self.fixture.run(&format!("wallet {verb} {} {flags}", payment["id"].as_str().unwrap()));
        let is_target = |intention: &Intention| intention.matches_listed(payment);
        if verb == "bump" {
            let bumped = self
                .intentions
                .iter()
                .position(|intention| is_target(intention) && intention.belief == Belief::Owed);
            if let Some(index) = bumped
                && ended.stdout.contains("1 SYN to")
            {
                self.update_belief(index, &ended);
            }
            return Ok(());
        }
        match find_quoted_command(&ended.stderr, "cancel --run") {
            Some(command) => {
                self.fixture.run(&format!("{command} {flags}"));
                self.give_up(|intention| intention.name.as_ref().is_some_and(|name| command.contains(name)));
            }
            None => self.give_up(is_target),
        }
        let has_only_rows = listed.iter().all(|payment| payment["reference"].to_string().contains("month"));
        if has_only_rows && self.fixture.balances_once_executed() != before {
            return Err("a cancellation has paid a row".to_owned());
        }
        Ok(())
    }

    /// Finishes every listed payment. Afterwards, no intention may be unpaid.
    fn follow_hints(&mut self) -> Verdict {
        self.fixture.set_proxy_mode(ProxyMode::Forwards);
        for _ in 0..6 {
            self.fixture.settle();
            let listed = self.fixture.listed_payments();
            if listed.is_empty() {
                return self.check_received_amounts(&[Belief::Owed, Belief::Submitted, Belief::Paid]);
            }
            for payment in listed {
                let id = payment["id"].as_str().unwrap();
                let command = if payment["state"] == "ambiguous" {
                    format!("wallet resolve {id} --not-paid")
                } else if payment["state"] == "cancelling" {
                    format!("wallet cancel {id} --release --timeout 1")
                } else {
                    format!("wallet resume {id} --timeout 1")
                };
                self.fixture.run(&command);
            }
        }
        Err("the hints do not finish the payments".to_owned())
    }

    /// Checks that no person got more than was intended, or less than the intentions with the `due` beliefs.
    fn check_received_amounts(&self, due: &[Belief]) -> Verdict {
        for (to, received) in PEOPLE.into_iter().zip(self.fixture.balances_once_executed()) {
            let own = || self.intentions.iter().filter(|intention| intention.to == to);
            if received > own().count() {
                return Err(format!("person {to} was paid twice"));
            }
            if received < own().filter(|intention| due.contains(&intention.belief)).count() {
                return Err(format!("person {to} lacks one of the payments that are {due:?}"));
            }
        }
        Ok(())
    }

    fn add_intention(&mut self, to: u8, name: Option<String>) -> usize {
        self.intentions.push(Intention { to, name, belief: Belief::Owed });
        self.intentions.len() - 1
    }

    fn update_belief(&mut self, index: usize, ended: &Ran) {
        let belief = &mut self.intentions[index].belief;
        *belief = match (ended.code, *belief) {
            (0, _) if ended.stdout.contains(", submitted") => Belief::Submitted,
            (0, _) => Belief::Paid,
            (_, Belief::GivenUp) => Belief::Owed,
            (_, unchanged) => unchanged,
        };
    }

    fn give_up(&mut self, fits: impl Fn(&Intention) -> bool) {
        for intention in
            self.intentions.iter_mut().filter(|candidate| fits(candidate) && candidate.belief != Belief::Paid)
        {
            intention.belief = Belief::GivenUp;
        }
    }

    fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        *self.random.pick(choices).unwrap()
    }
}

/// Returns true if a command says that it has recorded no payment.
fn has_stopped_early(ended: &Ran) -> bool {
    let error = ended.stderr.lines().find(|line| line.starts_with("error")).unwrap_or_default();
    ["may be a repeat of", "may have been paid by"].iter().any(|stop| error.contains(stop))
        || error.contains("nothing was sent") && !error.contains("rows are paid")
}
