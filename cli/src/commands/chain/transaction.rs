//! `synod chain tx` shows a transaction's status and receipt.

mod activity;
mod cause;
mod delegations;
mod token_events;

use std::fmt;

use clap::Args;
use serde::Serialize;
use serde_json::json;
use synod_api::codes;
use synod_api::types::{StatusView, TransactionStatus, TransactionStatusView};
use synod_client::{Check, Checked};
use synod_types::address::format_address;
use synod_types::amount::{format_gwei, format_syn};
use synod_types::{TransactionId, U256};

use self::activity::ContractActivity;
use self::cause::Explanation;
use self::delegations::Delegations;
use self::token_events::TokenEvents;
use crate::client::checks::{CheckFlags, or_not_checked, remark};
use crate::client::{Node, Settle};
use crate::commands::wallet::payment::{finality_words, parse_id};
use crate::context::{Context, Reading, has_committee};
use crate::date;
use crate::decoder::{CodeMatch, Decoder};
use crate::failure::{Failure, Outcome};
use crate::output::row;
use crate::wallet::fees::TRANSFER_GAS;
use crate::wallet::names::Names;
use crate::wallet::names::directory::Directory;
use crate::wallet::network::Network;
use crate::wallet::payments::alerts::replacement;
use crate::wallet::payments::store::Store;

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

/// The output of `synod chain tx`: the node's response, its verification result, and any failure reason.
#[derive(Debug, Serialize)]
struct Shown {
    #[serde(flatten)]
    view: TransactionStatusView,
    #[serde(flatten)]
    check: Check,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    warnings: Vec<String>,
    #[serde(flatten)]
    failure: Option<Explanation>,
    #[serde(flatten)]
    delegations: Delegations,
    #[serde(flatten)]
    activity: ContractActivity,
    code_matches: Vec<CodeMatch>,
    /// The recipient or the created contract, with the match of its code.
    #[serde(skip)]
    target: Option<String>,
    #[serde(skip)]
    token_events: TokenEvents,
    #[serde(skip)]
    has_committee: bool,
}

impl Tx {
    pub(super) fn run(&self, context: &Context) -> Outcome<()> {
        let Reading { node, status, unpinned } = context.reading_newest()?;
        let Checked { value: view, check } = node.checked_transaction(self.id)?;
        if view.status == TransactionStatus::Unknown {
            return Err(self.missing(context, &node, &status, view.replaced_by)?);
        }
        let check = unpinned.unwrap_or(check);
        context.checking.admit(&check)?;
        let warnings = node.take_warnings();
        let names = Names::on(context.home()?, &Network::from(&status));
        let decoder =
            Decoder::new(context, &node, Directory { names: &names, book: names.book() }, view.height);
        let may_have_run_code = view
            .receipt
            .as_ref()
            .is_some_and(|receipt| !receipt.succeeded || receipt.gas_used.0 != TRANSFER_GAS);
        let trace = may_have_run_code.then(|| node.trace(view.id).settle());
        let failure = trace.as_ref().and_then(|trace| Explanation::of(&view, trace, &decoder));
        let activity = ContractActivity::of(&view, trace, &decoder);
        let target = view.transaction.as_ref().and_then(|transaction| {
            transaction.to.or(view.receipt.as_ref().and_then(|receipt| receipt.created))
        });
        let target = target.map(|address| decoder.labelled_address(address));
        let delegations = Delegations::of(&view, &node);
        let logs = view.receipt.as_ref().map_or(&[][..], |receipt| &receipt.logs);
        let token_events = TokenEvents::of(logs, &node, &names, &context.home()?);
        context.output.result(&Shown {
            view,
            check,
            warnings,
            failure,
            delegations,
            activity,
            code_matches: decoder.code_matches(),
            target,
            token_events,
            has_committee: has_committee(&status),
        });
        Ok(())
    }

