//! Starts the ordering of a node under a committee.

use std::collections::BTreeMap;

use std::path::Path;
use std::sync::Arc;

use crossbeam_channel::{Receiver, Sender, bounded};
use synod_consensus_core::Input;
use synod_consensus_core::agreement::Agreement;
use synod_consensus_core::committee::{Certificate, Committee, EpochRecord, RecordError, Succession};
use synod_ledger::Ledger;
use synod_ledger::log::{LogOptions, Salt};
use synod_ledger::snapshot::{Manifest, Snapshots};
use synod_types::{Genesis, Height};
use tokio::sync::watch;
use tokio::task::AbortHandle;

use super::begin::{Beginner, Begun};
use super::certificates::Certificates;
use super::checked::CheckedPayloads;
use super::contacts::{Acquainting, Contacts, Own};
use super::epoch::{Current, Epochs, Now};
use super::evidence::EvidenceFolder;
use super::evidence_sync::EvidenceSync;
use super::execution::{Executor, Task};
use super::fetch::{Fetching, QUESTIONS, Question, Serving};
use super::keys::OwnKeys;
use super::outlet::CommitteeOutlet;
use super::outlook::Outlook;
use super::past::CommitteePast;
use super::proof::Proof;
use super::readiness::Readiness;
use super::reads::Reads;
use super::seat::OwnSeat;
use super::seat::inquiry::{Inquired, Inquiry};
use super::side::CommitteeSide;
use super::survey::{Survey, SyncTimes};
use super::vote_journal::VoteJournal;
use super::wire::{Reader, Writer};

use crate::config::Config;
use crate::driver::answers::OrderingSide;
use crate::driver::chain::Chain;
use crate::driver::execution::{COMMAND_QUEUE, Command, ExecutionThread};
use crate::driver::intake::Intake;
use crate::driver::liar::{self, FalseSelection};
use crate::driver::ordering::{Inbox, Inputs, OrderingThread};
use crate::driver::start::{NodeError, Parts, Running, Shared, Workers, prove_through, random};
use crate::driver::storage::disk::{NodeDisk, open_disk};
use crate::driver::storage::history::SharedBlocks;
use crate::driver::storage::keeper;
use crate::network::{NetworkEvents, PeerName, Reply};

/// Certificates are small, and only a few a second are written.
const CERTIFICATES_SEGMENT: u32 = 1 << 20;

/// The first committee of a network.
///
/// # Errors
/// [`RecordError`], with the numbers.
pub(in crate::driver) fn first_committee(genesis: &Genesis) -> Result<Option<Committee>, RecordError> {
    EpochRecord::first(genesis).map(|record| Committee::new(genesis.hash(), record)).transpose()
}

