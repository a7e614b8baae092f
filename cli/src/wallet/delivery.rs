//! Takes a signed transaction from its record on disk to a known outcome.
//!
//! Submitting and waiting survive a node that is down, a lost answer, and a pool that drops the transaction. A
//! submission is retried until the node accepts or refuses it, since submitting the same transaction again is
//! harmless. If the outcome is still unknown at the time-out, it is reported as unknown, never as failed. The
//! time-out counts from the last progress, so it does not end a wait for depth while blocks arrive.

use std::time::{Duration, Instant};

use clap::ValueEnum;
use synod_api::types::{ErrorCode, TransactionStatus, TransactionStatusView};
use synod_types::TransactionId;

use super::outbox::{Outbox, Record, Slot};
use crate::client::{CallError, Node, Settle, is_ledgers, is_passing, refused};
use crate::failure::{Exit, Failure, Outcome};
use crate::output::{Output, shown};
use crate::progress::Progress;

/// Depth at which a block is called safe.
pub(crate) const SAFE_DEPTH: u64 = 6;
/// How often to ask where a transaction stands.
const LOOK_EVERY: Duration = Duration::from_millis(200);
/// How long to wait between two attempts to submit.
const RETRY_EVERY: Duration = Duration::from_millis(300);

/// How long to wait for a payment.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub(crate) enum Wait {
    /// Until a node holds it
    Submitted,
    /// Until it is in a block
    Included,
    /// Until its block is final, or settled under proof of work
    Final,
}

/// Delivers one account's transactions through one node.
#[derive(Debug)]
pub(crate) struct Delivery<'a> {
    /// The node to submit to.
    pub(crate) node: &'a Node,
    /// The account's records.
    pub(crate) outbox: &'a Outbox,
    /// Where to report progress.
    pub(crate) output: &'a Output,
    /// How long to wait without progress.
    pub(crate) timeout: Duration,
}

/// The account's transactions that are in flight.
#[derive(Debug, Default)]
pub(crate) struct Open {
    /// The nonces that are in no block yet.
    pub(crate) pending: Vec<Slot>,
    /// The nonce after the highest one in use; 0 if there is none.
    pub(crate) next_nonce: u64,
}

