//! Builds the committees for tests of the members' connections.

use synod_api::types::{CommitteeView, MemberView};
use synod_types::{Address, Height, PublicKey};

pub(crate) fn member(index: u8, name: &str, connected_to: Option<&[u8]>) -> MemberView {
    MemberView {
        index,
        name: name.to_owned(),
        key: PublicKey([index; 32]),
        address: Address::ZERO,
        incarnation: 0,
        connected: connected_to.is_some_and(|others| others.contains(&0)),
        this_node: index == 0,
        height: None,
        votes: None,
        peer_id: None,
        addresses: Vec::new(),
        stalled: false,
        lagging: false,
        clock_ahead_seconds: None,
        no_vote: None,
        connected_to: connected_to.map(<[u8]>::to_vec),
    }
}

pub(crate) fn committee(members: Vec<MemberView>) -> CommitteeView {
    CommitteeView {
        epoch: 1,
        base: Height(0),
        ordering: "pbft".to_owned(),
        faults: 1,
        quorum: 3,
        members,
        height: Height(0),
        ends: false,
    }
}
