//! Reads the payment records of releases up to 0.4.0, and converts them to slots.
//!
//! ```text
//! wallet/outbox/<genesis>/<address>/[refused/]<nonce>-<id>.json    one signed transaction of a single payment
//! wallet/lists/<genesis>/<address>.jsonl                           one event of the account's lists on each line
//! ```

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{self, BufRead, BufReader};
use std::path::Path;

use serde::Deserialize;
use serde::de::IgnoredAny;
use synod_api::codes;
use synod_api::types::text;
use synod_client::failure::{Failure, Outcome};
use synod_files::read::read_bytes;
use synod_types::{Bytes, Gas, Height, TransactionId, U256, UnixMillis};

use super::log::damaged_journal_error;
use crate::home::directory_entries;
use crate::home::network::Network;
use crate::payments::engine::Signed;
use crate::payments::fees::Fees;
use crate::payments::record::{
    Attempt, BEFORE_RUNS, Call, Inclusion, Origin, Payment, Purpose, Reporting, Slot,
};
use crate::payments::signing;
use crate::tokens::asset::Transfer;
use crate::tokens::effect::Effect;

/// The name of the marker file that stops releases up to 0.4.0 from using an account whose payments were
/// migrated. Those releases print this name, and the marker lines below, in their errors, so the markers are
/// worded as advice.
pub(super) const MARKER_FILE: &str = "do-not-remove--this-account-needs-synod-0.5-or-later.json";
pub(super) const MIGRATING_LINE: &str = "{\"this account needs synod 0.5 or later\":[]}";
pub(super) const MIGRATED_LINE: &str = "{\"its payments are in wallet/payments\":[]}";

/// The maximum size, in bytes, of a payment file in the legacy `outbox/` directory. It allows for the largest
/// transaction in hex, plus metadata.
const RECORD_LIMIT: usize = 300 * 1024;

/// One account's payment records from releases up to 0.4.0, converted to the current journal format.
#[derive(Default)]
pub(super) struct LegacyRecords {
    pub(super) slots: BTreeMap<u64, Slot>,
    /// The rows that the user has chosen to pay once more, by nonce and call.
    repeated: BTreeSet<(u64, Call)>,
}

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum LegacyListEvent {
    Signed(Vec<SignedRow>),
    Taken(Vec<UsedNonce>),
    Freed(Vec<u64>),
    Again(BTreeSet<Transfer>),
    Finished(IgnoredAny),
}

#[derive(Deserialize)]
pub(super) struct SignedRow {
    nonce: u64,
    #[serde(with = "text")]
    id: TransactionId,
    transfer: Transfer,
    #[serde(default)]
    note: String,
    gas: u64,
    #[serde(with = "text")]
    max_fee: u128,
    #[serde(with = "text")]
    max_tip: u128,
    #[serde(default)]
    is_repeated: bool,
    origin: Option<Origin>,
}

#[derive(Deserialize)]
pub(super) struct UsedNonce {
    nonce: u64,
    #[serde(with = "text")]
    id: TransactionId,
    height: Height,
    #[serde(with = "text")]
    fee: U256,
    succeeded: bool,
    settled: bool,
    /// True if the transaction's block was not really irreversible yet. The record's `settled` flag was then
    /// set only to keep release 0.3.0 from acting on the payment.
    #[serde(default)]
    provisional: bool,
    effect: Option<Effect>,
    #[serde(default)]
    checked: bool,
}

#[derive(Deserialize)]
struct OutboxRecord {
    version: u32,
    id: String,
    created_at: u64,
    raw: Bytes,
    reported: Option<bool>,
    purpose: Option<Purpose>,
}

impl LegacyRecords {
    /// Reads and converts the legacy file in which releases up to 0.4.0 recorded an account's list payments.
    pub(super) fn from_list_journal(path: &Path) -> Outcome<Self> {
        let mut records = Self::default();
        replay_list(path, |event| records.apply(event))?;
        // A row that was signed again under a later nonce is listed only there.
        let mut later = BTreeSet::new();
        for slot in records.slots.values_mut().rev() {
            for index in 0..slot.payments.len() {
                let was_not_made = slot.status(index).is_finally_unpaid();
                let payment = &mut slot.payments[index];
                let Some(origin) = &payment.origin else { continue };
                let has_later = !later.insert((origin.run.clone(), origin.row, payment.call.digest()));
                if slot.inclusion.is_some_and(|inclusion| !inclusion.settled) {
                    // Earlier releases kept such a row as paid after its block was pruned.
                    payment.reporting = Reporting::Reported;
                }
                payment.is_superseded = has_later && was_not_made;
            }
        }
        Ok(records)
    }

