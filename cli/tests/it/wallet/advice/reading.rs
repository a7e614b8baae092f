//! Reads a hint as a user does, and turns it into the commands that the user may run.

/// One way to follow a hint.
pub(super) type Plan = Vec<Step>;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Step {
    /// Wait until all present blocks are settled.
    Wait,
    /// A command line, without the program's name.
    Run(String),
}

/// The values that a user fills in.
pub(super) struct Reader<'a> {
    /// The command that has printed the hint.
    pub(super) line: &'a str,
    /// The payment's id.
    pub(super) id: &'a str,
    /// A plain command that pays the same debt.
    pub(super) send: &'a str,
    /// The address of a node that has all blocks.
    pub(super) archive: &'a str,
}

impl Reader<'_> {
    /// Returns the alternatives that `hint` offers for the same debt. An offer counts as another debt only if
    /// the hint calls it a separate or a second payment.
    pub(super) fn plans(&self, hint: &str) -> Vec<Plan> {
        let mut plans = Vec::new();
        let mut ending = Plan::new();
        for clause in without_remarks(hint).split("; ") {
            if clause.starts_with("then ") {
                ending.extend(self.steps(clause));
            } else if !["for a separate", "for a second"].iter().any(|start| clause.starts_with(start)) {
                plans.extend(clause.split(" or ").map(|offer| self.steps(offer)));
            }
        }
        plans.retain(|plan| !plan.is_empty());
        if plans.is_empty() {
            plans.push(vec![Step::Wait]);
        }
        plans.iter().map(|plan| [&plan[..], &ending[..]].concat()).collect()
    }

    fn steps(&self, offer: &str) -> Plan {
        let mut steps = Plan::new();
        for (position, part) in offer.split('`').enumerate() {
            if position % 2 == 0 {
                if part.contains("wait for that") || part.contains("more block") {
                    steps.push(Step::Wait);
                }
                steps.extend(self.command_in_words(part).map(Step::Run));
            } else if part.starts_with("synod wallet ") {
                let command = part["synod ".len()..].replace(" ID", &format!(" {}", self.id));
                steps.push(Step::Run(command.replace(" URL", &format!(" {}", self.archive))));
            }
        }
        steps
    }

    fn command_in_words(&self, words: &str) -> Option<String> {
        let says = |phrases: &[&str]| phrases.iter().any(|phrase| words.contains(phrase));
        if says(&["without --again", "leave out --again"]) {
            return Some(self.line.replace(" --again", ""));
        }
        if says(&["new --reference", "new reference"]) {
            return Some(format!("{} --reference another", self.send));
        }
        if says(&["with --rpc"]) {
            return Some(format!("{} --rpc {}", self.line, self.archive));
        }
        for flag in [" --again", " --retry-now", " --release"] {
            if words.contains(flag) {
                return Some(self.line.replace(flag, "") + flag);
            }
        }
        says(&["same command", "repeat the command", "repeat this command", "send it again"])
            .then(|| self.line.to_owned())
    }
}

/// Removes the text in parentheses.
fn without_remarks(hint: &str) -> String {
    hint.split(['(', ')']).step_by(2).collect()
}
