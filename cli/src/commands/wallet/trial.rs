//! Tries a transaction out before it is signed, since a transaction that fails in its block still costs its fee.
//!
//! A payment to a plain account uses a fixed amount of gas. A contract runs its code, and may refuse the money.

use alloy_json_abi::JsonAbi;
use synod_api::types::{BlockReference, CallRequest, CallView, TransactionStatus};
use synod_node::mempool::Rejection;
use synod_types::{Address, ForkName, Gas, TransactionId, U256};
use synod_vm::Halt;
use synod_vm::fork::Fork;

use super::payment::Payment;
use crate::client::{Settle, refused_locally};
use crate::context::{Context, Session};
use crate::contract::reason::Reason;
use crate::failure::{Exit, Failure, Outcome};
use crate::wallet::asset;
use crate::wallet::asset::Transfer;
use crate::wallet::draft::Unsigned;
use crate::wallet::effect::{Effect, foresee};
use crate::wallet::fees::{FeeOptions, TRANSFER_GAS};
use crate::wallet::names::Account;
use crate::wallet::names::book::Book;
use crate::wallet::names::directory::Directory;
use crate::wallet::network::Network;
use crate::wallet::tokens::Token;

/// The context for trying out a transaction.
pub(crate) struct Trial<'a> {
    pub(crate) context: &'a Context,
    pub(crate) session: &'a Session,
    pub(crate) book: &'a Book,
    /// The contract's interface, if known.
    pub(crate) abi: Option<&'a JsonAbi>,
    /// Whether to send the transaction even if it fails in the trial.
    pub(crate) force: bool,
}

impl Trial<'_> {
    /// The transaction's gas limit: the one in `fees`, or what the transaction needs on the present state and a fifth
    /// more, since the state may change.
    ///
    /// # Errors
    /// When it would fail, unless `force` is set.
    pub(crate) fn gas(&self, mut request: CallRequest, fees: &FeeOptions) -> Outcome<u64> {
        // `FeeOptions::decide` refuses a limit that is too low for any transaction.
        request.gas_limit = fees.gas_limit.filter(|limit| *limit >= TRANSFER_GAS);
        let Some(view) = self.call(&request)? else { return Ok(request.gas_limit.unwrap_or(TRANSFER_GAS)) };
        match request.gas_limit {
            Some(limit) => Ok(limit),
            None if !view.succeeded => self.with_room(view.gas_used),
            None => {
                let estimate = self.session.node.estimate_gas(&request).settle()?;
                // The state may have changed between the two calls.
                self.with_room(estimate.gas.unwrap_or(view.gas_used))
            }
        }
    }

    /// Tries the transaction out. `None` if the node's limits do not allow a trial, but `force` and a gas limit are
    /// set.
    ///
    /// # Errors
    /// When it would fail, unless `force` is set.
    fn call(&self, request: &CallRequest) -> Outcome<Option<CallView>> {
        let progress = self.context.output.progress("trying the transaction out");
        let tried = self.session.node.call_contract(request).settle();
        drop(progress);
        let view = match tried {
            Err(failure) if failure.code() == "limit_exceeded" => {
                return self.untried(failure, request.gas_limit.is_some()).map(|()| None);
            }
            tried => tried?,
        };
        if view.succeeded {
            return Ok(Some(view));
        }
        if let Some(sender) = request.from.filter(|_| view.reason == Some(Halt::MayNotDeploy.to_string())) {
            return Err(refused_locally(&(&Rejection::MayNotDeploy(sender)).into()));
        }
        let directory = Directory { names: &self.session.names, book: self.book };
        let reason = directory.reason(&view.output, view.reason.as_deref(), request.to, self.abi);
        if !self.force {
            return Err(would_fail(&reason, request.gas_limit.is_some() && view.output.is_empty()));
        }
        self.context.output.warning(format_args!("the transaction fails in a trial: {reason}"));
        Ok(Some(view))
    }

    /// A transaction that no trial can judge is sent only if the user wants that, and knows how much gas it needs.
    fn untried(&self, failure: Failure, has_gas_limit: bool) -> Outcome<()> {
        if self.force && has_gas_limit {
            self.context.output.warning(format_args!("the transaction was not tried out: {failure}"));
            return Ok(());
        }
        let hint = failure.next_step().unwrap_or("nothing was sent").to_owned();
        Err(failure.hint(format!("{hint}; --force with --gas-limit sends it without a trial")))
    }

    /// Refuses an address without code: the call would do nothing, and the money would stay there.
    ///
    /// # Errors
    /// When there is no contract, unless `force` is set.
    pub(crate) fn demand_code(&self, to: &Account) -> Outcome<()> {
        if runs_code(self.session, to.address)? {
            return Ok(());
        }
        match self.force {
            true => self.context.output.warning(no_code(self.session, to, self.book)),
            false => return Err(unless_forced(no_code(self.session, to, self.book))),
        }
        Ok(())
    }

    /// Adds a fifth to the gas, up to the most that a transaction may have.
    fn with_room(&self, gas: u64) -> Outcome<u64> {
        let head = self.session.node.block(BlockReference::Latest, false).settle()?;
        let cap = self.session.node.fees().settle()?.transaction_gas;
        let most = cap.unwrap_or(head.commitment.gas_limit).0.max(gas);
        Ok(gas.saturating_add(gas / 5).min(most).max(TRANSFER_GAS))
    }
}

