//! Signs and submits the payments of a list, and waits for their outcomes.
//!
//! Each round reads the account, records the outcomes, and submits transactions from the first nonce that the node's
//! pool lacks. So the same step begins a list, goes on with it, and refills a pool that has lost it.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::{Duration, Instant};

use synod_api::types::{AccountView, ErrorCode, Refusal};
use synod_client::failure::{Exit, Failure, Outcome};
use synod_client::node::batch::BATCH;
use synod_client::node::{Settle, is_passing, refused};
use synod_client::observer::Progress;
use synod_files::keyfile::AccountKey;
use synod_types::{Address, Bytes, Gas, Height, U256};

use super::journal::{Attempt, Event, Origin, Standing, Transfer};
use super::{List, outcomes};
use crate::payments::delivery::Wait;
use crate::payments::draft::{self, Unsigned};
use crate::payments::fees::{Fees, TRANSFER_GAS};
use crate::payments::nonces;
use crate::payments::obstacle::{Advice, Obstacle};
use crate::payments::outbox::Record;
use crate::session::Session;
use crate::text::{bar, shown};
use crate::tokens::asset;

/// How many transactions wait at once. Pools hold 1,024 of one sender by default.
const WINDOW: u64 = 1_000;
/// How often to ask for outcomes: under a committee, and under proof of work or when the node does not answer.
const LOOK_SOON: Duration = Duration::from_millis(20);
const LOOK_LATER: Duration = Duration::from_millis(200);

/// The settings of a command.
pub struct Terms<'a> {
    pub session: &'a Session,
    pub sender: Address,
    pub key: &'a AccountKey,
    /// The prices of gas; each entry has its own gas limit.
    pub fees: Fees,
    /// Transactions in the pool that offer less than this for a unit of gas get the present prices.
    pub raise_below: u128,
    /// The nonces of the account's single payments.
    pub reserved: BTreeSet<u64>,
    /// Its refused transactions, whose nonces are used again.
    pub refused: Vec<Record>,
    pub wait: Wait,
    /// How long to wait without progress.
    pub timeout: Duration,
}

/// A list that is being paid.
pub struct Sending<'a> {
    terms: Terms<'a>,
    list: &'a mut List,
    /// The entries without a nonce.
    due: VecDeque<usize>,
    /// The entries whose outcome is not settled, by nonce. After edits of the list, several may share one.
    open: BTreeSet<(u64, usize)>,
    window: u64,
    /// The account's next nonce, by the pool.
    pending_nonce: u64,
    /// The chain's height, and its settled height, when they were last read.
    height: Height,
    settled_height: Height,
    /// The node's last reason for not taking a transaction.
    refusal: Option<String>,
    /// Whether a row of this command has an unclear outcome.
    has_stopped: bool,
}

/// How far a list has come. Each figure only grows while things go well.
type ProgressCounters = [u64; 3];

impl<'a> Sending<'a> {
    /// Prepares to pay the entries that are not paid yet.
    pub fn new(terms: Terms<'a>, list: &'a mut List) -> Self {
        let entries = || list.entries.iter().enumerate();
        let due = entries().filter(|(_, entry)| entry.nonce.is_none()).map(|(index, _)| index).collect();
        let open = entries().filter_map(|(index, entry)| Some((entry.nonce?, index))).collect();
        let (height, settled_height) = (terms.session.status.head.height, Height(0));
        Self {
            terms,
            list,
            due,
            open,
            window: WINDOW,
            pending_nonce: 0,
            height,
            settled_height,
            refusal: None,
            has_stopped: false,
        }
    }

