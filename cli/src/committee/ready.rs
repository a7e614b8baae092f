//! Checks whether the members are ready for a committee change.
//!
//! A committee that has no quorum after a change halts, and cannot revert the change because that also needs
//! a quorum. The members are therefore queried first. Each must support the new ordering and rules, and
//! enough of them must currently be voting. When switching from a Byzantine-tolerant protocol to a
//! crash-tolerant one, members that are proven to be Byzantine must leave.
//!
//! A new or rejoining member counts as available if its node is connected to the queried node, has proven
//! that it holds the key, has a vote journal for that key and incarnation, and is within 64 blocks of the
//! tip. Creating or signing a change file only warns about a missing quorum, and `submit` enforces the check.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use clap::Args;
use synod_api::codes;
use synod_api::diagnosis::unreachable_quorum_error;
use synod_api::types::{CandidateView, ErrorCode, MemberAnswer, ReadinessView, ReadyMemberView};
use synod_client::failure::{Exit, Failure, Outcome};
use synod_node::driver::{MemberMemory, member_memory};
use synod_node::identity::KeyPaths;
use synod_types::address::address_of;
use synod_types::committee::{CommitteeChange, EpochRecord, FaultModel, Member, Quorums, fault_model};
use synod_types::genesis::Ordering;
use synod_types::{Height, PublicKey};

use super::amend::consequences::{Amended, review};
use super::change::{CurrentCommittee, folder_of_node, ordering_of};
use crate::client::CallError;
use crate::context::Context;
use crate::output::{count, escape_line, shell_quote};

/// The number of blocks by which a validator may lag and still count as up to date. Some tolerance is needed,
/// because the chain keeps growing while the validators are queried.
const NEAR: u64 = 64;
/// The time allowed for members to start an epoch, connect or load a new key before they count as not ready.
const TIMEOUT: Duration = Duration::from_secs(2);
const PAUSE: Duration = Duration::from_millis(100);

/// The `--force` flag, which overrides the readiness checks for a committee change.
#[derive(Debug, Clone, Copy, Default, Args)]
pub(crate) struct Force {
    /// Proceed even if too few members are online for a quorum afterwards, or a member is proven Byzantine
    #[arg(long)]
    force: bool,
}

/// Checks that the validators are ready for a committee change. Enough of the new committee must be online to
/// form a quorum, and a proven Byzantine member must not stay if the new protocol tolerates only crashes. If
/// `is_binding` is false, these two problems cause only warnings.
///
/// # Errors
/// Fails with an error that describes the problem and the members involved.
pub(crate) fn check_members_ready(
    context: &Context,
    current: &CurrentCommittee,
    change: &CommitteeChange,
    force: Force,
    is_binding: bool,
) -> Outcome<()> {
    let amended = Amended::by(current, change)?;
    review(current, change, amended.as_ref())?.iter().for_each(|warning| context.output.warning(warning));
    let change = &CommitteeChange { ordering: ordering_of(change), ..change.clone() };
    let model = Ordering::from_name(&change.ordering).and_then(fault_model).unwrap_or(FaultModel::Byzantine);
    let present = &current.record;
    let can_count = check_reaches_enough_members(context, current, is_binding && !force.force)?;
    let until = Instant::now() + TIMEOUT;
    let is_switch = change.ordering != present.ordering;
    // Retry briefly, because a node that has just started or received a new key may be ready in a moment.
    let readiness = loop {
        let readiness = query_readiness(context, current)?;
        let next = NextCommittee { readiness: &readiness, present, change, model };
        let may_improve = next.joining_members().any(|member| next.reason_not_ready(member).is_some())
            || (is_binding && next.quorum_problem()?.is_some());
        if !may_improve || !can_count || Instant::now() >= until {
            break readiness;
        }
        std::thread::sleep(PAUSE);
    };
    let next = NextCommittee { readiness: &readiness, present, change, model };
    if is_switch && let Some(problem) = next.outdated_release_problem() {
        return Err(Failure::new(Exit::Refused, codes::OLD_RELEASE, problem)
            .hint("update synod on each of those nodes, restart it, and try again"));
    }
    amended.map_or(Ok(()), |amended| amended.check(context, &readiness, change))?;
    let liars = if present.model == FaultModel::Byzantine { next.byzantine_members_problem() } else { None };
    let quorum_problem = next.quorum_problem()?;
    let stuck = if can_count { quorum_problem } else { None };
    next.joining_member_warnings(stuck.is_none()).iter().for_each(|doubt| context.output.warning(doubt));
    let findings = [
        (
            stuck,
            "start the missing members first; --force proceeds anyway, but a committee without a quorum \
             cannot revert the change",
        ),
        (
            liars,
            "remove those members with --remove NAME, or pass --force to trust them anyway, although one of them can then break the chain",
        ),
    ];
    for (problem, hint) in findings {
        match problem {
            Some(problem) if force.force || !is_binding => context.output.warning(problem),
            Some(problem) => return Err(Failure::new(Exit::Refused, codes::NOT_READY, problem).hint(hint)),
            None => {}
        }
    }
    if !is_switch {
        return Ok(());
    }
    for name in next.members_without_report() {
        let ordering = &change.ordering;
        context.output.warning(format_args!(
            "{name} could not be queried: to vote, it needs a release that supports {ordering}"
        ));
    }
    if let Some(note) = next.redundant_member_note() {
        context.output.note(note);
    }
    Ok(())
}

