//! Starts consensus on a node whose network has a committee.

use std::sync::Arc;

use crossbeam_channel::{Receiver, Sender, bounded};
use synod_consensus_core::agreement::Agreement;
use synod_consensus_core::committee::{Certificate, EpochRecord};
use synod_consensus_core::{Input, Status};
use synod_ledger::Ledger;
use synod_ledger::snapshot::Snapshots;
use synod_network::{NetworkEvents, PeerName, Reply};
use synod_types::{Genesis, Height};
use tokio::sync::watch;
use tokio::task::AbortHandle;

use super::parts::{ConsensusHandles, ConsensusParts, ConsensusWorkers, prove_through};
use super::twin;
use crate::config::Config;
use crate::driver::answers::OrderingBackend;
use crate::driver::chain::SharedChain;
use crate::driver::committee::begin::{EpochStarter, StartedEpoch};
use crate::driver::committee::behind::OwnProgress;
use crate::driver::committee::catch_up::fetch::BlockFetcher;
use crate::driver::committee::catch_up::queries::SyncRequest;
use crate::driver::committee::catch_up::serving::{BlockServer, QUERIES};
use crate::driver::committee::changes::candidates::SeatResponder;
use crate::driver::committee::changes::capabilities::CapabilityReporter;
use crate::driver::committee::changes::readiness::ReadinessSurvey;
use crate::driver::committee::clocks::MemberClocks;
use crate::driver::committee::contacts::{ContactExchange, Contacts, OwnContact};
use crate::driver::committee::epoch::{EpochState, SharedEpoch, StoredEpochs};
use crate::driver::committee::execution::{CommitteeExecutor, CommitteeTask};
use crate::driver::committee::lag::LagTracker;
use crate::driver::committee::payload::checked::CheckedPayloads;
use crate::driver::committee::proofs::certificates::{CertificateStore, open_certificates};
use crate::driver::committee::proofs::epoch_ends::successions_from_snapshot;
use crate::driver::committee::proofs::evidence::EvidenceFolder;
use crate::driver::committee::proofs::fork_watch::ForkWatch;
use crate::driver::committee::reads::LinearisableReads;
use crate::driver::committee::roll_call::RollCall;
use crate::driver::committee::rpc_backend::CommitteeBackend;
use crate::driver::committee::seat::OwnSeat;
use crate::driver::committee::seat::copies::waiting_members::WaitingMembers;
use crate::driver::committee::seat::inquiry::{BackupInquiry, InquiryLatch};
use crate::driver::committee::seat::keys::OwnKeys;
use crate::driver::committee::seat::vote_journal::{SyncTimes, VoteJournal};
use crate::driver::committee::wire::dissent_log::DissentLog;
use crate::driver::committee::wire::evidence_sync::EvidenceSync;
use crate::driver::committee::wire::outlet::CommitteeOutlet;
use crate::driver::committee::wire::replies::CatchUpResponder;
use crate::driver::committee::wire::reply_thread::{PEER_EVENTS, PeerEvent, ReplyThread};
use crate::driver::committee::wire::round_trips::RoundTripProbe;
use crate::driver::committee::wire::{CommitteeReader, CommitteeWriter};
use crate::driver::committee::{byzantine, copy_wait};
use crate::driver::error::NodeError;
use crate::driver::execution::{COMMAND_QUEUE, ExecutionThread, LedgerCommand};
use crate::driver::intake::Intake;
use crate::driver::maintenance::proofs::FinalityProofs;
use crate::driver::maintenance::scrubber;
use crate::driver::ordering::{OrderingInbox, OrderingInputs, OrderingThread};
use crate::driver::shared::NodeHandles;
use crate::driver::stop::spawn_until_stop;
use crate::driver::storage::block_log::SharedBlocks;
use crate::driver::storage::disk::NodeDisk;
use crate::test_network::byzantine::ByzantineMember;

