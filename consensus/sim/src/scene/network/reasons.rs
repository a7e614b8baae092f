//! Explains a member's actions in a scene from the messages that it has sent and received.
//!
//! A message alone does not always show which rule produced it. For example, a retransmitted ACCEPT looks
//! like the ACCEPT of a recovered value, and EPaxos uses the same COMMIT for its fast and slow paths.

use std::collections::{BTreeMap, BTreeSet};

use synod_types::Slot;

use crate::words::Words;

/// The text of the messages that one member has sent and received. The history survives the member's crashes.
#[derive(Default)]
pub(in crate::scene) struct Reasons {
    /// Maps the text of each message that this validator has produced to an explanation of why it first did
    /// so. Includes messages that nobody received.
    made: BTreeMap<String, &'static str>,
    /// Each valid message that the member has received, with its sender.
    received: BTreeSet<(String, usize)>,
}

impl Reasons {
    pub(super) fn note_received(&mut self, from: usize, text: &str) {
        self.received.insert((text.to_owned(), from));
    }

    pub(super) fn record_explanation(&mut self, words: &Words, members: usize) {
        if !words.why.is_empty() {
            let why = self.choose_explanation(words, members);
            self.made.entry(words.to_string()).or_insert(why);
        }
    }

    /// Returns the explanation for a sent message. `is_repeat` is true if the same receiver was sent the
    /// message before.
    pub(super) fn for_message(&self, text: &str, is_repeat: bool) -> &'static str {
        match self.made.get(text).copied() {
            Some(_) if is_repeat => "it has sent this before, and the receiver may have missed it",
            why => why.unwrap_or_default(),
        }
    }

    /// Returns the text that explains to a student why this validator could decide log position `slot`. The
    /// text is empty for protocols in which one of the validator's own messages already carries that
    /// explanation.
    pub(in crate::scene) fn for_decision(&self, protocol: &str, slot: Slot, members: usize) -> &'static str {
        let slot = format!("slot {slot},");
        let senders = |start: &str| self.count_senders(start, &slot);
        match protocol {
            _ if senders("DECIDED(") + senders("CHOSEN(") > 0 => "another member has passed the decision on",
            "pbft" => "a quorum has sent COMMIT: unless too many lie, every later view will hear of it",
            // With its own vote, these are a majority.
            "fast-paxos" if senders("VOTED(classic") >= members / 2 => {
                "a majority has voted alike, which is enough in a classic round"
            }
            "fast-paxos" => "at least three quarters have voted alike, which a fast round needs",
            "epaxos" => "the members have agreed on a cut, and each sorts its payloads in the same way",
            _ => "",
        }
    }

    fn choose_explanation(&self, words: &Words, members: usize) -> &'static str {
        let subject = words.detail.split_inclusive(',').next().unwrap_or_default();
        let has_got = |start: &str| subject.starts_with("instance") && self.count_senders(start, subject) > 0;
        match words.name {
            "COMPLAINT" if self.count_senders(&words.to_string(), "") > (members - 1) / 3 => {
                "more members complain than can lie, so it joins them"
            }
            "COMMIT" if has_got("COMMIT(") => words.why,
            "COMMIT" if has_got("ACCEPTED(") => "a majority has accepted these dependencies: the slow path",
            "COMMIT" if has_got("PRE-ACCEPTED(") && !has_got("REPORT(") => {
                "all members, or all but one, named the same dependencies: the fast path"
            }
            "ACCEPT" if has_got("REPORT(") => {
                "it has taken the instance over, and this follows from the reports"
            }
            _ => words.why,
        }
    }

    /// Returns how many members have sent this member a message that begins with `start` and contains `part`.
    fn count_senders(&self, start: &str, part: &str) -> usize {
        let fitting = self.received.iter().filter(|(text, _)| text.starts_with(start) && text.contains(part));
        fitting.map(|(_, from)| *from).collect::<BTreeSet<usize>>().len()
    }
}
