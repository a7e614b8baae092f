//! Asks the node which transactions took the nonces of a list.
//!
//! A used nonce without a receipt for the list's own transaction proves nothing: `wallet bump` may have made the same
//! payment under another id, or the block may be pruned. So the transaction that took it is looked up in the account's
//! history. If it is not there, the payment is never signed for another nonce. Under a committee, only proven outcomes are written.

use std::collections::{BTreeSet, HashMap};

use synod_api::types::{AccountView, HistoryItem, HistoryKinds, TransactionStatusView};
use synod_client::check::{Check, Checked, Place};
use synod_client::failure::Outcome;
use synod_client::node::{Node, Settle};
use synod_types::{Address, Height, TransactionId};

use super::journal::{Attempt, Event, Journal, Slot, Taken};
use crate::session::pages::{PAGE, Pages};
use crate::tokens::asset;
use crate::tokens::effect;

/// How many items of the history are looked at in one step. The transaction is mostly among the newest.
const SEARCH_STEP: u32 = 200;
/// How many nonces are asked for before their outcomes are written.
const GROUP: usize = 5_000;

/// Writes the outcomes of `nonces` to the journal, as far as `account` says that blocks have used them.
pub fn update(node: &Node, journal: &mut Journal, account: &AccountView, nonces: &[u64]) -> Outcome<()> {
    let slots = nonces.iter().filter_map(|nonce| Some((*nonce, journal.slot(*nonce)?)));
    let open = slots.filter(|(_, slot)| !slot.is_unknown && slot.is_open());
    let (used, unused): (Vec<_>, Vec<_>) = open.partition(|(nonce, _)| *nonce < account.nonce);
    let freed = unused.iter().filter(|(_, slot)| slot.taken.is_some()).map(|(nonce, _)| *nonce).collect();
    let used: Vec<u64> = used.into_iter().map(|(nonce, _)| nonce).collect();
    journal.write(Event::Freed(freed))?;
    let mut missing: BTreeSet<u64> = used.iter().copied().collect();
    skim(node, journal, account.address, &mut missing)?;
    for group in Vec::from_iter(missing.clone()).chunks(GROUP) {
        let ids: BTreeSet<TransactionId> =
            group.iter().filter_map(|nonce| journal.slot(*nonce)).flat_map(ids).collect();
        record(
            node,
            journal,
            account.address,
            &node.checked_transactions(&Vec::from_iter(ids)).settle()?,
            &mut missing,
        )?;
    }
    if missing.is_empty() {
        return Ok(());
    }
    search(node, journal, account.address, &mut missing)?;
    let base = node.status().settle()?.base_height;
    // A node with all blocks has missed the transaction only because of a reorganisation meanwhile.
    if base > Height(0) {
        accept_pruning(journal, &missing, base)?;
    }
    Ok(())
}

/// Takes the outcomes of payments in coins from the newest items of the account's history. The node then reads each
/// block once, and not once for each transaction. Transfers of tokens need their receipts.
fn skim(node: &Node, journal: &mut Journal, sender: Address, missing: &mut BTreeSet<u64>) -> Outcome<()> {
    let attempts = missing.iter().filter_map(|nonce| journal.slot(*nonce)).flat_map(|slot| &slot.attempts);
    let in_coins = attempts.filter(|attempt| attempt.transfer.token.is_none());
    let mut nonces: HashMap<TransactionId, u64> =
        in_coins.map(|attempt| (attempt.id, attempt.nonce)).collect();
    if nonces.is_empty() {
        return Ok(());
    }
    // More blocks may come meanwhile. Older transactions are cheaper to find by their ids.
    let mut budget = nonces.len() as u64 + u64::from(PAGE);
    // It is read first, so that it holds for the blocks of the pages.
    let settled_height = node.status().settle()?.settled_height;
    let (mut pages, mut outcomes) = (Pages::new(node, sender, HistoryKinds::Transactions, None), Vec::new());
    let mut places = Vec::new();
    while !nonces.is_empty() && budget > 0 {
        let limit = u32::try_from(nonces.len()).unwrap_or(PAGE).clamp(SEARCH_STEP, PAGE);
        let Some(page) = pages.next(limit).settle()? else { break };
        budget = budget.saturating_sub(limit.into());
        for HistoryItem { id, height, index, fee, succeeded, .. } in page.items {
            let Some((id, nonce)) = id.and_then(|id| nonces.remove_entry(&id)) else { continue };
            let settled = height <= settled_height;
            if node.checks_answers() {
                if settled {
                    places.push(Place { id, height, index });
                } else {
                    missing.remove(&nonce);
                }
                continue;
            }
            let taken = Taken {
                nonce,
                id,
                height,
                fee,
                succeeded,
                settled,
                provisional: false,
                effect: None,
                checked: false,
            };
            missing.remove(&nonce);
            outcomes.extend(
                Some(taken).filter(|_| journal.slot(nonce).is_some_and(|slot| slot.taken != Some(taken))),
            );
        }
    }
    journal.write(Event::Taken(outcomes))?;
    places.chunks(GROUP).try_for_each(|group| record(node, journal, sender, &node.proven_at(group)?, missing))
}

