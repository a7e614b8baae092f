//! Turns the events of a step into sentences. Members that do the same share a paragraph.

use std::collections::BTreeSet;

use super::story::{Act, Event, Kind, LEADER_LACKS, MISSING_VALUE, Paragraph, State};
use crate::words::list;

/// One phrase of the text output, which merges a validator's events that differ only in the peer, as in
/// "sends PREPARE to 1 and 2".
struct Clause<'a> {
    event: &'a Event,
    peers: Vec<usize>,
}

/// Validators that perform the same actions in one step of a scenario. The text output describes them
/// together, in one paragraph.
struct Group<'a> {
    members: Vec<usize>,
    clauses: Vec<Clause<'a>>,
}

/// Narrates the events of a step as paragraphs. If `in_order` is true, the events keep their order. Otherwise
/// they are grouped by member.
pub(super) fn narrate(cast: &[String], events: &[Event], in_order: bool) -> Vec<Paragraph> {
    // A message that is sent and received in the same step is mentioned only once.
    let sent: BTreeSet<_> = events.iter().filter(|it| it.kind == Kind::Send).map(|it| it.message).collect();
    let is_narrated =
        |event: &&Event| in_order || event.kind != Kind::Receive || !sent.contains(&event.message);
    let (undelivered, actions): (Vec<&Event>, Vec<&Event>) =
        events.iter().filter(is_narrated).partition(|event| matches!(event.kind, Kind::Lose | Kind::Delay));
    let mut reasons: Vec<&Event> = events.iter().filter(|event| event.why.is_some()).collect();
    let actions = merge_similar_groups(group_by_member(&actions, in_order), in_order);
    let mut paragraphs: Vec<Paragraph> =
        actions.iter().map(|group| group.paragraph(cast, &mut reasons)).collect();
    for group in merge_similar_groups(group_by_member(&undelivered, false), false) {
        let mut senders = group.members.clone();
        senders.sort_unstable();
        for clause in &group.clauses {
            let outcome = if clause.event.kind == Kind::Lose { "lost" } else { "delayed" };
            let from = list_members(cast, &senders);
            let to = group.peers(clause, cast);
            let head = format!("{} from {from} to {to} is {outcome}", clause.event.text);
            paragraphs.push(Paragraph { head, lines: Vec::new() });
        }
    }
    paragraphs
}

fn merge_similar_groups(singles: Vec<Group<'_>>, in_order: bool) -> Vec<Group<'_>> {
    let mut groups: Vec<Group<'_>> = Vec::new();
    for group in singles {
        let first = if in_order { groups.len().saturating_sub(1) } else { 0 };
        match groups[first..].iter_mut().find(|known| known.can_share_paragraph_with(&group)) {
            Some(known) => known.members.extend(group.members),
            None => groups.push(group),
        }
    }
    groups
}

fn group_by_member<'a>(events: &[&'a Event], in_order: bool) -> Vec<Group<'a>> {
    let mut groups: Vec<Group<'a>> = Vec::new();
    for event in events {
        let first = if in_order { groups.len().saturating_sub(1) } else { 0 };
        // In lock-step rounds all members send first, and then object or decide.
        let is_over = |group: &Group<'_>| {
            matches!(event.kind, Kind::Decide | Kind::Object) && group.clauses[0].event.kind == Kind::Send
        };
        let known =
            groups[first..].iter().position(|group| group.members == [event.member] && !is_over(group));
        let at = known.map_or(groups.len(), |at| first + at);
        if known.is_none() {
            groups.push(Group { members: vec![event.member], clauses: Vec::new() });
        }
        let clauses = &mut groups[at].clauses;
        match clauses.iter_mut().find(|it| it.event.kind == event.kind && it.event.text == event.text) {
            Some(clause) if event.peer.is_some() => clause.peers.extend(event.peer),
            _ => clauses.push(Clause { event, peers: event.peer.into_iter().collect() }),
        }
    }
    for clause in groups.iter_mut().flat_map(|group| &mut group.clauses) {
        clause.peers.sort_unstable();
        clause.peers.dedup();
    }
    if !in_order {
        groups.iter_mut().for_each(Group::put_causes_first);
    }
    groups
}

