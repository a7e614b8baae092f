//! Simulates a transaction before it is signed, because a transaction that fails on the chain still pays its
//! fee.
//!
//! A payment to a plain account uses a fixed amount of gas. A payment to a contract runs its code, which
//! needs a gas estimate and may revert.

use alloy_json_abi::JsonAbi;
use synod_api::codes;
use synod_api::types::{BlockReference, CallRequest, CallView, HaltKind, TransactionStatus};
use synod_client::failure::{Exit, Failure, Outcome};
use synod_pool::Rejection;
use synod_types::{Address, ForkName, Gas, TransactionId, U256};
use synod_vm::fork::Fork;
use synod_wallet::contracts::reason::Reason;
use synod_wallet::home::network::Network;
use synod_wallet::names::Account;
use synod_wallet::names::book::Book;
use synod_wallet::names::directory::Directory;
use synod_wallet::payments::draft::Unsigned;
use synod_wallet::tokens::Token;
use synod_wallet::tokens::asset::{self, Transfer};
use synod_wallet::tokens::effect::{Effect, predict_from_simulation};

use super::payment::Payment;
use crate::client::local_refusal_failure;
use crate::console;
use crate::context::{Context, Session};
use crate::decoder::{Callee, Decoder};
use crate::wallet::fees::{FeeOptions, TRANSFER_GAS};

/// The node session and options used to simulate a transaction.
pub(crate) struct DryRun<'a> {
    pub(crate) context: &'a Context,
    pub(crate) session: &'a Session,
    pub(crate) book: &'a Book,
    /// The called contract's ABI, if known, for decoding revert reasons.
    pub(crate) abi: Option<&'a JsonAbi>,
    /// True if the transaction should be sent even when the simulation fails.
    pub(crate) force: bool,
}

