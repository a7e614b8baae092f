//! Decides whether a node may vote (GEN-3), as a pure function of its data directory's contents and the
//! certificates received from peers.
//!
//! A node signs for a seat (a key and an incarnation) only with the vote journal that an operator command
//! created for that seat before its first vote. It stops signing if a peer presents one of its signatures
//! that the data directory cannot account for. Having the key is never enough to create a journal.
//!
//! Signatures are compared with the [`StartupBaseline`], which is fixed when the process first reads the
//! journal. Blocks and epochs fetched afterwards do not change the baseline, so a late response proves as
//! much as an early one.
//!
//! Anyone can replay a signature, so the rule considers only signatures that an intact data directory always
//! accounts for:
//!
//! - An attestation is sent only after its block is durable. However, blocks may later be truncated or
//!   removed while `votes/` stays intact. After such a loss, attestations count again only once the chain's
//!   time has passed the loss.
//! - The journal records an epoch before anything is signed in that epoch. An attestation from a later epoch
//!   therefore always counts, even after blocks were lost.
//! - A journal created by `rejoin` is not responsible for epochs before the rejoin.
//!
//! Protocol votes never count, because the journal trims them and some are sent before a sync.
//!
//! Keys are identified by their addresses, which can be read from an encrypted key file without its password.
//!
//! # Limits
//!
//! The operator must always delete `votes/` after a restore, because the node cannot always detect one.
//!
//! A copied journal does not vote before the evidence can have arrived ([`super::copies`]). A journal is not
//! recognised as a copy in the following cases, and the node then waits for its peers for only a few seconds:
//!
//! - It was restored from a disk image, or is the original of a moved directory.
//! - It was restored into a new directory, and no node of release 0.9.0 or later had started with it before the backup.
//! - It was restored over the existing files by a tool that deleted the [marker](super::marker), and either the backup
//!   predates the first marker, or the file system has no creation times and reused the marker's inode.
//! - It was restored over the existing files, and the marker was not renamed after the backup: the node crashed within half a
//!   second, or ran release 0.9.0.
//!
//! In these cases, no evidence reaches the node, or the node cannot recognise it:
//!
//! - All signers of the forgotten blocks were restored, or the member was the only one at the time of the backup.
//! - The member voted after the backup, but none of those signatures became part of a certificate.
//! - Only the journal was restored, the node still has its newer blocks, and no epoch has ended since the
//!   backup.
//!
//! A journal that is not recognised as a copy has further gaps:
//!
//! - The node syncs from peers whose certificates lack its signature, and is restarted before it meets a peer
//!   that has one. The forgotten signatures are then on stored blocks.
//! - The node signs its forgotten blocks again before a peer shows it the original signatures, which are
//!   identical.
//! - The node is the leader, proposes new blocks at the forgotten heights before any peer connects, and is
//!   then restarted. Its journal then has entries for those heights.
//! - The node has also lost blocks after the backup, or up to a minute before it by the blocks' timestamps. A
//!   backup of a running node can contain such a partly written log. A signature from a later epoch is still
//!   detected.
//! - A virtual machine resumes from a snapshot of its memory, and signs the same blocks again. The node waits
//!   for its peers' evidence only at startup.
//!
//! Counting protocol votes would not close these gaps safely: one Byzantine member could replay forgotten
//! votes to their authors, and so stop every other member from voting.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use synod_api::types::NoVote;
use synod_types::address::address_of;
use synod_types::committee::Member;
use synod_types::{Address, B256, Epoch, Height};

use super::is_mutant;
use super::vote_journal::JournalHeader;

/// A member's voting identity: its validator key and its incarnation, which increases with each rejoin.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct VotingIdentity {
    pub(super) key: Address,
    pub(super) incarnation: u32,
}

impl VotingIdentity {
    pub(super) fn of(member: &Member) -> Self {
        Self { key: address_of(&member.key), incarnation: member.incarnation }
    }
}

/// The voting identity and first epoch for which a vote journal was created.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct JournalBinding {
    #[serde(flatten)]
    pub(super) seat: VotingIdentity,
    /// The first epoch in which the journal is valid. It holds no votes from earlier epochs.
    pub(super) first_epoch: Epoch,
}

