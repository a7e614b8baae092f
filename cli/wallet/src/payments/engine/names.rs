//! Matches the names of a command with the payments that this wallet and other machines have made under them.
//! Implements rules 2 and 4 of the parent module.
//!
//! The matching is repeated whenever the engine learns of another transaction. It changes the user's debts only once
//! the request is *accepted*: after every check, and after the user has confirmed it by providing the key.

use std::collections::{BTreeMap, BTreeSet};

use synod_types::TransactionId;
use synod_types::claim::Claim;

use super::{Engine, Notice, Stop};
use crate::payments::fetched::guess_purpose;
use crate::payments::journal::Journal;
use crate::payments::mutants::{Mutant, is_broken};
use crate::payments::name::{Group, Name};
use crate::payments::record::{Obligation, Payment, PaymentKey, PaymentRef};

/// The records of a run or a reference, by group. A reference has no group.
type Records = BTreeMap<Option<Group>, Vec<PaymentRef>>;

/// How well a record stands for its name, starting with the worst.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Rank {
    Ended,
    SignedElsewhere,
    Signed,
    InMempool,
    Cancelled,
    Succeeded,
}

impl Engine {
    /// Gives each request the record that stands for its name, and stops if the request may not be paid.
    pub(super) fn match_names(&mut self, journal: &mut Journal, has_key: bool) -> Result<(), Stop> {
        let mut requests: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for (index, job) in self.jobs.iter().enumerate() {
            requests.entry(job.request.payment.group()).or_default().push(index);
        }
        let records = self.records_of_run(journal)?;
        self.require_own_namespace(journal, &records)?;
        if self.settings.is_whole_file && !self.has_observed {
            self.require_no_exchanged_group(journal, &records, &requests)?;
        }

        let mut replaced = Vec::new();
        for (group, indexes) in &requests {
            let records = records.get(group).map_or_default(Vec::as_slice);
            replaced.extend(self.match_group(journal, indexes, records));
        }
        self.stop_at_conflicts(Stop::ReferenceTaken)?;
        self.require_no_group_from_elsewhere(journal, &records, &requests)?;
        self.require_known_names(journal)?;
        self.compare_with_equal_payments(journal)?;

        // Without a key, a command that has nothing to sign is never run again.
        let may_sign = (0..self.jobs.len()).any(|index| self.may_send(journal, index));
        if !self.has_observed && (has_key || !may_sign) {
            self.accept(journal, &replaced, &requests);
        }
        if self.jobs[0].is_cancelled && !self.jobs[0].is_row() {
            return Err(Stop::Cancelled(self.jobs[0].debt.expect("the reference has a record")));
        }
        Ok(())
    }

    /// Returns the records of the command's run that are current, have succeeded, or still can.
    fn records_of_run(&self, journal: &Journal) -> Result<Records, Stop> {
        let run = self.run().expect("the command pays names");
        let reference = Name { run: run.to_lowercase(), row: None };
        let reference = journal.account.tag_key.map(|key| key.payment_name(&reference));
        let mut records = Records::new();
        for payment in journal.all() {
            let record = journal.record(payment);
            let is_live = !journal.status_of(payment).is_finally_unpaid();
            let group = match (&record.origin, payment.key()) {
                (Some(_), _) if record.is_in_run(run) && (is_live || !record.is_superseded) => record.group(),
                (None, Some(key)) if journal.slot_of(key).carries_name(key.index) => {
                    let reference = reference.ok_or(Stop::NeedsTagKey)?;
                    if !(is_live || is_foreign_change(journal, payment))
                        || !journal.belongs_to_run(key, run)
                        || is_broken(Mutant::ForeignClaimIsIgnored)
                    {
                        continue;
                    }
                    let claim = journal.slot_of(key).claim_of(key.index);
                    let is_row = claim.is_some_and(|claim| claim.name() != reference);
                    is_row.then(|| record.call.amount_sent().into())
                }
                _ => continue,
            };
            records.entry(group).or_default().push(payment);
        }
        Ok(records)
    }

    /// Stops a reference that is the name of a run, and a run whose name is a reference.
    fn require_own_namespace(&mut self, journal: &Journal, records: &Records) -> Result<(), Stop> {
        let is_row = self.jobs[0].request.payment.is_row();
        let other_kind = records.iter().filter(|(group, _)| group.is_some() != is_row);
        let mut other_kind = other_kind.flat_map(|(_, payments)| payments);
        self.conflicts
            .extend(other_kind.find(|other| is_due_or_made(journal, **other)).map(|other| (0, *other)));
        self.stop_at_conflicts(Stop::ReferenceTaken)
    }

