//! Chooses the run (the named execution of a payment list), and finds the rows that earlier payments already
//! cover.
//!
//! With `--run`, a row is skipped only if that run has paid it. Without `--run`, a row is skipped if any run
//! has paid it, and the remaining rows are paid in a run named after the file. Repeating the command with
//! that run's name therefore pays exactly the rows that were skipped.
//!
//! Without `--run`:
//!
//! - A payment of the library's `pay_once` also causes an equal row to be skipped, but one of `wallet send`
//!   never does. A row that equals an owed row of an earlier list pays that row under the earlier run's name,
//!   unless it is skipped.
//! - An unchanged file resumes its run. An edited file starts a new run, unless the old run paid some of its
//!   rows and a still older run paid others.
//! - `--again` pays all rows once more. Repeating it after an interruption pays only the remaining rows, with
//!   a warning. It stops if another file has finished some of the rows meanwhile.
//!
//! With `--force`, a new run gives up the equal unpaid rows of earlier runs and takes their nonces, provided
//! that no node has their transactions. If such a row has executed, the command stops for the user's
//! decision.

use std::collections::HashSet;
use std::path::Path;

use synod_client::failure::Outcome;
use synod_types::hash::sha256;

use super::{Entry, List, RunPayment};
use crate::names::trim_pasted;
use crate::payments::error::PaymentError;
use crate::payments::record::{Origin, Payment, PaymentRef};
use crate::text::{date, escape_line};
use crate::tokens::asset::Transfer;

/// The maximum length, in characters, of the name of a run (one execution of a payment list). `STEM_LENGTH`
/// limits how much of the list's file name goes into a generated name.
const NAME_LENGTH: usize = 64;
const STEM_LENGTH: usize = 40;
/// The number of hex digits of a payment list's digest that appear in a generated batch name, such as
/// `salaries-3fa9c1`.
const DIGEST_LENGTH: usize = 6;

/// Selects which earlier payments are considered when deciding whether a row of a payment list is already
/// paid.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Scope<'a> {
    /// Consider only the payments made in the run (execution of a payment list) with this name.
    Run(&'a str),
    /// Consider the payments of all earlier lists, except those that the user has since chosen to repeat with
    /// `--again`.
    All,
    /// Pay the list again (`--again`). A row counts as already paid only if an earlier, unfinished `--again`
    /// command paid it.
    Again,
}

/// Parses the user's name for a run (one execution of a payment list), or a payment's idempotency key.
///
/// # Errors
/// Fails if the name is empty (for example, from an unset shell variable), is too long, does not start with a
/// letter or digit, or contains unprintable characters.
pub fn parse_name(text: &str) -> Result<String, String> {
    let name = trim_pasted(text);
    if name.starts_with(char::is_alphanumeric)
        && name.chars().count() <= NAME_LENGTH
        && escape_line(&name) == name
    {
        Ok(name)
    } else {
        Err(format!(
            "the name of a run or a reference begins with a letter or a digit, and has at most {NAME_LENGTH} characters"
        ))
    }
}

/// Builds the `Origin` for a single payment with the idempotency key `reference`. The journal stores such a
/// payment as a one-row list that is named after the key.
pub fn origin_of_reference(reference: &str) -> Origin {
    Origin { run: reference.to_owned(), list: String::new(), row: Some(1), time: Some(date::now()) }
}

/// Returns a short hash that identifies a payment list. It covers the file name, and each row's transfer and
/// note.
pub fn digest(file: &Path, entries: &[Entry]) -> String {
    let mut bytes = file.file_name().unwrap_or_default().as_encoded_bytes().to_vec();
    for Entry { transfer: Transfer { token, to, amount }, note, .. } in entries {
        for part in [
            token.unwrap_or_default().as_slice(),
            to.as_slice(),
            &amount.to_be_bytes::<32>(),
            note.as_bytes(),
        ] {
            bytes.extend_from_slice(part);
        }
    }
    sha256(&[&bytes]).to_string()[2..14].to_owned()
}

/// Returns the prefix of the batch names that are generated for a payment list: `salaries-` for
/// `salaries.csv`.
fn name_prefix(file: &Path) -> String {
    let stem: String =
        file.file_stem().unwrap_or_default().to_string_lossy().chars().take(STEM_LENGTH).collect();
    let words = stem.split(|letter: char| !letter.is_ascii_alphanumeric()).filter(|word| !word.is_empty());
    words.flat_map(|word| [word, "-"]).collect()
}

