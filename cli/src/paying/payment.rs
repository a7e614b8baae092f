//! Waits for a submitted payment and prints its receipt. All paying commands share these flags and this
//! output.

use std::cell::OnceCell;
use std::fmt;
use std::time::Duration;

use clap::Args;
use serde::Serialize;
use synod_api::codes;
use synod_api::types::{TransactionStatus, TransactionStatusView};
use synod_client::failure::{Exit, Failure, Outcome};
use synod_client::proof_file::payment::require_successful_receipt;
use synod_client::{Check, Checked};
use synod_files::keyfile::AccountKey;
use synod_types::address::format_address;
use synod_types::amount::{format_gwei, format_syn};
use synod_types::{Address, TransactionId, U256, UnixMillis};
use synod_wallet::names::Signer;
use synod_wallet::payments::draft::Wei;
use synod_wallet::payments::engine::{Request, RequestKind, Settings, Signed, Wait};
use synod_wallet::payments::payer::{DEFAULT_TIMEOUT, Payer};
use synod_wallet::payments::record::{self, Call, PaymentKey, PaymentRef};
use synod_wallet::text::date;
use synod_wallet::tokens::asset::Transfer;
use synod_wallet::tokens::effect::Effect;
use synod_wallet::tokens::{Token, TokenAmount};

use super::hints::Rerun;
use crate::client::checks::{CheckFlags, verification_note};
use crate::client::interrupt;
use crate::context::{Context, Session};
use crate::formats::describe_depth;
use crate::node_flags::with_node_flags;
use crate::recipient::RecipientFlag;
use crate::wallet::password::PasswordSource;

/// The flags that control how long a command waits for its transaction.
#[derive(Debug, Clone, Args)]
pub(crate) struct WaitOptions {
    /// Stage that the transaction must reach before the command returns
    #[arg(long, value_parser = crate::wallet::values::wait_parser(), ignore_case = true, default_value = "included")]
    pub(crate) wait: Wait,
    /// Give up with exit code 5 after this many seconds without progress [default: 60; while only a mined block is missing,
    /// at least 16 block times, and 1,920 if a miner works for the node]
    #[arg(long, value_name = "SECONDS", value_parser = crate::duration::whole_seconds_parser::<u64>(1..=86_400))]
    timeout: Option<u64>,
    #[command(flatten)]
    checks: CheckFlags,
}

impl WaitOptions {
    /// Returns the timeout of a wait that does not depend on mined blocks.
    pub(crate) fn committee_timeout(&self) -> Duration {
        self.timeout.map_or(DEFAULT_TIMEOUT, Duration::from_secs)
    }
}

/// The context of a command that pays from one account: its node session, sender and wait options.
pub(crate) struct Payment<'a> {
    pub(crate) context: &'a Context,
    pub(crate) session: &'a Session,
    pub(crate) sender: Address,
    pub(crate) rerun: Rerun,
    pub(crate) reference: Option<String>,
    /// The id of the listed payment that the command finishes.
    pub(crate) listed_id: Option<TransactionId>,
    /// True if that payment has a name.
    pub(crate) is_listed_name: bool,
    /// The engine's settings that follow from the command's flags.
    pub(crate) settings: Settings,
    /// Whether a new payment may go to a public test account or to the zero address.
    pub(crate) recipient_flag: RecipientFlag,
    pub(crate) framing: Framing,
    options: &'a WaitOptions,
    /// The source of the signer's password, if the command has the flags to sign a new payment.
    pub(super) password: Option<&'a PasswordSource>,
    key: OnceCell<AccountKey>,
}

/// What a receipt must say beyond the content of its transaction.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Framing {
    Payment,
    /// The empty transaction cancels the payment with this description.
    Cancellation(String),
    /// The empty transaction only uses up its nonce, and the wallet knows no payment that it cancels.
    Filler,
    /// The transaction's nonce was already used when the command began.
    Past,
}

/// A submitted payment: its key in the payment journal, and the `Payer` that polls the nodes for its outcome.
pub(crate) struct Sent<'a> {
    pub(crate) payer: Payer<'a>,
    pub(crate) key: PaymentKey,
}

