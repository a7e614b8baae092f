//! Starts consensus on a node whose network has a committee.

use std::collections::BTreeMap;
use std::sync::Arc;

use crossbeam_channel::{Receiver, Sender, bounded};
use synod_consensus_core::Input;
use synod_consensus_core::agreement::Agreement;
use synod_consensus_core::committee::{Certificate, EpochRecord};
use synod_ledger::Ledger;
use synod_ledger::snapshot::Snapshots;
use synod_types::{Genesis, Height};
use tokio::sync::watch;
use tokio::task::AbortHandle;

use super::parts::{Parts, Running, Workers, prove_through};
use super::twin;
use crate::config::Config;
use crate::driver::answers::OrderingBackend;
use crate::driver::chain::Chain;
use crate::driver::committee::begin::{Begun, EpochStarter};
use crate::driver::committee::catch_up::fetch::Fetching;
use crate::driver::committee::catch_up::queries::Query;
use crate::driver::committee::catch_up::serving::{QUERIES, Serving};
use crate::driver::committee::changes::outlook::Outlook;
use crate::driver::committee::changes::readiness::Readiness;
use crate::driver::committee::contacts::{ContactExchange, Contacts, Own};
use crate::driver::committee::epoch::{Current, Epochs, Now};
use crate::driver::committee::execution::{Executor, Task};
use crate::driver::committee::payload::checked::CheckedPayloads;
use crate::driver::committee::proofs::certificates::{Certificates, open_certificates};
use crate::driver::committee::proofs::epoch_ends::inherited;
use crate::driver::committee::proofs::evidence::EvidenceFolder;
use crate::driver::committee::reads::Reads;
use crate::driver::committee::roll_call::RollCall;
use crate::driver::committee::rpc_backend::CommitteeBackend;
use crate::driver::committee::seat::OwnSeat;
use crate::driver::committee::seat::inquiry::{Inquired, Inquiry};
use crate::driver::committee::seat::keys::OwnKeys;
use crate::driver::committee::seat::vote_journal::{SyncTimes, VoteJournal};
use crate::driver::committee::wire::dissent_log::DissentLog;
use crate::driver::committee::wire::evidence_sync::EvidenceSync;
use crate::driver::committee::wire::outlet::CommitteeOutlet;
use crate::driver::committee::wire::round_trips::RoundTripProbe;
use crate::driver::committee::wire::{Reader, Writer};
use crate::driver::error::NodeError;
use crate::driver::execution::{COMMAND_QUEUE, Command, ExecutionThread};
use crate::driver::intake::Intake;
use crate::driver::liar;
use crate::driver::maintenance::proofs::FinalityProofs;
use crate::driver::maintenance::scrubber;
use crate::driver::ordering::{Inbox, Inputs, OrderingThread};
use crate::driver::shared::Shared;
use crate::driver::storage::block_log::SharedBlocks;
use crate::driver::storage::disk::NodeDisk;
use crate::network::{NetworkEvents, PeerName, Reply};

/// Starts the consensus thread, the ledger's thread, and the committee's supporting threads and tasks.
pub(in crate::driver) fn start(
    parts: Parts<'_>,
    keys: OwnKeys,
    inputs: Inputs<Agreement>,
    inbox: Inbox<Agreement>,
) -> Result<(Running, Workers), NodeError> {
    let Parts { config, genesis, shared, stores, events, .. } = parts;
    let (certificates, unwritten) = open_certificates(&config.folder, config.storage.sync)?;
    let (journal_folder, twin) = twin::prepare(config, &shared.stop)?;
    let seat = OwnSeat::new(journal_folder, config.storage.sync, keys.clone());
    let wiring = Wiring::new(config, genesis, shared, keys, seat, certificates, stores.snapshots)?;

    let (waiting, inquired) = Inquired::new();
    let starter = wiring.starter(inquired.clone());
    let begun = starter.resume()?;
    let votes = begun.config.signer().is_some();
    let now = Now::new(Current::new(begun.config.clone(), inputs.network));
    if config.p2p.attack.is_none() {
        starter.begin_inquiry(&begun)?;
    }

    let (commands, command_queue) = bounded(COMMAND_QUEUE);
    let (fetches, goals) = bounded(1);
    let (queries, asked) = bounded(QUERIES);
    let kept = EvidenceFolder::of(&config.folder);
    let execution = wiring.execution(&now, stores.ledger, inputs.answers, command_queue)?;
    let outlet = wiring.outlet(&now, &kept, commands.clone(), fetches);
    let ordering = wiring.ordering(starter, begun, outlet, inbox);
    let status = ordering.status.subscribe();
    let rpc_backend = wiring.rpc_backend(now, kept, inquired.clone());

    let mut tasks = wiring.spawn_tasks(&rpc_backend);
    let ordering = match config.p2p.attack {
        None => {
            let inquiry = wiring.inquiry(&rpc_backend.now).run(waiting);
            let stop = shared.stop.clone();
            tasks.push((
                "the task that asks peers for this member's signatures",
                tokio::spawn(inquiry).abort_handle(),
            ));
            // A voting member must not sign until peers have had a chance to reveal a restored backup.
            ordering.spawn_after(move || {
                if votes {
                    inquired.wait();
                }
                !stop.is_stopping()
            })
        }
        Some(attack) => liar::spawn(ordering, attack),
    };
    let mut threads = vec![
        execution.spawn().map_err(NodeError::System)?,
        ordering.map_err(NodeError::System)?,
        wiring.reader(&rpc_backend, events, queries).spawn().map_err(NodeError::System)?,
        wiring.serving(asked).spawn().map_err(NodeError::System)?,
        wiring.fetching(goals, commands.clone(), &rpc_backend).spawn().map_err(NodeError::System)?,
        wiring.certificates.spawn(unwritten, shared.stop.clone()).map_err(NodeError::System)?,
    ];
    threads.extend(twin);
    threads.extend(scrubber::spawn(config, shared, Arc::clone(&wiring.snapshots), Some(wiring.past()))?);
    let rpc_backend = OrderingBackend::Committee(Box::new(rpc_backend));
    Ok((Running { status, prove: prove_through(commands), rpc_backend }, Workers { threads, tasks }))
}

