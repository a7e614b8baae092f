//! Defines a simulated process: a replica, its storage and mempool, and its clock. A process runs an honest
//! or a Byzantine member.

use std::collections::{BTreeMap, VecDeque};

use synod_types::{BlockHash, Epoch, Height, Position, UnixMillis};

use super::application::Node;
use super::clocks::ClockReader;
use super::epochs::Memory;
use super::ordering::Simulated;
use super::sync::Fetching;
use synod_consensus_core::committee::given::GivenHeights;
use synod_consensus_core::committee::{Certificate, Committee, History, MemberIndex, Pickup, Signer};
use synod_consensus_core::journal::Frame;
use synod_consensus_core::protocol::Peer;
use synod_consensus_core::random::Random;
use synod_consensus_core::replica::Replica;
use synod_consensus_core::time::Time;
use synod_types::codec::encoded_length;

/// A simulated process that runs one committee member.
pub(super) struct Process<N, P: Simulated> {
    pub(super) member: MemberIndex,
    /// The member's signing key.
    pub(super) voice: Signer,
    /// The member's signing key, or `None` while it may not vote. A member that has lost its disk cannot vote
    /// until the committee readmits it.
    pub(super) signer: Option<Signer>,
    /// The committee of the process's current epoch.
    pub(super) committee: Committee,
    /// The incarnation (rejoin count) and epoch that the vote journal belongs to, or `None` after the disk
    /// was lost.
    pub(super) memory: Option<Memory>,
    /// The size in bytes of the journal records written since the last compaction. After a restart, all
    /// records count.
    pub(super) journal_bytes: usize,
    /// The number of slots that the process restored from its journal, until it first trims them.
    pub(super) replayed_slots: usize,
    /// True from an injected sync failure until the next successful sync of the journal.
    pub(super) has_failed_sync: bool,
    /// True if the process has handled an input since it started.
    pub(super) has_stepped: bool,
    /// The durable certificates of the last blocks of past epochs.
    pub(super) ends: BTreeMap<Epoch, Certificate>,
    /// When this process last sent a catch-up response to each member that was in a different epoch. Used for
    /// rate limiting.
    pub(super) shown: BTreeMap<Peer, Time>,
    /// The adversary that alters a Byzantine member's messages, or `None` for an honest member.
    pub(super) liar: Option<P::Liar>,
    /// The running replica, or `None` while the process is down.
    pub(super) replica: Option<Replica<P>>,
    pub(super) node: N,
    /// The offset of the process's wall clock from true time, in milliseconds.
    pub(super) clock_ms: i64,
    pub(super) clock_reader: ClockReader,
    /// A counter that increases whenever the simulated process crashes or starts. Scheduled events carry it,
    /// so that events from before a restart are ignored.
    pub(super) run: u32,
    pub(super) wake: Option<Time>,
    pub(super) paused_until: Time,
    pub(super) sync_us: u64,
    /// The end of a simulated ledger hang, during which no block completes and no payload is built. The rest
    /// of the process keeps running.
    pub(super) hangs_until: Time,
    /// The blocks that are appended but not yet durable.
    pub(super) written: VecDeque<(Position, BlockHash)>,
    pub(super) syncing: Option<usize>,
    pub(super) fetching: Option<Fetching>,
    /// The votes and promises that a simulated process has sent, and must still remember after a crash (A10).
    pub(super) sent: P::Sent,
    /// The blocks that the process has attested, by height.
    pub(super) attested: BTreeMap<Height, BlockHash>,
    /// The configuration with which the process last started.
    pub(super) config: Option<P::Config>,
    /// How long the process waits before it proposes transactions that were submitted to other nodes.
    pub(super) pickup: Pickup,
    /// The blocks that a test network's gateway has given to the process.
    pub(super) given: Option<GivenHeights>,
}

impl<N: Node<Record = P::Record>, P: Simulated> Process<N, P> {
    pub(super) fn new(
        signer: Signer,
        committee: Committee,
        liar: Option<P::Liar>,
        node: N,
        sync_us: u64,
    ) -> Self {
        Self {
            member: signer.index(),
            voice: signer.clone(),
            signer: Some(signer),
            memory: Some(Memory { incarnation: 0, epoch: Some(committee.epoch()) }),
            committee,
            journal_bytes: 0,
            replayed_slots: 0,
            has_failed_sync: false,
            has_stepped: false,
            ends: BTreeMap::new(),
            shown: BTreeMap::new(),
            liar,
            replica: None,
            node,
            clock_ms: 0,
            clock_reader: ClockReader::new(UnixMillis(0), Time(0)),
            run: 0,
            wake: None,
            paused_until: Time(0),
            hangs_until: Time(0),
            sync_us,
            written: VecDeque::new(),
            syncing: None,
            fetching: None,
            sent: P::Sent::default(),
            attested: BTreeMap::new(),
            config: None,
            pickup: Pickup::default(),
            given: None,
        }
    }

    pub(super) fn is_honest(&self) -> bool {
        self.liar.is_none()
    }

    /// True if the process is a committee member in its current epoch.
    pub(super) fn is_member(&self) -> bool {
        self.committee.member(self.member.peer()).is_some()
    }

    pub(super) fn has_blocks(&self) -> bool {
        self.node.length() > 0
    }

    /// Returns the height of the newest certificate that the process knows, or 0 while it is down.
    pub(super) fn certified_height(&self) -> u64 {
        let common = self.replica.as_ref().map(|replica| replica.protocol().common());
        common.map_or(0, |common| common.height(common.certified_slot()).0)
    }

    pub(super) fn start(
        &mut self,
        config: P::Config,
        has_ended: bool,
        seed: u64,
        now: Time,
        wall: UnixMillis,
    ) {
        let proof = self.node.proof();
        let records = self.node.records();
        self.journal_bytes = Self::bytes_of(&records);
        self.has_stepped = false;
        self.run += 1;
        self.wake = None;
        let history = History { has_ended, ..self.node.history(&self.committee) };
        self.config = Some(config.clone());
        let replica = Replica::<P>::recover(config, records, history, &proof, seed, now, wall);
        self.replayed_slots = replica.protocol().slots();
        self.replica = Some(replica);
    }

    /// Returns the size of the journal records as the protocol counts it towards compaction. Four bytes are
    /// subtracted per record, because a record may be wrapped with a protocol tag that the protocol itself
    /// never sees.
    fn bytes_of(records: &[P::Record]) -> usize {
        records.iter().map(|record| encoded_length(record) - 4).sum()
    }

    /// Writes a batch of records to the simulated vote journal, and tracks the journal's size.
    pub(super) fn write_journal_frame(&mut self, frame: Frame<P::Record>) {
        let bytes = Self::bytes_of(&frame.records);
        self.journal_bytes = if frame.restates { 0 } else { self.journal_bytes + bytes };
        self.node.write(frame);
    }

    pub(super) fn power_cut(&mut self, random: &mut Random) {
        self.replica = None;
        self.run += 1;
        self.node.power_cut(random);
        self.written.clear();
        self.syncing = None;
        self.fetching = None;
        self.pickup = Pickup::default();
        self.given = None;
    }
}