/// Returns true if the node reaches enough members to count them. A follower that does not would blame healthy
/// members, so it causes an error if `is_enforced`, and a warning otherwise.
fn check_reaches_enough_members(
    context: &Context,
    current: &CurrentCommittee,
    is_enforced: bool,
) -> Outcome<bool> {
    let members = current.record.members.len();
    let refusal = current
        .reached_by_follower
        .and_then(|reached| unreachable_quorum_error(reached, members, current.quorum));
    let Some(refusal) = refusal else { return Ok(true) };
    if is_enforced {
        return Err(Failure::new(Exit::Refused, codes::NOT_READY, refusal.message)
            .hint("pass a member's address in --rpc"));
    }
    context.output.warning(format_args!("the members' readiness is unknown, because {}", refusal.message));
    Ok(false)
}

/// Builds the committee entry for a validator that joins with `key`. The entry's incarnation number must
/// match the validator's vote journal (its on-disk record of votes). It is 0 for a new validator, and is
/// taken from the existing journal for a returning one.
pub(crate) fn joining_member_entry(
    context: &Context,
    current: &CurrentCommittee,
    name: &str,
    key: PublicKey,
) -> Outcome<Member> {
    let candidates = query_readiness(context, current)?.candidates;
    let reported = candidates.iter().filter(|node| node.key == key).filter_map(|node| node.incarnation).max();
    let in_local_folder = || {
        let folder = folder_of_node(context, name).ok()?;
        KeyPaths::of_folder(&folder)
            .validator_files()
            .ok()?
            .current
            .filter(|own| own.address == address_of(&key))?;
        match member_memory(&folder) {
            Ok(MemberMemory::Of(incarnation)) => Some(incarnation),
            _ => None,
        }
    };
    Ok(Member { name: name.to_owned(), key, incarnation: reported.or_else(in_local_folder).unwrap_or(0) })
}

fn query_readiness(context: &Context, current: &CurrentCommittee) -> Outcome<ReadinessView> {
    let _progress = context.output.progress("querying the members");
    let node = &current.session.node;
    let until = Instant::now() + 3 * TIMEOUT;
    let mut response = node.readiness();
    while matches!(&response, Err(CallError::Refused(refusal)) if refusal.code == ErrorCode::Busy)
        && Instant::now() < until
    {
        std::thread::sleep(PAUSE);
        response = node.readiness();
    }
    Ok(response?)
}

/// The proposed next committee, together with the readiness reports of the current members.
struct NextCommittee<'a> {
    readiness: &'a ReadinessView,
    present: &'a EpochRecord,
    change: &'a CommitteeChange,
    model: FaultModel,
}

