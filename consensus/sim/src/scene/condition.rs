//! Parses and checks the conditions of `expect` lines and of a puzzle's goals.
//!
//! A condition reads only what the members really did: their decisions, their journals and their messages.

use super::decisions::{Decision, DecisionHistory, MemberHistory};
use super::filter::{self, MessageFilter};
use super::script;
use super::story::{Act, Kind};
use super::vocabulary::Vocabulary;
use crate::words::list;

const USAGE: &str =
    "write a condition such as `0 1 decided A`, `any sent ACCEPT A`, `0 never sent COMMIT` or `disagreement`";
/// The words that may stand between `never` and `sent`.
const FILLER_WORDS: [&str; 5] = ["ever", "had", "has", "have", "once"];

/// A statement about what has happened in a scene so far.
#[derive(Debug, Clone)]
pub(super) enum Condition {
    Disagreement,
    /// The claim is true for at least `needed` of `members`.
    Members {
        members: Vec<usize>,
        needed: usize,
        claim: MemberClaim,
    },
}

/// A statement about one member. All names are in lower case.
#[derive(Debug, Clone)]
pub(super) enum MemberClaim {
    /// The member's decisions are exactly these.
    Decided(Vec<Decision>),
    /// The member's decisions begin with these, and are empty if these are.
    FirstDecided(Vec<Decision>),
    HasSent(MessageFilter),
    NeverSent {
        filter: MessageFilter,
        /// The words between `never` and `sent`, which have no effect.
        remark: Vec<String>,
    },
    /// The member has written a journal record with these words.
    Wrote(String),
    /// The payment had this many confirmations on the miner's chain, and is no longer on that chain.
    Reversed {
        payment: char,
        confirmations: usize,
    },
}

impl Condition {
    /// Parses the lower-case words of a condition.
    pub(super) fn parse(words: &[&str], vocabulary: &Vocabulary) -> Result<Self, String> {
        let count = vocabulary.participant_count;
        if words == ["disagreement"] {
            return Ok(Self::Disagreement);
        }
        let begins_claim =
            |word: &&str| ["decided", "first", "sent", "never", "wrote", "reversed"].contains(word);
        let (subject, claim) = words.split_at(words.iter().position(begins_claim).ok_or(USAGE)?);
        let claim = MemberClaim::parse(claim, count)?;
        let members = match subject {
            ["all" | "any"] | ["any", _] if claim.is_about_decisions() => {
                vocabulary.deciders.clone().collect()
            }
            ["any"] | ["any", _] => (0..count).collect(),
            _ => script::parse_members(subject, count)?,
        };
        let needed = match subject {
            ["any"] => 1,
            ["any", number] => {
                let needed = number.parse().ok().filter(|needed| (1..=count).contains(needed));
                needed.ok_or_else(|| format!("`any` takes a number of members from 1 to {count}"))?
            }
            _ => members.len(),
        };
        Ok(Self::Members { members, needed, claim })
    }

    /// Fails if the condition has the same result in every game, because it names something that cannot happen.
    pub(super) fn check_not_vacuous(&self, vocabulary: &Vocabulary) -> Result<(), String> {
        let Self::Members { members, needed, claim } = self else {
            if vocabulary.is_proof_of_work() {
                return Err(
                    "a fork is no disagreement; write `0 reversed A after 2 confirmations`".to_owned()
                );
            }
            return Ok(());
        };
        if claim.is_about_decisions() {
            let deciders = &vocabulary.deciders;
            if *needed > deciders.len() || members.iter().any(|member| !deciders.contains(member)) {
                return Err(format!(
                    "under {}, only {} can decide",
                    vocabulary.protocol,
                    list(deciders.clone())
                ));
            }
        }
        claim.check_not_vacuous(members, *needed, vocabulary)
    }

