//! Simulates a member's machine, using a real data directory and the same calls that the node and the
//! operator commands make.

use std::collections::BTreeMap;
use std::fs;
use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use synod_api::types::{NoVote, Remedy};
use synod_consensus_core::agreement::Record;
use synod_consensus_core::committee::{
    Attestation, Attested, Certificate, Committee, History, Member, Signatures, Signer,
};
use synod_consensus_core::{Frame, Journal, pbft};
use synod_types::{B256, BlockHash, Epoch, Height, Position, PublicKey, SecretKey, Slot, UnixMillis};
use tempfile::TempDir;

use super::consume_write_budget;
use crate::driver::committee::seat::commands::{
    RejoinError, begin_seat, create_journal_for_new_key, has_vote_journal, journal_fits_genesis,
    note_next_key, prepare_rejoin,
};
use crate::driver::committee::seat::copies::identity::{
    confirm_journal_identity, forget_journal_identity, unconfirmed_journal_identity,
};
use crate::driver::committee::seat::copies::rule::{MemberState, Response, Witnesses};
use crate::driver::committee::seat::files::{NETWORK_NOTE, NEXT_NOTE};
use crate::driver::committee::seat::imported::{ChainEnd, LatestSignatures};
use crate::driver::committee::seat::keys::OwnKeys;
use crate::driver::committee::seat::vote_journal::VOTES;
use crate::driver::committee::seat::{OpenedSeat, OwnSeat, SeatOffer};
use crate::driver::error::NodeError;
use crate::driver::ordering::RecordJournal;
use crate::identity::{self, KeyPaths, VALIDATOR_KEY_FILE};

pub(crate) struct Machine {
    folder: TempDir,
    /// The epoch and height that the simulated block log has reached.
    reached: (Epoch, Height),
    node: Option<Node>,
    keys_made: u8,
    /// True from a restore over the existing files until the next complete start.
    is_overwritten: bool,
}

struct Node {
    seat: OwnSeat,
    opened: OpenedSeat,
}

pub(super) struct Backup {
    files: BTreeMap<PathBuf, Vec<u8>>,
    reached: (Epoch, Height),
    has_unconfirmed_copy: bool,
}

impl Backup {
    /// Drops the marker, as a backup tool does if the running node renames that file.
    pub(super) fn remove_marker(&mut self) {
        self.files.retain(|name, _| !is_marker(name));
    }
}

fn is_marker(path: &Path) -> bool {
    path.file_stem().is_some_and(|stem| stem == "reached") && path.extension().is_some_and(|end| end != "new")
}

/// How much of a backup an operator restores.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum Restore {
    /// All files are copied into a new directory.
    All,
    /// The whole disk is restored from an image, so the node cannot tell that its journal is a copy.
    DiskImage,
    /// All files are copied over the existing directory.
    InPlace(Overwrite),
    WithoutVotes,
    Keys,
    /// Only the keys are restored, into a data directory that `synod init` has just created.
    KeysIntoNewFolder,
}

impl Restore {
    pub(super) fn has_votes(self) -> bool {
        matches!(self, Self::All | Self::DiskImage | Self::InPlace(_))
    }
}

/// How a tool restores files over an existing directory.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum Overwrite {
    /// Replaces each file with a new one.
    Tar,
    /// Writes into the existing files, as `restic` also does.
    Cp,
    /// Writes into the existing files, and deletes those that the backup lacks.
    RsyncDelete,
}

/// How a member's keys and journal get into the data directory of a new network.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum CarryOver {
    /// The operator runs `synod init` in a directory that already holds the keys and the journal.
    Init,
    /// Like `Init`, but with a journal from release 0.4.0, which does not record its genesis.
    InitFromRelease4,
    /// The operator copies the keys and the journal into an initialised data directory.
    ByHand,
}

/// Returns a certificate with a single member's signature for the block at `height`.
pub(crate) fn attestation(committee: &Committee, signer: &Signer, height: Height) -> Certificate {
    let position = Position { epoch: committee.epoch(), slot: Slot(height.0 - committee.record().base.0) };
    let statement = Attested { position, height, block_hash: BlockHash::default() };
    let signature = Attestation::new(committee, signer, statement).signature;
    Certificate { statement, signatures: Signatures::new(&[(signer.index(), signature)].into()) }
}

