//! Shared by all paying commands: the flags for waiting, and the output.

use std::cell::RefCell;
use std::fmt;
use std::time::Duration;

use clap::Args;
use serde::Serialize;
use synod_api::types::{ReceiptView, TransactionStatus, TransactionStatusView};
use synod_client::{Check, Checked};
use synod_node::keyfile::AccountKey;
use synod_types::address::format_address;
use synod_types::amount::{format_gwei, format_syn};
use synod_types::{Address, TransactionId, U256};

use crate::client::checks::{CheckFlags, remark};
use crate::context::{Context, Session};
use crate::failure::{Exit, Failure, Outcome};
use crate::wallet::asset::Transfer;
use crate::wallet::delivery::{Delivery, Rerun, SAFE_DEPTH, Wait};
use crate::wallet::draft::{Unsigned, Wei};
use crate::wallet::effect::{self, Effect};
use crate::wallet::locks::Claim;
use crate::wallet::names::{Signer, as_meant};
use crate::wallet::outbox::{Outbox, Purpose, Record, Slot};
use crate::wallet::password::PasswordSource;
use crate::wallet::tokens::{Token, TokenAmount};

/// The flags for waiting.
#[derive(Debug, Clone, Args)]
pub(crate) struct WaitOptions {
    /// How long to wait
    #[arg(long, value_parser = crate::wallet::values::wait(), ignore_case = true, default_value = "included")]
    pub(crate) wait: Wait,
    /// Give up with exit code 5 after this many seconds without progress
    #[arg(long, value_name = "SECONDS", default_value_t = 60, value_parser = crate::duration::seconds::<u64>(1..=86_400))]
    pub(crate) timeout: u64,
    #[command(flatten)]
    checks: CheckFlags,
}

/// An account's outbox, and the node to submit to.
pub(crate) struct Payment<'a> {
    pub(crate) context: &'a Context,
    pub(crate) session: &'a Session,
    pub(crate) outbox: Outbox,
    options: &'a WaitOptions,
    rerun: Rerun,
    /// The claim on the transaction that this command reports.
    claim: RefCell<Option<Claim>>,
}

/// A submitted transaction.
pub(crate) struct Sent {
    /// The records of its nonce.
    pub(crate) slot: Slot,
    /// Whether an earlier command sent it.
    pub(crate) resumed: bool,
}

impl<'a> Payment<'a> {
    /// Prepares to pay from `sender`'s account.
    ///
    /// # Errors
    /// When there is no home.
    pub(super) fn new(
        context: &'a Context,
        session: &'a Session,
        sender: Address,
        options: &'a WaitOptions,
        rerun: Rerun,
    ) -> Outcome<Self> {
        session.node.demand_genesis()?;
        let outbox = Outbox::new(&context.wallet()?, &session.network, sender);
        Ok(Self { context, session, outbox, options, rerun, claim: RefCell::default() })
    }

