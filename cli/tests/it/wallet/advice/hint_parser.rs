//! Reads a hint, a warning or a note as a user does, and turns it into the commands that the user may run.

/// The steps of one way to follow a hint.
pub(super) type Plan = Vec<Step>;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Step {
    /// Wait until all present blocks are settled.
    Wait,
    /// Come back after more than a day.
    WaitADay,
    /// A command line, without the program's name.
    Run(String),
}

/// One way to follow a text, and the clause that offers it.
pub(super) struct Offer {
    pub(super) clause: String,
    pub(super) plan: Plan,
}

/// The values that a user fills in.
pub(super) struct Reader<'a> {
    /// The command that has printed the text.
    pub(super) line: &'a str,
    /// The command with which the user has first tried to pay.
    pub(super) original: &'a str,
    /// The payment's id.
    pub(super) id: &'a str,
    /// A plain command that pays the same debt.
    pub(super) send: &'a str,
    /// The address of a node that has all blocks.
    pub(super) archive: &'a str,
}

impl Reader<'_> {
    /// Returns the alternatives that `text` offers. A lookup with `chain tx` precedes the offers after it.
    pub(super) fn offers(&self, text: &str) -> Vec<Offer> {
        let mut offers = Vec::new();
        let mut ending = Plan::new();
        for clause in without_parentheses(text).split("; ") {
            if clause.starts_with("then ") {
                ending.extend(self.steps(clause));
                continue;
            }
            let plans = clause.split(" or ").map(|words| self.steps(words)).filter(|plan| !plan.is_empty());
            offers.extend(plans.map(|plan| Offer { clause: clause.to_owned(), plan }));
        }
        let mut beginning = Plan::new();
        if offers.len() > 1
            && matches!(&offers[0].plan[..], [Step::Run(line)] if line.starts_with("chain tx"))
        {
            beginning = offers.remove(0).plan;
        }
        if offers.is_empty() && !ending.is_empty() {
            offers.push(Offer { clause: String::new(), plan: vec![Step::Wait] });
        }
        for offer in &mut offers {
            offer.plan = [&beginning[..], &offer.plan, &ending].concat();
        }
        offers
    }

    fn steps(&self, offer: &str) -> Plan {
        let mut steps = Plan::new();
        for (position, part) in offer.split('`').enumerate() {
            if position % 2 == 0 {
                if ["wait for that", "more block", "wait until"].iter().any(|words| part.contains(words)) {
                    steps.push(Step::Wait);
                }
                steps.extend(self.command_described_by(part).map(Step::Run));
            } else if part.starts_with("synod wallet ") || part.starts_with("synod chain tx ") {
                let command = part["synod ".len()..].replace(" ID", &format!(" {}", self.id));
                let command = command.replace(" ACCOUNT", " dev1");
                steps.push(Step::Run(command.replace(" URL", &format!(" {}", self.archive))));
            }
        }
        steps
    }

    fn command_described_by(&self, words: &str) -> Option<String> {
        let contains_any = |phrases: &[&str]| phrases.iter().any(|phrase| words.contains(phrase));
        if words.contains("--reopen") {
            return Some(format!("{} --reopen", self.original));
        }
        if contains_any(&["original command", "repeat its command", "repeat the list", "repeating its list"])
        {
            return Some(self.original.replace(" --again", ""));
        }
        if contains_any(&["without --again", "leave out --again"]) {
            return Some(self.line.replace(" --again", ""));
        }
        if contains_any(&["new --reference", "new reference"]) {
            return Some(format!("{} --reference another", self.send));
        }
        if contains_any(&["with --rpc"]) {
            return Some(format!("{} --rpc {}", self.line, self.archive));
        }
        for flag in [" --again", " --release", " --accept-risk"] {
            if words.contains(flag) {
                return Some(self.line.replace(flag, "") + flag);
            }
        }
        if contains_any(&["send it again"]) {
            return Some(self.send.to_owned());
        }
        contains_any(&["same command", "repeat the command", "repeat this command"])
            .then(|| self.line.to_owned())
    }
}

/// Returns the transaction ids in `text`.
pub(super) fn ids_in(text: &str) -> impl Iterator<Item = &str> {
    let words = text.split(|letter: char| !letter.is_ascii_alphanumeric());
    words.filter(|word| word.len() == 66 && word.starts_with("0x"))
}

/// Removes the text in parentheses.
fn without_parentheses(hint: &str) -> String {
    hint.split(['(', ')']).step_by(2).collect()
}