/// The contents of the metadata files in `votes/`. Releases up to 0.3.0 wrote no such files.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct JournalNotes {
    pub(super) binding: Option<JournalBinding>,
    /// A replacement validator key that was generated while this journal existed, and may therefore take it
    /// over.
    pub(super) next_key: Option<Address>,
    /// The genesis hash of the network for which the journal was created, or in which a node has read it.
    /// Releases up to 0.4.0 did not write it, and releases up to 0.7.0 wrote it only when a node read the journal.
    pub(super) genesis: Option<B256>,
}

impl JournalNotes {
    /// Returns true if both notes name the same seat, first epoch and network. The replacement key is not
    /// compared, because a command can add one to an existing journal.
    pub(super) fn describe_same_journal(&self, other: &Self) -> bool {
        self.binding == other.binding && (self.genesis == other.genesis || is_mutant("gen-3-same-binding"))
    }
}

/// The position of an attestation: its epoch, and the height of its block.
pub(super) type AttestationPosition = (Epoch, Height);

/// The epoch and height that the data directory had reached when this process first read its vote journal.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct StartupBaseline {
    /// The epoch recorded in the vote journal, or `None` if the journal had not been used yet.
    pub(super) epoch: Option<Epoch>,
    /// The highest block that the node had stored or voted on. `None` if the node may have lost blocks.
    pub(super) height: Option<Height>,
}

impl StartupBaseline {
    /// Returns the starting point for detecting a restored backup, with the epoch from the vote journal's
    /// header and an unknown block height.
    pub(super) fn of(header: JournalHeader) -> Self {
        Self { epoch: header.epoch, height: None }
    }
}

/// The metadata of a vote journal, without its voting records.
#[derive(Debug, Clone, Copy)]
pub(super) struct JournalMetadata {
    pub(super) header: JournalHeader,
    pub(super) notes: JournalNotes,
}

impl JournalMetadata {
    pub(super) fn new(header: JournalHeader, notes: JournalNotes) -> Self {
        // An older release's `rejoin` resets the journal but leaves the previous journal's metadata files
        // behind.
        let are_stale = header.epoch.is_none()
            && notes.binding.is_some_and(|binding| binding.seat.incarnation < header.incarnation);
        Self { header, notes: if are_stale { JournalNotes::default() } else { notes } }
    }

    /// Returns true if the journal is unused and was created by an older release's `rejoin`. Its key and
    /// first epoch are then unknown.
    pub(super) fn is_from_legacy_rejoin(&self) -> bool {
        self.notes.binding.is_none() && self.header.epoch.is_none() && self.header.incarnation > 0
    }

    /// Returns true if the journal belongs to a network with another genesis.
    pub(super) fn is_of_other_network(&self, genesis: B256) -> bool {
        let names_other_genesis = self.notes.genesis.is_some_and(|named| named != genesis);
        names_other_genesis && self.is_tied_to_network() && !is_mutant("gen-3-any-genesis")
    }

    /// Returns true if the journal can serve only one network, because it has been used there or was created
    /// for one of that network's later epochs.
    pub(super) fn is_tied_to_network(&self) -> bool {
        // Another network may never reach that epoch. Its node would report that it is ready for a committee
        // change, and then wait for the epoch instead of voting.
        let begins_later = self.first_epoch() > Epoch(0) && !is_mutant("gen-3-unused-any-genesis");
        self.header.epoch.is_some() || begins_later
    }

    /// Returns the earliest epoch in which the vote journal may be used.
    pub(super) fn earliest_usable_epoch(&self) -> Epoch {
        self.first_epoch().max(self.header.epoch.unwrap_or(Epoch(0)))
    }

    /// Returns the first epoch for which the vote journal was created.
    fn first_epoch(&self) -> Epoch {
        match self.notes.binding {
            Some(binding) if !is_mutant("gen-3-any-epoch") => binding.first_epoch,
            _ => Epoch(0),
        }
    }
}

/// All inputs to the decision whether this node may vote.
#[derive(Debug, Clone)]
pub(super) struct VotingFacts {
    /// The address of the current validator key.
    pub(super) current_key: Option<Address>,
    /// The address of the replacement key.
    pub(super) next_key: Option<Address>,
    pub(super) journal: JournalMetadata,
    pub(super) baseline: StartupBaseline,
    /// For each validator key, the epoch and height of the latest block signature that this process has seen
    /// in a certificate but did not make itself.
    pub(super) seen_signatures: BTreeMap<Address, AttestationPosition>,
}

