//! The journal of one account's lists: the payment that each nonce is bound to, its note, and its outcome.
//!
//! ```text
//! wallet/lists/<genesis>/<address>.jsonl
//! ```
//!
//! Each line is one event, and is synced before anything depends on it. A crash can only cut the last line short, and
//! that line is dropped. Any other damage stops the wallet, because it could not tell which rows are paid.
//!
//! Release 0.3.0 reads the same file. It passes over unknown fields, but not over unknown kinds of event.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::fs::File;
use std::io::{self, BufRead, BufReader, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use synod_api::types::text;
use synod_client::failure::{Failure, Outcome};
use synod_types::address::format_address;
use synod_types::{Address, Height, TransactionId, U256, UnixMillis};

use crate::home::network::Network;
use crate::home::private_folder;
use crate::payments::outbox::entries;
pub use crate::tokens::asset::Transfer;
use crate::tokens::effect::Effect;

/// The run of all payments that release 0.3.0 made.
const BEFORE_RUNS: &str = "before-runs";

/// A transaction that was signed for a payment.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Attempt {
    pub nonce: u64,
    #[serde(with = "text")]
    pub id: TransactionId,
    pub transfer: Transfer,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub note: String,
    pub gas: u64,
    #[serde(with = "text")]
    pub max_fee: u128,
    #[serde(with = "text")]
    pub max_tip: u128,
    /// Whether `--again` has asked for the payment once more since.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_repeated: bool,
    #[serde(default)]
    pub origin: Origin,
}

/// Where a payment comes from.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Origin {
    /// The name of its run.
    pub run: String,
    /// A digest of its file's name and rows.
    pub list: String,
    /// Its row there.
    pub row: Option<usize>,
    /// When its command began.
    pub time: Option<UnixMillis>,
}

/// The transaction that took a nonce. It need not be one of the attempts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Taken {
    pub nonce: u64,
    #[serde(with = "text")]
    pub id: TransactionId,
    pub height: Height,
    #[serde(with = "text")]
    pub fee: U256,
    /// Whether the transaction did. Release 0.3.0 also wrote `false` when a token returned that.
    pub succeeded: bool,
    /// Whether release 0.3.0 must leave the outcome as it is. Ask [`Taken::is_settled`] for the block.
    pub(super) settled: bool,
    /// Whether the block is not settled after all: 0.3.0 would read this receipt as a failure, and pay again.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) provisional: bool,
    /// What a transfer of a token moved. Release 0.3.0 did not judge that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub effect: Option<Effect>,
    /// Whether a certificate has proven it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub checked: bool,
}

/// A line of the journal.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Event {
    /// These transactions are about to be submitted.
    Signed(Vec<Attempt>),
    /// Blocks have used these nonces.
    Taken(Vec<Taken>),
    /// A reorganisation has freed these nonces.
    Freed(Vec<u64>),
    /// These payments are made once more. Until they are finished, `--again` goes on with them.
    Again(Vec<Transfer>),
    /// A command has reported a list with these payments as paid.
    Finished(Vec<Transfer>),
}

/// Where a payment stands.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Standing {
    /// It has no nonce, or a settled block has used its nonce for something else.
    Due,
    /// A block may still make it.
    Pending,
    /// A block has made it.
    Paid(Taken),
    /// It is in a block, and failed there.
    Failed(Taken),
    /// Its transaction succeeded, and the token moved nothing. It is not tried again.
    Unmoved(Taken),
    /// Its transaction succeeded, and nothing shows whether the tokens arrived. It is not tried again.
    Unclear(Taken),
    /// Its nonce is used in a block that the node has pruned.
    Unknown,
}

/// Everything that is known about a nonce.
#[derive(Debug, Default)]
pub struct Slot {
    /// In the order of signing.
    pub attempts: Vec<Attempt>,
    pub taken: Option<Taken>,
    /// Whether this command's node cannot tell the outcome. Another node may, so it is not stored.
    pub(super) is_unknown: bool,
}

/// The journal of one account.
#[derive(Debug, Default)]
pub struct Journal {
    path: PathBuf,
    /// `None` while events stay in memory.
    file: Option<File>,
    slots: BTreeMap<u64, Slot>,
    repeating: HashSet<Transfer>,
}

