//! The wallet for programs. A payment is a list of one row, in the run that its reference names.

use std::cell::Cell;
use std::marker::PhantomData;
use std::path::Path;
use std::time::Duration;

use synod_api::types::CallRequest;
use synod_client::{Endpoint, Exit, Failure};
use synod_files::keyfile::AccountKey;
use synod_files::password::Password;
use synod_types::{Address, B256, Height, TransactionId, U256};

use crate::home::Home;
use crate::home::locks;
use crate::home::network::{Network, Pin, trust};
use crate::names::{Names, Signer};
use crate::payments::delivery::{Delivery, Rerun, Wait};
use crate::payments::fees::{self, FeeChoice, TRANSFER_GAS};
use crate::payments::list::journal::{Journal, Origin, Standing, Taken, Transfer};
use crate::payments::list::runs::{self, Scope};
use crate::payments::list::sending::{Sending, Terms};
use crate::payments::list::{Entry, List};
use crate::payments::outbox::Outbox;
use crate::session::Session;
use crate::session::questions::Questions;
use crate::text::date;

/// A home's keys, names and records, on one network. The command `synod` may use the same home meanwhile.
#[derive(Debug)]
pub struct Wallet {
    home: Home,
    session: Session,
    timeout: Duration,
    /// It is not `Sync`: one thread's change of node could make another one blame the wrong node.
    one_thread: PhantomData<Cell<()>>,
}

/// An open key.
pub struct Key(AccountKey);

/// A payment that succeeded in a final block; under proof of work, in a settled one.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Receipt {
    /// Its transaction.
    pub id: TransactionId,
    /// Its block.
    pub height: Height,
    /// The fee, in wei.
    pub fee: U256,
    /// Whether a committee's certificate has proven all this. Proof of work has none.
    pub checked: bool,
}

impl Key {
    /// Its account.
    pub fn address(&self) -> Address {
        self.0.address()
    }
}

impl Wallet {
    /// Opens the wallet in a home such as `~/.synod`, and connects to the first of `nodes` that answers. It fails if the home is
    /// pinned to another network.
    pub fn open(home: impl AsRef<Path>, nodes: &[Endpoint], genesis_hash: B256) -> Result<Self, Failure> {
        let home = Home::at(home.as_ref());
        let trust = trust(&home, genesis_hash);
        let (decimals, (node, status)) = (trust.folder.clone(), synod_client::connect(nodes, trust)?);
        let network = Network::from(&status);
        Pin::new(&home.wallet()).check(&network, None)?;
        let names = Names::on(home.clone(), &network);
        let session = Session { node, status, network, names, questions: Questions::default(), decimals };
        Ok(Self { home, session, timeout: Duration::from_secs(60), one_thread: PhantomData })
    }

    /// Sets how long a payment waits without progress. The default is 60 s.
    #[must_use]
    pub fn with_timeout(self, timeout: Duration) -> Self {
        Self { timeout, ..self }
    }

    /// Opens a key that `synod wallet new` or `import` has stored. `dev0` to `dev9` of a test network take any password.
    pub fn key(&self, name: &str, password: &str) -> Result<Key, Failure> {
        match self.session.names.signer(name)? {
            Signer::Stored(key) => key.open(&Password::new(password.to_owned())).map(Key),
            Signer::Dev(_, key) => Ok(Key(AccountKey::Native(*key))),
        }
    }

    /// Reads an address, or the name of an account, a contact or a contract.
    pub fn address(&self, name: &str) -> Result<Address, Failure> {
        Ok(self.session.names.account(name)?.address)
    }

