//! Selects messages by their type, content, sender and receiver, as in `PREPARE view 1 from 0 to 2`.
//!
//! A bare word matches anywhere in a message. A word that follows the name of a field matches only in that
//! field, so `view 1` does not match a message of view 0 and slot 1.

use std::collections::BTreeSet;
use std::fmt;

use serde::Serialize;

use super::script;
use crate::words::list;

/// The maximum number of words in a filter. The longest messages have about 40.
const WORD_LIMIT: usize = 64;
/// The fields whose value is the one number that follows their name.
const NUMBER_FIELDS: [&str; 11] = [
    "ballot",
    "block",
    "certified",
    "epoch",
    "executed",
    "instance",
    "iteration",
    "round",
    "slot",
    "view",
    "zxid",
];
/// The fields whose value is a list or a phrase, which extends to the end of the message.
const LIST_FIELDS: [&str; 12] = [
    "accepted",
    "add",
    "by",
    "certificate",
    "depends",
    "echoed",
    "has",
    "in",
    "on",
    "prepared",
    "promised",
    "signed",
];

/// A protocol message that has been sent, and that a move can deliver.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct WaitingMessage {
    /// The sender.
    pub from: usize,
    /// The receiver.
    pub to: usize,
    /// The message in the paper's notation, such as `PREPARE(ballot 1.0)`.
    pub text: String,
    /// True if `run` skips the message.
    pub is_delayed: bool,
}

/// The part of a script line that selects messages.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct MessageFilter {
    /// The message's type and further words. If it is empty, all messages that are not delayed match.
    pub(super) pattern: String,
    /// True if the pattern is written like a whole message, with parentheses.
    pub(super) is_quotation: bool,
    pub(super) from: Vec<usize>,
    pub(super) to: Vec<usize>,
}

impl MessageFilter {
    pub(super) fn parse(words: &[&str], is_quotation: bool, count: usize) -> Result<Self, String> {
        let (content, [from, to]) = script::split_at_keywords(words, ["from", "to"]);
        Ok(Self {
            pattern: pattern(&content)?,
            is_quotation,
            from: script::parse_members(&from.unwrap_or(vec!["all"]), count)?,
            to: script::parse_members(&to.unwrap_or(vec!["all"]), count)?,
        })
    }

    /// Returns the filter that selects one message and no other.
    pub(super) fn exactly(message: &WaitingMessage) -> Self {
        Self {
            pattern: message.text.clone(),
            is_quotation: true,
            from: vec![message.from],
            to: vec![message.to],
        }
    }

    pub(super) fn matches(&self, from: usize, to: usize, text: &str) -> bool {
        if !self.from.contains(&from) || !self.to.contains(&to) {
            return false;
        }
        let has_type =
            self.pattern.is_empty() || message_type(text).eq_ignore_ascii_case(message_type(&self.pattern));
        has_type && contains_words(text, &self.pattern[message_type(&self.pattern).len()..])
    }

    /// Returns the indexes of the selected messages. A message that is quoted in full selects only its oldest
    /// copy on each link, so that a script can name each of two duplicates.
    pub(super) fn select(&self, messages: &[WaitingMessage]) -> Vec<usize> {
        let mut matching = Vec::new();
        let mut quoted = Vec::new();
        let mut quoted_links = BTreeSet::new();
        for (index, WaitingMessage { from, to, text, is_delayed }) in messages.iter().enumerate() {
            if !self.matches(*from, *to, text) || (*is_delayed && self.pattern.is_empty()) {
                continue;
            }
            matching.push(index);
            if self.is_quotation && have_same_words(text, &self.pattern) && quoted_links.insert((from, to)) {
                quoted.push(index);
            }
        }
        if quoted.is_empty() { matching } else { quoted }
    }
}

impl fmt::Display for MessageFilter {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !self.pattern.is_empty() {
            write!(formatter, "{} ", self.pattern)?;
        }
        write!(formatter, "from {} to {}", list(&self.from), list(&self.to))
    }
}