impl Journal {
    /// The folder with the journals of all accounts on `network`.
    pub fn folder(wallet: &Path, network: &Network) -> PathBuf {
        wallet.join("lists").join(network.short())
    }

    /// The accounts that have a journal on `network`.
    ///
    /// # Errors
    /// When the folder cannot be read.
    pub fn senders(wallet: &Path, network: &Network) -> Outcome<Vec<Address>> {
        let sender = |path: &PathBuf| path.file_name()?.to_str()?.strip_suffix(".jsonl")?.parse().ok();
        Ok(entries(&Self::folder(wallet, network))?.iter().filter_map(sender).collect())
    }

    /// Reads the journal of `sender`. Further events are not stored.
    ///
    /// # Errors
    /// When it cannot be read, or is damaged.
    pub fn read(wallet: &Path, network: &Network, sender: Address) -> Outcome<Self> {
        Self::replay(wallet, network, sender).map(|(journal, _)| journal)
    }

    /// Opens it for writing. The caller holds the account's lock.
    ///
    /// # Errors
    /// As [`Journal::read`], and when the disk fails.
    pub fn open(wallet: &Path, network: &Network, sender: Address) -> Outcome<Self> {
        let (journal, length) = Self::replay(wallet, network, sender)?;
        let folder = Self::folder(wallet, network);
        private_folder(&folder)?;
        let open = || {
            let mut file = File::options().create(true).append(true).mode(0o600).open(&journal.path)?;
            // The last line is either cut short, or lacks only its line end.
            file.set_len(length.saturating_sub(1))?;
            file.write_all(if length > 0 { b"\n" } else { b"" })?;
            // A killed command may have written lines without syncing them.
            file.sync_all().and_then(|()| File::open(&folder)?.sync_all()).map(|()| file)
        };
        let file = open().map_err(|error| Failure::file(&journal.path, &error))?;
        Ok(Self { file: Some(file), ..journal })
    }

    /// Where the payment stands that is bound to `nonce`.
    pub fn standing(&self, nonce: u64, transfer: &Transfer) -> Standing {
        self.slots.get(&nonce).map_or(Standing::Due, |slot| slot.standing(transfer))
    }

    /// The attempts and the outcome of a nonce.
    pub fn slot(&self, nonce: u64) -> Option<&Slot> {
        self.slots.get(&nonce)
    }

    /// The newest attempt at each payment of each nonce, by nonce. So a transaction counts for one run only.
    pub fn payments(&self) -> impl DoubleEndedIterator<Item = &Attempt> {
        self.slots.values().flat_map(|slot| {
            let is_newest =
                |one: &&Attempt| slot.attempt(&one.transfer).is_some_and(|newest| std::ptr::eq(newest, *one));
            slot.attempts.iter().filter(is_newest)
        })
    }

    /// Those of them that are made, or may still be.
    pub fn bound(&self) -> impl DoubleEndedIterator<Item = &Attempt> {
        self.payments().filter(|attempt| match self.standing_of(attempt) {
            Standing::Due => false,
            Standing::Failed(_) => self.slots[&attempt.nonce].is_open(),
            _ => true,
        })
    }

    /// Where the payment of an attempt stands.
    pub fn standing_of(&self, attempt: &Attempt) -> Standing {
        self.standing(attempt.nonce, &attempt.transfer)
    }

    /// The notes, by transaction.
    pub fn into_notes(self) -> HashMap<TransactionId, String> {
        let attempts = self.slots.into_values().flat_map(|slot| slot.attempts);
        attempts
            .filter(|attempt| !attempt.note.is_empty())
            .map(|attempt| (attempt.id, attempt.note))
            .collect()
    }

    /// Whether a command with `--again` has begun to repeat a payment, and none has finished.
    pub(super) fn is_repeating(&self, transfer: &Transfer) -> bool {
        self.repeating.contains(transfer)
    }

    /// Lets payments be made once more, except those that are being repeated already.
    ///
    /// # Errors
    /// When the disk fails.
    pub fn repeat(&mut self, mut transfers: Vec<Transfer>) -> Outcome<()> {
        transfers.retain(|transfer| !self.is_repeating(transfer));
        self.write(Event::Again(transfers))
    }