    /// Pays until every entry has come as far as the user waits, has failed, or has an unknown outcome. After an
    /// unclear outcome, no further row is signed.
    ///
    /// # Errors
    /// Exit 5 at the time-out, 130 at Ctrl-C, and the node's refusal of a transaction.
    pub fn finish(mut self, progress: &dyn Progress) -> Outcome<()> {
        let (session, total) = (self.terms.session, self.list.entries.len());
        let (mut best, mut last_progress) = (ProgressCounters::default(), Instant::now());
        loop {
            let mut pause = if session.network_has_committee() { LOOK_SOON } else { LOOK_LATER };
            match self.round() {
                Ok(()) => {
                    let left = self.due.len() + self.open.iter().filter(|one| !self.has_arrived(one)).count();
                    if left == 0 {
                        return Ok(());
                    }
                    progress.say(&bar((total - left) as u64, total as u64, "row"));
                    let counters = self.counters(total - left);
                    if counters.iter().zip(best).any(|(now, best)| *now > best) {
                        best = std::array::from_fn(|index| counters[index].max(best[index]));
                        (last_progress, pause) = (Instant::now(), Duration::ZERO);
                    }
                }
                Err(failure) if may_pass(&failure) => {
                    progress.say(&format!("{failure}; trying again"));
                    if failure.code() == "not_checked" {
                        self.refusal = Some(failure.to_string());
                    }
                    pause = LOOK_LATER;
                }
                Err(failure) if self.open.is_empty() => return Err(failure),
                Err(failure) => return Err(failure.with_payment_in_flight()),
            }
            if last_progress.elapsed() >= self.terms.timeout {
                return Err(self.no_progress());
            }
            session.node.pause(pause).settle()?;
        }
    }

    fn round(&mut self) -> Outcome<()> {
        let node = &self.terms.session.node;
        let is_own = |nonce| self.terms.reserved.contains(&nonce) || self.list.journal.slot(nonce).is_some();
        let account = nonces::account(node, self.terms.sender, is_own, &self.terms.refused)?;
        (self.pending_nonce, self.height) = (account.pending_nonce, account.height);
        self.follow(&account)?;
        self.raise(&account)?;
        let batch = self.next_batch(&account);
        self.submit(&batch, account.nonce)
    }

    /// Records the outcomes, and takes the entries out of `open` that need no more attention.
    fn follow(&mut self, account: &AccountView) -> Outcome<()> {
        let (node, journal) = (&self.terms.session.node, &self.list.journal);
        let taken = |nonce: u64| journal.slot(nonce).and_then(|slot| slot.taken);
        if self.open.iter().any(|(nonce, _)| taken(*nonce).is_some()) {
            self.settled_height = node.status().settle()?.settled_height;
        }
        let may_have_changed = |nonce: &u64| {
            *nonce >= account.nonce || taken(*nonce).is_none_or(|taken| taken.height <= self.settled_height)
        };
        let nonces: Vec<u64> = self.open.iter().map(|(nonce, _)| *nonce).filter(may_have_changed).collect();
        outcomes::update(node, &mut self.list.journal, account, &nonces)?;
        self.open.retain(|(nonce, index)| {
            let entry = &mut self.list.entries[*index];
            match self.list.journal.standing(*nonce, &entry.transfer) {
                Standing::Due => {
                    (entry.nonce, entry.is_skipped) = (None, false);
                    self.due.push_back(*index);
                    false
                }
                Standing::Pending => true,
                standing => {
                    self.has_stopped |= matches!(standing, Standing::Unclear(_)) && !entry.is_skipped;
                    standing.taken().is_some_and(|taken| !taken.is_settled())
                }
            }
        });
        if self.has_stopped {
            self.due.clear();
        }
        Ok(())
    }

    /// Replaces the transactions of an earlier command that offer too little, once.
    fn raise(&mut self, account: &AccountView) -> Outcome<()> {
        let (below, offer) = (self.terms.raise_below, self.terms.fees);
        let raised = |(nonce, index): &(u64, usize)| {
            let old = self.list.journal.slot(*nonce)?.attempt(&self.list.entries[*index].transfer)?;
            let fees = Fees { max_fee: old.max_fee, max_tip: old.max_tip, ..offer }.raised(&offer);
            let is_raised = old.max_fee < below && fees.max_fee == offer.max_fee;
            (is_raised && !self.terms.reserved.contains(nonce)).then_some((*nonce, (Some(*index), fees)))
        };
        let in_pool = self.open.range((account.nonce, 0)..(account.pending_nonce.max(account.nonce), 0));
        self.submit(&in_pool.filter_map(raised).collect(), account.nonce)?;
        self.terms.raise_below = 0;
        Ok(())
    }