    /// Stops a file that adds a group to its run and lacks another. Both may be one debt, whose address or token has changed.
    fn require_no_exchanged_group(
        &mut self,
        journal: &Journal,
        records: &Records,
        requests: &BTreeMap<Option<Group>, Vec<usize>>,
    ) -> Result<(), Stop> {
        let due_record = |group: &Option<Group>| {
            let mut own =
                records.get(group)?.iter().filter(|payment| journal.record(**payment).origin.is_some());
            own.find(|payment| is_due_or_made(journal, **payment)).copied()
        };
        let mut lacking = records.keys().filter(|group| !requests.contains_key(group));
        let Some(lacking) = lacking.find_map(due_record) else { return Ok(()) };
        for (group, indexes) in requests {
            let mut known = records.get(group).into_iter().flatten();
            let stays_cancelled =
                !self.settings.reopens && known.any(|payment| journal.record(*payment).is_cancelled());
            if due_record(group).is_none() && !stays_cancelled && !is_broken(Mutant::ExchangedGroupIsPaid) {
                self.conflicts.extend(indexes.iter().map(|index| (*index, lacking)));
            }
        }
        self.stop_at_conflicts(Stop::GroupExchanged)
    }

    /// Stops the unsent rows if another machine pays a group of the run that this wallet neither owes nor has paid. That machine
    /// has not seen what this wallet owes, so its group may have replaced one of these.
    fn require_no_group_from_elsewhere(
        &mut self,
        journal: &Journal,
        records: &Records,
        requests: &BTreeMap<Option<Group>, Vec<usize>>,
    ) -> Result<(), Stop> {
        // A row that was cancelled here takes over the other machine's success, but this wallet has not accepted that.
        let is_foreign = |payment: &&PaymentRef| {
            let record = journal.record(**payment);
            record.origin.is_none()
                || record.is_fetched && record.is_cancelled() && journal.status_of(**payment).is_made()
        };
        let is_accepted = |payment: &PaymentRef| !is_foreign(&payment) && is_due_or_made(journal, *payment);
        let unknown = records
            .iter()
            .filter(|(group, payments)| !requests.contains_key(group) && !payments.iter().any(is_accepted));
        if let Some(lacking) = unknown.flat_map(|(_, payments)| payments).find(is_foreign)
            && !is_broken(Mutant::ExchangedGroupIsPaid)
        {
            let unsent = (0..self.jobs.len()).filter(|index| self.may_send(journal, *index));
            self.conflicts = unsent.map(|index| (index, *lacking)).collect();
        }
        self.stop_at_conflicts(Stop::GroupExchanged)
    }