    /// Imports the payments in a legacy outbox directory, which holds one JSON file for each signed
    /// transaction.
    pub(super) fn add_outbox(
        &mut self,
        directory: &Path,
        network: &Network,
        is_rejected: bool,
    ) -> Outcome<()> {
        let mut records = Vec::new();
        for path in directory_entries(directory)? {
            if path.extension().is_some_and(|extension| extension == "json") && !path.ends_with(MARKER_FILE) {
                records.push(read_outbox_record(&path, network)?);
            }
        }
        records.sort_by_key(|(record, _)| record.created_at);
        // Earlier releases marked any one record of a nonce to say that the nonce was reported.
        let mut reported: BTreeMap<u64, Option<bool>> = BTreeMap::new();
        for (record, signed) in &records {
            let flag = reported.entry(signed.nonce).or_default();
            *flag = record.reported.max(*flag);
        }
        let own_ids: BTreeSet<_> = records.iter().map(|(_, signed)| signed.id).collect();
        for (record, Signed { id, nonce, call, fees, raw }) in records {
            let slot = self.slot(nonce);
            let index = find_or_add_payment(slot, call);
            slot.add_attempt(Attempt { payment: index, id, fees, raw: Some(raw), is_rejected });
            // The list journal does not say whether an unknown transaction was equal to this payment.
            if slot.inclusion.is_some_and(|inclusion| slot.attempt_with_id(inclusion.id).is_none()) {
                slot.inclusion = None;
            }
            // A list has made and reported this payment since. Reopening it would swallow the next equal one.
            let executed = slot.inclusion.and_then(|inclusion| slot.attempt_with_id(inclusion.id));
            if executed.is_some_and(|row| row.payment == index && (is_rejected || !own_ids.contains(&row.id)))
            {
                slot.set_rejected(index, false);
                continue;
            }
            let payment = &mut slot.payments[index];
            payment.created_at = UnixMillis(record.created_at);
            payment.purpose = record.purpose.or(payment.purpose.take());
            payment.reporting = match reported[&nonce] {
                Some(true) => Reporting::Reported,
                Some(false) => Reporting::Awaited,
                None => Reporting::AwaitedWhilePending,
            };
        }
        Ok(())
    }

    fn apply(&mut self, event: LegacyListEvent) {
        match event {
            LegacyListEvent::Signed(rows) => rows.into_iter().for_each(|row| self.add_row(row)),
            LegacyListEvent::Taken(nonces) => nonces.iter().for_each(|used| self.add_inclusion(used)),
            LegacyListEvent::Freed(nonces) => {
                for nonce in nonces {
                    self.slots.entry(nonce).and_modify(|slot| slot.inclusion = None);
                }
            }
            LegacyListEvent::Again(transfers) => {
                for slot in self.slots.values() {
                    let rows = slot.payments.iter().filter(|row| transfers.contains(&row.call.amount_sent()));
                    self.repeated.extend(rows.map(|row| (slot.nonce, row.call.clone())));
                }
            }
            LegacyListEvent::Finished(_) => {}
        }
    }

    fn add_row(&mut self, row: SignedRow) {
        let place = (row.nonce, row.transfer.into());
        let was_repeated = self.repeated.remove(&place);
        self.repeated.extend(row.is_repeated.then_some(place));
        let slot = self.slot(row.nonce);
        let index = find_or_add_payment(slot, row.transfer.into());
        let fees =
            Fees { max_fee: row.max_fee, max_tip: row.max_tip, gas_limit: Gas(row.gas), ..Fees::default() };
        slot.add_attempt(Attempt { payment: index, id: row.id, fees, raw: None, is_rejected: false });
        let payment = &mut slot.payments[index];
        // A row stays in its run when release 0.3.0, which knows no runs, signs it again.
        let earlier = if was_repeated { None } else { payment.origin.take() };
        let origin = row.origin.filter(|origin| !origin.run.is_empty()).or(earlier);
        let origin = origin.unwrap_or_else(|| Origin { run: BEFORE_RUNS.to_owned(), ..Origin::default() });
        let is_filler = payment.call.is_empty() && origin.row.is_none();
        payment.created_at = origin.time.unwrap_or_default();
        payment.origin = if is_filler { None } else { Some(origin) };
        payment.note = row.note;
    }

