//! A treasurer who owes one debt, and does whatever the wallet advises.
//!
//! The treasurer follows every printed command whose condition is true, in hints, warnings and notes, and sometimes
//! just repeats the last command. A success counts if a paying command shows it, or if `chain tx` or `history` does so
//! after a hint or after a day. A cancellation never ends the debt: the treasurer repeats or reopens the cancelled command, and
//! wants the debt paid once. After a plain payment, the same command pays the next debt of the same amount.

use std::collections::BTreeSet;

use serde_json::Value;
use synod_consensus_core::Random;

use super::hint_parser::{Offer, Plan, Reader, Step, ids_in};
use crate::support::Ran;
use crate::support::wallet_fixture::{ProxyMode, WalletFixture, person};

/// The number of hints after which all debts must be paid.
const MOST_HINTS: usize = 24;
/// Parts of the errors with which a command refuses to act on its arguments.
const REFUSALS: [&str; 10] = [
    "For more information, try",
    "nothing was done, because",
    "needs no decision",
    "needs this decision",
    "is not one of the equal transactions",
    "must be decided one by one",
    TOO_LATE,
    "neither this wallet nor a node has",
    "has no unresolved payment",
    "would evict it",
];
const TOO_LATE: &str = "cannot be replaced";
/// The conditions that are never true for this treasurer.
const FALSE_CONDITIONS: [&str; 3] =
    ["if no old list will be repeated", "if you have dropped", "if the networks are unrelated"];

/// A debt to person 0, whose command has just stopped.
pub(super) struct StoppedCommand {
    pub(super) fixture: WalletFixture,
    /// The command that pays the debt.
    pub(super) line: String,
    /// The command that has stopped, and its error.
    pub(super) stop: (String, Value),
    /// The person's balance once the debt is paid.
    pub(super) due: usize,
    /// The proxy's behaviour while the treasurer follows the hints.
    pub(super) afterwards: ProxyMode,
    /// What the treasurer does first instead of following the error's hint, if anything.
    pub(super) initiative: Plan,
}

/// The reason why the treasurer runs a command.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Motive {
    /// The wallet has just advised the command, so it must not refuse it.
    Advice,
    /// The wallet has advised the command, but other commands have run since.
    EarlierAdvice,
    Initiative,
}

struct Treasurer {
    fixture: WalletFixture,
    line: String,
    due: usize,
    random: Random,
    hint_count: usize,
    has_seen_success: bool,
    has_waited_a_day: bool,
    /// The warnings and notes that were followed.
    followed_remarks: BTreeSet<String>,
    /// All transaction ids that the wallet has printed.
    known_ids: BTreeSet<String>,
    /// The ids that belong to the previous debt.
    earlier_ids: BTreeSet<String>,
}

/// The description of a broken guarantee.
type Verdict = Result<(), String>;

impl StoppedCommand {
    /// Runs `line`, which must stop. Nothing is mined meanwhile.
    #[track_caller]
    pub(super) fn run_until_stopped(fixture: WalletFixture, line: &str) -> Self {
        let ended = fixture.run_unmined(&fixture.home, &format!("{line} --timeout 1 --json"));
        let error = serde_json::from_str::<Value>(&ended.stderr).expect("an error")["error"].take();
        Self {
            fixture,
            line: line.to_owned(),
            stop: (line.to_owned(), error),
            due: 1,
            afterwards: ProxyMode::Forwards,
            initiative: Plan::new(),
        }
    }

    pub(super) fn hint(&self) -> &str {
        self.stop.1["hint"].as_str().unwrap_or_default()
    }
}

/// Follows each offer of a stopped command's hint, every time on a new network. Later hints are followed at random.
pub(super) fn follow_each_offer(cause: impl Fn() -> StoppedCommand) -> Verdict {
    let first_seed = std::env::var("SYNOD_SEED").map_or(0, |seed| seed.parse::<u64>().unwrap());
    for choice in 0.. {
        let StoppedCommand { fixture, line, stop: (stopped_line, error), due, afterwards, initiative } =
            cause();
        fixture.set_proxy_mode(afterwards);
        let mut treasurer = Treasurer {
            fixture,
            line,
            due,
            random: Random::new(first_seed + choice as u64),
            hint_count: 0,
            has_seen_success: false,
            has_waited_a_day: false,
            followed_remarks: BTreeSet::new(),
            known_ids: ids_in(&error.to_string()).map(str::to_owned).collect(),
            earlier_ids: BTreeSet::new(),
        };
        let (plans, motive) = if initiative.is_empty() {
            let hint = error["hint"].as_str().unwrap_or_default();
            (treasurer.plans_after(&stopped_line, "", hint), Motive::Advice)
        } else {
            (vec![initiative], Motive::Initiative)
        };
        treasurer
            .finish(&plans[choice], motive)
            .map_err(|problem| format!("{problem}, after {:?} (SYNOD_SEED={first_seed})", plans[choice]))?;
        if choice + 1 == plans.len() {
            break;
        }
    }
    Ok(())
}