    /// Matches the requests of one group with its `records`. Returns the records that accepting the requests replaces.
    fn match_group(
        &mut self,
        journal: &mut Journal,
        indexes: &[usize],
        records: &[PaymentRef],
    ) -> Vec<PaymentRef> {
        let (mut by_position, mut others) = self.sort_by_content(journal, indexes, records);
        // An edit does not make the debt new, so an equal payment since its first version may have paid it.
        let first_recorded = others.iter().filter_map(|other| journal.record(*other).recorded_at_nonce).min();
        let first_recorded = first_recorded.filter(|_| !is_broken(Mutant::EditForgetsEarlierVersion));
        // A version that has only stopped is abandoned, and must not get the decision about this one.
        for abandoned in Vec::from_iter(others.extract_if(.., |other| journal.is_unconfirmed(*other))) {
            journal.supersede(abandoned);
        }
        // Once all rows are signed, stopping prevents nothing, and only a success is worth reporting.
        let may_sign = !self.has_observed || indexes.iter().any(|index| self.jobs[*index].payment.is_none());
        let holds_group = |other: &PaymentRef| {
            let status = journal.status_of(*other);
            status.is_made()
                || may_sign && (!status.is_finally_unpaid() || is_foreign_change(journal, *other))
        };
        if let Some(holder) =
            others.iter().copied().filter(holds_group).max_by_key(|other| journal.status_of(*other).is_made())
            && !is_broken(Mutant::OtherContentIsIgnored)
        {
            let success_of = |index: &usize| {
                let candidates = by_position.get(&self.jobs[*index].request.payment.position())?;
                candidates.iter().find(|own| journal.status_of(**own).is_made())?.key()
            };
            // The user must still be able to see the receipts of what this request has paid.
            let Some(successes) = indexes.iter().map(success_of).collect::<Option<Vec<_>>>() else {
                self.conflicts.extend(indexes.iter().map(|index| (*index, holder)));
                return Vec::new();
            };
            let other_success = holder.key().filter(|key| journal.status(*key).has_succeeded());
            self.notices.extend(other_success.map(|other| Notice::PaidTwice(other, successes[0])));
            others.clear();
        }

        // An edit can move a cancelled row to any position, so its cancellation then covers the whole group.
        let is_cancelled = |payment: &PaymentRef| journal.record(*payment).is_cancelled();
        let is_accepted = |payment: &PaymentRef| {
            let record = journal.record(*payment);
            record.origin.is_some() && !record.is_superseded && !journal.is_unconfirmed(*payment)
        };
        let is_edited = !by_position.values().flatten().any(is_accepted);
        let cancelled = if is_edited { others.iter().copied().find(is_cancelled) } else { None };
        if !is_edited {
            others.retain(|other| !is_cancelled(other));
        }

        for index in indexes.iter().copied() {
            let wanted = &mut self.jobs[index].request.payment;
            wanted.recorded_at_nonce = wanted.recorded_at_nonce.into_iter().chain(first_recorded).min();
            let recorded_at = wanted.recorded_at_nonce;
            let mut candidates = by_position.remove(&wanted.position()).unwrap_or_default();
            if cancelled.is_some() && !self.settings.reopens {
                candidates.retain(|candidate| !journal.is_unconfirmed(*candidate));
            }
            let record = self.choose_record(journal, index, &candidates);
            // The engine compares the record, which may be newer than the debt that the request continues.
            if let Some(record) = record.filter(|record| !journal.status_of(*record).is_made())
                && recorded_at.is_some()
                && recorded_at < journal.record(record).recorded_at_nonce
            {
                journal.edit_record(record, |record| record.recorded_at_nonce = recorded_at);
            }
            self.attach_record(journal, index, record.or(cancelled));
        }
        others.retain(|other| journal.record(*other).origin.is_some());
        others
    }

    /// Returns the records with the content of the requests at `indexes`, by position, and those with other content.
    fn sort_by_content(
        &self,
        journal: &Journal,
        indexes: &[usize],
        records: &[PaymentRef],
    ) -> (BTreeMap<u32, Vec<PaymentRef>>, Vec<PaymentRef>) {
        let wanted = &self.jobs[indexes[0]].request.payment;
        let mut by_position: BTreeMap<_, Vec<_>> = BTreeMap::new();
        let mut others = Vec::new();
        let mut claims = None;
        for payment in records.iter().copied() {
            let record = journal.record(payment);
            let position = match payment.key() {
                Some(key) if record.origin.is_none() => {
                    let claims =
                        claims.get_or_insert_with(|| possible_claims(journal, wanted, indexes, records));
                    match journal.slot_of(key).claim_of(key.index) {
                        _ if is_foreign_change(journal, payment) => None,
                        Some(claim) => claims.get(&claim).copied(),
                        None => has_tagged_request(journal, key, wanted).then_some(0),
                    }
                }
                _ => (record.content() == wanted.content()).then(|| record.position()),
            };
            match position {
                Some(position) => by_position.entry(position).or_default().push(payment),
                None => others.push(payment),
            }
        }
        (by_position, others)
    }