    /// Delivers the outbox's transactions to the chain.
    pub(crate) fn delivery(&self) -> Delivery<'_> {
        Delivery {
            node: &self.session.node,
            outbox: &self.outbox,
            output: &self.context.output,
            timeout: Duration::from_secs(self.options.timeout),
            rerun: self.rerun,
        }
    }

    /// Shows a warning, and keeps it for the result.
    pub(super) fn warn(&self, warning: String) {
        self.session.node.warn(warning);
    }

    /// Makes this command the one that reports the slot whose `first` record this is. False if a running command does.
    ///
    /// # Errors
    /// When the disk fails.
    pub(super) fn claim(&self, first: &Record) -> Outcome<bool> {
        let mut claim = self.claim.borrow_mut();
        *claim = None;
        *claim = Claim::take(&self.context.wallet()?, &first.id.to_string())?;
        Ok(claim.is_some())
    }

    /// Signs a transaction and writes it to the outbox.
    ///
    /// # Errors
    /// When the disk fails; then nothing was sent.
    pub(super) fn record(
        &self,
        transaction: Unsigned,
        key: &AccountKey,
        purpose: Option<Purpose>,
    ) -> Outcome<Record> {
        let network = &self.session.network;
        let record = Record { purpose, ..Record::new(&transaction.sign(network, key)?, network)? };
        self.outbox.write(&record)?;
        Ok(record)
    }

    /// Waits for a submitted slot, and prints the outcome. Returns the id of the transaction that the chain included.
    ///
    /// # Errors
    /// As [`Delivery::watch`], and when the transaction is in a block but failed.
    pub(super) fn finish(&self, mut sent: Sent) -> Outcome<TransactionId> {
        let (view, paid) = self.watch(&mut sent)?;
        let transaction = &sent.slot.record(view.id).transaction;
        if let Some((contract, (to, amount))) = transaction.to.zip(Token::transfer_in(&transaction.data))
            && let Some(token) = Token::ask(self.session, &[contract])
                .map_err(|failure| self.after(&sent, failure))?
                .pop()
                .flatten()
        {
            let transfer = Transfer { token: Some(contract), to, amount };
            return self.report_transfer(&sent, &view, paid, &token, transfer).map(|()| view.id);
        }
        self.report(&sent, &paid)?;
        verdict(&view).map(|()| view.id)
    }

    /// Prints what a transfer of a token moved.
    fn report_transfer(
        &self,
        sent: &Sent,
        view: &TransactionStatusView,
        paid: Paid,
        token: &Token,
        transfer: Transfer,
    ) -> Outcome<()> {
        let included =
            view.height.zip(view.receipt.as_ref()).map(|(height, receipt)| (transfer, height, receipt));
        let judged =
            effect::judge(&self.session.node, sent.slot.latest().transaction.sender, included.as_slice());
        let effect = judged.map_err(|failure| self.after(sent, failure))?.pop();
        let (succeeded, arrived) = match effect {
            Some(Effect::Arrived(amount)) => (Some(true), Some(amount)),
            Some(Effect::Nothing) => (Some(false), None),
            Some(Effect::Unclear) | None => (None, None),
        };
        let recipient = format_address(&transfer.to);
        let mut title =
            format!("{} to {}", token.told(transfer.amount), self.session.names.account(&recipient)?.short());
        if let Some(arrived) = arrived.filter(|arrived| *arrived != transfer.amount) {
            title += &format!(", of which {} arrived", token.told(arrived));
        }
        let (paid, arrived) = (Paid { title, succeeded, ..paid }, arrived.map(|amount| amount.to_string()));
        self.report(sent, &TokenPaid { paid, recipient, token: token.amount(transfer.amount), arrived })?;
        verdict(view)?;
        let failure = match effect {
            Some(Effect::Nothing) => Failure::new(
                Exit::Refused,
                "transaction_failed",
                "the transaction is in a block, but the token moved nothing; the fee was still paid",
            ),
            Some(Effect::Unclear) => Failure::new(
                Exit::Indeterminate,
                "outcome_unclear",
                "the transaction succeeded, but it is unclear whether the tokens arrived",
            ),
            _ => return Ok(()),
        };
        Err(failure.hint(format!(
            "`synod contract trace {}` shows what the token did; the same command would pay once more",
            view.id
        )))
    }

    /// Waits for a submitted slot. Returns the transaction's status, and its outcome for the user.
    ///
    /// # Errors
    /// As [`Delivery::watch`].
    pub(crate) fn watch(&self, sent: &mut Sent) -> Outcome<(TransactionStatusView, Paid)> {
        let has_committee = self.session.network_has_committee();
        // Under a committee, a block is final within milliseconds. If not, something is wrong, and the user should
        // know.
        let wait = match self.options.wait {
            Wait::Included if has_committee => Wait::Final,
            wait => wait,
        };
        let settled_depth = match wait {
            _ if has_committee => 1,
            Wait::Final => self.session.genesis()?.pow.settled_depth,
            _ => SAFE_DEPTH,
        };
        let Checked { value: view, check } = self.delivery().watch(&mut sent.slot, wait, settled_depth)?;
        let paid = Paid::new(self.session, sent.slot.record(view.id), &view, sent.resumed)?;
        Ok((view, Paid { check, warnings: self.session.node.take_warnings(), ..paid }))
    }

    /// Prints the command's result. From then on, the same command makes a new payment.
    ///
    /// # Errors
    /// When the result or the record cannot be written. Then the same command resumes this payment.
    pub(crate) fn report<T: Serialize + fmt::Display>(&self, sent: &Sent, result: &T) -> Outcome<()> {
        let reported =
            self.context.output.result_and_stay(result).and_then(|()| self.outbox.mark(&sent.slot, true));
        reported.map_err(|failure| self.after(sent, failure))
    }

    /// Adds to a failure that the payment was sent before it.
    fn after(&self, sent: &Sent, failure: Failure) -> Failure {
        let id = sent.slot.latest().id;
        failure
            .with_payment_in_flight()
            .hint(format!("the payment was sent; {}", self.rerun.advice(id)))
            .details(serde_json::json!({"id": id.to_string()}))
    }
}

