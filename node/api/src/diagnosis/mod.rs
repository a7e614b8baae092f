//! Diagnoses current and imminent problems of a node or its committee, and suggests a command for each.
//!
//! `/ready`, `synod_status` and `synod doctor` all use this module, so they always agree. The functions are
//! pure: they turn measurements into messages (*concerns*) and query no other part of the node.
//! [`of_network`] compares the statuses of several nodes, and [`WarningTracker`] those of one node over time.

mod copied_journal;
mod follower;
mod future_blocks;
mod hash_split;
mod isolation;
mod member_clocks;
mod mining;
mod network;
mod tracker;

use std::collections::BTreeMap;

pub use self::copied_journal::{of_copied_journal, of_unstable_journal_identity};
use self::follower::diagnose_no_reachable_member;
pub use self::follower::{isolated_follower_warning, unreachable_quorum_error};
pub use self::future_blocks::{PeersOnClock, of_future_blocks, with_data_directory};
pub use self::hash_split::{HASH_SPLIT, hash_split_height, of_hash_split};
pub use self::isolation::may_be_on_own_branch;
pub use self::isolation::{ISOLATED, PeerFacts, of_isolation};
use self::member_clocks::diagnose_member_clocks;
pub use self::mining::of_starved_miner;
pub use self::mining::{
    CLOCK, CLOCK_DISPUTED, LOW_WORK, PEER_AHEAD, PRIVATE_BRANCH, of_branch, of_lasting_low_work,
    of_peer_clocks,
};
pub use self::network::{Answer, Witness, not_listed, of_fork, of_network, of_wall_clock};
pub use self::tracker::{WarningChange, WarningTracker, terminal_warnings};
use crate::codes;
use crate::shell::shell_quote;
use crate::types::{CommitteeView, Concern, MemberView, NoVote, Remedy};

/// How long an executable transaction may stay pending before the delay is reported.
const STALL_SECONDS: u64 = 10;

/// The inputs for diagnosing a committee, as observed by one node.
#[derive(Debug, Clone, Copy)]
pub struct CommitteeFacts<'a> {
    /// The committee's members, with their connection and voting status.
    pub view: &'a CommitteeView,
    /// How long the oldest executable transaction has been pending.
    pub oldest_wait_seconds: Option<u64>,
    /// The age of the newest block.
    pub head_age_seconds: u64,
    /// The number of consecutive failed attempts to establish a leader.
    pub failed_leaders: u64,
    /// A description of the event that the consensus protocol is waiting for.
    pub waits_for: &'a str,
}

/// Returns the committee's problems, most severe first.
pub fn of_committee(facts: &CommitteeFacts<'_>) -> Vec<Concern> {
    let members = Members::of(facts.view);
    let mut concerns = Vec::new();
    let stops = members.diagnose_permanent_quorum_loss().or_else(|| members.diagnose_current_quorum_loss());
    if stops.is_none() {
        let halt = diagnose_stuck_ordering(facts).or_else(|| diagnose_leader_change(facts));
        let missing = members.diagnose_missing_members(halt.is_some());
        concerns.extend(halt);
        concerns.extend(missing);
        concerns.extend(diagnose_no_reachable_member(facts.view));
    }
    concerns.extend(members.diagnose_lagging_members());
    // If no quorum can ever form again, no member can rejoin.
    if stops.as_ref().is_none_or(|stop| stop.code != codes::QUORUM_LOST) {
        let (waiting, others): (Vec<_>, Vec<_>) = members.lost.iter().partition(|member| is_waiting(member));
        concerns.extend(diagnose_non_voting_members(&others));
        concerns.extend(diagnose_non_voting_members(&waiting));
    }
    concerns.extend(diagnose_member_clocks(facts.view));
    stops.into_iter().chain(concerns).collect()
}

/// Returns the indexes of the members that are connected, able to vote, and neither stalled nor lagging, or `None`
/// if this node cannot tell.
pub fn voters(view: &CommitteeView) -> Option<Vec<u8>> {
    let members = Members::of(view);
    let absent = || members.absent().chain(members.lagging.iter().copied());
    let is_missing = |index: &u8| absent().any(|member| member.index == *index);
    let indexes = view.members.iter().map(|member| member.index);
    members.knows_who_is_offline().then(|| indexes.filter(|index| !is_missing(index)).collect())
}