    /// Makes the most advanced of a name's `candidates` its current record, and returns that record.
    fn choose_record(
        &mut self,
        journal: &mut Journal,
        index: usize,
        candidates: &[PaymentRef],
    ) -> Option<PaymentRef> {
        let is_current = |payment: &PaymentRef| {
            journal.record(*payment).origin.is_some() && !journal.record(*payment).is_superseded
        };
        let current = candidates.iter().copied().find(is_current);
        let ranked = candidates
            .iter()
            .filter_map(|payment| Some((self.rank(journal, *payment)?, is_current(payment), *payment)));
        let (.., chosen) = ranked.max()?;

        let successes = candidates.iter().filter_map(|payment| payment.key());
        let mut successes = successes.filter(|key| journal.status(*key).has_succeeded());
        if let Some(first) = successes.next()
            && let Some(second) = successes.find(|second| second.nonce != first.nonce)
            && (!self.has_observed
                || self.jobs[index].payment.is_some_and(|key| self.active.contains_key(&key)))
        {
            self.notices.push(Notice::PaidTwice(first, second));
        }

        if let PaymentRef::Signed(key) = chosen
            && Some(chosen) != current
        {
            let mut record = match current {
                Some(current) => journal.continuation_of(current),
                None => self.first_record(index),
            };
            if record.obligation == Obligation::Untracked {
                record.mark_owed();
            }
            journal.adopt(key, record);
            if let Some(current) = current {
                journal.supersede(current);
            }
        }
        Some(chosen)
    }

    /// Returns `None` for a record that cannot stand for its name.
    fn rank(&self, journal: &Journal, payment: PaymentRef) -> Option<Rank> {
        let record = journal.record(payment);
        Some(match journal.status_of(payment) {
            status if status.is_made() => Rank::Succeeded,
            _ if record.is_superseded => return None,
            _ if record.is_cancelled() && !self.settings.reopens => Rank::Cancelled,
            status if status.is_finally_unpaid() => Rank::Ended,
            _ if payment.key().is_some_and(|key| self.is_held(journal, key)) => Rank::InMempool,
            _ if record.origin.is_some() => Rank::Signed,
            _ => Rank::SignedElsewhere,
        })
    }

    /// Lets the request at `index` wait for `record`, or retry it.
    fn attach_record(&mut self, journal: &mut Journal, index: usize, record: Option<PaymentRef>) {
        let Some(record) = record else { return };
        let job = &mut self.jobs[index];
        if let Some(assigned) = job.payment {
            // A payment that has failed during this command is reported, and not retried.
            if let Some(key) = record.key().filter(|key| *key != assigned) {
                self.assign_payment(index, key, true);
            }
            return;
        }
        let is_cancelled =
            journal.record(record).is_cancelled() && journal.status_of(record).may_be_given_up();
        job.was_cancelled |= is_cancelled;
        job.is_cancelled = is_cancelled && !self.settings.reopens && !is_broken(Mutant::CancelledNameIsPaid);
        match record.key() {
            Some(key) if !is_cancelled && !journal.allows_retry(record) => self.resume(journal, index, key),
            _ => job.debt = Some(record),
        }
    }

    /// Stops if a name that the command would send may have been paid by a transaction that no node shows.
    fn require_known_names(&mut self, journal: &Journal) -> Result<(), Stop> {
        let is_unsent = |index: &usize| self.may_send(journal, *index);
        if self.fetch.lacks_transactions && (0..self.jobs.len()).any(|index| is_unsent(&index)) {
            return Err(Stop::JournalIncomplete);
        }
        let has_failed = |index: &usize| {
            self.jobs[*index].payment.is_some_and(|key| {
                journal.status(key).may_be_given_up() && journal.slot_of(key).inclusion.is_some()
            })
        };
        let unpaid = (0..self.jobs.len()).filter(|index| is_unsent(index) || has_failed(index));
        self.unknown_names = unpaid.filter(|index| self.has_unexplained_name(journal, *index)).collect();
        self.unknown_names.is_empty().ok_or(Stop::NameUsed)
    }

    /// Records what the user now wants: the requested content, in place of the `replaced` records.
    fn accept(
        &mut self,
        journal: &mut Journal,
        replaced: &[PaymentRef],
        requests: &BTreeMap<Option<Group>, Vec<usize>>,
    ) {
        let replaced = BTreeSet::from_iter(replaced.iter().copied());
        for index in 0..self.jobs.len() {
            if self.jobs[index].payment.is_some() {
                continue;
            }
            let debt = self.jobs[index].debt.filter(|debt| !replaced.contains(debt));
            match debt {
                Some(_) if self.jobs[index].is_cancelled => {}
                Some(PaymentRef::Signed(key)) => {
                    journal.edit_payment(key, Payment::mark_owed);
                    if !journal.allows_retry(PaymentRef::Signed(key)) {
                        self.resume(journal, index, key);
                    }
                }
                Some(unsigned) if journal.record(unsigned).is_wanted() => {}
                // A reference that replaces nothing gets its record with its nonce.
                None if !self.jobs[index].is_row() && replaced.is_empty() => {}
                _ => self.record_debt(journal, index, debt),
            }
        }
        for payment in replaced {
            journal.supersede(payment);
        }
        if self.settings.is_whole_file {
            let run = self.run().expect("a list has a run");
            let rows = journal.needing_attention().filter(|payment| journal.record(*payment).is_in_run(run));
            for row in Vec::from_iter(rows) {
                let is_left_out = !requests.contains_key(&journal.record(row).group());
                if journal.record(row).is_left_out != is_left_out {
                    journal.edit_record(row, |record| record.is_left_out = is_left_out);
                }
            }
        }
    }