/// The error of a transaction that is in a block and failed.
pub(super) fn verdict(view: &TransactionStatusView) -> Outcome<()> {
    view.receipt.as_ref().map_or(Ok(()), verdict_of)
}

/// The same by its receipt.
pub(crate) fn verdict_of(receipt: &ReceiptView) -> Outcome<()> {
    match receipt.succeeded {
        false => Err(Failure::new(
            Exit::Refused,
            "transaction_failed",
            "the transaction is in a block but failed; the fee was still paid",
        )),
        true => Ok(()),
    }
}

/// Opens the key that signs, and asks for its password if it has one. Warns if other users can read the key file.
///
/// # Errors
/// For a wrong password.
pub(super) fn open(context: &Context, signer: &Signer, password: &PasswordSource) -> Outcome<AccountKey> {
    match signer {
        Signer::Stored(key) => {
            if let Some(exposure) = context.keystore()?.exposure(&key.name) {
                context.output.warning(exposure);
            }
            key.open(&password.ask(key.name.as_ref())?)
        }
        Signer::Dev(_, key) => Ok(AccountKey::Native((**key).clone())),
    }
}

/// The outcome of a payment.
#[derive(Debug, Serialize)]
pub(crate) struct Paid {
    id: String,
    status: &'static str,
    resumed: bool,
    from: String,
    to: Option<String>,
    value: Wei,
    nonce: u64,
    succeeded: Option<bool>,
    fee: Option<Wei>,
    gas_used: Option<u64>,
    block_hash: Option<String>,
    height: Option<u64>,
    depth: Option<u64>,
    #[serde(flatten)]
    check: Check,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    warnings: Vec<String>,
    /// The payment as text: `12.5 SYN to alice`.
    #[serde(skip)]
    title: String,
    /// Whether a committee has certified the block, so that the payment is final.
    #[serde(skip)]
    is_certified: bool,
}

/// The outcome of a payment in a token.
#[derive(Serialize)]
struct TokenPaid {
    #[serde(flatten)]
    paid: Paid,
    recipient: String,
    token: TokenAmount,
    /// What the recipient got, in the token's smallest unit.
    arrived: Option<String>,
}