/// The transactions that may have taken a slot's nonce, as far as they are known.
fn ids(slot: &Slot) -> impl Iterator<Item = TransactionId> {
    slot.attempts.iter().map(|attempt| attempt.id).chain(slot.taken.map(|taken| taken.id))
}

/// Looks for the account's transactions with the `missing` nonces, from the newest one down.
fn search(node: &Node, journal: &mut Journal, sender: Address, missing: &mut BTreeSet<u64>) -> Outcome<()> {
    let mut pages = Pages::new(node, sender, HistoryKinds::Transactions, None);
    while let Some(lowest) = missing.first().copied()
        && let Some(page) = pages.next(SEARCH_STEP).settle()?
    {
        let ids = page.items.iter().filter(|item| item.sender == Some(sender)).filter_map(|item| item.id);
        let views = node.checked_transactions(&Vec::from_iter(ids)).settle()?;
        record(node, journal, sender, &views, missing)?;
        if views.iter().filter_map(|view| view.value.transaction.as_ref()).any(|one| one.nonce < lowest) {
            break;
        }
    }
    Ok(())
}

/// Writes the outcomes of those `missing` nonces that the included ones of `views` have used.
fn record(
    node: &Node,
    journal: &mut Journal,
    sender: Address,
    views: &[Checked<TransactionStatusView>],
    missing: &mut BTreeSet<u64>,
) -> Outcome<()> {
    let (mut adopted, mut outcomes, mut in_tokens) = (Vec::new(), Vec::new(), Vec::new());
    for Checked { value: view, check } in views {
        let (Some(transaction), Some(receipt), Some(height)) =
            (&view.transaction, &view.receipt, view.height)
        else {
            continue;
        };
        let (nonce, id) = (transaction.nonce, view.id);
        let Some(slot) =
            journal.slot(nonce).filter(|_| transaction.sender == sender && missing.remove(&nonce))
        else {
            continue;
        };
        if matches!(check, Check::Unproven(_)) {
            continue;
        }
        let same = slot.attempts.iter().rfind(|Attempt { transfer, .. }| {
            let (to, value, data) = asset::call(transfer.token, transfer.to, transfer.amount);
            (transaction.to, transaction.value, &transaction.data) == (Some(to), value, &data)
        });
        if let Some(same) = same.filter(|_| slot.own(id).is_none()) {
            adopted.push(Attempt { id, ..same.clone() });
        }
        let transfer = same.map(|same| same.transfer).filter(|transfer| transfer.token.is_some());
        in_tokens.extend(transfer.map(|transfer| (outcomes.len(), (transfer, height, receipt))));
        let (fee, succeeded) = (receipt.fee, receipt.succeeded);
        let provisional = !view.settled && transfer.is_some() && succeeded && receipt.output[..] == [0; 32];
        let settled = view.settled || provisional;
        let checked = check.is_proven();
        outcomes.push(Taken {
            nonce,
            id,
            height,
            fee,
            succeeded,
            settled,
            provisional,
            effect: None,
            checked,
        });
    }
    let (places, in_tokens): (Vec<usize>, Vec<_>) = in_tokens.into_iter().unzip();
    for (place, effect) in places.into_iter().zip(effect::judge(node, sender, &in_tokens)?) {
        outcomes[place].effect = Some(effect);
    }
    if let Some(highest) = outcomes.iter().filter(|taken| taken.checked).map(|taken| taken.nonce).max() {
        node.keep_nonce(sender, highest.saturating_add(1));
    }
    outcomes.retain(|taken| journal.slot(taken.nonce).is_some_and(|slot| slot.taken != Some(*taken)));
    journal.write(Event::Signed(adopted))?;
    journal.write(Event::Taken(outcomes))
}

/// A payment that was seen in a block that is pruned now stays paid. The outcome of the others is unknown.
fn accept_pruning(journal: &mut Journal, missing: &BTreeSet<u64>, base: Height) -> Outcome<()> {
    let mut settled = Vec::new();
    for nonce in missing {
        let seen =
            journal.slot(*nonce).and_then(|slot| slot.taken.filter(|taken| slot.own(taken.id).is_some()));
        match seen.filter(|taken| taken.succeeded && taken.height <= base) {
            Some(taken) => settled.push(Taken { settled: true, provisional: false, ..taken }),
            None => journal.give_up(*nonce),
        }
    }
    journal.write(Event::Taken(settled))
}