impl DryRun<'_> {
    /// Simulates the transaction, and returns its gas limit. Unless `fees` sets a limit, the result is the
    /// estimate plus 20%, because the state may change before execution.
    ///
    /// # Errors
    /// Fails if the transaction would fail, unless `force` is set.
    pub(crate) fn estimate_gas_limit(&self, mut request: CallRequest, fees: &FeeOptions) -> Outcome<u64> {
        // Ignore a limit that is too low for any transaction, because `FeeOptions::decide` rejects it later.
        request.gas_limit = fees.gas_limit.filter(|limit| *limit >= TRANSFER_GAS);
        let Some(view) = self.simulate(&request)? else {
            return Ok(request.gas_limit.unwrap_or(TRANSFER_GAS));
        };
        match request.gas_limit {
            Some(limit) => Ok(limit),
            None if !view.succeeded => self.add_gas_margin(view.gas_used),
            None => {
                let estimate = self.session.node.estimate_gas(&request)?;
                // The state may have changed between the two calls.
                self.add_gas_margin(estimate.gas.unwrap_or(view.gas_used))
            }
        }
    }

    /// Simulates the transaction. Returns `None` if the simulation exceeds the node's limits but both `force`
    /// and a gas limit are set.
    ///
    /// # Errors
    /// Fails if the transaction would fail, unless `force` is set.
    fn simulate(&self, request: &CallRequest) -> Outcome<Option<CallView>> {
        let progress = self.context.output.progress("simulating the transaction");
        let tried = self.session.node.call_contract(request).map_err(Failure::from);
        drop(progress);
        let view = match tried {
            Err(failure) if failure.code() == codes::LIMIT_EXCEEDED => {
                return self
                    .handle_unavailable_simulation(failure, request.gas_limit.is_some())
                    .map(|()| None);
            }
            tried => tried?,
        };
        if view.succeeded {
            return Ok(Some(view));
        }
        // The mempool rejects only direct deployments, so a call to a factory can still be forced.
        if let Some(sender) = request.from
            && request.to.is_none()
            && view.halt == Some(HaltKind::MayNotDeploy)
        {
            return Err(local_refusal_failure(&(&Rejection::MayNotDeploy(sender)).into()));
        }
        let directory = Directory { names: &self.session.names, book: self.book };
        let decoder = Decoder::new(self.context, &self.session.node, directory, None).with_abis(self.abi);
        let reason = decoder.decode_failure_reason(
            &view.output,
            view.reason.as_deref(),
            request.to.map(Callee::from).as_ref(),
        );
        if !self.force {
            console::print_simulated(&self.context.output, &view.console, !view.succeeded);
            let details = serde_json::json!({
                "reason": reason,
                "console_logs": view.console.console_logs,
                "console_truncated": view.console.console_truncated,
            });
            return Err(would_fail_failure(&reason, request.gas_limit.is_some() && view.output.is_empty())
                .details(details));
        }
        self.context.output.warning(format_args!("the transaction fails in a simulation: {reason}"));
        Ok(Some(view))
    }

    /// Handles a transaction that the node cannot simulate. Sending it requires both `--force` and
    /// `--gas-limit`.
    fn handle_unavailable_simulation(&self, failure: Failure, has_gas_limit: bool) -> Outcome<()> {
        if self.force && has_gas_limit {
            self.context.output.warning(format_args!("the transaction was not simulated: {failure}"));
            return Ok(());
        }
        let hint = failure.next_step().unwrap_or("nothing was sent").to_owned();
        Err(failure.hint(format!(
            "{hint}; --force with --gas-limit sends it without a simulation, at the risk of losing the fee"
        )))
    }

    /// Checks that `to` has code. A call to an address without code does nothing, and any value sent stays
    /// there.
    ///
    /// # Errors
    /// Fails if there is no contract at the address, unless `force` is set.
    pub(crate) fn require_code(&self, to: &Account) -> Outcome<()> {
        if runs_code(self.session, to.address)? {
            return Ok(());
        }
        let failure = no_code_failure(self.session, to, self.book);
        if !self.force {
            return Err(with_force_hint(failure));
        }
        self.context.output.warning(failure);
        Ok(())
    }

    /// Adds a 20% margin to a gas estimate, capped at the network's gas limit for a transaction.
    fn add_gas_margin(&self, gas: u64) -> Outcome<u64> {
        let head = self.session.node.block(BlockReference::Latest, false)?;
        let cap = self.session.node.fees()?.transaction_gas;
        let most = cap.unwrap_or(head.commitment.gas_limit).0.max(gas);
        Ok(gas.saturating_add(gas / 5).min(most).max(TRANSFER_GAS))
    }
}

/// Returns the gas limit for a SYN payment. A payment to a contract runs its code, so it is simulated.
///
/// # Errors
/// Unless `force` is set, fails if the payment would fail, or if a saved contract's address has no code.
pub(crate) fn payment_gas_limit(
    payment: &Payment<'_>,
    from: Address,
    to: &Account,
    value: U256,
    fees: &FeeOptions,
    force: bool,
) -> Outcome<u64> {
    let context = payment.context;
    let session = payment.session;
    let book = payment.session.names.book();
    if runs_code(session, to.address)? {
        let abi = book.at(to.address).and_then(|entry| entry.abi.as_ref());
        let request = CallRequest { from: Some(from), to: Some(to.address), value, ..CallRequest::default() };
        return DryRun { context, session, book, abi, force }.estimate_gas_limit(request, fees);
    }
    if book.at(to.address).is_some() {
        // Funds sent to a contract address without code are lost. Allow that only on a test network, and only
        // once the deployment has executed, so that no code can still appear.
        let is_created = deployment_of(session, to, book).is_some_and(|(_, is_included)| is_included);
        let may_send = force || is_created && session.network.testnet;
        let failure = no_code_failure(session, to, book);
        if !may_send {
            return Err(with_force_hint(failure));
        }
        context.output.warning(failure);
    }
    Ok(TRANSFER_GAS)
}