impl Paid {
    /// The outcome of a record, from the transaction's status.
    ///
    /// # Errors
    /// When the names of this home cannot be read.
    fn new(session: &Session, record: &Record, view: &TransactionStatusView, resumed: bool) -> Outcome<Self> {
        let transaction = &record.transaction;
        let to_name = match transaction.to {
            Some(to) => session.names.title(to)?.map_or_else(|| format_address(&to), |name| name.to_string()),
            None => "a new contract".to_owned(),
        };
        let receipt = view.receipt.as_ref();
        Ok(Self {
            id: record.id.to_string(),
            status: status_word(view),
            resumed,
            from: format_address(&transaction.sender),
            to: transaction.to.map(|to| format_address(&to)),
            value: Wei(transaction.value),
            nonce: transaction.nonce,
            succeeded: receipt.map(|receipt| receipt.succeeded),
            fee: receipt.map(|receipt| Wei(receipt.fee)),
            gas_used: receipt.map(|receipt| receipt.gas_used.0),
            block_hash: view.block_hash.map(|hash| hash.to_string()),
            height: view.height.map(|height| height.0),
            depth: view.depth,
            check: Check::Skipped,
            warnings: Vec::new(),
            title: format!("{} SYN to {to_name}", format_syn(transaction.value)),
            is_certified: view.settled && session.network_has_committee(),
        })
    }

    /// The same for a result that states an assumption of its own.
    pub(crate) fn without_assumption(self) -> Self {
        if self.check.is_proven() { Self { check: Check::Proven(None), ..self } } else { self }
    }

    /// The same outcome under another title.
    pub(crate) fn titled(self, title: String) -> Self {
        Self { title, ..self }
    }
}

/// `submitted`, `included`, `settled`, or `unknown`.
fn status_word(view: &TransactionStatusView) -> &'static str {
    match view.status {
        TransactionStatus::Included if view.settled => "settled",
        TransactionStatus::Included => "included",
        TransactionStatus::Pending => "submitted",
        TransactionStatus::Unknown => "unknown",
    }
}

/// A block's depth as text: `1 of 6 confirmations`, `12 deep`, `settled (100 deep)`.
pub(crate) fn depth_words(depth: u64, settled: bool) -> String {
    match depth {
        _ if settled => format!("settled ({depth} deep)"),
        0..SAFE_DEPTH => format!("{depth} of {SAFE_DEPTH} confirmations"),
        _ => format!("{depth} deep"),
    }
}

/// The same for any network: under a committee, settled blocks are final.
pub(crate) fn finality_words(depth: u64, settled: bool, has_committee: bool) -> String {
    match (has_committee, settled) {
        (true, true) => "final".to_owned(),
        (true, false) => "not final yet".to_owned(),
        (false, _) => depth_words(depth, settled),
    }
}

impl fmt::Display for Paid {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let title = &self.title;
        match (self.height, self.depth) {
            (Some(height), Some(depth)) => {
                let mark = match self.succeeded {
                    Some(true) => "✓",
                    Some(false) => "✗ failed",
                    None => "? unclear:",
                };
                let settled = self.status == "settled";
                let depth = match self.is_certified {
                    true => "final".to_owned(),
                    false => depth_words(depth, settled),
                };
                writeln!(formatter, "{mark} {title}, in block {height}, {depth}")?;
            }
            _ => writeln!(
                formatter,
                "✓ {title}, submitted; `synod chain tx {}` shows where it stands",
                self.id
            )?,
        }
        if let (Some(Wei(fee)), Some(gas)) = (self.fee, self.gas_used) {
            let each = fee.checked_div(U256::from(gas)).unwrap_or_default();
            writeln!(
                formatter,
                "  fee      {} SYN ({gas} gas at {} gwei)",
                format_syn(fee),
                format_gwei(each)
            )?;
        }
        let remark = if self.height.is_some() { remark(&self.check) } else { String::new() };
        write!(formatter, "  id       {}{remark}", self.id)
    }
}

impl fmt::Display for TokenPaid {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.paid.fmt(formatter)
    }
}

/// Reads a transaction's id.
///
/// # Errors
/// When the text is not an id.
pub(crate) fn parse_id(text: &str) -> Result<TransactionId, String> {
    let text = &as_meant(text);
    let digits = text.strip_prefix("0x").filter(|digits| digits.len() == 64);
    digits.and_then(|_| text.parse().ok()).ok_or_else(|| "an id is 0x and 64 hex digits".to_owned())
}
