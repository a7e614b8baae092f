//! The report of one transaction, which `synod chain tx` and `synod chain watch` print.

use std::fmt;

use serde::Serialize;
use synod_api::types::{TraceView, TransactionStatus, TransactionStatusView};
use synod_client::Check;
use synod_client::failure::{Failure, Outcome};
use synod_types::address::format_address;
use synod_types::amount::{format_gwei, format_syn};
use synod_types::test_accounts::dev_accounts;
use synod_types::{Address, Height, U256};
use synod_wallet::home::Home;
use synod_wallet::names::Names;
use synod_wallet::text::date;

use super::activity::ContractActivity;
use super::cause::Explanation;
use super::delegations::Delegations;
use super::token_events::TokenEvents;
use crate::client::Node;
use crate::client::checks::{finality_or_not_checked, verification_note};
use crate::decoder::{Callee, CodeMatch, Decoder};
use crate::formats::describe_finality;
use crate::output::row;
use crate::wallet::fees::TRANSFER_GAS;

/// A transaction's report: the node's response, its verification result, and any failure reason.
#[derive(Debug, Serialize)]
pub(in crate::commands::chain) struct Report {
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
    /// The sender, with its name in the wallet.
    #[serde(skip)]
    sender: Option<String>,
    /// The recipient or the created contract, with the match of its code and its name in the wallet.
    #[serde(skip)]
    target: Option<String>,
    #[serde(skip)]
    token_events: TokenEvents,
    #[serde(skip)]
    has_committee: bool,
}

/// The sources from which reports are made.
pub(in crate::commands::chain) struct Reporter<'a> {
    pub(in crate::commands::chain) node: &'a Node,
    pub(in crate::commands::chain) names: &'a Names,
    pub(in crate::commands::chain) home: &'a Home,
    /// A decoder for the transactions' block.
    pub(in crate::commands::chain) decoder: Decoder<'a>,
    pub(in crate::commands::chain) has_committee: bool,
}

/// Traces a transaction. Returns `None` if it is pending or ran no code.
pub(in crate::commands::chain) fn trace(
    view: &TransactionStatusView,
    node: &Node,
) -> Option<Outcome<TraceView>> {
    let receipt = view.receipt.as_ref()?;
    let may_have_run_code = !receipt.succeeded || receipt.gas_used.0 != TRANSFER_GAS;
    may_have_run_code.then(|| node.trace(view.id).map_err(Failure::from))
}

impl Reporter<'_> {
    /// Makes the report of a transaction from its status and the result of [`trace`].
    pub(in crate::commands::chain) fn report(
        &self,
        view: TransactionStatusView,
        check: Check,
        trace: Option<Outcome<TraceView>>,
    ) -> Report {
        let decoder = &self.decoder;
        let warnings = self.node.take_warnings();
        let transaction = view.transaction.as_ref();
        let created = view.receipt.as_ref().and_then(|receipt| receipt.created);
        let sender = transaction
            .map(|transaction| named(self.names, transaction.sender, format_address(&transaction.sender)));
        let target = transaction.and_then(|transaction| transaction.to.or(created)).map(|address| {
            let contract =
                Callee::of_recipient(address, trace.as_ref().and_then(|trace| trace.as_ref().ok()));
            named(self.names, address, decoder.labelled_address(&contract))
        });
        let failure = trace.as_ref().and_then(|trace| Explanation::of(&view, trace, decoder));
        let activity = ContractActivity::of(&view, trace, decoder);
        let delegations = Delegations::of(&view, self.node);
        let logs = view.receipt.as_ref().map_or(&[][..], |receipt| &receipt.logs);
        let token_events = TokenEvents::of(logs, self.node, self.names, self.home);
        Report {
            view,
            check,
            warnings,
            failure,
            delegations,
            activity,
            code_matches: decoder.take_code_matches(),
            sender,
            target,
            token_events,
            has_committee: self.has_committee,
        }
    }
}

/// Appends the wallet's name for `address` to its text.
pub(in crate::commands::chain) fn named(names: &Names, address: Address, text: String) -> String {
    match names.title(address) {
        Ok(Some(name)) => format!("{text} ({name})"),
        _ => text,
    }
}

impl Report {
    /// Returns the block's height if the transaction is like those of `synod testnet mine`: a dev account's
    /// successful payment of nothing to itself.
    pub(in crate::commands::chain) fn height_if_empty_payment(&self) -> Option<Height> {
        let transaction = self.view.transaction.as_ref()?;
        let receipt = self.view.receipt.as_ref()?;
        let is_empty = transaction.to == Some(transaction.sender)
            && transaction.value.is_zero()
            && receipt.succeeded
            && receipt.gas_used.0 == TRANSFER_GAS;
        let is_of_dev_account = || dev_accounts().iter().any(|(_, address)| *address == transaction.sender);
        if is_empty && is_of_dev_account() { self.view.height } else { None }
    }
}

impl fmt::Display for Report {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { view, check, failure, has_committee, .. } = self;
        match (view.status, view.height, view.depth) {
            (TransactionStatus::Included, Some(height), Some(depth)) => {
                let how_deep =
                    finality_or_not_checked(describe_finality(depth, view.settled, *has_committee), check);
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
            row!(formatter, "  from     {}", self.sender.as_deref().unwrap_or_default())?;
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
        let remark =
            if view.status == TransactionStatus::Included { verification_note(check) } else { String::new() };
        write!(formatter, "  id       {}{remark}", view.id)
    }
}