    /// Notes that the user was told that these payments are made, so that `--again` would repeat them.
    ///
    /// # Errors
    /// When the disk fails.
    pub fn finish(&mut self, mut transfers: Vec<Transfer>) -> Outcome<()> {
        transfers.retain(|transfer| self.is_repeating(transfer));
        self.write(Event::Finished(transfers))
    }

    /// Notes that this command's node cannot tell which transaction took a nonce.
    pub(super) fn give_up(&mut self, nonce: u64) {
        self.slots.entry(nonce).or_default().is_unknown = true;
    }

    /// Adds an event; it is durable when this returns. After an error the journal must not be written again.
    pub(super) fn write(&mut self, event: Event) -> Outcome<()> {
        if let Some(file) = self.file.as_mut().filter(|_| !event.is_empty()) {
            let line = serde_json::to_string(&event).expect("an event always serializes") + "\n";
            file.write_all(line.as_bytes()).and_then(|()| file.sync_data()).map_err(|error| {
                Failure::file(&self.path, &error)
                    .hint("run the same command again once the disk works; no row is paid twice")
            })?;
        }
        self.apply(event);
        Ok(())
    }

    /// Also returns the bytes of the whole lines, counting a line end for each.
    fn replay(wallet: &Path, network: &Network, sender: Address) -> Outcome<(Self, u64)> {
        let path = Self::folder(wallet, network).join(format!("{}.jsonl", format_address(&sender)));
        let mut journal = Self { path: path.clone(), ..Self::default() };
        let mut file = match File::open(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok((journal, 0)),
            file => BufReader::new(file.map_err(|error| Failure::file(&path, &error))?),
        };
        let (mut line, mut length) = (Vec::new(), 0);
        for number in 1.. {
            line.clear();
            file.read_until(b'\n', &mut line).map_err(|error| Failure::file(&path, &error))?;
            let has_end = line.pop_if(|last| *last == b'\n').is_some();
            match serde_json::from_slice(&line) {
                Ok(event) => journal.apply(event),
                Err(_) if !has_end => break,
                Err(error) => {
                    let message = format!("{}: event {number} is damaged: {error}", path.display());
                    return Err(Failure::failed("journal_damaged", message).hint(
                        "restore the file from a backup; without it, the wallet does not know which rows it has paid",
                    ));
                }
            }
            length += line.len() as u64 + 1;
        }
        Ok((journal, length))
    }

    fn apply(&mut self, event: Event) {
        match event {
            Event::Signed(attempts) => {
                for attempt in attempts {
                    self.slots.entry(attempt.nonce).or_default().add(attempt);
                }
            }
            Event::Taken(all) => {
                all.into_iter()
                    .for_each(|taken| self.slots.entry(taken.nonce).or_default().taken = Some(taken));
            }
            Event::Freed(nonces) => {
                nonces.into_iter().for_each(|nonce| self.slots.entry(nonce).or_default().taken = None);
            }
            Event::Again(transfers) => {
                let transfers: HashSet<Transfer> = transfers.into_iter().collect();
                for attempt in self.slots.values_mut().flat_map(|slot| &mut slot.attempts) {
                    attempt.is_repeated |= transfers.contains(&attempt.transfer);
                }
                self.repeating.extend(transfers);
            }
            Event::Finished(transfers) => {
                for transfer in transfers {
                    self.repeating.remove(&transfer);
                }
            }
        }
    }
}

impl Slot {
    /// The newest attempt to make a payment.
    pub fn attempt(&self, transfer: &Transfer) -> Option<&Attempt> {
        self.attempts.iter().rfind(|attempt| attempt.transfer == *transfer)
    }

    /// The attempt with this id.
    pub(super) fn own(&self, id: TransactionId) -> Option<&Attempt> {
        self.attempts.iter().find(|attempt| attempt.id == id)
    }

    /// Whether the outcome may still change, or is a token's failure by the word of release 0.3.0.
    pub(super) fn is_open(&self) -> bool {
        let Some(taken) = self.taken.filter(Taken::is_settled) else { return true };
        !taken.succeeded
            && taken.effect.is_none()
            && self.own(taken.id).is_some_and(|own| own.transfer.token.is_some())
    }