    /// Chooses the entry for each of the next nonces. A nonce without one gets an empty payment if later ones wait
    /// behind it: its row was deleted from the list.
    fn next_batch(&self, account: &AccountView) -> Batch {
        let is_free = |nonce: &u64| {
            !self.terms.reserved.contains(nonce)
                && self.list.journal.slot(*nonce).is_none_or(|slot| slot.taken.is_none())
        };
        let mut due = self.due.iter().copied();
        let choose = |nonce: u64| {
            let next_open = self.open.range((nonce, 0)..).next();
            let bound = next_open.filter(|(bound, _)| *bound == nonce).map(|(_, index)| *index);
            let index = bound.or_else(|| due.next());
            (index.is_some() || next_open.is_some()).then_some((nonce, (index, self.terms.fees)))
        };
        let nonces = account.pending_nonce..account.nonce.saturating_add(self.window);
        nonces.filter(is_free).map_while(choose).take(BATCH).collect()
    }

    /// Signs a batch, binds its entries to their nonces on disk, and only then submits it.
    fn submit(&mut self, batch: &Batch, first_nonce: u64) -> Outcome<()> {
        let signed = batch.iter().map(|(nonce, (index, fees))| self.sign(*nonce, *index, fees));
        let (mut attempts, raw): (Vec<Attempt>, Vec<Bytes>) = signed.collect::<Outcome<_>>()?;
        let journal = &mut self.list.journal;
        attempts
            .retain(|new| journal.slot(new.nonce).and_then(|slot| slot.attempt(&new.transfer)) != Some(new));
        journal.write(Event::Signed(attempts))?;
        for (nonce, index) in batch.iter().filter_map(|(nonce, (index, _))| Some((*nonce, (*index)?))) {
            self.due.pop_front_if(|first| *first == index);
            self.list.entries[index].nonce = Some(nonce);
            self.open.insert((nonce, index));
        }
        let answers = self.terms.session.node.submit_all(&raw).settle()?;
        let mut refusals = batch.iter().zip(answers).filter_map(|(one, answer)| Some((one, answer.err()?)));
        refusals.try_for_each(|((nonce, (index, _)), refusal)| {
            self.take_refusal(nonce.saturating_sub(first_nonce), *index, &refusal)
        })
    }

    fn sign(&self, nonce: u64, index: Option<usize>, fees: &Fees) -> Outcome<(Attempt, Bytes)> {
        let Terms { session, sender, key, .. } = self.terms;
        let entry = index.map(|index| &self.list.entries[index]);
        let (origin, is_repeated) = match entry.and_then(|entry| self.list.attempt(entry)) {
            Some(earlier) => (earlier.origin.clone(), earlier.is_repeated),
            None => (Origin { row: entry.map(|entry| entry.row), ..self.list.origin.clone() }, false),
        };
        let (transfer, note, gas) = match entry {
            Some(entry) => (entry.transfer, entry.note.clone(), entry.gas),
            None => (Transfer { token: None, to: sender, amount: U256::ZERO }, String::new(), TRANSFER_GAS),
        };
        let signed = self
            .draft(nonce, &transfer, &Fees { gas_limit: Gas(gas), ..*fees })
            .sign(&session.network, key)?;
        let (id, max_fee, max_tip) = (signed.id(session.network.genesis_hash), fees.max_fee, fees.max_tip);
        Ok((
            Attempt { nonce, id, transfer, note, gas, max_fee, max_tip, is_repeated, origin },
            signed.to_bytes().into(),
        ))
    }

    fn draft(&self, nonce: u64, transfer: &Transfer, fees: &Fees) -> Unsigned {
        let (to, value, data) = asset::call(transfer.token, transfer.to, transfer.amount);
        draft::transaction(self.terms.sender, nonce, Some(to), value, data, fees)
    }

