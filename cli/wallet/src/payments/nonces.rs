//! Nonces without the node's word: which one is next, and what became of one.
//!
//! A liar could name a nonce that is too high, refuse the payment, and run it after the user has paid again. So a nonce is passed over
//! only if it is proven to be used, or the wallet has a record for it, or the account has signed a transaction that waits with it.

use std::collections::BTreeSet;

use synod_api::types::{AccountView, HistoryKinds, TransactionStatusView};
use synod_client::check::not_checked;
use synod_client::failure::Outcome;
use synod_client::node::Node;
use synod_client::{Check, Checked};
use synod_types::committee::{COMMITTEE_ADDRESS, SignedChange};
use synod_types::{Address, Height, TransactionId};

use crate::payments::outbox::{Record, Slot};
use crate::session::pages::Pages;

/// The size and the greatest number of the pages of the history in which a nonce is searched.
const PAGE: u32 = 200;
const PAGES: usize = 100;

/// What is proven about the transactions of a slot.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verdict {
    /// This one is in a certified block.
    Made(TransactionId),
    /// None of them can take effect any more.
    NotMade,
    /// Their nonce is used, and the node does not prove by which transaction.
    NonceUsed,
    /// One of them may still run.
    Open,
}

/// The account, with a `pending_nonce` that is safe to sign with. `is_own` tells the nonces of the wallet's records.
///
/// # Errors
/// `not_checked` while the node does not prove the nonce that it names.
pub fn account(
    node: &Node,
    address: Address,
    is_own: impl Fn(u64) -> bool,
    refused: &[Record],
) -> Outcome<AccountView> {
    loop {
        let (url, said) = (node.url(), node.account(address)?);
        if !node.checks_answers() {
            return Ok(said);
        }
        let next = |waiting: &BTreeSet<u64>| {
            let proven = node.proven_nonce(address);
            let free = (proven..said.pending_nonce).find(|nonce| !is_own(*nonce) && !waiting.contains(nonce));
            free.unwrap_or(said.pending_nonce.max(proven))
        };
        let (mut pending_nonce, mut doubt) = (next(&BTreeSet::new()), None);
        if pending_nonce < said.pending_nonce {
            let waiting = Waiting::ask(node, address, refused)?;
            pending_nonce = next(&waiting.nonces);
            doubt = waiting.incomplete.filter(|_| pending_nonce < said.pending_nonce);
        }
        match doubt {
            _ if node.url() != url => {}
            Some(reason) => return Err(not_checked(&format!("the account's nonce: {reason}"))),
            None => return Ok(AccountView { nonce: said.nonce.min(pending_nonce), pending_nonce, ..said }),
        }
    }
}

/// An account's signed transactions that are in no certified block.
struct Waiting {
    nonces: BTreeSet<u64>,
    /// Why there may be more.
    incomplete: Option<String>,
}

impl Waiting {
    /// Also brings the proven nonce up to date. The pool is read first, so the proof covers what has left it.
    fn ask(node: &Node, address: Address, refused: &[Record]) -> Outcome<Self> {
        let pool = node.pool(Some(address))?;
        let mut ids = Vec::from_iter(pool.entries.iter().map(|entry| entry.id));
        let mut incomplete =
            pool.truncated.then(|| "more of its transactions wait than the node lists".to_owned());
        if let Check::Unproven(reason) = proven_account(node, address)?.check {
            ids.extend(
                sent(&mut Pages::new(node, address, HistoryKinds::Transactions, None), address)?
                    .unwrap_or_default(),
            );
            incomplete = Some(reason);
        }
        ids.retain(|id| refused.iter().all(|record| record.id != *id));
        let mut nonces = BTreeSet::new();
        for Checked { value, check } in node.checked_transactions(&ids)? {
            match nonce_in(&value, address) {
                Some(nonce) if check.is_proven() => node.keep_nonce(address, nonce.saturating_add(1)),
                nonce => nonces.extend(nonce),
            }
        }
        Ok(Self { nonces, incomplete })
    }
}

/// Asks for the proofs of what became of a slot.
pub fn verdict(node: &Node, slot: &Slot) -> Outcome<Verdict> {
    let sender = slot.latest().transaction.sender;
    let Checked { value: account, check: Check::Proven(_) } = proven_account(node, sender)? else {
        return Ok(Verdict::Open);
    };
    if account.nonce <= slot.nonce {
        for record in &slot.records {
            if !has_expired(node, record, account.height)? {
                return Ok(Verdict::Open);
            }
        }
        return Ok(Verdict::NotMade);
    }
    let own = Vec::from_iter(slot.records.iter().map(|record| record.id));
    let (mut pages, mut ids) = (Pages::new(node, sender, HistoryKinds::Transactions, None), own.clone());
    for _ in 0..PAGES {
        let views = node.transactions(&ids)?;
        for view in views.iter().filter(|view| nonce_in(view, sender) == Some(slot.nonce)) {
            let Checked { value, check } = node.checked_transaction(view.id)?;
            if check.is_proven() && nonce_in(&value, sender) == Some(slot.nonce) {
                return Ok(if own.contains(&value.id) { Verdict::Made(value.id) } else { Verdict::NotMade });
            }
        }
        if views.iter().filter_map(|view| nonce_in(view, sender)).any(|nonce| nonce < slot.nonce) {
            break;
        }
        let Some(older) = sent(&mut pages, sender)? else { break };
        ids = older;
    }
    if node.ask_next("does not show which transaction has used a nonce") {
        return verdict(node, slot);
    }
    Ok(Verdict::NonceUsed)
}

/// Whether a transaction can have no effect above `height`. A change of the committee has none after its epoch.
fn has_expired(node: &Node, record: &Record, height: Height) -> Outcome<bool> {
    let transaction = &record.transaction;
    if transaction.valid_until.is_some_and(|last| last <= height) {
        return Ok(true);
    }
    let change = SignedChange::from_bytes(&transaction.data).ok();
    let Some(signed) = change.filter(|_| transaction.to == Some(COMMITTEE_ADDRESS)) else { return Ok(false) };
    let Checked { value: committee, check } = node.checked_validators()?;
    Ok(check.is_proven() && committee.epoch > signed.change.epoch.0 && committee.base <= height)
}

fn proven_account(node: &Node, address: Address) -> Outcome<Checked<AccountView>> {
    let account = node.checked_account(address, false)?;
    if account.check.is_proven() {
        node.keep_nonce(address, account.value.nonce);
    }
    Ok(account)
}

/// The account's own transactions on the next page of its history.
fn sent(pages: &mut Pages<'_>, sender: Address) -> Outcome<Option<Vec<TransactionId>>> {
    let Some(page) = pages.next(PAGE)? else { return Ok(None) };
    Ok(Some(
        page.items.iter().filter(|item| item.sender == Some(sender)).filter_map(|item| item.id).collect(),
    ))
}

fn nonce_in(view: &TransactionStatusView, sender: Address) -> Option<u64> {
    view.transaction
        .as_ref()
        .filter(|transaction| transaction.sender == sender)
        .map(|transaction| transaction.nonce)
}
