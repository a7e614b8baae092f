//! The run of a command, and the earlier payments that count for its rows.
//!
//! With `--run`, only the payments of that run count. Without it, those of all runs do, and the other rows are paid in a
//! run of the file's own. So the same command with that run's name pays exactly the rows that other runs stood in for.

use std::collections::{HashMap, HashSet, VecDeque};
use std::path::Path;

use synod_api::types::AccountView;
use synod_client::failure::Outcome;
use synod_client::node::Node;
use synod_types::hash::sha256;

use super::journal::{Attempt, Standing, Transfer};
use super::{Entry, List, outcomes};
use crate::names::as_meant;
use crate::text::shown;

/// The most characters in the name of a run, and of a file's name in an automatic one.
const NAME_LENGTH: usize = 64;
const STEM_LENGTH: usize = 40;
/// How many digits of the list's digest an automatic name has.
const DIGEST_LENGTH: usize = 6;

/// The earlier payments that count for a command's rows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Scope<'a> {
    /// Those of the run with this name.
    Run(&'a str),
    /// All that `--again` has not set aside.
    All,
    /// Those of an `--again` that is not finished.
    Again,
}

/// Reads the name of a run.
///
/// # Errors
/// When it is empty, as from a script's unset variable, or unfit for a command line.
pub fn parse_name(text: &str) -> Result<String, String> {
    let name = as_meant(text);
    match name.starts_with(char::is_alphanumeric)
        && name.chars().count() <= NAME_LENGTH
        && shown(&name) == name
    {
        true => Ok(name),
        false => Err(format!(
            "a run's name begins with a letter or a digit, and has at most {NAME_LENGTH} characters"
        )),
    }
}

/// Whether two names mean one run. Letter case does not count.
pub fn is_same_name(one: &str, other: &str) -> bool {
    one.to_lowercase() == other.to_lowercase()
}

/// Identifies a list by its file's name, its payments and their notes.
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

/// How the automatic names of a file's runs begin: `salaries-`.
fn name_prefix(file: &Path) -> String {
    let stem: String =
        file.file_stem().unwrap_or_default().to_string_lossy().chars().take(STEM_LENGTH).collect();
    let words = stem.split(|letter: char| !letter.is_ascii_alphanumeric()).filter(|word| !word.is_empty());
    words.flat_map(|word| [word, "-"]).collect()
}

impl List {
    /// Brings the journal up to date with `account`, chooses the run, and gives each entry the earlier payment that it
    /// stands for. Returns how many entries are repeated because of `--again`.
    ///
    /// # Errors
    /// When the node does not answer, or the disk fails.
    pub fn recognise(
        &mut self,
        node: &Node,
        account: &AccountView,
        scope: Scope<'_>,
        file: &Path,
    ) -> Outcome<usize> {
        let recipients: HashSet<_> = self.entries.iter().map(|entry| entry.transfer.to).collect();
        let related = self.journal.bound().filter(|attempt| recipients.contains(&attempt.transfer.to));
        let nonces: Vec<u64> = related.map(|attempt| attempt.nonce).collect();
        outcomes::update(node, &mut self.journal, account, &nonces)?;
        self.origin.run = match scope {
            Scope::Run(name) => self.run_named(name).unwrap_or(name).to_owned(),
            _ => self
                .run_of_file(scope)
                .or_else(|| self.run_before_edit(scope, file))
                .map_or_else(|| self.unused_name(file), str::to_owned),
        };
        let earlier = if scope == Scope::Again { self.claim(Scope::All) } else { 0 };
        Ok(earlier.saturating_sub(self.claim(scope)))
    }

    /// The run of this name, as the journal spells it.
    pub fn run_named(&self, name: &str) -> Option<&str> {
        let mut names: Vec<&str> =
            self.journal.payments().map(|attempt| attempt.origin.run.as_str()).collect();
        names.dedup();
        names.into_iter().find(|run| is_same_name(run, name))
    }

    /// A name for a new run of this list: `salaries-3fa9c1`. The digest keeps other lists from taking it.
    pub fn unused_name(&self, file: &Path) -> String {
        let first = name_prefix(file) + &self.origin.list[..DIGEST_LENGTH];
        let mut names =
            [first.clone()].into_iter().chain((2_u64..).map(|number| format!("{first}-{number}")));
        names.find(|name| self.run_named(name).is_none()).expect("the numbers do not end")
    }

