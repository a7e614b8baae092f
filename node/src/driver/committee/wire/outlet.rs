//! Performs the effects that the committee's consensus protocol requests, such as sending messages and
//! appending blocks.

use std::sync::Arc;

use crossbeam_channel::{Sender, TrySendError};
use synod_consensus_core::Effect;
use synod_consensus_core::agreement::{Agreement, proves};
use synod_consensus_core::committee::{Certificate, Event, Evidence, Job};

use super::CommitteeWriter;
use super::dissent_log::DissentLog;
use crate::driver::chain::SharedChain;
use crate::driver::committee::execution::CommitteeTask;
use crate::driver::committee::proofs::certificates::CertificateStore;
use crate::driver::committee::proofs::evidence::EvidenceFolder;
use crate::driver::committee::seat::inquiry::BackupInquiry;
use crate::driver::execution::LedgerCommand;
use crate::driver::intake::{DemandReport, ProposerRoute, SharedPool};
use crate::driver::ordering::Outlet;
use crate::driver::stop::StopHandle;
use crate::driver::storage::disk::NodeDisk;

pub(crate) struct CommitteeOutlet {
    /// Sends consensus messages to the other members.
    pub(crate) writer: CommitteeWriter,
    /// Sends commands to the ledger's thread.
    pub(in crate::driver) commands: Sender<LedgerCommand<CommitteeTask>>,
    /// Passes certificates to the `fetch` thread, which downloads the blocks up to them.
    pub(in crate::driver) fetches: Sender<Certificate>,
    pub(in crate::driver) chain: Arc<SharedChain>,
    pub(in crate::driver) certificates: CertificateStore<NodeDisk>,
    pub(in crate::driver) pool: Arc<SharedPool>,
    pub(in crate::driver) demand: Arc<DemandReport>,
    pub(in crate::driver) route: Arc<ProposerRoute>,
    /// The store for evidence of members' faults.
    pub(in crate::driver) evidence_folder: EvidenceFolder,
    pub(in crate::driver) dissent_log: DissentLog,
    /// Detects a data directory restored from an outdated backup. `None` for a deliberately Byzantine member
    /// of a test network.
    pub(in crate::driver) inquiry: Option<BackupInquiry>,
    /// True once a certificate has proved that the data directory is an outdated backup. The node is then
    /// restarting, and sends nothing more.
    pub(in crate::driver) is_silenced: bool,
    /// The node's shutdown handle.
    pub(in crate::driver) stop: StopHandle,
}

impl Outlet<Agreement> for CommitteeOutlet {
    fn carry_out(&mut self, effect: Effect<Agreement>) -> Result<(), Box<Effect<Agreement>>> {
        self.check_for_restored_backup(&effect);
        // The replica keeps running until the restart, and its votes could contradict those that the restored
        // journal has forgotten.
        if self.is_silenced {
            return Ok(());
        }
        match effect {
            Effect::Send { to, message } => self.writer.send(to, message),
            Effect::Broadcast(message) => self.writer.broadcast(message),
            Effect::Append { position, block_hash, body, digest, settled } => {
                let task = CommitteeTask::Append { position, body: body.clone(), digest };
                return self.queue_ledger_task(task, || Effect::Append {
                    position,
                    block_hash,
                    body,
                    digest,
                    settled,
                });
            }
            Effect::Start(Job::Assemble { height, max_bytes, max_transactions }) => {
                let task = CommitteeTask::Assemble { height, max_bytes, max_transactions };
                return self.queue_ledger_task(task, || {
                    Effect::Start(Job::Assemble { height, max_bytes, max_transactions })
                });
            }
            Effect::Start(Job::Heartbeat) => {
                return self.queue_ledger_task(CommitteeTask::Heartbeat, || Effect::Start(Job::Heartbeat));
            }
            Effect::Start(Job::Fetch { certificate }) => {
                return self.fetches.try_send(certificate).map_err(|error| {
                    Box::new(Effect::Start(Job::Fetch { certificate: error.into_inner() }))
                });
            }
            Effect::Accuse { peer, fault } => self.writer.accuse(peer, &fault),
            Effect::Tell(event) => self.handle_event(event),
            // A committee's chain never rewinds.
            Effect::Rewind { .. } | Effect::Load { .. } | Effect::Cancel => {
                self.stop.fail(
                    "the consensus protocol requested an effect that committees do not support: this \
                         is a bug"
                        .to_owned(),
                );
            }
        }
        Ok(())
    }
}

