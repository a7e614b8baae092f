//! Defines the flags and prompts shared by all commands that sign and send a transaction.
//!
//! The payment engine first runs without a key, so resuming a payment needs no simulation, password or
//! confirmation. A wallet that has never signed for the account needs the password to recognise another machine's
//! references. Only if the engine needs a signature does the command check the balance, show the transaction,
//! decrypt the key and ask for confirmation.

use clap::Args;
use synod_api::codes;
use synod_api::types::{AccountView, FeesView};
use synod_client::failure::{Exit, Failure, Outcome};
use synod_client::{Check, Checked};
use synod_types::address::format_address;
use synod_types::amount::{SYN, format_syn};
use synod_types::test_accounts::dev_accounts;
use synod_types::{Address, Bytes, Gas, U256};
use synod_wallet::names::{Account, Signer};
use synod_wallet::payments::draft::{Draft, TokenPayment, Unsigned, Wei};
use synod_wallet::payments::engine::{Request, RequestKind, Settings, filler_recipient};
use synod_wallet::payments::name::parse_name;
use synod_wallet::payments::payer::Payer;
use synod_wallet::payments::record::{self, Call, Origin, PaymentKey, Purpose, Reporting, Slot, Status};
use synod_wallet::session::maturity::Maturity;
use synod_wallet::text::date;
use synod_wallet::tokens::Token;

use super::hints::Rerun;
use super::payment::{Payment, Sent, WaitOptions};
use crate::client::interrupt;
use crate::context::{Context, Session};
use crate::output::quote_if_ambiguous;
use crate::wallet::fees::{FeeOptions, Fees, fetch_suggested_fees, random_salt};
use crate::wallet::password::PasswordSource;

// The flags of the commands that take an idempotency key.
#[derive(Debug, Clone, Default, Args)]
pub(crate) struct Reference {
    /// Idempotency key, such as invoice-17: the wallet pays only once under this name
    ///
    /// Repeating the command with the same reference resumes the payment or shows its receipt. No other machine pays it again.
    #[arg(id = "reference", long, value_name = "NAME", value_parser = parse_name)]
    pub(crate) name: Option<String>,
    /// Pay the reference although it was cancelled
    #[arg(long, requires = "reference")]
    reopen: bool,
}

/// The flags of the commands that make one payment.
#[derive(Debug, Clone, Args)]
pub(crate) struct SingleOptions {
    /// Make a separate payment, although an equal one is unfinished; a reference still pays only once
    #[arg(long)]
    pub(crate) again: bool,
    #[command(flatten)]
    pub(crate) send: SendOptions,
}

/// The flags shared by all commands that sign and send a transaction.
#[derive(Debug, Clone, Args)]
pub(crate) struct SendOptions {
    /// Do not ask for confirmation (implied on test networks)
    #[arg(long, short)]
    yes: bool,
    #[command(flatten)]
    pub(crate) waiting: WaitOptions,
    #[command(flatten)]
    pub(crate) fees: FeeOptions,
    #[command(flatten)]
    pub(crate) password: PasswordSource,
}

impl SingleOptions {
    /// Prepares a payment from the account `sender`.
    ///
    /// # Errors
    /// Fails if responses must be verified but no node provides the genesis.
    pub(crate) fn prepare_payment<'a>(
        &'a self,
        context: &'a Context,
        session: &'a Session,
        sender: Address,
    ) -> Outcome<Payment<'a>> {
        let mut payment = self.send.prepare_payment(context, session, sender)?;
        if self.again {
            payment.rerun = Rerun::PaysAgain;
            payment.settings.ignores_equal_payments = true;
        }
        Ok(payment)
    }
}

impl SendOptions {
    /// Returns the options of a command that never asks for confirmation.
    pub(crate) fn confirmed(waiting: WaitOptions, fees: FeeOptions, password: PasswordSource) -> Self {
        Self { yes: true, waiting, fees, password }
    }

    /// Returns true if `--yes` or `--json` skips the confirmation prompt.
    pub(crate) fn skips_confirmation(&self, context: &Context) -> bool {
        self.yes || context.output.is_json()
    }

    /// Prepares a payment from the account `sender`.
    ///
    /// # Errors
    /// Fails if the home directory cannot be determined.
    pub(crate) fn prepare_payment<'a>(
        &'a self,
        context: &'a Context,
        session: &'a Session,
        sender: Address,
    ) -> Outcome<Payment<'a>> {
        let mut payment = Payment::new(context, session, sender, &self.waiting, Rerun::Resumes)?;
        payment.password = Some(&self.password);
        Ok(payment)
    }
}