/// Simulates a token transfer, and returns its gas limit.
///
/// # Errors
/// Fails if the transfer would fail, unless `force` is set.
pub(crate) fn token_transfer_gas_limit(
    payment: &Payment<'_>,
    request: CallRequest,
    fees: &FeeOptions,
    force: bool,
) -> Outcome<u64> {
    let context = payment.context;
    let session = payment.session;
    let book = payment.session.names.book();
    let abi = request.to.and_then(|token| book.at(token)?.abi.as_ref());
    DryRun { context, session, book, abi, force }.estimate_gas_limit(request, fees)
}

/// Builds the simulation request for a `transfer` from the account `from`.
pub(crate) fn call_request_for_transfer(from: Address, transfer: &Transfer) -> CallRequest {
    let (to, value, data) = asset::call(transfer.token, transfer.to, transfer.amount);
    CallRequest { from: Some(from), to: Some(to), value, data, ..CallRequest::default() }
}

/// Returns a warning if a token transfer succeeds in simulation but does not deliver the exact amount.
///
/// # Errors
/// Fails if the transfer would move no tokens, unless `force` is set.
pub(crate) fn inexact_delivery_warning(
    token: &Token,
    transfer: &Transfer,
    simulation: &CallView,
    force: bool,
) -> Outcome<Option<String>> {
    Ok(match predict_from_simulation(transfer, simulation) {
        _ if !simulation.succeeded => None,
        Effect::Arrived(amount) if amount == transfer.amount => None,
        Effect::Arrived(amount) => Some(format!(
            "in a simulation, {} arrive of {}",
            token.format_amount(amount),
            token.format_amount(transfer.amount)
        )),
        Effect::Nothing if !force => {
            return Err(would_fail_failure(
                &Reason::halted("the token rejects or ignores the transfer"),
                false,
            ));
        }
        Effect::Nothing | Effect::Unclear => Some(format!(
            "in a simulation, {} reports no transfer to the recipient",
            token.contract.name_or_address()
        )),
    })
}

/// Simulates a contract transaction that was signed elsewhere, unless the node already knows it.
///
/// # Errors
/// Fails if the transaction would fail, unless `force` is set.
pub(crate) fn require_successful_simulation(
    context: &Context,
    session: &Session,
    id: TransactionId,
    transaction: &Unsigned,
    force: bool,
) -> Outcome<()> {
    let is_new = || {
        let view = session.node.transaction(id)?;
        Ok::<_, Failure>(view.status == TransactionStatus::Unknown)
    };
    if !is_contract_call_or_creation(session, transaction)? || !is_new()? {
        return Ok(());
    }
    let book = Book::open(&context.home()?, &session.network).unwrap_or_default();
    let dry_run = DryRun { context, session, book: &book, abi: None, force };
    let request =
        CallRequest { gas_limit: Some(transaction.gas_limit.0), ..call_request_for_transaction(transaction) };
    dry_run.simulate(&request).map(drop)
}

/// Raises the gas limit of a replacement transaction if it needs more gas on the current state.
///
/// # Errors
/// Fails if the transaction would fail, unless `force` is set.
pub(crate) fn raise_gas_limit_if_needed(
    context: &Context,
    session: &Session,
    transaction: &mut Unsigned,
    fees: &FeeOptions,
    force: bool,
) -> Outcome<()> {
    if let Some(limit) = fees.gas_limit {
        transaction.gas_limit = Gas(limit);
    }
    if is_contract_call_or_creation(session, transaction)? {
        let book = Book::open(&context.home()?, &session.network).unwrap_or_default();
        let dry_run = DryRun { context, session, book: &book, abi: None, force };
        let needed = dry_run.estimate_gas_limit(call_request_for_transaction(transaction), fees)?;
        transaction.gas_limit = transaction.gas_limit.max(Gas(needed));
    }
    Ok(())
}

/// Returns true if the transaction calls or creates a contract.
fn is_contract_call_or_creation(session: &Session, transaction: &Unsigned) -> Outcome<bool> {
    transaction.to.map_or(Ok(true), |to| runs_code(session, to))
}

/// Builds the request to simulate a signed transaction. The request includes the nonce, so that the node
/// first applies the sender's pending transactions with lower nonces, and no others.
fn call_request_for_transaction(transaction: &Unsigned) -> CallRequest {
    CallRequest {
        from: Some(transaction.sender),
        to: transaction.to,
        value: transaction.value,
        data: transaction.data.clone(),
        nonce: Some(transaction.nonce),
        ..CallRequest::default()
    }
}

