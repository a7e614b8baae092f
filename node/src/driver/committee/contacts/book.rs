//! Stores each member's newest contact record, in memory and on disk.
//!
//! The file lets a restarted node find the members even if its configured peers are unavailable. It is only a
//! cache: a damaged file does not prevent startup, and the next write replaces it. Records from the file are
//! verified like records from the network.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use serde::{Deserialize, Serialize};
use synod_files::read;
use synod_network::LearntPeer;
use synod_types::committee::{EpochRecord, MEMBERS_LIMIT};
use synod_types::{B256, PublicKey, codec};

use super::statement::{ConnectedMembers, Contact, SignedContact};
use super::{ContactVerifier, OwnContact};

/// The name of the file in the data directory that stores the members' contact records.
const FILE: &str = "members.json";
/// The maximum size of the contacts file in bytes, which is enough for all members.
const FILE_LIMIT: usize = 512 * 1024;
/// The maximum size of a contacts request, in bytes.
const QUERY_LIMIT: usize = 4 * 1024;
/// The maximum size of a contacts response in bytes, which is enough for all members.
const ANSWER_LIMIT: usize = 128 * 1024;

/// A stored contact record of a committee member.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Known {
    signed: SignedContact,
    /// True if the record was relayed only over loopback connections, which means that the member runs on
    /// this machine.
    is_near: bool,
}

/// An entry in a contacts request: the version of a member's contact record that the requester already has.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
struct ContactVersion {
    member: PublicKey,
    counter: u64,
    is_near: bool,
}

/// The error for a response that is not a valid list of contact records.
#[derive(Debug, thiserror::Error)]
#[error("not a list of members' contacts")]
pub(in crate::driver::committee) struct MalformedContacts;

/// The store of the members' signed contact records. Clones share their state.
#[derive(Clone)]
pub(crate) struct Contacts(Arc<ContactStore>);

struct ContactStore {
    genesis: B256,
    own: Option<OwnContact>,
    path: PathBuf,
    /// Whether this node dials members that it learns of (`p2p.learn`).
    learns: bool,
    state: Mutex<ContactRecords>,
}

#[derive(Default)]
struct ContactRecords {
    /// The newest contact record of each current member.
    known: BTreeMap<PublicKey, Known>,
    /// True if the records have changed since the file was last written.
    is_unsaved: bool,
}

impl Contacts {
    /// Loads the contact records from the data directory.
    pub(crate) fn open(
        folder: &Path,
        genesis: B256,
        own: Option<OwnContact>,
        learns: bool,
        record: &EpochRecord,
    ) -> Self {
        let path = folder.join(FILE);
        let kept = if learns { read(&path) } else { Vec::new() };
        let rule = ContactVerifier { genesis, record };
        let known = kept.into_iter().filter(|known| rule.is_signed_by_member(&known.signed));
        let known = known.map(|known| (known.signed.contact.member, known)).collect();
        let state = Mutex::new(ContactRecords { known, is_unsaved: false });
        Self(Arc::new(ContactStore { genesis, own, path, learns, state }))
    }

    fn state(&self) -> MutexGuard<'_, ContactRecords> {
        self.0.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the stored contact record of a member.
    pub(in crate::driver::committee) fn find(&self, member: &PublicKey) -> Option<Contact> {
        self.state().known.get(member).map(|known| known.signed.contact.clone())
    }

    /// Returns true if this node holds the member's validator key, even if it lacks the vote journal.
    pub(in crate::driver::committee) fn is_own(&self, member: &PublicKey) -> bool {
        self.0.own.as_ref().is_some_and(|own| own.keys.public() == Some(*member))
    }

    /// Removes the contact records of former members. If this node is a member, also updates and signs its
    /// own record.
    pub(super) fn update(&self, record: &EpochRecord, votes: bool, links: ConnectedMembers, now_ms: u64) {
        let mut state = self.state();
        let before = state.known.len();
        state.known.retain(|member, _| record.find(member).is_some());
        state.is_unsaved |= state.known.len() != before;
        let Some(own) = &self.0.own else { return };
        let Some(key) = own.keys.current().filter(|key| record.find(&key.public()).is_some()) else { return };
        let member = key.public();
        let mut contact = Contact::new(member, own.peer, own.current_addresses(), votes, links);
        let last = state.known.get(&member).map(|known| &known.signed.contact);
        if last.is_some_and(|last| last.has_same_content(&contact)) {
            return;
        }
        // Follow the clock: if this node has lost its disk, peers may still hold a record with a higher
        // counter than it knows of.
        contact.counter = last.map_or(0, |last| last.counter.saturating_add(1)).max(now_ms);
        state.is_unsaved |= last.is_none_or(|last| !last.has_same_location(&contact));
        let signed = SignedContact::new(contact, &key, self.0.genesis);
        state.known.insert(member, Known { signed, is_near: true });
    }

