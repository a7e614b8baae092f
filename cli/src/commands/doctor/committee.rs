//! Implements the checks of `synod doctor` for a committee network. An idle chain is healthy on such a
//! network, because members produce blocks on demand.

use std::time::Duration;

use synod_api::codes;
use synod_api::diagnosis::{self, Answer, CommitteeFacts, Witness};
use synod_api::types::{CommitteeView, Concern, EvidenceView, MemberView, NoVote, StatusView};
use synod_client::failure::{Failure, Outcome};
use synod_types::committee::{FaultModel, Quorums, fault_model};
use synod_types::genesis::Ordering;

use super::{HealthyReport, check_synced_and_ready, concern_failure, data_directories, now_seconds};
use crate::context::{Context, RespondingNode};
use crate::members::connections::lasting_disconnection_warnings;
use crate::output::{escape_line, shell_quote};

/// The grace period in which members may connect to each other before the doctor reports them as
/// disconnected.
const CONNECT_GRACE_PERIOD: Duration = Duration::from_secs(3);

/// Checks whether the committee can process transactions, and how many more faults it tolerates.
///
/// `witnesses` are the nodes that were queried directly, and `network_concerns` lists the problems that their responses
/// revealed.
///
/// # Errors
/// Fails with the problem that blocks transactions or keeps the queried node from voting.
pub(super) fn check_health(
    context: &Context,
    answering: &RespondingNode,
    witnesses: &[Witness],
    network_concerns: &[Concern],
    warnings: &mut Vec<String>,
) -> Outcome<HealthyReport> {
    let status = &answering.status;
    check_synced_and_ready(status)?;
    let mut view = answering.node.validators()?;
    let evidence = answering.node.evidence().unwrap_or_default();
    if let Some(fork) = fork_in_evidence(&view.ordering, view.epoch, &evidence) {
        return Err(concern_failure(&fork));
    }
    mark_if_not_voting(&mut view, status, true);
    // A member that lost its vote journal appears offline to other members, so use its own status.
    for witness in witnesses {
        if let Answer::Status(other) = &witness.answer {
            mark_if_not_voting(&mut view, other, false);
        }
    }
    // The connections of directly queried nodes were already compared. For the other members, rely on their
    // relayed reports.
    let is_witness = |name: &str| witnesses.iter().any(|witness| witness.name == name);
    if !view.members.iter().all(|member| is_witness(&member.name)) {
        let query_committee = || answering.node.validators().map_err(Failure::from);
        warnings.extend(lasting_disconnection_warnings(
            query_committee,
            CONNECT_GRACE_PERIOD,
            Duration::ZERO,
        )?);
    }
    // Do not warn twice about a clock that was already compared with this machine's.
    if network_concerns.iter().any(|concern| concern.code == codes::CLOCK) {
        for member in view.members.iter_mut().filter(|member| is_witness(&member.name)) {
            member.clock_ahead_seconds = None;
        }
    }
    let byzantine_members = byzantine_members(context, &view, status, &evidence);
    warnings.splice(
        0..0,
        byzantine_members.iter().map(|(name, misbehaviour)| {
            format!("{} has misbehaved{misbehaviour}; {}", escape_line(name), removal_advice(&view, name))
        }),
    );
    let mut concerns = concerns(&view, status);
    let cause = network_concerns
        .iter()
        .find(|concern| [codes::OTHER_GENESIS, codes::TWO_MACHINES].contains(&concern.code.as_str()));
    let specific_hint = match cause {
        Some(cause) => Some(cause.hint.as_str()),
        None if are_disconnected_members_running(&view, witnesses) => Some(
            "all members are running, so repair the connections between them; `synod chain peers` \
             shows which are missing",
        ),
        None => None,
    };
    let non_voting_byzantine = byzantine_members
        .iter()
        .map(|(name, _)| name)
        .find(|name| view.members.iter().any(|member| member.name == **name && member.votes == Some(false)));
    // Replace generic hints where the cause is known. A Byzantine member must never be advised to rejoin.
    for concern in &mut concerns {
        if let Some(member_name) = non_voting_byzantine
            && concern.advises_rejoin
        {
            concern.hint = removal_advice(&view, member_name);
        } else if let Some(specific_hint) = specific_hint
            && [codes::MEMBER_MISSING, codes::NO_QUORUM].contains(&concern.code.as_str())
        {
            specific_hint.clone_into(&mut concern.hint);
        }
    }
    // The first serious problem becomes the error, and all others become warnings.
    let fatal_index = concerns.iter().position(|concern| concern.stops || concern.code == codes::NO_VOTE);
    let others = concerns.iter().enumerate().filter(|(index, _)| Some(*index) != fatal_index);
    warnings.extend(others.map(|(_, concern)| format!("{}; {}", concern.sentence, concern.hint)));
    match fatal_index {
        Some(index) => Err(concern_failure(&concerns[index])),
        None => Ok(HealthyReport::new(healthy_summary(status))),
    }
}

