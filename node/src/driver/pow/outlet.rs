//! Performs the proof-of-work protocol's effects, by passing them to the network, the ledger's thread or the
//! miner.

use std::sync::Arc;
use std::time::Instant;

use crossbeam_channel::{Sender, TrySendError};
use synod_consensus_core::Effect;
use synod_consensus_core::pow::{Event, Job, ProofOfWork};
use synod_ledger::Prefetcher;
use synod_types::Block;

use super::execution::MiningTask;
use super::miner::OwnMiner;
use super::wire::PowWriter;
use crate::driver::execution::LedgerCommand;
use crate::driver::ordering::Outlet;
use crate::driver::storage::lost_blocks::MiningPause;

/// Performs the effects that the proof-of-work protocol requests.
pub(in crate::driver) struct PowOutlet {
    /// Sends protocol messages to peers.
    pub(in crate::driver) writer: PowWriter,
    /// Sends commands to the ledger's thread.
    pub(in crate::driver) commands: Sender<LedgerCommand<MiningTask>>,
    /// Loads the state of the blocks that wait for the ledger's thread.
    pub(in crate::driver) prefetcher: Prefetcher,
    /// The built-in miner, if mining is enabled.
    pub(in crate::driver) miner: Option<Arc<OwnMiner>>,
    /// Set while the node is waiting to recover blocks that it lost from its disk. Mining is paused in the
    /// meantime.
    pub(in crate::driver) mining_pause: Option<MiningPause>,
}

impl PowOutlet {
    /// Queues a task for the ledger's thread. If the queue is full, returns the consensus action (effect)
    /// that requested the task, so that the caller can retry it.
    fn queue_ledger_task(
        &self,
        task: MiningTask,
        effect: impl FnOnce() -> Effect<ProofOfWork>,
    ) -> Result<(), Box<Effect<ProofOfWork>>> {
        match self.commands.try_send(LedgerCommand::Task(task)) {
            Ok(()) => Ok(()),
            // If an append or a rewind were dropped, the ledger would not have the chain that the protocol
            // assumes.
            Err(TrySendError::Full(_)) => Err(Box::new(effect())),
            // The ledger's thread has ended, so the node is stopping, and the effect no longer matters.
            Err(TrySendError::Disconnected(_)) => Ok(()),
        }
    }
}

impl Outlet<ProofOfWork> for PowOutlet {
    fn carry_out(&mut self, effect: Effect<ProofOfWork>) -> Result<(), Box<Effect<ProofOfWork>>> {
        match effect {
            Effect::Send { to, message } => self.writer.send(to, &message),
            Effect::Broadcast(message) => self.writer.broadcast(&message),
            Effect::Append { position, block_hash, body, digest, settled } => {
                let task = MiningTask::Append { position, body: body.clone() };
                self.queue_ledger_task(task, || Effect::Append {
                    position,
                    block_hash,
                    body: body.clone(),
                    digest,
                    settled,
                })?;
                self.prefetcher.hint_block(&body);
            }
            Effect::Rewind { to, block_hash } => {
                return self.queue_ledger_task(MiningTask::Rewind { to: block_hash }, || Effect::Rewind {
                    to,
                    block_hash,
                });
            }
            Effect::Load { block_hash } => {
                return self
                    .queue_ledger_task(MiningTask::Load { block_hash }, || Effect::Load { block_hash });
            }
            Effect::Start(Job::Search { template }) => self.start_mining(&template),
            Effect::Start(job) => {
                if let Job::Assemble { height, .. } = &job {
                    self.mining_pause.take_if(|pause| pause.is_over(*height, Instant::now()));
                    if self.mining_pause.is_some() {
                        // Mining now would start a branch that competes with the lost blocks. The job can be
                        // dropped, because the protocol requests a template again every few seconds.
                        return Ok(());
                    }
                }
                return self.queue_ledger_task(MiningTask::Job(job.clone()), || Effect::Start(job));
            }
            Effect::Cancel => {
                if let Some(miner) = &self.miner {
                    miner.cancel();
                }
            }
            Effect::Accuse { peer, fault } => self.writer.penalise_peer(peer, &fault),
            Effect::Tell(event) => self.handle_event(&event),
        }
        Ok(())
    }
}

impl PowOutlet {
    fn start_mining(&self, template: &[u8]) {
        let Some(miner) = &self.miner else { return };
        match Block::from_bytes(template) {
            Ok(block) => miner.start_mining(block),
            Err(error) => tracing::error!(%error, "this node's own mining template is not a valid block"),
        }
    }

    fn handle_event(&self, event: &Event) {
        match event {
            Event::Reorganised { fork, fork_height, depth } => {
                tracing::info!(%fork, height = %fork_height, depth, "reorganisation: the chain switched to a \
                                                                     branch with more work");
            }
            Event::SettledReversed { depth } => {
                tracing::warn!(
                    depth,
                    "the reorganisation exceeds the settled depth, so it undoes mature rewards"
                );
            }
            Event::InvalidBlock { block_hash, height, reason } => {
                tracing::error!(block = %block_hash, %height, reason, "a block has valid proof of work, but the ledger rejects it");
            }
        }
    }
}
