//! Starts the threads of a benchmark member. They are those of a committee node, with a payload log in place
//! of the ledger.

use std::sync::Arc;
use std::thread::JoinHandle;

use alloy_primitives::Bytes;
use crossbeam_channel::{Receiver, Sender, bounded};
use synod_consensus_core::agreement::{Agreement, Config as Rules, Record};
use synod_consensus_core::committee::{
    Certificate, Committee, FaultModel, History, InvalidPayload, MemberIndex, Payload, Validity,
};
use synod_consensus_core::{Durable, Input, Replica};
use synod_log::{LogOptions, Salt};
use synod_network::{GossipId, Network, NetworkEvents, PeerName, Verdict};
use synod_types::genesis::Ordering;
use synod_types::{Genesis, Height, SecretKey};
use tokio::sync::watch;

use super::calls::{ClientRequests, PAYLOAD_BYTES, RpcParts};
use super::log::{self, Appender};
use super::outlet::BenchOutlet;
use crate::config::{Config, RpcConfig};
use crate::driver::clock::Clock;
use crate::driver::committee::catch_up::serving::QUERIES;
use crate::driver::committee::changes::candidates::SeatResponder;
use crate::driver::committee::changes::capabilities::CapabilityReporter;
use crate::driver::committee::contacts::Contacts;
use crate::driver::committee::epoch::{EpochHistory, EpochState, SharedEpoch};
use crate::driver::committee::proofs::certificates::CertificateStore;
use crate::driver::committee::proofs::evidence::EvidenceFolder;
use crate::driver::committee::seat::keys::OwnKeys;
use crate::driver::committee::seat::vote_journal::VoteJournal;
use crate::driver::committee::seat::{OpenedSeat, OwnSeat};
use crate::driver::committee::wire::{CommitteeReader, CommitteeWriter};
use crate::driver::error::{NodeError, random_bytes};
use crate::driver::intake::TransactionHandler;
use crate::driver::ordering::{self, DemandBoard, OrderingInbox, OrderingThread};
use crate::driver::peers::PeerTable;
use crate::driver::stop::StopHandle;
use crate::driver::storage::disk::{NodeDisk, open_disk};

/// The capacity of the log thread's task queue.
const LOG_TASKS: usize = 256;

/// The shared configuration and handles from which a benchmark node's threads are set up.
pub(super) struct BenchWiring<'a> {
    pub(super) config: &'a Config,
    pub(super) genesis: &'a Genesis,
    pub(super) network: &'a Network,
    pub(super) clock: Clock,
    pub(super) stop: &'a StopHandle,
}