/// Creates a temporary directory, on a RAM disk if possible, because this test syncs files thousands of
/// times.
fn empty_folder() -> TempDir {
    tempfile::tempdir_in("/dev/shm").or_else(|_| tempfile::tempdir()).unwrap()
}

impl Machine {
    pub(crate) fn new() -> Self {
        let mut machine = Self {
            folder: empty_folder(),
            reached: (Epoch(0), Height(0)),
            node: None,
            keys_made: 0,
            is_overwritten: false,
        };
        machine.init();
        machine
    }

    pub(crate) fn folder(&self) -> &Path {
        self.folder.path()
    }

    fn new_key(&mut self) -> ([u8; 32], PublicKey) {
        self.keys_made += 1;
        let seed = [self.keys_made; 32];
        (seed, SecretKey::from_seed(&seed).public())
    }

    fn init(&mut self) {
        let (seed, key) = self.new_key();
        begin_seat(self.folder(), &key).unwrap();
        identity::write_plain(&self.folder().join(VALIDATOR_KEY_FILE), &seed).unwrap();
    }

    /// Makes `validator.key` a read-only input, so that rotations leave all key files in place.
    pub(crate) fn mount_key(&self) {
        fs::write(self.folder().join("node.toml"), format!("[keys]\nvalidator = '{VALIDATOR_KEY_FILE}'"))
            .unwrap();
    }

    fn keys(&self) -> OwnKeys {
        OwnKeys::open(KeyPaths::of_folder(self.folder()), true, None).unwrap()
    }

    pub(crate) fn key(&self) -> Option<PublicKey> {
        self.keys().advertised().first().map(SecretKey::public)
    }

    pub(super) fn reached(&self) -> (Epoch, Height) {
        self.reached
    }

    pub(super) fn is_running(&self) -> bool {
        self.node.is_some()
    }

    pub(crate) fn stop(&mut self) {
        self.node = None;
    }

    pub(super) fn back_up(&self) -> Backup {
        let entries =
            ["", VOTES].into_iter().flat_map(|name| fs::read_dir(self.folder().join(name))).flatten();
        let paths = entries.map(|entry| entry.unwrap().path()).filter(|path| path.is_file());
        let read =
            |path: PathBuf| (path.strip_prefix(self.folder()).unwrap().to_owned(), fs::read(path).unwrap());
        Backup {
            files: paths.map(read).collect(),
            reached: self.reached,
            has_unconfirmed_copy: self.has_unconfirmed_copy(),
        }
    }

    pub(super) fn restore(&mut self, backup: &Backup, how: Restore) {
        self.node = None;
        if let Restore::InPlace(how) = how {
            return self.overwrite(backup, how);
        }
        self.folder = empty_folder();
        self.is_overwritten = false;
        let has_blocks = how.has_votes() || how == Restore::WithoutVotes;
        self.reached = if has_blocks { backup.reached } else { (Epoch(0), Height(0)) };
        if how == Restore::KeysIntoNewFolder {
            self.init();
        }
        for (name, bytes) in
            backup.files.iter().filter(|(name, _)| how.has_votes() || !name.starts_with(VOTES))
        {
            let path = self.folder().join(name);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            synod_files::write::write_private(&path, bytes, synod_files::write::Existing::Replace).unwrap();
        }
        // An image preserves the directory's identity. A journal that was waiting as a copy therefore still waits.
        if how == Restore::DiskImage && !backup.has_unconfirmed_copy {
            forget_journal_identity(self.folder()).unwrap();
        }
    }

    fn overwrite(&mut self, backup: &Backup, how: Overwrite) {
        for name in self.back_up().files.keys() {
            let is_removed = match how {
                Overwrite::Tar => backup.files.contains_key(name),
                Overwrite::Cp => false,
                Overwrite::RsyncDelete => !backup.files.contains_key(name),
            };
            if is_removed {
                fs::remove_file(self.folder().join(name)).unwrap();
            }
        }
        for (name, bytes) in &backup.files {
            let path = self.folder().join(name);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            let mut options = fs::File::options();
            let mut file = options.write(true).create(true).truncate(true).mode(0o600).open(path).unwrap();
            file.write_all(bytes).unwrap();
        }
        self.reached = backup.reached;
        // A backup from before the first marker need not be noticed.
        self.is_overwritten = backup.files.keys().any(|name| is_marker(name));
    }

    /// Moves the stopped node's data directory to another file system.
    pub(crate) fn move_directory(&mut self) {
        self.restore(&self.back_up(), Restore::All);
    }