    /// Builds the error for a transaction that the node does not know.
    ///
    /// Another transaction with the same sender and nonce may have replaced it. The node remembers
    /// replacements for a limited time, and the wallet for as long as it keeps the signed transactions.
    fn missing(
        &self,
        context: &Context,
        node: &Node,
        status: &StatusView,
        replaced_by: Option<TransactionId>,
    ) -> Outcome<Failure> {
        let has_committee = has_committee(status);
        if let Some(rival) = replaced_by {
            context
                .checking
                .admit(&Check::Unproven(format!("the node says that {rival} has replaced it")))?;
            let failure = self.replaced(&node.checked_transaction(rival)?.value, has_committee);
            // Without the original transaction, nothing proves that the replacement has the same nonce.
            return Ok(if node.checks_answers() { failure.at("not checked") } else { failure });
        }
        let network = Network::from(status);
        let found = Store::find(&context.wallet()?, &network, |journal| journal.find(self.id).is_some())?;
        if let Some((sender, store)) = found
            && let Some(key) = store.journal().find(self.id)
        {
            for rival in
                store.journal().slot_of(key).attempts.iter().rev().filter(|attempt| attempt.id != self.id)
            {
                let view = node.checked_transaction(rival.id)?.value;
                if view.status != TransactionStatus::Unknown {
                    return Ok(self.replaced(&view, has_committee));
                }
            }
            if let Some(rival) = replacement(node, sender, key.nonce, self.id)? {
                return Ok(self.replaced(&node.checked_transaction(rival)?.value, has_committee));
            }
        }
        Ok(Failure::failed(codes::NOT_FOUND, format!("the node does not know {}", self.id))
            .hint("either it was never submitted to this node, or it was replaced or dropped, or it is older than the node's index"))
    }

    fn replaced(&self, by: &TransactionStatusView, has_committee: bool) -> Failure {
        let place = match (by.status, by.height, by.depth) {
            (TransactionStatus::Included, Some(height), Some(depth)) => {
                let how_deep = finality_words(depth, by.settled, has_committee);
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

impl fmt::Display for Shown {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { view, check, failure, has_committee, .. } = self;
        match (view.status, view.height, view.depth) {
            (TransactionStatus::Included, Some(height), Some(depth)) => {
                let how_deep = or_not_checked(finality_words(depth, view.settled, *has_committee), check);
                let outcome = match &view.receipt {
                    Some(receipt) if receipt.succeeded => "✓ succeeded",
                    Some(_) => "✗ FAILED",
                    None => "included",
                };
                row!(formatter, "{outcome} in block {height}, {how_deep}")?;
            }
            _ => row!(formatter, "pending: {}", view.reason.as_deref().unwrap_or("in the mempool"))?,
        }
        if let Some(explanation) = failure {
            write!(formatter, "{explanation}")?;
        }
        if let Some(time) = view.block_time {
            row!(formatter, "  time     {}", date::exact(time))?;
        }
        if let Some(transaction) = &view.transaction {
            let to = transaction.to.and(self.target.as_deref()).unwrap_or("a new contract");
            row!(formatter, "  amount   {} SYN", format_syn(transaction.value))?;
            row!(formatter, "  from     {}", format_address(&transaction.sender))?;
            row!(formatter, "  to       {to}")?;
            if let (None, Some(contract)) = (transaction.to, &self.target) {
                row!(formatter, "  created  {contract}")?;
            }
            write!(formatter, "{}{}{}", self.delegations, self.activity, self.token_events)?;
            row!(formatter, "  nonce    {}", transaction.nonce)?;
            let limit = transaction.gas_limit;
            match &view.receipt {
                Some(receipt) => {
                    row!(formatter, "  gas      {} used of a limit of {limit}", receipt.gas_used)?;
                }
                None => row!(formatter, "  gas      a limit of {limit}")?,
            }
        }
        if let Some(receipt) = &view.receipt {
            let price = format_gwei(U256::from(receipt.effective_fee));
            let note = if receipt.succeeded { "" } else { ", paid despite the failure" };
            row!(formatter, "  fee      {} SYN at {price} gwei per gas{note}", format_syn(receipt.fee))?;
        }
        if let Some(hash) = &view.block_hash {
            row!(formatter, "  block    {hash}")?;
        }
        let remark = if view.status == TransactionStatus::Included { remark(check) } else { String::new() };
        write!(formatter, "  id       {}{remark}", view.id)
    }
}
