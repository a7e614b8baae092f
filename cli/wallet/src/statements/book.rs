//! The names, labels, notes and tokens with which one account's history is told.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use synod_api::types::{ErrorCode, HistoryItem, HistoryKind, TransactionStatusView};
use synod_client::failure::Outcome;
use synod_client::node::{CallError, Settle};
use synod_client::observer::Observer;
use synod_types::{Address, TransactionId};

use crate::names::Account;
use crate::names::labels::Labels;
use crate::payments::store::Store;
use crate::session::Session;
use crate::tokens::Token;

/// Describes items from one account's point of view.
pub struct Book<'a> {
    pub session: &'a Session,
    pub of: Account,
    labels: Labels,
    notes: HashMap<TransactionId, String>,
    tokens: BTreeMap<Address, Token>,
    /// The transactions of others that moved 0 of a token from or to the account.
    pub unasked: BTreeSet<TransactionId>,
}

impl<'a> Book<'a> {
    pub fn open(
        wallet: &std::path::Path,
        output: &dyn Observer,
        session: &'a Session,
        of: Account,
    ) -> Outcome<Self> {
        let notes =
            Store::read(wallet, &session.network, of.address).and_then(notes).unwrap_or_else(|failure| {
                output.warning(&format_args!("the notes are missing: {failure}"));
                HashMap::new()
            });
        Ok(Self {
            session,
            of,
            labels: Labels::read(wallet)?,
            notes,
            tokens: BTreeMap::new(),
            unasked: BTreeSet::new(),
        })
    }

    /// Asks the tokens in a page of the history for their symbols and decimals, and finds its unasked transfers.
    pub fn learn_tokens(&mut self, items: &[HistoryItem]) -> Outcome<()> {
        let new = items.iter().filter_map(|item| item.token).filter(|token| !self.tokens.contains_key(token));
        let new = Vec::from_iter(new.collect::<BTreeSet<_>>());
        Token::at(self.session, &new)?.into_iter().for_each(|token| self.add_token(token));
        let own = items.iter().filter(|item| item.kind == HistoryKind::Transaction && self.is_out(item));
        let signed: BTreeSet<_> = own.filter_map(|item| item.id).collect();
        let empty: BTreeSet<_> =
            items.iter().filter(|item| is_empty(item)).filter_map(|item| item.id).collect();
        self.unasked.extend(empty.difference(&signed));
        // The transaction of the last transfer may be on the next page.
        if let Some(id) = items.last().and_then(|item| item.id).filter(|id| self.unasked.contains(id))
            && self
                .look_up(id)?
                .and_then(|found| found.transaction)
                .is_some_and(|one| one.sender == self.of.address)
        {
            self.unasked.remove(&id);
        }
        Ok(())
    }

    fn look_up(&self, id: TransactionId) -> Outcome<Option<TransactionStatusView>> {
        match self.session.node.transaction(id) {
            // A stranger's receipt may be too long for an answer.
            Err(CallError::Refused(refusal)) if refusal.code == ErrorCode::LimitExceeded => Ok(None),
            found => found.settle().map(Some),
        }
    }

    /// The mark of a transfer of nothing that a stranger caused, often to plant an address that looks like a known one.
    pub fn mark(&self, item: &HistoryItem) -> Option<&'static str> {
        let is_unasked = is_empty(item) && self.unasked.contains(&item.id?);
        is_unasked.then_some("a stranger caused this transfer of nothing: do not copy its address")
    }

    /// Adds a token that is in no item.
    pub fn add_token(&mut self, token: Token) {
        self.tokens.entry(token.contract.address).or_insert(token);
    }

    /// The token of an item, after [`Book::learn_tokens`].
    pub fn token(&self, address: Option<Address>) -> Option<&Token> {
        self.tokens.get(&address?)
    }

    pub fn account(&self, address: Address) -> Outcome<Account> {
        Ok(Account { name: self.session.names.title(address)?, address })
    }

    pub fn label(&self, address: Address) -> Option<&str> {
        self.labels.of(address)
    }

    /// The note of the list that made this item.
    pub fn note(&self, item: &HistoryItem) -> &str {
        item.id.and_then(|id| self.notes.get(&id)).map_or("", String::as_str)
    }

    /// Whether the account is the item's sender.
    pub fn is_out(&self, item: &HistoryItem) -> bool {
        item.sender == Some(self.of.address)
    }

    /// The other side of an item. For a creation, that is the new contract.
    pub fn other(&self, item: &HistoryItem) -> Outcome<Option<Address>> {
        match item.id {
            _ if !self.is_out(item) => Ok(item.sender),
            Some(id) if item.to.is_none() && item.kind == HistoryKind::Transaction && item.succeeded => {
                Ok(self.look_up(id)?.and_then(|found| found.receipt?.created))
            }
            _ => Ok(item.to),
        }
    }
}

fn is_empty(item: &HistoryItem) -> bool {
    item.kind == HistoryKind::Token && item.value.is_zero()
}

/// The notes of an account's payments, by transaction.
fn notes(mut store: Store) -> Outcome<HashMap<TransactionId, String>> {
    store.load_from(0)?;
    let mut notes = HashMap::new();
    for slot in store.journal().slots() {
        for attempt in &slot.attempts {
            let note = &slot.payments[attempt.payment].note;
            if !note.is_empty() {
                notes.insert(attempt.id, note.clone());
            }
        }
    }
    Ok(notes)
}