impl Treasurer {
    fn finish(&mut self, first: &Plan, motive: Motive) -> Verdict {
        self.follow(first, motive)?;
        self.repeat_until_paid()?;
        if self.line.contains("--run") || self.line.contains("--reference") {
            self.pay_what_is_owed()?;
            // A name promises that its command can be repeated for ever.
            self.repeat()?;
        } else {
            self.begin_next_debt();
            self.repeat_until_paid()?;
        }
        self.pay_what_is_owed()?;
        let [received, others @ ..] = self.fixture.balances_once_executed();
        if received > self.due || others.iter().any(|other| *other > 1) {
            return Err("a debt was paid twice".to_owned());
        }
        if received < self.due {
            return Err("a debt was not paid".to_owned());
        }
        Ok(())
    }

    fn begin_next_debt(&mut self) {
        self.line = self.fixture.send_command(0);
        self.due += 1;
        self.has_seen_success = false;
        self.earlier_ids.clone_from(&self.known_ids);
    }

    fn repeat_until_paid(&mut self) -> Verdict {
        while !self.has_seen_success {
            self.repeat()?;
        }
        Ok(())
    }

    fn repeat(&mut self) -> Verdict {
        self.follow(&vec![Step::Run(self.line.clone())], Motive::Advice)
    }

    /// Runs a plan up to its first error, and then reacts to that error.
    fn follow(&mut self, plan: &Plan, motive: Motive) -> Verdict {
        self.hint_count += 1;
        if self.hint_count > MOST_HINTS {
            return Err("the hints do not end".to_owned());
        }
        for step in plan {
            match step {
                Step::Wait => self.fixture.settle(),
                Step::WaitADay => {
                    self.fixture.advance_clock_hours(25);
                    self.has_waited_a_day = true;
                }
                Step::Run(line) => {
                    let ended = self.run(line, motive)?;
                    if ended.code != 0 {
                        return self.react_to_error(line, &ended, motive);
                    }
                    self.follow_warnings_and_notes(line, &ended)?;
                }
            }
        }
        Ok(())
    }

    fn react_to_error(&mut self, line: &str, ended: &Ran, motive: Motive) -> Verdict {
        let (_, error) = ended.stderr.split_once("error: ").expect("an error");
        let (message, hint) = error.split_once("\n hint: ").unwrap_or((error, ""));
        let is_refused = REFUSALS.iter().any(|refusal| error.contains(refusal));
        // After the first hint, blocks arrive between a hint and its command.
        let is_outdated = self.hint_count > 1 && message.contains(TOO_LATE);
        if is_refused && motive == Motive::Advice && !is_outdated {
            return Err(format!("the advised command `{line}` is refused"));
        }
        // On a busy machine, a command can time out before its block is there.
        self.fixture.balances_once_executed();
        let had_seen_success = self.has_seen_success;
        let hint_count = self.hint_count;
        self.follow_warnings_and_notes(line, ended)?;
        if self.has_seen_success && !had_seen_success {
            return Ok(());
        }
        // With --again, the same command is documented to pay once more.
        if !is_refused && !line.contains("--again") && self.random.below(4) == 0 {
            return self.follow(&vec![Step::Run(line.to_owned())], Motive::Initiative);
        }
        let motive = if self.hint_count == hint_count { Motive::Advice } else { Motive::EarlierAdvice };
        let plans = self.plans_after(line, message, hint.trim_end());
        let next = self.random.pick(&plans).ok_or("a hint offers nothing truthful")?;
        self.follow(next, motive)
    }

    /// Follows each warning and note of a command, the first time that it appears.
    fn follow_warnings_and_notes(&mut self, line: &str, ended: &Ran) -> Verdict {
        let before_error = ended.stderr.split("error: ").next().unwrap_or_default();
        // A listing's advice is for particular payments, and `pay_what_is_owed` reads it.
        let remarks =
            before_error.lines().chain(ended.stdout.lines()).filter(|remark| !remark.contains(" ID"));
        for remark in remarks {
            let offers = self.applicable_offers(line, "", remark, "");
            if let Some(offer) = offers.first()
                && self.followed_remarks.insert(remark.to_owned())
            {
                self.follow(&offer.plan, Motive::EarlierAdvice)?;
            }
        }
        Ok(())
    }

