//! Keeps the names of payments when a new network carries over the state of an earlier one.
//!
//! Such a network has another genesis hash, and therefore another journal. Its genesis does not say where the
//! state came from, so the user must link the networks. A genesis nonce above zero is the only sign.
//!
//! Until the user decides, these requests stop with `earlier_network`: a name that was used on the other
//! network, and a plain payment that equals an unfinished one. Linking copies each payment according to its nonce:
//!
//! - Below the genesis nonce, a payment with a settled receipt is paid. That receipt refers to the old
//!   network, and is not checked. A payment without one is `unknown` until the user resolves it.
//! - At or above the genesis nonce, a payment is `unpaid`.

use std::collections::BTreeSet;

use serde_json::json;
use synod_api::codes;
use synod_client::failure::{Exit, Failure, Outcome};

use super::Payer;
use crate::home::directory_entries;
use crate::payments::engine::{Request, RequestKind};
use crate::payments::error::{PaymentError, Remedy};
use crate::payments::journal::Journal;
use crate::payments::record::{Attempt, Ending, Inclusion, Obligation, PaymentRef, Reporting, Slot};
use crate::payments::store::Store;

impl Payer<'_> {
    /// Copies the account's payments from an earlier network. Returns false, and copies nothing, if this
    /// network's genesis has not carried over the account's nonce.
    pub fn link_network(&mut self, network: &str) -> Outcome<bool> {
        let genesis_nonce = self.genesis_nonce()?;
        if genesis_nonce == 0 || self.is_linked(network) {
            return Ok(genesis_nonce > 0);
        }
        let earlier = Store::read_whole_of_other_network(&self.wallet, network, self.sender)?;
        self.store.whole_journal()?;
        self.store.update(|journal| {
            copy_earlier_journal(journal, earlier.journal(), genesis_nonce);
            journal.account.earlier_networks.insert(network.to_owned(), true);
        })?;
        Ok(true)
    }

    /// Records that the names of an earlier network mean nothing on this one.
    pub fn mark_network_unrelated(&mut self, network: &str) -> Outcome<()> {
        if self.is_linked(network) {
            let message =
                format!("the payments of network {network} are already linked, which cannot be undone");
            return Err(
                Failure::failed(codes::ALREADY_LINKED, message).hint("use new names for new payments")
            );
        }
        self.store.update(|journal| {
            journal.account.earlier_networks.insert(network.to_owned(), false);
        })
    }

    pub(super) fn check_request_against_earlier_networks(
        &mut self,
        request: &Request,
    ) -> Result<(), PaymentError> {
        match (&request.kind, &request.payment.origin) {
            (RequestKind::Reference, Some(origin)) => self.require_decision_for_name(&origin.run),
            (RequestKind::Send, _) => self.require_link_decision(|earlier, genesis_nonce| {
                let later = earlier.open_or_later_payments(genesis_nonce)?;
                let journal = earlier.journal_for(request)?;
                // A later link would list this payment as owed, although the request has made it.
                let mut left_behind =
                    later.iter().filter(|key| key.nonce >= genesis_nonce).map(|key| journal.payment(*key));
                if left_behind.any(|payment| payment.is_duplicate_of(&request.payment)) {
                    return Ok(true);
                }
                let unseen =
                    journal.slots().flat_map(Slot::keys).filter(|key| journal.is_in_stopped_run(*key));
                let mut open = journal
                    .needing_attention()
                    .chain(unseen.map(PaymentRef::Signed))
                    .map(|payment| journal.record(payment));
                Ok(open.any(|payment| {
                    payment.is_duplicate_of(&request.payment) && !payment.is_reported_one_off_payment()
                }))
            }),
            _ => Ok(()),
        }
    }

    pub(super) fn genesis_nonce(&self) -> Outcome<u64> {
        self.read_genesis().map(|(nonce, _)| nonce)
    }

    /// Stops asking about the nonces below the genesis nonce, if the user has declared the earlier network unrelated.
    pub(super) fn skip_nonces_of_separate_network(&mut self) -> Outcome<()> {
        let account = &self.journal().account;
        let mut decisions = account.earlier_networks.values();
        let is_separate = decisions.len() > 0 && decisions.all(|is_linked| !is_linked);
        // The first payment of an account without a genesis nonce spares later commands the download of the genesis.
        if !is_separate || account.recorded_below > 0 || self.store.slot(0)?.is_some() {
            return Ok(());
        }
        let genesis_nonce = self.genesis_nonce().unwrap_or_default();
        self.store.update(|journal| {
            journal.account.recorded_below = genesis_nonce;
            journal.account.lacks_transactions |= genesis_nonce > 0;
        })
    }

    fn is_linked(&self, network: &str) -> bool {
        self.journal().account.earlier_networks.get(network) == Some(&true)
    }

    pub(super) fn require_decision_for_name(&mut self, name: &str) -> Result<(), PaymentError> {
        self.require_link_decision(|earlier, _| {
            Ok(earlier.run_named(name)?.is_some() || !earlier.journal().unpaid_in_run(name).is_empty())
        })
    }

    /// Fails if the journal of an earlier network `knows` the request, and the user has not decided about it.
    /// `knows` also gets the account's genesis nonce.
    fn require_link_decision(
        &mut self,
        knows: impl Fn(&mut Store, u64) -> Outcome<bool>,
    ) -> Result<(), PaymentError> {
        let networks = self.undecided_networks()?;
        if networks.is_empty() {
            return Ok(());
        }
        let genesis_nonce = self.genesis_nonce().unwrap_or(u64::MAX);
        if genesis_nonce == 0 {
            // The record spares later commands the download of the genesis.
            let separate = networks.into_iter().map(|network| (network, false));
            return Ok(self.store.update(|journal| journal.account.earlier_networks.extend(separate))?);
        }
        for network in networks {
            let known = Store::read_other_network(&self.wallet, &network, self.sender)
                .and_then(|mut earlier| knows(&mut earlier, genesis_nonce));
            let finding = match known {
                Ok(false) => continue,
                Ok(true) => "knows this payment or run".to_owned(),
                Err(failure) => format!("cannot be read ({failure})"),
            };
            let message = format!(
                "nothing was sent, because this network has carried over the account from an earlier one, and the \
                 wallet's journal for network {network} {finding}"
            );
            let failure = Failure::new(Exit::Indeterminate, codes::EARLIER_NETWORK, message)
                .details(json!({"network": network}));
            return Err(PaymentError::new(failure, Remedy::DecideNetwork(network)));
        }
        Ok(())
    }

    /// Returns the other networks with records of this account, newest first.
    pub(super) fn undecided_networks(&self) -> Outcome<Vec<String>> {
        let mut networks = Vec::new();
        for kind in ["payments", "lists"] {
            let mut directories = directory_entries(&self.wallet.join(kind))?;
            directories.retain(|directory| directory.is_dir());
            directories
                .sort_by_cached_key(|directory| directory.metadata().and_then(|data| data.modified()).ok());
            for directory in directories.iter().rev() {
                let network = directory.file_name().unwrap_or_default().to_string_lossy().into_owned();
                let is_known = network == self.session.network.short_genesis_hash()
                    || self.journal().account.earlier_networks.contains_key(&network)
                    || networks.contains(&network);
                if !is_known && Store::accounts_on(&self.wallet, &network)?.contains(&self.sender) {
                    networks.push(network);
                }
            }
        }
        Ok(networks)
    }
}