/// Starts ordering, the ledger's thread, and everything around them.
///
/// # Errors
/// [`NodeError`].
pub(in crate::driver) fn start(
    parts: Parts<'_>,
    keys: OwnKeys,
    inputs: Inputs<Agreement>,
    inbox: Inbox<Agreement>,
) -> Result<(Running, Workers), NodeError> {
    let Parts { config, genesis, shared, stores, events, .. } = parts;
    let (certificates, unwritten) = open_certificates(&config.folder, config.storage.sync)?;
    let (journal_folder, twin) = liar::prepare(config, &shared.stop)?;
    let seat = OwnSeat::new(journal_folder, config.storage.sync, keys.clone());
    let wiring = Wiring::new(config, genesis, shared, keys, seat, certificates, stores.snapshots)?;

    let (waiting, inquired) = Inquired::new();
    let beginner = wiring.beginner(inquired.clone());
    let begun = beginner.resume()?;
    let (votes, now) =
        (begun.config.signer().is_some(), Now::new(Current::new(begun.config.clone(), inputs.network)));
    if config.p2p.attack.is_none() {
        beginner.begin_inquiry(&begun)?;
    }

    let (commands, command_queue) = bounded(COMMAND_QUEUE);
    let (fetches, goals) = bounded(1);
    let (questions, asked) = bounded(QUESTIONS);
    let kept = EvidenceFolder::of(&config.folder);
    let execution = wiring.execution(&now, stores.ledger, inputs.answers, command_queue)?;
    let outlet = wiring.outlet(&now, &kept, commands.clone(), fetches);
    let ordering = wiring.ordering(beginner, begun, outlet, inbox);
    let status = ordering.status.subscribe();
    let side = wiring.side(now, kept);

    let mut tasks = wiring.spawn_tasks(&side);
    let ordering = match config.p2p.attack {
        None => {
            let (inquiry, stop) = (wiring.inquiry(&side.now).run(waiting), shared.stop.clone());
            tasks.push((
                "the task that asks peers for this member's signatures",
                tokio::spawn(inquiry).abort_handle(),
            ));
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
        wiring.reader(&side, events, questions).spawn().map_err(NodeError::System)?,
        wiring.serving(asked).spawn().map_err(NodeError::System)?,
        wiring.fetching(goals, commands.clone(), side.kept.clone()).spawn().map_err(NodeError::System)?,
        wiring.certificates.spawn(unwritten, shared.stop.clone()).map_err(NodeError::System)?,
    ];
    threads.extend(twin);
    threads.extend(keeper::spawn(config, shared, Arc::clone(&wiring.snapshots), Some(wiring.past()))?);
    let side = OrderingSide::Committee(Box::new(side));
    Ok((Running { status, prove: prove_through(commands), side }, Workers { threads, tasks }))
}

/// Builds the state of each thread and task from the handles that they share.
struct Wiring<'a> {
    config: &'a Config,
    genesis: &'a Genesis,
    shared: &'a Shared,
    keys: OwnKeys,
    seat: OwnSeat,
    certificates: Certificates<NodeDisk>,
    snapshots: Arc<Snapshots<NodeDisk>>,
    epochs: Epochs<NodeDisk>,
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
        let (checked, syncs) = (CheckedPayloads::default(), SyncTimes::default());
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
        let Shared { chain, network, stop, .. } = self.shared;
        Inquiry {
            seat: self.seat.clone(),
            chain: Arc::clone(chain),
            now: now.clone(),
            network: network.clone(),
            stop: stop.clone(),
        }
    }

    fn beginner(&self, inquired: Inquired) -> Beginner {
        Beginner {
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
    ) -> Result<ExecutionThread<NodeDisk, Executor>, NodeError> {
        Ok(ExecutionThread {
            context: self.shared.ledger_context(ledger, answers),
            worker: Executor {
                keys: self.keys.clone(),
                reward_to: self.config.mining.reward_to,
                record: record_at_tip(&self.shared.chain)?,
                now: now.clone(),
                checked: self.checked.clone(),
                lie: self.config.p2p.attack.and_then(FalseSelection::of),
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
    ) -> CommitteeOutlet<NodeDisk> {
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
            stop: stop.clone(),
        }
    }

    fn ordering(
        &self,
        beginner: Beginner,
        begun: Begun,
        outlet: CommitteeOutlet<NodeDisk>,
        inbox: Inbox<Agreement>,
    ) -> OrderingThread<Agreement, VoteJournal, CommitteeOutlet<NodeDisk>> {
        OrderingThread {
            status: watch::Sender::new(begun.replica.status()),
            successor: beginner.successor(outlet.writer.now.clone(), outlet.writer.clone()),
            replica: begun.replica,
            journal: Some(begun.journal),
            outlet,
            inbox,
            clock: self.shared.clock,
            stop: self.shared.stop.clone(),
        }
    }

    /// Opens the members' contacts, and gathers what the RPC reads.
    fn side(&self, now: Now, kept: EvidenceFolder) -> CommitteeSide<NodeDisk> {
        let Shared { chain, network, .. } = self.shared;
        let Config { folder, p2p, .. } = self.config;
        let own = Some(Own::new(self.keys.clone(), p2p, network));
        // A lying member connects only to the peers in its settings, which are on this machine.
        let learns = p2p.learn && p2p.attack.is_none();
        let contacts =
            Contacts::open(folder, self.genesis.hash(), own, learns, now.current().committee().record());
        CommitteeSide {
            reads: Reads::new(now.clone(), self.epochs.clone(), Arc::clone(chain), network.clone()),
            readiness: Readiness::new(
                now.clone(),
                self.epochs.clone(),
                kept.clone(),
                network.clone(),
                self.seat.clone(),
                self.outlook(&now),
            ),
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

    fn spawn_tasks(&self, side: &CommitteeSide<NodeDisk>) -> Vec<(&'static str, AbortHandle)> {
        let Shared { chain, network, stop, .. } = self.shared;
        let acquainting = Acquainting {
            contacts: side.contacts.clone(),
            network: network.clone(),
            now: side.now.clone(),
            clock: self.shared.clock,
            stop: stop.clone(),
        };
        let evidence_sync = EvidenceSync {
            now: side.now.clone(),
            epochs: self.epochs.clone(),
            kept: side.kept.clone(),
            network: network.clone(),
            stop: stop.clone(),
        };
        let writer = Writer { network: network.clone(), now: side.now.clone() };
        let survey = Survey {
            writer: writer.clone(),
            syncs: self.syncs.clone(),
            timeout_ms: self.config.committee.timeout.ms(),
            demand: Arc::clone(&self.shared.intake.demand),
            stop: stop.clone(),
        };
        let acquainting = tokio::spawn(acquainting.run()).abort_handle();
        let evidence_sync = tokio::spawn(evidence_sync.run()).abort_handle();
        let saying = tokio::spawn(writer.keep_saying(Arc::clone(chain), stop.clone())).abort_handle();
        vec![
            ("the task that exchanges the members' addresses", acquainting),
            ("the task that tells peers how far this node is", saying),
            ("the task that asks peers for evidence", evidence_sync),
            (
                "the task that looks for a next key",
                tokio::spawn(self.keys.clone().watch(network.clone(), stop.clone())).abort_handle(),
            ),
            ("the task that measures links and disks", tokio::spawn(survey.run()).abort_handle()),
        ]
    }

    fn reader(
        &self,
        side: &CommitteeSide<NodeDisk>,
        events: NetworkEvents,
        questions: Sender<(PeerName, Question, Reply)>,
    ) -> Reader<Intake, Epochs<NodeDisk>> {
        Reader {
            events,
            network: self.shared.network.clone(),
            now: side.now.clone(),
            epochs: self.epochs.clone(),
            shown: BTreeMap::new(),
            seat: self.seat.clone(),
            outlook: self.outlook(&side.now),
            contacts: side.contacts.clone(),
            kept: side.kept.clone(),
            heights: self.shared.peers.clone(),
            transactions: self.shared.intake.clone(),
            questions,
        }
    }

    fn serving(&self, questions: Receiver<(PeerName, Question, Reply)>) -> Serving<NodeDisk> {
        Serving {
            questions,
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
        kept: EvidenceFolder,
    ) -> Fetching<NodeDisk> {
        Fetching {
            began_empty: self.began_empty,
            certificates: self.certificates.clone(),
            folder: self.config.folder.clone(),
            kept,
            goals,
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

    fn past(&self) -> CommitteePast {
        CommitteePast {
            folder: self.config.folder.clone(),
            chain: Arc::clone(&self.shared.chain),
            certificates: self.certificates.clone(),
            epochs: self.epochs.clone(),
        }
    }
}

/// Opens the certificates in a node's folder. The receiver is for the thread that writes them.
///
/// # Errors
/// [`NodeError`].
pub(in crate::driver) fn open_certificates(
    folder: &Path,
    sync: bool,
) -> Result<(Certificates<NodeDisk>, Receiver<Certificate>), NodeError> {
    let disk = open_disk(&folder.join("certificates"), sync)?;
    let options = LogOptions {
        segment_bytes: CERTIFICATES_SEGMENT,
        step_bytes: CERTIFICATES_SEGMENT,
        keeps: 0,
        ..LogOptions::votes(Salt(random()?))
    };
    Certificates::open(disk, options).map_err(NodeError::Certificates)
}

/// The earlier epochs, for a node that lacks its first blocks. The certificate that proves its newest snapshot
/// joins this node's own certificates. Without a whole proof, they are restored later ([`super::epoch_ends`]).
pub(in crate::driver) fn inherited(
    chain: &Chain<NodeDisk>,
    snapshots: &Snapshots<NodeDisk>,
    certificates: &Certificates<NodeDisk>,
) -> Result<Vec<Succession>, NodeError> {
    let base = chain.reader().base();
    if base == Height(0) {
        return Ok(Vec::new());
    }
    let is_usable = |manifest: &&Manifest| chain.is_best(manifest.height(), manifest.hash());
    let read = |manifest: &Manifest| {
        let proof = Proof::from_bytes(&snapshots.proof(manifest.height()).ok()?)?;
        proof.proves(chain.reader().genesis(), manifest.height(), manifest.hash()).then_some(proof)
    };
    let Some(Proof { ends, certificate, .. }) =
        snapshots.manifests().iter().rev().filter(is_usable).find_map(read)
    else {
        return Ok(Vec::new());
    };
    let is_newer = |newest: &Certificate| newest.statement.height >= certificate.statement.height;
    if !certificates.newest().as_ref().is_some_and(is_newer) {
        certificates.secure(&certificate).map_err(NodeError::Certificates)?;
    }
    Ok(ends)
}

fn record_at_tip(chain: &Chain<NodeDisk>) -> Result<EpochRecord, NodeError> {
    let reader = chain.reader();
    reader.record_after(&reader.head()).ok_or(NodeError::Ordering(reader.genesis().ordering))
}
