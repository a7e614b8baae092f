//! `synod wallet send` makes a single payment in SYN or in an ERC-20 token.
//!
//! To leave exactly zero, a payment of `all` must know its fee in advance. It therefore pays a fixed gas
//! price, of which the part above the base fee becomes the tip. Immature mining rewards stay in the account,
//! as does the refund for gas that a contract did not use. The receipt then shows how much is left.
//! An account that still holds a saved token is not emptied, because moving the token needs SYN for its fee.

use std::fmt;

use clap::Args;
use serde::Serialize;
use synod_api::codes;
use synod_api::types::{AccountView, BlockReference, TransactionStatusView};
use synod_client::Check;
use synod_client::failure::{Exit, Failure, Outcome};
use synod_types::amount::parse_amount;
use synod_types::{Bytes, U256};
use synod_wallet::names::{Account, Signer};
use synod_wallet::payments::draft::{Wei, format_syn_and_wei};
use synod_wallet::payments::recipients::Recipients;
use synod_wallet::payments::record::Purpose;
use synod_wallet::payments::store::Store;
use synod_wallet::tokens::asset::Transfer;
use synod_wallet::tokens::{Holdings, Token};

use super::sweep::Sweep;
use crate::context::Context;
use crate::output::{count, shell_quote};
use crate::paying::dry_run::{
    call_request_for_transfer, inexact_delivery_warning, payment_gas_limit, token_transfer_gas_limit,
};
use crate::paying::intent::{Intent, Reference, SingleOptions};
use crate::paying::payment::{Paid, Payment, Sent, require_success};
use crate::recipient::RecipientFlag;

/// Send SYN or tokens to an account
///
/// Signs the payment locally, records it on disk, submits it and waits for the result.
///
/// If the command times out or is interrupted, repeat it to resume the payment without paying twice. To make
/// a second, identical payment instead, pass --again. While the first command is still running, an identical
/// command fails and sends nothing. Scripts should pass --reference.
///
/// A payment to a contract runs the contract's code, so it is simulated first. If it would fail, the command
/// prints the revert reason and sends nothing.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  synod wallet send --from dev0 --to alice 12.5\n  synod wallet send --from alice --to landlord 800 --reference rent-2027-03\n  synod wallet send --from alice --to 0x305498f8e08BC65DBacb4514475E01AFbE03f575 3gwei --wait final\n  synod wallet send --from alice --to bob --token gold 12.5\n  synod wallet send --from alice --to savings all"
)]
pub(crate) struct Send {
    /// Account to pay from (name or address of a key in this wallet)
    #[arg(long, value_name = "ACCOUNT")]
    from: String,
    /// Recipient (name or address)
    #[arg(long, value_name = "ACCOUNT")]
    to: String,
    /// Amount to send, such as 12.5, 12.5syn, 3gwei or 100wei; `all` sends the whole spendable balance
    #[arg(allow_negative_numbers = true)]
    amount: String,
    /// Send this ERC-20 token (contract name or address); the amount is in tokens, such as 12.5
    #[arg(long, value_name = "TOKEN")]
    token: Option<String>,
    /// Send even if the contract rejects the payment in a simulation, or if `all` leaves tokens in the account
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    recipient_flag: RecipientFlag,
    #[command(flatten)]
    reference: Reference,
    #[command(flatten)]
    options: SingleOptions,
}

/// A running `wallet send` command, with its sender and recipient resolved.
struct Sending<'a> {
    command: &'a Send,
    payment: Payment<'a>,
    signer: Signer,
    from: Account,
    to: Account,
}

/// The output of `wallet send` when the amount is `all`.
#[derive(Serialize)]
struct SendAllReport {
    #[serde(flatten)]
    paid: Paid,
    /// The balance that remains in the account after the payment has been executed.
    left: Option<Wei>,
    /// Explanations of the remaining balance, such as unused gas or immature rewards.
    #[serde(skip)]
    reasons: Vec<String>,
}

