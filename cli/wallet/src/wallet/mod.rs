//! The wallet's public API for programs. Each payment has a reference (idempotency key), and is recorded in
//! the journal as a one-row payment list with that name.

mod key;

use std::path::Path;
use std::time::Duration;

use synod_api::codes;
use synod_api::types::{BlockReference, CallRequest};
use synod_client::node::Node;
use synod_client::{Checked, Endpoint, Exit, Failure};
use synod_files::keyfile::AccountKey;
use synod_files::password::Password;
use synod_files::wallet_lock;
use synod_types::{Address, B256, Gas, Height, TransactionId, U256};

pub use self::key::Key;
use crate::home::Home;
use crate::home::network::{Network, Pin, root_of_trust};
use crate::names::{Names, Signer};
use crate::payments::engine::{Request, RequestKind, Settings, Wait, filler_recipient};
use crate::payments::fees::{self, FeeChoice, TRANSFER_GAS};
use crate::payments::journal::Decision;
use crate::payments::name::parse_name;
use crate::payments::payer::Payer;
use crate::payments::recipients::require_safe_call;
use crate::payments::record::{Call, Inclusion, Origin, Payment, Status};
use crate::payments::unresolved::{UnresolvedPayment, not_found_error};
use crate::session::Session;
use crate::session::query_budget::QueryBudget;
use crate::text::date;
use crate::tokens::asset::Transfer;
use crate::tokens::effect::{Effect, predict_from_simulation};
use crate::tokens::{balance_of_request, number};

/// A wallet on one network, with its keys, names and payment records in a home directory. Several threads and
/// the CLI can use the same wallet concurrently.
#[derive(Debug)]
pub struct Wallet {
    home: Home,
    session: Session,
    timeout: Option<Duration>,
    fees: FeeChoice,
    allows_unsafe_recipients: bool,
}

/// The receipt of a successful payment. Its block is final or, under proof of work, deep enough to count as
/// irreversible.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Receipt {
    /// The id of the payment's transaction.
    pub id: TransactionId,
    /// The height of the payment's block.
    pub height: Height,
    /// The transaction fee that was paid, in wei.
    pub fee: U256,
    /// True if the receipt was verified against a committee certificate. Always false under proof of work.
    pub checked: bool,
    /// The amount that the recipient received, which is less than was sent if the token charges a fee.
    pub arrived: U256,
}

