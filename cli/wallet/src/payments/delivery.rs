//! Takes a signed transaction from its record on disk to a known outcome.
//!
//! Submitting and waiting survive a node that is down, a lost answer, and a pool that drops the transaction. A
//! submission is retried until the node accepts or refuses it, since submitting the same transaction again is
//! harmless. If the outcome is still unknown at the time-out, it is reported as unknown, never as failed. The
//! time-out counts from the last progress, so it does not end a wait for depth while blocks arrive.
//!
//! Under a committee, "made" and "not made" both need a proof.

use std::time::{Duration, Instant};

use synod_api::types::{ErrorCode, Refusal, TransactionStatus, TransactionStatusView};
use synod_client::check::not_checked;
use synod_client::failure::{Exit, Failure, Outcome};
use synod_client::node::{CallError, Node, Settle, is_ledgers, is_passing, refused};
use synod_client::observer::{Observer, Progress};
use synod_client::{Check, Checked};
use synod_types::committee::{COMMITTEE_ADDRESS, SignedChange};
use synod_types::{Height, TransactionId};

use crate::payments::nonces::{self, Verdict};
use crate::payments::obstacle::{Advice, Obstacle, as_advice};
use crate::payments::outbox::{Outbox, Record, Slot};
use crate::text::shown;

/// Depth at which a block is called safe.
pub const SAFE_DEPTH: u64 = 6;
/// How often to ask where a transaction stands.
const LOOK_EVERY: Duration = Duration::from_millis(200);
/// How long to wait between two attempts to submit.
const RETRY_EVERY: Duration = Duration::from_millis(300);

/// How long to wait for a payment.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Wait {
    /// Until a node holds it
    Submitted,
    /// Until it is in a block
    Included,
    /// Until its block is final, or settled under proof of work
    Final,
}

/// Delivers one account's transactions through one node.
#[derive(Debug)]
pub struct Delivery<'a> {
    /// The node to submit to.
    pub node: &'a Node,
    /// The account's records.
    pub outbox: &'a Outbox,
    /// Where to report progress.
    pub output: &'a dyn Observer,
    /// How long to wait without progress.
    pub timeout: Duration,
    /// How the user can go on waiting.
    pub rerun: Rerun,
}

/// What happens if the command runs again after a time-out or Ctrl-C.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Rerun {
    /// It resumes the payment.
    Resumes,
    /// It has `--again`, so it would pay once more.
    PaysAgain,
    /// It would replace the payment once more.
    Replaces,
}

impl Rerun {
    /// How to wait for the payment with this id.
    pub fn advice(self, id: TransactionId) -> String {
        match self {
            Self::Resumes => {
                "run the same command again to wait for this payment (it does not pay twice)".to_owned()
            }
            Self::PaysAgain => {
                "run the command without --again to wait for this payment (with --again it pays once more)"
                    .to_owned()
            }
            Self::Replaces => format!("see where it stands with `synod chain tx {id}`"),
        }
    }
}

/// The account's transactions that are in flight.
#[derive(Debug, Default)]
pub struct Open {
    /// The payments that no command has reported, by nonce.
    pub unreported: Vec<Unreported>,
    /// The nonce after the highest one in use; 0 if there is none.
    pub next_nonce: u64,
    /// The refused transactions that may have run, or still may.
    pub refused: Vec<Record>,
}

/// A payment whose command ended before it reported the outcome.
#[derive(Debug)]
pub struct Unreported {
    /// The records of its nonce.
    pub slot: Slot,
    /// The record that a block holds, else the newest.
    pub record: Record,
    /// The node has pruned the blocks up to this height, and one of them may hold the payment. 0 if it gives no proof for
    /// another reason.
    pub doubt: Option<Height>,
}

/// The state of a slot, after it was submitted again if necessary.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Fate {
    Pending,
    Included,
    Settled,
    /// No block can include it any more.
    Void,
    /// Its nonce is used, and the node cannot tell by which transaction: it lacks the blocks up to this height.
    Doubtful(Height),
}