    /// Handles the refusal of the transaction that is `ahead` nonces ahead of the account.
    fn take_refusal(&mut self, ahead: u64, index: Option<usize>, refusal: &Refusal) -> Outcome<()> {
        match refusal.code {
            ErrorCode::NonceTooHigh => self.window = self.window.min(ahead.max(1)),
            // Another transaction has the nonce, and a later round learns which.
            ErrorCode::NonceTooLow | ErrorCode::ReplacementUnderpriced => {}
            code if is_passing(code) || code == ErrorCode::PoolFull => {
                self.refusal = Some(refusal.message.clone());
            }
            _ => {
                let row = index.map(|index| format!("row {}", self.list.entries[index].row));
                return Err(
                    refused(refusal).at(row.as_deref().unwrap_or("the empty payment for a deleted row"))
                );
            }
        }
        Ok(())
    }

    /// Whether an open entry has come as far as the user waits.
    fn has_arrived(&self, (nonce, index): &(u64, usize)) -> bool {
        let is_included = self.list.standing(&self.list.entries[*index]) != Standing::Pending;
        let is_displaced =
            !is_included && self.list.journal.slot(*nonce).is_some_and(|slot| slot.taken.is_some());
        match self.terms.wait {
            Wait::Submitted => *nonce < self.pending_nonce && !is_displaced,
            Wait::Included => is_included && !self.terms.session.network_has_committee(),
            Wait::Final => false,
        }
    }

    fn counters(&self, arrived: usize) -> ProgressCounters {
        // Blocks are progress only for entries that wait for depth.
        let is_in_block = |(nonce, _): &(u64, usize)| {
            self.list.journal.slot(*nonce).is_some_and(|slot| slot.taken.is_some())
        };
        let waits_for_depth = self.open.iter().any(|one| is_in_block(one) && !self.has_arrived(one));
        [arrived as u64, self.pending_nonce, if waits_for_depth { self.height.0 } else { 0 }]
    }

    /// The failure at the time-out.
    fn no_progress(&self) -> Failure {
        let first = self.open.iter().find(|one| !self.has_arrived(one));
        let nonce = first.map_or(self.pending_nonce, |(nonce, _)| *nonce);
        let entry = &self.list.entries
            [first.map(|(_, index)| index).or(self.due.front()).copied().unwrap_or_default()];
        let slot = self.list.journal.slot(nonce);
        let attempt = slot.and_then(|slot| slot.attempt(&entry.transfer));
        let max_fee = attempt.map_or(self.terms.fees.max_fee, |attempt| attempt.max_fee);
        let transaction = self.draft(
            nonce,
            &entry.transfer,
            &Fees { max_fee, gas_limit: Gas(entry.gas), ..self.terms.fees },
        );
        let is_included = slot.is_some_and(|slot| slot.taken.is_some());
        let has_grown = self.height > self.terms.session.status.head.height;
        let Obstacle { code, reason, advice } =
            Obstacle::ask(&self.terms.session.node, &transaction, &[], is_included, has_grown);
        let (reason, step) = match (advice, self.refusal.as_ref().filter(|_| nonce >= self.pending_nonce)) {
            (_, Some(refusal)) if code != "node_unreachable" => (refusal.clone(), "wait a moment".to_owned()),
            (Advice::First(step), _) => (reason, step),
            (Advice::Bump, _) => (reason, "wait, or offer more with --max-fee and --tip".to_owned()),
        };
        let seconds = self.terms.timeout.as_secs();
        let message =
            format!("row {} is still pending (no progress for {seconds} s): {}", entry.row, shown(&reason));
        Failure::new(Exit::Indeterminate, "still_pending", message)
            .hint(shown(&step))
            .details(serde_json::json!({"row": entry.row, "reason": code}))
    }
}

/// For each nonce, the entry to pay and its fees. No entry means an empty payment.
type Batch = BTreeMap<u64, (Option<usize>, Fees)>;

/// Whether a failure is about the node's present state, so that the same step may work in a moment.
fn may_pass(failure: &Failure) -> bool {
    let is_passing = |code: &ErrorCode| is_passing(*code) && code.as_str() == failure.code();
    failure.exit() == Exit::Unreachable
        || failure.code() == "not_checked"
        || ErrorCode::ALL.iter().any(is_passing)
}
