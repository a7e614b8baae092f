//! Determines whether a signed committee change is pending, has taken effect, or is void.
//!
//! The ledger rejects applied and void changes with the same reason: their epoch has ended. The difference
//! matters, because a mint that took effect must not be signed again. This module therefore reads the last
//! block of each epoch that has ended since the change was signed.

use serde_json::json;
use synod_api::types::{BlockReference, BlockTransactions, BlockView};
use synod_types::committee::{
    Approval, COMMITTEE_ADDRESS, CommitteeChange, EpochRecord, MEMBERS_LIMIT, SignedChange,
};
use synod_types::{Epoch, Height};

use super::change::CurrentCommittee;
use crate::client::{Node, Settle};
use crate::failure::{Exit, Failure, Outcome};
use crate::wallet::effect::change_made_by;

/// The outcome of a signed committee change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ChangeStatus {
    /// The change's epoch is still current, so the change can still be submitted.
    Pending,
    /// The change took effect in the block at this height.
    Made(Height),
    /// A different change ended the epoch, in block `at`. `repeated` is the block in which another change
    /// made the same amendments, if any did.
    Void { at: Height, repeated: Option<Height> },
    /// The change's epoch has ended, but the node has pruned the block that shows which change ended it.
    Pruned,
    /// The change is void, but the node lags behind epochs that the wallet has seen, so a later change may
    /// have repeated it.
    Stale,
    /// The change is for a future epoch. The value is the node's current epoch.
    Ahead(Epoch),
    /// The change was signed for a different network.
    Foreign,
}

/// Returns `None` if the change is still pending, and otherwise an error value that explains its outcome and
/// the next step.
///
/// # Errors
/// Fails if the node does not respond.
pub(super) fn unless_pending(current: &CurrentCommittee, signed: &SignedChange) -> Outcome<Option<Failure>> {
    Ok(failure(ask(current, signed)?, signed.change.epoch))
}

/// Returns `None` if the change has certainly had no effect: it is pending, or it is void and no other change
/// repeated it. Otherwise returns an error value that explains the outcome.
pub(super) fn unless_without_effect(
    current: &CurrentCommittee,
    signed: &SignedChange,
) -> Outcome<Option<Failure>> {
    Ok(match ask(current, signed)? {
        ChangeStatus::Void { repeated: None, .. } => None,
        change_status => failure(change_status, signed.change.epoch),
    })
}

/// Returns true if `failure` reports that the change has already taken effect.
pub(super) fn is_made(failure: &Failure) -> bool {
    // Check the code first: a node controls the details of its own rejections, which have other codes.
    matches!(failure.code(), "bad_change" | "transaction_failed")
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
    let failure = Failure::new(Exit::Refused, "bad_change", message).hint(hint);
    Some(failure.details(json!({"state": state, "height": height})))
}

/// Returns true if the change has approvals but none is valid on this network.
///
/// The members of the change's epoch are no longer known, so each signature is checked against the current
/// members and the members that the change lists.
pub(super) fn is_foreign(current: &CurrentCommittee, signed: &SignedChange) -> bool {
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

fn ask(current: &CurrentCommittee, signed: &SignedChange) -> Outcome<ChangeStatus> {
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
    let pruned = node.status().settle()?.base_height;
    let mut at = present.base;
    let mut repeated = None;
    // Walk backwards through the last block of each epoch, until reaching the epoch that the change was
    // signed in.
    while at > pruned {
        let block = node.checked_block(BlockReference::Height(at), true)?.value;
        if !block.settled {
            break;
        }
        let (position, Some(made)) = (block.commitment.position, made_in(node, &block)?) else { break };
        if made == *change {
            return Ok(ChangeStatus::Made(at));
        }
        if !change.amendments().is_empty() && made.amendments() == change.amendments() {
            repeated = Some(at);
        }
        if position.epoch <= change.epoch {
            return Ok(if is_foreign(current, signed) {
                ChangeStatus::Foreign
            } else if repeated.is_none() && node.has_proven_beyond(present.epoch) {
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
fn made_in(node: &Node, block: &BlockView) -> Outcome<Option<CommitteeChange>> {
    let BlockTransactions::Full(transactions) = &block.transactions else { return Ok(None) };
    for transaction in transactions.iter().filter(|one| one.to == Some(COMMITTEE_ADDRESS)) {
        if let Some(signed) = change_made_by(&node.checked_transaction(transaction.id)?.value) {
            return Ok(Some(signed.change));
        }
    }
    Ok(None)
}
