//! `synod chain tx` shows a transaction's status and receipt.

mod activity;
mod cause;
mod delegations;
pub(super) mod report;
mod token_events;

use clap::Args;
use serde_json::json;
use synod_api::codes;
use synod_api::types::{StatusView, TransactionStatus, TransactionStatusView};
use synod_client::failure::{Failure, Outcome};
use synod_client::{Check, Checked};
use synod_pool::Waiting;
use synod_types::TransactionId;
use synod_wallet::home::network::Network;
use synod_wallet::names::Names;
use synod_wallet::names::directory::Directory;
use synod_wallet::payments::alerts::replacement;
use synod_wallet::payments::store::Store;

use self::report::Reporter;
use crate::client::Node;
use crate::client::checks::CheckFlags;
use crate::context::{Context, Reading, has_committee};
use crate::decoder::Decoder;
use crate::formats::describe_finality;
use crate::wallet::values::parse_id;

/// Show a transaction, its state and its result
#[derive(Debug, Args)]
#[command(
    after_help = "Example:\n  synod chain tx 0xd5405721e9dba7f3b51da6ea30155cdf8bcdb611e3b72702da7bba4d4ce114a8"
)]
pub(crate) struct Tx {
    /// Id (hash) of the transaction
    #[arg(value_parser = parse_id)]
    id: TransactionId,
    #[command(flatten)]
    checks: CheckFlags,
}

impl Tx {
    pub(super) fn run(&self, context: &Context) -> Outcome<()> {
        let Reading { node, status, unpinned } = context.open_reading_at_highest_node()?;
        let Checked { value: mut view, check } = node.checked_transaction(self.id)?;
        if view.status == TransactionStatus::Unknown {
            return Err(self.not_found_failure(context, &node, &status, view.replaced_by)?);
        }
        // The mempool gives its reason without knowing whether blocks can be made at all.
        if view.reason == Some(Waiting::Turn.to_string()) {
            view.reason = reason_for_no_blocks(&status).or(view.reason);
        }
        let check = unpinned.unwrap_or(check);
        context.checking.require_proof_if_checked(&check)?;
        let names = Names::on(context.home()?, &Network::from(&status));
        let decoder =
            Decoder::new(context, &node, Directory { names: &names, book: names.book() }, view.height);
        let reporter = Reporter {
            node: &node,
            names: &names,
            home: &context.home()?,
            decoder,
            has_committee: has_committee(&status),
        };
        let trace = report::trace(&view, &node);
        context.output.result(&reporter.report(view, check, trace));
        Ok(())
    }

    /// Builds the error for a transaction that the node does not know.
    ///
    /// Another transaction with the same sender and nonce may have replaced it. The node remembers
    /// replacements for a limited time, and the wallet for as long as it keeps the signed transactions.
    fn not_found_failure(
        &self,
        context: &Context,
        node: &Node,
        status: &StatusView,
        replaced_by: Option<TransactionId>,
    ) -> Outcome<Failure> {
        let has_committee = has_committee(status);
        if let Some(rival) = replaced_by {
            context.checking.require_proof_if_checked(&Check::Unproven(format!(
                "the node says that {rival} has replaced it"
            )))?;
            let failure = self.replaced_failure(&node.checked_transaction(rival)?.value, has_committee);
            // Without the original transaction, nothing proves that the replacement has the same nonce.
            return Ok(if node.verifies_responses() {
                failure.with_location("not checked")
            } else {
                failure
            });
        }
        let network = Network::from(status);
        let found =
            Store::find(&context.wallet_directory()?, &network, |journal| journal.find(self.id).is_some())?;
        if let Some((sender, store)) = found
            && let Some(key) = store.journal().find(self.id)
        {
            for rival in
                store.journal().slot_of(key).attempts.iter().rev().filter(|attempt| attempt.id != self.id)
            {
                let view = node.checked_transaction(rival.id)?.value;
                if view.status != TransactionStatus::Unknown {
                    return Ok(self.replaced_failure(&view, has_committee));
                }
            }
            if let Some(rival) = replacement(node, sender, key.nonce, self.id)? {
                return Ok(self.replaced_failure(&node.checked_transaction(rival)?.value, has_committee));
            }
        }
        Ok(Failure::failed(codes::NOT_FOUND, format!("the node does not know {}", self.id))
            .hint("either it was never submitted to this node, or it was replaced or dropped, or it is older than the node's index"))
    }

    fn replaced_failure(&self, by: &TransactionStatusView, has_committee: bool) -> Failure {
        let place = match (by.status, by.height, by.depth) {
            (TransactionStatus::Included, Some(height), Some(depth)) => {
                let how_deep = describe_finality(depth, by.settled, has_committee);
                format!("which is in block {height}, {how_deep}")
            }
            (TransactionStatus::Pending, ..) => "which waits for a block".to_owned(),
            _ => "which the node no longer has, either".to_owned(),
        };
        let message =
            format!("{} was replaced by {} with the same sender and nonce, {place}", self.id, by.id);
        Failure::failed(codes::REPLACED, message)
            .hint(format!("`synod chain tx {}` shows the one that replaced it", by.id))
            .details(json!({ "replaced_by": by.id.to_string() }))
    }
}

/// Says why the network makes no blocks, in the explorer's words. Returns `None` if the node knows no such problem.
fn reason_for_no_blocks(status: &StatusView) -> Option<String> {
    let is_about_quorum = |code: &str| [codes::NO_QUORUM, codes::QUORUM_LOST].contains(&code);
    if status.concerns.iter().any(|concern| is_about_quorum(&concern.code)) {
        return Some("the committee has no quorum".to_owned());
    }
    status.concerns.iter().find(|concern| concern.stops).map(|concern| concern.sentence.clone())
}