impl Sent<'_> {
    /// Returns the payment's record in the payment journal.
    pub(crate) fn record(&self) -> &record::Payment {
        self.payer.journal().payment(self.key)
    }

    /// Returns the id of the payment's transaction.
    pub(crate) fn id(&self) -> TransactionId {
        self.payer.journal().id(self.key)
    }

    /// Records that the user has seen the payment's result. Repeating the command afterwards makes a new
    /// payment instead of resuming this one.
    pub(crate) fn mark_reported(&mut self) -> Outcome<()> {
        self.payer.mark_reported([self.key])
    }

    /// Returns the payment's recipient, value and data. They come from the node's response `view` if it
    /// includes the transaction, and otherwise from the wallet's journal.
    fn call(&self, view: &TransactionStatusView) -> Call {
        match &view.transaction {
            Some(executed) => Call::from(executed),
            None => self.record().call.clone(),
        }
    }
}

impl<'a> Payment<'a> {
    /// Prepares a payment from the account `sender`.
    ///
    /// # Errors
    /// Fails if responses must be verified but no node provides the genesis.
    pub(crate) fn new(
        context: &'a Context,
        session: &'a Session,
        sender: Address,
        options: &'a WaitOptions,
        rerun: Rerun,
    ) -> Outcome<Self> {
        session.node.require_genesis_if_verifying()?;
        session.node.ignore_hints();
        Ok(Self {
            context,
            session,
            sender,
            options,
            rerun,
            reference: None,
            listed_id: None,
            is_listed_name: false,
            settings: Settings::default(),
            recipient_flag: RecipientFlag::default(),
            framing: Framing::Payment,
            password: None,
            key: OnceCell::new(),
        })
    }

    /// Returns the signer's private key. The user is asked for the password only once.
    pub(crate) fn unlocked_key(&self, signer: &Signer) -> Outcome<&AccountKey> {
        if let Some(key) = self.key.get() {
            return Ok(key);
        }
        let password = self.password.expect("a command that signs has password flags");
        let key = unlock_key(self.context, signer, password)?;
        Ok(self.key.get_or_init(|| key))
    }

    /// Returns the signer's private key for a check whether another machine has paid the described `request`. The user
    /// sees the request before the password prompt.
    pub(crate) fn unlock_to_check(&self, signer: &Signer, request: &str) -> Outcome<&AccountKey> {
        if matches!(signer, Signer::Stored(_)) {
            self.context.output.note(format_args!(
                "checking whether another machine has paid {request}; that needs the password, but sends nothing"
            ));
        }
        self.unlocked_key(signer)
    }

    /// Attaches the command's `--allow-unsafe-recipient`.
    pub(crate) fn with_recipient_flag(self, recipient_flag: RecipientFlag) -> Self {
        Self { recipient_flag, ..self }
    }

