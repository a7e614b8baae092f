//! Decides when a payment has ended, and when its request needs another nonce. Implements rule 1 of the parent module.

use super::{Engine, Stop};
use crate::payments::journal::Journal;
use crate::payments::record::{Obligation, PaymentRef, Status};

impl Engine {
    /// Stops tracking the payments whose outcomes are final. If a resumed payment or a row has lost its nonce, its
    /// request is queued for a new one.
    pub(super) fn retire_jobs(&mut self, journal: &Journal) -> Result<(), Stop> {
        self.follow_superseded_payments(journal)?;

        let mut result = Ok(());
        let mut has_unclear_outcome = false;
        let mut active = std::mem::take(&mut self.active);
        active.retain(|key, index| {
            let record = PaymentRef::Signed(*key);
            let status = journal.status(*key);
            let job = &mut self.jobs[*index];
            let wants_new_nonce = (job.is_resumed || self.settings.is_persistent) && !self.is_watching;
            // A failure is reported first.
            let has_lost_nonce = status.inclusion().is_none() && journal.allows_retry(record);
            if has_lost_nonce && wants_new_nonce && !job.is_signed() && !journal.payment(*key).is_superseded {
                match journal.payment(*key).obligation {
                    Obligation::Owed => job.debt = Some(record),
                    Obligation::GivenUp => result = Err(Stop::Cancelled(record)),
                    Obligation::Untracked => {}
                }
                job.payment = None;
                self.awaiting_nonce.push_back(*index);
                self.fetch.needs_matching = true;
                return false;
            }
            has_unclear_outcome |=
                matches!(status, Status::Unclear(_)) && self.has_observed && job.is_accepted;
            status == Status::Pending || status.inclusion().is_some_and(|inclusion| !inclusion.settled)
        });
        self.active = active;
        // A token transfer succeeded with no sign that the tokens arrived. Sign no further rows, in case the
        // tokens are being lost.
        if has_unclear_outcome {
            self.awaiting_nonce.clear();
        }
        result
    }

    /// Moves each request whose payment another record has taken over to that record. The superseded one must neither
    /// be submitted again, nor get a new nonce.
    fn follow_superseded_payments(&mut self, journal: &Journal) -> Result<(), Stop> {
        let is_outdated = |record: PaymentRef| {
            !journal.is_loaded(record)
                || journal.record(record).is_superseded && !journal.status_of(record).has_succeeded()
        };
        let pays_names = self.run().is_some();
        for index in 0..self.jobs.len() {
            let Some(record) = self.record_of(index).filter(|record| is_outdated(*record)) else { continue };
            let job = &mut self.jobs[index];
            if job.is_signed() {
                continue;
            }
            if pays_names {
                // The matching finds the current records of many rows at once.
                job.debt = None;
                self.fetch.needs_matching = true;
                continue;
            }
            let current = journal.is_loaded(record).then(|| journal.current_record(record));
            let key = current.filter(|current| *current != record).and_then(PaymentRef::key);
            self.assign_payment(index, key.ok_or(Stop::NotOwed)?, true);
        }
        Ok(())
    }
}