/// A transaction that the user wants to send, before it has a nonce or a signature.
pub(crate) struct Intent<'a> {
    /// The account that signs the transaction and pays for it.
    pub(crate) signer: &'a Signer,
    /// The recipient or the called contract; `None` creates a contract.
    pub(crate) to: Option<&'a Account>,
    /// The amount to send, in wei.
    pub(crate) value: U256,
    /// The call data, or the bytecode that creates the contract.
    pub(crate) data: &'a Bytes,
    /// A human-readable description of the contract call or committee change.
    pub(crate) action: Option<&'a str>,
    /// The token that the transaction transfers, if the user should see a payment instead of a contract call.
    pub(crate) token: Option<&'a Token>,
    /// A canonical form of the command's arguments, by which a repeated command finds and resumes this
    /// payment. Needed when the repeat would build a different transaction, as "send all" does once the
    /// balance has changed.
    pub(crate) request: Option<&'a str>,
    /// The exact fees to sign with, including the random adjustment that makes the transaction unique. Set
    /// when the amount depends on the fees, as when sending the whole balance.
    pub(crate) fees: Option<Fees>,
    /// The confirmation prompt, which is shown only on production networks.
    pub(crate) question: &'a str,
    /// The command's fee, wait, password and confirmation flags.
    pub(crate) options: &'a SendOptions,
}

impl<'a> Payment<'a> {
    /// Attaches the `--reference` idempotency key, under which the wallet pays at most once.
    pub(crate) fn with_reference(mut self, reference: &Reference) -> Self {
        self.reference.clone_from(&reference.name);
        self.settings.reopens = reference.reopen;
        // With a reference, even `--again` never pays twice.
        if self.reference.is_some() {
            self.rerun = Rerun::Resumes;
        }
        self
    }