    /// Returns what has happened instead, or `None` if the condition holds.
    pub(super) fn failure_reason(&self, act: &Act, history: &DecisionHistory) -> Option<String> {
        match self {
            Self::Disagreement if history.has_disagreement() => None,
            Self::Disagreement => Some("the members agree".to_owned()),
            Self::Members { members, needed, claim } => {
                let failure = |&member: &usize| {
                    let instead = claim.failure_reason(member, act, history.member(member))?;
                    Some(format!("{} {instead}", act.cast[member]))
                };
                let failures: Vec<String> = members.iter().filter_map(failure).collect();
                if members.len() - failures.len() >= *needed {
                    return None;
                }
                Some(failures.into_iter().next().unwrap_or_else(|| "too few members can decide".to_owned()))
            }
        }
    }
}

impl MemberClaim {
    fn parse(words: &[&str], count: usize) -> Result<Self, String> {
        Ok(match words {
            ["decided", values @ ..] => Self::Decided(parse_decisions(values)),
            ["first", "decided", value @ ..] if matches!(value, [_] | [_, "with", _]) => {
                Self::FirstDecided(parse_decisions(value))
            }
            ["sent", "never", filter @ ..] | ["sent", filter @ .., "never"] => {
                Self::NeverSent { filter: MessageFilter::parse(filter, false, count)?, remark: Vec::new() }
            }
            ["sent", filter @ ..] => Self::HasSent(MessageFilter::parse(filter, false, count)?),
            ["never", rest @ ..] => {
                let sent = rest.iter().position(|word| *word == "sent").ok_or(USAGE)?;
                Self::NeverSent {
                    filter: MessageFilter::parse(&rest[sent + 1..], false, count)?,
                    remark: rest[..sent].iter().map(|word| (*word).to_owned()).collect(),
                }
            }
            ["wrote", record @ ..] => Self::Wrote(filter::pattern(record)?),
            ["reversed", payment, "after", number, "confirmation" | "confirmations"] => Self::Reversed {
                payment: script::parse_letter(&[payment])?.into(),
                confirmations: number
                    .parse()
                    .map_err(|_| format!("\"{number}\" is not a number of confirmations"))?,
            },
            _ => return Err(USAGE.to_owned()),
        })
    }

    fn is_about_decisions(&self) -> bool {
        matches!(self, Self::Decided(_) | Self::FirstDecided(_))
    }

    fn check_not_vacuous(
        &self,
        members: &[usize],
        needed: usize,
        vocabulary: &Vocabulary,
    ) -> Result<(), String> {
        match self {
            Self::Decided(decisions) | Self::FirstDecided(decisions) => {
                for (index, Decision { name, payment }) in decisions.iter().enumerate() {
                    vocabulary.check_decision(name, index)?;
                    payment.iter().try_for_each(|payment| vocabulary.check_payment(payment))?;
                }
                Ok(())
            }
            Self::HasSent(filter) => {
                vocabulary.check_message(&filter.pattern)?;
                check_senders(members, needed, filter)
            }
            Self::NeverSent { filter, remark } => {
                if let Some(word) = remark.iter().find(|word| !FILLER_WORDS.contains(&word.as_str())) {
                    return Err(format!(
                        "\"{word}\" cannot follow `never`; write one line for each condition"
                    ));
                }
                vocabulary.check_message(&filter.pattern)?;
                // The condition can fail only if this many members can send the message.
                check_senders(members, members.len() + 1 - needed.min(members.len()), filter)
            }
            Self::Wrote(record) => vocabulary.check_record(record),
            Self::Reversed { payment, .. } => vocabulary.check_payment(&payment.to_lowercase().to_string()),
        }
    }