    /// Returns true if the node knows that its journal is a copy, or would notice that at its next start.
    pub(crate) fn has_unconfirmed_copy(&self) -> bool {
        self.is_overwritten || unconfirmed_journal_identity(self.folder()).is_some()
    }

    /// Returns true if the journal is an unconfirmed copy that a replacement key may take over. Such a copy still waits
    /// for the other members after a repeated rejoin.
    pub(crate) fn has_copy_for_next_key(&self) -> bool {
        self.has_unconfirmed_copy() && self.folder().join(VOTES).join(NEXT_NOTE).exists()
    }

    /// Simulates `synod node confirm-move`.
    pub(crate) fn confirm_move(&self) -> Result<(), NodeError> {
        let identity = unconfirmed_journal_identity(self.folder());
        identity.map_or(Ok(()), |identity| confirm_journal_identity(self.folder(), &identity))
    }

    /// Simulates a round of the wait in which the `voters` have responded without evidence.
    pub(crate) fn hear_witnesses(
        &mut self,
        committee: &Committee,
        voters: &[SecretKey],
    ) -> Result<(), NodeError> {
        let mut witnesses = Witnesses::default();
        for voter in voters {
            let height = self.reached.1;
            witnesses
                .record(voter.public(), Response { state: MemberState::Voting, height, certified: height });
        }
        let node = self.node.take().unwrap();
        let starts_again = node.seat.end_wait_if_due(committee, &witnesses)?;
        self.node = Some(node);
        if starts_again { self.start(committee, &[]) } else { Ok(()) }
    }

    pub(crate) fn has_unstable_identity(&self) -> bool {
        self.node.as_ref().unwrap().seat.has_unstable_identity()
    }

    pub(crate) fn lose_votes(&mut self) {
        self.stop();
        let _ = fs::remove_dir_all(self.folder().join(VOTES));
    }

    /// Returns the number of votes in the node's journal, or `None` if the node does not vote.
    pub(crate) fn journal_vote_count(&self) -> Option<usize> {
        let opened = &self.node.as_ref()?.opened;
        opened.signer.as_ref().map(|_| opened.records.len())
    }

    /// Processes the block at `height`. A voting node writes a record to its journal and attests the block.
    pub(crate) fn vote(&mut self, committee: &Committee, height: Height) -> Option<Certificate> {
        self.reached.1 = height;
        let Node { seat, opened: OpenedSeat { journal, records, signer, .. } } = self.node.as_mut()?;
        let attestation = attestation(committee, signer.as_ref()?, height);
        seat.record_attestation(committee.epoch(), height);
        records.push(Record::Pbft(pbft::Record::Stable(attestation.clone())));
        let number = journal.durable_through().next();
        let restates = height.0.is_multiple_of(3);
        let written = records[if restates { 0 } else { records.len() - 1 }..].to_vec();
        journal.write(&Frame { number, records: written, restates }).unwrap();
        journal.advance_marker();
        Some(attestation)
    }

    /// Simulates fetching the epoch's blocks up to `height` without attesting them.
    pub(crate) fn fetch(&mut self, height: Height) {
        self.reached.1 = height;
    }

    /// Simulates a node that starts with `blocks` uncertified blocks and attests them.
    pub(crate) fn attest_stored(&self, committee: &Committee, blocks: usize) {
        let history = History {
            executed: Slot(blocks as u64),
            uncertified: vec![BlockHash::default(); blocks],
            ..History::default()
        };
        self.node.as_ref().unwrap().seat.record_startup_attestations(committee, &history);
    }

    /// Simulates `synod chain import` of an archive with these certificates, which ends at `tip` in the last
    /// of the `epochs`.
    pub(crate) fn import(
        &mut self,
        epochs: &[Committee],
        archive: &[Certificate],
        tip: Height,
    ) -> Result<(), NodeError> {
        self.stop();
        let committee_of = |epoch: Epoch| &epochs[epoch.0 as usize];
        let mut signatures = LatestSignatures::default();
        for certificate in archive {
            signatures.record(committee_of(certificate.statement.position.epoch), certificate);
        }
        let (epoch, height) = self.reached;
        signatures.retire_journal_if_outdated(
            self.folder(),
            &ChainEnd { committee: committee_of(epoch).clone(), height, time: UnixMillis(0) },
        )?;
        self.reached = (epochs.last().unwrap().epoch(), tip);
        Ok(())
    }

