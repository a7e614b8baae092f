//! Table-driven tests that check the message and the suggested command for each problem.

use synod_types::{Address, Height, PublicKey};

use super::*;

/// A member's state as a letter: `m` is this node, `v` votes, `s` is silent, `l` lost its memory, `L` is this
/// node without its memory, `b` stays behind, `h` is stalled.
fn view(quorum: u32, letters: &str) -> CommitteeView {
    let member = |(index, letter): (usize, char)| MemberView {
        index: u8::try_from(index).expect("few members"),
        name: format!("node{index}"),
        key: PublicKey([0; 32]),
        address: Address::ZERO,
        incarnation: 0,
        connected: matches!(letter, 'm' | 'v' | 'b' | 'L'),
        this_node: matches!(letter, 'm' | 'L'),
        height: None,
        votes: matches!(letter, 'l' | 'L').then_some(false),
        peer_id: None,
        addresses: Vec::new(),
        stalled: letter == 'h',
        lagging: letter == 'b',
        clock_ahead_seconds: None,
        no_vote: None,
        connected_to: None,
    };
    CommitteeView {
        epoch: 0,
        base: Height(0),
        ordering: "pbft".to_owned(),
        faults: 1,
        quorum,
        members: letters.chars().enumerate().map(member).collect(),
        height: Height(9),
        ends: false,
    }
}

struct Case {
    members: &'static str,
    waited: Option<u64>,
    head_age: u64,
    failed_leaders: u64,
    /// The code, whether it stops payments, a part of the sentence, and a part of the hint.
    warnings: &'static [(&'static str, bool, &'static str, &'static str)],
}

const CALM: Case = Case { members: "mvvv", waited: None, head_age: 1_000, failed_leaders: 0, warnings: &[] };

#[test]
fn each_committee_problem_yields_the_expected_warning_and_hint() {
    let table = [
        CALM,
        // A busy committee always has waiting transactions.
        Case { waited: Some(60), head_age: 1, ..CALM },
        Case {
            members: "mvvb",
            warnings: &[(
                "member_lagging",
                false,
                "node3 is connected, but lagging: the committee stops if",
                "MTU",
            )],
            ..CALM
        },
        // Heights are self-reported, so they never show that a quorum is lost.
        Case {
            members: "mbbs",
            warnings: &[
                (
                    "member_missing",
                    false,
                    "3 are needed: without node3, the committee depends on",
                    "start it again",
                ),
                ("member_lagging", false, "node1 and node2 are connected, but lagging", "synod doctor"),
            ],
            ..CALM
        },
        Case {
            members: "mvvs",
            warnings: &[(
                "member_missing",
                false,
                "without node3, and stops if one more fails",
                "start it again",
            )],
            ..CALM
        },
        Case {
            members: "mvss",
            waited: Some(60),
            warnings: &[(
                "no_quorum",
                true,
                "2 of 4 members take part, but 3 are needed",
                "start the missing",
            )],
            ..CALM
        },
        Case {
            members: "mvvs",
            waited: Some(60),
            warnings: &[
                ("undecided", true, "no block came", "synod chain peers"),
                ("member_missing", false, "the committee is without node3", "start it again"),
            ],
            ..CALM
        },
        Case {
            members: "mvvh",
            warnings: &[("member_missing", false, "continues without node3", "check the disk of node3")],
            ..CALM
        },
        Case {
            members: "mvsh",
            warnings: &[(
                "no_quorum",
                true,
                "Not connected: node2. Stalled: node3",
                "check the disk of node3",
            )],
            ..CALM
        },
        Case {
            members: "hhhh",
            warnings: &[("no_quorum", true, "0 of 4 members take part", "check the disk")],
            ..CALM
        },
        Case {
            members: "ssss",
            waited: Some(10),
            warnings: &[
                ("undecided", true, "no block came", "synod chain peers"),
                ("members_unseen", false, "cannot see the members", "query a member"),
            ],
            ..CALM
        },
        Case {
            members: "mvvl",
            warnings: &[
                ("member_missing", false, "without node3", "synod validator rejoin"),
                ("member_without_vote", false, "node3 does not vote", "synod validator rejoin node3"),
            ],
            ..CALM
        },
        Case {
            members: "vvvL",
            warnings: &[
                ("member_missing", false, "without node3", "synod validator rejoin"),
                ("no_vote", false, "this node is member node3 and does not vote", "rejoin node3"),
            ],
            ..CALM
        },
        Case {
            members: "mvll",
            failed_leaders: 7,
            warnings: &[(
                "quorum_lost",
                true,
                "node2 and node3 lost the record of how they voted",
                "synod validator balances",
            )],
            ..CALM
        },
        Case {
            members: "mvsl",
            warnings: &[
                ("no_quorum", true, "Not connected: node2; node3 cannot vote", "start the missing"),
                ("member_without_vote", false, "node3 does not vote", "rejoin node3"),
            ],
            ..CALM
        },
        Case {
            waited: Some(25),
            failed_leaders: 3,
            warnings: &[("undecided", true, "waited for 25 s and no block came", "synod chain peers")],
            ..CALM
        },
        Case {
            waited: Some(2),
            failed_leaders: 1,
            warnings: &[("view_change", true, "changes its leader: it waits for a leader", "wait")],
            ..CALM
        },
    ];
    for case in table {
        let view = view(3, case.members);
        let found = of_committee(&CommitteeFacts {
            view: &view,
            oldest_wait_seconds: case.waited,
            head_age_seconds: case.head_age,
            failed_leaders: case.failed_leaders,
            waits_for: "a leader",
        });
        assert_eq!(found.len(), case.warnings.len(), "{}: {found:?}", case.members);
        for (found, (code, stops, sentence, hint)) in found.iter().zip(case.warnings) {
            assert_eq!((found.code.as_str(), found.stops), (*code, *stops), "{}", case.members);
            assert!(found.sentence.contains(sentence), "{}: {}", case.members, found.sentence);
            assert!(found.hint.contains(hint), "{}: {}", case.members, found.hint);
        }
    }
}