/// Starts the consensus thread, the ledger's thread, and the committee's supporting threads and tasks.
pub(in crate::driver) fn start(
    parts: ConsensusParts<'_>,
    keys: OwnKeys,
    inputs: OrderingInputs<Agreement>,
    inbox: OrderingInbox<Agreement>,
) -> Result<(ConsensusHandles, ConsensusWorkers), NodeError> {
    let ConsensusParts { config, genesis, shared, stores, events, .. } = parts;
    let byzantine = config.byzantine_member(genesis)?;
    let (certificates, unwritten) = open_certificates(&config.folder, config.storage.sync)?;
    let (journal_folder, twin) = twin::prepare_byzantine_node(byzantine, config, &shared.stop)?;
    let seat = OwnSeat::new(journal_folder, config.storage.sync, keys.clone());
    let wiring = CommitteeWiring::new(config, genesis, shared, keys, seat, certificates, stores.snapshots)?;

    let (waiting, inquiry_latch) = InquiryLatch::new();
    let starter = wiring.epoch_starter(inquiry_latch.clone());
    let started = starter.resume()?;
    let votes = started.config.signer().is_some();
    let shared_epoch = SharedEpoch::new(EpochState::new(started.config.clone(), inputs.network));
    if byzantine.is_none() {
        starter.begin_inquiry(&started)?;
    }

    let (commands, command_queue) = bounded(COMMAND_QUEUE);
    let (fetches, goals) = bounded(1);
    let (queries, asked) = bounded(QUERIES);
    let (peer_events, peer_event_queue) = bounded(PEER_EVENTS);
    let mut execution =
        wiring.execution_thread(&shared_epoch, stores.ledger, inputs.answers, command_queue)?;
    execution.worker.filter = byzantine.and_then(ByzantineMember::selection_filter);
    let block_server = BlockServer { byzantine, ..wiring.block_server(asked) };
    let outlet = wiring.outlet(&shared_epoch, commands.clone(), fetches);
    let ordering = wiring.ordering_thread(starter, started, outlet, inbox);
    let status = ordering.status.subscribe();
    let rpc_backend = wiring.rpc_backend(shared_epoch, inquiry_latch.clone());

    let mut tasks = wiring.spawn_tasks(&rpc_backend, status.clone(), commands.clone());
    let ordering = match byzantine {
        None => {
            let inquiry = wiring.backup_inquiry(&rpc_backend.shared_epoch).run(waiting);
            let stop = shared.stop.clone();
            tasks.push((
                "the task that asks peers for this member's signatures",
                tokio::spawn(inquiry).abort_handle(),
            ));
            // A voting member must not sign until peers have had a chance to reveal a restored backup.
            ordering.spawn_after(move || {
                if votes {
                    inquiry_latch.wait();
                }
                !stop.is_stopping()
            })
        }
        Some(member) => byzantine::spawn_ordering(member, ordering),
    };
    let mut threads = vec![
        execution.spawn().map_err(NodeError::System)?,
        ordering.map_err(NodeError::System)?,
        wiring.reader(&rpc_backend, events, queries, peer_events).spawn().map_err(NodeError::System)?,
        wiring
            .reply_thread(&rpc_backend.shared_epoch, peer_event_queue)
            .spawn()
            .map_err(NodeError::System)?,
        block_server.spawn().map_err(NodeError::System)?,
        wiring.block_fetcher(goals, commands.clone(), &rpc_backend).spawn().map_err(NodeError::System)?,
        wiring.certificates.spawn(unwritten, shared.stop.clone()).map_err(NodeError::System)?,
    ];
    threads.extend(twin);
    threads.extend(scrubber::spawn(
        config,
        shared,
        Arc::clone(&wiring.snapshots),
        Some(wiring.finality_proofs()),
    )?);
    let rpc_backend = OrderingBackend::Committee(Box::new(rpc_backend));
    Ok((
        ConsensusHandles { status, prove: prove_through(commands), rpc_backend },
        ConsensusWorkers { threads, tasks },
    ))
}

/// The shared configuration and handles from which a committee node's threads and tasks are set up.
struct CommitteeWiring<'a> {
    config: &'a Config,
    genesis: &'a Genesis,
    shared: &'a NodeHandles,
    keys: OwnKeys,
    seat: OwnSeat,
    certificates: CertificateStore<NodeDisk>,
    snapshots: Arc<Snapshots<NodeDisk>>,
    epochs: StoredEpochs,
    checked: CheckedPayloads,
    syncs: SyncTimes,
    clocks: MemberClocks,
    evidence_folder: EvidenceFolder,
    began_empty: bool,
}

