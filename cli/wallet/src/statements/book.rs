//! Provides the names, labels, notes and token metadata used to display an account's history.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::path::{Path, PathBuf};

use synod_api::types::{ErrorCode, HistoryItem, HistoryKind, TransactionStatusView};
use synod_client::failure::Outcome;
use synod_client::node::CallError;
use synod_client::observer::Observer;
use synod_types::{Address, TransactionId};

use crate::names::Account;
use crate::names::labels::Labels;
use crate::payments::record::Slot;
use crate::payments::store::Store;
use crate::session::Session;
use crate::tokens::Token;

/// The context needed to describe history entries from one account's point of view.
pub struct Book<'a> {
    pub session: &'a Session,
    pub of: Account,
    wallet: PathBuf,
    labels: Labels,
    annotations: HashMap<TransactionId, Annotation>,
    tokens: BTreeMap<Address, Token>,
    /// The ids of third-party transactions that transferred zero tokens from or to the account.
    pub unasked: BTreeSet<TransactionId>,
}

/// What the journal knows about a transaction, and the chain does not.
struct Annotation {
    note: String,
    /// The run of a list's row, or an empty string.
    run: String,
    recipient: Address,
    recipient_name: String,
}

impl<'a> Book<'a> {
    pub fn open(wallet: &Path, session: &'a Session, of: Account) -> Outcome<Self> {
        Ok(Self {
            session,
            of,
            wallet: wallet.to_owned(),
            labels: Labels::read(wallet)?,
            annotations: HashMap::new(),
            tokens: BTreeMap::new(),
            unasked: BTreeSet::new(),
        })
    }

    /// Loads the notes of all the account's payments from its journal. A failure is only a warning.
    pub(super) fn load_all_notes(&mut self, output: &dyn Observer) {
        self.load_notes_of_nonces(output, |_| None);
    }

    /// Loads the notes of `items`, without reading the rest of a long journal. A failure is only a warning.
    pub fn load_notes(&mut self, output: &dyn Observer, items: &[HistoryItem]) {
        self.load_notes_of_nonces(output, |book| book.own_nonces(items));
    }

    /// Loads the notes of the payments with the given nonces, or of all payments if `nonces` returns `None`.
    fn load_notes_of_nonces(
        &mut self,
        output: &dyn Observer,
        nonces: impl FnOnce(&Self) -> Option<Vec<u64>>,
    ) {
        let loaded =
            Store::read(&self.wallet, &self.session.network, self.of.address).and_then(|mut store| {
                let nonces = if store.is_whole() { None } else { nonces(self) };
                load_annotations(&mut store, nonces)
            });
        match loaded {
            Ok(annotations) => self.annotations = annotations,
            Err(failure) => output.warning(&format_args!("the notes are missing: {failure}")),
        }
    }

    /// Returns the nonces of the account's own transactions behind `items`, or `None` if the node does not report them
    /// all. The journal is indexed by nonce, which a history entry lacks.
    fn own_nonces(&self, items: &[HistoryItem]) -> Option<Vec<u64>> {
        let may_be_own =
            |item: &&HistoryItem| item.kind != HistoryKind::Transaction || self.is_outgoing(item);
        let mut ids = Vec::from_iter(items.iter().filter(may_be_own).filter_map(|item| item.id));
        ids.dedup();
        let mut nonces = Vec::new();
        for found in self.session.node.transactions(&ids).ok()? {
            let transaction = found.transaction?;
            if transaction.sender == self.of.address {
                nonces.push(transaction.nonce);
            }
        }
        Some(nonces)
    }

    /// Queries the symbols and decimals of the tokens in a history page, and records the page's unsolicited
    /// zero-value transfers.
    pub fn load_token_metadata(&mut self, items: &[HistoryItem]) -> Outcome<()> {
        let new = items.iter().filter_map(|item| item.token).filter(|token| !self.tokens.contains_key(token));
        let new = Vec::from_iter(new.collect::<BTreeSet<_>>());
        Token::query_within_budget(self.session, &new)?.into_iter().for_each(|token| self.add_token(token));
        let own = items.iter().filter(|item| item.kind == HistoryKind::Transaction && self.is_outgoing(item));
        let signed: BTreeSet<_> = own.filter_map(|item| item.id).collect();
        let empty: BTreeSet<_> =
            items.iter().filter(|item| is_zero_token_transfer(item)).filter_map(|item| item.id).collect();
        self.unasked.extend(empty.difference(&signed));
        // The transaction of the last transfer may be on the next page.
        if let Some(id) = items.last().and_then(|item| item.id).filter(|id| self.unasked.contains(id))
            && self
                .transaction_status(id)?
                .and_then(|found| found.transaction)
                .is_some_and(|transaction| transaction.sender == self.of.address)
        {
            self.unasked.remove(&id);
        }
        Ok(())
    }