    /// The newest run of the same list, if all its payments count.
    fn run_of_file(&self, scope: Scope<'_>) -> Option<&str> {
        let run =
            &self.journal.payments().rfind(|attempt| attempt.origin.list == self.origin.list)?.origin.run;
        let mut rows = self
            .journal
            .payments()
            .filter(|attempt| attempt.origin.run == *run && attempt.origin.row.is_some());
        rows.all(|attempt| self.counts(attempt, scope)).then_some(run)
    }

    /// The file's last automatic run, if that has paid some of these rows, and others are still skipped for older runs. In
    /// a new run, the command that pays the skipped rows would repeat the paid ones.
    fn run_before_edit(&self, scope: Scope<'_>, file: &Path) -> Option<&str> {
        let listed: HashSet<Transfer> = self.transfers().into_iter().collect();
        let equal = Vec::from_iter(self.journal.bound().filter(|attempt| listed.contains(&attempt.transfer)));
        let run = &equal.last()?.origin.run;
        let digest = run.strip_prefix(&name_prefix(file))?.get(..DIGEST_LENGTH)?;
        let is_automatic =
            self.journal.payments().any(|one| one.origin.run == *run && one.origin.list.starts_with(digest));
        let (own, older): (Vec<&Attempt>, Vec<_>) =
            equal.iter().partition(|attempt| attempt.origin.run == *run);
        let paid: HashSet<Transfer> = own.iter().map(|attempt| attempt.transfer).collect();
        let has_skipped =
            older.iter().any(|attempt| self.counts(attempt, scope) && !paid.contains(&attempt.transfer));
        let all_count = scope == Scope::All && own.iter().all(|attempt| self.counts(attempt, scope));
        (is_automatic && has_skipped && all_count).then_some(run)
    }

    fn counts(&self, attempt: &Attempt, scope: Scope<'_>) -> bool {
        match scope {
            Scope::Run(_) => attempt.origin.run == self.origin.run,
            Scope::All => !attempt.is_repeated,
            Scope::Again => !attempt.is_repeated && self.journal.is_repeating(&attempt.transfer),
        }
    }

    /// Gives the entries the payments that count, and returns how many got one.
    fn claim(&mut self, scope: Scope<'_>) -> usize {
        let mut equal: HashMap<Transfer, (Vec<&Attempt>, Vec<usize>)> = HashMap::new();
        for attempt in self.journal.bound().rev().filter(|attempt| self.counts(attempt, scope)) {
            equal.entry(attempt.transfer).or_default().0.push(attempt);
        }
        for (index, entry) in self.entries.iter().enumerate() {
            equal.entry(entry.transfer).and_modify(|(_, indexes)| indexes.push(index));
        }
        let pairs: Vec<_> =
            equal.into_values().flat_map(|(attempts, indexes)| self.pair(attempts, indexes, scope)).collect();
        for entry in &mut self.entries {
            (entry.nonce, entry.is_skipped) = (None, false);
        }
        for (index, nonce) in &pairs {
            let entry = &mut self.entries[*index];
            entry.nonce = Some(*nonce);
            entry.is_skipped = !matches!(
                self.journal.standing(*nonce, &entry.transfer),
                Standing::Pending | Standing::Failed(_)
            );
        }
        pairs.len()
    }

    /// Pairs equal entries with the nonces of equal `attempts`, which come newest first.
    fn pair(
        &self,
        mut attempts: Vec<&Attempt>,
        mut indexes: Vec<usize>,
        scope: Scope<'_>,
    ) -> Vec<(usize, u64)> {
        let is_paid = |attempt: &Attempt| matches!(self.journal.standing_of(attempt), Standing::Paid(_));
        attempts.sort_by_key(|attempt| (attempt.origin.run != self.origin.run, !is_paid(attempt)));
        attempts.truncate(indexes.len());
        attempts.sort_by_key(|attempt| attempt.nonce);
        let mut pairs = HashMap::new();
        // The notes tell which of several equal invoices a run has paid.
        if indexes.len() > 1 && matches!(scope, Scope::Run(_)) {
            let mut by_note: HashMap<&str, VecDeque<usize>> = HashMap::new();
            for index in &indexes {
                by_note.entry(&self.entries[*index].note).or_default().push_back(*index);
            }
            attempts.retain(|attempt| {
                let index = by_note.get_mut(attempt.note.as_str()).and_then(VecDeque::pop_front);
                pairs.extend(index.map(|index| (index, attempt.nonce)));
                index.is_none()
            });
            indexes.retain(|index| !pairs.contains_key(index));
        }
        indexes.into_iter().zip(attempts.iter().map(|attempt| attempt.nonce)).chain(pairs).collect()
    }
}