impl CommitteeOutlet {
    /// Lets the check for a restored backup inspect a consensus action (effect) before it is carried out. The
    /// check must learn of each decided block before this node signs it, and of each certificate before it is
    /// stored.
    fn check_for_restored_backup(&mut self, effect: &Effect<Agreement>) {
        let Some(inquiry) = &self.inquiry else { return };
        self.is_silenced |= !inquiry.wait_for_late_members();
        match effect {
            Effect::Append { position, .. } => inquiry.note_decided(*position),
            Effect::Tell(Event::Certified(certificate)) => {
                self.is_silenced |= !inquiry.check_adopted_certificate(certificate);
            }
            _ => {}
        }
    }

    /// Queues a task for the ledger's thread. If the queue is full, returns the consensus action (effect)
    /// that requested the task, so that the caller can retry it.
    fn queue_ledger_task(
        &self,
        task: CommitteeTask,
        effect: impl FnOnce() -> Effect<Agreement>,
    ) -> Result<(), Box<Effect<Agreement>>> {
        match self.commands.try_send(LedgerCommand::Task(task)) {
            Ok(()) => Ok(()),
            Err(TrySendError::Full(_)) => Err(Box::new(effect())),
            // The ledger's thread has ended, so the node is stopping, and the effect no longer matters.
            Err(TrySendError::Disconnected(_)) => Ok(()),
        }
    }

    fn store_evidence(&self, evidence: &Evidence) {
        let current = self.writer.shared_epoch.current();
        let Some(proves) = proves(evidence, current.committee()) else { return };
        self.chain.recent.note_equivocation(evidence.member);
        tracing::error!(
            member = %evidence.member, %proves,
            "A MEMBER CONTRADICTED ITSELF: `synod chain evidence` shows the proof"
        );
        let height = self.chain.reader().head().height();
        if let Err(error) =
            self.evidence_folder.store_contradiction(evidence, proves, current.committee(), height)
        {
            let evidence = serde_json::json!(evidence);
            tracing::error!(%error, %evidence, "evidence/ cannot be written");
        }
    }

    fn handle_event(&mut self, event: Event) {
        match event {
            Event::Certified(certificate) => {
                self.certificates.store_in_background(&certificate);
                self.writer.send_to_followers(&certificate);
                self.chain.on_certified(certificate.statement.height);
            }
            Event::Abandoned { digest } => {
                self.pool.end_proposal(digest);
                self.demand.report();
            }
            Event::LeaderChanged { view, leader } => {
                tracing::info!(view, leader, "a new view began");
                self.route.set(None);
                let current = self.writer.shared_epoch.current();
                let is_there = |it| current.config.me() == Some(it) || current.members.peer(it).is_some();
                self.chain.recent.note_leader(current.committee().record(), view, leader, is_there);
            }
            Event::Pickup(pickup) => self.demand.set_pickup(pickup),
            Event::Urge { leader } => {
                let first = self.pool.lock().urge_with();
                if let Some(first) = first {
                    self.writer.request_priority(leader, first.transaction().to_bytes().into());
                }
            }
            Event::Caught(evidence) => self.store_evidence(&evidence),
            Event::Dissent { member, height, ours, theirs } => {
                self.dissent_log.warn(
                    self.writer.shared_epoch.current().committee(),
                    member,
                    height,
                    ours,
                    theirs,
                );
            }
            Event::Diverged { position, ours, theirs, height } => {
                tracing::error!(%position, %ours, %theirs, %height, "THIS MEMBER AND THE COMMITTEE DISAGREE");
                let reason = format!(
                    "at height {height} this node has {ours} and the committee has {theirs}: this member \
                     stops; compare the two with `synod chain diff`, and see \"After a fork\" in docs/recovery.md"
                );
                let kept = match self.evidence_folder.store_divergence(position, height, ours, theirs) {
                    Ok(name) => format!("the evidence is in evidence/{name}"),
                    Err(error) => format!("the evidence could not be written to evidence/: {error}"),
                };
                self.stop.fail_on_fork(format!("{reason}; {kept}"));
            }
        }
    }
}
