//! Describes what a follower (a node outside the committee) cannot do because it reaches too few members.
//!
//! A follower may receive all blocks through another follower. Its missing connections then say nothing about the
//! members, so these messages blame none of them.

use super::is_member;
use crate::codes;
use crate::types::{ApiError, CommitteeView, Concern, ErrorCode};

/// Returns the error for a request that needs the responses of a quorum, if a follower has `reached` fewer members.
pub fn unreachable_quorum_error(reached: usize, members: usize, quorum: usize) -> Option<ApiError> {
    (reached < quorum).then(|| {
        let message = format!(
            "this node is a follower that reaches {reached} of {members} members, but the request needs {quorum}: \
             query a member"
        );
        ApiError::new(ErrorCode::NotReady, message)
    })
}

/// Returns the health warning for a follower whose peers are all disconnected or stalled.
pub fn isolated_follower_warning() -> Concern {
    let sentence = "this node cannot see the members, because its peers are disconnected or stalled: no payment \
                    becomes final through it";
    let hint =
        "check this node's network connection, and run `synod doctor --rpc http://HOST:8545` for its peers";
    Concern::new(codes::NO_QUORUM, true, sentence.to_owned(), hint)
}

/// Returns a health warning if this node is a follower that is connected to no working member.
pub(super) fn diagnose_no_reachable_member(view: &CommitteeView) -> Option<Concern> {
    if is_member(view) || view.members.iter().any(|member| member.connected) {
        return None;
    }
    let sentence = "this node cannot see the members, so it notices a halted chain only when a payment waits";
    let hint = "to check the committee, query a member: `synod doctor --rpc http://HOST:8545`";
    Some(Concern::new(codes::MEMBERS_UNSEEN, false, sentence.to_owned(), hint))
}
