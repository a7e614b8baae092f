//! Finds the words of a condition that can never match anything that the protocol does.
//!
//! Without this check, `never sent COMIT` would hold in every game, and a puzzle would accept wrong solutions. A
//! pattern is compared with the protocol's `forms` by the same rule that compares it with real messages.

pub(super) mod forms;

use std::collections::BTreeSet;
use std::ops::Range;

use self::forms::ProtocolForms;
use super::filter::{self, first_unmatched_word};
use super::script;
use crate::words::{is_housekeeping, list};

/// An example of each kind of value in a form, for error messages.
const EXAMPLES: [(&str, &str); 8] = [
    ("<number>", "1"),
    ("<slot>", "1"),
    ("<member>", "0"),
    ("<ballot>", "1.0"),
    ("<instance>", "0.1"),
    ("<zxid>", "1:1"),
    ("<value>", "A"),
    ("<block>", "1a"),
];
/// The maximum length of a word that gets a suggestion. An edit distance takes quadratic time.
const SUGGESTED_WORD_LIMIT: usize = 40;

/// What the members of one scene can send, write and decide.
#[derive(Debug, Clone)]
pub(super) struct Vocabulary {
    pub(super) protocol: &'static str,
    pub(super) forms: &'static ProtocolForms,
    pub(super) member_count: usize,
    /// The number of members, plus one if there is a shared memory.
    pub(super) participant_count: usize,
    /// The members that make decisions. A commander, for example, only gives an order.
    pub(super) deciders: Range<usize>,
    /// The lower-case letters of all values that can appear, or `None` if any letter can.
    pub(super) letters: Option<BTreeSet<u8>>,
}

impl Vocabulary {
    /// True if the members are miners, whose decisions are blocks that a heavier branch can replace.
    pub(super) fn is_mined(&self) -> bool {
        self.protocol == "pow"
    }

    /// Checks the lower-case pattern of a `sent` condition.
    pub(super) fn check_message(&self, pattern: &str) -> Result<(), String> {
        let protocol = self.protocol;
        if self.forms.messages.is_empty() {
            return Err(format!("the processes of {protocol} send no messages"));
        }
        let words = script::words(pattern);
        let Some(name) = words.first() else { return Ok(()) };
        let mut forms = self.forms.messages.to_vec();
        forms.retain(|form| filter::message_type(form).eq_ignore_ascii_case(name));
        if !forms.is_empty() {
            return self.check_words(&words, &forms, "message");
        }
        let upper_name = name.to_uppercase();
        if is_housekeeping(&upper_name) {
            return Err(format!("{upper_name} is a background message, which only `sim show --all` records"));
        }
        let mut names: Vec<&str> =
            self.forms.messages.iter().map(|form| filter::message_type(form)).collect();
        names.dedup();
        let advice = suggestion(name, &names).unwrap_or_else(|| format!("its messages are {}", list(&names)));
        Err(format!("{protocol} has no message \"{upper_name}\"; {advice}"))
    }

    /// Checks the lower-case pattern of a `wrote` condition.
    pub(super) fn check_record(&self, pattern: &str) -> Result<(), String> {
        if self.forms.records.is_empty() {
            return Err(format!("the members of {} write nothing to disk", self.protocol));
        }
        self.check_words(&script::words(pattern), self.forms.records, "record")
    }

    /// Checks the lower-case name of a decided value or block.
    pub(super) fn check_decision(&self, name: &str) -> Result<(), String> {
        let form = self.forms.decision;
        if self.fits(&form.to_lowercase(), name) {
            return self.check_submitted(name);
        }
        let mut known: Vec<&str> = form.split('|').collect();
        known.push("nothing");
        let trimmed = without_punctuation(name);
        let advice = if self.fits(&form.to_lowercase(), trimmed) {
            "remove the punctuation".to_owned()
        } else {
            suggestion(name, &known).unwrap_or_else(|| format!("write one such as {}", example(form)))
        };
        Err(format!("\"{name}\" is not a decision under {}; {advice}", self.protocol))
    }

    /// Checks the lower-case name of a payment in a mined block.
    pub(super) fn check_payment(&self, name: &str) -> Result<(), String> {
        if !self.is_mined() {
            return Err(format!("only the blocks of pow contain payments, and this is {}", self.protocol));
        }
        if value_letter(name).is_none() {
            return Err(format!("\"{name}\" is not a payment; a payment's name is a letter, such as A"));
        }
        self.check_submitted(name)
    }