/// Requires an explicit gas limit for an offline payment to a known contract, because only a node can
/// estimate its gas. For other addresses, prints a note that the default limit covers only plain accounts.
///
/// # Errors
/// Fails if the recipient is a known contract and no gas limit was given.
pub(crate) fn require_gas_limit_for_contract(
    context: &Context,
    network: &Network,
    to: &Account,
    fees: &FeeOptions,
) -> Outcome<()> {
    if fees.gas_limit.is_some() {
        return Ok(());
    }
    let book = Book::open(&context.home()?, network).unwrap_or_default();
    let Some(contract) = book.at(to.address) else {
        context.output.note(format_args!(
            "without a node, it is unknown whether {} is a contract; a contract needs more than {TRANSFER_GAS} gas (--gas-limit)",
            to.name_or_address()
        ));
        return Ok(());
    };
    let message = format!("{} is a contract, and only a node can tell how much gas it needs", contract.name);
    Err(Failure::usage(codes::GAS_NEEDED, message).hint(
        "add --gas-limit 100000 or more, or use `synod wallet send` with a node, which finds the right limit",
    ))
}

/// Returns true if calling `address` runs code: a contract, a precompile, or code that the account delegates
/// to.
///
/// # Errors
/// Fails if the node does not respond.
pub(crate) fn runs_code(session: &Session, address: Address) -> Outcome<bool> {
    let is_in = |fork| Fork::named(fork).precompile(&address).is_some();
    let is_built_in = is_in(ForkName::NEWEST) && is_in(session.node.fees()?.fork);
    Ok(is_built_in || session.node.account(address)?.code_hash.is_some())
}

/// Builds the error for an address that should hold a contract but has no code.
pub(crate) fn no_code_failure(session: &Session, to: &Account, book: &Book) -> Failure {
    let (message, hint) = match deployment_of(session, to, book) {
        Some((id, true)) => (
            format!(
                "there is no contract at {}: its creation is in a block, but left no code",
                to.name_or_address()
            ),
            format!("`synod contract trace {id}` shows what the creation did"),
        ),
        Some((id, false)) => (
            format!(
                "there is no contract at {} yet: its creation has not been included in a block",
                to.name_or_address()
            ),
            format!("`synod chain tx {id}` shows the status of the creation"),
        ),
        None => (
            format!("there is no contract at {}", to.name_or_address()),
            "`synod contract list` shows the addresses of the known contracts".to_owned(),
        ),
    };
    Failure::failed(codes::NO_CODE, message).hint(hint)
}

/// Returns the id of the transaction with which this wallet deployed `contract`, and whether it is in a
/// block.
pub(crate) fn deployment_of(
    session: &Session,
    contract: &Account,
    book: &Book,
) -> Option<(TransactionId, bool)> {
    let id = book.at(contract.address)?.transaction.as_ref()?.parse().ok()?;
    Some((id, session.node.transaction(id).is_ok_and(|view| view.status == TransactionStatus::Included)))
}

/// Extends the error's hint to say that nothing was sent and that `--force` overrides the check.
pub(crate) fn with_force_hint(failure: Failure) -> Failure {
    let hint = failure.next_step().unwrap_or_default();
    let hint = format!(
        "{hint}; nothing was sent; --force sends it anyway, at the risk of losing the amount and the fee"
    );
    failure.hint(hint)
}

fn would_fail_failure(reason: &Reason, is_limited: bool) -> Failure {
    let hint = if is_limited {
        "nothing was sent; try a higher --gas-limit, or send it anyway with --force, and lose the fee if it fails"
    } else {
        "nothing was sent; --force sends it anyway, but if it fails, the fee is lost"
    };
    Failure::new(Exit::Refused, codes::WOULD_FAIL, format!("this would fail: {reason}"))
        .hint(hint)
        .details(serde_json::json!({ "reason": reason }))
}
