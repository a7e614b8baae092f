//! Finds a reference's payment among the transactions of other machines, by its tag. Implements rule 10 of the parent
//! module.
//!
//! A reference can have several live payments, if two machines have paid it without seeing each other. The most advanced
//! one stands for the reference. The others are given up, so that this wallet never submits them again.

use super::{Engine, Notice, PaymentJob, RequestKind, Stop};
use crate::payments::fetched::guess_purpose;
use crate::payments::journal::Journal;
use crate::payments::mutants::{Mutant, is_broken};
use crate::payments::record::{Ending, Payment, PaymentKey, PaymentRef, Reporting, Slot, Status};
use crate::payments::tag::Tag;

/// How far one of a reference's payments has come, starting with the furthest.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Progress {
    Succeeded,
    InMempool,
    Undetermined,
    Signed,
    Failed,
}

impl Journal {
    /// Returns the tag for `payment`, if it has a reference and the journal has the key.
    pub(in crate::payments) fn tag_of_reference(&self, payment: &Payment) -> Option<Tag> {
        Some(self.account.tag_key?.tag(payment.reference()?))
    }

    /// Returns the loaded records of `reference` that have succeeded, including superseded ones.
    pub(in crate::payments) fn successes_of_reference(
        &self,
        reference: &str,
    ) -> impl Iterator<Item = PaymentKey> {
        self.slots().flat_map(Slot::keys).filter(move |key| {
            let payment = self.payment(*key);
            payment.reference().is_some() && payment.is_in_run(reference) && self.status(*key).has_succeeded()
        })
    }

    /// Returns true if a record of `reference` is owed, and has not succeeded.
    pub(in crate::payments) fn owes_reference(&self, reference: &str) -> bool {
        self.needing_attention().any(|listed| {
            let record = self.record(listed);
            record.is_in_run(reference) && record.is_wanted() && !self.status_of(listed).has_succeeded()
        })
    }

    /// Returns true if `other` carries the tag of the reference of `key`, whose own transactions may have none. Without
    /// the key that derives tags, any tag of an unknown reference counts.
    pub(in crate::payments) fn carries_reference_of(&self, other: PaymentKey, key: PaymentKey) -> bool {
        let payment = self.payment(key);
        let (Some(carried), Some(_)) = (self.slot_of(other).tag_of(other.index), payment.reference()) else {
            return false;
        };
        match self.slot_of(key).tag_of(key.index).or_else(|| self.tag_of_reference(payment)) {
            Some(own) => own == carried,
            None => self.payment(other).origin.is_none(),
        }
    }
}

impl Engine {
    /// Returns the payment that stands for the reference of the request at `index`, if another machine has begun one
    /// that is made or still may be.
    pub(super) fn find_by_tag(
        &mut self,
        journal: &mut Journal,
        index: usize,
    ) -> Result<Option<PaymentKey>, Stop> {
        let wanted = self.wanted_payment(journal, index).clone();
        let Some(reference) = wanted.reference().filter(|_| self.fetch.is_enabled) else { return Ok(None) };
        // Only its own receipt takes a duplicate off the list, so the retry must not stand in for it.
        if let RequestKind::Resume(id) = self.jobs[index].request.kind
            && let Some(duplicate) = journal.find(id).filter(|key| journal.is_duplicate(*key))
        {
            // The duplicate is new if the command has already looked. Its old debt would be a third payment, and a
            // receipt would close the duplicate before the user is warned of it.
            return if self.has_observed { Err(Stop::NotOwed) } else { Ok(Some(duplicate)) };
        }
        if !is_broken(Mutant::TagIsIgnored) {
            name_tagged_payments(journal, &wanted)?;
        }
        self.reopen_if_held(journal, reference);
        let is_live = |key: &PaymentKey| {
            let payment = journal.payment(*key);
            // Anyone can submit a signed committee change, so it may have taken effect although its transaction failed.
            let may_be_made = !journal.status(*key).allows_retry()
                || payment.is_fetched && payment.call.committee_change().is_some();
            payment.reference().is_some()
                && payment.is_in_run(reference)
                && may_be_made
                && !payment.may_be_revived()
        };
        let mut live: Vec<_> = journal.slots().flat_map(Slot::keys).filter(is_live).collect();
        // A reorganisation or a rollback can turn a superseded record into the reference's only success, while the
        // record that has taken its place is still owed.
        let successes = Vec::from_iter(journal.successes_of_reference(reference));
        let is_revived =
            !successes.is_empty() && successes.iter().all(|key| journal.payment(*key).is_superseded);
        if is_revived && !live.contains(&successes[0]) {
            live.push(successes[0]);
        }
        let is_fetched = |record: &Payment| record.is_fetched && record.is_in_run(reference);
        let is_shared = live.len() > 1 || journal.slots().any(|slot| slot.payments.iter().any(is_fetched));
        if live.is_empty() || !is_shared && !is_revived {
            return Ok(None);
        }
        live.sort_by_key(|key| {
            (self.progress_of(journal, *key), !journal.payment(*key).is_duplicate_of(&wanted))
        });
        let chosen = live.remove(0);
        if !journal.payment(chosen).is_duplicate_of(&wanted) {
            return Err(Stop::ReferenceTaken(PaymentRef::Signed(chosen)));
        }
        // The other records are closed below. If none stayed owed, a reorganisation that undid this success would leave
        // the reference unpaid and unlisted.
        let inherits_debt = successes.contains(&chosen) && journal.owes_reference(reference);
        journal.edit_payment(chosen, |payment| {
            if payment.may_be_revived() {
                payment.ending = None;
            }
            payment.is_superseded = false;
            if inherits_debt {
                payment.mark_owed();
            }
        });
        for other in live {
            self.close_in_favour_of(journal, other, chosen);
        }
        let is_debt = |payment: &PaymentRef| {
            journal.record(*payment).is_in_run(reference) && journal.is_wanted_and_retryable(*payment)
        };
        for debt in Vec::from_iter(journal.needing_attention().filter(is_debt)) {
            journal.edit_record(debt, |owed| owed.is_superseded = true);
        }
        Ok(Some(chosen))
    }

