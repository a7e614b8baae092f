//! Parses scene scripts. Each line is a verb followed by words. Case, commas and the word "and" are ignored,
//! and `#` begins a comment.

use serde::Serialize;

use super::story::{Act, Kind};
use crate::words::list;

/// The error for a script line that cannot be executed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, thiserror::Error)]
#[error("line {line}: {reason}")]
pub struct Refusal {
    /// The number of the rejected line, starting at 1.
    pub line: usize,
    /// The reason why the line was rejected.
    pub reason: String,
    /// Suggestions for valid lines at this point in the script.
    pub possible: Vec<String>,
}

/// A parsed line of a scenario script: a command (verb), such as `deliver`, and its arguments.
#[derive(Debug)]
pub(super) struct Line {
    pub(super) number: usize,
    pub(super) verb: String,
    /// The rest of the script line after its first word (the command), exactly as written.
    pub(super) text: String,
    lowered: String,
}

pub(super) fn lines(script: &str) -> Vec<Line> {
    let script = script.replace("\r\n", "\n");
    let lines = script.split(['\n', '\r']).zip(1..).filter_map(|(line, number)| {
        let line = line.trim_start_matches('\u{feff}').trim();
        let (verb, text) = line.split_once(char::is_whitespace).unwrap_or((line, ""));
        let verb = verb.trim_end_matches(':').to_lowercase();
        let lowered = text.split('#').next().unwrap_or_default().to_lowercase();
        let is_said = !line.is_empty() && !line.starts_with('#');
        is_said.then(|| Line { number, verb, text: text.trim().to_owned(), lowered })
    });
    lines.collect()
}

impl Line {
    /// Returns the script line's arguments (all words after the command), in lower case.
    pub(super) fn words(&self) -> Vec<&str> {
        words(&self.lowered)
    }

    /// Splits the line at the given keywords. Returns the words before the first keyword, and the words after
    /// each keyword.
    pub(super) fn parts<const N: usize>(&self, keywords: [&str; N]) -> (Vec<&str>, [Option<Vec<&str>>; N]) {
        let mut first = Vec::new();
        let mut parts = [const { None }; N];
        let mut at = None;
        for word in self.words() {
            match (keywords.iter().position(|keyword| *keyword == word), at) {
                (Some(found), _) => {
                    parts[found].get_or_insert_with(Vec::new);
                    at = Some(found);
                }
                (None, Some(at)) => parts[at].get_or_insert_with(Vec::new).push(word),
                (None, None) => first.push(word),
            }
        }
        (first, parts)
    }

    /// Parses a script line such as `submit A to 0 1`. Returns the letter that names the submitted value, and
    /// the indexes of the participants that receive it.
    pub(super) fn submitted(&self, count: usize) -> Result<(u8, Vec<usize>), String> {
        let (name, [to]) = self.parts(["to"]);
        Ok((letter(&name)?, members(&to.unwrap_or_default(), count)?))
    }

    pub(super) fn unknown(&self) -> String {
        format!("\"{}\" is no step of this protocol", self.verb)
    }
}

fn words(text: &str) -> Vec<&str> {
    let words = text.split(|letter: char| letter.is_whitespace() || "(),".contains(letter));
    words.filter(|word| !word.is_empty() && *word != "and").collect()
}

/// True if a message matches a filter from a script line. The first word of `wanted` must be the message's
/// type, and all further words must occur in the message's text.
pub(super) fn fits(message: &str, wanted: &[&str]) -> bool {
    let message = message.to_lowercase();
    let has = words(&message);
    wanted.first().is_none_or(|name| has.first() == Some(name))
        && wanted.iter().all(|word| has.contains(word))
}

/// Parses one or more member numbers, or the word `all`.
pub(super) fn members(words: &[&str], count: usize) -> Result<Vec<usize>, String> {
    if words == ["all"] {
        return Ok((0..count).collect());
    }
    let known = format!("they are 0 to {}", count - 1);
    let mut members = Vec::new();
    for word in words {
        let member = word.parse().ok().filter(|member| *member < count);
        let member = member.ok_or_else(|| format!("\"{word}\" is no member: {known}"))?;
        if !members.contains(&member) {
            members.push(member);
        }
    }
    if members.is_empty() { Err(format!("a member is missing: {known}")) } else { Ok(members) }
}

/// Parses exactly one member number.
pub(super) fn member(words: &[&str], count: usize) -> Result<usize, String> {
    match members(words, count)?[..] {
        [one] => Ok(one),
        _ => Err("this step takes one member".to_owned()),
    }
}

/// Parses the single letter by which a script names a proposed value, and returns it in upper case.
pub(super) fn letter(words: &[&str]) -> Result<u8, String> {
    match words.concat().as_bytes() {
        [letter] if letter.is_ascii_alphabetic() => Ok(letter.to_ascii_uppercase()),
        _ => Err("a payload's name is one letter, A to Z".to_owned()),
    }
}

/// Checks an `expect` line against the events so far. If the expectation is not met, returns what happened
/// instead.
pub(super) fn unmet(line: &Line, act: &Act) -> Result<Option<String>, String> {
    let usage = || "write `expect 0 1 decided A`, `expect 0 sent ACCEPT A` or `expect 0 never sent COMMIT`";
    let (who, [decided, never, sent]) = line.parts(["decided", "never", "sent"]);
    if decided.is_some() == sent.is_some() || (never.is_some() && sent.is_none()) {
        return Err(usage().to_owned());
    }
    for member in members(&who, act.cast.len())? {
        let name = &act.cast[member];
        if let Some(wanted) = &decided {
            let state = act.steps.last().and_then(|step| step.states[member].decided.clone());
            let is = list(state.unwrap_or_default());
            if words(&is.to_lowercase()) != *wanted {
                return Ok(Some(format!("{name} has decided {is}")));
            }
        }
        if let Some(wanted) = &sent {
            let mut events = act.steps.iter().flat_map(|step| &step.events);
            let found =
                events.find(|it| it.kind == Kind::Send && it.member == member && fits(&it.text, wanted));
            match (found, &never) {
                (Some(found), Some(_)) => return Ok(Some(format!("{name} sent {}", found.text))),
                (None, None) => return Ok(Some(format!("{name} sent no such message"))),
                _ => {}
            }
        }
    }
    Ok(None)
}