impl Delivery<'_> {
    /// Brings the outbox up to date with the chain: removes settled transactions, and submits again those that the
    /// node does not know. Call this before you sign anything new.
    ///
    /// # Errors
    /// When the node does not answer, or refuses an earlier transaction.
    pub(crate) fn reconcile(&self) -> Outcome<Open> {
        let mut open = Open::default();
        for slot in self.outbox.slots()? {
            let view = self.look(&slot).settle()?;
            let pending = match view.status {
                TransactionStatus::Included if view.settled => {
                    self.outbox.remove(&slot.records)?;
                    continue;
                }
                TransactionStatus::Included => false,
                TransactionStatus::Pending => true,
                TransactionStatus::Unknown if self.offer_again(&slot)? => true,
                TransactionStatus::Unknown => continue,
            };
            open.next_nonce = slot.nonce.saturating_add(1);
            if pending {
                open.pending.push(slot);
            }
        }
        Ok(open)
    }

    /// Submits a new record, and retries until the node accepts or refuses it.
    ///
    /// # Errors
    /// The node's refusal, and then the record is deleted. Exit 5 at the time-out and 130 at Ctrl-C, and then the
    /// record stays.
    pub(crate) fn submit(&self, record: &Record) -> Outcome<()> {
        let progress = self.output.progress("submitting");
        let begun = Instant::now();
        let mut doubtful = false;
        loop {
            match self.node.submit(&record.raw) {
                Ok(_) => return Ok(()),
                Err(CallError::Interrupted) => return Err(interrupted(record.id)),
                Err(CallError::Refused(refusal)) if is_passing(refusal.code) => {
                    progress.say(shown(&refusal.message));
                }
                Err(CallError::Refused(refusal)) if !doubtful => {
                    self.outbox.remove([record])?;
                    return Err(refused(&refusal));
                }
                Err(CallError::Refused(refusal)) => return self.after_doubt(record, &refusal),
                Err(CallError::Unreachable(_)) => progress.say("the node is not reachable; trying again"),
                Err(CallError::Silent(_)) => {
                    doubtful = true;
                    progress.say("no answer; asking again");
                }
            }
            self.pause(begun, RETRY_EVERY, record.id, || self.no_progress(record.id, 0))?;
        }
    }

    /// Watches a slot until it has reached the stage `wait`. The result is about the record that the chain included.
    ///
    /// # Errors
    /// Exit 5 at the time-out, 3 when another transaction took the nonce, 130 at Ctrl-C.
    pub(crate) fn watch(
        &self,
        slot: &Slot,
        wait: Wait,
        settled_depth: u64,
    ) -> Outcome<TransactionStatusView> {
        let progress = self.output.progress("waiting for a block");
        let id = slot.latest().id;
        let (mut last_depth, mut last_progress) = (0, Instant::now());
        loop {
            match self.look(slot) {
                Ok(view) if view.status == TransactionStatus::Included => {
                    if view.settled || wait <= Wait::Included {
                        return Ok(view);
                    }
                    let depth = view.depth.unwrap_or_default();
                    if depth != last_depth {
                        (last_depth, last_progress) = (depth, Instant::now());
                    }
                    say_depth(&progress, &view, settled_depth);
                }
                Ok(view) if view.status == TransactionStatus::Pending => {
                    if wait == Wait::Submitted {
                        return Ok(view);
                    }
                    let reason = view.reason.unwrap_or_else(|| "waiting for a block".to_owned());
                    progress.say(format!("{} ({} s)", shown(&reason), last_progress.elapsed().as_secs()));
                }
                Ok(_) => self.revive(slot, &progress)?,
                Err(CallError::Interrupted) => return Err(interrupted(id)),
                Err(CallError::Refused(refusal)) => progress.say(shown(&refusal.message)),
                Err(CallError::Unreachable(_) | CallError::Silent(_)) => {
                    progress.say("the node does not answer; trying again");
                }
            }
            self.pause(last_progress, LOOK_EVERY, id, || self.no_progress(id, last_depth))?;
        }
    }

    /// Where a slot stands: the status of its included record if there is one, else of the latest that the node
    /// knows, else of the latest.
    pub(crate) fn look(&self, slot: &Slot) -> Result<TransactionStatusView, CallError> {
        let mut found: Option<TransactionStatusView> = None;
        for record in slot.records.iter().rev() {
            let view = self.node.transaction(record.id)?;
            if view.status == TransactionStatus::Included {
                return Ok(view);
            }
            let better = view.status == TransactionStatus::Pending
                && found.as_ref().is_none_or(|found| found.status == TransactionStatus::Unknown);
            if found.is_none() || better {
                found = Some(view);
            }
        }
        Ok(found.expect("a slot has a record"))
    }

    /// Submits a transaction again that the node does not know. `false` when no block can include it any more.
    fn offer_again(&self, slot: &Slot) -> Outcome<bool> {
        let record = slot.latest();
        match self.node.submit(&record.raw) {
            Ok(_) => {
                self.output.note(format_args!("submitted an earlier payment again: {}", record.id));
                Ok(true)
            }
            Err(CallError::Refused(refusal)) if is_over(refusal.code) => {
                self.outbox.remove(&slot.records)?;
                let why = shown(&refusal.message);
                self.output
                    .note(format_args!("an earlier payment can no longer be made ({why}): {}", record.id));
                Ok(false)
            }
            Err(CallError::Refused(refusal)) if is_ledgers(refusal.code) => {
                Err(stuck(record, &refused(&refusal)))
            }
            Err(error) => Err(error.into()),
        }
    }

    /// Submits a transaction again that the node no longer knows: its pool or a reorganisation dropped it.
    fn revive(&self, slot: &Slot, progress: &Progress) -> Outcome<()> {
        let record = slot.latest();
        progress.say("the node no longer knows it; submitting again");
        match self.node.submit(&record.raw) {
            Err(CallError::Interrupted) => Err(interrupted(record.id)),
            Err(CallError::Refused(refusal)) if is_over(refusal.code) => {
                self.outbox.remove(&slot.records)?;
                Err(lost(record, &refused(&refusal)))
            }
            Err(CallError::Refused(refusal)) if is_ledgers(refusal.code) => {
                Err(stuck(record, &refused(&refusal)))
            }
            // A node that does not answer now may do so at the next attempt.
            Ok(_) | Err(_) => Ok(()),
        }
    }

    /// Handles a refusal after a lost answer: the node may have accepted the earlier attempt.
    fn after_doubt(&self, record: &Record, refusal: &synod_api::types::Refusal) -> Outcome<()> {
        let known = self.node.transaction(record.id).settle()?;
        if known.status != TransactionStatus::Unknown {
            return Ok(());
        }
        if is_over(refusal.code) {
            self.outbox.remove([record])?;
            return Err(refused(refusal));
        }
        Err(stuck(record, &refused(refusal)))
    }

    fn pause(
        &self,
        since: Instant,
        duration: Duration,
        id: TransactionId,
        give_up: impl FnOnce() -> Failure,
    ) -> Outcome<()> {
        if since.elapsed() >= self.timeout {
            return Err(give_up());
        }
        self.node.pause(duration).map_err(|_| interrupted(id))
    }

    fn no_progress(&self, id: TransactionId, depth: u64) -> Failure {
        let seconds = self.timeout.as_secs();
        let (message, hint) = match depth {
            0 => (
                format!("still pending: {id} (no progress for {seconds} s)"),
                format!(
                    "run the same command again to wait for this payment (it does not pay twice), or offer a higher fee with `synod wallet bump {id}`"
                ),
            ),
            _ => (
                format!("still pending: {id} (in a block, at depth {depth} for {seconds} s)"),
                format!("`synod chain tx {id}` shows its depth; `synod doctor` says why no block arrives"),
            ),
        };
        Failure::new(Exit::Indeterminate, "still_pending", message)
            .hint(hint)
            .details(serde_json::json!({"id": id.to_string(), "depth": depth}))
    }
}