/// Returns the number of consecutive failed attempts to establish a leader. `facts` is the consensus
/// protocol's state from a committee member's status, as key-value pairs.
///
/// Returns 0 if the member has a leader, or if it is the only member that has given up on the leader.
pub fn failed_leaders(facts: &BTreeMap<String, String>) -> u64 {
    let is = |name: &str, value: &str| facts.get(name).is_some_and(|fact| fact == value);
    let is_over = ["alone", "view_active", "ballot_active"].iter().any(|name| is(name, "true"))
        || is("phase", "leading")
        || is("phase", "broadcast")
        || (is("phase", "following") && !is("leader", "none"));
    // Each protocol reports the failed attempts under its own name.
    let failed = ["failed_views", "failed_ballots", "failed_attempts"].iter();
    if is_over { 0 } else { failed.filter_map(|name| facts.get(*name)?.parse::<u64>().ok()).sum() }
}

/// Returns a health warning if the committee member `name` has moved on to a later consensus view (leader
/// term) than the other members.
pub fn of_view(name: &str, facts: &BTreeMap<String, String>) -> Option<Concern> {
    facts.get("alone").filter(|alone| *alone == "true")?;
    let sentence = format!(
        "{name} is alone in a later view than the others: it follows the chain, and votes again when they change their leader"
    );
    let hint = "restart the primary, which `synod chain status` names; until then, one more failure causes a \
         short pause";
    Some(Concern::new(codes::ALONE_IN_VIEW, false, sentence, hint))
}

/// Returns a health warning if a proof-of-work node cannot mine yet because its clock is behind the chain's
/// time. `now` is the node's clock, and `due` is the earliest time at which the next block is valid. Both are
/// Unix times in seconds.
pub fn of_early_clock(now: u64, due: u64, testnet: bool) -> Option<Concern> {
    let wait = due.checked_sub(now).filter(|wait| *wait > 0)?;
    let sentence =
        format!("the chain's time is ahead of this node's clock, so {}", describe_mining_delay(due, wait));
    let hint = if testnet {
        format!("move the test network's time there: `synod testnet time +{}m`", wait.div_ceil(60))
    } else {
        "if the clock is wrong, set it: `timedatectl set-ntp true`; otherwise wait".to_owned()
    };
    Some(Concern::new(codes::CHAIN_TIME, true, sentence, hint))
}

/// Says that mining resumes at the Unix time `due`, in `wait_seconds`.
fn describe_mining_delay(due: u64, wait_seconds: u64) -> String {
    let hour = due / 3_600 % 24;
    let minute = due / 60 % 60;
    let second = due % 60;
    format!(
        "no block can be made for another {}, until {hour:02}:{minute:02}:{second:02} UTC",
        duration(wait_seconds)
    )
}

const SET_CLOCK: &str = "set the clock: `timedatectl set-ntp true` makes the system keep it right (on a test network: \
                         `synod testnet fault heal clock`)";

/// The free space, in bytes, below which a disk is reported as nearly full.
const LOW_DISK: u64 = 256 * 1024 * 1024;

/// Returns a health warning if the disk of the node `name` is nearly full.
pub fn of_disk(name: &str, free_bytes: u64) -> Option<Concern> {
    (free_bytes < LOW_DISK).then(|| {
        let sentence = format!(
            "the disk of {name} has {} MB left: when it is full, the node stops until space is freed",
            free_bytes / 1_000_000
        );
        Concern::new(codes::DISK_LOW, false, sentence, FREE_SPACE)
    })
}

/// Returns the health warning for a node that has paused because its disk is full. `reason` describes the
/// write that failed.
pub fn of_full_disk(name: &str, reason: &str) -> Concern {
    // Drop the advice after the semicolon, which applies only to a node that has exited.
    let reason = reason.split("; ").next().unwrap_or(reason);
    let sentence = format!("the disk of {name} is full, so the node waits until space is freed: {reason}");
    Concern::new(codes::DISK_FULL, true, sentence, FREE_SPACE)
}

const FREE_SPACE: &str = "free some space (or inodes: `df -i`), and the node continues by itself (on a test network: `synod testnet \
                          fault heal disk`)";

/// Returns the health warning for the node `name`, whose `thread` has made no progress for `seconds`.
/// `is_on_disk` is true if the thread is known to wait for the disk.
pub fn of_stall(name: &str, thread: &str, is_on_disk: bool, seconds: u64) -> Concern {
    let lasted = duration(seconds);
    let sentence = if is_on_disk {
        format!("the disk of {name} does not respond: the thread `{thread}` has waited {lasted} for it")
    } else {
        format!(
            "the thread `{thread}` of {name} has made no progress for {lasted}, probably because the disk hangs"
        )
    };
    let hint = "send clients to another node, and check the volume of the data directory with `dmesg` and `iostat -x`. \
                The node continues by itself when the disk responds; restart the node only if the disk works";
    Concern::new(codes::STALLED, true, sentence, hint)
}