impl Group<'_> {
    /// Reorders the phrases of this paragraph so that received messages are mentioned before the actions that
    /// they caused.
    fn put_causes_first(&mut self) {
        if self.clauses[0].event.kind == Kind::Receive {
            self.clauses.sort_by_key(|clause| clause.event.kind != Kind::Receive);
        }
    }

    /// True if the validator in `other` can be described in the same paragraph as this group. It must perform
    /// the same actions towards the same peers, except that no validator counts as its own peer.
    fn can_share_paragraph_with(&self, other: &Self) -> bool {
        let is_same = |(ours, theirs): (&Clause<'_>, &Clause<'_>)| {
            let with = |peers: &[usize], member: usize| {
                let mut all = [peers, &[member]].concat();
                all.sort_unstable();
                all
            };
            let are_mutual = with(&ours.peers, self.members[0]) == with(&theirs.peers, other.members[0]);
            (ours.event.kind, &ours.event.text) == (theirs.event.kind, &theirs.event.text)
                && (ours.peers == theirs.peers || are_mutual)
        };
        !self.members.contains(&other.members[0])
            && self.clauses.len() == other.clauses.len()
            && self.clauses.iter().zip(&other.clauses).all(is_same)
    }

    /// Describes the actions of this group of validators in one paragraph. A "because" explanation is
    /// included only if it belongs to one of these validators, since another validator may do the same thing
    /// for a different reason.
    fn paragraph(&self, cast: &[String], reasons: &mut Vec<&Event>) -> Paragraph {
        let mut lines = Vec::new();
        for clause in &self.clauses {
            let text = &clause.event.text;
            lines.push(match clause.event.kind {
                Kind::Receive => format!("gets {text} from {}", self.peers(clause, cast)),
                Kind::Send => format!("sends {text} to {}", self.peers(clause, cast)),
                Kind::Operate => format!("runs {text}"),
                Kind::Write => format!("writes to disk: {text}"),
                _ => text.clone(),
            });
            let fitting = reasons.extract_if(.., |it| {
                self.members.contains(&it.member) && it.kind == clause.event.kind && it.text == *text
            });
            lines.extend(fitting.filter_map(|it| it.why.as_ref()).map(|why| format!("because {why}")));
        }
        let mut members = self.members.clone();
        members.sort_unstable();
        let subject = match members[..] {
            [one] => capitalise(&cast[one]),
            _ => format!("Each of {}", list_members(cast, &members)),
        };
        Paragraph { head: format!("{subject} {}", lines.remove(0)), lines }
    }

    fn peers(&self, clause: &Clause<'_>, cast: &[String]) -> String {
        let is_mutual = self.members.iter().any(|member| clause.peers.contains(member));
        if clause.peers.len() + 1 == cast.len() && clause.peers.len() > 1 {
            "all others".to_owned()
        } else if is_mutual {
            let mut all = [&clause.peers[..], &self.members[..1]].concat();
            all.sort_unstable();
            match all.len() {
                2 => "the other".to_owned(),
                _ if all.iter().all(|member| self.members.contains(member)) => "the others".to_owned(),
                _ => format!("the others among {}", list_members(cast, &all)),
            }
        } else {
            list_members(cast, &clause.peers)
        }
    }
}

/// Lists members by number only, so that `member 1` becomes `1`.
fn list_members(cast: &[String], members: &[usize]) -> String {
    list(members.iter().map(|member| cast[*member].rsplit(' ').next().unwrap_or_default()))
}

fn capitalise(text: &str) -> String {
    let mut letters = text.chars();
    letters.next().map_or_default(|first| first.to_uppercase().chain(letters).collect())
}

/// Summarises what the honest members finally decided.
pub(super) fn summarise_decisions(act: &Act) -> String {
    let states = act.steps.last().map_or(&[][..], |step| &step.states);
    let mut groups: Vec<(&Vec<String>, Vec<usize>)> = Vec::new();
    for (member, state) in states.iter().enumerate().filter(|(_, state)| state.role != "lies") {
        let Some(decided) = &state.decided else { continue };
        match groups.iter_mut().find(|(known, _)| *known == decided) {
            Some((_, members)) => members.push(member),
            None => groups.push((decided, vec![member])),
        }
    }
    let clauses = groups.iter().map(|(decided, members)| {
        let decided = if decided.is_empty() { "nothing".to_owned() } else { decided.join(", ") };
        let verb = match (act.protocol == "pow", members.len()) {
            (false, _) => "decided",
            (true, 1) => "has the chain",
            (true, _) => "have the chain",
        };
        format!("{} {verb} {decided}", list_members(&act.cast, members))
    });
    let conflict = |left: &Vec<String>, right: &Vec<String>| left.iter().zip(right).any(|(a, b)| a != b);
    let is_split = groups.iter().any(|(left, _)| groups.iter().any(|(right, _)| conflict(left, right)));
    format!("{}.{}", clauses.collect::<Vec<_>>().join("; "), if is_split { " They disagree." } else { "" })
}

/// Names the members that, after the last step, wait for something that no delivery can give them.
pub(super) fn waiting_advice(act: &Act, may_submit: bool) -> Vec<String> {
    let mut states = act.steps.last().map_or_default(|step| step.states.clone());
    if may_submit {
        suggest_submissions(&mut states);
    }

    let mut advice = Vec::new();
    for (member, state) in states.iter().enumerate() {
        if state.facts.iter().any(|(_, value)| value == MISSING_VALUE) {
            advice.push(format!(
                "{} knows a value only by its hash, and needs another timeout to fetch it: add `timeout {member}`.",
                capitalise(&act.cast[member])
            ));
        }
        if let Some((_, cause)) = state.facts.iter().find(|(_, value)| value.contains(LEADER_LACKS)) {
            advice.push(format!("{} waits for {cause}.", capitalise(&act.cast[member])));
        }
    }
    advice
}

/// Adds the remedy to the state of each member whose leader lacks its value. The states do not name the remedy
/// by themselves, because a puzzle may forbid `submit`.
pub(super) fn suggest_submissions(states: &mut [State]) {
    for (_, value) in states.iter_mut().flat_map(|state| &mut state.facts) {
        if value.contains(LEADER_LACKS) {
            value.push_str(" until a client submits it there");
        }
    }
}
