//! The wallet for programs. A payment is a run with one row, and its reference is the run's name.

mod key;

use std::path::Path;
use std::time::Duration;

use synod_api::types::{BlockReference, CallRequest};
use synod_client::node::Node;
use synod_client::{Checked, Endpoint, Exit, Failure};
use synod_files::keyfile::AccountKey;
use synod_files::password::Password;
use synod_types::{Address, B256, Gas, Height, TransactionId, U256};

pub use self::key::Key;
use crate::home::Home;
use crate::home::network::{Network, Pin, trust};
use crate::names::{Names, Signer};
use crate::payments::engine::{Request, RequestKind, Settings, Wait, filler_recipient};
use crate::payments::fees::{self, FeeChoice, TRANSFER_GAS};
use crate::payments::journal::Decision;
use crate::payments::list::runs;
use crate::payments::payer::Payer;
use crate::payments::record::{Call, Inclusion, Origin, Payment, Status};
use crate::payments::store::Store;
use crate::payments::unresolved::UnresolvedPayment;
use crate::session::Session;
use crate::session::questions::Questions;
use crate::text::date;
use crate::tokens::asset::Transfer;
use crate::tokens::effect::{Effect, foresee};
use crate::tokens::{balance_of, number};

/// The keys, names and payments of a home directory, on one network. Several threads, and the CLI, may use it at the same time.
#[derive(Debug)]
pub struct Wallet {
    home: Home,
    session: Session,
    timeout: Duration,
    fees: FeeChoice,
}

/// A payment that succeeded in a final block; under proof of work, in a settled one.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Receipt {
    /// The payment's transaction.
    pub id: TransactionId,
    /// The height of the payment's block.
    pub height: Height,
    /// The fee, in wei.
    pub fee: U256,
    /// Whether a committee's certificate has proven all this. Proof of work has none.
    pub checked: bool,
    /// What the recipient received. It is less than the amount if a token keeps a fee.
    pub arrived: U256,
}

