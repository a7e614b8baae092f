//! Provides the names, labels, notes and token metadata used to display an account's history.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use synod_api::types::{ErrorCode, HistoryItem, HistoryKind, TransactionStatusView};
use synod_client::failure::Outcome;
use synod_client::node::CallError;
use synod_client::observer::Observer;
use synod_types::{Address, TransactionId};

use crate::names::Account;
use crate::names::labels::Labels;
use crate::payments::store::Store;
use crate::session::Session;
use crate::tokens::Token;

/// The context needed to describe history entries from one account's point of view.
pub struct Book<'a> {
    pub session: &'a Session,
    pub of: Account,
    labels: Labels,
    annotations: HashMap<TransactionId, Annotation>,
    tokens: BTreeMap<Address, Token>,
    /// The ids of third-party transactions that transferred zero tokens from or to the account.
    pub unasked: BTreeSet<TransactionId>,
}

/// What the journal knows about a transaction, and the chain does not.
struct Annotation {
    note: String,
    recipient: Address,
    recipient_name: String,
}

impl<'a> Book<'a> {
    pub fn open(
        wallet: &std::path::Path,
        output: &dyn Observer,
        session: &'a Session,
        of: Account,
    ) -> Outcome<Self> {
        let annotations = Store::read(wallet, &session.network, of.address)
            .and_then(load_annotations)
            .unwrap_or_else(|failure| {
                output.warning(&format_args!("the notes are missing: {failure}"));
                HashMap::new()
            });
        Ok(Self {
            session,
            of,
            labels: Labels::read(wallet)?,
            annotations,
            tokens: BTreeMap::new(),
            unasked: BTreeSet::new(),
        })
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
fn load_annotations(mut store: Store) -> Outcome<HashMap<TransactionId, Annotation>> {
    let mut annotations = HashMap::new();
    for slot in store.whole_journal()?.slots() {
        for attempt in &slot.attempts {
            let payment = &slot.payments[attempt.payment];
            if !payment.note.is_empty() || !payment.recipient_name.is_empty() {
                let annotation = Annotation {
                    note: payment.note.clone(),
                    recipient: payment.call.amount_sent().to,
                    recipient_name: payment.recipient_name.clone(),
                };
                annotations.insert(attempt.id, annotation);
            }
        }
    }
    Ok(annotations)
}