/// The gas limit of a payment. A contract runs its code on receipt, so it needs more than a plain account.
///
/// # Errors
/// When it would fail, or a contract's address has no code, unless `force` is set.
pub(super) fn payment_gas(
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
        return Trial { context, session, book, abi, force }.gas(request, fees);
    }
    if book.at(to.address).is_some() {
        // Nobody can get the money back. Only test money may go there, once it is certain that no code will come.
        let is_created = creation(session, to, book).is_some_and(|(_, is_included)| is_included);
        match force || is_created && session.network.testnet {
            true => context.output.warning(no_code(session, to, book)),
            false => return Err(unless_forced(no_code(session, to, book))),
        }
    }
    Ok(TRANSFER_GAS)
}

/// The gas limit of a token's transfer.
///
/// # Errors
/// When it would fail, unless `force` is set.
pub(super) fn token_gas(
    payment: &Payment<'_>,
    request: CallRequest,
    fees: &FeeOptions,
    force: bool,
) -> Outcome<u64> {
    let context = payment.context;
    let session = payment.session;
    let book = payment.session.names.book();
    let abi = request.to.and_then(|token| book.at(token)?.abi.as_ref());
    Trial { context, session, book, abi, force }.gas(request, fees)
}

/// The call that makes a payment of `from`.
pub(super) fn request_for(from: Address, transfer: &Transfer) -> CallRequest {
    let (to, value, data) = asset::call(transfer.token, transfer.to, transfer.amount);
    CallRequest { from: Some(from), to: Some(to), value, data, ..CallRequest::default() }
}

/// The warning for a transfer that succeeds in its `trial`, but does not bring the recipient its amount.
///
/// # Errors
/// When it would move nothing, unless `force` is set.
pub(super) fn token_warning(
    token: &Token,
    transfer: &Transfer,
    trial: &CallView,
    force: bool,
) -> Outcome<Option<String>> {
    Ok(match foresee(transfer, trial) {
        _ if !trial.succeeded => None,
        Effect::Arrived(amount) if amount == transfer.amount => None,
        Effect::Arrived(amount) => {
            Some(format!("in a trial, {} arrive of {}", token.told(amount), token.told(transfer.amount)))
        }
        Effect::Nothing if !force => {
            return Err(would_fail(&Reason::halted("the token refuses the transfer, or ignores it"), false));
        }
        Effect::Nothing | Effect::Unclear => {
            Some(format!("in a trial, {} reports no transfer to the recipient", token.contract.short()))
        }
    })
}

/// Tries out a transaction that was signed elsewhere, unless the node already knows it.
///
/// # Errors
/// When it would fail, unless that is wanted.
pub(crate) fn demand_success(
    context: &Context,
    session: &Session,
    id: TransactionId,
    transaction: &Unsigned,
    force: bool,
) -> Outcome<()> {
    let is_new = || {
        let view = session.node.transaction(id).settle()?;
        Ok::<_, Failure>(view.status == TransactionStatus::Unknown)
    };
    if !is_call(session, transaction)? || !is_new()? {
        return Ok(());
    }
    let book = Book::open(&context.home()?, &session.network).unwrap_or_default();
    let trial = Trial { context, session, book: &book, abi: None, force };
    let request = CallRequest { gas_limit: Some(transaction.gas_limit.0), ..request_of(transaction) };
    in_order(request, |request| trial.call(&request)).map(drop)
}