    /// Checks that one of `forms` contains all of the words. `noun` says what the forms describe.
    fn check_words(&self, words: &[&str], forms: &[&str], noun: &str) -> Result<(), String> {
        // The form that matches the most words is probably the one that the author means.
        let mut closest: Option<(usize, &str)> = None;
        for &form in forms {
            let lowered = form.to_lowercase();
            let fits = |form_word: &str, word: &str| self.fits(form_word, word);
            let Some(index) = first_unmatched_word(&script::words(&lowered), words, &fits) else {
                return words.iter().try_for_each(|word| self.check_submitted(word));
            };
            if closest.is_none_or(|(closest_index, _)| index > closest_index) {
                closest = Some((index, form));
            }
        }
        let Some((index, form)) = closest else { return Ok(()) };
        let word = words[index];
        let known: Vec<&str> =
            forms.iter().flat_map(|form| script::words(form)).flat_map(alternatives).collect();
        let model = format!("such a {noun} looks like `{}`", example(form));
        if known.iter().any(|known| known.eq_ignore_ascii_case(word)) {
            let phrase = words[index..].join(" ");
            return Err(format!("no {noun} matches \"{phrase}\" here; {model}"));
        }
        let advice = suggestion(word, &known).unwrap_or(model);
        Err(format!("no such {noun} contains \"{word}\"; {advice}"))
    }

    /// Rejects the name of a value that nobody can submit or invent. Other words pass.
    fn check_submitted(&self, word: &str) -> Result<(), String> {
        match (value_letter(word), &self.letters) {
            (Some(letter), Some(letters)) if !letters.contains(&letter) => {
                let names = letters.iter().map(|letter| char::from(letter.to_ascii_uppercase()));
                let name = word.to_uppercase();
                Err(format!("the value {name} cannot appear, because this puzzle submits {}", list(names)))
            }
            _ => Ok(()),
        }
    }

    /// True if a lower-case word can stand in the place of a form's word.
    fn fits(&self, form_word: &str, word: &str) -> bool {
        let is_member = |text: &str| number(text).is_some_and(|member| member < self.member_count as u64);
        let is_pair = |separator, is_first: &dyn Fn(&str) -> bool, is_second: &dyn Fn(&str) -> bool| {
            word.split_once(separator).is_some_and(|(first, second)| is_first(first) && is_second(second))
        };
        alternatives(form_word).any(|alternative| match alternative {
            "<number>" => is_number(word),
            "<slot>" => is_positive(word),
            "<member>" => is_member(word),
            "<ballot>" => is_pair('.', &is_number, &is_member),
            "<instance>" => is_pair('.', &is_member, &is_positive),
            "<zxid>" => is_pair(':', &is_number, &is_number),
            "<value>" => word == "no-op" || value_letter(word).is_some(),
            "<block>" => is_block_name(word),
            literal => literal == word,
        })
    }
}

fn alternatives(form_word: &str) -> impl Iterator<Item = &str> {
    form_word.split('|')
}

/// Parses a number that is written as the output writes it, so without a sign or leading zeros.
fn number(word: &str) -> Option<u64> {
    word.parse().ok().filter(|number: &u64| number.to_string() == word)
}

fn is_number(word: &str) -> bool {
    number(word).is_some()
}

fn is_positive(word: &str) -> bool {
    number(word).is_some_and(|number| number > 0)
}

/// Returns the letter of a value's name, such as `a` or `bb`.
fn value_letter(word: &str) -> Option<u8> {
    let first = word.bytes().next().filter(u8::is_ascii_lowercase)?;
    word.bytes().all(|letter| letter == first).then_some(first)
}

/// True for names such as `genesis`, `2a` and `2a-altered`, and for the short hash of a block that has no name.
fn is_block_name(word: &str) -> bool {
    let name = word.trim_end_matches("-altered");
    let height = name.trim_end_matches(|letter: char| letter.is_ascii_lowercase());
    let has_height_and_letter = is_positive(height) && (1..=2).contains(&(name.len() - height.len()));
    has_height_and_letter || word == "genesis" || word.starts_with("0x")
}

fn without_punctuation(word: &str) -> &str {
    word.trim_matches(|letter: char| !letter.is_alphanumeric())
}

/// Names the known word that is closest to a mistyped one, if any is close.
fn suggestion(typed: &str, known: &[&str]) -> Option<String> {
    let typed = without_punctuation(typed);
    if typed.len() > SUGGESTED_WORD_LIMIT {
        return None;
    }
    let literals = known.iter().filter(|word| !word.starts_with('<'));
    let (distance, word) =
        literals.map(|word| (strsim::osa_distance(typed, &word.to_lowercase()), word)).min()?;
    (distance <= typed.len() / 3).then(|| format!("did you mean {word}?"))
}

/// Fills a form with example values.
fn example(form: &str) -> String {
    let mut text = form.replace('|', " or ");
    for (placeholder, value) in EXAMPLES {
        text = text.replace(placeholder, value);
    }
    text
}