/// Joins the words of a pattern. Their number is limited, because each is compared with every message.
pub(super) fn pattern(words: &[&str]) -> Result<String, String> {
    if words.len() > WORD_LIMIT {
        return Err(format!("a filter has at most {WORD_LIMIT} words"));
    }
    Ok(words.join(" "))
}

/// Returns the first word of a message or a pattern, such as `PREPARE`.
pub(super) fn message_type(text: &str) -> &str {
    text.split(['(', ' ']).next().unwrap_or_default()
}

/// True if two texts differ only in what scripts ignore: case, punctuation and the word "and".
fn have_same_words(one: &str, other: &str) -> bool {
    script::words(&one.to_lowercase()) == script::words(&other.to_lowercase())
}

/// True if `text` has every word of `pattern`, and has each value in the field that the pattern names for it.
pub(super) fn contains_words(text: &str, pattern: &str) -> bool {
    let text = text.to_lowercase();
    let pattern = pattern.to_lowercase();
    first_unmatched_word(&script::words(&text), &script::words(&pattern), &|word, other| word == other)
        .is_none()
}

/// Tells whether a word of a text is the word of a pattern, in that order.
type WordComparison<'a> = &'a dyn Fn(&str, &str) -> bool;

/// Returns the index of the first wanted word that `actual` lacks, or has only with other values.
pub(super) fn first_unmatched_word(
    actual: &[&str],
    wanted: &[&str],
    fits: WordComparison<'_>,
) -> Option<usize> {
    (0..wanted.len()).find(|start| !has_first_word(actual, &wanted[*start..], fits))
}

/// True if `actual` contains the first word of `wanted`, together with the values that this word binds.
fn has_first_word(actual: &[&str], wanted: &[&str], fits: WordComparison<'_>) -> bool {
    let is_number = |word: &str| word.starts_with(|first: char| first.is_ascii_digit());
    let begins_wanted = |phrase: &[&str]| phrase.iter().zip(wanted).all(|(word, wanted)| fits(word, wanted));
    let has_phrase = |length: usize| actual.windows(length).any(begins_wanted);
    match wanted {
        [name, value, ..] if NUMBER_FIELDS.contains(name) && is_number(value) => has_phrase(2),
        [name, rest @ ..] if LIST_FIELDS.contains(name) => {
            let Some(start) = actual.iter().position(|word| fits(word, name)) else { return false };
            let mut values = rest.iter().take_while(|word| is_number(word));
            values.all(|value| actual[start..].iter().any(|word| fits(word, value)))
        }
        // One item of a list, as in "A for slot 1 and B for slot 2".
        [payload, "for" | "as", "slot" | "zxid", _, ..] if payload.len() == 1 && !is_number(payload) => {
            has_phrase(4)
        }
        _ => has_phrase(1),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_field_binds_its_value_and_a_bare_word_matches_anywhere() {
        for (text, matching, other) in [
            ("COMMIT(view 0, slot 1, A)", "slot 1 view 0", "view 1"),
            ("COMMIT(view 0, slot 1, A)", "A 1 0", "slot 0"),
            ("PROMISE(ballot 2.2, accepted A for slot 1 in 1.0)", "in 1.0", "ballot 1.0"),
            ("REFUSED(ballot 1.0, promised 2.2)", "promised 2.2", "promised 1.0"),
            ("ACCEPT(instance 0.1, A, depends on 1.1 and 2.1)", "depends on 2.1", "depends on 0.1"),
            ("ACCEPT(instance 0.1, A, depends on 2.1)", "instance 0.1", "instance 2.1"),
            ("PREPARE(ballot 0, slot 1, A, echoed by 0, 2 and 3)", "by 3 0", "by 0 1"),
            ("NEW-VIEW(view 1, proposes A for slot 1 and B for slot 2)", "B for slot 2", "A for slot 2"),
            ("ACK(epoch 1, up to slot 2)", "epoch 1", "epoch 2"),
            ("NEW-BLOCK(2a on 1a)", "on 1a", "on 2a"),
        ] {
            assert!(contains_words(text, matching), "{matching} in {text}");
            assert!(!contains_words(text, other), "{other} in {text}");
        }
    }
}