impl Wallet {
    /// Opens the wallet in a home directory such as `~/.synod`, creating the directory if necessary. Payments
    /// are submitted to all `nodes`. Fails if the wallet is pinned to another network.
    ///
    /// ```
    /// # use synod_wallet::*;
    /// # fn example(genesis_hash: B256) -> Result<(), Failure> {
    /// let nodes = [Endpoint::new("https://a.example.org")?, Endpoint::new("https://b.example.org")?];
    /// let wallet = Wallet::open("/var/lib/shop", &nodes, genesis_hash)?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn open(home: impl AsRef<Path>, nodes: &[Endpoint], genesis_hash: B256) -> Result<Self, Failure> {
        let home = Home::at(home.as_ref());
        let trust = root_of_trust(&home, genesis_hash);
        let decimals = trust.folder.clone();
        let (node, status) = synod_client::connect(nodes, trust).map_err(Failure::with_library_hint)?;
        let network = Network::from(&status);
        Pin::new(&home.wallet()).check_or_pin(&network, None).map_err(Failure::with_library_hint)?;
        let names = Names::on(home.clone(), &network);
        let session = Session { node, status, network, names, questions: QueryBudget::default(), decimals };
        Ok(Self { home, session, timeout: None, fees: FeeChoice::default(), allows_unsafe_recipients: false })
    }

    /// Sets how long a payment may make no progress before it times out. The default is 60 s, but
    /// a payment that lacks only a mined block waits for at least 16 of the network's mean gaps.
    ///
    /// ```
    /// # use synod_wallet::*;
    /// # fn example(wallet: Wallet) -> Result<(), Failure> {
    /// let wallet = wallet.with_timeout(std::time::Duration::from_secs(10));
    /// # Ok(())
    /// # }
    /// ```
    #[must_use]
    pub fn with_timeout(self, timeout: Duration) -> Self {
        Self { timeout: Some(timeout), ..self }
    }

    /// Sets the maximum fee per unit of gas, in wei, including the tip. The default is twice the base fee
    /// plus the tip.
    ///
    /// ```
    /// # use synod_wallet::*;
    /// # fn example(wallet: Wallet) -> Result<(), Failure> {
    /// let wallet = wallet.with_max_fee(5 * GWEI);
    /// # Ok(())
    /// # }
    /// ```
    #[must_use]
    pub fn with_max_fee(mut self, wei: u128) -> Self {
        self.fees.max_fee = Some(wei);
        self
    }

    /// Sets the tip per unit of gas, in wei. The default is the node's suggestion.
    ///
    /// ```
    /// # use synod_wallet::*;
    /// # fn example(wallet: Wallet) -> Result<(), Failure> {
    /// let wallet = wallet.with_tip(2 * GWEI);
    /// # Ok(())
    /// # }
    /// ```
    #[must_use]
    pub fn with_tip(mut self, wei: u128) -> Self {
        self.fees.tip = Some(wei);
        self
    }

    /// Sets the gas limit of each payment. The default is the estimate from a simulation plus 20%. A limit must
    /// include 4,300 gas for the reference, so a transfer of SYN needs 25,300.
    ///
    /// ```
    /// # use synod_wallet::*;
    /// # fn example(wallet: Wallet) -> Result<(), Failure> {
    /// let wallet = wallet.with_gas_limit(100_000);
    /// # Ok(())
    /// # }
    /// ```
    #[must_use]
    pub fn with_gas_limit(mut self, gas: u64) -> Self {
        self.fees.gas_limit = Some(gas);
        self
    }

    /// Allows payments to the zero address and to the test accounts whose keys are public. By default, a new
    /// payment to such an address fails with [`ErrorKind::InvalidInput`](crate::ErrorKind), except on a test network.
    ///
    /// ```
    /// # use synod_wallet::*;
    /// # fn example(wallet: Wallet) -> Result<(), Failure> {
    /// let wallet = wallet.with_unsafe_recipients();
    /// # Ok(())
    /// # }
    /// ```
    #[must_use]
    pub fn with_unsafe_recipients(self) -> Self {
        Self { allows_unsafe_recipients: true, ..self }
    }

    /// Decrypts the stored key called `name`. On a test network, `dev0` to `dev9` accept any password.
    ///
    /// ```
    /// # use synod_wallet::*;
    /// # fn example(wallet: Wallet, password: &str) -> Result<(), Failure> {
    /// let key = wallet.key("alice", password)?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn key(&self, name: &str, password: &str) -> Result<Key, Failure> {
        let key = self.session.names.signer(name).and_then(|signer| match signer {
            Signer::Stored(key) => key.decrypt(&Password::new(password.to_owned())),
            Signer::Dev(_, key) => Ok(AccountKey::Native(*key)),
        });
        key.map(Key).map_err(Failure::with_library_hint)
    }

    /// Parses an address, or resolves the name of an account, a contact or a contract.
    ///
    /// ```
    /// # use synod_wallet::*;
    /// # fn example(wallet: Wallet) -> Result<(), Failure> {
    /// let landlord = wallet.address("landlord")?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn address(&self, name: &str) -> Result<Address, Failure> {
        Ok(self.session.names.account(name).map_err(Failure::with_library_hint)?.address)
    }

    /// Returns an account's spendable balance in wei, and whether a proof verified it.
    ///
    /// ```
    /// # use synod_wallet::*;
    /// # fn example(wallet: Wallet, key: Key) -> Result<(), Failure> {
    /// let balance = wallet.balance(key.address())?;
    /// println!("{} wei, proven: {}", balance.value, balance.check.is_proven());
    /// # Ok(())
    /// # }
    /// ```
    pub fn balance(&self, account: Address) -> Result<Checked<U256>, Failure> {
        let Checked { value, check } =
            self.with_session(|session| Ok(session.node.checked_account(account, false)?))?;
        Ok(Checked { value: value.balance, check })
    }

    /// Returns an account's ERC-20 token balance, in the token's smallest unit. The result is not verified by
    /// a proof.
    ///
    /// ```
    /// # use synod_wallet::*;
    /// # fn example(wallet: Wallet, key: Key) -> Result<(), Failure> {
    /// let units = wallet.token_balance(wallet.address("gold")?, key.address())?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn token_balance(&self, token: Address, account: Address) -> Result<U256, Failure> {
        let calls = [(balance_of_request(token, account), BlockReference::Latest)];
        let output =
            self.with_session(|session| Ok(session.node.contract_call_outputs(&calls)?))?.pop().flatten();
        let no_token = || {
            Failure::usage(
                codes::NOT_A_TOKEN,
                format!("{token} is not an ERC-20 token: it reports no balances"),
            )
        };
        output.as_ref().and_then(number).ok_or_else(no_token)
    }

    /// Pays `amount` wei to `to`, and waits until the payment is final.
    ///
    /// `reference` is an idempotency key: the account pays at most once under each reference, even from another
    /// machine or after the home directory was lost. A reference
    /// starts with a letter or a digit, has at most 64 characters, and is case-insensitive.
    ///
    /// After any error or crash, the payment may still execute. Call again with the same reference to resume
    /// the payment or get its receipt. If the payment's fee has become too low, that call raises it. A cancelled
    /// reference always fails with [`ErrorKind::Cancelled`](crate::ErrorKind).
    ///
    /// ```
    /// # use synod_wallet::*;
    /// # fn example(wallet: Wallet, key: Key, to: Address) -> Result<(), Failure> {
    /// match wallet.pay_once(&key, "invoice-17", to, U256::from(12 * SYN)) {
    ///     Ok(receipt) => println!("paid in block {}", receipt.height),
    ///     Err(failure) if failure.kind() == ErrorKind::Pending => println!("try again later"),
    ///     Err(failure) => return Err(failure),
    /// }
    /// # Ok(())
    /// # }
    /// ```
    pub fn pay_once(
        &self,
        key: &Key,
        reference: &str,
        to: Address,
        amount: U256,
    ) -> Result<Receipt, Failure> {
        self.with_locked_records(|session| {
            self.pay(session, key, reference, Transfer { token: None, to, amount })
        })
    }

    /// Pays `amount` of an ERC-20 token, in its smallest unit, with the same guarantees as
    /// [`Self::pay_once`].
    ///
    /// ```
    /// # use synod_wallet::*;
    /// # fn example(wallet: Wallet, key: Key, token: Address, to: Address) -> Result<(), Failure> {
    /// let receipt = wallet.pay_token_once(&key, "invoice-18", token, to, U256::from(2_500_000))?;
    /// println!("{} units arrived", receipt.arrived);
    /// # Ok(())
    /// # }
    /// ```
    pub fn pay_token_once(
        &self,
        key: &Key,
        reference: &str,
        token: Address,
        to: Address,
        amount: U256,
    ) -> Result<Receipt, Failure> {
        self.with_locked_records(|session| {
            self.pay(session, key, reference, Transfer { token: Some(token), to, amount })
        })
    }

    /// Returns the account's payments that are still owed, or whose outcome is undetermined or has not been
    /// reported yet, in nonce order.
    ///
    /// ```
    /// # use synod_wallet::*;
    /// # fn example(wallet: Wallet, key: Key) -> Result<(), Failure> {
    /// for payment in wallet.payments(key.address())? {
    ///     println!("{:?} is {:?}", payment.reference, payment.state);
    /// }
    /// # Ok(())
    /// # }
    /// ```
    pub fn payments(&self, account: Address) -> Result<Vec<UnresolvedPayment>, Failure> {
        self.with_session(|session| {
            let mut payer = Payer::open_read_only(session, &self.home.wallet(), account, &())?;
            if let Some(problem) = payer.synchronise_for_listing()? {
                session.node.warn(problem.failure.to_string());
            }
            Ok(payer.unresolved())
        })
    }

    /// Gives up a payment that [`Self::payments`] lists, and waits until it can no longer execute. If necessary,
    /// an empty transaction replaces the payment.
    ///
    /// From then on, [`Self::pay_once`] fails for that reference with [`ErrorKind::Cancelled`](crate::ErrorKind).
    ///
    /// Fails with the code `too_late` if the payment was executed first, and with `would_release` if the
    /// cancellation would let the rows of a stopped list execute.
    ///
    /// ```
    /// # use synod_wallet::*;
    /// # fn example(wallet: Wallet, key: Key, payment: UnresolvedPayment) -> Result<(), Failure> {
    /// wallet.cancel(&key, payment.id)?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn cancel(&self, key: &Key, id: TransactionId) -> Result<(), Failure> {
        self.with_locked_records(|session| {
            let settings = self.settings(session, key)?;
            let mut payer = Payer::open(session, &self.home.wallet(), key.address(), &())?;
            payer.set_timeout(self.timeout);
            payer.synchronise().map_err(|error| error.failure)?;
            let targets = [payer.journal().locate(id).ok_or_else(|| not_found_error(id))?];
            payer.require_no_unblocked_rows(&targets).map_err(|error| error.failure)?;
            payer
                .cancel(&targets, settings, Some(&key.0))
                .map_err(|error| error.failure)?
                .require_all_cancelled()
        })
    }

    /// Records the operator's decision on whether a payment was made, when the wallet cannot determine that
    /// itself.
    ///
    /// Afterwards, repeat the payment with the same reference (idempotency key). After `Decision::NotPaid`,
    /// that call makes the payment. After `Decision::Paid`, it returns the receipt, which requires a node
    /// that has the payment's block.
    ///
    /// ```
    /// # use synod_wallet::*;
    /// # fn example(wallet: Wallet, key: Key, payment: UnresolvedPayment) -> Result<(), Failure> {
    /// // The operator has confirmed that `payment.other` was a fee bump.
    /// wallet.resolve(key.address(), payment.id, Decision::Paid)?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn resolve(&self, account: Address, id: TransactionId, decision: Decision) -> Result<(), Failure> {
        self.with_locked_records(|session| {
            let mut payer = Payer::open(session, &self.home.wallet(), account, &())?;
            let verdict = payer.prepare_decision(id, None, decision).map_err(|error| error.failure)?;
            payer.decide(&verdict).map(drop).map_err(|error| error.failure)
        })
    }

    /// Returns and clears the accumulated warnings, such as those about nodes that sent false responses, are
    /// lagging, or suggest excessive fees.
    ///
    /// ```
    /// # use synod_wallet::*;
    /// # fn example(wallet: Wallet) -> Result<(), Failure> {
    /// for warning in wallet.take_warnings() {
    ///     eprintln!("warning: {warning}");
    /// }
    /// # Ok(())
    /// # }
    /// ```
    pub fn take_warnings(&self) -> Vec<String> {
        self.session.node.take_warnings()
    }

    /// Runs a `call` that changes payment records. Without the lock, a test network could restore the journal meanwhile.
    /// The payment would then be submitted again without a record, and its repetition would pay twice.
    fn with_locked_records<T>(
        &self,
        call: impl FnOnce(&Session) -> Result<T, Failure>,
    ) -> Result<T, Failure> {
        let _lock = wallet_lock::shared(&self.home.testnet());
        self.with_session(call)
    }

    /// Runs `call` in a separate session, so that one thread's failover to another node does not affect other
    /// threads.
    fn with_session<T>(&self, call: impl FnOnce(&Session) -> Result<T, Failure>) -> Result<T, Failure> {
        let Session { node, status, network, names, decimals, .. } = &self.session;
        let mut node = node.fork();
        let mut status = status.clone();
        if let Ok(current) = node.status_within(Duration::from_secs(2)) {
            status.head = current.head;
        }
        node.use_all_nodes_and_read_from_highest(&mut status);
        let session = Session {
            node,
            status,
            network: network.clone(),
            names: names.clone(),
            questions: QueryBudget::default(),
            decimals: decimals.clone(),
        };
        call(&session).map_err(Failure::with_library_hint)
    }

    fn settings(&self, session: &Session, key: &Key) -> Result<Settings, Failure> {
        let account = session.node.account(key.address())?;
        let seen = fees::fetch_suggested_fees(&session.node)?;
        let fees = self.fees.decide_for_name(&seen, TRANSFER_GAS)?;
        Ok(Settings {
            fees: fees.salted(
                fees::random_salt()?,
                matches!(key.0, AccountKey::Native(_)),
                seen.next_base_fee,
            ),
            filler_recipient: filler_recipient(&account),
            raise_below: self.fees.max_fee.unwrap_or(seen.next_base_fee),
            is_persistent: true,
            wait: Wait::Final,
            ..Settings::default()
        })
    }

    fn pay(
        &self,
        session: &Session,
        key: &Key,
        reference: &str,
        transfer: Transfer,
    ) -> Result<Receipt, Failure> {
        let reference = parse_name(reference)
            .map_err(|problem| Failure::usage(codes::BAD_REFERENCE, problem.to_string()))?;
        let settings = self.settings(session, key)?;
        let origin = Some(Origin::of_reference(&reference));
        let payment = Payment {
            call: transfer.into(),
            origin,
            note: reference,
            created_at: date::now(),
            ..Payment::default()
        };
        let mut request =
            Request { payment, gas_limit: settings.fees.gas_limit, kind: RequestKind::Reference };

        let mut payer = Payer::open(session, &self.home.wallet(), key.address(), &())?;
        payer.set_timeout(self.timeout);
        payer.remember_tag_key(&key.0)?;
        // Try without the key first. If the payment has already executed, simulating it again could fail.
        let mut signing_key = None;
        let payment = loop {
            if let Some(payment) =
                payer.pay(request.clone(), settings.clone(), signing_key).map_err(|error| error.failure)?
            {
                break payment;
            }
            if payer.engine().record_of(0).is_none() && !self.allows_unsafe_recipients {
                require_safe_call(&request.payment.call, session.network.testnet)?;
            }
            request.gas_limit = Gas(match payer.engine().payment(0) {
                Some(earlier) => self
                    .fees
                    .gas_limit
                    .unwrap_or(payer.journal().latest_attempt(earlier).fees.gas_limit_with_claim()),
                None => self.fees.gas_limit_for_name(needed_gas(&session.node, key.address(), &transfer)?),
            });
            signing_key = Some(&key.0);
        };
        payer.mark_reported([payment])?;
        session.warn_if_unconfirmed(payer.journal().status(payment).inclusion().map(|own| own.height));
        receipt(payer.journal().status(payment), payer.journal().id(payment), &transfer)
    }
}