    /// Pays `amount` wei, once for each `reference` of this account, and waits until that is final. A reference begins with a letter
    /// or a digit and has at most 64 characters, whose case does not count.
    ///
    /// # Errors
    /// After any error or crash the payment may still be made. Call again with the same reference: that goes on with the same payment,
    /// or returns its receipt. `reference_taken` means that the reference stands for another recipient or amount.
    pub fn pay_once(
        &self,
        key: &Key,
        reference: &str,
        to: Address,
        amount: U256,
    ) -> Result<Receipt, Failure> {
        let (Session { node, network, .. }, folder, sender) =
            (&self.session, self.home.wallet(), key.address());
        let run = runs::parse_name(reference).map_err(|problem| Failure::usage("bad_reference", problem))?;
        let _lock = locks::lock(&folder, network, sender, node, &())?;
        let (journal, transfer) =
            (Journal::open(&folder, network, sender)?, Transfer { token: None, to, amount });
        let is_of_run = |origin: &Origin| origin.row.is_some() && runs::is_same_name(&origin.run, &run);
        if journal.bound().any(|one| one.transfer != transfer && is_of_run(&one.origin)) {
            return Err(Failure::usage("reference_taken", format!("{run} stands for another payment")));
        }
        let entries = vec![Entry {
            row: 1,
            transfer,
            note: run.clone(),
            gas: TRANSFER_GAS,
            nonce: None,
            is_skipped: false,
        }];
        let origin = Origin {
            list: runs::digest(run.as_ref(), &entries),
            time: Some(date::now()),
            ..Origin::default()
        };
        let mut list = List { entries, journal, origin };
        list.recognise(node, &node.account(sender)?, Scope::Run(&run), run.as_ref())?;
        if !list.standing(&list.entries[0]).taken().is_some_and(|taken| taken.is_settled()) {
            self.send(key, &mut list)?;
        }
        match list.standing(&list.entries[0]) {
            Standing::Paid(Taken { id, height, fee, checked, .. }) => {
                Ok(Receipt { id, height, fee, checked })
            }
            Standing::Failed(Taken { id, .. }) => Err(Failure::new(
                Exit::Refused,
                "transaction_failed",
                format!("{id} failed; the fee was still paid"),
            )),
            _ => Err(Failure::new(
                Exit::Indeterminate,
                "outcome_unknown",
                "the payment may be in a block that the node has pruned",
            )),
        }
    }

    /// The warnings since the last call: nodes that gave false answers, are behind, or ask for too high a fee.
    pub fn take_warnings(&self) -> Vec<String> {
        self.session.node.take_warnings()
    }

    fn send(&self, key: &Key, list: &mut List) -> Result<(), Failure> {
        let (session, sender, timeout) = (&self.session, key.address(), self.timeout);
        list.entries[0].gas = match list.attempt(&list.entries[0]) {
            Some(earlier) => earlier.gas,
            None => self.gas(sender, &list.entries[0].transfer)?,
        };
        let (node, outbox) = (&session.node, &Outbox::new(&self.home.wallet(), &session.network, sender));
        let refused =
            Delivery { node, outbox, output: &(), timeout, rerun: Rerun::Resumes }.reconcile()?.refused;
        let (seen, reserved) =
            (fees::suggested(node)?, outbox.slots()?.iter().map(|slot| slot.nonce).collect());
        let (fees, raise_below) =
            (FeeChoice::default().decide(Some(&seen), TRANSFER_GAS)?, seen.next_base_fee);
        let terms = Terms {
            session,
            sender,
            key: &key.0,
            fees,
            raise_below,
            reserved,
            refused,
            wait: Wait::Final,
            timeout,
        };
        Sending::new(terms, list).finish(&())
    }

    /// A contract runs its code when it is paid. It gets a fifth more gas than in a trial.
    fn gas(&self, from: Address, transfer: &Transfer) -> Result<u64, Failure> {
        if self.session.node.account(transfer.to)?.code_hash.is_none() {
            return Ok(TRANSFER_GAS);
        }
        let call = CallRequest {
            from: Some(from),
            to: Some(transfer.to),
            value: transfer.amount,
            ..CallRequest::default()
        };
        let gas = self.session.node.estimate_gas(&call)?.gas.map(|gas| gas.saturating_add(gas / 5));
        gas.ok_or_else(|| {
            Failure::new(Exit::Refused, "would_fail", "the contract refuses the payment in a trial")
        })
    }
}