    fn transaction_status(&self, id: TransactionId) -> Outcome<Option<TransactionStatusView>> {
        match self.session.node.transaction(id) {
            // A third party's receipt may exceed the node's response size limit.
            Err(CallError::Refused(refusal)) if refusal.code == ErrorCode::LimitExceeded => Ok(None),
            found => Ok(Some(found?)),
        }
    }

    /// Returns a warning for a zero-value transfer made by a third party. Such transfers are often address
    /// poisoning, which plants a lookalike address in the history.
    pub fn poisoning_warning(&self, item: &HistoryItem) -> Option<&'static str> {
        let is_unasked = is_zero_token_transfer(item) && self.unasked.contains(&item.id?);
        is_unasked.then_some("a third party caused this zero-value transfer: do not copy its address")
    }

    /// Registers a token's metadata, even if no history entry mentions the token.
    pub fn add_token(&mut self, token: Token) {
        self.tokens.entry(token.contract.address).or_insert(token);
    }

    /// Returns the metadata of the token at `address`, as loaded by [`Book::load_token_metadata`].
    pub fn token(&self, address: Option<Address>) -> Option<&Token> {
        self.tokens.get(&address?)
    }

    pub fn account(&self, address: Address) -> Outcome<Account> {
        Ok(Account { name: self.session.names.title(address)?, address })
    }

    pub fn label(&self, address: Address) -> Option<&str> {
        self.labels.of(address)
    }

    /// Returns the wallet's note for the payment behind a history entry, or an empty string.
    pub fn note(&self, item: &HistoryItem) -> &str {
        item.id.and_then(|id| self.annotations.get(&id)).map_or("", |annotation| &annotation.note)
    }

    /// Returns the run that has made the payment behind a history entry, or an empty string.
    pub(super) fn run(&self, item: &HistoryItem) -> &str {
        item.id.and_then(|id| self.annotations.get(&id)).map_or("", |annotation| &annotation.run)
    }

    /// Returns what a payment list has called the recipient of a history entry. A token transfer's transaction goes to
    /// the token's contract, and so has no such name.
    pub fn name_in_list(&self, item: &HistoryItem) -> Option<&str> {
        let Annotation { recipient, recipient_name, .. } = self.annotations.get(&item.id?)?;
        let is_payment = self.is_outgoing(item) && item.to == Some(*recipient);
        (is_payment && !recipient_name.is_empty()).then_some(recipient_name)
    }

    /// Returns true if the account is the sender of the history entry.
    pub fn is_outgoing(&self, item: &HistoryItem) -> bool {
        item.sender == Some(self.of.address)
    }

    /// Returns the counterparty of a history entry. For a contract creation, the counterparty is the new
    /// contract.
    pub fn counterparty(&self, item: &HistoryItem) -> Outcome<Option<Address>> {
        match item.id {
            _ if !self.is_outgoing(item) => Ok(item.sender),
            Some(id) if item.to.is_none() && item.kind == HistoryKind::Transaction && item.succeeded => {
                Ok(self.transaction_status(id)?.and_then(|found| found.receipt?.created))
            }
            _ => Ok(item.to),
        }
    }
}

fn is_zero_token_transfer(item: &HistoryItem) -> bool {
    item.kind == HistoryKind::Token && item.value.is_zero()
}

/// Loads the notes and the recipients' names of an account's payments from its journal, keyed by transaction id.
/// With `nonces`, loads only the payments that use them.
fn load_annotations(
    store: &mut Store,
    nonces: Option<Vec<u64>>,
) -> Outcome<HashMap<TransactionId, Annotation>> {
    let Some(nonces) = nonces else {
        return Ok(store.whole_journal()?.slots().flat_map(annotations_of).collect());
    };
    let mut annotations = HashMap::new();
    for nonce in nonces {
        annotations.extend(store.slot(nonce)?.into_iter().flat_map(annotations_of));
    }
    Ok(annotations)
}

fn annotations_of(slot: &Slot) -> impl Iterator<Item = (TransactionId, Annotation)> {
    slot.attempts.iter().filter_map(|attempt| {
        let payment = &slot.payments[attempt.payment];
        let run = payment.origin.as_ref().filter(|_| payment.is_row()).map(|origin| origin.run.clone());
        if payment.note.is_empty() && payment.recipient_name.is_empty() && run.is_none() {
            return None;
        }
        let annotation = Annotation {
            note: payment.note.clone(),
            run: run.unwrap_or_default(),
            recipient: payment.call.amount_sent().to,
            recipient_name: payment.recipient_name.clone(),
        };
        Some((attempt.id, annotation))
    })
}