/// Returns the health warning for a node that receives duplicated or reordered messages because a test
/// network injects those faults.
pub fn of_disorder(name: &str, messages: u64) -> Concern {
    let sentence = format!(
        "{name} gets messages twice or out of order, {messages} since it started: a fault of this test network"
    );
    Concern::new(codes::DISORDER, false, sentence, "`synod testnet fault heal duplicate reorder` ends it")
}

/// Formats a duration for display, such as `60 minutes` for 3600 s.
pub fn duration(seconds: u64) -> String {
    match seconds {
        0..=119 => format!("{seconds} s"),
        120..=7_199 => format!("{} minutes", seconds / 60),
        _ => format!("{} hours", seconds / 3_600),
    }
}

/// The committee's members, grouped by their connection and voting status.
struct Members<'a> {
    view: &'a CommitteeView,
    /// The number of members that are connected and vote.
    voting: usize,
    /// The members that run but cannot vote, for example because they lost their vote journal or wait with a copy.
    lost: Vec<&'a MemberView>,
    /// Members that are not connected.
    silent: Vec<&'a MemberView>,
    /// The members that announce a stall.
    stalled: Vec<&'a MemberView>,
    /// The members that stay behind the chain. They still count as `voting`, because one member's false height
    /// must not make the others report a lost quorum.
    lagging: Vec<&'a MemberView>,
}

impl<'a> Members<'a> {
    fn of(view: &'a CommitteeView) -> Self {
        let (lost, others): (Vec<_>, Vec<_>) =
            view.members.iter().partition(|member| member.votes == Some(false));
        let (stalled, others): (Vec<_>, Vec<_>) = others.into_iter().partition(|member| member.stalled);
        let is_heard = |member: &&MemberView| member.connected || is_reported_connected(view, member.index);
        let (mut voting, mut silent): (Vec<_>, Vec<_>) = others.into_iter().partition(is_heard);
        if !is_member(view) {
            // A follower can reach both sides of a partition in which neither side has a quorum.
            let group = best_connected_group(&voting);
            if group.len() < view.quorum as usize {
                silent.extend(voting.extract_if(.., |member| !group.contains(&member.index)));
            }
        }
        let lagging = voting.iter().copied().filter(|member| member.lagging).collect();
        Self { view, voting: voting.len(), lost, silent, stalled, lagging }
    }