impl NextCommittee<'_> {
    fn report_of(&self, key: &PublicKey) -> Option<&ReadyMemberView> {
        self.readiness.members.iter().find(|member| member.key == *key)
    }

    /// Returns a message naming the validators whose Synod release does not support the proposed consensus
    /// protocol. Their nodes would stop at the protocol switch, or treat it as a failed transaction.
    fn outdated_release_problem(&self) -> Option<String> {
        let ordering = &self.change.ordering;
        let lacks = |member: &&ReadyMemberView| match member.answer {
            MemberAnswer::Answered => !member.orderings.contains(ordering),
            MemberAnswer::NotConnected => false,
        };
        // A member that leaves can be updated later.
        let staying = self.change.members.iter().filter_map(|member| self.report_of(&member.key));
        let names: Vec<String> =
            staying.filter(lacks).map(|member| escape_line(&member.name).into_owned()).collect();
        match &names[..] {
            [] => None,
            [name] => Some(format!("the release of {name} does not know {ordering}")),
            _ => Some(format!("the releases of {} do not know {ordering}", names.join(", "))),
        }
    }

    /// Returns the names of the proposed committee's members that did not report which consensus protocols
    /// they support.
    fn members_without_report(&self) -> Vec<String> {
        let has_answered = |member: &&Member| {
            self.report_of(&member.key).is_some_and(|report| report.answer == MemberAnswer::Answered)
        };
        let silent = self.change.members.iter().filter(|member| !has_answered(member));
        silent.map(|member| escape_line(&member.name).into_owned()).collect()
    }

    fn is_continuing_member(&self, member: &Member) -> bool {
        self.present.members.iter().any(|old| (old.key, old.incarnation) == (member.key, member.incarnation))
    }

    /// Returns the members of the proposed committee that are new, have a new key, or rejoin after losing
    /// their record of past votes.
    fn joining_members(&self) -> impl Iterator<Item = &Member> {
        self.change.members.iter().filter(|member| !self.is_continuing_member(member))
    }

    fn has_no_journal(&self, member: &Member) -> bool {
        self.readiness.without_votes.contains(&member.key)
            && self.readiness.candidates.iter().all(|node| node.key != member.key)
    }

    /// Returns the connected node that will vote as the joining `member`, or the reason why no node can.
    fn candidate(&self, member: &Member) -> Result<&CandidateView, String> {
        let fits = |node: &CandidateView| node.incarnation.is_none_or(|own| own == member.incarnation);
        let nodes = self.readiness.candidates.iter().filter(|node| node.key == member.key);
        match nodes.max_by_key(|node| (fits(node), node.height)) {
            None if self.has_no_journal(member) => Err(format!(
                "its node has no votes/ for its key, so it needs `synod validator rejoin {}` afterwards",
                shell_quote(&member.name)
            )),
            None => Err("no node with its key is connected".to_owned()),
            Some(node) if !fits(node) => {
                Err("its node has the votes/ of another incarnation, so the change must be made again"
                    .to_owned())
            }
            Some(node) if self.change.members.iter().any(|other| Some(other.key) == node.replaces) => {
                Err("its key is the next key of a member that stays".to_owned())
            }
            Some(node) => Ok(node),
        }
    }

    /// Returns warnings about joining validators that may be unable to vote. If `has_quorum` is false,
    /// validators that are not ready get no warning, because the error about the missing quorum already lists
    /// them.
    fn joining_member_warnings(&self, has_quorum: bool) -> Vec<String> {
        let doubt = |member: &Member| match self.reason_not_ready(member) {
            Some(absence) => {
                has_quorum.then(|| format!("{absence}; until it votes, it counts as a failed member"))
            }
            None => self.candidate(member).ok()?.incarnation.is_none().then(|| {
                format!(
                    "the incarnation of {name} is unknown, because its vote journal was written by \
                     an older release; if it does not vote afterwards, it needs `synod validator \
                     rejoin {name}`",
                    name = shell_quote(&member.name)
                )
            }),
        };
        self.joining_members().filter_map(doubt).collect()
    }

    /// Returns the reason why `member` does not currently count towards the quorum, or `None` if it is ready.
    fn reason_not_ready(&self, member: &Member) -> Option<String> {
        let name = escape_line(&member.name);
        let tip = self.readiness.members.iter().filter_map(|member| member.height).max().unwrap_or(Height(0));
        let report = if self.is_continuing_member(member) { self.report_of(&member.key) } else { None };
        let height = match report {
            None => match self.candidate(member) {
                Ok(candidate) => candidate.height,
                Err(problem) => return Some(format!("{name} joins with this change, and {problem}")),
            },
            Some(report) if report.answer != MemberAnswer::Answered => {
                return Some(format!("{name} does not respond"));
            }
            Some(report) if !report.votes || self.has_no_journal(member) => {
                return Some(format!("{name} does not vote"));
            }
            Some(report) => report.height.unwrap_or(Height(0)),
        };
        (height.0.saturating_add(NEAR) < tip.0)
            .then(|| format!("{name} is at block {height}, and the tip is {tip}"))
    }

    /// Returns an explanation if too few members of the next committee are ready to form a quorum.
    fn quorum_problem(&self) -> Outcome<Option<String>> {
        let members = self.change.members.len();
        let quorums = Quorums::new(members, self.model);
        let quorum = quorums.map_err(|error| Failure::usage(codes::BAD_COMMITTEE, error.to_string()))?.quorum;
        let absent: Vec<String> =
            self.change.members.iter().filter_map(|member| self.reason_not_ready(member)).collect();
        let ready = members - absent.len();
        Ok((ready < quorum).then(|| {
            format!(
                "under {} {quorum} of {members} members must vote, and {ready} {} ready: {}",
                self.change.ordering,
                if ready == 1 { "is" } else { "are" },
                absent.join("; ")
            )
        }))
    }

    /// Returns a message naming the proposed committee's members that are proven to be Byzantine, if the
    /// proposed consensus protocol tolerates only crashes.
    fn byzantine_members_problem(&self) -> Option<String> {
        self.model.assumption()?;
        let staying: BTreeSet<&PublicKey> = self.change.members.iter().map(|member| &member.key).collect();
        let liars = self.readiness.caught.iter().filter(|liar| staying.contains(&liar.key));
        let offences: Vec<String> = liars
            .map(|liar| format!("{} {} in epoch {}", escape_line(&liar.name), liar.proves, liar.epoch))
            .collect();
        (!offences.is_empty()).then(|| {
            format!(
                "{} is safe only if no member is Byzantine, and {}",
                self.change.ordering,
                offences.join("; ")
            )
        })
    }

    /// Returns a note if the committee has a redundant member.
    ///
    /// With majority quorums, an even number of members tolerates no more failures than one member fewer.
    /// Fast Paxos and EPaxos are exempt: the extra member can help the fast path, or serve its own clients.
    fn redundant_member_note(&self) -> Option<String> {
        let members = self.change.members.len();
        let quorums = Quorums::new(members, self.model).ok()?;
        let is_wasted = self.model == FaultModel::Crash
            && ![Ordering::FastPaxos, Ordering::EPaxos]
                .map(Ordering::name)
                .contains(&self.change.ordering.as_str())
            && members.is_multiple_of(2);
        is_wasted.then(|| {
            format!(
                "under {} {members} members tolerate {}, as {} do, but {} must agree instead of {}",
                self.change.ordering,
                count(quorums.faults as u64, "failure"),
                members - 1,
                quorums.quorum,
                quorums.quorum - 1
            )
        })
    }
}