    /// Returns what the member did instead, as a phrase that follows its name, or `None` if the claim is true.
    fn failure_reason(&self, member: usize, act: &Act, history: &MemberHistory) -> Option<String> {
        let events = |kind: Kind| {
            let all = act.steps.iter().flat_map(|step| &step.events);
            all.filter(move |event| event.kind == kind && event.member == member)
        };
        let find_sent = |filter: &MessageFilter| {
            events(Kind::Send)
                .find(|event| event.peer.is_some_and(|to| filter.matches(member, to, &event.text)))
        };
        match self {
            Self::FirstDecided(expected) if !expected.is_empty() => {
                unmet_decisions(expected, history.decisions.len().min(1), history)
            }
            Self::Decided(_) | Self::FirstDecided(_) if !history.forgotten.is_empty() => {
                Some(format!("had decided {} before its disk was wiped", list(&history.forgotten)))
            }
            Self::Decided(expected) | Self::FirstDecided(expected) => {
                unmet_decisions(expected, history.decisions.len(), history)
            }
            Self::HasSent(filter) if find_sent(filter).is_some() => None,
            Self::HasSent(_) => Some("sent no such message".to_owned()),
            Self::NeverSent { filter, .. } => find_sent(filter).map(|event| format!("sent {}", event.text)),
            Self::Wrote(record)
                if events(Kind::Write).any(|event| filter::contains_words(&event.text, record)) =>
            {
                None
            }
            Self::Wrote(_) => Some("wrote no such record".to_owned()),
            Self::Reversed { payment, confirmations } => {
                unmet_reversal(&payment.to_string(), *confirmations, history)
            }
        }
    }
}

/// Parses `nothing`, or a sequence such as `a b` or `1a with a 2a`.
fn parse_decisions(mut words: &[&str]) -> Vec<Decision> {
    match words {
        ["nothing"] => return Vec::new(),
        // Released versions run such a line, and never find it true.
        [] => return vec![Decision::named("")],
        _ => {}
    }
    let mut decisions = Vec::new();
    while let [name, rest @ ..] = words {
        let mut decision = Decision::named(name);
        words = rest;
        if let ["with", payment, rest @ ..] = words {
            decision.payment = Some((*payment).to_owned());
            words = rest;
        }
        decisions.push(decision);
    }
    decisions
}

/// Checks that at least `needed` of the members can send a message on a link that the filter selects.
fn check_senders(members: &[usize], needed: usize, filter: &MessageFilter) -> Result<(), String> {
    let mut senders = members.to_vec();
    senders.retain(|member| filter.from.contains(member));
    if senders.len() < needed {
        return Err("the condition already begins with the senders; remove `from`".to_owned());
    }
    senders.retain(|member| filter.to != [*member]);
    if senders.len() < needed {
        return Err("a member sends no messages to itself; name senders other than the receiver".to_owned());
    }
    Ok(())
}

/// Compares the member's first `count` decisions with the expected ones. A block matches by its name, and also by
/// its payment if the condition names one.
fn unmet_decisions(expected: &[Decision], count: usize, history: &MemberHistory) -> Option<String> {
    let matches = |(expected, actual): (&Decision, &Decision)| {
        let actual_payment = actual.payment.as_deref().map(str::to_lowercase);
        expected.name.eq_ignore_ascii_case(&actual.name)
            && (expected.payment.is_none() || expected.payment == actual_payment)
    };
    let decided = format!("has decided {}", list(&history.decisions));
    if count > history.honest_count {
        // A Byzantine member can claim anything, so its decisions reach no goal. They are not "nothing" either.
        return Some(format!("{decided}, but not as an honest member throughout"));
    }
    if expected.len() == count && expected.iter().zip(&history.decisions).all(matches) {
        return None;
    }
    Some(decided)
}

fn unmet_reversal(payment: &str, confirmations: usize, history: &MemberHistory) -> Option<String> {
    if history.has_on_chain(payment) {
        return Some(format!("still has {payment} on its chain"));
    }
    let highest = history.confirmations.get(payment).copied().unwrap_or(0);
    if highest < confirmations.max(1) {
        return Some(format!("saw only {highest} confirmations of {payment}"));
    }
    None
}