/// Returns the fork that the `evidence` reveals in the current `epoch`.
///
/// A peer may have shown a certificate of the other branch. Besides, under an ordering that tolerates only crashes, every
/// contradiction is a signature for each of two blocks at one height, and one such member is enough to make both blocks
/// final. The usual cause is a restored vote journal, so nobody is blamed.
fn fork_in_evidence(ordering: &str, epoch: u64, evidence: &[EvidenceView]) -> Option<Concern> {
    for item in evidence {
        if let EvidenceView::Divergence(view) = item
            && view.both_final
            && view.position.epoch.0 == epoch
        {
            let sides = format!("this node has {}, and a peer has {}", view.ours, view.theirs);
            let mut fork = diagnosis::of_fork(view.height.0, &escape_line(&sides));
            fork.hint += &format!(
                ". If `synod chain audit` shows that all members agree, the peer is a follower on an abandoned branch: \
                 repair that follower, and delete evidence/fork-epoch-{epoch}.json on each member"
            );
            return Some(fork);
        }
    }

    let is_mutant = cfg!(test) && synod_types::mutant::active("doctor-blames-restored-member");
    if Ordering::from_name(ordering).and_then(fault_model) != Some(FaultModel::Crash) || is_mutant {
        return None;
    }
    let is_current =
        |item: &EvidenceView| matches!(item, EvidenceView::Contradiction(proof) if proof.epoch == epoch);
    if !evidence.iter().any(is_current) {
        return None;
    }
    let sentence = "members may hold different final blocks: two blocks were signed at one height, as happens after a \
                    vote journal is restored from a backup";
    let hint = "compare all members' data directories with `synod chain audit`, and see \"After a fork\" in \
                docs/recovery.md. If their chains agree, rejoin the member that `synod chain evidence` names";
    Some(Concern::new(codes::FORK, true, sentence.to_owned(), hint))
}

/// Returns the members known to have been Byzantine in the current epoch. Each name comes with a description
/// of the misbehaviour, to append to a warning.
fn byzantine_members(
    context: &Context,
    view: &CommitteeView,
    status: &StatusView,
    evidence: &[EvidenceView],
) -> Vec<(String, String)> {
    let misbehaviour_of = |member: &MemberView| {
        let proven = evidence.iter().find_map(|item| match item {
            EvidenceView::Contradiction(proof)
                if (proof.epoch, proof.member) == (view.epoch, member.index) =>
            {
                Some(format!(": it {}; `synod chain evidence` shows the proof", escape_line(&proof.proves)))
            }
            _ => None,
        });
        let staged_attack = || {
            data_directories::was_made_byzantine(context, status, &member.name)
                .then(|| " in `synod testnet attack`".to_owned())
        };
        Some((member.name.clone(), proven.or_else(staged_attack)?))
    };
    view.members.iter().filter_map(misbehaviour_of).collect()
}

/// Returns advice on removing or replacing a Byzantine member, whose key must not be trusted again.
fn removal_advice(view: &CommitteeView, member_name: &str) -> String {
    let model = Ordering::from_name(&view.ordering).and_then(fault_model);
    let member_name = shell_quote(member_name);
    let replace = format!("`synod validator replace {member_name}` replaces it with a new key");
    if model.is_some_and(|model| Quorums::new(view.members.len() - 1, model).is_ok()) {
        format!("`synod validator remove {member_name}` removes it, and {replace}")
    } else {
        replace
    }
}