impl BenchWiring<'_> {
    /// Opens the logs and starts the threads. Returns what the RPC needs, and the threads.
    pub(super) fn start(
        &self,
        committee: Committee,
        validator: Option<&SecretKey>,
        events: NetworkEvents,
    ) -> Result<(RpcParts, Vec<JoinHandle<()>>), NodeError> {
        let keys = validator.cloned().map_or_default(OwnKeys::of);
        let OpenedSeat { journal, records, signer, .. } =
            OwnSeat::new(self.config.folder.clone(), self.config.storage.sync, keys)
                .enter_epoch(&committee, Height(0))?;
        let (certificates, unwritten) = self.open_certificates()?;
        let rules = Rules::new(committee, signer, Arc::new(LengthValidator), &self.genesis.limits)?;

        let (inputs, inbox) = ordering::queues::<Agreement>();
        let (tasks, waiting) = bounded(LOG_TASKS);
        let shared_epoch = SharedEpoch::new(EpochState::new(rules.clone(), inputs.network));
        let calls = Arc::new(self.client_requests(&rules, inputs.demand));
        let appender = self.appender(&rules, Arc::clone(&calls), inputs.answers.clone())?;
        let outlet = BenchOutlet {
            writer: CommitteeWriter { network: self.network.clone(), shared_epoch: shared_epoch.clone() },
            tasks,
            assembled: None,
            answers: inputs.answers,
            certificates: certificates.clone(),
            calls: Arc::clone(&calls),
            stop: self.stop.clone(),
        };
        let ordering = self.ordering_thread(rules, journal, records, outlet, inbox)?;
        let reader = self.reader(events, shared_epoch.clone(), certificates.clone());

        let threads = vec![
            appender.spawn(waiting, self.stop.clone()).map_err(NodeError::System)?,
            ordering.spawn().map_err(NodeError::System)?,
            reader.spawn().map_err(NodeError::System)?,
            certificates.spawn(unwritten, self.stop.clone()).map_err(NodeError::System)?,
        ];
        Ok((RpcParts { calls, network: self.network.clone(), shared_epoch }, threads))
    }

    fn open_certificates(&self) -> Result<(CertificateStore<NodeDisk>, Receiver<Certificate>), NodeError> {
        let disk = open_disk(&self.config.folder.join("certificates"), self.config.storage.sync)?;
        CertificateStore::open(disk, LogOptions::votes(Salt(random_bytes()?)))
            .map_err(NodeError::Certificates)
    }

    fn client_requests(&self, rules: &Rules, board: DemandBoard) -> ClientRequests {
        // View 0 belongs to member 0. Where leaders are elected, there is none at first.
        let first = (rules.committee().record().model == FaultModel::Byzantine).then_some(MemberIndex(0));
        let calls = ClientRequests::new(board, self.clock, rules.me(), first);
        if self.genesis.ordering == Ordering::EPaxos { calls.without_leader() } else { calls }
    }

    fn appender(
        &self,
        rules: &Rules,
        calls: Arc<ClientRequests>,
        answers: Sender<Input<Agreement>>,
    ) -> Result<Appender, NodeError> {
        let path = self.config.folder.join(log::FOLDER);
        let disk = open_disk(&path, self.config.storage.sync)?;
        let appender =
            Appender::create(disk, Salt(random_bytes()?), calls, rules.committee().record().model, answers)
                .map_err(|error| NodeError::Folder { path, problem: error.to_string() })?;
        Ok(if self.genesis.ordering == Ordering::FastPaxos {
            appender.without_delayed_syncs()
        } else {
            appender
        })
    }

    fn ordering_thread(
        &self,
        rules: Rules,
        journal: VoteJournal,
        records: Vec<Record>,
        outlet: BenchOutlet,
        inbox: OrderingInbox<Agreement>,
    ) -> Result<OrderingThread<Agreement, VoteJournal, BenchOutlet>, NodeError> {
        let durable = Durable::proven_by(&journal);
        let seed = u64::from_be_bytes(random_bytes()?);
        let clock = self.clock;
        let replica =
            Replica::recover(rules, records, History::default(), &durable, seed, clock.now(), clock.wall());
        Ok(OrderingThread {
            status: watch::Sender::new(replica.status()),
            replica,
            journal: Some(journal),
            outlet,
            inbox,
            clock,
            stop: self.stop.clone(),
            // There is only one epoch.
            successor: Box::new(|_| None),
        })
    }

    fn reader(
        &self,
        events: NetworkEvents,
        shared_epoch: SharedEpoch,
        certificates: CertificateStore<NodeDisk>,
    ) -> CommitteeReader<NoTransactions, OneEpoch> {
        let folder = &self.config.folder;
        // Discovery is off: all members are configured as peers, and only consensus is measured.
        let contacts = Contacts::open(
            folder,
            self.genesis.hash(),
            None,
            false,
            shared_epoch.current().committee().record(),
        );
        CommitteeReader {
            capabilities: CapabilityReporter::new(
                shared_epoch.clone(),
                self.network.clone(),
                RpcConfig::default(),
            ),
            events,
            network: self.network.clone(),
            shared_epoch,
            epochs: OneEpoch(certificates),
            // No member can fetch blocks, so none is helped to catch up.
            peer_events: bounded(0).0,
            contacts,
            evidence_folder: EvidenceFolder::of(folder),
            heights: PeerTable::default(),
            seats: SeatResponder::new(OwnSeat::default(), self.genesis.hash(), self.network.name()),
            transactions: NoTransactions(self.network.clone()),
            // No thread serves blocks, so block requests are rejected.
            queries: bounded(QUERIES).0,
            clock: self.clock,
        }
    }
}

/// The benchmark's payload validator, which accepts a timestamp followed by one or more fixed-length items.
#[derive(Debug)]
struct LengthValidator;

impl Validity for LengthValidator {
    fn check(&self, payload: &Payload) -> Result<(), InvalidPayload> {
        let content = payload.bytes().len().saturating_sub(8);
        let is_whole = content > 0 && content.is_multiple_of(PAYLOAD_BYTES);
        if is_whole { Ok(()) } else { Err(InvalidPayload::PartialItem(content)) }
    }
}

/// A transaction handler that ignores all input, because the benchmark has no transactions.
struct NoTransactions(Network);

impl TransactionHandler for NoTransactions {
    fn on_mempool_request(&self, _: &[u8]) -> Option<Bytes> {
        None
    }

    fn on_direct_batch(&self, _: PeerName, _: Vec<Bytes>) {}

    fn on_gossip(&self, id: GossipId, _from: PeerName, _data: Bytes) {
        self.0.report(id, Verdict::Ignore);
    }
}

/// The epoch history of a benchmark member, whose committee never changes.
struct OneEpoch(CertificateStore<NodeDisk>);

impl EpochHistory for OneEpoch {
    fn newest(&self) -> Option<Certificate> {
        self.0.newest()
    }

    fn tip(&self) -> Height {
        self.newest().map_or(Height(0), |newest| newest.statement.height)
    }
}