/// A node that joined with one address is connected to one member.
#[test]
fn a_follower_does_not_report_members_as_offline_without_evidence() {
    let codes = |view: &CommitteeView| -> Vec<String> {
        let facts = CommitteeFacts {
            view,
            oldest_wait_seconds: None,
            head_age_seconds: 0,
            failed_leaders: 0,
            waits_for: "transactions",
        };
        of_committee(&facts).into_iter().map(|concern| concern.code).collect()
    };
    let mut view = view(3, "vsss");
    assert_eq!(codes(&view), [""; 0], "the member does not tell whom it is connected to");
    view.members[0].connected_to = Some(vec![1, 2, 3]);
    assert_eq!(codes(&view), [""; 0]);
    view.members[0].connected_to = Some(vec![1]);
    assert_eq!(codes(&view), ["no_quorum"]);
    view.members[0].connected = false;
    assert_eq!(codes(&view), ["members_unseen"]);
    assert_eq!(voters(&view), None);
}

#[test]
fn a_follower_believes_a_stalled_member_rather_than_the_reports_about_it() {
    let mut view = view(3, "vssh");
    view.members[0].connected_to = Some(vec![1, 2, 3]);
    assert_eq!(voters(&view), Some(vec![0, 1, 2]));
}

#[test]
fn a_follower_counts_only_one_side_of_a_partition() {
    let mut view = view(3, "vvvv");
    for (member, neighbour) in view.members.iter_mut().zip([1, 0, 3, 2]) {
        member.connected_to = Some(vec![neighbour]);
    }
    assert_eq!(voters(&view), Some(vec![2, 3]));
    view.members[0].connected_to = Some(vec![1, 2]);
    assert_eq!(voters(&view), Some(vec![0, 1, 2, 3]));
}

#[test]
fn the_warning_states_how_many_more_member_failures_the_committee_tolerates() {
    let sentence = |members: &str, quorum| {
        let view = view(quorum, members);
        let facts = CommitteeFacts {
            view: &view,
            oldest_wait_seconds: None,
            head_age_seconds: 0,
            failed_leaders: 0,
            waits_for: "transactions",
        };
        of_committee(&facts).remove(0).sentence
    };
    assert!(sentence("mvvvvvs", 5).contains("can lose one more"));
    assert!(sentence("mvvvvbs", 5).contains("stops if one more fails"));
    assert!(sentence("mvvvvvvvvs", 7).contains("can lose 2 more"));
}

#[test]
fn a_lagging_member_is_no_voter() {
    assert_eq!(voters(&view(3, "mbvs")), Some(vec![0, 2]));
}

#[test]
fn a_wrong_clock_is_blamed_on_this_node_only_by_a_majority() {
    let cases: [(&[i64], &[&str]); 8] = [
        (&[], &[]),
        (&[59, -59, 3], &[]),
        (&[0, 1, 600], &["the clock of node3 is 10 minutes ahead of this node's"]),
        (&[-300], &["the clock of node1 is 5 minutes behind this node's"]),
        (&[0, 600, 600], &["the clock of node2", "the clock of node3"]),
        (&[600, 601, 600], &["this node's clock is 10 minutes behind those of most"]),
        (&[-600, -600], &["this node's clock is 10 minutes ahead of those of most"]),
        (&[i64::MIN, i64::MAX], &["the clock of node1", "the clock of node2"]),
    ];
    for (offsets, expected) in cases {
        let mut view = view(3, "mvvv");
        for (member, seconds) in view.members[1..].iter_mut().zip(offsets) {
            member.clock_ahead_seconds = Some(*seconds);
        }
        let found = diagnose_member_clocks(&view);
        assert_eq!(found.len(), expected.len(), "{offsets:?}: {found:?}");
        for (concern, start) in found.iter().zip(expected) {
            assert!(concern.sentence.starts_with(start) && !concern.stops, "{concern:?}");
        }
    }
}
