//! A treasurer who owes one debt, and does whatever the wallet advises.

use serde_json::Value;
use synod_consensus::Random;

use super::reading::{Plan, Reader, Step};
use crate::support::office::{Handling, Office, person};

/// The number of hints after which the debt must be paid or cancelled.
const MOST_HINTS: usize = 12;
/// The errors with which a command refuses to act on its arguments.
const REFUSALS: [&str; 7] = [
    "usage",
    "not_owed",
    "nothing_to_resolve",
    "mixed_rows",
    "already_included",
    "unknown_transaction",
    "nonce_shared",
];

/// A debt to person 0, whose command has just stopped.
pub(super) struct Trouble {
    pub(super) office: Office,
    /// The command that pays the debt.
    pub(super) line: String,
    /// The command that has stopped, and its error.
    pub(super) stop: (String, Value),
    /// The person's balance once the debt is paid.
    pub(super) due: usize,
    /// The proxy's behaviour while the treasurer follows the hints.
    pub(super) afterwards: Handling,
}

struct Treasurer {
    office: Office,
    line: String,
    due: usize,
    random: Random,
    hint_count: usize,
    has_seen_success: bool,
    has_cancelled: bool,
}

impl Trouble {
    /// Runs `line`, which must stop. Nothing is mined meanwhile.
    #[track_caller]
    pub(super) fn of(office: Office, line: &str) -> Self {
        let ended = office.run_unmined(&office.home, &format!("{line} --timeout 1 --json"));
        let error = serde_json::from_str::<Value>(&ended.stderr).expect("an error")["error"].take();
        Self {
            office,
            line: line.to_owned(),
            stop: (line.to_owned(), error),
            due: 1,
            afterwards: Handling::Forwards,
        }
    }

    pub(super) fn hint(&self) -> &str {
        self.stop.1["hint"].as_str().unwrap_or_default()
    }
}

/// Follows each offer of a trouble's hint, every time on a new network. Later hints are followed at random.
pub(super) fn follow_each_offer(cause: impl Fn() -> Trouble) -> Result<(), String> {
    for choice in 0.. {
        let Trouble { office, line, stop, due, afterwards } = cause();
        office.handle(afterwards);
        let mut treasurer = Treasurer {
            office,
            line,
            due,
            random: Random::new(choice as u64),
            hint_count: 0,
            has_seen_success: false,
            has_cancelled: false,
        };
        let plans = treasurer.plans_after(&stop.0, &stop.1);
        treasurer
            .finish(&plans[choice])
            .map_err(|problem| format!("{problem}, after {:?}", plans[choice]))?;
        if choice + 1 == plans.len() {
            break;
        }
    }
    Ok(())
}

impl Treasurer {
    fn finish(&mut self, first: &Plan) -> Result<(), String> {
        let repeat = vec![Step::Run(self.line.clone())];
        self.follow(first)?;
        while !self.has_seen_success && !self.has_cancelled {
            self.follow(&repeat)?;
        }
        self.pay_what_is_owed()?;
        // A name promises that its command can be repeated for ever.
        let has_name = self.line.contains("--run") || self.line.contains("--reference");
        if has_name && !self.has_cancelled {
            self.follow(&repeat)?;
        }
        let [received, others @ ..] = self.office.received();
        if received > self.due || others.iter().any(|other| *other > 1) {
            return Err("a debt was paid twice".to_owned());
        }
        if received < self.due && !self.has_cancelled {
            return Err("the debt was neither paid nor cancelled".to_owned());
        }
        Ok(())
    }

    /// Runs a plan up to its first error, and then follows that error's hint.
    fn follow(&mut self, plan: &Plan) -> Result<(), String> {
        self.hint_count += 1;
        if self.hint_count > MOST_HINTS {
            return Err("the hints do not end".to_owned());
        }
        for step in plan {
            let Step::Run(line) = step else {
                self.office.settle();
                continue;
            };
            let Err(error) = self.run(line) else { continue };
            // After the first hint, blocks arrive between a hint and its command.
            let is_outdated = self.hint_count > 1 && error["code"] == "already_included";
            if !is_outdated && REFUSALS.iter().any(|code| error["code"] == *code) {
                return Err(format!("the advised command `{line}` is refused"));
            }
            // On a busy machine, a command can time out before its block is there.
            self.office.received();
            let plans = self.plans_after(line, &error);
            let next = self.random.pick(&plans).ok_or("a hint offers nothing truthful")?;
            return self.follow(next);
        }
        Ok(())
    }

    /// Runs a command, and notes what its output says about the debt.
    fn run(&mut self, line: &str) -> Result<(), Value> {
        let verb = line.split(' ').nth(1).unwrap_or_default();
        let gives_up = verb == "cancel" || verb == "resolve" && self.line.contains("submit");
        if gives_up {
            self.has_cancelled |= line.contains("--run") || self.own_ids().iter().any(|id| line.contains(id));
        }
        let waits = ["send", "pay", "resume", "bump", "cancel", "submit", "sign"].contains(&verb);
        let line = format!("{line} --json{}", if waits { " --timeout 1" } else { "" });
        let ended = match verb {
            "bump" | "cancel" => self.office.run_replacement(&line),
            _ => self.office.run(&line),
        };
        if ended.code != 0 {
            return Err(serde_json::from_str::<Value>(&ended.stderr).expect("an error")["error"].take());
        }
        if waits && !gives_up && ended.stdout.contains(&person(0).to_string()) {
            self.has_seen_success = true;
            self.has_cancelled = false;
        }
        Ok(())
    }

    /// Follows the advice of `wallet payments`, and never cancels, until the debt is no longer listed.
    fn pay_what_is_owed(&mut self) -> Result<(), String> {
        loop {
            self.office.settle();
            let Some(id) = self.own_ids().pop() else { return Ok(()) };
            let listing = self.office.run("wallet payments").stdout;
            let row = listing[..listing.find(&id).unwrap()].lines().nth_back(1).unwrap();
            let state = format!("{}: ", row.split(' ').next().unwrap());
            let advice = listing.lines().find_map(|line| line.strip_prefix(&state)).unwrap();
            let plans = self.truthful_plans(advice, &self.line, &id);
            self.follow(plans.first().ok_or("the listing offers nothing truthful")?)?;
        }
    }

    fn plans_after(&self, line: &str, error: &Value) -> Vec<Plan> {
        let id = error["details"]["id"].as_str().unwrap_or_default();
        self.truthful_plans(error["hint"].as_str().unwrap_or_default(), line, id)
    }

    fn truthful_plans(&self, hint: &str, line: &str, id: &str) -> Vec<Plan> {
        let reader = Reader { line, id, send: &self.office.send(0), archive: &self.office.rpc };
        let is_paid = self.office.balances()[0] == self.due;
        let lies = [if is_paid { " --not-paid" } else { " --paid" }, " --separate"];
        let is_lie =
            |step: &Step| matches!(step, Step::Run(line) if lies.iter().any(|lie| line.contains(lie)));
        reader.plans(hint).into_iter().filter(|plan| !plan.iter().any(is_lie)).collect()
    }

    /// Returns the ids under which the debt is listed.
    fn own_ids(&self) -> Vec<String> {
        let own = self.office.listed().into_iter().filter(|payment| payment["to"] == person(0).to_string());
        own.map(|payment| payment["id"].as_str().unwrap().to_owned()).collect()
    }
}