/// Copies an earlier network's journal. The nonces below `genesis_nonce` were used there. The later payments
/// are not part of the state, and their transactions are invalid here.
fn copy_earlier_journal(journal: &mut Journal, earlier: &Journal, genesis_nonce: u64) {
    let begun: BTreeSet<_> = journal.all().filter_map(|payment| journal.record(payment).name()).collect();
    for slot in earlier.slots().take_while(|slot| slot.nonce < genesis_nonce) {
        journal.edit(slot.nonce, |own| copy_used_nonce(own, slot));
    }
    let later = earlier.slots_from(genesis_nonce).flat_map(Slot::keys).map(PaymentRef::Signed);
    for payment in later.chain(earlier.unsigned()) {
        let record = earlier.record(payment);
        let was_paid = record.obligation == Obligation::Untracked
            && earlier.status_of(payment).is_paid()
            && !record.call.is_empty();
        let is_cancelled_name =
            record.is_cancelled() && record.origin.is_some() && !earlier.status_of(payment).is_made();
        if !(record.is_wanted() || was_paid || is_cancelled_name)
            || record.name().is_some_and(|name| begun.contains(&name))
        {
            continue;
        }
        let mut debt = earlier.continuation_of(payment);
        debt.reporting = if debt.origin.is_some() { Reporting::ByName } else { Reporting::Awaited };
        debt.recorded_at_nonce = debt.recorded_at_nonce.map(|nonce| nonce.min(genesis_nonce));
        debt.first_record = None;
        if !is_cancelled_name {
            debt.mark_owed();
        }
        if debt.obligation != Obligation::Untracked {
            journal.add_unsigned(debt);
        }
    }
    let account = &mut journal.account;
    account.stopped_runs.extend(earlier.account.stopped_runs.clone());
    account
        .earlier_networks
        .extend(earlier.account.earlier_networks.clone().into_iter().filter(|(_, is_linked)| *is_linked));
    account.dismissed_below = account.dismissed_below.max(earlier.account.dismissed_below.min(genesis_nonce));
    account.lacks_transactions |= earlier.account.lacks_transactions;
    account.compares_salvaged |= earlier.account.compares_salvaged;
    account.is_incomplete |= earlier.account.is_incomplete;
    // The other nonces below the genesis nonce need a record, because no node of this network can explain them.
    let checked_below = earlier.account.recorded_below.min(genesis_nonce);
    account.recorded_below = account.recorded_below.max(checked_below);
}

fn copy_used_nonce(own: &mut Slot, earlier: &Slot) {
    if own.attempts.iter().any(|attempt| earlier.attempt_with_id(attempt.id).is_some()) {
        return;
    }
    // If two linked networks disagree about the nonce, its outcome is unknown.
    let receipt = earlier.inclusion.filter(|receipt| receipt.settled && own.payments.is_empty());
    own.inclusion = receipt.map(|receipt| Inclusion { checked: false, ..receipt });
    own.is_carried_over = true;
    let first = own.payments.len();
    for mut payment in earlier.payments.iter().cloned() {
        if receipt.is_none() && payment.is_reported_one_off_payment() && !payment.is_wanted() {
            payment.ending.get_or_insert(Ending::AssumedPaid);
        }
        own.add_payment(payment);
    }
    for attempt in &earlier.attempts {
        own.add_attempt(Attempt { payment: first + attempt.payment, raw: None, ..attempt.clone() });
    }
}