    fn absent(&self) -> impl Iterator<Item = &'a MemberView> {
        self.silent.iter().chain(&self.stalled).chain(&self.lost).copied()
    }

    /// Returns true if this node can tell which committee members are offline.
    ///
    /// A member can always tell, from its own connections. A follower (non-voting node) may be connected to
    /// only one member, so it needs the members to report their connections. Until those reports
    /// arrive, a follower knows only that too many of its own peers are unable to vote.
    fn knows_who_is_offline(&self) -> bool {
        let members = &self.view.members;
        let mut heard = members.iter().filter(|member| member.connected).peekable();
        let has_reports = heard.peek().is_some() && heard.all(|member| member.connected_to.is_some());
        let possible_voters = members.len() - self.stalled.len() - self.lost.len();
        is_member(self.view) || has_reports || possible_voters < self.quorum()
    }

    fn quorum(&self) -> usize {
        self.view.quorum as usize
    }

    /// Returns a health warning if so many members have lost their vote journals that the committee can never
    /// reach a quorum again. The loss is permanent, because a quorum must approve before such a member may
    /// vote again.
    fn diagnose_permanent_quorum_loss(&self) -> Option<Concern> {
        let members = self.view.members.len();
        let quorum = self.quorum();
        // A member that waits with a copied journal can vote again without anybody's approval.
        let lost: Vec<&MemberView> = self.lost.iter().copied().filter(|member| !is_waiting(member)).collect();
        (members - lost.len() < quorum).then(|| {
            let sentence = format!(
                "{} lost the record of how {} voted and cannot vote; {quorum} of {members} members \
                 must vote, so this network can never decide again",
                names(&lost),
                pronoun_for(&lost),
            );
            Concern::new(
                codes::QUORUM_LOST,
                true,
                sentence,
                "begin a new network with the last final state: `synod validator state FOLDER --out \
                 state.json` on a stopped member that still has its blocks, then `synod init NEW \
                 --state state.json …` (`synod validator balances` exports only the balances); or \
                 restart these members with the votes/ of their old disks, never of a backup",
            )
        })
    }

    fn diagnose_current_quorum_loss(&self) -> Option<Concern> {
        let members = self.view.members.len();
        let quorum = self.quorum();
        (self.voting < quorum && self.knows_who_is_offline()).then(|| {
            let mut causes = Vec::new();
            if !self.silent.is_empty() {
                causes.push(format!("Not connected: {}", names(&self.silent)));
            }
            if !self.stalled.is_empty() {
                causes.push(format!("Stalled: {}", names(&self.stalled)));
            }
            let mut causes = causes.join(". ");
            if !self.lost.is_empty() {
                let separator = if causes.is_empty() { "" } else { "; " };
                causes.push_str(&format!("{separator}{} cannot vote", names(&self.lost)));
            }
            let sentence = format!(
                "{} of {members} members take part, but {quorum} are needed: no payment becomes final. {causes}",
                self.voting,
            );
            let hint = self.hint(
                "start the missing members (`synod testnet up` on a local network); `synod chain validators` \
                 shows which are connected, `synod chain peers` to whom",
            );
            Concern::new(codes::NO_QUORUM, true, sentence, hint)
        })
    }

    /// Returns a health warning if some members are disconnected, stalled or cannot vote, so that the committee
    /// tolerates fewer further failures. `is_halted` is true if the committee currently decides nothing.
    fn diagnose_missing_members(&self, is_halted: bool) -> Option<Concern> {
        let members = self.view.members.len();
        let quorum = self.quorum();
        let missing: Vec<&MemberView> = self.absent().collect();
        (!missing.is_empty() && self.knows_who_is_offline()).then(|| {
            let taking_part = self.voting - self.lagging.len();
            let who = names(&missing);
            let outlook = if taking_part < quorum {
                format!(", but {quorum} are needed: without {who}, the committee depends on lagging members")
            } else if is_halted {
                format!(": the committee is without {who}")
            } else {
                format!(": the committee continues without {who}, and {}", self.describe_fault_tolerance())
            };
            let sentence = format!("{taking_part} of {members} members take part{outlook}");
            if self.silent.is_empty() && self.stalled.is_empty() {
                return concern_with_remedy(codes::MEMBER_MISSING, sentence, missing[0]);
            }
            let hint = self.hint(
                "start it again, or remove it: `synod validator remove NAME`; `synod chain validators` shows which \
                 members are connected",
            );
            Concern::new(codes::MEMBER_MISSING, false, sentence, hint)
        })
    }

    /// Combines the advice for disconnected members with that for stalled members, which a restart does not help.
    fn hint(&self, for_disconnected: &str) -> String {
        let mut hints = Vec::new();
        if !self.silent.is_empty() {
            hints.push(for_disconnected.to_owned());
        }
        if !self.stalled.is_empty() {
            hints.push(format!(
                "check the disk of {}: a stalled member continues by itself when its disk responds",
                names(&self.stalled)
            ));
        }
        if let Some(waiting) = self.lost.iter().find(|member| is_waiting(member)) {
            hints.push(waiting_member_hint(waiting));
        }
        hints.join("; ")
    }

    /// Returns a health warning about members that are connected, but stay behind the chain.
    fn diagnose_lagging_members(&self) -> Option<Concern> {
        let mut sentence = match self.lagging[..] {
            [] => return None,
            [one] => {
                let place = one.height.map(|height| format!(", at block {height} of {}", self.view.height));
                format!("{} is connected, but lagging{}", one.name, place.unwrap_or_default())
            }
            _ => format!("{} are connected, but lagging", names(&self.lagging)),
        };
        if self.knows_who_is_offline() && self.voting >= self.quorum() + self.lagging.len() {
            sentence.push_str(&format!(": the committee {}", self.describe_fault_tolerance()));
        }
        // Without `--rpc`, the CLI would add this node's address, and this node is the healthy one.
        let hint = "run `synod doctor --rpc http://HOST:8545` for each lagging member. Unless it is catching up, check \
                    its disk, its load, and the MTU of its link (`ping -M do -s 1472 HOST`)";
        Some(Concern::new(codes::MEMBER_LAGGING, false, sentence, hint))
    }

    /// Describes how many more failures the committee tolerates.
    fn describe_fault_tolerance(&self) -> String {
        match self.voting.saturating_sub(self.quorum() + self.lagging.len()) {
            0 => "stops if one more fails".to_owned(),
            1 => "can lose one more".to_owned(),
            more => format!("can lose {more} more"),
        }
    }
}

/// Returns a health warning about committee members that are running but do not vote. If this node is such a member,
/// the warning names only this node.
fn diagnose_non_voting_members(members: &[&MemberView]) -> Option<Concern> {
    let own = members.iter().find(|member| member.this_node);
    let member = own.or(members.first())?;
    let who = match own {
        Some(own) => format!("this node is member {} and does", own.name),
        None if members.len() == 1 => format!("{} does", member.name),
        None => format!("{} do", names(members)),
    };
    let sentence = format!("{who} not vote: {}", member.no_vote.unwrap_or(NoVote::Unknown));
    let code = if own.is_some() { codes::NO_VOTE } else { codes::MEMBER_WITHOUT_VOTE };
    Some(concern_with_remedy(code, sentence, member))
}

