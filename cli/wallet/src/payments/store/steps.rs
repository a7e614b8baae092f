//! Runs the payment engine on the stored journal.
//!
//! The engine takes a payment that is not loaded for one that does not exist, and could make it again.
//! [`Store::step`] therefore derives from the engine's requests and input which payments it must see. The model checker
//! compares the resulting decisions with those on a whole journal.

use synod_client::failure::Outcome;

use super::Store;
use crate::payments::engine::{Action, Engine, Input, Observation, Request, RequestKind, Sign};
use crate::payments::journal::Journal;
use crate::payments::mutants::{Mutant, is_broken};
use crate::payments::record::Slot;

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
            self.load_equal_to_unpaid(|_| true)?;
        }
        Ok(action)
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
        let mut run = engine.run().map(str::to_owned);
        match engine.request(0) {
            Some(Request { kind: RequestKind::Resume(id), .. }) => {
                let record = self.locate_current(*id)?.map(|current| self.journal.record(current).clone());
                run = record.as_ref().and_then(|record| Some(record.origin.as_ref()?.run.clone()));
                self.load_equal_salvaged(&record)?;
            }
            Some(request) if request.kind != RequestKind::Row => self.load_for_single(request)?,
            _ => self.load_equal(engine.requests().map(|request| &request.payment))?,
        }
        if let Some(run) = &run {
            self.load_run(run)?;
            self.load_earlier_name()?;
            self.load_since_unpaid_names(run)?;
        }
        if run.is_none() {
            self.load_equal_to_unpaid(|record| record.origin.is_none() && record.is_wanted())?;
        }

        // The engine may have to decide whether it submits the names of earlier commands again.
        let journal = &self.journal;
        let resubmittable = journal.unresolved().filter(|key| journal.latest_attempt(*key).raw.is_some());
        let recorded_at = resubmittable.filter_map(|key| journal.payment(key).recorded_at_nonce);
        let fetches = run.is_some() || engine.concerns_names(journal);
        if let Some(first) = recorded_at.chain(fetches.then_some(journal.account.recorded_below)).min() {
            self.load_from(first)?;
        }
        self.load_last_receipt(u64::MAX)
    }

    fn load_for_single(&mut self, request: &Request) -> Outcome<()> {
        if let RequestKind::Signed { transaction, .. } = &request.kind {
            return self.load_nonce(transaction.nonce);
        }
        if !is_broken(Mutant::UnseenRowsStayOnDisk) {
            self.load_unreported_equal_payments(&request.payment.call)?;
        }
        if request.payment.origin.is_some() || self.journal.account.compares_salvaged {
            self.load_equal_salvaged([&request.payment])?;
        }
        Ok(())
    }

    /// Loads the slots in which the engine may record a transaction from elsewhere.
    fn load_for_fetched(&mut self, observations: &[Observation]) -> Outcome<()> {
        for observation in observations {
            let foreign = observation.foreign.iter().map(|transaction| transaction.nonce);
            foreign
                .chain(observation.used_names.values().copied())
                .try_for_each(|nonce| self.load_nonce(nonce))?;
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
