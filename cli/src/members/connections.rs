//! Finds the pairs of running members that are not connected, from the lists of connections that the members sign.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use synod_api::types::{CommitteeView, MemberView, NoVote};
use synod_client::failure::Outcome;

use crate::output::escape_line;

/// The polling interval while waiting for members to connect to each other.
const PAUSE: Duration = Duration::from_millis(100);

/// Returns a message with advice for each pair of running members that remain disconnected.
///
/// Members report their connections about once a second, and dial each other within seconds of a start or a
/// committee change. This function therefore polls until all members are connected or `time_limit` expires. A
/// new epoch starts without reports, so it also waits for every member to report. That wait is limited to
/// `reports`, because a member may be down.
///
/// # Errors
/// Fails if `ask` fails.
pub(crate) fn lasting_disconnection_warnings(
    mut ask: impl FnMut() -> Outcome<CommitteeView>,
    time_limit: Duration,
    reports: Duration,
) -> Outcome<Vec<String>> {
    let begun = Instant::now();
    loop {
        let view = ask()?;
        let apart = disconnection_warnings(&view);
        let waited = begun.elapsed();
        let is_known = waited >= reports || view.members.iter().all(|member| member.connected_to.is_some());
        if waited >= time_limit || apart.is_empty() && is_known {
            return Ok(apart);
        }
        std::thread::sleep(PAUSE);
    }
}

/// Returns a message for each pair of running members that are currently disconnected. The list is also empty
/// if no member has reported its connections. Stalled members are skipped, because the reports omit them.
pub(crate) fn disconnection_warnings(view: &CommitteeView) -> Vec<String> {
    let running = running_members(view);
    // Other members leave a stalled or waiting member out of their reports, even if they are connected to it.
    let is_reported = |member: &&MemberView| !member.stalled && member.no_vote != Some(NoVote::Copied);
    let members: Vec<&MemberView> =
        view.members.iter().filter(|member| running.contains(&member.index)).filter(is_reported).collect();
    let pairs = members
        .iter()
        .enumerate()
        .flat_map(|(at, first)| members[at + 1..].iter().map(move |second| (*first, *second)));
    pairs
        .filter(|(first, second)| are_disconnected(first, second))
        .map(|(first, second)| describe_disconnection(first, second))
        .collect()
}

/// Returns the indexes of the members known to be running: the queried node, and every member reachable from
/// it through reported connections. The stale report of an unreachable member is ignored.
pub(crate) fn running_members(view: &CommitteeView) -> BTreeSet<u8> {
    let is_here = |member: &&MemberView| member.this_node || member.connected || member.votes.is_some();
    let mut running: BTreeSet<u8> = view.members.iter().filter(is_here).map(|member| member.index).collect();
    let mut waiting: Vec<u8> = running.iter().copied().collect();
    while let Some(index) = waiting.pop() {
        let reported_peers =
            view.members.get(usize::from(index)).and_then(|member| member.connected_to.as_ref());
        let exists = |other: &&u8| usize::from(**other) < view.members.len();
        waiting.extend(
            reported_peers.into_iter().flatten().filter(exists).filter(|other| running.insert(**other)),
        );
    }
    running
}

/// Returns true if at least one of the two members has reported its connections, and neither lists the other.
fn are_disconnected(first: &MemberView, second: &MemberView) -> bool {
    let names = |member: &MemberView, other: &MemberView| {
        let is_heard = member.this_node && other.connected;
        is_heard || member.connected_to.as_ref().is_some_and(|others| others.contains(&other.index))
    };
    let is_known = first.connected_to.is_some() || second.connected_to.is_some();
    is_known && !names(first, second) && !names(second, first)
}

fn describe_disconnection(first: &MemberView, second: &MemberView) -> String {
    let first_name = escape_line(&first.name);
    let second_name = escape_line(&second.name);
    let help = match (first.addresses.first(), second.addresses.first()) {
        (None, None) => {
            "neither announces an address: start one of them with `synod node --p2p-announce HOST:PORT`, or set \
                         p2p.announce in its node.toml"
                .to_owned()
        }
        (Some(address), _) => {
            format!("{first_name} announces the address {address}: check that {second_name}'s machine can connect to it")
        }
        (None, Some(address)) => {
            format!("{second_name} announces the address {address}: check that {first_name}'s machine can connect to it")
        }
    };
    format!("{first_name} and {second_name} are not connected to each other; {help}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::members::fixture::{committee, member};

    #[test]
    fn members_that_connect_within_the_grace_period_are_not_reported_as_disconnected() {
        let view = |of_rome: &[u8]| {
            committee(vec![
                member(0, "paris", Some(&[1, 2])),
                member(1, "oslo", Some(&[0])),
                member(2, "rome", Some(of_rome)),
            ])
        };
        let mut asked = 0;
        let connecting = || {
            asked += 1;
            Ok(view(if asked < 3 { &[0] } else { &[0, 1] }))
        };
        let minute = Duration::from_mins(1);
        assert_eq!(lasting_disconnection_warnings(connecting, minute, Duration::ZERO), Ok(Vec::new()));
        let apart =
            lasting_disconnection_warnings(|| Ok(view(&[0])), Duration::ZERO, Duration::ZERO).unwrap();
        assert!(apart[0].starts_with("oslo and rome are not connected"), "{apart:?}");
    }

    /// At the start of an epoch, no member has reported its connections yet. The lack of reports must not be
    /// taken to mean that all members are connected.
    #[test]
    fn members_that_have_not_reported_are_waited_for() {
        let mut asked = 0;
        let reporting = || {
            asked += 1;
            let others: Option<&[u8]> = match asked {
                1 | 2 => None,
                3 => Some(&[0]),
                _ => Some(&[0, 1, 2]),
            };
            Ok(committee(vec![
                member(0, "paris", Some(&[1, 2])),
                member(1, "oslo", others),
                member(2, "rome", others),
            ]))
        };
        let minute = Duration::from_mins(1);
        assert_eq!(lasting_disconnection_warnings(reporting, minute, minute), Ok(Vec::new()));
        assert_eq!(asked, 4, "it asks until all have reported, and are connected");
    }

    #[test]
    fn disconnection_of_a_member_without_a_report_is_detected_only_from_other_members_reports() {
        let mut unreported = [member(1, "oslo", None), member(2, "rome", None)];
        unreported.iter_mut().for_each(|member| member.connected = true);
        let [oslo, rome] = unreported;
        let mut view = committee(vec![member(0, "paris", Some(&[1, 2])), oslo, rome]);
        assert_eq!(disconnection_warnings(&view), Vec::<String>::new(), "nobody knows of oslo and rome");
        view.members[1].connected_to = Some(vec![0]);
        assert_eq!(disconnection_warnings(&view).len(), 1, "oslo reports that it does not reach rome");
    }
}