impl List<'_> {
    /// Matches the list's rows with earlier payments, so that no row is paid twice by accident. First updates
    /// the journal from the chain, and chooses the run (the name under which this execution of the list is
    /// recorded).
    ///
    /// Returns the number of already paid rows that [`Scope::Again`] will pay again.
    ///
    /// # Errors
    /// Fails if no node responds, or if the journal cannot be read or written.
    pub fn match_earlier_payments(&mut self, scope: Scope<'_>, file: &Path) -> Result<usize, PaymentError> {
        self.payer.catch_up()?;
        self.payer.check_list_against_earlier_networks(scope, &self.entries)?;
        if scope == Scope::Again {
            self.payer.store.demand_intact_repeat(file, &self.entries)?;
        }
        self.unused_name = self.find_unused_name(file)?;
        let name = match scope {
            Scope::Run(name) => name.to_owned(),
            _ => match self.run_of_file(scope)? {
                Some(name) => name,
                None => self.run_before_edit(scope, file)?.unwrap_or_else(|| self.unused_name.clone()),
            },
        };
        let known = self.payer.store.run_named(&name)?;
        self.is_new_run = known.is_none();
        self.origin.run = known.unwrap_or(name);
        let repeated_count = self.payer.store.match_rows(&self.origin.run, scope, &mut self.entries)?;
        if self.entries.iter().any(|entry| entry.payment.is_none()) {
            self.payer.require_all_transactions()?;
        }
        Ok(repeated_count)
    }

    /// Generates an unused name for a new run (execution) of this payment list. The name includes the list's
    /// digest, so that it does not collide with names generated for other lists.
    fn find_unused_name(&mut self, file: &Path) -> Outcome<String> {
        let first = name_prefix(file) + &self.origin.list[..DIGEST_LENGTH];
        let mut name = first.clone();
        let mut number = 1_u64;
        while self.payer.store.run_named(&name)?.is_some() {
            number += 1;
            name = format!("{first}-{number}");
        }
        Ok(name)
    }

    /// Returns the name of the latest run (execution) of this exact payment list, so that it can be resumed.
    /// Returns `None` if there is none, or if `scope` excludes any of its payments.
    fn run_of_file(&mut self, scope: Scope<'_>) -> Outcome<Option<String>> {
        let Some(run) = self.payer.store.last_run_of_file(&self.origin.list)? else { return Ok(None) };
        let records = self.signed_records_of(&run)?;
        let all_count =
            records.iter().all(|record| self.may_match_row(self.payer.journal().record(*record), scope));
        Ok(all_count.then_some(run))
    }

    /// Finds the run (named execution of a payment list) to resume after the list's file was edited.
    ///
    /// The file's last automatically named run is resumed if it paid some of the current rows, while other
    /// rows are skipped because older runs paid them. The user can pay those skipped rows by passing the
    /// run's name to `--run`. With a new run, that command would also repeat the rows paid before the edit.
    fn run_before_edit(&mut self, scope: Scope<'_>, file: &Path) -> Outcome<Option<String>> {
        let keys = self.payer.store.payments_equal_to(&self.entries)?;
        let journal = self.payer.journal();
        let equal: Vec<_> = keys.into_iter().filter_map(|key| RunPayment::new(journal, key)).collect();
        let Some(run) = equal.last().map(|payment| payment.origin.run.clone()) else { return Ok(None) };
        let Some(digest) = run.strip_prefix(&name_prefix(file)).and_then(|rest| rest.get(..DIGEST_LENGTH))
        else {
            return Ok(None);
        };
        let (own, older): (Vec<_>, Vec<_>) = equal.into_iter().partition(|payment| payment.origin.run == run);
        let paid: HashSet<Transfer> = own.iter().map(|payment| payment.transfer).collect();
        let has_skipped = older
            .iter()
            .any(|payment| self.may_match_row(payment.record, scope) && !paid.contains(&payment.transfer));
        if !has_skipped
            || scope != Scope::All
            || !own.iter().all(|payment| self.may_match_row(payment.record, scope))
        {
            return Ok(None);
        }
        let records = self.signed_records_of(&run)?;
        let mut origins = records.iter().flat_map(|record| &self.payer.journal().record(*record).origin);
        let is_automatic = origins.any(|origin| origin.list.starts_with(digest));
        Ok(is_automatic.then_some(run))
    }

    fn signed_records_of(&mut self, run: &str) -> Outcome<Vec<PaymentRef>> {
        let mut records = self.payer.store.payments_of_run(run)?;
        records.retain(|record| matches!(record, PaymentRef::Signed(_)));
        Ok(records)
    }

    fn may_match_row(&self, payment: &Payment, scope: Scope<'_>) -> bool {
        self.payer.store.row_matcher(&self.origin.run, scope).may_match_row(payment)
    }
}