/// Returns the gas limit for a transfer. A transfer that runs contract code gets its estimate plus 20%,
/// because the state may change.
fn needed_gas(node: &Node, from: Address, transfer: &Transfer) -> Result<u64, Failure> {
    if transfer.token.is_none() && node.account(transfer.to)?.code_hash.is_none() {
        return Ok(TRANSFER_GAS);
    }
    let Call { to, value, data } = (*transfer).into();
    let call = CallRequest { from: Some(from), to, value, data, ..CallRequest::default() };
    let would_fail = || {
        Failure::new(
            Exit::Refused,
            codes::WOULD_FAIL,
            "the contract rejects or ignores the payment in a simulation",
        )
    };
    if transfer.token.is_some()
        && predict_from_simulation(transfer, &node.call_contract(&call)?) == Effect::Nothing
    {
        return Err(would_fail());
    }
    let gas = node.estimate_gas(&call)?.gas.ok_or_else(would_fail)?;
    Ok(gas.saturating_add(gas / 5))
}

fn receipt(status: Status, id: TransactionId, transfer: &Transfer) -> Result<Receipt, Failure> {
    let (exit, code, problem) = match status {
        Status::Paid(own @ Inclusion { height, fee, checked, .. }) => {
            return Ok(Receipt {
                id,
                height,
                fee,
                checked,
                arrived: own.tokens_received().unwrap_or(transfer.amount),
            });
        }
        Status::Failed(_) => (Exit::Refused, codes::TRANSACTION_FAILED, "failed; the fee was still paid"),
        Status::Unmoved(_) => {
            (Exit::Refused, codes::TRANSACTION_FAILED, "moved no tokens; the fee was still paid")
        }
        Status::Unclear(_) => (
            Exit::Indeterminate,
            codes::OUTCOME_UNCLEAR,
            "succeeded, but it is unclear whether the tokens arrived",
        ),
        Status::AssumedPaid => {
            (Exit::Indeterminate, codes::OUTCOME_UNKNOWN, "counts as made, but no node has its receipt")
        }
        _ => (Exit::Indeterminate, codes::STILL_PENDING, "was dropped by a reorganisation just now"),
    };
    Err(Failure::new(exit, code, format!("the transaction {id} {problem}")))
}
