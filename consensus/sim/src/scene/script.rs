//! Parses scene scripts. Each line is a verb followed by words. Case, commas and the word "and" are ignored,
//! and `#` begins a comment.

use serde::Serialize;

/// The error for a script line that cannot be executed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, thiserror::Error)]
#[error("line {line}: {reason}")]
pub struct ScriptError {
    /// The number of the rejected line, starting at 1.
    pub line: usize,
    /// The reason why the line was rejected.
    pub reason: String,
    /// Suggestions for valid lines at this point in the script.
    pub possible: Vec<String>,
}

/// A parsed line of a scenario script: a command (verb), such as `deliver`, and its arguments.
#[derive(Debug, Clone)]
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
        let has_command = !line.is_empty() && !line.starts_with('#');
        has_command.then(|| Line { number, verb, text: text.trim().to_owned(), lowered })
    });
    lines.collect()
}

impl Line {
    /// Returns the script line's arguments (all words after the command), in lower case.
    pub(super) fn arguments(&self) -> Vec<&str> {
        words(&self.lowered)
    }

    /// True if the line's arguments contain a message in the notation of the output, as in `PREPARE(ballot 1.0)`.
    pub(super) fn quotes_message(&self) -> bool {
        self.lowered.contains('(')
    }

    /// Returns the error that rejects this line, without suggestions.
    pub(super) fn rejected(&self, reason: impl Into<String>) -> ScriptError {
        ScriptError { line: self.number, reason: reason.into(), possible: Vec::new() }
    }
}

/// Splits words at the given keywords. Returns the words before the first keyword, and the words after each
/// keyword.
pub(super) fn split_at_keywords<'a, const N: usize>(
    words: &[&'a str],
    keywords: [&str; N],
) -> (Vec<&'a str>, [Option<Vec<&'a str>>; N]) {
    let mut first = Vec::new();
    let mut parts = [const { None }; N];
    let mut current = None;
    for (index, word) in words.iter().enumerate() {
        // Some messages contain the keywords, as in `ACK(epoch 1, up to slot 1)`.
        let is_message_text = matches!(words[index..], ["from" | "to", "slot" | "zxid", ..]);
        match (keywords.iter().position(|keyword| keyword == word), current) {
            (Some(found), _) if !is_message_text => {
                parts[found].get_or_insert_with(Vec::new);
                current = Some(found);
            }
            (_, Some(current)) => parts[current].get_or_insert_with(Vec::new).push(*word),
            (_, None) => first.push(*word),
        }
    }
    (first, parts)
}

pub(super) fn words(text: &str) -> Vec<&str> {
    let words = text.split(|letter: char| letter.is_whitespace() || "(),".contains(letter));
    words.filter(|word| !word.is_empty() && *word != "and").collect()
}

/// Parses one or more member numbers, or the word `all`.
pub(super) fn parse_members(words: &[&str], count: usize) -> Result<Vec<usize>, String> {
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
pub(super) fn parse_member(words: &[&str], count: usize) -> Result<usize, String> {
    match parse_members(words, count)?[..] {
        [one] => Ok(one),
        _ => Err("this step takes one member".to_owned()),
    }
}

/// Parses the single letter by which a script names a proposed value, and returns it in upper case.
pub(super) fn parse_letter(words: &[&str]) -> Result<u8, String> {
    match words.concat().as_bytes() {
        [letter] if letter.is_ascii_alphabetic() => Ok(letter.to_ascii_uppercase()),
        _ => Err("a payload's name is one letter, A to Z".to_owned()),
    }
}