/// Returns true if the member waits with a copied vote journal.
fn is_waiting(member: &MemberView) -> bool {
    member.no_vote == Some(NoVote::Copied)
}

/// Returns a health warning whose hint explains how the member can vote again.
fn concern_with_remedy(code: &str, sentence: String, member: &MemberView) -> Concern {
    let name = shell_quote(&member.name);
    let remedy = member.no_vote.unwrap_or(NoVote::Unknown).remedy();
    let hint = match remedy {
        Remedy::Rejoin => {
            format!("`synod validator rejoin {name}` starts a new votes/, once a quorum of the others agrees")
        }
        Remedy::Replace => format!(
            "restore its newest validator.key and restart it, or give it a new key with `synod validator replace {name}`"
        ),
        Remedy::Wait => {
            "it votes again when it has caught up; `synod chain peers` shows the peers that it can \
             fetch blocks from"
                .to_owned()
        }
        Remedy::Confirm => waiting_member_hint(member),
    };
    Concern { advises_rejoin: remedy == Remedy::Rejoin, ..Concern::new(code, false, sentence, hint) }
}

fn waiting_member_hint(member: &MemberView) -> String {
    // Without `--rpc`, the CLI would add this node's address.
    format!(
        "{} waits for the other members; `synod doctor --rpc http://HOST:8545` with its address says how to end the wait",
        member.name
    )
}

fn is_member(view: &CommitteeView) -> bool {
    view.members.iter().any(|member| member.this_node)
}

/// Returns true if a connected committee member reports that it has a connection to the member at `index`.
///
/// Always returns false if this node is itself a member. A member ignores such reports, because votes must
/// reach it directly and the reports may be several seconds old.
fn is_reported_connected(view: &CommitteeView, index: u8) -> bool {
    let reports_link =
        |member: &MemberView| member.connected_to.as_ref().is_some_and(|peers| peers.contains(&index));
    !is_member(view) && view.members.iter().any(|member| member.connected && reports_link(member))
}

/// Returns the indexes of the best-connected of these members, and of those among them that it reaches. A member that
/// has not reported its connections is assumed to reach all.
fn best_connected_group(members: &[&MemberView]) -> Vec<u8> {
    let group_of = |hub: &&MemberView| -> Vec<u8> {
        let reaches = |index: &u8| {
            *index == hub.index || hub.connected_to.as_ref().is_none_or(|links| links.contains(index))
        };
        members.iter().map(|member| member.index).filter(reaches).collect()
    };
    members.iter().map(group_of).max_by_key(Vec::len).unwrap_or_default()
}

/// Returns a health warning if the committee has a quorum and pending transactions, but produces no blocks.
fn diagnose_stuck_ordering(facts: &CommitteeFacts<'_>) -> Option<Concern> {
    let waited = facts.oldest_wait_seconds.filter(|waited| *waited >= STALL_SECONDS)?;
    (facts.head_age_seconds >= STALL_SECONDS).then(|| {
        let sentence = format!(
            "a payment has waited for {} and no block came: the committee waits for {}",
            duration(waited),
            facts.waits_for
        );
        Concern::new(
            codes::UNDECIDED,
            true,
            sentence,
            "`synod chain peers` shows members that cannot reach each other; restart the member that the \
             committee waits for, and read its log",
        )
    })
}

fn diagnose_leader_change(facts: &CommitteeFacts<'_>) -> Option<Concern> {
    (facts.failed_leaders > 0).then(|| {
        let sentence = format!("the committee changes its leader: it waits for {}", facts.waits_for);
        Concern::new(codes::VIEW_CHANGE, true, sentence, "wait; `synod chain status` shows the leader")
    })
}

fn names(members: &[&MemberView]) -> String {
    join_names(&members.iter().map(|member| member.name.as_str()).collect::<Vec<_>>())
}

/// Joins names as `a`, `a and b`, or `a, b and c`.
fn join_names(names: &[&str]) -> String {
    match names {
        [] => "none".to_owned(),
        [one] => (*one).to_owned(),
        [first @ .., last] => format!("{} and {last}", first.join(", ")),
    }
}

fn pronoun_for(members: &[&MemberView]) -> &'static str {
    if members.len() == 1 { "it" } else { "they" }
}

#[cfg(test)]
mod tests;
