//! Whether a change is pending, made or void.
//!
//! The ledger gives one reason for both of the last two: the change's epoch has ended. But a mint that was made must not be
//! signed again. So the command reads the blocks that have ended epochs since.

use serde_json::json;
use synod_api::types::{BlockReference, BlockTransactions, BlockView};
use synod_types::committee::{
    Approval, COMMITTEE_ADDRESS, CommitteeChange, EpochRecord, MEMBERS_LIMIT, SignedChange,
};
use synod_types::{Epoch, Height};

use super::change::Standing;
use crate::client::{Node, Settle};
use crate::failure::{Exit, Failure, Outcome};
use crate::wallet::effect::change_made_by;

/// What became of a change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Fate {
    /// Its epoch goes on.
    Pending,
    /// It took effect with this block.
    Made(Height),
    /// Another change ended its epoch with the block `at`. The same amendments may have been made by a later one.
    Void { at: Height, repeated: Option<Height> },
    /// Its epoch has ended, and the node no longer has that block.
    Pruned,
    /// It is void, and the wallet has seen later epochs than the node shows.
    Stale,
    /// The node is still in this earlier epoch.
    Ahead(Epoch),
    /// It was signed for another network.
    Foreign,
}

/// `None` while a change is pending. Otherwise the failure says what became of it, and what to do.
///
/// # Errors
/// When the node does not answer.
pub(super) fn unless_pending(standing: &Standing, signed: &SignedChange) -> Outcome<Option<Failure>> {
    Ok(failure(ask(standing, signed)?, signed.change.epoch))
}

/// The same, but also `None` for a void change that nobody has repeated.
pub(super) fn unless_without_effect(standing: &Standing, signed: &SignedChange) -> Outcome<Option<Failure>> {
    Ok(match ask(standing, signed)? {
        Fate::Void { repeated: None, .. } => None,
        fate => failure(fate, signed.change.epoch),
    })
}

/// Whether a failure says that the change was made.
pub(super) fn is_made(failure: &Failure) -> bool {
    // A node's refusal has another code, whatever its details say.
    matches!(failure.code(), "bad_change" | "transaction_failed")
        && failure.to_json()["error"]["details"]["state"] == "made"
}

fn failure(fate: Fate, epoch: Epoch) -> Option<Failure> {
    let (state, height, message, hint) = match fate {
        Fate::Pending => return None,
        Fate::Made(at) => (
            "made",
            Some(at),
            format!("this change was made already, in block {at}"),
            "nothing is left to do",
        ),
        Fate::Void { at, repeated: Some(later) } => (
            "void",
            Some(at),
            format!("this change is void, but an equal one took effect in block {later}"),
            "nothing is left to do, unless you want it twice",
        ),
        Fate::Void { at, repeated: None } => (
            "void",
            Some(at),
            format!(
                "this change is void, and had no effect: another one ended its epoch {epoch} in block {at}"
            ),
            "if it is still wanted, make it again with the command that first made it",
        ),
        Fate::Pruned => (
            "unknown",
            None,
            format!(
                "epoch {epoch} has ended, and this node no longer has the block that shows whether by this change"
            ),
            "before you make it again, ask a node that has all blocks with --rpc, or look at `synod chain rules`",
        ),
        Fate::Stale => (
            "unknown",
            None,
            "this change had no effect, but the node is behind, so an equal one may have taken effect since"
                .to_owned(),
            "before you make it again, ask another node with --rpc",
        ),
        Fate::Foreign => (
            "unknown",
            None,
            "no member of this network has signed this change, so it may be pending or made on another one"
                .to_owned(),
            "ask a node of its own network with --rpc",
        ),
        Fate::Ahead(present) => (
            "unknown",
            None,
            format!("this change ends epoch {epoch}, and the node is in epoch {present}"),
            "the node is behind, or the file is of another network; `synod chain status` shows both",
        ),
    };
    let failure = Failure::new(Exit::Refused, "bad_change", message).hint(hint);
    Some(failure.details(json!({"state": state, "height": height})))
}

/// Whether a change has approvals, and none of them is for this network. The members of its epoch are not known any more,
/// so the present ones and those that it names are tried.
pub(super) fn is_foreign(standing: &Standing, signed: &SignedChange) -> bool {
    let is_for_this = |approval: &Approval| {
        let alone = SignedChange {
            change: signed.change.clone(),
            approvals: vec![Approval { member: 0, ..*approval }],
        };
        standing.record.members.iter().chain(signed.change.members.iter().take(MEMBERS_LIMIT)).any(|member| {
            let record = EpochRecord { members: vec![member.clone()], ..standing.record.clone() };
            alone.check_approvals(&record, standing.genesis()).is_ok()
        })
    };
    !signed.approvals.is_empty() && !signed.approvals.iter().take(MEMBERS_LIMIT).any(is_for_this)
}

fn ask(standing: &Standing, signed: &SignedChange) -> Outcome<Fate> {
    let change = &signed.change;
    let node = &standing.session.node;
    let present = &standing.record;
    if change.epoch >= present.epoch {
        return Ok(if change.epoch == present.epoch { Fate::Pending } else { Fate::Ahead(present.epoch) });
    }
    let pruned = node.status().settle()?.base_height;
    let mut at = present.base;
    let mut repeated = None;
    while at > pruned {
        let block = node.checked_block(BlockReference::Height(at), true)?.value;
        if !block.settled {
            break;
        }
        let (position, Some(made)) = (block.commitment.position, made_in(node, &block)?) else { break };
        if made == *change {
            return Ok(Fate::Made(at));
        }
        if !change.amendments().is_empty() && made.amendments() == change.amendments() {
            repeated = Some(at);
        }
        if position.epoch <= change.epoch {
            return Ok(if is_foreign(standing, signed) {
                Fate::Foreign
            } else if repeated.is_none() && node.has_proven_beyond(present.epoch) {
                Fate::Stale
            } else {
                Fate::Void { at, repeated }
            });
        }
        at = Height(at.0.saturating_sub(position.slot.0.max(1)));
    }
    Ok(Fate::Pruned)
}

/// The change that took effect with an epoch's last block.
fn made_in(node: &Node, block: &BlockView) -> Outcome<Option<CommitteeChange>> {
    let BlockTransactions::Full(transactions) = &block.transactions else { return Ok(None) };
    for transaction in transactions.iter().filter(|one| one.to == Some(COMMITTEE_ADDRESS)) {
        if let Some(signed) = change_made_by(&node.checked_transaction(transaction.id)?.value) {
            return Ok(Some(signed.change));
        }
    }
    Ok(None)
}
