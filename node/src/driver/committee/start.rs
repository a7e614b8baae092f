//! Starts the ordering of a node under a committee.

use std::collections::BTreeMap;
use std::num::NonZeroU64;
use std::path::Path;
use std::sync::Arc;

use crossbeam_channel::{Receiver, bounded};
use synod_consensus::agreement::Agreement;
use synod_consensus::committee::{Certificate, Committee, EpochRecord, RecordError, Succession};
use synod_ledger::log::{LogOptions, Salt};
use synod_ledger::snapshot::Snapshots;
use synod_types::{Genesis, Height, SecretKey};
use tokio::sync::watch;

use super::begin::{Beginner, Begun};
use super::certificates::Certificates;
use super::checked::CheckedPayloads;
use super::contacts::{Acquainting, Contacts, Own};
use super::epoch::{Current, Epochs, Now};
use super::evidence::EvidenceFolder;
use super::evidence_sync::EvidenceSync;
use super::execution::Executor;
use super::fetch::{Fetching, QUESTIONS, Serving};
use super::outlet::CommitteeOutlet;
use super::proof::Proof;
use super::readiness::Readiness;
use super::reads::Reads;
use super::side::CommitteeSide;
use super::snapshots::Making;
use super::wire::{Reader, Writer};
use crate::attack::Attack;
use crate::driver::chain::Chain;
use crate::driver::execution::{COMMAND_QUEUE, ExecutionThread, Group, LedgerContext};
use crate::driver::liar::{self, Censor};
use crate::driver::ordering::{Inbox, Inputs, OrderingThread};
use crate::driver::start::{NodeError, Parts, Running, prove_through, random};
use crate::driver::storage::disk::{NodeDisk, open_disk};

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
    validator: Option<SecretKey>,
    inputs: Inputs<Agreement>,
    inbox: Inbox<Agreement>,
) -> Result<Running, NodeError> {
    let Parts { config: node, genesis, stores, clock, network, chain, intake, .. } = parts;
    let (certificates, waiting) = open_certificates(&node.folder, node.storage.sync)?;
    let snapshots = stores.snapshots.ok_or(NodeError::Ordering(genesis.ordering))?;
    let inherited = inherited(chain, &snapshots, &certificates)?;
    let epochs = Epochs::new(Arc::clone(chain), certificates.clone(), inherited);
    let attack = node.p2p.attack;
    let (folder, twin) = liar::prepare(node, parts.stop)?;
    let checked = CheckedPayloads::default();
    let beginner = Beginner {
        folder,
        sync: node.storage.sync,
        validator: validator.clone(),
        genesis: genesis.clone(),
        chain: Arc::clone(chain),
        certificates: certificates.clone(),
        epochs: epochs.clone(),
        intake: intake.clone(),
        checked: checked.clone(),
        clock,
    };
    let (committee, has_ended) = beginner.standing()?;
    if let Some(certificate) = certificates.newest() {
        chain.certified(certificate.statement.height);
    }
    let Begun { config, replica, journal } = beginner.begin(&committee, has_ended)?;
    let now = Now::new(Current::new(config, inputs.network.clone()));
    let (status, status_watch) = watch::channel(replica.status());
    let (commands, command_queue) = bounded(COMMAND_QUEUE);
    let (fetches, goals) = bounded(1);
    let (questions, asked) = bounded(QUESTIONS);
    let public = validator.as_ref().map(|key| key.public());
    let proposer = public.as_ref().map(synod_types::address::address_of).unwrap_or_default();
    let kept = EvidenceFolder::of(&node.folder);
    let writer = Writer { network: network.clone(), now: now.clone() };

    let execution = ExecutionThread {
        context: LedgerContext {
            ledger: stores.ledger,
            chain: Arc::clone(chain),
            intake: intake.clone(),
            answers: inputs.answers.clone(),
            clock,
            group: Group::default(),
        },
        worker: Executor {
            proposer,
            fee_recipient: node.mining.reward_to.unwrap_or(proposer),
            record: record_at_tip(chain)?,
            checked,
            censor: (attack == Some(Attack::Censor)).then(Censor::default),
        },
        commands: command_queue,
        stop: parts.stop.clone(),
    };
    let ordering = OrderingThread {
        replica,
        journal: Some(journal),
        outlet: CommitteeOutlet {
            writer: writer.clone(),
            commands: commands.clone(),
            fetches,
            chain: Arc::clone(chain),
            certificates: certificates.clone(),
            pool: Arc::clone(&intake.pool),
            demand: Arc::clone(&intake.demand),
            kept: kept.clone(),
            stop: parts.stop.clone(),
        },
        inbox,
        clock,
        status,
        stop: parts.stop.clone(),
        successor: beginner.successor(now.clone(), writer.clone()),
    };
    let own = Own::new(validator.as_ref(), &node.p2p, network);
    // A lying member connects only to the peers in its settings, which are on this machine.
    let learns = node.p2p.learn && attack.is_none();
    let contacts = Contacts::open(&node.folder, genesis.hash(), own, learns, committee.record());
    let acquainting = Acquainting {
        contacts: contacts.clone(),
        network: network.clone(),
        now: now.clone(),
        clock,
        stop: parts.stop.clone(),
    };
    let acquainting = tokio::spawn(acquainting.run()).abort_handle();
    let evidence_sync = EvidenceSync {
        now: now.clone(),
        epochs: epochs.clone(),
        kept: kept.clone(),
        network: network.clone(),
        stop: parts.stop.clone(),
    };
    let evidence_sync = tokio::spawn(evidence_sync.run()).abort_handle();
    let side = CommitteeSide {
        contacts: contacts.clone(),
        network: network.clone(),
        now: now.clone(),
        epochs: epochs.clone(),
        certificates: certificates.clone(),
        kept: kept.clone(),
        reads: Reads::new(now.clone(), epochs.clone(), Arc::clone(chain), network.clone()),
        readiness: Readiness::new(now.clone(), epochs.clone(), kept.clone(), network.clone()),
    };
    let reader = Reader {
        events: parts.events,
        network: network.clone(),
        now,
        epochs: epochs.clone(),
        shown: BTreeMap::new(),
        contacts,
        kept,
        heights: parts.peers.clone(),
        transactions: intake.clone(),
        questions,
    };
    let serving = Serving {
        questions: asked,
        chain: Arc::clone(chain),
        snapshots: Arc::clone(&snapshots),
        falsified: liar::falsified(attack),
        stop: parts.stop.clone(),
    };
    let making = NonZeroU64::new(node.sync.snapshot_every).map(|every| Making {
        every,
        snapshots: Arc::clone(&snapshots),
        chain: Arc::clone(chain),
        certificates: certificates.clone(),
        epochs: epochs.clone(),
        stop: parts.stop.clone(),
    });
    let fetching = Fetching {
        goals,
        chain: Arc::clone(chain),
        network: network.clone(),
        heights: parts.peers.clone(),
        commands: commands.clone(),
        snapshots,
        sync: node.sync.clone(),
        runtime: tokio::runtime::Handle::current(),
        stop: parts.stop.clone(),
    };
    let saying = tokio::spawn(writer.keep_saying(Arc::clone(chain), parts.stop.clone())).abort_handle();
    let ordering = match attack {
        None => ordering.spawn(),
        Some(attack) => liar::spawn(ordering, attack),
    };
    let mut threads = vec![
        execution.spawn().map_err(NodeError::System)?,
        ordering.map_err(NodeError::System)?,
        reader.spawn().map_err(NodeError::System)?,
        serving.spawn().map_err(NodeError::System)?,
        fetching.spawn().map_err(NodeError::System)?,
        certificates.spawn(waiting, parts.stop.clone()).map_err(NodeError::System)?,
    ];
    threads.extend(twin);
    if let Some(making) = making {
        threads.push(making.spawn().map_err(NodeError::System)?);
    }
    // Committees have no mining template, so the sender is dropped.
    let base = watch::channel(None).1;
    Ok(Running {
        status: status_watch,
        prove: prove_through(commands),
        mining: None,
        committee: Some(side),
        base,
        threads,
        tasks: vec![
            ("the task that exchanges the members' addresses", acquainting),
            ("the task that tells peers how far this node is", saying),
            ("the task that asks peers for evidence", evidence_sync),
        ],
    })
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
        ..LogOptions::votes(Salt(random()?))
    };
    Certificates::open(disk, options).map_err(NodeError::Certificates)
}

/// The earlier epochs, for a node whose log begins at a snapshot. The certificate that proves the snapshot
/// joins this node's own certificates.
pub(in crate::driver) fn inherited(
    chain: &Chain<NodeDisk>,
    snapshots: &Snapshots<NodeDisk>,
    certificates: &Certificates<NodeDisk>,
) -> Result<Vec<Succession>, NodeError> {
    let base = chain.reader().base();
    if base == Height(0) {
        return Ok(Vec::new());
    }
    let proof = snapshots.proof(base).map_err(|error| NodeError::Snapshots(error.into()))?;
    let Some(Proof { ends, certificate, .. }) = Proof::from_bytes(&proof) else {
        let problem = "blocks/ begins at a snapshot whose proof is damaged: remove blocks/, index/ and \
                       snapshots/, and the node syncs again";
        return Err(NodeError::Damaged(problem.to_owned()));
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
