//! Sends the transactions of `contract send` and `contract deploy`. Each transaction is simulated, sent like
//! any other payment, and reported with its events, its `console.log` messages and any failure reason.
//!
//! The simulation runs on the current state with the sender's own pending transactions applied, and uses the
//! next block's number and the current time.

use std::fmt;

use alloy_json_abi::JsonAbi;
use clap::Args;
use serde::Serialize;
use synod_api::codes;
use synod_api::types::{CallRequest, ConsoleMessage, TransactionStatusView};
use synod_client::failure::{Exit, Failure, Outcome};
use synod_types::amount::format_syn;
use synod_types::{Bytes, U256};
use synod_wallet::contracts::reason::Reason;
use synod_wallet::names::{Account, Signer};
use synod_wallet::payments::draft::format_syn_and_wei;

use super::ContractSession;
use crate::console;
use crate::context::Context;
use crate::decoder::{Callee, Emitter, EventLine};
use crate::output::escape_line;
use crate::paying::dry_run::DryRun;
use crate::paying::intent::{Intent, Reference, SingleOptions};
use crate::paying::payment::{Paid, Payment, Sent};
use crate::recipient::RecipientFlag;

/// The flags shared by `contract send` and `contract deploy`.
#[derive(Debug, Args)]
pub(super) struct TransactOptions {
    /// Account that signs and pays (name or address of a key in this wallet)
    #[arg(long, value_name = "ACCOUNT")]
    pub(super) from: String,
    /// Amount of SYN to send to the contract, such as 1.5, 1.5syn or 3gwei
    #[arg(long, value_name = "AMOUNT", value_parser = synod_types::amount::parse_amount, default_value = "0")]
    pub(super) value: U256,
    /// Send even if the simulation fails or there is no contract at the address
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    reference: Reference,
    #[command(flatten)]
    single: SingleOptions,
}

/// A transaction that calls or deploys a contract, before it is sent.
pub(super) struct Transact<'a> {
    pub(super) context: &'a Context,
    pub(super) contracts: &'a ContractSession,
    pub(super) signer: &'a Signer,
    pub(super) to: Option<&'a Account>,
    pub(super) data: &'a Bytes,
    /// A human-readable description of the call, for the prompt and the receipt.
    pub(super) action: &'a str,
    pub(super) abi: Option<&'a JsonAbi>,
    pub(super) options: &'a TransactOptions,
    pub(super) recipient_flag: RecipientFlag,
}

/// The outcome of a contract transaction.
pub(super) struct TransactOutcome<'a> {
    pub(super) reporter: Reporter<'a>,
    pub(super) view: TransactionStatusView,
    pub(super) paid: Paid,
    pub(super) effects: Effects,
}

/// What an executed transaction did. All fields are empty while it is pending.
#[derive(Debug, Default, Serialize)]
pub(super) struct Effects {
    events: Vec<EventLine>,
    console_logs: Vec<ConsoleMessage>,
    /// Why `console_logs` may be incomplete.
    #[serde(skip_serializing_if = "Option::is_none")]
    trace_problem: Option<String>,
    /// The reason why the transaction failed, if it did.
    pub(super) reason: Option<Reason>,
}

/// Prints a contract transaction's result, and records in the payment journal that the user has seen it.
/// Until then, repeating the command resumes this transaction; afterwards, it sends a new one.
pub(super) struct Reporter<'a> {
    payment: Payment<'a>,
    sent: Sent<'a>,
}

impl<'a> Transact<'a> {
    /// Simulates the contract transaction, sends it and waits for the outcome.
    ///
    /// `check` runs before a new transaction is signed, and can reject it. It is skipped if the command
    /// resumes a transaction that was signed earlier. `submitted` is called after submission, before the wait
    /// begins.
    ///
    /// # Errors
    /// Fails if the simulation fails or the payment cannot be completed. A transaction that fails during
    /// execution is not an error here; [`TransactOutcome::require_success`] reports that case.
    pub(super) fn run(
        &self,
        check: impl FnOnce() -> Outcome<()>,
        submitted: impl FnOnce(&Sent<'_>) -> Outcome<()>,
    ) -> Outcome<TransactOutcome<'a>> {
        let context = self.context;
        let session = &self.contracts.session;
        let from = self.signer.account();
        let payment = self
            .options
            .single
            .prepare_payment(context, session, from.address)?
            .with_reference(&self.options.reference)
            .with_recipient_flag(self.recipient_flag);
        let question = self.confirmation_prompt();
        let intent = Intent {
            signer: self.signer,
            to: self.to,
            value: self.options.value,
            data: self.data,
            action: Some(self.action),
            token: None,
            request: None,
            fees: None,
            question: &question,
            options: &self.options.single.send,
        };
        let mut sent =
            payment.submit_or_resume(&intent, || check().and_then(|()| self.estimate_gas_limit(&from)))?;
        submitted(&sent)?;
        let (view, paid) = payment.wait_for_outcome(&mut sent)?;
        let paid = paid.with_title(self.title(&format!("{} SYN", format_syn(self.options.value))));
        let effects = self.decode_effects(&view);
        Ok(TransactOutcome { reporter: Reporter { payment, sent }, view, paid, effects })
    }