    /// Signs and submits `intent`, or resumes an identical payment from an earlier command. `prepare` returns
    /// the gas limit, and runs only if a transaction must be signed.
    ///
    /// # Errors
    /// Fails if the payment cannot be submitted. Nothing was sent unless the error says otherwise.
    pub(crate) fn submit_or_resume(
        &self,
        intent: &Intent<'_>,
        prepare: impl FnOnce() -> Outcome<u64>,
    ) -> Outcome<Sent<'a>> {
        let mut payer = self.lock_and_open_payer()?;
        let request = self.request(intent.call(), intent.purpose());
        let key = match self.try_resume_without_key(&mut payer, intent.signer, request.clone())? {
            Some(key) => key,
            None => {
                if payer.engine().record_of(0).is_none() {
                    self.recipient_flag.check_call(&request.payment.call, self.session.network.testnet)?;
                }
                self.sign_and_submit(&mut payer, intent, request, prepare()?)?
            }
        };
        Ok(Sent { payer, key })
    }

    /// Resumes a payment that an earlier command with the same arguments (`request`) started, without
    /// rebuilding the transaction. Returns `None` if there is no such payment.
    pub(crate) fn resume(&self, signer: &Signer, request: &str) -> Outcome<Option<Sent<'a>>> {
        let mut payer = self.lock_and_open_payer()?;
        let purpose = Purpose { request: request.to_owned(), action: String::new() };
        let key =
            self.try_resume_without_key(&mut payer, signer, self.request(Call::default(), Some(purpose)))?;
        Ok(key.map(|key| Sent { payer, key }))
    }

    fn request(&self, call: Call, purpose: Option<Purpose>) -> Request {
        let (kind, reporting) = match self.reference {
            Some(_) => (RequestKind::Reference, Reporting::ByName),
            None if let Some(id) = self.listed_id => (RequestKind::Resume(id), Reporting::Awaited),
            None if self.rerun == Rerun::PaysAgain => (RequestKind::SendAgain, Reporting::Awaited),
            None => (RequestKind::Send, Reporting::Awaited),
        };
        let origin = self.reference.as_deref().map(Origin::of_reference);
        let note = self.reference.clone().unwrap_or_default();
        let payment = record::Payment {
            call,
            purpose,
            origin,
            note,
            reporting,
            created_at: date::now(),
            ..record::Payment::default()
        };
        Request { payment, gas_limit: Gas::default(), kind }
    }

    fn try_resume_without_key(
        &self,
        payer: &mut Payer<'_>,
        signer: &Signer,
        request: Request,
    ) -> Outcome<Option<PaymentKey>> {
        let is_plain = request.kind == RequestKind::Send;
        let resume = |payer: &mut Payer<'_>| {
            payer
                .pay(request.clone(), self.settings.clone(), None)
                .map_err(|error| self.rerun.to_failure_with_hint(error))
        };
        let mut key = resume(payer)?;
        // If the reference is paid, the simulation or the balance check could fail, and would suggest that it is not.
        if payer.needs_tag_key() {
            payer.remember_tag_key(self.unlock_to_check(signer, &self.describe_request(&request)?)?)?;
            key = resume(payer)?;
        }
        if let Some(key) = key {
            interrupt::start_catching_signals();
            // After a failure, the user would take --again for a way to retry.
            if is_plain && !matches!(payer.journal().status(key), Status::Failed(_)) {
                self.context
                    .output
                    .note("this command has made no new payment; for a second payment, add --again");
            }
        }
        Ok(key)
    }

    /// Describes a named request in a few words.
    fn describe_request(&self, request: &Request) -> Outcome<String> {
        let name = self.reference.as_deref().map_or_else(
            || "this payment".to_owned(),
            |name| format!("the reference {}", quote_if_ambiguous(name)),
        );
        let sent = request.payment.call.amount_sent();
        Ok(match (&request.payment.purpose, request.payment.call.to) {
            (Some(purpose), _) => format!("{name} for {}", purpose.request),
            (None, None) => format!("{name} for a new contract"),
            (None, Some(_)) => {
                let amount = match transferred_token(self.session, &request.payment.call) {
                    Some(token) => token.format_amount(sent.amount),
                    None if sent.token.is_some() => "tokens".to_owned(),
                    None => Wei(sent.amount).to_string(),
                };
                format!("{name} for {amount} to {}", self.session.names.account(&format_address(&sent.to))?)
            }
        })
    }

    /// Chooses the fees for a transaction whose call needs `gas`.
    pub(crate) fn decide_fees(&self, options: &FeeOptions, seen: &FeesView, gas: u64) -> Outcome<Fees> {
        if self.reference.is_some() || self.is_listed_name {
            options.decide_for_name(seen, gas)
        } else {
            options.decide(Some(seen), gas)
        }
    }

    fn sign_and_submit(
        &self,
        payer: &mut Payer<'_>,
        intent: &Intent<'_>,
        request: Request,
        gas_limit: u64,
    ) -> Outcome<PaymentKey> {
        let Self { context, session, .. } = *self;
        let options = intent.options;
        let seen = fetch_suggested_fees(&session.node)?;
        let mut fees = intent.fees.map_or_else(|| self.decide_fees(&options.fees, &seen, gas_limit), Ok)?;
        let mut salted = intent.fees.unwrap_or(fees.salted(
            random_salt()?,
            !intent.signer.signs_as_ethereum(),
            seen.next_base_fee,
        ));
        if self.settings.replaces_pending
            && let Some(key) = payer.engine().payment(0)
        {
            salted = fees_to_outbid(payer.journal().slot_of(key), key.index, &salted, seen.next_base_fee)?;
            fees = salted;
        }
        let account = session.node.account(self.sender)?;
        require_funds(
            session,
            &intent.signer.account(),
            intent.value.saturating_add(fees.max_total_at(seen.next_base_fee)),
            &account,
        )?;

        // The account is not locked during the prompt, so another command may take this nonce.
        let expected_nonce = payer.engine().payment(0).map_or(account.pending_nonce, |earlier| earlier.nonce);
        self.show_draft(intent, expected_nonce, &fees)?;
        let key = self.unlocked_key(intent.signer)?;
        context.confirm(intent.question, session.network.testnet || options.skips_confirmation(context))?;

        interrupt::start_catching_signals();
        let settings =
            Settings { fees: salted, filler_recipient: filler_recipient(&account), ..self.settings.clone() };
        let paid = payer.pay(Request { gas_limit: fees.gas_limit, ..request }, settings, Some(key));
        let payment =
            paid.map_err(|error| self.rerun.to_failure_with_hint(error))?.expect("the engine has a key");
        if payment.nonce != expected_nonce {
            context.output.note(format_args!("the payment has the nonce {} instead", payment.nonce));
        }
        Ok(payment)
    }

    fn show_draft(&self, intent: &Intent<'_>, nonce: u64, fees: &Fees) -> Outcome<()> {
        self.context.output.note(Draft {
            network: &self.session.network,
            from: &intent.signer.account(),
            to: intent.to,
            action: intent.action,
            token_payment: TokenPayment::of(&intent.call(), intent.token, &self.session.names)?,
            transaction: &Unsigned::new(self.sender, nonce, intent.call(), fees),
        });
        Ok(())
    }
}