    /// Stops the command before it resubmits a lost payment whose reference another transaction has paid meanwhile.
    /// [`Self::find_by_tag`] runs only until the request has a nonce, and an early retry's family does not include the
    /// attempts that were given up for another machine's.
    pub(super) fn check_reference_is_unpaid(&self, journal: &Journal) -> Result<(), Stop> {
        let [job @ PaymentJob { payment: Some(key), .. }] = &self.jobs[..] else { return Ok(()) };
        let Some(reference) = journal.payment(*key).reference() else { return Ok(()) };
        let is_lost = journal.status(*key) == Status::Pending && key.nonce >= self.view.missing_from;
        if job.is_signed() || !is_lost {
            return Ok(());
        }
        match journal.successes_of_reference(reference).find(|other| other.nonce != key.nonce) {
            Some(other) => Err(Stop::PaidMeanwhile { payment: *key, other }),
            None => Ok(()),
        }
    }

    /// Reopens the withdrawn payments of `reference` whose transactions a mempool holds. A tag is no salt, so another
    /// machine can sign the very transaction that the nodes have rejected from this one. A retry would pay twice.
    fn reopen_if_held(&self, journal: &mut Journal, reference: &str) {
        let is_held_again = |key: &PaymentKey| {
            let slot = journal.slot_of(*key);
            let payment = journal.payment(*key);
            let mut attempts = slot.attempts_of(key.index).map(|attempt| attempt.id);
            payment.is_in_run(reference)
                && payment.ending == Some(Ending::Withdrawn)
                && !payment.may_be_revived()
                && attempts.any(|id| {
                    self.is_in_mempool(key.nonce, id) && journal.find_at(key.nonce, id) == Some(*key)
                })
        };
        for key in
            Vec::from_iter(journal.slots_from(self.view.nonce).flat_map(Slot::keys).filter(is_held_again))
        {
            journal.edit(key.nonce, |slot| {
                slot.set_rejected(key.index, false);
                slot.payments[key.index].ending = None;
                slot.payments[key.index].is_fetched = true;
            });
        }
    }

    fn progress_of(&self, journal: &Journal, key: PaymentKey) -> Progress {
        match journal.status(key) {
            Status::Paid(_) | Status::Unmoved(_) | Status::Unclear(_) | Status::AssumedPaid => {
                Progress::Succeeded
            }
            Status::Pending if self.is_made_or_held(journal, key) => Progress::InMempool,
            Status::Ambiguous(_) | Status::Unknown => Progress::Undetermined,
            Status::Pending => Progress::Signed,
            Status::Failed(_) | Status::Unpaid => Progress::Failed,
        }
    }

    /// Stops working on the payment `other`, because `chosen` stands for the same reference.
    fn close_in_favour_of(&mut self, journal: &mut Journal, other: PaymentKey, chosen: PaymentKey) {
        match journal.status(other) {
            status if status.has_succeeded() => {
                if other.nonce != chosen.nonce {
                    self.notices.push(Notice::PaidTwice(chosen.min(other), chosen.max(other)));
                }
                journal.mark_reported(other);
            }
            Status::Ambiguous(inclusion) if inclusion.id == journal.id(chosen) => {
                journal.edit_payment(other, |payment| {
                    payment.disowned = Some(inclusion.id);
                    payment.give_up();
                });
            }
            Status::Pending if other.nonce != chosen.nonce && journal.slot_of(other).inclusion.is_none() => {
                journal.give_up(PaymentRef::Signed(other));
                if journal.slot_of(other).has_transaction(other.index) {
                    self.notices.push(Notice::Needless(other));
                }
            }
            _ => journal.give_up(PaymentRef::Signed(other)),
        }
    }
}

/// Gives the reference of `wanted` to the nameless payments that carry its tag.
fn name_tagged_payments(journal: &mut Journal, wanted: &Payment) -> Result<(), Stop> {
    let is_nameless = |key: &PaymentKey| journal.payment(*key).origin.is_none();
    let with_tag = |key: PaymentKey| Some((key, journal.slot_of(key).tag_of(key.index)?));
    let tagged: Vec<_> =
        journal.slots().flat_map(Slot::keys).filter(is_nameless).filter_map(with_tag).collect();
    if tagged.is_empty() {
        return Ok(());
    }
    let own_tag = journal.tag_of_reference(wanted).ok_or(Stop::NeedsTagKey)?;
    for (key, _) in tagged.into_iter().filter(|(_, tag)| *tag == own_tag) {
        let is_live = !journal.status(key).allows_retry();
        let sends_all =
            journal.slot_of(key).attempts_of(key.index).any(|attempt| attempt.fees.is_tagged_for_all());
        journal.edit_payment(key, |payment| {
            payment.purpose = if sends_all { guess_purpose(&payment.call) } else { None };
            payment.origin.clone_from(&wanted.origin);
            if payment.is_duplicate_of(wanted) {
                payment.purpose = wanted.purpose.clone().or(payment.purpose.take());
                if is_live {
                    payment.mark_owed();
                }
            }
            payment.note.clone_from(&wanted.note);
            payment.reporting = Reporting::Reported;
            payment.is_salvaged = false;
            payment.is_fetched = true;
        });
    }
    Ok(())
}