/// Raises the gas limit of a replacement, if the transaction needs more gas by now.
///
/// # Errors
/// When it would fail, unless that is wanted.
pub(crate) fn renew_gas(
    context: &Context,
    session: &Session,
    transaction: &mut Unsigned,
    fees: &FeeOptions,
    force: bool,
) -> Outcome<()> {
    if let Some(limit) = fees.gas_limit {
        transaction.gas_limit = Gas(limit);
    }
    if is_call(session, transaction)? {
        let book = Book::open(&context.home()?, &session.network).unwrap_or_default();
        let trial = Trial { context, session, book: &book, abi: None, force };
        let needed = in_order(request_of(transaction), |request| trial.gas(request, fees))?;
        transaction.gas_limit = transaction.gas_limit.max(Gas(needed));
    }
    Ok(())
}

/// Whether the transaction runs code: it calls a contract or creates one.
fn is_call(session: &Session, transaction: &Unsigned) -> Outcome<bool> {
    transaction.to.map_or(Ok(true), |to| runs_code(session, to))
}

/// The call that a signed transaction makes. Its nonce is fixed, so the node runs only the sender's earlier
/// transactions before it.
fn request_of(transaction: &Unsigned) -> CallRequest {
    CallRequest {
        from: Some(transaction.sender),
        to: transaction.to,
        value: transaction.value,
        data: transaction.data.clone(),
        nonce: Some(transaction.nonce),
        ..CallRequest::default()
    }
}

/// Asks with the nonce, and then without it if the node is of an earlier version, which does not know this field.
fn in_order<T>(call: CallRequest, ask: impl Fn(CallRequest) -> Outcome<T>) -> Outcome<T> {
    match ask(call.clone()) {
        Err(failure) if failure.code() == "malformed" => ask(CallRequest { nonce: None, ..call }),
        asked => asked,
    }
}

/// Refuses a payment to a known contract without a gas limit, since only a node can tell how much gas its code needs.
/// For other addresses, a note says that the default limit fits plain accounts only.
///
/// # Errors
/// When a limit must be given.
pub(crate) fn demand_gas_offline(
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
            to.short()
        ));
        return Ok(());
    };
    let message = format!("{} is a contract, and only a node can tell how much gas it needs", contract.name);
    Err(Failure::usage("gas_needed", message).hint(
        "add --gas-limit 100000 or more, or use `synod wallet send` with a node, which finds the right limit",
    ))
}

/// Whether a call of `address` runs code: a contract's, a precompiled one, or the code to which the account delegates.
///
/// # Errors
/// When the node does not answer.
pub(crate) fn runs_code(session: &Session, address: Address) -> Outcome<bool> {
    let is_in = |fork| Fork::named(fork).precompile(&address).is_some();
    let is_built_in = is_in(ForkName::NEWEST) && is_in(session.node.fees().settle()?.fork);
    Ok(is_built_in || session.node.account(address).settle()?.code_hash.is_some())
}

/// The failure for an address without code.
pub(crate) fn no_code(session: &Session, to: &Account, book: &Book) -> Failure {
    let (message, hint) = match creation(session, to, book) {
        Some((id, true)) => (
            format!("there is no contract at {}: its creation is in a block, but left no code", to.short()),
            format!("`synod contract trace {id}` shows what the creation did"),
        ),
        Some((id, false)) => (
            format!("there is no contract at {} yet: its creation is in no block", to.short()),
            format!("`synod chain tx {id}` shows where the creation stands"),
        ),
        None => (
            format!("there is no contract at {}", to.short()),
            "`synod contract list` shows the addresses of the known contracts".to_owned(),
        ),
    };
    Failure::failed("no_code", message).hint(hint)
}

/// The transaction with which this wallet created a contract, and whether a block holds it.
pub(crate) fn creation(session: &Session, contract: &Account, book: &Book) -> Option<(TransactionId, bool)> {
    let id = book.at(contract.address)?.transaction.as_ref()?.parse().ok()?;
    Some((id, session.node.transaction(id).is_ok_and(|view| view.status == TransactionStatus::Included)))
}

/// The same refusal from a command that has --force.
pub(crate) fn unless_forced(failure: Failure) -> Failure {
    let hint = failure.next_step().unwrap_or_default();
    let hint = format!("{hint}; nothing was sent; --force sends it anyway");
    failure.hint(hint)
}

fn would_fail(reason: &Reason, is_limited: bool) -> Failure {
    let hint = match is_limited {
        true => "nothing was sent; try a higher --gas-limit, or send it anyway with --force",
        false => "nothing was sent; --force sends it anyway, but if it fails, the fee is lost",
    };
    Failure::new(Exit::Refused, "would_fail", format!("this would fail: {reason}"))
        .hint(hint)
        .details(serde_json::json!({ "reason": reason }))
}