impl Intent<'_> {
    fn call(&self) -> Call {
        Call { to: self.to.map(|account| account.address), value: self.value, data: self.data.clone() }
    }

    fn purpose(&self) -> Option<Purpose> {
        Some(Purpose { request: self.request?.to_owned(), action: self.action?.to_owned() })
    }
}

/// Returns the token that `call` transfers. The token is only displayed, so a failed query must not stop a payment.
pub(crate) fn transferred_token(session: &Session, call: &Call) -> Option<Token> {
    Token::query(session, &[call.transfer()?.token?]).ok()?.pop()?
}

/// Returns the fees with which the payment at `index` replaces every transaction of its nonce.
fn fees_to_outbid(slot: &Slot, index: usize, offer: &Fees, base_fee: u128) -> Outcome<Fees> {
    let own = slot.latest_attempt(index).fees;
    let gas_limit = own.gas_limit.max(offer.gas_limit);
    let valid_until = offer.expiry().or(own.expiry()).or(offer.valid_until);
    if base_fee == 0 && gas_limit == own.gas_limit && offer.expiry().is_none() {
        return Err(no_fee_to_raise_failure());
    }
    Ok(Fees { gas_limit, valid_until, ..slot.highest_fees().raised_for_replacement(offer) })
}

pub(crate) fn no_fee_to_raise_failure() -> Failure {
    let message = "the replacement would be the same transaction: without fees, there is no fee to raise";
    Failure::new(Exit::Refused, codes::NO_FEES, message)
        .hint("`synod wallet history ACCOUNT` shows why the transaction is pending")
}

/// Fails if the account's balance is below `needed`. Checking locally avoids signing a transaction that the
/// node would reject.
pub(crate) fn require_funds(
    session: &Session,
    from: &Account,
    needed: U256,
    held: &AccountView,
) -> Outcome<()> {
    if held.balance >= needed {
        return Ok(());
    }
    // The first balance was only the node's claim. Request a proof before reporting insufficient funds.
    let Checked { value: held, check } = &session.node.checked_account(from.address, false)?;
    if held.balance >= needed {
        return Ok(());
    }
    let name = from.name_or_address();
    let has = format_syn(held.balance);
    let immature = held.immature;
    let message =
        format!("{name} can spend {has} SYN, but this needs {} SYN with the fee", format_syn(needed));
    let failure = insufficient_funds_failure(message, check)
        .details(serde_json::json!({"balance": held.balance.to_string(), "needed": needed.to_string()}));
    Err(match (Maturity::query(session, held)?, session.network.testnet) {
        (Some(maturity), _) => {
            failure.hint(format!("another {} SYN are mining rewards, which {maturity}", format_syn(immature)))
        }
        (None, true) => {
            let lacking = needed.saturating_add(held.pending_out).saturating_sub(held.balance);
            let hint = funding_hint(session, from, lacking);
            failure
                .hint(hint.as_deref().unwrap_or("send less, because no test account has enough to fund this"))
        }
        (None, false) => failure,
    })
}

/// Returns a command with which a test account pays what `account` lacks, if one of them has enough.
fn funding_hint(session: &Session, account: &Account, lacking: U256) -> Option<String> {
    // One spare SYN covers a rise of the fee.
    let coin = U256::from(SYN);
    let amount = lacking.div_ceil(coin).saturating_add(U256::ONE).saturating_mul(coin);
    let can_pay = |address: Address| {
        session.node.account(address).is_ok_and(|source| source.balance > amount.saturating_add(coin))
    };
    let source =
        dev_accounts().iter().position(|(_, address)| *address != account.address && can_pay(*address))?;
    Some(format!(
        "fund the account from dev{source}: synod wallet send --from dev{source} --to {} {}",
        account.name_or_address(),
        format_syn(amount)
    ))
}

/// Builds an `insufficient_funds` error, marked "not checked" if the balance could not be verified.
pub(crate) fn insufficient_funds_failure(message: String, check: &Check) -> Failure {
    let failure = Failure::new(Exit::Refused, codes::INSUFFICIENT_FUNDS, message);
    if let Check::Unproven(reason) = check {
        failure.with_location(&format!("not checked ({reason})"))
    } else {
        failure
    }
}