    /// Gives the request at `index` a record without a nonce, in place of the unsigned record `earlier`. Without it, the
    /// rows after a rejected one would be neither paid nor listed.
    fn record_debt(&mut self, journal: &mut Journal, index: usize, earlier: Option<PaymentRef>) {
        let mut record = self.first_record(index);
        if let Some(earlier) = earlier {
            record.recorded_at_nonce = journal.record(earlier).recorded_at_nonce;
        }
        record.mark_owed();
        if self.jobs[index].is_cancelled {
            record.give_up();
        }
        self.jobs[index].debt = Some(journal.add_unsigned(record));
        if let Some(earlier) = earlier {
            journal.supersede(earlier);
        }
    }

    /// Makes the request for the listed payment `id` ask for that payment's own name and content.
    pub(super) fn attach_listed(&mut self, journal: &Journal, id: TransactionId) -> Result<(), Stop> {
        let current = journal.locate_current(id).ok_or(Stop::NotOwed)?;
        // Only its file has the other rows of its group.
        if journal.is_unconfirmed(current) && journal.record(current).is_row() {
            return Err(Stop::NotOwed);
        }
        if journal.record(current).is_superseded {
            // Only its own receipt takes a duplicate off the list.
            let duplicate = current.key().filter(|key| journal.is_duplicate(*key)).ok_or(Stop::NotOwed)?;
            self.assign_payment(0, duplicate, true);
        } else if journal.record(current).origin.is_some() {
            let wanted = &mut self.jobs[0].request.payment;
            // The amount of a request to send the whole balance may have changed.
            let call = std::mem::take(&mut wanted.call);
            *wanted = Payment { call, obligation: Obligation::Untracked, ..journal.continuation_of(current) };
        }
        Ok(())
    }
}

/// Returns true if the payment is owed, has succeeded, or still can.
fn is_due_or_made(journal: &Journal, payment: PaymentRef) -> bool {
    journal.record(payment).is_wanted() || !journal.status_of(payment).is_finally_unpaid()
}

/// Returns true for another machine's committee change. Anyone can submit a signed change, so it may have taken effect
/// although its transaction has failed.
fn is_foreign_change(journal: &Journal, payment: PaymentRef) -> bool {
    let record = journal.record(payment);
    record.is_foreign() && record.call.committee_change().is_some()
}

/// Returns the position of each claim that has the group and the content of `wanted`.
fn possible_claims(
    journal: &Journal,
    wanted: &Payment,
    indexes: &[usize],
    records: &[PaymentRef],
) -> BTreeMap<Claim, u32> {
    let (Some(key), Some(mut name)) = (journal.account.tag_key, wanted.name()) else {
        return BTreeMap::new();
    };
    // A command that resumes some rows does not know the size of their group, but all of its rows have records.
    let size = indexes.len().max(records.len()) as u32;
    let mut claims = BTreeMap::new();
    for position in (0..size).chain([wanted.position()]) {
        name.row = name.row.map(|(group, _)| (group, position));
        claims.entry(key.claim(&name, wanted.content())).or_insert(position);
    }
    claims
}

/// Returns true if release 0.9.0 has signed the tagged payment `key` for the request `wanted`.
fn has_tagged_request(journal: &Journal, key: PaymentKey, wanted: &Payment) -> bool {
    let call = journal.payment(key).call.clone();
    let sends_all = journal.slot_of(key).tag_of(key.index).is_some_and(|tag| tag.sends_all);
    let purpose = if sends_all { guess_purpose(&call) } else { None };
    Payment { call, purpose, ..Payment::default() }.content() == wanted.content()
}
