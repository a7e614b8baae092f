//! Parses and checks the conditions of `expect` lines and of a puzzle's goals.
//!
//! A condition reads only what the members really did: their decisions, their journals and their messages.

use super::filter::{self, MessageFilter};
use super::script;
use super::story::{Act, Kind};
use crate::words::list;

const USAGE: &str =
    "write a condition such as `0 1 decided A`, `any sent ACCEPT A`, `0 never sent COMMIT` or `disagreement`";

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

/// A statement about one member.
#[derive(Debug, Clone)]
pub(super) enum MemberClaim {
    /// The member's decisions are exactly these.
    Decided(String),
    FirstDecided(String),
    HasSent(MessageFilter),
    NeverSent(MessageFilter),
    /// The member has written a journal record with these words.
    Wrote(String),
    /// The payment had this many confirmations on the miner's chain, and is no longer on that chain.
    Reversed {
        payment: char,
        confirmations: usize,
    },
}

impl Condition {
    /// Parses the lower-case words of a condition about `count` members.
    pub(super) fn parse(words: &[&str], count: usize) -> Result<Self, String> {
        if words == ["disagreement"] {
            return Ok(Self::Disagreement);
        }
        let begins_claim =
            |word: &&str| ["decided", "first", "sent", "never", "wrote", "reversed"].contains(word);
        let (subject, claim) = words.split_at(words.iter().position(begins_claim).ok_or(USAGE)?);
        let members = match subject {
            ["any"] | ["any", _] => (0..count).collect(),
            _ => script::members(subject, count)?,
        };
        let needed = match subject {
            ["any"] => 1,
            ["any", number] => {
                let needed = number.parse().ok().filter(|needed| (1..=count).contains(needed));
                needed.ok_or_else(|| format!("`any` takes a number of members from 1 to {count}"))?
            }
            _ => members.len(),
        };
        Ok(Self::Members { members, needed, claim: MemberClaim::parse(claim, count)? })
    }

    /// Returns what has happened instead, or `None` if the condition holds.
    pub(super) fn unmet(&self, act: &Act) -> Option<String> {
        match self {
            Self::Disagreement if has_disagreement(act) => None,
            Self::Disagreement => Some("the members agree".to_owned()),
            Self::Members { members, needed, claim } => {
                let failure =
                    |member: &usize| Some(format!("{} {}", act.cast[*member], claim.unmet(*member, act)?));
                let failures: Vec<String> = members.iter().filter_map(failure).collect();
                if members.len() - failures.len() >= *needed { None } else { failures.into_iter().next() }
            }
        }
    }
}

impl MemberClaim {
    fn parse(words: &[&str], count: usize) -> Result<Self, String> {
        Ok(match words {
            ["decided", values @ ..] => Self::Decided(values.join(" ")),
            ["first", "decided", value] => Self::FirstDecided((*value).to_owned()),
            ["sent", "never", filter @ ..] | ["sent", filter @ .., "never"] => {
                Self::NeverSent(MessageFilter::parse(filter, false, count)?)
            }
            ["sent", filter @ ..] => Self::HasSent(MessageFilter::parse(filter, false, count)?),
            ["never", rest @ ..] => {
                let sent = rest.iter().position(|word| *word == "sent").ok_or(USAGE)?;
                Self::NeverSent(MessageFilter::parse(&rest[sent + 1..], false, count)?)
            }
            ["wrote", record @ ..] => Self::Wrote(filter::pattern(record)?),
            ["reversed", payment, "after", number, "confirmation" | "confirmations"] => Self::Reversed {
                payment: script::letter(&[payment])?.into(),
                confirmations: number
                    .parse()
                    .map_err(|_| format!("\"{number}\" is not a number of confirmations"))?,
            },
            _ => return Err(USAGE.to_owned()),
        })
    }

    /// Returns what the member did instead, as a phrase that follows its name, or `None` if the claim is true.
    fn unmet(&self, member: usize, act: &Act) -> Option<String> {
        let mut history =
            act.steps.iter().map(|step| step.states[member].decided.as_deref().unwrap_or_default());
        let decided = history.next_back().unwrap_or_default();
        let events = |kind: Kind| {
            let all = act.steps.iter().flat_map(|step| &step.events);
            all.filter(move |event| event.kind == kind && event.member == member)
        };
        let find_sent = |filter: &MessageFilter| {
            events(Kind::Send)
                .find(|event| event.peer.is_some_and(|to| filter.matches(member, to, &event.text)))
        };
        match self {
            Self::Decided(values) if filter::have_same_words(&list(decided), values) => None,
            Self::FirstDecided(value) if filter::have_same_words(&list(decided.first()), value) => None,
            Self::Decided(_) | Self::FirstDecided(_) => Some(format!("has decided {}", list(decided))),
            Self::HasSent(filter) if find_sent(filter).is_some() => None,
            Self::HasSent(_) => Some("sent no such message".to_owned()),
            Self::NeverSent(filter) => find_sent(filter).map(|event| format!("sent {}", event.text)),
            Self::Wrote(record)
                if events(Kind::Write).any(|event| filter::contains_words(&event.text, record)) =>
            {
                None
            }
            Self::Wrote(_) => Some("wrote no such record".to_owned()),
            Self::Reversed { payment, confirmations } => {
                // A block's label ends with the letter of its payment, as in "1a with A".
                let suffix = format!(" {payment}");
                let depth =
                    |chain: &[String]| chain.iter().skip_while(|block| !block.ends_with(&suffix)).count();
                let deepest = history.map(depth).max().unwrap_or(0);
                if depth(decided) > 0 {
                    Some(format!("still has {payment} on its chain"))
                } else if deepest < (*confirmations).max(1) {
                    Some(format!("saw only {deepest} confirmations of {payment}"))
                } else {
                    None
                }
            }
        }
    }
}

/// True if honest members have ever decided different values for one slot. Earlier steps count, because a
/// member that loses its disk forgets a decision on which clients may have acted.
pub(super) fn has_disagreement(act: &Act) -> bool {
    if act.protocol == "pow" {
        // A miner's chain is never final, so a fork breaks no promise.
        return false;
    }
    let mut longest: &[String] = &[];
    for decided in act.steps.iter().flat_map(|step| &step.states).filter_map(|state| state.decided.as_ref()) {
        if decided.starts_with(longest) {
            longest = decided;
        } else if !longest.starts_with(decided) {
            return true;
        }
    }
    false
}
