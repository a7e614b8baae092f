//! Defines the moves of a scene: everything that a script or a student can do to the members.
//!
//! Scripts are parsed into [`Move`]s, and the possible moves are printed from them, so an offered line always
//! parses. Some lines may contain remarks, as in `round 2` or `heal the network`. Released versions accept those
//! lines, so they must stay valid.

use std::fmt;

use super::filter::MessageFilter;
use super::script::{self, Line};
use crate::generals::Order;
use crate::words::list;

/// One action of the network, a client, a fault or a Byzantine member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Move {
    Deliver(MessageFilter),
    Drop(MessageFilter),
    Delay(MessageFilter),
    Duplicate(MessageFilter),
    /// Removes the payments from a mined block that is on its way.
    Tamper(MessageFilter),
    /// Delivers messages until only delayed ones remain.
    Run,
    Timeout(Vec<usize>),
    /// Lets members retransmit their unanswered messages.
    Repeat(Vec<usize>),
    Crash(Vec<usize>),
    Restart(Vec<usize>),
    /// Restarts members with their old keys and empty disks.
    Wipe(Vec<usize>),
    Cut(Links),
    /// Restores the given links, or all links.
    Heal(Option<Links>),
    Submit {
        letter: u8,
        to: Vec<usize>,
        account: Option<String>,
    },
    /// Finds a block on the named parent, or on each miner's tip.
    Mine {
        miners: Vec<usize>,
        parent: Option<String>,
    },
    /// Hands members over to the script, which then chooses their messages.
    Traitor(Vec<usize>),
    /// Creates a traitor's message, and delivers it.
    Send(MessageFilter),
    Lie {
        liars: Vec<usize>,
        lie: Lie,
        to: Vec<usize>,
    },
    /// Runs one operation of a process on the shared memory.
    Step(usize),
    /// Runs one round of a lock-step protocol.
    Round,
    /// Chooses the leader of the synchronous protocol's next iteration.
    Leader(usize),
}

/// What a `lie` line makes a Byzantine member do.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Lie {
    Equivocate,
    Silence,
    Forge,
    /// A general sends this order, or nothing, in the next round.
    Order(Option<Order>),
    /// A member of the synchronous protocol supports the value with this letter in the next round.
    Value(u8),
}

/// All links between two groups of members.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Links {
    pub(super) side: Vec<usize>,
    pub(super) others: Vec<usize>,
}

impl Move {
    /// Parses a line of a scene with `count` members.
    pub(super) fn parse(line: &Line, count: usize) -> Result<Self, String> {
        let words = line.arguments();
        let filter = || MessageFilter::parse(&words, line.quotes_message(), count);
        let members = || script::parse_members(&words, count);
        Ok(match line.verb.as_str() {
            "deliver" => Self::Deliver(filter()?),
            "drop" => Self::Drop(filter()?),
            "delay" => Self::Delay(filter()?),
            "duplicate" => Self::Duplicate(filter()?),
            "tamper" => Self::Tamper(filter()?),
            "run" if words.is_empty() => Self::Run,
            "run" => return Err("`run` stands alone: it delivers all that is not delayed".to_owned()),
            "timeout" => Self::Timeout(members()?),
            "repeat" => Self::Repeat(members()?),
            "crash" => Self::Crash(members()?),
            "restart" => Self::Restart(members()?),
            "wipe" => Self::Wipe(members()?),
            "cut" => Self::Cut(Links::parse(line, count)?),
            "heal" => parse_heal(line, count)?,
            "submit" => parse_submit(&words, count)?,
            "mine" => parse_mine(&words, count)?,
            "traitor" => Self::Traitor(members()?),
            "send" => Self::Send(filter()?),
            "lie" => parse_lie(&words, count)?,
            "step" => Self::Step(script::parse_member(&words, count)?),
            "round" => Self::Round,
            "leader" => {
                let (leader, _remarks) = script::split_at_keywords(&words, ["from", "to"]);
                Self::Leader(script::parse_member(&leader, count)?)
            }
            verb => return Err(format!("\"{verb}\" is no step of this protocol")),
        })
    }

    /// Returns the first word of the move's line.
    pub(super) fn verb(&self) -> &'static str {
        match self {
            Self::Deliver(_) => "deliver",
            Self::Drop(_) => "drop",
            Self::Delay(_) => "delay",
            Self::Duplicate(_) => "duplicate",
            Self::Tamper(_) => "tamper",
            Self::Run => "run",
            Self::Timeout(_) => "timeout",
            Self::Repeat(_) => "repeat",
            Self::Crash(_) => "crash",
            Self::Restart(_) => "restart",
            Self::Wipe(_) => "wipe",
            Self::Cut(_) => "cut",
            Self::Heal(_) => "heal",
            Self::Submit { .. } => "submit",
            Self::Mine { .. } => "mine",
            Self::Traitor(_) => "traitor",
            Self::Send(_) => "send",
            Self::Lie { .. } => "lie",
            Self::Step(_) => "step",
            Self::Round => "round",
            Self::Leader(_) => "leader",
        }
    }

    /// Returns the error for a protocol that has no such move.
    pub(super) fn unsupported_error(&self) -> String {
        format!("\"{}\" is no step of this protocol", self.verb())
    }
}