impl Delivery<'_> {
    /// Brings the outbox up to date with the chain: removes transactions that are settled and reported, and submits
    /// again those that the node does not know. Call this before you sign anything new.
    ///
    /// # Errors
    /// When the node does not answer, or refuses an earlier transaction.
    pub fn reconcile(&self) -> Outcome<Open> {
        let mut open = Open::default();
        if self.node.checks_answers() {
            open.refused = crate::payments::refused::reconcile(self.node, self.outbox)?;
        } else {
            open.refused = self.outbox.refused().slots()?.into_iter().flat_map(|slot| slot.records).collect();
        }
        for slot in self.outbox.slots()? {
            let failed = |failure: Failure| {
                if slot.reported() == Some(true) { failure } else { failure.with_payment_in_flight() }
            };
            let view = self.look(&slot).settle().map_err(failed)?.value;
            let fate = match view.status {
                TransactionStatus::Included if view.settled => Fate::Settled,
                TransactionStatus::Included => Fate::Included,
                TransactionStatus::Pending => Fate::Pending,
                TransactionStatus::Unknown => self.offer_again(&slot).map_err(failed)?,
            };
            // An earlier release's payment counts as reported once it is in a block.
            let is_reported = slot.reported().unwrap_or(fate != Fate::Pending);
            let doubt = if let Fate::Doubtful(base) = fate { Some(base) } else { None };
            if fate == Fate::Void || is_reported && (fate == Fate::Settled || doubt.is_some()) {
                self.outbox.remove(&slot.records)?;
                continue;
            }
            open.next_nonce = slot.nonce.saturating_add(1);
            if !is_reported {
                let is_included = view.status == TransactionStatus::Included;
                let record = if is_included { slot.record(view.id) } else { slot.latest() }.clone();
                if fate != Fate::Settled && self.node.checks_answers() {
                    // A payment whose cancellation is not final may still run.
                    open.refused.extend(slot.records.iter().filter(|one| !one.is_like(&record)).cloned());
                }
                open.unreported.push(Unreported { slot, record, doubt });
            }
        }
        Ok(open)
    }

    /// Submits a new record, and retries until the node accepts or refuses it.
    ///
    /// # Errors
    /// The node's refusal, and then the record leaves the outbox. Exit 5 at the time-out and 130 at Ctrl-C, and then the
    /// record stays.
    pub fn submit(&self, record: &Record) -> Outcome<()> {
        let progress = self.output.progress("submitting");
        let begun = Instant::now();
        let mut doubtful = false;
        loop {
            match self.node.submit(&record.raw) {
                Ok(_) => return self.outbox.refused().remove([record]),
                Err(CallError::Interrupted) => return Err(self.interrupted(record.id)),
                Err(CallError::Refused(refusal)) if is_passing(refusal.code) => {
                    progress.say(&shown(&refusal.message));
                }
                Err(CallError::Refused(refusal)) if !doubtful => {
                    match self.node.checks_answers() {
                        true => {
                            self.outbox.refuse(record)?;
                            let id = record.id;
                            self.output.note(&format_args!(
                                "until its nonce is used, a refused transaction can still run, so --again could pay twice: {id}"
                            ));
                        }
                        false => self.outbox.remove([record])?,
                    }
                    return Err(match self.doubt(record, refusal.code)? {
                        Some(base) => outcome_unknown(record.id, base),
                        None if self.node.checks_answers() => refused_unproven(record.id, &refusal),
                        None => refused(&refusal),
                    });
                }
                Err(CallError::Refused(refusal)) => return self.after_doubt(record, &refusal),
                Err(CallError::Denied(failure)) => return Err(self.shut_out(record.id, &failure)),
                Err(CallError::Unreachable(_)) => progress.say("the node is not reachable; trying again"),
                Err(CallError::Silent(_)) => {
                    doubtful = true;
                    progress.say("no answer; asking again");
                }
            }
            self.pause(begun, RETRY_EVERY, record.id, || self.no_progress(record, 0, false))?;
        }
    }

    /// Watches a slot until it has reached the stage `wait`. The result is about the record that the chain included.
    /// The slot gains the records of a `bump` that runs meanwhile.
    ///
    /// # Errors
    /// Exit 5 at the time-out, 3 when another transaction took the nonce, 130 at Ctrl-C.
    pub fn watch(
        &self,
        slot: &mut Slot,
        wait: Wait,
        settled_depth: u64,
    ) -> Outcome<Checked<TransactionStatusView>> {
        let progress = self.output.progress("waiting for a block");
        let (mut last_depth, mut last_progress) = (0, Instant::now());
        let (mut first_tip, mut has_grown) = (None, false);
        loop {
            let id = slot.latest().id;
            let seen = self.look(slot);
            let check = seen.as_ref().map_or(Check::Skipped, |seen| seen.check.clone());
            let seen = seen.map(|seen| seen.value);
            let claimed =
                seen.as_ref().ok().filter(|view| view.index.is_some() && matches!(check, Check::Unproven(_)));
            let unproven = match &seen {
                Err(error) if error.is_unreadable() => {
                    Some(not_checked("the node gives no answer that can be read"))
                }
                _ => claimed.and_then(|_| check.demand().err()),
            };
            if let Ok(view) = &seen {
                has_grown = view.tip_height > *first_tip.get_or_insert(view.tip_height);
            }
            match seen {
                Ok(view) if view.status == TransactionStatus::Included => {
                    if view.settled || wait <= Wait::Included {
                        if check.is_proven() {
                            self.forget_refused(slot.record(view.id))?;
                        }
                        return Ok(Checked { value: view, check });
                    }
                    let depth = view.depth.unwrap_or_default();
                    if depth != last_depth {
                        (last_depth, last_progress) = (depth, Instant::now());
                    }
                    say_depth(&*progress, &view, settled_depth);
                }
                Ok(view) if view.status == TransactionStatus::Pending => {
                    if wait == Wait::Submitted {
                        return Ok(Checked { value: view, check });
                    }
                    last_depth = 0;
                    let reason = view.reason.unwrap_or_else(|| "waiting for a block".to_owned());
                    progress.say(&format!("{} ({} s)", shown(&reason), last_progress.elapsed().as_secs()));
                }
                Ok(_) if self.follow_bump(slot)? => continue,
                Ok(_) => self.revive(slot, &*progress).map_err(Failure::with_payment_in_flight)?,
                Err(CallError::Interrupted) => return Err(self.interrupted(id)),
                Err(CallError::Refused(refusal)) => progress.say(&shown(&refusal.message)),
                Err(CallError::Denied(failure)) => return Err(self.shut_out(id, &failure)),
                Err(CallError::Unreachable(_) | CallError::Silent(_)) => {
                    progress.say("the node does not answer; trying again");
                }
            }
            self.pause(last_progress, LOOK_EVERY, id, || {
                match unproven {
                    // A committee without a quorum is the better explanation.
                    Some(failure) if self.node.status().is_ok_and(|status| status.reason.is_none()) => {
                        self.shut_out(id, &failure)
                    }
                    _ => self.no_progress(slot.latest(), last_depth, has_grown),
                }
            })?;
        }
    }

    /// Where a slot stands: the status of its included record if there is one, else of the latest that the node
    /// knows, else of the latest. A record whose block is not proven counts as pending.
    pub fn look(&self, slot: &Slot) -> Result<Checked<TransactionStatusView>, CallError> {
        let mut found: Option<Checked<TransactionStatusView>> = None;
        for record in slot.records.iter().rev() {
            let mut seen = self.node.checked_transaction(record.id)?;
            let view = &mut seen.value;
            match &seen.check {
                Check::Proven(_) => {
                    self.node.keep_nonce(record.transaction.sender, slot.nonce.saturating_add(1));
                }
                Check::Unproven(reason) if view.status == TransactionStatus::Included => {
                    (view.status, view.reason) = (TransactionStatus::Pending, Some(reason.clone()));
                    (view.receipt, view.height, view.block_hash, view.depth) = (None, None, None, None);
                }
                _ => {}
            }
            if view.status == TransactionStatus::Included {
                return Ok(seen);
            }
            let better = view.status == TransactionStatus::Pending
                && found.as_ref().is_none_or(|found| found.value.status == TransactionStatus::Unknown);
            if found.is_none() || better {
                found = Some(seen);
            }
        }
        Ok(found.expect("a slot has a record"))
    }

    /// Adds the other records of the same payment: refused ones, and those with which another process has raised its fee. Returns
    /// whether there are any.
    fn follow_bump(&self, slot: &mut Slot) -> Outcome<bool> {
        let is_new = |record: &Record| slot.records.iter().all(|known| known.id != record.id);
        let (mut refused, mut bumps) =
            (self.outbox.refused().records_of(slot.nonce)?, self.outbox.records_of(slot.nonce)?);
        refused.retain(|one| is_new(one) && slot.records.iter().any(|known| one.is_like(known)));
        bumps.retain(|one| is_new(one) && one.is_like(slot.latest()));
        let has_more = !refused.is_empty() || !bumps.is_empty();
        // Only the last record is submitted again.
        slot.records = [refused, std::mem::take(&mut slot.records), bumps].concat();
        Ok(has_more)
    }

    /// Settles the refused transactions of a nonce whose outcome is proven.
    fn forget_refused(&self, made: &Record) -> Outcome<()> {
        let refused = self.outbox.refused().records_of(made.transaction.nonce)?;
        if refused.iter().any(|record| record.id == made.id) {
            self.outbox.write(made)?;
        }
        self.outbox.refused().remove(&refused)
    }

    /// The fate of a slot that the node refuses for good. `None` while it does not prove that the slot is over.
    fn ending(&self, slot: &Slot, refusal: ErrorCode) -> Outcome<Option<Fate>> {
        if !self.node.checks_answers() {
            return Ok(Some(self.doubt(slot.latest(), refusal)?.map_or(Fate::Void, Fate::Doubtful)));
        }
        let mut whole = slot.clone();
        self.follow_bump(&mut whole)?;
        Ok(match nonces::verdict(self.node, &whole)? {
            Verdict::Made(_) => Some(Fate::Included),
            Verdict::NotMade => Some(Fate::Void),
            Verdict::NonceUsed => Some(Fate::Doubtful(self.node.status()?.base_height)),
            Verdict::Open => None,
        })
    }

    /// Submits a transaction again that the node does not know.
    fn offer_again(&self, slot: &Slot) -> Outcome<Fate> {
        let record = slot.latest();
        match self.node.submit(&record.raw) {
            Ok(_) => {
                self.output.note(&format_args!("submitted an earlier payment again: {}", record.id));
                Ok(Fate::Pending)
            }
            Err(CallError::Refused(refusal)) if self.is_over(record, refusal.code)? => {
                match self.ending(slot, refusal.code)? {
                    Some(Fate::Void) => {}
                    Some(fate) => return Ok(fate),
                    None => {
                        return Err(
                            outcome_unknown(record.id, Height(0)).at("an earlier payment comes first")
                        );
                    }
                }
                let why = shown(&refusal.message);
                self.output
                    .note(&format_args!("an earlier payment can no longer be made ({why}): {}", record.id));
                Ok(Fate::Void)
            }
            Err(CallError::Refused(refusal)) if is_ledgers(refusal.code) => {
                Err(stuck(record, &refused(&refusal)))
            }
            Err(error) => Err(error.into()),
        }
    }

    /// Submits a transaction again that the node no longer knows: its pool or a reorganisation dropped it.
    fn revive(&self, slot: &Slot, progress: &dyn Progress) -> Outcome<()> {
        let record = slot.latest();
        progress.say("the node no longer knows it; submitting again");
        match self.node.submit(&record.raw) {
            Err(CallError::Interrupted) => Err(self.interrupted(record.id)),
            Err(CallError::Refused(refusal)) if self.is_over(record, refusal.code)? => {
                match self.ending(slot, refusal.code)? {
                    Some(Fate::Void) => {}
                    Some(Fate::Doubtful(base)) => return Err(outcome_unknown(record.id, base)),
                    _ => return Ok(()),
                }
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
    fn after_doubt(&self, record: &Record, refusal: &Refusal) -> Outcome<()> {
        let known = self.node.transaction(record.id).settle()?;
        // `watch` asks for the proofs.
        if known.status != TransactionStatus::Unknown || self.node.checks_answers() {
            return Ok(());
        }
        if let Some(base) = self.doubt(record, refusal.code)? {
            return Err(outcome_unknown(record.id, base));
        }
        if self.is_over(record, refusal.code)? {
            self.outbox.remove([record])?;
            return Err(refused(refusal));
        }
        Err(stuck(record, &refused(refusal)))
    }

    /// Whether this refusal means that the transaction can have no effect any more. A change of the committee has none
    /// after its epoch, and an account that is not listed could not even cancel it.
    fn is_over(&self, record: &Record, refusal: ErrorCode) -> Outcome<bool> {
        if matches!(refusal, ErrorCode::NonceTooLow | ErrorCode::Expired) {
            return Ok(true);
        }
        let is_change = is_ledgers(refusal) && record.transaction.to == Some(COMMITTEE_ADDRESS);
        match is_change.then(|| SignedChange::from_bytes(&record.transaction.data)) {
            Some(Ok(signed)) => {
                let view = self.node.validators().settle()?;
                Ok(signed.change.epoch.0 < view.epoch.saturating_add(view.ends.into()))
            }
            _ => Ok(false),
        }
    }

    /// The height up to which the node has pruned its blocks, if one of them may hold the refused transaction. The
    /// node is asked now, because it may have pruned since the command began.
    fn doubt(&self, record: &Record, refusal: ErrorCode) -> Outcome<Option<Height>> {
        let transaction = &record.transaction;
        // A pool checks the last height before the nonce, so it calls a payment expired even if that was made.
        let is_nonce_used = match refusal {
            ErrorCode::NonceTooLow => true,
            _ if refusal == ErrorCode::Expired || transaction.to == Some(COMMITTEE_ADDRESS) => {
                self.node.account(transaction.sender).settle()?.nonce > transaction.nonce
            }
            _ => false,
        };
        let base = if is_nonce_used { self.node.status().settle()?.base_height } else { Height(0) };
        Ok((base > Height(0)).then_some(base))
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
        self.node.pause(duration).map_err(|_| self.interrupted(id))
    }

    /// The failure at the time-out. `has_grown` tells whether blocks came during the wait.
    fn no_progress(&self, record: &Record, depth: u64, has_grown: bool) -> Failure {
        let (id, seconds) = (record.id, self.timeout.as_secs());
        let own = self.outbox.records_of(record.transaction.nonce).unwrap_or_default();
        let ids = Vec::from_iter(own.iter().map(|one| one.id));
        let Obstacle { code, reason, advice } =
            Obstacle::ask(self.node, &record.transaction, &ids, depth > 0, has_grown);
        let state = match depth {
            0 => format!("no progress for {seconds} s"),
            _ => format!("in a block, at depth {depth} for {seconds} s"),
        };
        let message = format!("still pending: {id} ({state}): {}", shown(&reason));
        let hint = match advice {
            Advice::First(step) => format!("{step}; then {}", self.rerun.advice(id)),
            Advice::Bump => format!(
                "either offer a higher fee with `synod wallet bump {id}`, or {}",
                self.rerun.advice(id)
            ),
        };
        Failure::new(Exit::Indeterminate, "still_pending", message)
            .hint(shown(&hint))
            .details(serde_json::json!({"id": id.to_string(), "depth": depth, "reason": code}))
    }

    /// The failure when the node no longer admits this command, or is not believed. The payment's record stays.
    fn shut_out(&self, id: TransactionId, denial: &Failure) -> Failure {
        Failure::new(Exit::Indeterminate, "still_pending", format!("still pending: {id}: {denial}"))
            .hint(format!("{}; then {}", denial.next_step().unwrap_or_default(), self.rerun.advice(id)))
            .details(serde_json::json!({"id": id.to_string(), "reason": denial.code()}))
    }

    fn interrupted(&self, id: TransactionId) -> Failure {
        Failure::new(
            Exit::Interrupted,
            "interrupted",
            format!("interrupted; the payment is still on its way: {id}"),
        )
        .hint(self.rerun.advice(id))
        .details(serde_json::json!({"id": id.to_string()}))
    }
}

fn say_depth(progress: &dyn Progress, view: &TransactionStatusView, settled_depth: u64) {
    let height = view.height.map(|height| height.to_string()).unwrap_or_default();
    let depth = view.depth.unwrap_or_default();
    progress.say(&format!("in block {height}, {depth} of {settled_depth} confirmations"));
}

/// The failure for a payment that may be in one of the blocks up to `base`, which the node has pruned; with 0, in any block.
pub fn outcome_unknown(id: TransactionId, base: Height) -> Failure {
    let message = match base {
        Height(0) => format!(
            "the payment may have been made, or may still be: the node does not prove what became of it: {id}"
        ),
        _ => format!(
            "the payment may have been made: its nonce is used, and this node has pruned the blocks up to {base}: {id}"
        ),
    };
    Failure::new(Exit::Indeterminate, "outcome_unknown", message)
        .hint(format!("ask a node that has all blocks: synod chain tx {id} --rpc URL"))
        .details(serde_json::json!({"id": id.to_string()}))
}

/// The failure for a refusal that may be a lie.
fn refused_unproven(id: TransactionId, refusal: &Refusal) -> Failure {
    let mut details =
        refusal.details.as_ref().and_then(|details| details.as_object().cloned()).unwrap_or_default();
    details.insert("refused".to_owned(), id.to_string().into());
    // No honest node advises a second payment.
    let hint = refusal.hint.as_deref().filter(|hint| !hint.contains("--again")).map(as_advice);
    refused(&Refusal { hint, details: Some(details.into()), ..refusal.clone() })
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