impl<'a> CommitteeWiring<'a> {
    fn new(
        config: &'a Config,
        genesis: &'a Genesis,
        shared: &'a NodeHandles,
        keys: OwnKeys,
        seat: OwnSeat,
        certificates: CertificateStore<NodeDisk>,
        snapshots: Arc<Snapshots<NodeDisk>>,
    ) -> Result<Self, NodeError> {
        let inherited = successions_from_snapshot(&shared.chain, &snapshots, &certificates)?;
        let epochs = StoredEpochs::new(Arc::clone(&shared.chain), certificates.clone(), inherited);
        let checked = CheckedPayloads::new(shared.chain.reader().prefetcher());
        let syncs = SyncTimes::default();
        let began_empty = shared.chain.reader().head().height() == Height(0) && snapshots.newest().is_none();
        Ok(Self {
            config,
            genesis,
            shared,
            keys,
            seat,
            certificates,
            snapshots,
            epochs,
            checked,
            syncs,
            clocks: MemberClocks::new(shared.clock, shared.chain.reader().head().time()),
            evidence_folder: EvidenceFolder::of(&config.folder),
            began_empty,
        })
    }

    fn backup_inquiry(&self, shared_epoch: &SharedEpoch) -> BackupInquiry {
        let NodeHandles { chain, network, stop, .. } = self.shared;
        BackupInquiry {
            fork_watch: ForkWatch { chain: Arc::clone(chain), evidence_folder: self.evidence_folder.clone() },
            seat: self.seat.clone(),
            shared_epoch: shared_epoch.clone(),
            network: network.clone(),
            stop: stop.clone(),
        }
    }

    fn epoch_starter(&self, inquiry_latch: InquiryLatch) -> EpochStarter {
        EpochStarter {
            folder: self.config.folder.clone(),
            seat: self.seat.clone(),
            inquiry_latch,
            genesis: self.genesis.clone(),
            chain: Arc::clone(&self.shared.chain),
            certificates: self.certificates.clone(),
            epochs: self.epochs.clone(),
            intake: self.shared.intake.clone(),
            network: self.shared.network.clone(),
            checked: self.checked.clone(),
            limits: self.config.committee.limits(),
            syncs: self.syncs.clone(),
            clock: self.shared.clock,
        }
    }

    fn execution_thread(
        &self,
        shared_epoch: &SharedEpoch,
        ledger: Ledger<SharedBlocks<NodeDisk>>,
        answers: Sender<Input<Agreement>>,
        commands: Receiver<LedgerCommand<CommitteeTask>>,
    ) -> Result<ExecutionThread<CommitteeExecutor>, NodeError> {
        Ok(ExecutionThread {
            context: self.shared.ledger_context(ledger, answers),
            worker: CommitteeExecutor {
                keys: self.keys.clone(),
                reward_to: self.config.mining.reward_to,
                record: record_at_tip(&self.shared.chain)?,
                shared_epoch: shared_epoch.clone(),
                checked: self.checked.clone(),
                filter: None,
                clocks: self.clocks.clone(),
                postponed: None,
            },
            commands,
            stop: self.shared.stop.clone(),
        })
    }

    fn outlet(
        &self,
        shared_epoch: &SharedEpoch,
        commands: Sender<LedgerCommand<CommitteeTask>>,
        fetches: Sender<Certificate>,
    ) -> CommitteeOutlet {
        let NodeHandles { chain, intake, network, stop, .. } = self.shared;
        CommitteeOutlet {
            writer: CommitteeWriter { network: network.clone(), shared_epoch: shared_epoch.clone() },
            commands,
            fetches,
            chain: Arc::clone(chain),
            certificates: self.certificates.clone(),
            pool: Arc::clone(&intake.pool),
            demand: Arc::clone(&intake.demand),
            route: Arc::clone(&intake.route),
            evidence_folder: self.evidence_folder.clone(),
            inquiry: self.config.p2p.attack.is_none().then(|| self.backup_inquiry(shared_epoch)),
            dissent_log: DissentLog::default(),
            is_silenced: false,
            stop: stop.clone(),
        }
    }

    fn ordering_thread(
        &self,
        starter: EpochStarter,
        started: StartedEpoch,
        outlet: CommitteeOutlet,
        inbox: OrderingInbox<Agreement>,
    ) -> OrderingThread<Agreement, VoteJournal, CommitteeOutlet> {
        OrderingThread {
            status: watch::Sender::new(started.replica.status()),
            successor: starter.successor(outlet.writer.shared_epoch.clone(), outlet.writer.clone()),
            replica: started.replica,
            journal: Some(started.journal),
            outlet,
            inbox,
            clock: self.shared.clock,
            stop: self.shared.stop.clone(),
        }
    }

