//! Shares the current epoch, and the history of past epochs, between the node's threads.
//!
//! Everything that depends on the committee is in one [`EpochState`], which is replaced atomically. A thread
//! that verifies a message takes the committee, the consensus thread's queue and the member table from the
//! same instance. A message verified for one committee therefore never reaches another committee's replica.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, PoisonError, RwLock};

use crossbeam_channel::Sender;
use synod_api::types::WeakestView;
use synod_consensus_core::Input;
use synod_consensus_core::agreement::{Agreement, Config};
use synod_consensus_core::committee::{Certificate, Committee, Succession};
use synod_types::committee::EpochRecord;
use synod_types::{B256, Epoch, Height};

use super::input_queue::InputQueue;
use super::members::MemberPeers;
use super::proofs::certificates::CertificateStore;
use crate::driver::chain::SharedChain;
use crate::driver::storage::disk::NodeDisk;

/// The committee-dependent state of one epoch.
#[derive(Debug)]
pub(crate) struct EpochState {
    /// The committee, and this node's signer if it is a member.
    pub(crate) config: Config,
    /// The mapping between connected peers and committee members.
    pub(crate) members: MemberPeers,
    /// The input queue of this epoch's consensus replica.
    pub(in crate::driver) ordering: InputQueue,
}

impl EpochState {
    pub(crate) fn new(config: Config, ordering: Sender<Input<Agreement>>) -> Self {
        let members = MemberPeers::new(config.committee().clone());
        Self { config, members, ordering: InputQueue::new(ordering) }
    }

    pub(crate) fn committee(&self) -> &Committee {
        self.config.committee()
    }

    pub(in crate::driver) fn epoch(&self) -> Epoch {
        self.config.committee().epoch()
    }
}

/// A shared handle to the current epoch's state. When a new epoch begins, all clones switch to it.
#[derive(Debug, Clone)]
pub(crate) struct SharedEpoch(Arc<RwLock<Arc<EpochState>>>);

impl SharedEpoch {
    pub(crate) fn new(current: EpochState) -> Self {
        Self(Arc::new(RwLock::new(Arc::new(current))))
    }

    /// Returns the current epoch's state. The epoch may end at any time after the call.
    pub(crate) fn current(&self) -> Arc<EpochState> {
        Arc::clone(&self.0.read().unwrap_or_else(PoisonError::into_inner))
    }

    /// Switches all clones of this handle to the next epoch.
    pub(in crate::driver) fn begin(&self, next: EpochState) {
        *self.0.write().unwrap_or_else(PoisonError::into_inner) = Arc::new(next);
    }
}

/// Provides this node's newest certificates and its height, without using the disk.
pub(crate) trait EpochHistory: Send + 'static {
    /// Returns the newest finality certificate.
    fn newest(&self) -> Option<Certificate>;
    /// Returns the newest finality certificate if it belongs to `epoch`. It can belong to a later epoch than the
    /// current one, because a node that has lost its blocks passes through all epochs again.
    fn newest_if_in(&self, epoch: Epoch) -> Option<Certificate> {
        self.newest().filter(|newest| newest.statement.position.epoch == epoch)
    }

    /// Returns, for each member, the highest certificate that contains its signature.
    fn newest_of_each_signer(&self) -> Vec<Certificate> {
        self.newest().into_iter().collect()
    }

    /// Returns the height of the chain tip.
    fn tip(&self) -> Height;
}

/// Provides what a peer in an earlier epoch needs. The call reads the disk.
pub(in crate::driver) trait EarlierEpochs: EpochHistory {
    /// Returns the certificate of an epoch's last block.
    fn end_of(&self, epoch: Epoch) -> Option<Certificate>;
}

/// The history of epochs and their committees, read from this node's block log and certificates.
pub(crate) struct StoredEpochs {
    chain: Arc<SharedChain>,
    certificates: CertificateStore<NodeDisk>,
    /// Proofs of earlier committee changes, kept because their blocks may not be stored on this node.
    inherited: Arc<RwLock<Arc<[Succession]>>>,
}

impl Clone for StoredEpochs {
    fn clone(&self) -> Self {
        Self {
            chain: Arc::clone(&self.chain),
            certificates: self.certificates.clone(),
            inherited: Arc::clone(&self.inherited),
        }
    }
}

impl StoredEpochs {
    pub(crate) fn new(
        chain: Arc<SharedChain>,
        certificates: CertificateStore<NodeDisk>,
        inherited: Vec<Succession>,
    ) -> Self {
        Self { chain, certificates, inherited: Arc::new(RwLock::new(inherited.into())) }
    }

    fn find_inherited(&self, is_wanted: impl Fn(&EpochRecord) -> bool) -> Option<Succession> {
        self.inherited
            .read()
            .unwrap_or_else(PoisonError::into_inner)
            .iter()
            .find(|end| is_wanted(&end.next))
            .cloned()
    }

    /// Caches and returns the proofs of all committee changes up to `height`, before their blocks are pruned.
    /// Returns `None` if a certificate is missing.
    pub(in crate::driver) fn inherit_up_to(&self, height: Height) -> Option<Vec<Succession>> {
        let ends = self.successions(self.records().find(|record| record.base <= height)?.epoch)?;
        self.inherit(ends.clone());
        Some(ends)
    }