/// The shared configuration and handles from which a committee node's threads and tasks are set up.
struct Wiring<'a> {
    config: &'a Config,
    genesis: &'a Genesis,
    shared: &'a Shared,
    keys: OwnKeys,
    seat: OwnSeat,
    certificates: Certificates<NodeDisk>,
    snapshots: Arc<Snapshots<NodeDisk>>,
    epochs: Epochs,
    checked: CheckedPayloads,
    syncs: SyncTimes,
    began_empty: bool,
}

impl<'a> Wiring<'a> {
    fn new(
        config: &'a Config,
        genesis: &'a Genesis,
        shared: &'a Shared,
        keys: OwnKeys,
        seat: OwnSeat,
        certificates: Certificates<NodeDisk>,
        snapshots: Arc<Snapshots<NodeDisk>>,
    ) -> Result<Self, NodeError> {
        let inherited = inherited(&shared.chain, &snapshots, &certificates)?;
        let epochs = Epochs::new(Arc::clone(&shared.chain), certificates.clone(), inherited);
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
            began_empty,
        })
    }

    fn inquiry(&self, now: &Now) -> Inquiry {
        let Shared { network, stop, .. } = self.shared;
        Inquiry { seat: self.seat.clone(), now: now.clone(), network: network.clone(), stop: stop.clone() }
    }

    fn starter(&self, inquired: Inquired) -> EpochStarter {
        EpochStarter {
            folder: self.config.folder.clone(),
            seat: self.seat.clone(),
            inquired,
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

    fn execution(
        &self,
        now: &Now,
        ledger: Ledger<SharedBlocks<NodeDisk>>,
        answers: Sender<Input<Agreement>>,
        commands: Receiver<Command<Task>>,
    ) -> Result<ExecutionThread<Executor>, NodeError> {
        Ok(ExecutionThread {
            context: self.shared.ledger_context(ledger, answers),
            worker: Executor {
                keys: self.keys.clone(),
                reward_to: self.config.mining.reward_to,
                record: record_at_tip(&self.shared.chain)?,
                now: now.clone(),
                checked: self.checked.clone(),
                filter: self.config.p2p.attack.and_then(liar::selection_filter),
            },
            commands,
            stop: self.shared.stop.clone(),
        })
    }

    fn outlet(
        &self,
        now: &Now,
        kept: &EvidenceFolder,
        commands: Sender<Command<Task>>,
        fetches: Sender<Certificate>,
    ) -> CommitteeOutlet {
        let Shared { chain, intake, network, stop, .. } = self.shared;
        CommitteeOutlet {
            writer: Writer { network: network.clone(), now: now.clone() },
            commands,
            fetches,
            chain: Arc::clone(chain),
            certificates: self.certificates.clone(),
            pool: Arc::clone(&intake.pool),
            demand: Arc::clone(&intake.demand),
            route: Arc::clone(&intake.route),
            kept: kept.clone(),
            inquiry: self.config.p2p.attack.is_none().then(|| self.inquiry(now)),
            dissent_log: DissentLog::default(),
            is_silenced: false,
            stop: stop.clone(),
        }
    }

    fn ordering(
        &self,
        starter: EpochStarter,
        begun: Begun,
        outlet: CommitteeOutlet,
        inbox: Inbox<Agreement>,
    ) -> OrderingThread<Agreement, VoteJournal, CommitteeOutlet> {
        OrderingThread {
            status: watch::Sender::new(begun.replica.status()),
            successor: starter.successor(outlet.writer.now.clone(), outlet.writer.clone()),
            replica: begun.replica,
            journal: Some(begun.journal),
            outlet,
            inbox,
            clock: self.shared.clock,
            stop: self.shared.stop.clone(),
        }
    }

    /// Loads the members' contact records, and builds the committee-specific part of the RPC backend.
    fn rpc_backend(&self, now: Now, kept: EvidenceFolder, inquired: Inquired) -> CommitteeBackend {
        let Shared { chain, network, .. } = self.shared;
        let Config { folder, p2p, .. } = self.config;
        let own = Some(Own::new(self.keys.clone(), p2p, network, &self.shared.nat));
        // A Byzantine test member connects only to its configured peers, which are on this machine.
        let learns = p2p.learn && p2p.attack.is_none();
        let contacts =
            Contacts::open(folder, self.genesis.hash(), own, learns, now.current().committee().record());
        CommitteeBackend {
            reads: Reads::new(now.clone(), self.epochs.clone(), Arc::clone(chain), network.clone()),
            readiness: Readiness::new(
                now.clone(),
                self.epochs.clone(),
                kept.clone(),
                network.clone(),
                self.seat.clone(),
                self.outlook(&now),
            ),
            roll_call: RollCall::default(),
            inquired,
            contacts,
            seat: self.seat.clone(),
            network: network.clone(),
            now,
            epochs: self.epochs.clone(),
            certificates: self.certificates.clone(),
            snapshots: Arc::clone(&self.snapshots),
            kept,
        }
    }

    fn outlook(&self, now: &Now) -> Outlook {
        Outlook::new(
            self.genesis,
            now.clone(),
            self.shared.network.clone(),
            self.config.rpc.tokens_file.is_some(),
        )
    }

    fn spawn_tasks(&self, rpc_backend: &CommitteeBackend) -> Vec<(&'static str, AbortHandle)> {
        let Shared { chain, network, stop, .. } = self.shared;
        let exchange = ContactExchange {
            contacts: rpc_backend.contacts.clone(),
            network: network.clone(),
            now: rpc_backend.now.clone(),
            clock: self.shared.clock,
            stop: stop.clone(),
        };
        let evidence_sync = EvidenceSync {
            now: rpc_backend.now.clone(),
            epochs: self.epochs.clone(),
            kept: rpc_backend.kept.clone(),
            network: network.clone(),
            stop: stop.clone(),
        };
        let writer = Writer { network: network.clone(), now: rpc_backend.now.clone() };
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
        let saying = tokio::spawn(writer.keep_saying(Arc::clone(chain), stop.clone())).abort_handle();
        vec![
            ("the task that exchanges the members' addresses", exchange),
            ("the task that announces this node's height to peers", saying),
            ("the task that asks peers for evidence", evidence_sync),
            (
                "the task that looks for a next key",
                tokio::spawn(self.keys.clone().watch(network.clone(), stop.clone())).abort_handle(),
            ),
            ("the task that measures links and disks", tokio::spawn(probe.run()).abort_handle()),
        ]
    }

    fn reader(
        &self,
        rpc_backend: &CommitteeBackend,
        events: NetworkEvents,
        queries: Sender<(PeerName, Query, Reply)>,
    ) -> Reader<Intake, Epochs> {
        Reader {
            events,
            network: self.shared.network.clone(),
            now: rpc_backend.now.clone(),
            epochs: self.epochs.clone(),
            shown: BTreeMap::new(),
            seat: self.seat.clone(),
            outlook: self.outlook(&rpc_backend.now),
            contacts: rpc_backend.contacts.clone(),
            kept: rpc_backend.kept.clone(),
            heights: self.shared.peers.clone(),
            transactions: self.shared.intake.clone(),
            queries,
        }
    }

    fn serving(&self, queries: Receiver<(PeerName, Query, Reply)>) -> Serving {
        Serving {
            queries,
            chain: Arc::clone(&self.shared.chain),
            snapshots: Arc::clone(&self.snapshots),
            falsified: liar::falsified(self.config.p2p.attack),
            stop: self.shared.stop.clone(),
        }
    }

    fn fetching(
        &self,
        goals: Receiver<Certificate>,
        commands: Sender<Command<Task>>,
        rpc_backend: &CommitteeBackend,
    ) -> Fetching {
        Fetching {
            began_empty: self.began_empty,
            certificates: self.certificates.clone(),
            folder: self.config.folder.clone(),
            kept: rpc_backend.kept.clone(),
            inquiry: self.config.p2p.attack.is_none().then(|| self.inquiry(&rpc_backend.now)),
            goals,
            now: rpc_backend.now.clone(),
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

    fn past(&self) -> FinalityProofs {
        FinalityProofs {
            folder: self.config.folder.clone(),
            chain: Arc::clone(&self.shared.chain),
            certificates: self.certificates.clone(),
            epochs: self.epochs.clone(),
        }
    }
}

fn record_at_tip(chain: &Chain) -> Result<EpochRecord, NodeError> {
    let reader = chain.reader();
    reader.record_after(&reader.head()).ok_or(NodeError::Ordering(reader.genesis().ordering))
}
