//! Finds out what is wrong with a node or its committee, or soon may be, and which command helps.
//!
//! `/ready`, `synod_status` and `synod doctor` agree because all of them use this file. It turns figures into
//! sentences, and asks no other part of the node. [`of_network`] compares the answers of several nodes.

mod isolation;
mod network;

use std::collections::BTreeMap;

pub use self::isolation::{ISOLATED, PeerFacts, of_isolation};
pub use self::network::{Answer, Witness, of_fork, of_network, of_wall_clock};
use crate::shell::shell_word;
use crate::types::{CommitteeView, Concern, MemberView, NoVote, Remedy};

/// A payment that could be in a block may wait this long before it is reported.
const PATIENCE_SECONDS: u64 = 10;
/// A clock may be this far behind the blocks of other nodes before it is reported.
const CLOCK_BEHIND_SECONDS: i64 = 30;
/// A block may travel for long, so a clock counts as ahead only from here on.
const CLOCK_AHEAD_SECONDS: i64 = 600;

/// The facts that a committee's node knows.
#[derive(Debug, Clone, Copy)]
pub struct CommitteeFacts<'a> {
    /// The members, and which of them take part.
    pub view: &'a CommitteeView,
    /// How long a payment has waited that a block could take.
    pub oldest_wait_seconds: Option<u64>,
    /// How old the newest block is.
    pub head_age_seconds: u64,
    /// How many attempts in a row to get a leader have failed.
    pub failed_leaders: u64,
    /// The event that ordering waits for.
    pub waits_for: &'a str,
}

/// The problems of a committee, the worst first.
pub fn of_committee(facts: &CommitteeFacts<'_>) -> Vec<Concern> {
    let members = Members::of(facts.view);
    let mut concerns = Vec::new();
    let stops = members.no_quorum_ever().or_else(|| members.no_quorum_now());
    if stops.is_none() {
        concerns.extend(undecided(facts).or_else(|| no_leader(facts)));
        concerns.extend(members.missing());
    }
    // If no quorum can ever form again, no member can rejoin.
    if stops.as_ref().is_none_or(|stop| stop.code != "quorum_lost") {
        concerns.extend(members.without_vote());
    }
    stops.into_iter().chain(concerns).collect()
}

/// The indexes of the members that are there and have a vote; `None` where this node cannot know.
pub fn voters(view: &CommitteeView) -> Option<Vec<u8>> {
    let members = Members::of(view);
    let is_missing = |index: &u8| members.silent.iter().chain(&members.lost).any(|one| one.index == *index);
    let indexes = view.members.iter().map(|member| member.index);
    members.is_sure().then(|| indexes.filter(|index| !is_missing(index)).collect())
}

/// How many attempts in a row to get a leader have failed, from the facts in a member's status. They do not count
/// while it has a leader, or while the others keep theirs.
pub fn failed_leaders(facts: &BTreeMap<String, String>) -> u64 {
    let is = |name: &str, value: &str| facts.get(name).is_some_and(|fact| fact == value);
    let is_over = ["alone", "view_active", "ballot_active"].iter().any(|name| is(name, "true"))
        || is("phase", "leading")
        || is("phase", "broadcast")
        || (is("phase", "following") && !is("leader", "none"));
    // Each ordering has its own name for them.
    let failed = ["failed_views", "failed_ballots", "failed_attempts"].iter();
    if is_over { 0 } else { failed.filter_map(|name| facts.get(*name)?.parse::<u64>().ok()).sum() }
}

/// Whether the member called `name` has left a view that the others keep.
pub fn of_view(name: &str, facts: &BTreeMap<String, String>) -> Option<Concern> {
    facts.get("alone").filter(|alone| *alone == "true")?;
    let sentence = format!(
        "{name} is alone in a later view than the others: it follows the chain, and votes again when they change their leader"
    );
    let hint = "restart the primary, which `synod chain status` names; until then, one failure more means a short pause";
    Some(Concern::new("alone_in_view", false, sentence, hint))
}

/// Whether the clock of a node under proof of work is wrong. `ahead_seconds` is how far it is ahead of the
/// blocks that peers send; it is negative when the clock is behind. The node accepts blocks up to
/// `future_limit_seconds` ahead of its clock.
pub fn of_clock(ahead_seconds: i64, future_limit_seconds: u32) -> Option<Concern> {
    if ahead_seconds < -CLOCK_BEHIND_SECONDS.max(i64::from(future_limit_seconds)) {
        let off = duration(ahead_seconds.unsigned_abs());
        let sentence = format!(
            "this node's clock is {off} behind those of other nodes, so it cannot take their blocks until \
             its clock reaches their time"
        );
        return Some(Concern::new("clock", true, sentence, SET_CLOCK));
    }
    (ahead_seconds >= CLOCK_AHEAD_SECONDS).then(|| {
        let off = duration(ahead_seconds.unsigned_abs());
        let sentence = format!(
            "this node's clock is {off} ahead of those of other nodes, so they refuse the blocks that it \
             finds"
        );
        Concern::new("clock", true, sentence, SET_CLOCK)
    })
}

