//! Starts consensus on a proof-of-work node.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use crossbeam_channel::{Sender, bounded};
use synod_consensus_core::pow::{self, History, Limits, ProofOfWork, Record, Rules};
use synod_consensus_core::{Durable, Input, Replica};
use synod_log::disk::Disk;
use synod_log::{LogOptions, Salt};
use synod_types::Genesis;
use tokio::sync::{mpsc, watch};

use super::parts::{ConsensusHandles, ConsensusParts, ConsensusWorkers, prove_through};
use crate::config::Config;
use crate::driver::answers::OrderingBackend;
use crate::driver::clock::Clock;
use crate::driver::error::{NodeError, RecordsError, random_bytes};
use crate::driver::execution::{COMMAND_QUEUE, ExecutionThread};
use crate::driver::maintenance::scrubber;
use crate::driver::ordering::{OrderingInbox, OrderingInputs, OrderingThread};
use crate::driver::pow::execution::MiningExecutor;
use crate::driver::pow::measurements::{NEW_PEER_QUEUE, PeerMeasurer};
use crate::driver::pow::miner::OwnMiner;
use crate::driver::pow::outlet::PowOutlet;
use crate::driver::pow::peer_clocks::PeerClocks;
use crate::driver::pow::reorganisations::ReorganisationLog;
use crate::driver::pow::rpc_backend::MiningBackend;
use crate::driver::pow::time::watch_clock_jumps;
use crate::driver::pow::wire::{HeldBlocks, PowReader, PowWriter};
use crate::driver::shared::NodeHandles;
use crate::driver::stop::spawn_until_stop;
use crate::driver::storage::disk::{NodeDisk, open_disk};
use crate::driver::storage::lost_blocks::MiningPause;
use crate::driver::storage::records::DiskRecords;
use crate::driver::storage::set_aside;

/// Starts the consensus thread, the ledger's thread and the miner.
pub(in crate::driver) fn start(
    parts: ConsensusParts<'_>,
    inputs: OrderingInputs<ProofOfWork>,
    inbox: OrderingInbox<ProofOfWork>,
) -> Result<(ConsensusHandles, ConsensusWorkers), NodeError> {
    let ConsensusParts { config, genesis, shared, stores, headers, events, .. } = parts;
    // Ignore unreadable reverted blocks, which are fetched from peers if they are needed.
    let mut undone = stores.blocks.undone().unwrap_or_default();
    // The protocol returns to reverted blocks if they have the most work, which would undo
    // `synod chain set-aside`.
    set_aside::remove_from(&config.folder, &mut undone);
    let history = History { chain: headers, undone };
    let RecoveredPow { rules, replica, journal } = recover(config, genesis, history, shared.clock)?;

    let (commands, command_queue) = bounded(COMMAND_QUEUE);
    let (base, base_watch) = watch::channel(None);
    let reorganisations = ReorganisationLog::open(&config.folder);
    reorganisations.forget_undone(|height, block| shared.chain.is_on_best_chain(height, block));
    let rpc_backend = MiningBackend {
        external_miners: Arc::default(),
        miner: own_miner(config, &inputs.answers)?,
        ordering: inputs.answers.clone(),
        commands,
        base: base_watch,
        templates: Arc::default(),
        reorganisations: Arc::new(reorganisations),
        peer_clocks: Arc::new(PeerClocks::open(&config.folder, shared.clock)),
        has_caught_up: AtomicBool::new(false),
    };
    spawn_until_stop(shared.stop.clone(), watch_clock_jumps(shared.clock, inputs.answers.clone()));
    let measurer = PeerMeasurer {
        network: shared.network.clone(),
        peers: shared.peers.clone(),
        clock: shared.clock,
        peer_clocks: Arc::clone(&rpc_backend.peer_clocks),
        ordering: inputs.answers.clone(),
    };
    let (new_peers, new_peer_queue) = mpsc::channel(NEW_PEER_QUEUE);
    spawn_until_stop(shared.stop.clone(), measurer.run(new_peer_queue));
    let reward_to = if config.mining.enabled { config.mining.reward_to } else { None };
    let execution = ExecutionThread {
        context: shared.ledger_context(stores.ledger, inputs.answers),
        worker: MiningExecutor {
            base,
            templates: Arc::clone(&rpc_backend.templates),
            reorganisations: Arc::clone(&rpc_backend.reorganisations),
            reward_to,
        },
        commands: command_queue,
        stop: shared.stop.clone(),
    };
    let ordering = ordering_thread(config, shared, &rpc_backend, replica, journal, inbox);
    let reader = PowReader {
        events,
        network: shared.network.clone(),
        peers: shared.peers.clone(),
        new_peers,
        config: rules,
        held_blocks: ordering.outlet.writer.held_blocks.clone(),
        ordering: inputs.network,
        clock: shared.clock,
        transactions: shared.intake.clone(),
    };

    let status = ordering.status.subscribe();
    let prove = prove_through(rpc_backend.commands.clone());
    let mut threads = vec![
        execution.spawn().map_err(NodeError::System)?,
        ordering.spawn().map_err(NodeError::System)?,
        reader.spawn().map_err(NodeError::System)?,
    ];
    threads.extend(scrubber::spawn(config, shared, stores.snapshots, None)?);
    Ok((
        ConsensusHandles { status, prove, rpc_backend: OrderingBackend::Mining(rpc_backend) },
        ConsensusWorkers { threads, tasks: Vec::new() },
    ))
}