    fn confirmation_prompt(&self) -> String {
        format!("Send {}?", self.title(&format_syn_and_wei(self.options.value)))
    }

    /// Describes the transaction and any attached value, such as `transfer(bob, 12) with 1 SYN to token`.
    fn title(&self, money: &str) -> String {
        let with = if self.options.value.is_zero() { String::new() } else { format!(" with {money}") };
        match self.to {
            Some(to) => format!("{}{with} to {}", self.action, to.name_or_address()),
            None => format!("{}{with}", self.action),
        }
    }

    fn request(&self, from: &Account) -> CallRequest {
        CallRequest {
            from: Some(from.address),
            to: self.to.map(|to| to.address),
            value: self.options.value,
            data: self.data.clone(),
            ..CallRequest::default()
        }
    }

    pub(super) fn dry_run(&self) -> DryRun<'_> {
        DryRun {
            context: self.context,
            session: &self.contracts.session,
            book: &self.contracts.book,
            abi: self.abi,
            force: self.options.force,
        }
    }

    /// Simulates the transaction, and returns the gas limit to use.
    fn estimate_gas_limit(&self, from: &Account) -> Outcome<u64> {
        let dry_run = self.dry_run();
        if let Some(to) = self.to {
            dry_run.require_code(to)?;
        }
        dry_run.estimate_gas_limit(self.request(from), &self.options.single.send.fees)
    }

    /// Decodes the receipt. The messages, and the reason for a VM halt, are available only from a trace.
    fn decode_effects(&self, view: &TransactionStatusView) -> Effects {
        let Some(receipt) = &view.receipt else { return Effects::default() };
        let trace = self.contracts.session.node.trace(view.id).map_err(Failure::from);
        let mut effects = Effects { trace_problem: console::trace_problem(&trace), ..Effects::default() };
        let trace = trace.ok();
        let for_target = self.contracts.decoder(self.context, view.height).with_abis(self.abi);
        let for_others = self.contracts.decoder(self.context, view.height);
        for (log, emitter) in receipt.logs.iter().zip(Emitter::of_receipt(&receipt.logs, trace.as_ref())) {
            let is_target = self.to.is_none_or(|to| to.address == log.address);
            let decoder = if is_target { &for_target } else { &for_others };
            effects.events.push(decoder.decode_event(log, &emitter));
        }
        if !receipt.succeeded {
            let contract = self.to.map(|to| Callee::of_recipient(to.address, trace.as_ref()));
            let halt = trace.as_ref().and_then(|trace| trace.reason.as_deref());
            effects.reason = Some(for_target.decode_failure_reason(&receipt.output, halt, contract.as_ref()));
        }
        effects.console_logs = trace.map_or_default(|trace| trace.effects.console_logs);
        effects
    }
}

impl fmt::Display for Effects {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        for event in &self.events {
            write!(formatter, "\n  event    {event}")?;
        }
        for row in console::rows(&self.console_logs, self.reason.is_some()) {
            write!(formatter, "\n{row}")?;
        }
        if let Some(problem) = &self.trace_problem {
            write!(formatter, "\n  trace    console.log may be missing: {}", escape_line(problem))?;
        }
        match &self.reason {
            Some(reason) => write!(formatter, "\n  reason   {reason}"),
            None => Ok(()),
        }
    }
}

impl Reporter<'_> {
    /// Prints the command's result, and records in the payment journal that the user has seen it.
    ///
    /// # Errors
    /// Fails if [`Payment::report`] fails.
    pub(super) fn report(mut self, result: &(impl serde::Serialize + std::fmt::Display)) -> Outcome<()> {
        self.payment.report(&mut self.sent, result)
    }
}

impl TransactOutcome<'_> {
    /// Returns an error if the transaction was included in a block but failed.
    pub(super) fn require_success(&self) -> Outcome<()> {
        let Some(reason) = &self.effects.reason else { return Ok(()) };
        let message = format!("the transaction is in a block but failed: {reason}; the fee was still paid");
        Err(Failure::new(Exit::Refused, codes::TRANSACTION_FAILED, message)
            .hint(format!("`synod contract trace {}` shows where it failed", self.view.id))
            .details(serde_json::json!({"id": self.view.id.to_string(), "reason": reason})))
    }
}