    /// Simulates moving the keys and `votes/` to a new network created by `synod init --state`.
    pub(super) fn carry_over(&mut self, genesis: B256, how: CarryOver) -> Result<(), NodeError> {
        self.stop();
        self.reached = (Epoch(0), Height(0));
        if how == CarryOver::InitFromRelease4 {
            let _ = fs::remove_file(self.folder().join(VOTES).join(NETWORK_NOTE));
        }
        if how != CarryOver::ByHand && !journal_fits_genesis(self.folder(), genesis)? {
            // In this case, `synod init` advises creating new keys.
            self.folder = empty_folder();
            self.init();
        }
        Ok(())
    }

    /// Simulates `synod validator key --next`.
    pub(crate) fn next_key(&mut self) -> Result<PublicKey, NodeError> {
        if let Some(key) = identity::open_next_validator(self.folder(), true, None)? {
            return Ok(key.public());
        }
        let (seed, key) = self.new_key();
        note_next_key(self.folder(), &key)?;
        consume_write_budget()?;
        identity::write_plain(&KeyPaths::of_folder(self.folder()).next_replacement_path(), &seed)?;
        self.node.iter().for_each(|node| node.seat.0.keys.reload_replacements());
        Ok(key)
    }

    /// Simulates how `synod validator replace` prepares a node of the local test network.
    pub(super) fn next_key_with_journal(&mut self, committee: &Committee) -> Result<PublicKey, NodeError> {
        let key = self.next_key()?;
        if !has_vote_journal(self.folder()) && committee.record().find(&key).is_none() {
            let next_epoch = Epoch(committee.epoch().0 + 1);
            create_journal_for_new_key(self.folder(), &key, next_epoch, committee.genesis())?;
        }
        Ok(key)
    }

    /// Simulates `synod validator rejoin`. Returns the new incarnation, or `None` if the command rejects the
    /// request.
    pub(crate) fn rejoin(&self, member: &Member, committee: &Committee) -> Result<Option<u32>, NodeError> {
        match prepare_rejoin(self.folder(), member, committee.epoch(), committee.genesis()) {
            Err(RejoinError::Folder(error)) => Err(error),
            prepared => Ok(prepared.ok()),
        }
    }

    pub(crate) fn start(&mut self, committee: &Committee, shown: &[Certificate]) -> Result<(), NodeError> {
        self.stop();
        let seat = OwnSeat::new(self.folder().to_owned(), false, self.keys());
        let opened = seat.enter_epoch(committee, self.reached.1)?;
        self.is_overwritten = false;
        seat.begin_inquiry(opened.previous_header.map(|_| self.reached.1));
        self.node = Some(Node { seat: seat.clone(), opened });
        self.receive_certificates(committee, shown).map(|()| seat.end_backup_check())
    }

    pub(crate) fn receive_certificates(
        &mut self,
        committee: &Committee,
        shown: &[Certificate],
    ) -> Result<(), NodeError> {
        let node = self.node.take().unwrap();
        let starts_again = node.seat.detect_outdated_journal(shown, committee.genesis())?;
        self.node = Some(node);
        if starts_again { self.start(committee, shown) } else { Ok(()) }
    }

    /// Simulates the running node receiving its epoch's last block and starting the next epoch.
    pub(crate) fn enter_epoch(&mut self, committee: &Committee) -> Result<(), NodeError> {
        let seat = self.node.take().unwrap().seat;
        self.reached = (committee.epoch(), committee.record().base);
        self.node = Some(Node { opened: seat.enter_epoch(committee, self.reached.1)?, seat });
        Ok(())
    }

    /// Returns the incarnation (rejoin count) under which the simulated node says that it could vote with
    /// `key`, or `None` if it could not.
    pub(crate) fn offered_incarnation(&self, key: &PublicKey) -> Option<u32> {
        self.node.as_ref()?.seat.offers().into_iter().find_map(|(own, offer)| match offer {
            SeatOffer::Incarnation(incarnation) if own.public() == *key => Some(incarnation),
            _ => None,
        })
    }

    pub(crate) fn reason_not_voting(&self) -> Option<NoVote> {
        self.node.as_ref().unwrap().seat.reason_not_voting()
    }

    pub(super) fn advice(&self) -> Option<Remedy> {
        self.reason_not_voting().map(NoVote::remedy)
    }
}
