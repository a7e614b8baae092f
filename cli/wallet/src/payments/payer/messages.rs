//! Turns the payment engine's notices, progress and errors into messages for the user.

use std::collections::BTreeMap;
use std::time::Duration;

use serde_json::json;
use synod_api::codes;
use synod_api::diagnosis::duration;
use synod_api::types::{ApiError, ErrorCode};
use synod_client::failure::{Exit, Failure};
use synod_types::{Address, Height, TransactionId};

use super::Payer;
use crate::home::locks;
use crate::payments::alerts::dropped_message;
use crate::payments::diagnosis::DelayDiagnosis;
use crate::payments::draft::Unsigned;
use crate::payments::engine::{Notice, RequestKind, Stop};
use crate::payments::error::{
    PaymentError, Remedy, amount_and_recipient, describe_payment, rejection_failure,
};
use crate::payments::record::{Inclusion, Origin, PaymentKey, Status};
use crate::payments::stops::Stopped;
use crate::tables::format_row_ranges;
use crate::text::{date, escape_and_quote, escape_line, progress_bar};

impl Payer<'_> {
    /// Prints the payment engine's notices. `will_restart` means that the engine will run again with a
    /// signing key; the notice about a resumed payment is then omitted, so that it does not appear twice.
    pub(super) fn print_notices(&self, notices: Vec<Notice>, will_restart: bool) {
        let journal = self.journal();
        let warn = |warning: String| self.session.node.warn(warning);
        for notice in notices {
            match notice {
                Notice::Resumed(_) if will_restart || !self.engine.is_resumed(0) => {}
                Notice::Resumed(key) => {
                    let time = date::format_to_minute(journal.payment(key).created_at);
                    self.output.note(&format_args!(
                        "resuming the payment of {time} UTC instead of making a new one: {}",
                        journal.id(key)
                    ));
                }
                Notice::Releases(keys) => warn(format!(
                    "this command fills a nonce gap, so these earlier payments may now be executed, unless \
                     it replaces them: {}",
                    self.describe_payments(&keys)
                )),
                Notice::MadeEarlier(key) => warn(format!(
                    "{} was made, and is separate from this payment: {}",
                    describe_payment(journal.payment(key)),
                    journal.id(key)
                )),
                Notice::PaidTwice(first, second) => warn(format!(
                    "a named payment was made twice ({}), because the ledger did not guard \
                     its name; ask the recipient to return one of them: {}, {}",
                    amount_and_recipient(journal.payment(second)),
                    journal.id(first),
                    journal.id(second)
                )),
                Notice::Withheld(key) => warn(format!(
                    "this command takes the nonce of {}, which another machine may have made; `synod wallet resume \
                     {}` checks that, and pays it if it is still owed",
                    describe_payment(journal.payment(key)),
                    journal.id(key)
                )),
                Notice::Resubmitted(key) => {
                    self.output
                        .note(&format_args!("submitted an earlier payment again: {}", journal.id(key)));
                }
                Notice::NotMade(key) => warn(format!(
                    "the transaction of an earlier payment was not executed, because it expired or another \
                     transaction used its nonce: {}",
                    journal.id(key)
                )),
                Notice::Filled => warn(
                    "the unused nonces below this payment are filled with empty transactions, each of which \
                     costs a fee"
                        .to_owned(),
                ),
                Notice::Dropped(_) if self.engine.settings.confirms_rollback => {}
                Notice::Dropped(key) => warn(dropped_message(journal, key)),
            }
        }
    }

    /// Names payments by their rows, or else by their ids.
    pub(super) fn describe_payments(&self, keys: &[PaymentKey]) -> String {
        let journal = self.journal();
        let (rows, singles): (Vec<PaymentKey>, Vec<_>) =
            keys.iter().partition(|key| journal.payment(**key).is_row());
        let mut names = rows_by_run(rows.iter().flat_map(|key| &journal.payment(*key).origin));
        names.extend(singles.iter().map(|key| journal.id(*key).to_string()));
        names.join("; ")
    }

    pub(super) fn progress_message(&self, waited: Duration) -> String {
        if let Some(problem) =
            self.latest.problem.as_ref().filter(|problem| problem.code() != codes::NOT_CHECKED)
        {
            return format!("{problem}; trying again");
        }
        if self.engine.waits_for_chain() {
            return "waiting for the node to reach the block of the last payment".to_owned();
        }
        let expected = self.expected_seconds().map(duration);
        if self.is_list() {
            let rows = progress_bar(
                self.engine.finished_count(self.journal()) as u64,
                self.request_count as u64,
                "row",
            );
            return rows + &expected.map_or_default(|time| format!("; the next in about {time}"));
        }
        if let Some(other) = self.displacing_inclusion() {
            return format!("waiting until block {}, which has used the nonce, is settled", other.height);
        }
        let left = expected.map_or_default(|time| format!("; about {time} to go"));
        let target = self.target_depth();
        match self.engine.payment(0).and_then(|key| self.journal().status(key).inclusion()) {
            Some(own) if !self.session.network_has_committee() && self.confirmations(own) > target => {
                format!(
                    "in block {}, {} deep, but not settled yet; `synod doctor` says why",
                    own.height,
                    self.confirmations(own)
                )
            }
            Some(own) => {
                format!(
                    "in block {}, {} of {target} confirmations{left}",
                    own.height,
                    self.confirmations(own)
                )
            }
            None => format!("waiting for a block ({} s){left}", waited.as_secs()),
        }
    }

    /// Converts the reason why the payment engine stopped into an error for the user. Returns `None` if the
    /// engine only needs a signing key to continue.
    pub(super) fn error_for_stop(&self, stop: Stop) -> Option<PaymentError> {
        let refusal = |position: usize| {
            self.latest.refusals[position].as_ref().expect("a node rejected the transaction")
        };
        let stopped = Stopped { engine: &self.engine, journal: self.journal() };
        let nothing_sent = |mut error: PaymentError| {
            if !self.engine.has_observed() {
                error.failure = error.failure.with_location("nothing was sent");
            }
            error
        };
        Some(match stop {
            Stop::NeedsKey | Stop::NeedsTagKey => return None,
            Stop::InProgress(key) => {
                let id = self.journal().id(key);
                let failure = locks::in_progress_error(&format!("the same payment, {id}"))
                    .details(json!({"id": id.to_string()}));
                PaymentError::new(failure, Remedy::AwaitCommand(id))
            }
            Stop::ReferenceTaken => nothing_sent(stopped.reference_taken()),
            Stop::GroupExchanged => nothing_sent(stopped.group_exchanged()),
            Stop::EqualPayment => nothing_sent(stopped.equal_payment()),
            Stop::Ambiguous => nothing_sent(stopped.ambiguous()),
            Stop::NameUsed => nothing_sent(stopped.name_used()),
            Stop::Rejected { payment, id, position } => self.rejection_error(payment, id, refusal(position)),
            Stop::Blocked { id, position } => PaymentError::blocked(id, refusal(position)),
            Stop::TooLate => Failure::new(
                Exit::Refused,
                codes::TOO_LATE,
                "too late: the payment was made before it could be cancelled",
            )
            .into(),
            Stop::TimedOut { request } => self.timeout_error(request),
            Stop::NotOwed => PaymentError::not_owed(),
            Stop::Cancelled(payment) => stopped.cancelled(payment),
            Stop::RolledBack { id, height } => other_chain_error(
                self.sender,
                codes::ROLLED_BACK,
                "the network was rolled back, and its chain contradicts",
                id,
                height,
            ),
            Stop::ChainBehind { id, height } => other_chain_error(
                self.sender,
                codes::CHAIN_BEHIND,
                "the node is behind or was rolled back, and lacks",
                id,
                height,
            ),
            Stop::JournalIncomplete => self.incomplete_journal_error(),
        })
    }

    fn rejection_error(&self, key: PaymentKey, id: TransactionId, refusal: &ApiError) -> PaymentError {
        let journal = self.journal();
        let payment = journal.payment(key);
        let mut failure = rejection_failure(&ApiError { hint: None, ..refusal.clone() });
        if journal.status(key) == Status::Pending {
            let is_presigned = self
                .engine
                .requests()
                .any(|request| matches!(request.kind, RequestKind::Signed { .. } | RequestKind::Cancel(_)));
            let slot = journal.slot_of(key);
            // No lookup follows a rejection, so only its details may show the other transaction.
            let existing =
                refusal.details.as_ref().and_then(|details| details["existing"].as_str()?.parse().ok());
            let is_outbid = refusal.code == ErrorCode::ReplacementUnderpriced
                && existing.is_some_and(|existing| slot.attempt_with_id(existing).is_none());
            let is_nonce_taken = is_outbid
                || slot.inclusion.is_some()
                || self.engine.foreign_transaction(journal, key.nonce).is_some();
            let must_wait = is_nonce_taken && !is_presigned;
            let retry = if must_wait {
                "waits until the nonce is irreversibly used"
            } else {
                "will use the same nonce"
            };
            self.output.note(&format_args!(
                "a node can keep a rejected transaction and execute it later, so a retry {retry}: {id}"
            ));
            // A retry never evicts another wallet's transaction, so a higher fee would not help.
            if must_wait && refusal.code == ErrorCode::ReplacementUnderpriced {
                failure =
                    failure.hint("wait until the other transaction is final or settled before you retry");
            }
            let mut details =
                refusal.details.as_ref().and_then(|details| details.as_object().cloned()).unwrap_or_default();
            // The wallet's own errors use these field names, so the node must not be able to set them.
            details.retain(|name, _| !["id", "other", "reason"].contains(&name.as_str()));
            details.insert("refused".to_owned(), id.to_string().into());
            failure = failure.details(details.into());
        }
        if self.is_list()
            && let Some(row) = payment.origin.as_ref().and_then(|origin| origin.row)
        {
            return failure.with_location(&format!("row {row}")).into();
        }
        let is_earlier =
            |earlier: &PaymentKey| earlier.nonce < key.nonce && journal.status(*earlier) == Status::Pending;
        let remedy = match (refusal.code, journal.unresolved().find(is_earlier)) {
            (ErrorCode::InsufficientFunds, Some(earlier)) => {
                let earlier = journal.id(earlier);
                failure = failure.with_location(&format!("the earlier payment {earlier} is still pending"));
                Remedy::CancelEarlier(earlier)
            }
            (ErrorCode::NotPermitted, _) => {
                Remedy::AllowAccount { sender: self.sender, deploys: payment.call.to.is_none() }
            }
            (ErrorCode::NonceTooHigh, _)
                if self.is_writer
                    && journal.status(key) == Status::Pending
                    && self.engine.is_nonce_too_far_ahead(key) =>
            {
                Remedy::Withdraw(id)
            }
            _ => Remedy::AsHinted,
        };
        PaymentError { owed: payment.is_wanted().then_some(id), ..PaymentError::new(failure, remedy) }
    }

    fn timeout_error(&self, request: usize) -> PaymentError {
        let journal = self.journal();
        let seconds = self.expired_timeout.as_secs();
        let origin = self.engine.request(request).and_then(|request| request.payment.origin.as_ref());
        let row = if self.is_list() { origin.and_then(|origin| origin.row) } else { None };
        let still_pending =
            |message: String| Failure::new(Exit::Indeterminate, codes::STILL_PENDING, message);
        let Some(key) = self.engine.payment(request) else {
            let problem = self.latest.problem.clone();
            let problem = problem.unwrap_or_else(|| {
                still_pending("the account's earlier transactions are still pending".to_owned())
            });
            let Some(row) = row else { return problem.with_location("nothing was sent").into() };
            let message = format!("row {row} is not sent yet (no progress for {seconds} s): {problem}");
            return still_pending(message).details(json!({"row": row, "reason": problem.code()})).into();
        };
        let id = journal.id(key);
        let depth = journal.status(key).inclusion().map_or(0, |own| self.confirmations(own));
        let DelayDiagnosis { code, reason, remedy } = self.diagnose(key, depth > 0);
        let reason = escape_line(&reason);
        let mut details = json!({"id": id.to_string(), "depth": depth, "reason": code});
        let failure = match row {
            Some(row) => {
                details["row"] = row.into();
                still_pending(format!("row {row} is still pending (no progress for {seconds} s): {reason}"))
            }
            None if journal.is_displaced(key) => Failure::new(
                Exit::Indeterminate,
                codes::OUTCOME_UNKNOWN,
                format!("the payment {id} may still be made: {reason}"),
            ),
            None if depth == 0 => {
                still_pending(format!("still pending: {id} (no progress for {seconds} s): {reason}"))
            }
            None => still_pending(format!(
                "still pending: {id} (in a block, at depth {depth} for {seconds} s): {reason}"
            )),
        };
        let hint = self.latest.problem.as_ref().and_then(Failure::next_step).unwrap_or_default();
        PaymentError { pending: Some(id), ..PaymentError::new(failure.hint(hint).details(details), remedy) }
    }

    /// Finds out why a payment has made no progress.
    pub(super) fn diagnose(&self, key: PaymentKey, is_included: bool) -> DelayDiagnosis {
        let journal = self.journal();
        let slot = journal.slot_of(key);
        if !is_included && let Some(other) = slot.inclusion {
            return self.diagnose_displacement(other);
        }
        if !is_included && let Some(rival) = self.engine.foreign_transaction(journal, key.nonce) {
            let reason = format!(
                "the transaction {}, which was signed elsewhere, is pending with its nonce",
                rival.id
            );
            return DelayDiagnosis::new(codes::NONCE_HELD, reason, Remedy::AwaitRival(rival.id));
        }
        let attempt = slot.current_attempt().unwrap_or(journal.latest_attempt(key));
        let transaction =
            Unsigned::new(self.sender, key.nonce, slot.payments[attempt.payment].call.clone(), &attempt.fees);
        let ids: Vec<_> = slot.attempts.iter().map(|attempt| attempt.id).collect();
        let has_grown = self.latest.height > self.session.status.head.height;
        let mut found = DelayDiagnosis::query_node(
            &self.peers[self.latest.best_node].node,
            self.status_timeout(),
            &transaction,
            &ids,
            is_included,
            has_grown,
        );
        let refusal = self.latest.refusals.iter().flatten().next().map(rejection_failure);
        // A network that has stopped, or a fee that is too low, is the better explanation.
        if matches!(found.code.as_str(), codes::UNDECIDED | codes::NO_BLOCK | codes::PASSED_OVER)
            && !is_included
        {
            if let Some(submission_problem) = &self.latest.submission_problem {
                let problem = self.latest.problem.as_ref().unwrap_or(submission_problem);
                let reason = format!("it may have been sent, but no node has confirmed that: {problem}");
                found = DelayDiagnosis::new(problem.code(), reason, Remedy::AsHinted);
            } else if let Some(problem) = &self.latest.problem {
                found = DelayDiagnosis::new(problem.code(), problem.to_string(), Remedy::AsHinted);
            } else if let Some(refusal) = refusal {
                found.reason = format!("{}; {refusal}", found.reason);
            }
        }
        if attempt.payment != key.index {
            found.reason =
                format!("the transaction {} is pending in its place: {}", attempt.id, found.reason);
            if found.remedy == Remedy::Bump {
                found.remedy = Remedy::BumpEarlier(attempt.id);
            }
        }
        found
    }

    /// Explains that the transaction `other` has used a payment's nonce in a block that is not settled.
    fn diagnose_displacement(&self, other: Inclusion) -> DelayDiagnosis {
        let used = format!("the transaction {} has used its nonce in block {}", other.id, other.height);
        let unsettled = format!("{used}, which is not settled yet");
        let (false, Ok(genesis)) = (self.session.network_has_committee(), self.session.genesis()) else {
            return DelayDiagnosis::new(codes::DISPLACED, unsettled, Remedy::Wait);
        };
        let blocks = genesis.settled_depth.saturating_sub(self.confirmations(other));
        let reason = match blocks {
            0 => format!("{used}, which is deep enough, but lacks the work on top or a peer's confirmation"),
            _ => unsettled,
        };
        let seconds = blocks.saturating_mul(genesis.spacing_seconds);
        DelayDiagnosis::new(codes::DISPLACED, reason, Remedy::AwaitSettlement { blocks, seconds })
    }
}

fn other_chain_error(
    sender: Address,
    code: &'static str,
    problem: &str,
    id: TransactionId,
    height: Height,
) -> PaymentError {
    let message = format!("{problem} a receipt of the account {sender} from block {height}: {id}");
    let details = json!({"receipt": id.to_string(), "height": height});
    PaymentError::new(Failure::new(Exit::Indeterminate, code, message).details(details), Remedy::Reconcile)
}

/// Returns one phrase for each run, such as `rows 2-5 of run "march"`.
fn rows_by_run<'a>(origins: impl Iterator<Item = &'a Origin>) -> Vec<String> {
    let mut runs: BTreeMap<_, Vec<usize>> = BTreeMap::new();
    for origin in origins {
        runs.entry(&origin.run).or_default().extend(origin.row);
    }
    runs.values_mut().for_each(|rows| rows.sort_unstable());
    runs.into_iter()
        .map(|(run, rows)| format!("{} of run {}", format_row_ranges(rows), escape_and_quote(run)))
        .collect()
}