    /// Caches verified proofs of the committee changes since the genesis, unless more are already cached.
    pub(in crate::driver) fn inherit(&self, ends: Vec<Succession>) {
        let mut inherited = self.inherited.write().unwrap_or_else(PoisonError::into_inner);
        if ends.len() > inherited.len() {
            *inherited = ends.into();
        }
    }

    /// Returns the records of all epochs, newest first, starting with the epoch of the next block.
    pub(in crate::driver) fn records(&self) -> impl Iterator<Item = EpochRecord> {
        let reader = self.chain.reader();
        let mut next = reader.record_after(&reader.head());
        std::iter::from_fn(move || {
            let record = next.take()?;
            next = self.record_before(&record);
            Some(record)
        })
    }

    /// Returns the record of the epoch that precedes `record`, or `None` for the first epoch.
    pub(super) fn record_before(&self, record: &EpochRecord) -> Option<EpochRecord> {
        let reader = self.chain.reader();
        let before = Epoch(record.epoch.0.checked_sub(1)?);
        let inherited = || {
            self.find_inherited(|next| next.epoch == before)
                .map(|end| end.next)
                .or_else(|| reader.rules().committee.clone().filter(|first| first.epoch == before))
        };
        reader.record_before(record).ok().flatten().or_else(inherited)
    }

    /// Returns the record (members and protocol) of an epoch.
    pub(in crate::driver) fn record(&self, epoch: Epoch) -> Option<EpochRecord> {
        self.records().find(|record| record.epoch == epoch)
    }

    /// Returns the committees of the given epochs, omitting epochs that this node does not know.
    pub(super) fn committees(
        &self,
        genesis: B256,
        epochs: impl Iterator<Item = Epoch>,
    ) -> BTreeMap<Epoch, Committee> {
        let wanted: BTreeSet<Epoch> = epochs.collect();
        let records = self.records().filter(|record| wanted.contains(&record.epoch));
        let committees = records.filter_map(|record| Committee::new(genesis, record).ok());
        committees.map(|committee| (committee.epoch(), committee)).collect()
    }

    /// Returns the earliest epoch, up to `epoch`, that used a consensus protocol without Byzantine fault
    /// tolerance. Each committee signs the handover to the next one. Every later finality proof therefore
    /// relies on the honesty of that epoch's members, even if the network now runs PBFT.
    pub(super) fn first_non_byzantine_epoch(&self, epoch: Epoch) -> Option<WeakestView> {
        let weak =
            self.records().filter(|record| record.epoch <= epoch && record.model.assumption().is_some());
        let record = weak.last()?;
        let assumes = record.model.assumption().unwrap_or_default().to_owned();
        Some(WeakestView { epoch: record.epoch.0, ordering: record.ordering, assumes })
    }

    /// Returns the certificate for exactly this height, if there is one.
    pub(in crate::driver) fn certificate_at(&self, height: Height) -> Option<Certificate> {
        let kept =
            self.certificates.covering(height).filter(|certificate| certificate.statement.height == height);
        kept.or_else(|| self.find_inherited(|next| next.base == height).map(|end| end.certificate))
    }

    /// Returns the proofs of all committee changes up to `epoch`, oldest first. Returns `None` if a
    /// certificate is missing.
    pub(crate) fn successions(&self, epoch: Epoch) -> Option<Vec<Succession>> {
        self.ends_of(Epoch(0)..epoch)
    }

    /// Returns the proofs of the committee changes that ended the given epochs, oldest first. Returns `None`
    /// if a proof is unavailable.
    pub(super) fn ends_of(&self, epochs: std::ops::Range<Epoch>) -> Option<Vec<Succession>> {
        let reader = self.chain.reader();
        let prove = |next: EpochRecord| {
            if let Some(end) = self.find_inherited(|known| known.epoch == next.epoch) {
                return Some(end);
            }
            let end = reader.end_before(&next).ok()??;
            let certificate = self.certificate_at(next.base)?;
            let header = end.block.header;
            let commitment = end.block.commitment;
            Some(Succession { header, commitment, certificate, next })
        };
        let later = self
            .records()
            .skip_while(|record| record.epoch > epochs.end)
            .take_while(|record| record.epoch > epochs.start);
        let mut ends: Vec<Succession> = later.map(prove).collect::<Option<_>>()?;
        ends.reverse();
        // The records end early if an epoch's last block cannot be read.
        let is_whole = match ends.first() {
            Some(first) => first.commitment.position.epoch == epochs.start,
            None => epochs.is_empty() || self.record(epochs.start).is_some(),
        };
        is_whole.then_some(ends)
    }
}

impl EpochHistory for StoredEpochs {
    fn newest(&self) -> Option<Certificate> {
        self.certificates.newest()
    }

    fn newest_of_each_signer(&self) -> Vec<Certificate> {
        self.certificates.newest_of_each_signer()
    }

    fn tip(&self) -> Height {
        self.chain.reader().head().height()
    }
}

impl EarlierEpochs for StoredEpochs {
    fn end_of(&self, epoch: Epoch) -> Option<Certificate> {
        let next = self.records().take_while(|record| record.epoch > epoch).last()?;
        let certificate = self.certificate_at(next.base)?;
        if next.epoch.0 == epoch.0.saturating_add(1) { Some(certificate) } else { None }
    }
}
