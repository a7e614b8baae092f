//! Runs the payment engine on the stored journal.
//!
//! The engine takes a payment that is not loaded for one that does not exist, and could make it again.
//! [`Store::step`] therefore derives from the engine's requests and input which payments it must see. The model checker
//! compares the resulting decisions with those on a whole journal.

use std::collections::BTreeSet;

use synod_client::failure::Outcome;

use super::Store;
use super::index::Key;
use crate::payments::engine::{Action, Engine, Input, Observation, Request, RequestKind, Sign, Stop};
use crate::payments::journal::Journal;
use crate::payments::mutants::{Mutant, is_broken};
use crate::payments::record::{Inclusion, PaymentKey, Slot};

impl Store {
    /// Passes one input to the engine, and makes the journal's changes durable before it returns the next action.
    pub(crate) fn step(
        &mut self,
        engine: &mut Engine,
        input: Input,
        signer: Option<&dyn Sign>,
    ) -> Outcome<Action> {
        match &input {
            Input::Poll if !engine.has_observed() => self.load_for_start(engine)?,
            Input::Observed { observations, .. } => {
                self.load_unused_nonces(observations)?;
                self.load_for_fetched(observations)?;
            }
            _ => {}
        }
        let action = self.update(|journal| engine.step(journal, input, signer))?;
        // A listing or a decision follows a command that only updates the journal.
        if matches!(action, Action::Finish(_)) && engine.requests().next().is_none() {
            self.load_equal_to_ambiguous()?;
        }
        Ok(action)
    }

    /// Returns what [`Engine::predict_executed_twins`] finds for the engine's rows.
    pub(crate) fn predict_executed_twins(
        &mut self,
        engine: Engine,
    ) -> Outcome<Result<Vec<(usize, Inclusion)>, Stop>> {
        self.load_for_start(&engine)?;
        Ok(engine.predict_executed_twins(&self.journal))
    }

    /// Returns the journal with every payment that a single `request` may resume or duplicate.
    pub(crate) fn journal_for(&mut self, request: &Request) -> Outcome<&Journal> {
        self.read_appended_records()?;
        self.load_for_single(request)?;
        Ok(&self.journal)
    }

    fn load_for_start(&mut self, engine: &Engine) -> Outcome<()> {
        self.read_appended_records()?;
        if engine.settings.confirms_rollback {
            self.load_from(0)?;
        }
        let mut row_calls = BTreeSet::new();
        for request in engine.requests() {
            match request.kind {
                RequestKind::Row(_) if engine.settings.replaces_abandoned_rows => {
                    row_calls.insert(&request.payment.call);
                }
                RequestKind::Row(_) | RequestKind::Cancel(_) => {}
                _ => self.load_for_single(request)?,
            }
        }
        for call in row_calls {
            self.load_unreported_equal_payments(call)?;
        }
        let rows = engine.requests().filter(|request| matches!(request.kind, RequestKind::Row(_)));
        self.load_equal_salvaged(rows.map(|request| &request.payment))?;
        // The engine may have to decide whether it submits the names of earlier commands again.
        let journal = &self.journal;
        let is_resubmittable = |key: &PaymentKey| {
            journal.payment(*key).origin.is_some() && journal.latest_attempt(*key).raw.is_some()
        };
        let earlier_names: Vec<_> = journal.unresolved().filter(is_resubmittable).collect();
        self.load_twins_of(&earlier_names)?;
        if engine.pays_name(&self.journal) || !earlier_names.is_empty() {
            self.load_from(self.journal.account.first_unchecked_nonce())?;
        }
        self.load_last_receipt(u64::MAX)?;
        self.load_unsettled_retries()
    }

    fn load_for_single(&mut self, request: &Request) -> Outcome<()> {
        if let RequestKind::Signed { transaction, .. } = &request.kind {
            return self.load_nonce(transaction.nonce);
        }
        let mut wanted = request.payment.clone();
        if let RequestKind::Resume(id) = request.kind
            && let Some(current) = self.locate_current(id)?
        {
            wanted = self.journal.record(current).clone();
            if wanted.is_cancelled_row() {
                self.load_equal_since(&wanted.call, wanted.requested_at())?;
            }
        }
        if let Some(reference) = wanted.reference() {
            self.load_reference(reference)?;
            self.load_tagged(&wanted)?;
        }
        if !is_broken(Mutant::UnseenRowsStayOnDisk) {
            self.load_unreported_equal_payments(&request.payment.call)?;
        }
        if wanted.origin.is_some() || self.journal.account.compares_salvaged {
            self.load_equal_salvaged([&request.payment])?;
        }
        Ok(())
    }

    /// Loads the payments that hold `reference`. A second payment shows that the name belongs to a list.
    fn load_reference(&mut self, reference: &str) -> Outcome<()> {
        let holds_name = |slot: &Slot| {
            slot.keys().any(|key| {
                slot.payments[key.index].is_in_run(reference) && !slot.status(key.index).allows_retry()
            })
        };
        let mut found = 0;
        self.load_matching(Key::run(reference), |slot| {
            found += usize::from(holds_name(slot));
            found > 1
        })
    }

    /// Loads the slots in which the engine may record a transaction from elsewhere, and the payments with its tag.
    fn load_for_fetched(&mut self, observations: &[Observation]) -> Outcome<()> {
        for transaction in observations.iter().flat_map(|observation| &observation.foreign) {
            self.load_nonce(transaction.nonce)?;
            if let Some(tag) = transaction.fees.tag() {
                self.load_matching(Key::tag(tag), |_| false)?;
            }
        }
        Ok(())
    }

    /// Loads the slots that the engine may reuse or reopen, because the most advanced node calls their nonces unused.
    fn load_unused_nonces(&mut self, observations: &[Observation]) -> Outcome<()> {
        let Some((_, nonce)) = observations.iter().map(|seen| (seen.height, seen.nonce)).max() else {
            return Ok(());
        };
        self.load_from(nonce)?;
        if self.journal.slots_from(nonce).any(Slot::has_settled_receipt) {
            self.load_last_receipt(nonce)?;
        }
        Ok(())
    }
}