    /// Encodes a contacts request, which lists the record versions that this node already has.
    pub(in crate::driver) fn query(&self) -> Vec<u8> {
        let has = |(member, known): (&PublicKey, &Known)| ContactVersion {
            member: *member,
            counter: known.signed.contact.counter,
            is_near: known.is_near,
        };
        codec::encode(&self.state().known.iter().map(has).collect::<Vec<ContactVersion>>())
    }

    /// Responds to a contacts request with the records that the requester lacks. Returns `None` if the
    /// request is malformed.
    pub(in crate::driver::committee) fn answer(&self, query: &[u8], over_loopback: bool) -> Option<Vec<u8>> {
        let has = codec::decode::<Vec<ContactVersion>, QUERY_LIMIT>(query).ok()?;
        let has: BTreeMap<PublicKey, (u64, bool)> =
            has.into_iter().map(|has| (has.member, (has.counter, has.is_near))).collect();
        let lacks = |known: &&Known| {
            let here = (known.signed.contact.counter, known.is_near && over_loopback);
            has.get(&known.signed.contact.member).is_none_or(|there| *there < here)
        };
        let state = self.state();
        let missing: Vec<&Known> = state.known.values().filter(lacks).collect();
        Some(codec::encode(&missing))
    }

    /// Stores the contact records in a peer's response. Records that are not valid for the current committee
    /// are skipped, since the peer may be in another epoch.
    ///
    /// # Errors
    /// Returns [`MalformedContacts`] if the response cannot be decoded or has too many records.
    pub(in crate::driver::committee) fn merge_response(
        &self,
        answer: &[u8],
        over_loopback: bool,
        record: &EpochRecord,
    ) -> Result<(), MalformedContacts> {
        let received = codec::decode::<Vec<Known>, ANSWER_LIMIT>(answer).map_err(|_| MalformedContacts)?;
        if received.len() > MEMBERS_LIMIT {
            return Err(MalformedContacts);
        }
        let rule = ContactVerifier { genesis: self.0.genesis, record };
        for mut known in received {
            known.is_near &= over_loopback;
            self.merge_record(known, rule);
        }
        Ok(())
    }

    fn merge_record(&self, received: Known, rule: ContactVerifier<'_>) {
        let member = received.signed.contact.member;
        let is_news = |here: Option<&Known>| match here {
            None => true,
            Some(here) if here.signed == received.signed => received.is_near && !here.is_near,
            Some(here) => here.signed.contact.counter < received.signed.contact.counter,
        };
        // Verify the signature only for new records, and without holding the lock.
        if !is_news(self.state().known.get(&member)) || !rule.is_signed_by_member(&received.signed) {
            return;
        }
        let mut state = self.state();
        let here = state.known.get(&member);
        if is_news(here) {
            let is_moved =
                here.is_none_or(|here| !here.signed.contact.has_same_location(&received.signed.contact));
            state.is_unsaved |= is_moved;
            state.known.insert(member, received);
        }
    }

    /// Returns true if this node holds the validator key of a member in `record`.
    pub(in crate::driver::committee) fn is_member(&self, record: &EpochRecord) -> bool {
        record.members.iter().any(|member| self.is_own(&member.key))
    }

    /// Returns the members that this node should stay connected to.
    pub(super) fn peers_to_connect(&self) -> Vec<LearntPeer> {
        if !self.0.learns {
            return Vec::new();
        }
        let state = self.state();
        let others = state.known.values().filter(|known| !self.is_own(&known.signed.contact.member));
        others
            .map(|Known { signed, is_near }| LearntPeer {
                name: signed.contact.peer(),
                endpoints: signed.contact.endpoints(),
                is_near: *is_near,
            })
            .collect()
    }

    /// Returns true if any member's address has changed since the file was last written.
    pub(super) fn is_unsaved(&self) -> bool {
        self.0.learns && self.state().is_unsaved
    }

    /// Writes the contact records to disk. After a failure, they stay marked as unsaved.
    pub(super) fn save(&self) -> io::Result<()> {
        let known: Vec<Known> = {
            let mut state = self.state();
            state.is_unsaved = false;
            state.known.values().cloned().collect()
        };
        write(&self.0.path, &known).inspect_err(|_| self.state().is_unsaved = true)
    }
}

fn read(path: &Path) -> Vec<Known> {
    if !path.exists() {
        return Vec::new();
    }
    read::read_json::<Vec<Known>>(path, FILE_LIMIT).unwrap_or_else(|error| {
        tracing::warn!(%error, "the stored addresses of members are damaged: the node learns them again from \
                                peers");
        Vec::new()
    })
}

fn write(path: &Path, known: &[Known]) -> io::Result<()> {
    synod_files::write::replace(path, &serde_json::to_vec_pretty(known)?)
}