fn parse_submit(words: &[&str], count: usize) -> Result<Move, String> {
    let (name, [to, account]) = script::split_at_keywords(words, ["to", "touching"]);
    Ok(Move::Submit {
        letter: script::parse_letter(&name)?,
        to: script::parse_members(&to.unwrap_or_default(), count)?,
        account: account.map(|account| account.join(" ")),
    })
}

/// Parses a `heal` line. Only a line that names no member restores all links.
fn parse_heal(line: &Line, count: usize) -> Result<Move, String> {
    let words = line.arguments();
    if words.contains(&"from")
        && let Ok(links) = Links::parse(line, count)
    {
        return Ok(Move::Heal(Some(links)));
    }
    let numbers: Vec<&str> = words
        .iter()
        .flat_map(|word| word.split(|letter: char| !letter.is_ascii_digit()))
        .filter(|number| !number.is_empty())
        .collect();
    if numbers.is_empty() {
        return Ok(Move::Heal(None));
    }
    let side = script::parse_members(&numbers, count)?;
    // `heal 0-1` and `heal 0 to 1` name the link between the members. A plain list names all of their links.
    let names_link_ends = side.len() > 1 && numbers != words;
    let others = if names_link_ends { side.clone() } else { (0..count).collect() };
    Ok(Move::Heal(Some(Links { side, others })))
}

fn parse_mine(words: &[&str], count: usize) -> Result<Move, String> {
    let (miners, [parent]) = script::split_at_keywords(words, ["on"]);
    let parent = match parent.as_deref() {
        None => None,
        Some([name]) => Some((*name).to_owned()),
        Some(_) => return Err("a block has one parent: write `mine 0 on genesis`".to_owned()),
    };
    Ok(Move::Mine { miners: script::parse_members(&miners, count)?, parent })
}

fn parse_lie(words: &[&str], count: usize) -> Result<Move, String> {
    let (mut liars, [remark, to]) = script::split_at_keywords(words, ["from", "to"]);
    let lie = match liars.pop().unwrap_or_default() {
        "equivocate" => Lie::Equivocate,
        "silence" => Lie::Silence,
        "forge" => Lie::Forge,
        "attack" => Lie::Order(Some(Order::Attack)),
        "retreat" => Lie::Order(Some(Order::Retreat)),
        "nothing" => Lie::Order(None),
        word => Lie::Value(
            script::parse_letter(&[word])
                .map_err(|_| "write `lie MEMBER LIE to MEMBER`, with a lie that this protocol has")?,
        ),
    };
    if remark.is_some() && !matches!(lie, Lie::Value(_)) {
        return Err("write `lie MEMBER LIE to MEMBER`, without `from`".to_owned());
    }
    let to = script::parse_members(&to.unwrap_or(vec!["all"]), count)?;
    Ok(Move::Lie { liars: script::parse_members(&liars, count)?, lie, to })
}

impl Links {
    fn parse(line: &Line, count: usize) -> Result<Self, String> {
        let (side, [others]) = script::split_at_keywords(&line.arguments(), ["from"]);
        let side = script::parse_members(&side, count)?;
        let mut others = script::parse_members(&others.unwrap_or(vec!["all"]), count)?;
        others.retain(|other| !side.contains(other));
        if others.is_empty() {
            return Err(format!("a link has two sides: `{} 0 from 1`", line.verb));
        }
        Ok(Self { side, others })
    }

    /// True if the link between two members is one of these links.
    pub(super) fn contains_link(&self, one: usize, other: usize) -> bool {
        let crosses = |from, to| self.side.contains(&from) && self.others.contains(&to);
        crosses(one, other) || crosses(other, one)
    }
}

/// Prints the move as a line of a script.
impl fmt::Display for Move {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(self.verb())?;
        match self {
            Self::Run | Self::Round | Self::Heal(None) => Ok(()),
            Self::Deliver(filter)
            | Self::Drop(filter)
            | Self::Delay(filter)
            | Self::Duplicate(filter)
            | Self::Tamper(filter)
            | Self::Send(filter) => write!(formatter, " {filter}"),
            Self::Timeout(members)
            | Self::Repeat(members)
            | Self::Crash(members)
            | Self::Restart(members)
            | Self::Wipe(members)
            | Self::Traitor(members)
            | Self::Mine { miners: members, parent: None } => {
                write!(formatter, " {}", list(members))
            }
            Self::Cut(links) | Self::Heal(Some(links)) => {
                write!(formatter, " {} from {}", list(&links.side), list(&links.others))
            }
            Self::Submit { letter, to, account } => {
                write!(formatter, " {} to {}", char::from(*letter), list(to))?;
                account.iter().try_for_each(|account| write!(formatter, " touching {account}"))
            }
            Self::Mine { miners, parent: Some(parent) } => write!(formatter, " {} on {parent}", list(miners)),
            Self::Lie { liars, lie, to } => write!(formatter, " {} {lie} to {}", list(liars), list(to)),
            Self::Step(member) | Self::Leader(member) => write!(formatter, " {member}"),
        }
    }
}

impl fmt::Display for Lie {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Equivocate => formatter.write_str("equivocate"),
            Self::Silence => formatter.write_str("silence"),
            Self::Forge => formatter.write_str("forge"),
            Self::Order(Some(order)) => order.fmt(formatter),
            Self::Order(None) => formatter.write_str("nothing"),
            Self::Value(letter) => char::from(*letter).fmt(formatter),
        }
    }
}