impl VotingFacts {
    /// Checks whether the node may vote in `epoch` under the identity `seat`, which consists of a validator
    /// key and its incarnation (rejoin count).
    pub(super) fn may_sign(&self, seat: VotingIdentity, epoch: Epoch) -> Result<(), NoVote> {
        // The journal of another key or incarnation lacks this seat's votes, so the node could contradict
        // them.
        if self.incarnation_of(seat.key, epoch).ok_or(NoVote::OtherKey)? != seat.incarnation {
            return Err(NoVote::OtherIncarnation);
        }
        // A restored journal lacks the votes cast since the backup, so the node could vote differently in the
        // same slots.
        if self.is_outdated(Some(epoch)) && !is_mutant("gen-3-no-inquiry") {
            return Err(NoVote::Outdated);
        }
        // The journal holds no votes of earlier epochs. A node that passes through them again while catching
        // up could otherwise vote there a second time.
        if epoch < self.journal.earliest_usable_epoch() { Err(NoVote::Behind) } else { Ok(()) }
    }

    /// Returns the incarnation (rejoin count) under which the node may vote with `key` in `epoch`, or `None`
    /// if it may not vote.
    pub(super) fn usable_incarnation(&self, key: Address, epoch: Epoch) -> Option<u32> {
        let incarnation = self.incarnation_of(key, epoch)?;
        self.may_sign(VotingIdentity { key, incarnation }, epoch).ok().map(|()| incarnation)
    }

    /// Returns the address of the key that the vote journal belongs to.
    pub(super) fn journal_key(&self) -> Option<Address> {
        let binding = if is_mutant("gen-3-any-key") { None } else { self.journal.notes.binding };
        match binding {
            Some(binding) => Some(binding.seat.key),
            // Prefer the next key: it may be the member's key by now, and the current key may have used this
            // incarnation long ago.
            None if self.journal.is_from_legacy_rejoin() => self.next_key.or(self.current_key),
            None => self.current_key,
        }
    }

    fn incarnation_of(&self, key: Address, epoch: Epoch) -> Option<u32> {
        if self.journal_key() == Some(key) {
            return Some(self.journal.header.incarnation);
        }
        self.may_inherit_journal(key, epoch).then_some(0)
    }

    /// Returns true if, in a key rotation, the new `key` may take over the existing vote journal. The journal
    /// must be older than any vote that the key could have cast in `epoch`; otherwise it might lack such a
    /// vote.
    fn may_inherit_journal(&self, key: Address, epoch: Epoch) -> bool {
        let JournalMetadata { header, notes } = self.journal;
        let is_older = match header.epoch {
            Some(named) => named < epoch,
            None => notes.binding.is_none() && header.incarnation == 0,
        };
        notes.next_key == Some(key) || (self.next_key == Some(key) && is_older)
    }

    /// Returns true if this validator is known to have signed a block that its data directory has no record
    /// of, which proves that the directory is an outdated backup. `voting_epoch` is an epoch in which the
    /// vote journal's owner is known to be a committee member.
    pub(super) fn is_outdated(&self, voting_epoch: Option<Epoch>) -> bool {
        self.seen_signatures.iter().any(|(key, (epoch, height))| {
            self.incarnation_of(*key, *epoch).is_some()
                && self.is_beyond_baseline(*epoch, *height, voting_epoch)
        })
    }

    /// Returns true if the block at `epoch` and `height` is newer than anything that this validator can have
    /// signed, according to its data directory. Its signature on such a block proves that the directory is
    /// outdated.
    pub(super) fn is_beyond_baseline(
        &self,
        epoch: Epoch,
        height: Height,
        voting_epoch: Option<Epoch>,
    ) -> bool {
        match self.baseline.epoch {
            Some(named) if epoch == named => self.baseline.height.is_some_and(|held| height > held),
            Some(named) => epoch > named,
            None if self.journal.is_from_legacy_rejoin() => {
                voting_epoch.is_some_and(|voting_epoch| epoch >= voting_epoch)
            }
            None => epoch >= self.journal.first_epoch(),
        }
    }
}
