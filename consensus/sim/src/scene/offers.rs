//! Presents the possible moves: all of them for the playground's buttons, or a short list for an error
//! message.

use serde::Serialize;

use super::filter::{MessageFilter, message_type};
use super::moves::{Lie, Move};
use crate::words::list;

/// A move that can be played next.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct OfferedMove {
    /// The line that plays the move when it is appended to the script.
    pub line: String,
    /// The line's first word.
    pub verb: &'static str,
    /// The member that receives the move's message, or that the move acts on. `None` for a move of the whole
    /// network.
    pub member: Option<usize>,
    /// The sender of the move's message, if the move has one.
    pub sender: Option<usize>,
    /// The move's message, or a short description of the move.
    pub label: String,
}

impl OfferedMove {
    /// Describes a move that concerns a single message, member or link.
    pub(super) fn new(action: &Move) -> Self {
        let offer = |members: &[usize], label: &str| Self {
            line: action.to_string(),
            verb: action.verb(),
            member: members.first().copied(),
            sender: None,
            label: label.to_owned(),
        };
        match action {
            Move::Delay(filter) if filter.pattern.is_empty() => {
                offer(&filter.to, &format!("Make the message from {} late", list(&filter.from)))
            }
            Move::Deliver(filter)
            | Move::Drop(filter)
            | Move::Delay(filter)
            | Move::Duplicate(filter)
            | Move::Tamper(filter)
            | Move::Send(filter) => {
                Self { sender: filter.from.first().copied(), ..offer(&filter.to, &filter.pattern) }
            }
            Move::Lie { liars, lie: lie @ (Lie::Order(_) | Lie::Value(_)), to } => {
                Self { sender: liars.first().copied(), ..offer(to, &lie.to_string()) }
            }
            Move::Lie { liars, lie, to } => offer(liars, &format!("Lie to {}: {lie}", list(to))),
            Move::Run => offer(&[], "Deliver everything"),
            Move::Round => offer(&[], "Play the round"),
            Move::Heal(None) => offer(&[], "Heal all links"),
            Move::Heal(Some(links)) => offer(&links.side, &format!("Heal link to {}", list(&links.others))),
            Move::Cut(links) => offer(&links.side, &format!("Cut link to {}", list(&links.others))),
            Move::Timeout(members) => offer(members, "Fire timeout"),
            Move::Repeat(members) => offer(members, "Resend or time out"),
            Move::Crash(members) => offer(members, "Crash"),
            Move::Restart(members) => offer(members, "Restart"),
            Move::Wipe(members) => offer(members, "Wipe disk"),
            Move::Traitor(members) => offer(members, "Make traitor"),
            Move::Submit { letter, to, account: None } => {
                offer(to, &format!("Submit {}", char::from(*letter)))
            }
            Move::Submit { letter, to, account: Some(account) } => {
                offer(to, &format!("Submit {} for account {account}", char::from(*letter)))
            }
            Move::Mine { miners, parent: None } => offer(miners, "Mine on its tip"),
            Move::Mine { miners, parent: Some(parent) } => offer(miners, &format!("Mine on {parent}")),
            Move::Step(member) => offer(&[*member], "Run next operation"),
            Move::Leader(member) => offer(&[*member], "Make leader"),
        }
    }
}

/// Returns the submissions to one member: each value that was submitted before, and the next new value, with
/// an account of its own or with a shared one. Values that the member `has` already are left out.
pub(super) fn submissions(used_letters: &[u8], member: usize, has: &dyn Fn(u8) -> bool) -> Vec<Move> {
    let submit = |letter, account| Move::Submit { letter, to: vec![member], account };
    let mut moves: Vec<Move> =
        used_letters.iter().filter(|letter| !has(**letter)).map(|letter| submit(*letter, None)).collect();
    if let Some(letter) = (b'A'..=b'Z').find(|letter| !used_letters.contains(letter) && !has(*letter)) {
        moves.push(submit(letter, None));
        moves.push(submit(letter, Some("x".to_owned())));
    }
    moves
}

/// Shortens the possible moves to a list for the author of a rejected line. Similar moves share a line. Of the
/// numerous kinds, only the kind of the rejected line is listed in full, and each other kind has one example.
///
/// `may_merge` is false for a verb that a puzzle limits, because the shared line could exceed the budget.
pub(super) fn suggestions(
    moves: Vec<Move>,
    rejected_verb: &str,
    may_merge: &dyn Fn(&str) -> bool,
) -> Vec<String> {
    let mut listed: Vec<Move> = Vec::new();
    for mut action in moves {
        if let Move::Deliver(MessageFilter { pattern, .. }) = &mut action {
            *pattern = message_type(pattern).to_owned();
        }
        if may_merge(action.verb()) && listed.iter_mut().any(|known| merge(known, &action)) {
            continue;
        }
        if action.verb() == rejected_verb || !listed.iter().any(|known| is_example_of(known, &action)) {
            listed.push(action);
        }
    }
    listed.iter().map(Move::to_string).collect()
}

/// True if `known` is similar enough to stand for `other` in a short list.
fn is_example_of(known: &Move, other: &Move) -> bool {
    match (known, other) {
        (_, Move::Deliver(_) | Move::Step(_) | Move::Crash(_) | Move::Mine { parent: None, .. }) => false,
        (Move::Lie { lie: known, .. }, Move::Lie { lie: other, .. }) => known == other,
        _ => known.verb() == other.verb(),
    }
}

/// Adds the members of `other` to `known` if the two moves differ in nothing else. Returns whether it did.
fn merge(known: &mut Move, other: &Move) -> bool {
    let (members, added) = match (known, other) {
        (Move::Deliver(known), Move::Deliver(other))
            if known.pattern == other.pattern && known.from == other.from =>
        {
            (&mut known.to, &other.to)
        }
        (Move::Timeout(known), Move::Timeout(other))
        | (Move::Repeat(known), Move::Repeat(other))
        | (Move::Restart(known), Move::Restart(other)) => (known, other),
        _ => return false,
    };
    members.extend(added);
    members.sort_unstable();
    members.dedup();
    true
}