    /// Locks the sender's account, opens its payment journal, and returns the `Payer` that makes payments
    /// from it.
    pub(crate) fn lock_and_open_payer(&self) -> Outcome<Payer<'a>> {
        let mut payer =
            Payer::open(self.session, &self.context.wallet_directory()?, self.sender, &self.context.output)?;
        payer.set_timeout(self.options.timeout.map(Duration::from_secs));
        // Otherwise Ctrl-C during a resubmission would end the command without the payment's id.
        payer.before_submission = interrupt::start_catching_signals;
        Ok(payer)
    }

    /// Returns a `Payer` that reads the sender's payment journal, but neither locks the account nor writes to
    /// disk.
    pub(crate) fn read_only_payer(&self) -> Outcome<Payer<'a>> {
        let mut payer = Payer::open_read_only(
            self.session,
            &self.context.wallet_directory()?,
            self.sender,
            &self.context.output,
        )?;
        payer.set_timeout(self.options.timeout.map(Duration::from_secs));
        Ok(payer)
    }

    /// Prints a warning, and saves it for the command's JSON output.
    pub(crate) fn warn(&self, warning: String) {
        self.session.node.warn(warning);
    }

    /// Submits a signed transaction. If the signing `key` is given, the wallet also sends empty transactions
    /// to fill any nonce gaps that its earlier payments have left below this one.
    pub(crate) fn submit(
        &self,
        payer: &mut Payer<'_>,
        transaction: Signed,
        replaces: Option<Signed>,
        settings: Settings,
        key: Option<&AccountKey>,
    ) -> Outcome<PaymentKey> {
        interrupt::start_catching_signals();
        let payment = record::Payment {
            call: transaction.call.clone(),
            created_at: date::now(),
            ..record::Payment::default()
        };
        let gas_limit = transaction.fees.gas_limit;
        let kind =
            RequestKind::Signed { transaction: Box::new(transaction), replaces: replaces.map(Box::new) };
        let submitted = payer.pay(Request { payment, gas_limit, kind }, settings, key);
        Ok(submitted
            .map_err(|error| self.rerun.to_failure_with_hint(error))?
            .expect("a signed transaction needs no key"))
    }

    /// Waits for a submitted payment, and prints the outcome.
    ///
    /// # Errors
    /// Fails if [`Self::wait_for_outcome`] would fail, or if the transaction was included in a block but failed.
    pub(crate) fn wait_and_report(&self, sent: &mut Sent<'_>) -> Outcome<()> {
        self.wait(sent)?;
        self.print_receipt(sent)
    }

    /// Prints the payment's outcome as currently recorded in the journal, without waiting.
    pub(crate) fn print_receipt(&self, sent: &mut Sent<'_>) -> Outcome<()> {
        let (view, paid) = self.receipt(sent)?;
        if let Some(transfer @ Transfer { token: Some(contract), .. }) = sent.call(&view).transfer()
            && let Some(token) = Token::query(self.session, &[contract])
                .map_err(|failure| self.annotate_failure_after_submission(sent, failure))?
                .pop()
                .flatten()
        {
            return self.report_transfer(sent, &view, paid, &token, transfer);
        }
        self.report(sent, &paid)?;
        require_success(&view)
    }

    /// Prints the receipt of a token transfer, including the amount that arrived. Fails if no tokens moved or
    /// the effect is unclear.
    fn report_transfer(
        &self,
        sent: &mut Sent<'_>,
        view: &TransactionStatusView,
        paid: Paid,
        token: &Token,
        transfer: Transfer,
    ) -> Outcome<()> {
        let effect = sent.payer.journal().status(sent.key).inclusion().and_then(|own| own.effect);
        let (succeeded, arrived) = match effect {
            Some(Effect::Arrived(amount)) => (Some(true), Some(amount)),
            Some(Effect::Nothing) => (Some(false), None),
            Some(Effect::Unclear) | None => (None, None),
        };
        let recipient = format_address(&transfer.to);
        let mut title = format!(
            "{} to {}",
            token.format_amount(transfer.amount),
            self.session.names.account(&recipient)?.name_or_address()
        );
        if let Some(arrived) = arrived.filter(|arrived| *arrived != transfer.amount) {
            title += &format!(", of which {} arrived", token.format_amount(arrived));
        }
        let paid = Paid { title, succeeded, ..paid };
        let arrived = arrived.map(|amount| amount.to_string());
        self.report(
            sent,
            &TokenPaid { paid, recipient, token: token.amount_with_metadata(transfer.amount), arrived },
        )?;
        require_success(view)?;
        let failure = match effect {
            Some(Effect::Nothing) => Failure::new(
                Exit::Refused,
                codes::TRANSACTION_FAILED,
                "the transaction is in a block, but the token moved nothing; the fee was still paid",
            ),
            Some(Effect::Unclear) => Failure::new(
                Exit::Indeterminate,
                codes::OUTCOME_UNCLEAR,
                "the transaction succeeded, but it is unclear whether the tokens arrived",
            ),
            _ => return Ok(()),
        };
        let repeat = if sent.record().origin.is_some() { "a new reference" } else { "the original command" };
        Err(failure.hint(format!(
            "`synod contract trace {}` shows what the token did; {repeat} would pay once more",
            view.id
        )))
    }

    /// Waits for a submitted payment. Returns the transaction's status and a printable outcome.
    ///
    /// # Errors
    /// Fails with exit code 5 on a timeout, 3 if another transaction used the nonce, and 130 on Ctrl-C.
    pub(crate) fn wait_for_outcome(&self, sent: &mut Sent<'_>) -> Outcome<(TransactionStatusView, Paid)> {
        self.wait(sent)?;
        self.receipt(sent)
    }

    fn wait(&self, sent: &mut Sent<'_>) -> Outcome<()> {
        if self.options.wait == Wait::Final && !self.session.network_has_committee() {
            sent.payer.wanted_depth = self
                .session
                .genesis()
                .map_err(|failure| self.annotate_failure_after_submission(sent, failure))?
                .settled_depth;
        }
        sent.payer
            .wait_for_stage(self.options.wait)
            .map(drop)
            .map_err(|error| self.rerun.to_failure_with_hint(error))
    }

    fn receipt(&self, sent: &Sent<'_>) -> Outcome<(TransactionStatusView, Paid)> {
        let Checked { value: view, check } = sent.payer.receipt(sent.key);
        if view.status != TransactionStatus::Pending {
            self.context.checking.require_proof_if_checked(&check)?;
        }
        self.session.warn_if_unconfirmed(view.height);
        let may_retry = sent.payer.journal().allows_retry(PaymentRef::Signed(sent.key));
        if !may_retry && view.receipt.as_ref().is_some_and(|receipt| !receipt.succeeded) {
            self.warn(
                "a reorganisation could still make this transaction succeed, so it is retried only once its block is settled"
                    .to_owned(),
            );
        }
        if self.framing == Framing::Past && view.receipt.is_some() {
            let time =
                view.block_time.map_or_default(|time| format!(" on {} UTC", date::format_to_minute(time)));
            self.warn(format!(
                "this transaction was already executed{time}, and this command only shows its receipt; a \
                 separate payment needs a new nonce"
            ));
        }
        let paid = Paid::new(self, sent, &view)?;
        Ok((view, Paid { check, warnings: self.session.node.take_warnings(), ..paid }))
    }

    /// Prints the command's result and marks the payment as reported. Repeating the command afterwards makes
    /// a new payment.
    ///
    /// # Errors
    /// Fails if the output or the journal cannot be written.
    pub(crate) fn report<T: Serialize + fmt::Display>(&self, sent: &mut Sent<'_>, result: &T) -> Outcome<()> {
        let reported = match self.context.output.try_print_result(result) {
            Ok(true) => sent.payer.mark_reported_with_warnings(sent.key),
            // The exit code still reports this payment, but not the earlier ones that the lost warnings name. If
            // those were closed too, repeating their commands would pay them twice.
            Ok(false) => sent.mark_reported(),
            Err(failure) => return Err(self.annotate_failure_after_submission(sent, failure)),
        };
        // A failed write may still have stored the mark. The same command would then make a second payment.
        reported.map_err(|failure| {
            self.annotate_failure_after_submission(sent, failure).hint(format!(
                "the payment was sent, so do not repeat this command; once the disk works, run `synod wallet resume {}`",
                sent.id()
            ))
        })
    }

    /// Annotates an error that occurred after submission, so that the user knows that the payment was sent.
    fn annotate_failure_after_submission(&self, sent: &Sent<'_>, failure: Failure) -> Failure {
        let id = sent.id();
        failure
            .with_payment_in_flight()
            .hint(format!("the payment was sent; {}", self.rerun.keep_waiting_advice(id)))
            .details(serde_json::json!({"id": id.to_string()}))
    }
}