    /// A payment stays in its run when release 0.3.0 signs it again.
    fn add(&mut self, mut attempt: Attempt) {
        if attempt.origin.run.is_empty() {
            attempt.origin = match self.attempt(&attempt.transfer).filter(|earlier| !earlier.is_repeated) {
                Some(earlier) => earlier.origin.clone(),
                None => Origin { run: BEFORE_RUNS.to_owned(), ..Origin::default() },
            };
        }
        self.attempts.push(attempt);
    }

    fn standing(&self, transfer: &Transfer) -> Standing {
        let is_this = |taken: &Taken| self.own(taken.id).is_some_and(|attempt| attempt.transfer == *transfer);
        match self.taken {
            _ if self.is_unknown => Standing::Unknown,
            Some(taken) if is_this(&taken) && taken.succeeded => match taken.effect {
                None | Some(Effect::Arrived(_)) => Standing::Paid(taken),
                Some(Effect::Nothing) => Standing::Unmoved(taken),
                Some(Effect::Unclear) => Standing::Unclear(taken),
            },
            Some(taken) if is_this(&taken) => Standing::Failed(taken),
            Some(taken) if taken.is_settled() => Standing::Due,
            _ => Standing::Pending,
        }
    }
}

impl Taken {
    /// Whether its block is settled.
    pub fn is_settled(&self) -> bool {
        self.settled && !self.provisional
    }

    /// What the recipient of a token got.
    pub fn arrived(self) -> Option<U256> {
        if let Some(Effect::Arrived(amount)) = self.effect { Some(amount) } else { None }
    }
}

impl Standing {
    /// Its transaction, if a block holds that.
    pub fn taken(self) -> Option<Taken> {
        match self {
            Self::Paid(taken) | Self::Failed(taken) | Self::Unmoved(taken) | Self::Unclear(taken) => {
                Some(taken)
            }
            Self::Due | Self::Pending | Self::Unknown => None,
        }
    }

    /// Its name in the results.
    pub fn word(self) -> &'static str {
        match self {
            Self::Due => "unpaid",
            Self::Pending => "pending",
            Self::Paid(_) => "paid",
            Self::Failed(_) | Self::Unmoved(_) => "failed",
            Self::Unclear(_) => "unclear",
            Self::Unknown => "unknown",
        }
    }
}

impl Event {
    fn is_empty(&self) -> bool {
        match self {
            Self::Signed(attempts) => attempts.is_empty(),
            Self::Taken(all) => all.is_empty(),
            Self::Freed(nonces) => nonces.is_empty(),
            Self::Again(transfers) | Self::Finished(transfers) => transfers.is_empty(),
        }
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use synod_types::B256;

    use super::*;

    const NETWORK: Network = Network { chain_id: 7, genesis_hash: B256::ZERO, testnet: true };
    const RENT: Transfer = Transfer { token: None, to: Address::repeat_byte(2), amount: U256::MAX };

    fn signed(nonce: u64) -> Event {
        let (id, note) = (TransactionId(B256::with_last_byte(nonce as u8)), "März".to_owned());
        Event::Signed(vec![Attempt {
            nonce,
            id,
            transfer: RENT,
            note,
            gas: 1,
            max_fee: 2,
            max_tip: 1,
            is_repeated: false,
            origin: Origin::default(),
        }])
    }

    #[test]
    fn a_crash_in_any_byte_of_the_last_line_loses_no_other_and_damage_is_refused() {
        let folder = tempfile::tempdir().unwrap();
        let open = || Journal::open(folder.path(), &NETWORK, Address::ZERO);
        let mut journal = open().unwrap();
        journal.write(signed(0)).unwrap();
        let first = std::fs::read(&journal.path).unwrap().len();
        journal.write(signed(1)).unwrap();
        let whole = std::fs::read(&journal.path).unwrap();
        for length in [first - 1, first, first + 1, first + 100, whole.len() - 2, whole.len() - 1] {
            std::fs::write(&journal.path, &whole[..length]).unwrap();
            open().unwrap().write(signed(2)).unwrap();
            let expected = if length == whole.len() - 1 { vec![0, 1, 2] } else { vec![0, 2] };
            assert_eq!(Vec::from_iter(open().unwrap().bound().map(|one| one.nonce)), expected, "{length}");
        }
        std::fs::write(&journal.path, &whole[1..]).unwrap();
        assert_eq!(open().unwrap_err().code(), "journal_damaged");
    }
}