/// Whether a node under proof of work must wait for its clock: it is at `now`, and no block is valid before `due`. Both
/// are seconds since 1970.
pub fn of_early_clock(now: u64, due: u64, testnet: bool) -> Option<Concern> {
    let wait = due.checked_sub(now).filter(|wait| *wait > 0)?;
    let hour = due / 3_600 % 24;
    let minute = due / 60 % 60;
    let second = due % 60;
    let sentence = format!(
        "the chain's time is ahead of this node's clock, so no block can be made for another {}, until \
         {hour:02}:{minute:02}:{second:02} UTC",
        duration(wait)
    );
    let hint = match testnet {
        true => format!("move the test network's time there: `synod testnet time +{}m`", wait.div_ceil(60)),
        false => "if the clock is wrong, set it: `timedatectl set-ntp true`; otherwise wait".to_owned(),
    };
    Some(Concern::new("chain_time", true, sentence, hint))
}

const SET_CLOCK: &str = "set the clock: `timedatectl set-ntp true` makes the system keep it right (on a test network: \
                         `synod testnet fault heal clock`)";

/// A disk with less room than this is nearly full.
const LOW_DISK: u64 = 256 * 1024 * 1024;

/// Whether the disk of the node called `name` will soon be full.
pub fn of_disk(name: &str, free_bytes: u64) -> Option<Concern> {
    (free_bytes < LOW_DISK).then(|| {
        let sentence = format!(
            "the disk of {name} has {} MB left: when it is full, the node stops until there is room",
            free_bytes / 1_000_000
        );
        Concern::new("disk_low", false, sentence, FREE_SPACE)
    })
}

/// The problem of a node that waits because its disk is full. `reason` is the write that failed.
pub fn of_full_disk(name: &str, reason: &str) -> Concern {
    // The rest is advice for a node that has ended.
    let reason = reason.split("; ").next().unwrap_or(reason);
    let sentence = format!("the disk of {name} is full, so the node waits until there is room: {reason}");
    Concern::new("disk_full", true, sentence, FREE_SPACE)
}

const FREE_SPACE: &str = "free some space (or inodes: `df -i`), and the node continues by itself (on a test network: `synod testnet \
                          fault heal disk`)";

/// The problem of a node that gets messages twice or out of order, as a test network can arrange it.
pub fn of_disorder(name: &str, messages: u64) -> Concern {
    let sentence = format!(
        "{name} gets messages twice or out of order, {messages} since it started: a fault of this test network"
    );
    Concern::new("disorder", false, sentence, "`synod testnet fault heal duplicate reorder` ends it")
}

/// A duration for people, such as `60 minutes` for 3600 s.
pub fn duration(seconds: u64) -> String {
    match seconds {
        0..=119 => format!("{seconds} s"),
        120..=7_199 => format!("{} minutes", seconds / 60),
        _ => format!("{} hours", seconds / 3_600),
    }
}

/// The members by their state.
struct Members<'a> {
    view: &'a CommitteeView,
    /// Members that are connected and vote.
    voting: usize,
    /// Members that run without their memory, and do not vote.
    lost: Vec<&'a MemberView>,
    /// Members that are not connected.
    silent: Vec<&'a MemberView>,
}

impl<'a> Members<'a> {
    fn of(view: &'a CommitteeView) -> Self {
        let (lost, others): (Vec<_>, Vec<_>) =
            view.members.iter().partition(|member| member.votes == Some(false));
        let is_heard = |member: &&MemberView| member.connected || is_heard_of(view, member.index);
        let (voting, silent): (Vec<_>, Vec<_>) = others.into_iter().partition(is_heard);
        Self { view, voting: voting.len(), lost, silent }
    }

    /// Whether this node can know which members are missing. A follower may be connected to a single member,
    /// and a member of an older release does not tell whom it is connected to.
    fn is_sure(&self) -> bool {
        let mut heard = self.view.members.iter().filter(|member| member.connected);
        is_member(self.view) || heard.all(|member| member.connected_to.is_some())
    }

    fn quorum(&self) -> usize {
        self.view.quorum as usize
    }

    /// Rejoining needs the votes of a quorum. Once too many members have lost their memory, none can rejoin.
    fn no_quorum_ever(&self) -> Option<Concern> {
        let members = self.view.members.len();
        let quorum = self.quorum();
        (members - self.lost.len() < quorum).then(|| {
            let sentence = format!(
                "{} lost what {} had promised and cannot vote; {quorum} of {members} members must vote, so \
                 this network can never decide again",
                names(&self.lost),
                they(&self.lost),
            );
            Concern::new(
                "quorum_lost",
                true,
                sentence,
                "begin a new network with the last final state: `synod validator state FOLDER --out state.json` on a \
                 stopped member that still has its blocks, then `synod init NEW --state state.json …` (`synod \
                 validator balances` takes the money alone); or restart them with the votes/ of their old disks, never of \
                 a backup",
            )
        })
    }