impl Wallet {
    /// Opens the wallet in a home directory such as `~/.synod`, which is created if necessary. Payments go through all `nodes`. The
    /// call fails if the directory is pinned to another network.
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
        let trust = trust(&home, genesis_hash);
        let decimals = trust.folder.clone();
        let (node, status) = synod_client::connect(nodes, trust).map_err(Failure::for_program)?;
        let network = Network::from(&status);
        Pin::new(&home.wallet()).check(&network, None).map_err(Failure::for_program)?;
        let names = Names::on(home.clone(), &network);
        let session = Session { node, status, network, names, questions: Questions::default(), decimals };
        Ok(Self { home, session, timeout: Duration::from_secs(60), fees: FeeChoice::default() })
    }

    /// Sets how long a payment waits without progress. The default is 60 s.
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
        Self { timeout, ..self }
    }

    /// Sets the most that a payment pays for a unit of gas, in wei, including the tip. The default is twice the base fee plus the tip.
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

    /// Sets the tip for a unit of gas, in wei. The default is the node's suggestion.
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

    /// Sets the gas limit of each payment. The default is what the payment needs in a simulation, and a fifth more.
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

    /// Opens a key that is stored in the home directory. `dev0` to `dev9` of a test network take any password.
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
            Signer::Stored(key) => key.open(&Password::new(password.to_owned())),
            Signer::Dev(_, key) => Ok(AccountKey::Native(*key)),
        });
        key.map(Key).map_err(Failure::for_program)
    }

    /// Reads an address, or the name of an account, a contact or a contract.
    ///
    /// ```
    /// # use synod_wallet::*;
    /// # fn example(wallet: Wallet) -> Result<(), Failure> {
    /// let landlord = wallet.address("landlord")?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn address(&self, name: &str) -> Result<Address, Failure> {
        Ok(self.session.names.account(name).map_err(Failure::for_program)?.address)
    }

    /// The spendable balance of an account in wei, and whether it is proven.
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
            self.call(|session| Ok(session.node.checked_account(account, false)?))?;
        Ok(Checked { value: value.balance, check })
    }

    /// An account's balance of an ERC-20 token, in the token's smallest unit. No proof covers it.
    ///
    /// ```
    /// # use synod_wallet::*;
    /// # fn example(wallet: Wallet, key: Key) -> Result<(), Failure> {
    /// let units = wallet.token_balance(wallet.address("gold")?, key.address())?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn token_balance(&self, token: Address, account: Address) -> Result<U256, Failure> {
        let calls = [(balance_of(token, account), BlockReference::Latest)];
        let output = self.call(|session| Ok(session.node.outputs(&calls)?))?.pop().flatten();
        let no_token = || {
            Failure::usage("not_a_token", format!("{token} is not an ERC-20 token: it reports no balances"))
        };
        output.as_ref().and_then(number).ok_or_else(no_token)
    }

    /// Pays `amount` wei, once for each `reference` of this account, and waits until the payment is final. A reference begins with a
    /// letter or a digit and has at most 64 characters, whose case does not count.
    ///
    /// After any error or crash the payment may still be made. Call again with the same reference, which continues the same payment
    /// or returns its receipt. If its fee has become too low, that call raises it.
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
        self.call(|session| self.pay(session, key, reference, Transfer { token: None, to, amount }))
    }

    /// As [`Self::pay_once`], for an `amount` of an ERC-20 token in its smallest unit.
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
        self.call(|session| self.pay(session, key, reference, Transfer { token: Some(token), to, amount }))
    }

    /// The unresolved payments of an account, by nonce.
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
        self.call(|session| {
            let store = Store::read(&self.home.wallet(), &session.network, account)?;
            Payer::reader(session, store, account, &()).unresolved()
        })
    }

    /// Records a person's decision about an ambiguous or unknown payment. Afterwards, a call with the payment's reference returns
    /// the receipt or makes the payment. The receipt of an unknown payment still needs a node that has its block.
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
        self.call(|session| {
            Payer::open(session, &self.home.wallet(), account, &())?.resolve(id, decision).map(drop)
        })
    }

    /// The warnings since the last call, such as about nodes that gave false responses, are behind, or suggest too high a fee.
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

    /// Makes a call in a session of its own, so that threads do not change each other's node.
    fn call<T>(&self, call: impl FnOnce(&Session) -> Result<T, Failure>) -> Result<T, Failure> {
        let Session { node, status, network, names, decimals, .. } = &self.session;
        let mut node = node.fork();
        let mut status = status.clone();
        if let Ok(current) = node.status_within(Duration::from_secs(2)) {
            status.head = current.head;
        }
        node.use_all(&mut status);
        let session = Session {
            node,
            status,
            network: network.clone(),
            names: names.clone(),
            questions: Questions::default(),
            decimals: decimals.clone(),
        };
        call(&session).map_err(Failure::for_program)
    }

    fn pay(
        &self,
        session: &Session,
        key: &Key,
        reference: &str,
        transfer: Transfer,
    ) -> Result<Receipt, Failure> {
        let reference =
            runs::parse_name(reference).map_err(|problem| Failure::usage("bad_reference", problem))?;
        let account = session.node.account(key.address())?;
        let seen = fees::suggested(&session.node)?;
        let fees = self.fees.decide(Some(&seen), TRANSFER_GAS)?;
        let settings = Settings {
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
        };
        // Unlike a reference of the CLI, this payment counts for an equal row of a list without a run name.
        let origin = Some(Origin { list: reference.clone(), ..runs::origin_of_reference(&reference) });
        let payment = Payment {
            call: transfer.into(),
            origin,
            note: reference,
            created_at: date::now(),
            ..Payment::default()
        };
        let mut request = Request { payment, gas_limit: fees.gas_limit, kind: RequestKind::Reference };

        let mut payer = Payer::open(session, &self.home.wallet(), key.address(), &())?;
        payer.timeout = self.timeout;
        // A payment that was made would fail in a simulation, so the first try signs nothing.
        let mut signing_key = None;
        let payment = loop {
            if let Some(payment) =
                payer.pay(request.clone(), settings.clone(), signing_key).map_err(|error| error.failure)?
            {
                break payment;
            }
            let needed = match payer.engine().payment(0) {
                Some(earlier) => payer.journal().latest_attempt(earlier).fees.gas_limit.0,
                None => needed_gas(&session.node, key.address(), &transfer)?,
            };
            request.gas_limit = Gas(self.fees.gas_limit.unwrap_or(needed));
            signing_key = Some(&key.0);
        };
        payer.mark_reported([payment])?;
        session.warn_if_isolated();
        receipt(payer.journal().status(payment), payer.journal().id(payment), &transfer)
    }
}

/// The gas limit of a transfer. A contract gets a fifth more than in a simulation, because the state may change.
fn needed_gas(node: &Node, from: Address, transfer: &Transfer) -> Result<u64, Failure> {
    if transfer.token.is_none() && node.account(transfer.to)?.code_hash.is_none() {
        return Ok(TRANSFER_GAS);
    }
    let Call { to, value, data } = (*transfer).into();
    let call = CallRequest { from: Some(from), to, value, data, ..CallRequest::default() };
    let would_fail = || {
        Failure::new(
            Exit::Refused,
            "would_fail",
            "the contract refuses or ignores the payment in a simulation",
        )
    };
    if transfer.token.is_some() && foresee(transfer, &node.call_contract(&call)?) == Effect::Nothing {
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
                arrived: own.arrived().unwrap_or(transfer.amount),
            });
        }
        Status::Failed(_) => (Exit::Refused, "transaction_failed", "failed; the fee was still paid"),
        Status::Unmoved(_) => {
            (Exit::Refused, "transaction_failed", "moved no tokens; the fee was still paid")
        }
        Status::Unclear(_) => (
            Exit::Indeterminate,
            "outcome_unclear",
            "succeeded, but it is unclear whether the tokens arrived",
        ),
        Status::AssumedPaid => {
            (Exit::Indeterminate, "outcome_unknown", "counts as made, but no node has its receipt")
        }
        _ => (Exit::Indeterminate, "still_pending", "was dropped by a reorganisation just now"),
    };
    Err(Failure::new(exit, code, format!("the transaction {id} {problem}")))
}
