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
use crate::words::{LISTED_ITEMS, is_housekeeping, list};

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
/// The end of a form's word that a list can repeat.
const LIST_MARK: char = '*';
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
    pub(super) fn is_proof_of_work(&self) -> bool {
        self.forms.decision == "<block>"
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
            self.check_words(&words, &forms, &format!("{} message", name.to_uppercase()))?;
            return self.check_signers(&words);
        }
        let upper_name = name.to_uppercase();
        if is_housekeeping(&upper_name) {
            return Err(format!(
                "conditions do not see background messages such as {upper_name}, except in `sim show --all`"
            ));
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

    /// Checks the lower-case name of a decided value or block, which follows `index` earlier ones.
    pub(super) fn check_decision(&self, name: &str, index: usize) -> Result<(), String> {
        let form = self.forms.decision;
        if name == "nothing" {
            return Err("`nothing` cannot be combined with other decisions".to_owned());
        }
        let height = index + 1;
        if self.is_proof_of_work() && is_block_name(name) && !name.starts_with(&height.to_string()) {
            return Err(format!("{name} cannot be block {height} of a chain; list the chain from height 1"));
        }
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
        if !self.is_proof_of_work() {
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
            let form_words = script::words(&lowered);
            let fits = |form_word: &str, word: &str| self.fits(form_word, word);
            let Some(index) = first_unmatched_word(&form_words, words, &fits) else {
                if let Some(rivals) = self.find_conflicting_words(&form_words, words) {
                    let rivals = list(rivals.iter().map(|word| word.to_uppercase()));
                    return Err(format!(
                        "no {noun} has {rivals} at once; one looks like `{}`",
                        example(form)
                    ));
                }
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
        let model = format!("one looks like `{}`", example(form));
        if known.iter().any(|known| self.fits(&known.to_lowercase(), word)) {
            return Err(format!("no {noun} matches \"{}\"; {model}", words[index..].join(" ")));
        }
        let advice = suggestion(word, &known).unwrap_or(model);
        Err(format!("no {noun} contains \"{word}\"; {advice}"))
    }

    /// Returns different words that compete for one place of a form, as in `COMMIT A B` or `view 0 view 1`.
    fn find_conflicting_words<'a>(&self, form: &[&str], words: &[&'a str]) -> Option<BTreeSet<&'a str>> {
        for (index, place) in form.iter().enumerate() {
            let fitting: BTreeSet<&str> =
                words.iter().copied().filter(|word| self.fits(place, word)).collect();
            let mut places = form.to_vec();
            places.retain(|other| fitting.iter().any(|word| self.fits(other, word)));
            if places.iter().any(|place| place.ends_with(LIST_MARK)) {
                continue;
            }
            if fitting.len() > places.len() {
                return Some(fitting);
            }
            let field = form[index.saturating_sub(1)];
            let named =
                words.array_windows().filter(|&&[name, value]| name == field && fitting.contains(value));
            let values: BTreeSet<&str> = named.map(|&[_, value]| value).collect();
            if values.len() > form.iter().filter(|word| **word == field).count() {
                return Some(values);
            }
        }
        None
    }

    /// Rejects a signer that a message's text may omit, as in "signed by 0, 1, 2 and 2 more".
    fn check_signers(&self, words: &[&str]) -> Result<(), String> {
        if self.member_count <= LISTED_ITEMS || words[0] == "order" {
            return Ok(());
        }
        let mut signers =
            words.iter().skip_while(|word| **word != "by").skip(1).map_while(|word| number(word));
        match signers.find(|signer| *signer >= LISTED_ITEMS as u64 - 1) {
            Some(signer) => {
                Err(format!("a long list of signers is shortened, so a condition cannot find {signer} in it"))
            }
            None => Ok(()),
        }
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
            "<ballot>" => is_pair('.', &is_positive, &is_member),
            "<instance>" => is_pair('.', &is_member, &is_positive),
            "<zxid>" => is_pair(':', &is_number, &is_number),
            "<value>" => word == "no-op" || (word.len() <= 2 && value_letter(word).is_some()),
            "<block>" => is_block_name(word),
            literal => literal == word,
        })
    }
}

fn alternatives(form_word: &str) -> impl Iterator<Item = &str> {
    form_word.trim_end_matches(LIST_MARK).split('|')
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
    let mut text = form.replace('|', " or ").replace(LIST_MARK, "").replace("on <block>", "on genesis");
    for (placeholder, value) in EXAMPLES {
        text = text.replace(placeholder, value);
    }
    text
}
