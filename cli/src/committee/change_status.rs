//! Determines whether a signed committee change is pending, has taken effect, or is void.
//!
//! The ledger rejects applied and void changes with the same reason: their epoch has ended. The difference
//! matters, because a mint that took effect must not be signed again. This module therefore reads the last
//! block of each epoch that has ended since the change was signed.

use serde_json::json;
use synod_api::codes;
use synod_api::types::{BlockReference, BlockTransactions, BlockView};
use synod_client::failure::{Exit, Failure, Outcome};
use synod_types::committee::{
    Approval, COMMITTEE_ADDRESS, CommitteeChange, EpochRecord, MEMBERS_LIMIT, SignedChange,
};
use synod_types::{Epoch, Height};
use synod_wallet::tokens::effect::applied_committee_change;

use super::change::CurrentCommittee;
use crate::client::Node;

/// The outcome of a signed committee change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ChangeStatus {
    /// The committee change can still be submitted, because the epoch for which it was signed has not ended.
    Pending,
    /// The committee change took effect in the block at this height.
    Made(Height),
    /// The committee change can no longer take effect: it was valid for one epoch, which a different change
    /// ended in block `at`. If another change has since made the same amendments, `repeated` is the height of
    /// its block.
    Void { at: Height, repeated: Option<Height> },
    /// It is unknown whether the committee change took effect. The epoch for which it was signed has ended,
    /// but the node has pruned that epoch's last block.
    Pruned,
    /// This committee change did not take effect, but an identical one may have done so later. The node
    /// cannot tell, because it has not reached the latest epoch that the wallet has seen.
    Stale,
    /// The committee change was signed for an epoch that the node has not reached. The value is the node's
    /// current epoch.
    Ahead(Epoch),
    /// The committee change was signed for a different network.
    Foreign,
}

/// Returns `None` if the signed committee change can still be submitted. Otherwise returns a `Failure` that
/// tells the user what became of the change, and what to do next.
///
/// # Errors
/// Fails if the node does not respond.
pub(super) fn failure_unless_pending(
    current: &CurrentCommittee,
    signed: &SignedChange,
) -> Outcome<Option<Failure>> {
    Ok(failure(query_status(current, signed)?, signed.change.epoch))
}

/// Returns `None` if it is certain that neither this committee change nor an identical one has taken effect.
/// Otherwise returns a `Failure` that explains what is known about the outcome.
pub(super) fn failure_if_possibly_applied(
    current: &CurrentCommittee,
    signed: &SignedChange,
) -> Outcome<Option<Failure>> {
    Ok(match query_status(current, signed)? {
        ChangeStatus::Void { repeated: None, .. } => None,
        change_status => failure(change_status, signed.change.epoch),
    })
}

/// Returns true if `failure` reports that the change has already taken effect.
pub(super) fn reports_change_applied(failure: &Failure) -> bool {
    // Check the code first: a node controls the details of its own rejections, which have other codes.
    matches!(failure.code(), codes::BAD_CHANGE | codes::TRANSACTION_FAILED)
        && failure.to_json()["error"]["details"]["state"] == "made"
}