/// Whether this refusal means that no block can include the transaction any more.
fn is_over(code: ErrorCode) -> bool {
    matches!(code, ErrorCode::NonceTooLow | ErrorCode::Expired)
}

fn say_depth(progress: &Progress, view: &TransactionStatusView, settled_depth: u64) {
    let height = view.height.map(|height| height.to_string()).unwrap_or_default();
    let depth = view.depth.unwrap_or_default();
    progress.say(format!("in block {height}, {depth} of {settled_depth}"));
}

fn interrupted(id: TransactionId) -> Failure {
    Failure::new(
        Exit::Interrupted,
        "interrupted",
        format!("interrupted; the payment is still on its way: {id}"),
    )
    .hint(format!("`synod chain tx {id}` shows where it stands"))
    .details(serde_json::json!({"id": id.to_string()}))
}

fn stuck(record: &Record, cause: &Failure) -> Failure {
    let id = record.id;
    let message = format!("an earlier payment is still pending, and the node now refuses it: {cause}: {id}");
    Failure::new(Exit::Refused, cause.code().to_owned(), message)
        .hint(format!(
            "cancel it with `synod wallet cancel {id}`, or offer a higher fee with `synod wallet bump {id}`"
        ))
        .details(serde_json::json!({"id": id.to_string()}))
}

fn lost(record: &Record, cause: &Failure) -> Failure {
    let id = record.id;
    Failure::new(Exit::Refused, cause.code().to_owned(), format!("the payment was not made: {cause}: {id}"))
        .hint("another transaction used its nonce, or it expired; send it again")
        .details(serde_json::json!({"id": id.to_string()}))
}