#[cfg(test)]
mod tests {
    use synod_api::types::CaughtView;
    use synod_types::{Epoch, SecretKey};

    use super::*;

    fn key(index: u8) -> PublicKey {
        SecretKey::from_seed(&[index + 1; 32]).public()
    }

    fn ready_member(index: u8) -> ReadyMemberView {
        ReadyMemberView {
            rules: Vec::new(),
            followers: Vec::new(),
            has_tokens: false,
            index,
            name: format!("node{index}"),
            key: key(index),
            answer: MemberAnswer::Answered,
            orderings: ["pbft", "paxos", "zab"].map(ToOwned::to_owned).to_vec(),
            votes: true,
            height: Some(Height(100)),
        }
    }

    fn inspect_next_committee<T>(
        ordering: &str,
        members: u8,
        spoil: impl Fn(&mut ReadinessView),
        look: impl Fn(&NextCommittee<'_>) -> T,
    ) -> T {
        let mut view = ReadinessView {
            epoch: 1,
            height: Height(100),
            members: (0..4).map(ready_member).collect(),
            caught: Vec::new(),
            candidates: Vec::new(),
            without_votes: Vec::new(),
        };
        spoil(&mut view);
        let first = |count| (0..count).map(|index| Member::new(format!("node{index}"), key(index))).collect();
        let change =
            CommitteeChange { epoch: Epoch(1), ordering: ordering.to_owned(), members: first(members) };
        let present = EpochRecord {
            epoch: Epoch(1),
            ordering: "pbft".to_owned(),
            model: FaultModel::Byzantine,
            base: Height(0),
            members: first(4),
        };
        let model = Ordering::from_name(ordering).and_then(fault_model).unwrap();
        look(&NextCommittee { readiness: &view, present: &present, change: &change, model })
    }

    #[test]
    fn a_next_committee_without_a_ready_quorum_is_reported_with_its_unready_members() {
        let without = |ordering: &str, members, spoil: &dyn Fn(&mut ReadinessView)| {
            inspect_next_committee(ordering, members, spoil, |next| next.quorum_problem().unwrap())
        };
        assert_eq!(without("pbft", 4, &|_| {}), None);
        // Under PBFT one of four members may be away. Of five members four must vote, and the fifth is new.
        assert_eq!(without("pbft", 4, &|view| view.members[3].votes = false), None);
        assert_eq!(without("pbft", 5, &|_| {}), None);
        let reason = without("pbft", 5, &|view| view.members[1].answer = MemberAnswer::NotConnected).unwrap();
        assert_eq!(
            reason,
            "under pbft 4 of 5 members must vote, and 3 are ready: node1 does not respond; node4 joins with this change, \
             and no node with its key is connected"
        );
        assert_eq!(without("paxos", 5, &|view| view.members[1].answer = MemberAnswer::NotConnected), None);
        let lag = without("zab", 3, &|view| {
            view.members[0].height = Some(Height(9));
            view.members[1].votes = false;
        });
        assert!(lag.unwrap().ends_with("node0 is at block 9, and the tip is 100; node1 does not vote"));
    }

    #[test]
    fn a_joining_member_is_ready_only_if_a_connected_node_can_vote_with_its_key_and_incarnation() {
        let judged = |spoil: &dyn Fn(&mut ReadinessView)| {
            inspect_next_committee("pbft", 5, spoil, |next| {
                (
                    next.reason_not_ready(&next.change.members[4]).is_none(),
                    next.joining_member_warnings(true).concat(),
                )
            })
        };
        let with = |incarnation, replaces| {
            judged(&|view| {
                view.candidates.push(CandidateView {
                    key: key(4),
                    height: Height(100),
                    incarnation,
                    replaces,
                });
            })
        };
        assert_eq!(with(Some(0), None), (true, String::new()));
        for ((is_ready, doubt), expected, words) in [
            (with(None, None), true, "incarnation of node4 is unknown"),
            (with(Some(1), None), false, "another incarnation"),
            (with(Some(0), Some(key(1))), false, "next key of a member"),
            (judged(&|view| view.without_votes.push(key(4))), false, "synod validator rejoin node4"),
            (judged(&|_| {}), false, "no node with its key"),
        ] {
            assert!(is_ready == expected && doubt.contains(words), "{doubt}");
        }
    }

    #[test]
    fn members_whose_release_lacks_the_new_ordering_are_reported() {
        let outdated = |ordering: &str, spoil: &dyn Fn(&mut ReadinessView)| {
            inspect_next_committee(ordering, 4, spoil, |next| next.outdated_release_problem())
        };
        assert_eq!(outdated("zab", &|_| {}), None);
        let newer = |view: &mut ReadinessView| {
            for member in &mut view.members[1..] {
                member.orderings.push("fast-paxos".to_owned());
            }
        };
        assert_eq!(outdated("fast-paxos", &newer).unwrap(), "the release of node0 does not know fast-paxos");
    }

    #[test]
    fn a_member_that_a_node_of_0_9_0_reports_as_old_counts_as_not_connected() {
        let answer: MemberAnswer = serde_json::from_str(r#""old_release""#).unwrap();
        assert_eq!(answer, MemberAnswer::NotConnected);
    }

    #[test]
    fn keeping_a_proven_byzantine_member_under_a_crash_tolerant_ordering_is_reported() {
        let caught = |view: &mut ReadinessView| {
            let name = "node3".to_owned();
            let proves = "attested two blocks at one place".to_owned();
            view.caught.push(CaughtView { name, key: key(3), epoch: 0, proves });
        };
        assert!(
            inspect_next_committee("paxos", 4, caught, |next| next.byzantine_members_problem())
                .unwrap()
                .contains("node3 attested two blocks")
        );
        assert_eq!(
            inspect_next_committee("paxos", 3, caught, |next| next.byzantine_members_problem()),
            None,
            "the same change removes it"
        );
        assert_eq!(inspect_next_committee("pbft", 4, caught, |next| next.byzantine_members_problem()), None);
    }

    #[test]
    fn a_committee_size_with_a_redundant_member_gets_an_explanatory_note() {
        let wasted = |ordering: &str, members| {
            inspect_next_committee(ordering, members, |_| {}, |next| next.redundant_member_note())
        };
        assert_eq!(
            wasted("paxos", 4).unwrap(),
            "under paxos 4 members tolerate 1 failure, as 3 do, but 3 must agree instead of 2"
        );
        assert_eq!([wasted("paxos", 3), wasted("fast-paxos", 4), wasted("pbft", 4)], [None, None, None]);
    }
}
