//! Tests the decisions of the probes on constructed committees.
use synod_types::{Address, PublicKey};

use super::*;

const TIP: Height = Height(100);

/// Returns a healthy committee as member 0 sees it.
fn committee(size: u8, quorum: u32) -> (CommitteeView, Presences) {
    let member = |index| MemberView {
        index,
        name: format!("node{index}"),
        key: PublicKey([index; 32]),
        address: Address::ZERO,
        incarnation: 0,
        connected: true,
        this_node: index == 0,
        height: Some(TIP),
        votes: Some(true),
        stalled: false,
        lagging: false,
        clock_ahead_seconds: None,
        no_vote: None,
        peer_id: Some(format!("peer{index}")),
        addresses: Vec::new(),
        connected_to: None,
    };
    let view = CommitteeView {
        epoch: 0,
        base: Height(0),
        ordering: "paxos".to_owned(),
        faults: u32::from(size) - quorum,
        quorum,
        members: (0..size).map(member).collect(),
        height: TIP,
        ends: false,
    };
    (view, (1..size).map(|index| (MemberIndex(index), Presence::Voting(TIP))).collect())
}

#[test]
fn only_responsive_voting_synced_members_count_towards_the_quorum() {
    let table = [
        (Presence::Voting(Height(94)), None),
        (Presence::Voting(Height(u64::MAX)), None),
        (Presence::Voting(Height(93)), Some("is at block 93 of 100")),
        (Presence::NotVoting, Some("does not vote")),
        (Presence::Silent, Some("does not respond")),
    ];
    for (presence, problem) in table {
        let reason_among = |size| {
            let (view, mut presences) = committee(size, 3);
            presences.insert(MemberIndex(3), presence);
            missing_quorum(&view, &presences, TIP)
        };
        let counted = "without this node, 2 of 4 members can vote, but a quorum is 3";
        assert_eq!(reason_among(4), problem.map(|problem| format!("{counted}; node3 {problem}")));
        assert_eq!(reason_among(5), None);
    }
}

#[test]
fn stopping_a_member_of_a_committee_without_fault_tolerance_loses_the_quorum() {
    for size in [1, 2] {
        let (view, presences) = committee(size, size.into());
        assert!(missing_quorum(&view, &presences, TIP).is_some());
    }
}

#[test]
fn members_that_reach_only_this_node_form_no_quorum() {
    let (mut view, presences) = committee(3, 2);
    view.members[1].connected_to = Some(vec![0]);
    assert_eq!(missing_quorum(&view, &presences, TIP), None);
    view.members[2].connected_to = Some(vec![0]);
    assert!(missing_quorum(&view, &presences, TIP).unwrap().contains("node1 is connected to too few"));
}

#[test]
fn one_claimed_height_does_not_make_a_member_syncing() {
    for (size, quorum) in [(2, 2), (4, 3)] {
        let (mut view, _) = committee(size, quorum);
        view.members[1].height = Some(Height(u64::MAX));
        assert_eq!(sync_target(&view), None);
    }
    let (mut view, _) = committee(4, 3);
    view.members[1].height = Some(Height(u64::MAX));
    view.members[2].height = Some(Height(107));
    assert_eq!(sync_target(&view), Some(Height(107)));
}

#[test]
fn a_member_without_its_key_is_distinguished_from_a_follower() {
    let (mut view, _) = committee(4, 3);
    view.members[0].this_node = false;
    view.members[0].connected = false;
    let index_of = |name, peer_id| own_member(&view, name, peer_id).map(|member| member.index);
    assert_eq!(index_of("node0", "peer9"), Some(0));
    assert_eq!(index_of("renamed", "peer0"), Some(0));
    assert_eq!(index_of("follower", "peer9"), None);
    assert_eq!(index_of("node1", "peer9"), None);
}