    fn add_inclusion(&mut self, used: &UsedNonce) {
        let Some(slot) = self.slots.get_mut(&used.nonce) else { return };
        let call = slot.attempt_with_id(used.id).map(|attempt| &slot.payments[attempt.payment].call);
        // Release 0.3.0 called a token transfer failed if it returned false, so that receipt must be read again.
        let is_doubtful =
            !used.succeeded && used.effect.is_none() && call.is_some_and(|call| !call.data.is_empty());
        let inclusion = Inclusion {
            id: used.id,
            call: call.map_or_default(Call::digest),
            height: used.height,
            block_hash: None,
            block_time: None,
            fee: used.fee,
            gas_used: None,
            succeeded: used.succeeded,
            settled: used.settled && !used.provisional,
            effect: used.effect,
            checked: used.checked,
        };
        slot.inclusion = if is_doubtful { None } else { Some(inclusion) };
    }

    fn slot(&mut self, nonce: u64) -> &mut Slot {
        self.slots.entry(nonce).or_insert_with(|| Slot { nonce, ..Slot::default() })
    }
}

/// Merges the legacy record `old` into the journal's record for the same nonce, adding only the transactions
/// that `slot` lacks.
pub(super) fn merge(slot: &mut Slot, old: Slot) {
    if slot.payments.is_empty() {
        *slot = old;
        return;
    }
    for attempt in old.attempts {
        if slot.attempt_with_id(attempt.id).is_some() {
            continue;
        }
        let payment = &old.payments[attempt.payment];
        let known = slot.payments.iter().position(|known| known.call == payment.call);
        let index = known.unwrap_or_else(|| slot.add_payment(payment.clone()).index);
        slot.add_attempt(Attempt { payment: index, ..attempt });
    }
}

/// Passes each event in a legacy journal of list payments to `apply`. Returns the total length in bytes of
/// the complete lines, counting a newline for each even if the last one lacks it.
pub(super) fn replay_list(path: &Path, mut apply: impl FnMut(LegacyListEvent)) -> Outcome<u64> {
    let mut file = match File::open(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(0),
        file => BufReader::new(file.map_err(|error| Failure::file(path, &error))?),
    };
    let mut length = 0;
    for number in 1_u64.. {
        let mut line = Vec::new();
        file.read_until(b'\n', &mut line).map_err(|error| Failure::file(path, &error))?;
        let has_end = line.pop_if(|last| *last == b'\n').is_some();
        match serde_json::from_slice(&line) {
            Ok(event) => apply(event),
            Err(_) if line == MIGRATING_LINE.as_bytes() || line == MIGRATED_LINE.as_bytes() => {}
            Err(_) if !has_end => break,
            Err(error) => {
                return Err(damaged_journal_error(path, &format!("event {number} is damaged: {error}")).hint(
                    "restore the file from a backup; without it, the wallet does not know which payments it \
                     has made",
                ));
            }
        }
        length += line.len() as u64 + 1;
    }
    Ok(length)
}

/// Returns the index of the payment in `slot` that makes `call`, adding such a payment if there is none. In
/// legacy records, all transactions with the same nonce, recipient, value and data belong to one payment.
fn find_or_add_payment(slot: &mut Slot, call: Call) -> usize {
    let known = slot.payments.iter().position(|payment| payment.call == call);
    known.unwrap_or_else(|| slot.add_payment(Payment { call, ..Payment::default() }).index)
}

fn read_outbox_record(path: &Path, network: &Network) -> Outcome<(OutboxRecord, Signed)> {
    let damaged = |problem: &dyn std::fmt::Display| {
        Failure::failed(codes::RECORD_DAMAGED, format!("{}: {problem}", path.display())).hint(
            "restore the file from a backup; it holds a payment that may be pending, and that could be made twice \
             without it, so move it away only if you know that the payment is settled",
        )
    };
    let record: OutboxRecord =
        serde_json::from_slice(&read_bytes(path, RECORD_LIMIT)?).map_err(|error| damaged(&error))?;
    if record.version != 1 {
        return Err(damaged(&format!("the record has the unknown version {}", record.version)));
    }
    let (signed, _) = signing::verify(&record.raw, network).map_err(|error| damaged(&error))?;
    if signed.id.to_string() != record.id {
        return Err(damaged(&"the record's id does not match its transaction"));
    }
    Ok((record, signed))
}