    /// Loads the members' contact records, and builds the committee-specific part of the RPC backend.
    fn rpc_backend(&self, shared_epoch: SharedEpoch, inquiry_latch: InquiryLatch) -> CommitteeBackend {
        let NodeHandles { chain, network, .. } = self.shared;
        let Config { folder, p2p, .. } = self.config;
        let own = Some(OwnContact::new(self.keys.clone(), p2p, network, &self.shared.nat));
        // A Byzantine test member connects only to its configured peers, which are on this machine.
        let learns = p2p.learn && p2p.attack.is_none();
        let contacts = Contacts::open(
            folder,
            self.genesis.hash(),
            own,
            learns,
            shared_epoch.current().committee().record(),
        );
        CommitteeBackend {
            reads: LinearisableReads::new(
                shared_epoch.clone(),
                self.epochs.clone(),
                Arc::clone(chain),
                network.clone(),
            ),
            readiness: ReadinessSurvey::new(
                shared_epoch.clone(),
                self.epochs.clone(),
                self.evidence_folder.clone(),
                network.clone(),
                self.seat.clone(),
                self.capabilities(&shared_epoch),
            ),
            roll_call: RollCall::default(),
            progress: OwnProgress::default(),
            lag: LagTracker::default(),
            waiting_members: WaitingMembers::default(),
            clocks: self.clocks.clone(),
            inquiry_latch,
            contacts,
            seat: self.seat.clone(),
            network: network.clone(),
            shared_epoch,
            epochs: self.epochs.clone(),
            certificates: self.certificates.clone(),
            snapshots: Arc::clone(&self.snapshots),
            evidence_count: self.evidence_folder.poll_count(),
            evidence_folder: self.evidence_folder.clone(),
        }
    }

    fn capabilities(&self, shared_epoch: &SharedEpoch) -> CapabilityReporter {
        CapabilityReporter::new(shared_epoch.clone(), self.shared.network.clone(), self.config.rpc.clone())
    }

    fn spawn_tasks(
        &self,
        rpc_backend: &CommitteeBackend,
        status: watch::Receiver<Status>,
        commands: Sender<LedgerCommand<CommitteeTask>>,
    ) -> Vec<(&'static str, AbortHandle)> {
        let NodeHandles { chain, network, stop, .. } = self.shared;
        let exchange = ContactExchange {
            contacts: rpc_backend.contacts.clone(),
            network: network.clone(),
            shared_epoch: rpc_backend.shared_epoch.clone(),
            seat: self.seat.clone(),
            waiting_members: rpc_backend.waiting_members.clone(),
            clock: self.shared.clock,
            stop: stop.clone(),
        };
        let evidence_sync = EvidenceSync {
            shared_epoch: rpc_backend.shared_epoch.clone(),
            epochs: self.epochs.clone(),
            evidence_folder: rpc_backend.evidence_folder.clone(),
            network: network.clone(),
            stop: stop.clone(),
        };
        let writer =
            CommitteeWriter { network: network.clone(), shared_epoch: rpc_backend.shared_epoch.clone() };
        let probe = RoundTripProbe {
            route: Arc::clone(&self.shared.intake.route),
            writer: writer.clone(),
            syncs: self.syncs.clone(),
            timeout_ms: self.config.committee.timeout.ms(),
            demand: Arc::clone(&self.shared.intake.demand),
            stop: stop.clone(),
        };
        let exchange = tokio::spawn(exchange.run()).abort_handle();
        let evidence_sync = tokio::spawn(evidence_sync.run()).abort_handle();
        let announcer =
            tokio::spawn(writer.announce_periodically(Arc::clone(chain), stop.clone())).abort_handle();
        let shared_epoch = &rpc_backend.shared_epoch;
        let lag =
            rpc_backend.lag.clone().run(shared_epoch.clone(), Arc::clone(chain), self.shared.peers.clone());
        let resume = move || commands.try_send(LedgerCommand::Task(CommitteeTask::ResumeProposal)).is_ok();
        let clocks = self.clocks.clone().run(shared_epoch.clone(), network.clone(), resume);
        let progress =
            rpc_backend.progress.clone().run(Arc::clone(chain), self.shared.intake.clone(), status);
        let waiting_members = rpc_backend.waiting_members.clone().run(shared_epoch.clone(), network.clone());
        let copy_wait = copy_wait::run(self.backup_inquiry(shared_epoch));
        vec![
            ("the task that looks for waiting members", spawn_until_stop(stop.clone(), waiting_members)),
            ("the task that checks a copied vote journal", spawn_until_stop(stop.clone(), copy_wait)),
            ("the task that checks whether this node keeps up", spawn_until_stop(stop.clone(), progress)),
            ("the task that reads the members' clocks", spawn_until_stop(stop.clone(), clocks)),
            ("the task that looks for lagging members", spawn_until_stop(stop.clone(), lag)),
            ("the task that exchanges the members' addresses", exchange),
            ("the task that announces this node's height to peers", announcer),
            ("the task that asks peers for evidence", evidence_sync),
            (
                "the task that looks for a next key",
                tokio::spawn(self.keys.clone().poll_replacements(network.clone(), stop.clone()))
                    .abort_handle(),
            ),
            ("the task that measures links and disks", tokio::spawn(probe.run()).abort_handle()),
        ]
    }