/// Returns true if some validators appear disconnected from the queried node, although each of them responded
/// to a direct status request. They are then running, so `synod doctor` should advise repairing the
/// connections instead of starting them.
fn are_disconnected_members_running(view: &CommitteeView, witnesses: &[Witness]) -> bool {
    let is_running = |member: &&MemberView| {
        let is_member_status =
            |witness: &Witness| witness.name == member.name && matches!(witness.answer, Answer::Status(_));
        !member.stalled && witnesses.iter().any(is_member_status)
    };
    let is_missing = |member: &&MemberView| !member.connected && member.votes != Some(false);
    let missing: Vec<&MemberView> = view.members.iter().filter(is_missing).collect();
    !missing.is_empty() && missing.iter().all(is_running)
}

/// Marks a member as non-voting in `view` if that member's own status says that it does not vote.
fn mark_if_not_voting(view: &mut CommitteeView, status: &StatusView, is_queried_node: bool) {
    let votes = status.facts.get("votes").and_then(|text| text.parse::<bool>().ok());
    // A node that has not reached the current epoch does not yet know whether it votes in it.
    let is_in_current_epoch = status.facts.get("epoch").is_some_and(|epoch| *epoch == view.epoch.to_string());
    if votes != Some(false) || status.syncing.is_some() || !is_in_current_epoch {
        return;
    }
    if let Some(member) = view.members.iter_mut().find(|member| member.name == status.name) {
        member.votes = Some(false);
        member.no_vote = status.facts.get("no_vote").map(|name| NoVote::from_name(name));
        member.this_node |= is_queried_node;
    }
}

fn concerns(view: &CommitteeView, status: &StatusView) -> Vec<Concern> {
    let mut concerns = diagnosis::of_committee(&CommitteeFacts {
        view,
        oldest_wait_seconds: None,
        head_age_seconds: now_seconds().saturating_sub(status.head.time.seconds()),
        failed_leaders: diagnosis::failed_leaders(&status.facts),
        waits_for: &status.waits_for,
    });
    // Only the node knows how long its transactions have been pending, so adopt its own diagnosis, unless a
    // more serious problem was found above.
    let is_superseded = concerns.iter().any(|concern| concern.stops && concern.code != codes::VIEW_CHANGE);
    if let Some(undecided) = status.concerns.iter().find(|own| own.code == codes::UNDECIDED && !is_superseded)
    {
        // The warning that was built above would claim that the committee continues.
        concerns
            .retain(|concern| ![codes::VIEW_CHANGE, codes::MEMBER_MISSING].contains(&concern.code.as_str()));
        concerns.extend(status.concerns.iter().find(|own| own.code == codes::MEMBER_MISSING).cloned());
        concerns.insert(0, undecided.clone());
    }
    // Only the node knows whether any of its peers works.
    let cut_off = diagnosis::isolated_follower_warning();
    if status.concerns.contains(&cut_off) {
        concerns.retain(|concern| concern.code != codes::MEMBERS_UNSEEN);
        concerns.insert(0, cut_off);
    }
    concerns
}

fn healthy_summary(status: &StatusView) -> String {
    let height = status.head.height;
    let waiting = status.mempool.transactions;
    match waiting {
        0 => {
            format!("block {height} is the tip, and no transactions are waiting for the next one")
        }
        _ => format!(
            "block {height} is the tip, and {} waiting; ordering waits for {}",
            if waiting == 1 { "1 transaction is".to_owned() } else { format!("{waiting} transactions are") },
            status.waits_for
        ),
    }
}

#[cfg(test)]
mod tests {
    use synod_api::types::ContradictionView;
    use synod_types::{B256, Bytes, Height, mutant};

    use super::*;

    #[test]
    fn a_contradiction_under_a_crash_ordering_is_a_fork_that_blames_nobody() {
        let evidence = [EvidenceView::Contradiction(ContradictionView {
            id: B256::ZERO,
            epoch: 3,
            member: 1,
            name: "oslo".to_owned(),
            key: None,
            proves: "attested two blocks at one place".to_owned(),
            height: Height(6),
            seen_ms: 0,
            evidence: Bytes::new(),
        })];
        let fork = fork_in_evidence("zab", 3, &evidence).expect("a fork");
        assert!(fork.code == codes::FORK && !format!("{fork:?}").contains("oslo"), "{fork:?}");
        assert_eq!(fork_in_evidence("zab", 4, &evidence), None, "a rejoin has ended the epoch");
        assert_eq!(fork_in_evidence("pbft", 3, &evidence), None, "one faulty member cannot fork this chain");
        assert_eq!(
            mutant::with("doctor-blames-restored-member", || fork_in_evidence("zab", 3, &evidence)),
            None
        );
    }
}