    fn no_quorum_now(&self) -> Option<Concern> {
        let members = self.view.members.len();
        let quorum = self.quorum();
        (self.voting < quorum && self.is_sure()).then(|| {
            let without = match self.lost.is_empty() {
                true => String::new(),
                false => format!("; {} cannot vote", names(&self.lost)),
            };
            let sentence = format!(
                "{} of {members} members take part, but {quorum} are needed: no payment becomes final. Not \
                 connected: {}{without}",
                self.voting,
                names(&self.silent),
            );
            Concern::new(
                "no_quorum",
                true,
                sentence,
                "start the missing members (`synod testnet up` on a local network); `synod chain validators` \
                 shows which are connected, `synod chain peers` to whom",
            )
        })
    }

    /// The committee still decides, but tolerates fewer failures than it should.
    fn missing(&self) -> Option<Concern> {
        let members = self.view.members.len();
        let spare = self.voting.saturating_sub(self.quorum());
        let missing: Vec<&MemberView> = self.silent.iter().chain(&self.lost).copied().collect();
        (!missing.is_empty() && self.is_sure()).then(|| {
            let bears = match spare {
                0 => "and stops if one more fails".to_owned(),
                1 => "and can lose one more".to_owned(),
                more => format!("and can lose {more} more"),
            };
            let sentence = format!(
                "{} of {members} members take part: the committee continues without {}, {bears}",
                self.voting,
                names(&missing),
            );
            let hint = match self.silent.is_empty() {
                true => &remedy(missing[0]),
                false => {
                    "start it again, or remove it: `synod validator remove NAME`; `synod chain validators` \
                     shows which members are connected"
                }
            };
            Concern::new("member_missing", false, sentence, hint)
        })
    }

    /// Members that run but do not vote. This node comes first.
    fn without_vote(&self) -> Option<Concern> {
        let own = self.lost.iter().find(|member| member.this_node);
        let member = own.or(self.lost.first())?;
        let who = match own {
            Some(own) => format!("this node is member {} and does", own.name),
            None if self.lost.len() == 1 => format!("{} does", member.name),
            None => format!("{} do", names(&self.lost)),
        };
        let sentence = format!("{who} not vote: {}", member.no_vote.unwrap_or(NoVote::Unknown));
        let code = if own.is_some() { "no_vote" } else { "member_without_vote" };
        Some(Concern::new(code, false, sentence, remedy(member)))
    }
}

/// How a member gets its vote back.
fn remedy(member: &MemberView) -> String {
    let name = shell_word(&member.name);
    match member.no_vote.unwrap_or(NoVote::Unknown).remedy() {
        Remedy::Rejoin => {
            format!("`synod validator rejoin {name}` starts a new votes/, once a quorum of the others agrees")
        }
        Remedy::Replace => format!(
            "restore its newest validator.key and restart it, or give it a new key with `synod validator replace {name}`"
        ),
        Remedy::Wait => {
            "it votes again when it has caught up; `synod chain peers` shows whom it can ask".to_owned()
        }
    }
}

fn is_member(view: &CommitteeView) -> bool {
    view.members.iter().any(|member| member.this_node)
}

/// Whether a follower knows from others that the member is connected. A member counts only its own
/// connections: votes must reach it directly, and what others report may be some seconds old.
fn is_heard_of(view: &CommitteeView, index: u8) -> bool {
    let tells = |member: &MemberView| member.connected_to.as_ref().is_some_and(|told| told.contains(&index));
    !is_member(view) && view.members.iter().any(|member| member.connected && tells(member))
}

/// There is a quorum, but it decides nothing.
fn undecided(facts: &CommitteeFacts<'_>) -> Option<Concern> {
    let waited = facts.oldest_wait_seconds.filter(|waited| *waited >= PATIENCE_SECONDS)?;
    (facts.head_age_seconds >= PATIENCE_SECONDS).then(|| {
        let sentence = format!(
            "a payment has waited for {} and no block came: the committee waits for {}",
            duration(waited),
            facts.waits_for
        );
        Concern::new(
            "undecided",
            true,
            sentence,
            "`synod chain peers` shows members that cannot reach each other; restart the member that the \
             committee waits for, and read its log",
        )
    })
}

fn no_leader(facts: &CommitteeFacts<'_>) -> Option<Concern> {
    (facts.failed_leaders > 0).then(|| {
        let sentence = format!("the committee changes its leader: it waits for {}", facts.waits_for);
        Concern::new("view_change", true, sentence, "wait; `synod chain status` shows the leader")
    })
}

fn names(members: &[&MemberView]) -> String {
    listed(&members.iter().map(|member| member.name.as_str()).collect::<Vec<_>>())
}

/// `a`, `a and b`, or `a, b and c`.
fn listed(names: &[&str]) -> String {
    match names {
        [] => "none".to_owned(),
        [one] => (*one).to_owned(),
        [first @ .., last] => format!("{} and {last}", first.join(", ")),
    }
}

fn they(members: &[&MemberView]) -> &'static str {
    if members.len() == 1 { "it" } else { "they" }
}

#[cfg(test)]
mod tests;