    fn reader(
        &self,
        rpc_backend: &CommitteeBackend,
        events: NetworkEvents,
        queries: Sender<(PeerName, SyncRequest, Reply)>,
        peer_events: Sender<(PeerName, PeerEvent)>,
    ) -> CommitteeReader<Intake, StoredEpochs> {
        CommitteeReader {
            events,
            network: self.shared.network.clone(),
            shared_epoch: rpc_backend.shared_epoch.clone(),
            epochs: self.epochs.clone(),
            peer_events,
            seats: SeatResponder::new(self.seat.clone(), self.genesis.hash(), self.shared.network.name()),
            capabilities: self.capabilities(&rpc_backend.shared_epoch),
            contacts: rpc_backend.contacts.clone(),
            evidence_folder: rpc_backend.evidence_folder.clone(),
            heights: self.shared.peers.clone(),
            transactions: self.shared.intake.clone(),
            queries,
            clock: self.shared.clock,
        }
    }

    fn reply_thread(
        &self,
        shared_epoch: &SharedEpoch,
        events: Receiver<(PeerName, PeerEvent)>,
    ) -> ReplyThread {
        ReplyThread {
            events,
            network: self.shared.network.clone(),
            shared_epoch: shared_epoch.clone(),
            epochs: self.epochs.clone(),
            responder: CatchUpResponder::default(),
        }
    }

    fn block_server(&self, queries: Receiver<(PeerName, SyncRequest, Reply)>) -> BlockServer {
        BlockServer {
            queries,
            chain: Arc::clone(&self.shared.chain),
            snapshots: Arc::clone(&self.snapshots),
            prunes: self.config.storage.prunes(),
            byzantine: None,
            stop: self.shared.stop.clone(),
        }
    }

    fn block_fetcher(
        &self,
        goals: Receiver<Certificate>,
        commands: Sender<LedgerCommand<CommitteeTask>>,
        rpc_backend: &CommitteeBackend,
    ) -> BlockFetcher {
        BlockFetcher {
            prunes: self.config.storage.prunes(),
            began_empty: self.began_empty,
            certificates: self.certificates.clone(),
            folder: self.config.folder.clone(),
            evidence_folder: rpc_backend.evidence_folder.clone(),
            inquiry: self.config.p2p.attack.is_none().then(|| self.backup_inquiry(&rpc_backend.shared_epoch)),
            goals,
            shared_epoch: rpc_backend.shared_epoch.clone(),
            chain: Arc::clone(&self.shared.chain),
            network: self.shared.network.clone(),
            heights: self.shared.peers.clone(),
            commands,
            snapshots: Arc::clone(&self.snapshots),
            sync: self.config.sync.clone(),
            runtime: tokio::runtime::Handle::current(),
            stop: self.shared.stop.clone(),
        }
    }

    fn finality_proofs(&self) -> FinalityProofs {
        FinalityProofs {
            folder: self.config.folder.clone(),
            chain: Arc::clone(&self.shared.chain),
            certificates: self.certificates.clone(),
            epochs: self.epochs.clone(),
        }
    }
}

fn record_at_tip(chain: &SharedChain) -> Result<EpochRecord, NodeError> {
    let reader = chain.reader();
    reader.record_after(&reader.head()).ok_or(NodeError::Ordering(reader.genesis().ordering))
}