/// Returns an error if the transaction was included in a block but failed.
pub(crate) fn require_success(view: &TransactionStatusView) -> Outcome<()> {
    view.receipt.as_ref().map_or(Ok(()), require_successful_receipt)
}

/// Loads the signer's private key, asking for its password if it has one. Warns if other users can read the
/// key file.
///
/// # Errors
/// Fails if the password is wrong.
pub(crate) fn unlock_key(
    context: &Context,
    signer: &Signer,
    password: &PasswordSource,
) -> Outcome<AccountKey> {
    match signer {
        Signer::Stored(key) => {
            if let Some(exposure) = context.keystore()?.permissions_warning(&key.name) {
                context.output.warning(exposure);
            }
            password.unlock(key.name.as_ref(), |password| key.decrypt(password))
        }
        Signer::Dev(_, key) => Ok(AccountKey::Native((**key).clone())),
    }
}

/// The outcome of a payment, as printed by the paying commands.
#[derive(Debug, Serialize)]
pub(crate) struct Paid {
    id: String,
    status: &'static str,
    resumed: bool,
    /// True if a submitted transaction had been executed before the command began.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    already_executed: bool,
    /// The time of such a transaction's block, if a node has it.
    #[serde(skip_serializing_if = "Option::is_none")]
    executed_at: Option<UnixMillis>,
    #[serde(skip_serializing_if = "Option::is_none")]
    reference: Option<String>,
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
    /// A short description of the payment, such as `12.5 SYN to alice`.
    #[serde(skip)]
    title: String,
    /// True if a committee has certified the payment's block, which makes the payment final.
    #[serde(skip)]
    is_certified: bool,
}