type PowJournal = DiskRecords<NodeDisk, Record>;

/// The proof-of-work protocol's state, recovered from disk at startup.
struct RecoveredPow {
    rules: pow::Config,
    replica: Replica<ProofOfWork>,
    journal: PowJournal,
}

/// Opens the protocol's journal, and recovers the replica from the journal and the chain.
fn recover(
    config: &Config,
    genesis: &Genesis,
    history: History,
    clock: Clock,
) -> Result<RecoveredPow, NodeError> {
    let disk = open_disk(&config.folder.join("votes"), config.storage.sync)?;
    let options = LogOptions::votes(Salt(random_bytes()?));
    let open =
        || DiskRecords::open(disk.clone(), options, |records| pow::live_records(records, &Limits::default()));
    let (journal, records) = match open() {
        // The journal can be discarded: it only lists rejected blocks, which the ledger would reject again.
        Err(error) if error.is_damage() => {
            tracing::warn!(%error, "votes/ is damaged, and is recreated");
            let removed = disk.list().and_then(|names| names.iter().try_for_each(|name| disk.remove(name)));
            removed.map_err(|error| RecordsError::Log(error.into())).and_then(|()| open())?
        }
        opened => opened?,
    };
    let block = synod_ledger::execution::genesis_block(genesis);
    let rules = pow::Config {
        rules: Rules::new(&genesis.pow, &block.header)?,
        limits: Limits::default(),
        // External miners need templates even if the built-in miner is off.
        mines: true,
    };
    let durable = Durable::proven_by(&journal);
    let seed = u64::from_be_bytes(random_bytes()?);
    let replica =
        Replica::recover(rules.clone(), records, history, &durable, seed, clock.now(), clock.wall());
    Ok(RecoveredPow { rules, replica, journal })
}

fn ordering_thread(
    config: &Config,
    shared: &NodeHandles,
    rpc_backend: &MiningBackend,
    replica: Replica<ProofOfWork>,
    journal: PowJournal,
    inbox: OrderingInbox<ProofOfWork>,
) -> OrderingThread<ProofOfWork, PowJournal, PowOutlet> {
    let mining_pause = MiningPause::read(&config.folder);
    if mining_pause.is_some() {
        tracing::info!("mining is paused for up to a minute, until the chain regains its previous height");
    }
    OrderingThread {
        status: watch::Sender::new(replica.status()),
        replica,
        journal: Some(journal),
        outlet: PowOutlet {
            writer: PowWriter {
                network: shared.network.clone(),
                peers: shared.peers.clone(),
                held_blocks: HeldBlocks::default(),
            },
            commands: rpc_backend.commands.clone(),
            prefetcher: shared.chain.reader().prefetcher(),
            miner: rpc_backend.miner.clone(),
            mining_pause,
        },
        inbox,
        clock: shared.clock,
        stop: shared.stop.clone(),
        successor: Box::new(|_| None),
    }
}

fn own_miner(
    config: &Config,
    ordering: &Sender<Input<ProofOfWork>>,
) -> Result<Option<Arc<OwnMiner>>, NodeError> {
    if !config.mining.enabled {
        return Ok(None);
    }
    let salt = u32::from_be_bytes(random_bytes::<4>()?);
    let miner = OwnMiner::start(config.mining.threads, config.mining.priority, salt, ordering.clone())?;
    Ok(Some(Arc::new(miner)))
}