impl Send {
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        let is_all = self.amount.trim().eq_ignore_ascii_case("all");
        let wei = (!is_all && self.token.is_none()).then(|| parse_amount(&self.amount)).transpose();
        let wei = wei.map_err(|error| Failure::usage(codes::USAGE, error.to_string()))?;
        let session = context.session()?;
        let signer = session.names.signer(&self.from)?;
        let from = signer.account();
        let to = session.names.account(&self.to)?;
        let payment = self
            .options
            .prepare_payment(context, &session, from.address)?
            .with_reference(&self.reference)
            .with_recipient_flag(self.recipient_flag);
        let sending = Sending { command: &self, payment, signer, from, to };
        match (&self.token, wei) {
            (None, Some(wei)) => sending.send_coins(wei),
            (None, None) => sending.send_all_coins(),
            (Some(name), _) => {
                let token = Token::named(&session, name)?;
                let amount = (!is_all).then(|| token.units().read(&self.amount)).transpose();
                sending.send_tokens(
                    &token,
                    amount.map_err(|problem| Failure::usage(codes::BAD_AMOUNT, problem.to_string()))?,
                )
            }
        }
    }
}

impl Sending<'_> {
    fn send_coins(&self, amount: U256) -> Outcome<()> {
        let question = format!("Pay {} to {}?", format_syn_and_wei(amount), self.to.name_or_address());
        let data = Bytes::new();
        let mut sent = self
            .payment
            .submit_or_resume(&self.intent(amount, &data, &question), || self.gas_limit(amount))?;
        self.payment.wait_and_report(&mut sent)
    }

    fn send_all_coins(&self) -> Outcome<()> {
        let sweep = Sweep {
            signer: &self.signer,
            to: &self.to,
            options: &self.command.options.send,
            limit: U256::MAX,
        };
        let mut sent = sweep.send_or_resume(&self.payment, |amount| {
            self.check_remaining_tokens()?;
            self.gas_limit(amount)
        })?;
        let (view, paid) = self.payment.wait_for_outcome(&mut sent)?;
        let ask = |_| self.payment.session.node.checked_account(self.from.address, false).ok();
        let account = view
            .receipt
            .as_ref()
            .and_then(ask)
            .filter(|account| !matches!(account.check, Check::Unproven(_)));
        let account = account.map(|account| account.value);
        let left = account.as_ref().map(|account| Wei(account.balance.saturating_add(account.immature)));
        let reasons = account.map(|account| remaining_balance_reasons(&account, &view));
        self.payment
            .report(&mut sent, &SendAllReport { paid, left, reasons: reasons.unwrap_or_default() })?;
        require_success(&view)
    }

    /// Fails if the account holds a saved token, which it could not move without SYN for the fee. Other tokens get only
    /// a warning, because anyone can send a worthless token to an account.
    fn check_remaining_tokens(&self) -> Outcome<()> {
        let session = self.payment.session;
        let from = self.from.name_or_address();
        let holdings = Token::in_book_unchecked(session)
            .and_then(|saved| Holdings::query(session, &saved, self.from.address, BlockReference::Latest));
        let Holdings { known, others, .. } =
            if self.command.force { holdings.unwrap_or_default() } else { holdings? };
        if let Some(others) = others.filter(|others| !others.is_empty()) {
            self.payment.warn(format!(
                "{from} keeps {} without a name here, and no SYN for their fee; see `synod wallet balance {from}`",
                count(others.len() as u64, "token")
            ));
        }
        if known.is_empty() {
            return Ok(());
        }

        let amounts: Vec<_> = known.iter().map(|(token, amount)| token.format_amount(*amount)).collect();
        let message = format!(
            "{from} holds {}, and would have no SYN for the fee of a transfer",
            amounts.join(" and ")
        );
        if self.command.force {
            self.payment.warn(message);
            return Ok(());
        }
        let to = self.to.name_or_address();
        let mut hint =
            "move the tokens first and repeat this command, or add --force to leave them behind:".to_owned();
        for (token, _) in &known {
            let token = shell_quote(token.contract.name_or_address());
            hint += &format!("\n  synod wallet send --from {from} --to {to} --token {token} all");
        }
        Err(Failure::new(Exit::Refused, codes::TOKENS_LEFT, message).hint(hint))
    }

    /// Sends `amount` of a token, or the account's whole token balance if `amount` is `None`.
    fn send_tokens(&self, token: &Token, amount: Option<U256>) -> Outcome<()> {
        let request = Purpose::request_for_all(Some(token.contract.address), self.to.address);
        let earlier = if amount.is_none() { self.payment.resume(&self.signer, &request)? } else { None };
        let mut sent = match earlier {
            Some(sent) => sent,
            None => self.submit_token_transfer(token, amount, &request)?,
        };
        self.payment.wait_and_report(&mut sent)
    }

    fn submit_token_transfer(
        &self,
        token: &Token,
        asked: Option<U256>,
        request_for_all: &str,
    ) -> Outcome<Sent<'_>> {
        let held = token.balance(self.payment.session, self.from.address, BlockReference::Latest)?;
        let amount = asked.unwrap_or(held);
        let data = Token::encode_transfer(self.to.address, amount);
        let action = format!("pay {} to {}", token.format_amount(amount), self.to.name_and_address());
        let question = format!("Pay {} to {}?", token.format_amount(amount), self.to.name_or_address());
        let intent = Intent {
            to: Some(&token.contract),
            action: Some(&action),
            token: Some(token),
            request: asked.is_none().then_some(request_for_all),
            ..self.intent(U256::ZERO, &data, &question)
        };
        self.payment.submit_or_resume(&intent, || {
            if !self.command.force && (amount > held || held.is_zero()) {
                let message =
                    format!("{} has only {}", self.from.name_or_address(), token.format_amount(held));
                return Err(Failure::new(Exit::Refused, codes::INSUFFICIENT_FUNDS, message).details(
                    serde_json::json!({"balance": held.to_string(), "needed": amount.to_string()}),
                ));
            }
            self.check_recipient(Some(token))?;
            let transfer = Transfer { token: Some(token.contract.address), to: self.to.address, amount };
            let request = call_request_for_transfer(self.from.address, &transfer);
            let force = self.command.force;
            let gas = token_transfer_gas_limit(
                &self.payment,
                request.clone(),
                &self.command.options.send.fees,
                force,
            )?;
            let warning = match self.payment.session.node.call_contract(&request).map_err(Failure::from) {
                Err(failure) if force && failure.code() == codes::LIMIT_EXCEEDED => None,
                simulation => inexact_delivery_warning(token, &transfer, &simulation?, force)?,
            };
            warning
                .into_iter()
                .chain(token.decimals_warning())
                .for_each(|warning| self.payment.warn(warning));
            self.payment.context.output.note(token.decimals_line());
            Ok(gas)
        })
    }

    fn intent<'a>(&'a self, value: U256, data: &'a Bytes, question: &'a str) -> Intent<'a> {
        let signer = &self.signer;
        let to = Some(&self.to);
        let options = &self.command.options.send;
        Intent {
            signer,
            to,
            value,
            data,
            action: None,
            token: None,
            request: None,
            fees: None,
            question,
            options,
        }
    }

    fn check_recipient(&self, token: Option<&Token>) -> Outcome<()> {
        let session = self.payment.session;
        let from = self.from.address;
        let to = self.to.address;
        if session.names.key_name_of(to)?.is_some() {
            return Ok(());
        }
        let mut store = Store::read(&self.payment.context.wallet_directory()?, &session.network, from)?;
        let known = Recipients::collect(&session.node, from, &mut store, &[to])?;
        let warning = known.warning(token.map(|token| token.contract.address), to);
        warning.into_iter().for_each(|warning| self.payment.warn(warning));
        Ok(())
    }

    fn gas_limit(&self, amount: U256) -> Outcome<u64> {
        self.check_recipient(None)?;
        let Send { options, force, .. } = self.command;
        payment_gas_limit(&self.payment, self.from.address, &self.to, amount, &options.send.fees, *force)
    }
}

/// Explains why an account still has a balance after sending `all`.
fn remaining_balance_reasons(account: &AccountView, view: &TransactionStatusView) -> Vec<String> {
    let offered = view
        .transaction
        .as_ref()
        .map_or(U256::ZERO, |sent| U256::from(sent.max_fee).saturating_mul(U256::from(sent.gas_limit)));
    let unused = offered.saturating_sub(view.receipt.as_ref().map_or(offered, |receipt| receipt.fee));
    let unused = unused.min(account.balance);
    let parts = [
        (unused, "of the fee were not used"),
        (account.immature, "are mining rewards that cannot be spent yet"),
        (account.balance - unused, "came from other transactions"),
    ];
    let describe_part =
        |(amount, why): (U256, &str)| (!amount.is_zero()).then(|| format!("{} {why}", Wei(amount)));
    parts.into_iter().filter_map(describe_part).collect()
}

impl fmt::Display for SendAllReport {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}", self.paid)?;
        match self.left {
            Some(Wei(U256::ZERO)) => write!(formatter, "\n  left     no SYN"),
            Some(left) => write!(formatter, "\n  left     {left}: {}", self.reasons.join("; ")),
            None => Ok(()),
        }
    }
}