/// The outcome of an ERC-20 token payment.
#[derive(Serialize)]
struct TokenPaid {
    #[serde(flatten)]
    paid: Paid,
    recipient: String,
    token: TokenAmount,
    /// The amount that the recipient actually received, in the token's smallest unit.
    arrived: Option<String>,
}

impl Paid {
    /// Builds a payment's outcome from its transaction status.
    ///
    /// # Errors
    /// Fails if the wallet's account names cannot be read.
    fn new(payment: &Payment<'_>, sent: &Sent<'_>, view: &TransactionStatusView) -> Outcome<Self> {
        let session = payment.session;
        let transaction = sent.call(view);
        let to_name = match transaction.to {
            Some(to) => session.names.title(to)?.map_or_else(|| format_address(&to), |name| name.to_string()),
            None => "a new contract".to_owned(),
        };
        let receipt = view.receipt.as_ref();
        let already_executed = payment.framing == Framing::Past && receipt.is_some();
        let title = match &payment.framing {
            Framing::Cancellation(cancelled) if transaction.is_empty() => match receipt {
                Some(_) => format!("cancelled the payment of {cancelled}"),
                None => format!("cancellation of the payment of {cancelled}"),
            },
            Framing::Filler if transaction.is_empty() => {
                format!("an empty transaction with nonce {}", sent.key.nonce)
            }
            _ => format!("{} SYN to {to_name}", format_syn(transaction.value)),
        };
        Ok(Self {
            id: view.id.to_string(),
            status: status_word(view),
            resumed: sent.payer.engine().is_resumed(0) || already_executed,
            already_executed,
            executed_at: if already_executed { view.block_time } else { None },
            reference: payment.reference.clone(),
            from: format_address(&payment.sender),
            to: transaction.to.map(|to| format_address(&to)),
            value: Wei(transaction.value),
            nonce: sent.key.nonce,
            succeeded: receipt.map(|receipt| receipt.succeeded),
            fee: receipt.map(|receipt| Wei(receipt.fee)),
            gas_used: receipt.map(|receipt| receipt.gas_used.0),
            block_hash: view.block_hash.map(|hash| hash.to_string()),
            height: view.height.map(|height| height.0),
            depth: view.depth,
            check: Check::Skipped,
            warnings: Vec::new(),
            title,
            is_certified: view.settled && session.network_has_committee(),
        })
    }

    /// Removes the note that finality depends on honest validators from the payment's receipt. Used by
    /// commands that print this assumption themselves.
    pub(crate) fn without_finality_note(self) -> Self {
        if self.check.is_proven() { Self { check: Check::Proven(None), ..self } } else { self }
    }

    pub(crate) fn with_title(self, title: String) -> Self {
        Self { title, ..self }
    }
}

/// Returns the transaction's status for the JSON output: `submitted`, `included`, `settled` or `unknown`.
fn status_word(view: &TransactionStatusView) -> &'static str {
    match view.status {
        TransactionStatus::Included if view.settled => "settled",
        TransactionStatus::Included => "included",
        TransactionStatus::Pending => "submitted",
        TransactionStatus::Unknown => "unknown",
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
                let depth =
                    if self.is_certified { "final".to_owned() } else { describe_depth(depth, settled) };
                writeln!(formatter, "{mark} {title}, in block {height}, {depth}")?;
            }
            _ if self.status == "unknown" => {
                writeln!(formatter, "{title} counts as made by your decision; no node has its receipt")?;
            }
            _ => {
                let command = with_node_flags(&format!("synod chain tx {}", self.id));
                writeln!(formatter, "✓ {title}, submitted; `{command}` shows its status")?;
            }
        }
        if self.already_executed {
            let time =
                self.executed_at.map_or_default(|time| format!("{} UTC, ", date::format_to_minute(time)));
            writeln!(formatter, "  executed {time}before this command")?;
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
        let remark = if self.height.is_some() { verification_note(&self.check) } else { String::new() };
        write!(formatter, "  id       {}{remark}", self.id)
    }
}

impl fmt::Display for TokenPaid {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.paid.fmt(formatter)
    }
}