fn failure(change_status: ChangeStatus, epoch: Epoch) -> Option<Failure> {
    let (state, height, message, hint) = match change_status {
        ChangeStatus::Pending => return None,
        ChangeStatus::Made(at) => (
            "made",
            Some(at),
            format!("this change was made already, in block {at}"),
            "nothing is left to do",
        ),
        ChangeStatus::Void { at, repeated: Some(later) } => (
            "void",
            Some(at),
            format!("this change is void, but an equal one took effect in block {later}"),
            "nothing is left to do, unless you want to apply the change twice",
        ),
        ChangeStatus::Void { at, repeated: None } => (
            "void",
            Some(at),
            format!(
                "this change is void, and had no effect: another one ended its epoch {epoch} in block {at}"
            ),
            "if you still want the change, make it again by repeating the command that created it",
        ),
        ChangeStatus::Pruned => (
            "unknown",
            None,
            format!(
                "epoch {epoch} has ended, and this node no longer has the block that shows whether \
                 this change ended it"
            ),
            "before you repeat the change, use --rpc to query a node that has all blocks, or check \
             `synod chain rules`",
        ),
        ChangeStatus::Stale => (
            "unknown",
            None,
            "this change had no effect, but the node is behind, so an equal one may have taken effect since"
                .to_owned(),
            "before you repeat the change, query another node with --rpc",
        ),
        ChangeStatus::Foreign => (
            "unknown",
            None,
            "no member of this network has signed this change, so it may be pending or in effect on \
             another network"
                .to_owned(),
            "use --rpc to query a node of the network that the change was signed for",
        ),
        ChangeStatus::Ahead(present) => (
            "unknown",
            None,
            format!("this change ends epoch {epoch}, and the node is in epoch {present}"),
            "the node is behind, or the file is for another network; check both with `synod chain \
             status`",
        ),
    };
    let failure = Failure::new(Exit::Refused, codes::BAD_CHANGE, message).hint(hint);
    Some(failure.details(json!({"state": state, "height": height})))
}

/// Returns true if the committee change appears to be for another network: it has signatures, but none is
/// valid on this one.
///
/// The committee that signed the change may have been replaced since. Each signature is therefore tried
/// against the keys of the current members, and of the members that the change proposes.
pub(super) fn is_for_other_network(current: &CurrentCommittee, signed: &SignedChange) -> bool {
    let is_for_this = |approval: &Approval| {
        let alone = SignedChange {
            change: signed.change.clone(),
            approvals: vec![Approval { member: 0, ..*approval }],
        };
        current.record.members.iter().chain(signed.change.members.iter().take(MEMBERS_LIMIT)).any(|member| {
            let record = EpochRecord { members: vec![member.clone()], ..current.record.clone() };
            alone.check_approvals(&record, current.genesis()).is_ok()
        })
    };
    !signed.approvals.is_empty() && !signed.approvals.iter().take(MEMBERS_LIMIT).any(is_for_this)
}

fn query_status(current: &CurrentCommittee, signed: &SignedChange) -> Outcome<ChangeStatus> {
    let change = &signed.change;
    let node = &current.session.node;
    let present = &current.record;
    if change.epoch >= present.epoch {
        return Ok(if change.epoch == present.epoch {
            ChangeStatus::Pending
        } else {
            ChangeStatus::Ahead(present.epoch)
        });
    }
    let pruned = node.status()?.base_height;
    let mut at = present.base;
    let mut repeated = None;
    // Walk backwards through the last block of each epoch, until reaching the epoch that the change was
    // signed in.
    while at > pruned {
        let block = node.checked_block(BlockReference::Height(at), true)?.value;
        if !block.settled {
            break;
        }
        let (position, Some(made)) = (block.commitment.position, change_applied_in(node, &block)?) else {
            break;
        };
        if made == *change {
            return Ok(ChangeStatus::Made(at));
        }
        if !change.amendments().is_empty() && made.amendments() == change.amendments() {
            repeated = Some(at);
        }
        if position.epoch <= change.epoch {
            return Ok(if is_for_other_network(current, signed) {
                ChangeStatus::Foreign
            } else if repeated.is_none() && node.has_proven_committee_after(present.epoch) {
                ChangeStatus::Stale
            } else {
                ChangeStatus::Void { at, repeated }
            });
        }
        at = Height(at.0.saturating_sub(position.slot.0.max(1)));
    }
    Ok(ChangeStatus::Pruned)
}

/// Returns the committee change that took effect in `block`, which is the last block of an epoch.
fn change_applied_in(node: &Node, block: &BlockView) -> Outcome<Option<CommitteeChange>> {
    let BlockTransactions::Full(transactions) = &block.transactions else { return Ok(None) };
    for transaction in transactions.iter().filter(|candidate| candidate.to == Some(COMMITTEE_ADDRESS)) {
        if let Some(signed) = applied_committee_change(&node.checked_transaction(transaction.id)?.value) {
            return Ok(Some(signed.change));
        }
    }
    Ok(None)
}