    /// Runs a command, and notes what its output says about the debt.
    fn run(&mut self, line: &str, motive: Motive) -> Result<Ran, String> {
        let verb = line.split(' ').nth(1).unwrap_or_default();
        let waits = ["send", "pay", "resume", "bump", "cancel", "submit", "sign"].contains(&verb);
        let timed_line = format!("{line}{}", if waits { " --timeout 1" } else { "" });
        let ended = match verb {
            "bump" | "cancel" => self.fixture.run_replacement(&timed_line),
            _ => self.fixture.run(&timed_line),
        };
        self.known_ids.extend(ids_in(&ended.stderr).chain(ids_in(&ended.stdout)).map(str::to_owned));
        // A signed transaction that was given up cannot be submitted again, so a plain payment takes its place.
        if ["cancel", "resolve"].contains(&verb) && self.line.contains("submit") {
            self.line = self.fixture.send_command(0);
        }
        let is_believed = match verb {
            "tx" | "history" => motive != Motive::Initiative || self.has_waited_a_day,
            "resume" => !self.concerns_earlier_debt(line),
            _ => waits,
        };
        if is_believed && shows_success(line, &ended) {
            if self.fixture.balances_once_executed()[0] < self.due {
                return Err(format!("`{line}` shows the receipt of another debt"));
            }
            self.has_seen_success = true;
        }
        Ok(ended)
    }

    /// Follows the advice of `wallet payments` until the debts are no longer listed.
    fn pay_what_is_owed(&mut self) -> Verdict {
        loop {
            self.fixture.settle();
            let Some(id) = self.own_ids().pop() else { return Ok(()) };
            let listing = self.fixture.run("wallet payments").stdout;
            let row = listing[..listing.find(&id).unwrap()].lines().nth_back(1).unwrap();
            let state = row.split(' ').next().unwrap();
            let titles = [format!("{state} row: "), format!("{state}: ")];
            let find = |title: &String| listing.lines().find_map(|line| line.strip_prefix(title));
            let advice = titles.iter().find_map(find).unwrap();
            let offers = self.applicable_offers(&self.line, "", advice, &id);
            self.follow(&offers.first().ok_or("the listing offers nothing truthful")?.plan, Motive::Advice)?;
        }
    }

    /// Returns the ways to follow the `hint` of a command that has failed with `message`.
    fn plans_after(&self, line: &str, message: &str, hint: &str) -> Vec<Plan> {
        if self.reader(line, "", "").offers(hint).is_empty() {
            return vec![vec![Step::Wait]];
        }
        self.applicable_offers(line, message, hint, "").into_iter().map(|offer| offer.plan).collect()
    }

    fn applicable_offers(&self, line: &str, message: &str, text: &str, id: &str) -> Vec<Offer> {
        let mut offers = self.reader(line, id, &self.fixture.send_command(0)).offers(text);
        if offers.is_empty() {
            return offers;
        }
        let is_paid = self.fixture.balances()[0] == self.due;
        let false_decision = if is_paid { " --not-paid" } else { " --paid" };
        let is_false_decision =
            |step: &Step| matches!(step, Step::Run(line) if line.contains(false_decision));
        offers.retain(|Offer { clause, plan }| {
            if clause.starts_with("for a separate") || clause.starts_with("for a second") {
                return self.concerns_earlier_debt(message);
            }
            !FALSE_CONDITIONS.iter().any(|condition| clause.starts_with(condition))
                && !plan.iter().any(is_false_decision)
        });
        offers
    }

    fn reader<'a>(&'a self, line: &'a str, id: &'a str, send: &'a str) -> Reader<'a> {
        Reader { line, original: &self.line, id, send, archive: &self.fixture.rpc }
    }

    fn concerns_earlier_debt(&self, text: &str) -> bool {
        ids_in(text).any(|id| self.earlier_ids.contains(id))
    }

    /// Returns the ids under which the debts are listed.
    fn own_ids(&self) -> Vec<String> {
        let own = self
            .fixture
            .listed_payments()
            .into_iter()
            .filter(|payment| payment["to"] == person(0).to_string());
        own.map(|payment| payment["id"].as_str().unwrap().to_owned()).collect()
    }
}

/// Returns true if a command shows a successful payment to person 0.
fn shows_success(line: &str, ended: &Ran) -> bool {
    let recipient = person(0).to_string();
    let receipt_line = ended.stdout.lines().next().unwrap_or_default();
    match line.split(' ').nth(1).unwrap_or_default() {
        "pay" => ended.code == 0 && ended.stderr.contains(&recipient),
        "history" => ended.stdout.contains(&recipient),
        "tx" => ended.stdout.contains('✓') && ended.stdout.contains(&recipient),
        _ => {
            receipt_line.starts_with('✓')
                && receipt_line.contains(&recipient)
                && !receipt_line.contains("cancel")
        }
    }
}
