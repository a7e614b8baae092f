//! Performs the consensus protocol's effects in a benchmark member, which has no ledger.

use std::sync::Arc;

use crossbeam_channel::{Sender, TrySendError};
use synod_consensus_core::agreement::Agreement;
use synod_consensus_core::committee::{Event, Job, Outcome};
use synod_consensus_core::{Effect, Input};

use super::calls::ClientRequests;
use super::log::LogTask;
use crate::driver::committee::proofs::certificates::CertificateStore;
use crate::driver::committee::wire::CommitteeWriter;
use crate::driver::ordering::Outlet;
use crate::driver::stop::StopHandle;
use crate::driver::storage::disk::NodeDisk;

/// Performs the consensus protocol's effects, such as sending messages and appending payloads, in a benchmark
/// member.
pub(super) struct BenchOutlet {
    pub(super) writer: CommitteeWriter,
    pub(super) tasks: Sender<LogTask>,
    /// A finished proposal that could not be handed to the consensus thread yet, because the thread's input
    /// queue was full.
    pub(super) assembled: Option<Input<Agreement>>,
    pub(super) answers: Sender<Input<Agreement>>,
    pub(super) certificates: CertificateStore<NodeDisk>,
    pub(super) calls: Arc<ClientRequests>,
    pub(super) stop: StopHandle,
}

impl Outlet<Agreement> for BenchOutlet {
    fn carry_out(&mut self, effect: Effect<Agreement>) -> Result<(), Box<Effect<Agreement>>> {
        let task = match &effect {
            Effect::Append { position, body, digest, .. } => LogTask::Append {
                position: *position,
                body: body.clone(),
                digest: digest.unwrap_or_default(),
            },
            Effect::Start(Job::Assemble { max_bytes, max_transactions, .. }) => {
                let max_bytes = *max_bytes;
                let most = *max_transactions;
                return self.assemble(max_bytes, most).map_err(|_| Box::new(effect));
            }
            Effect::Start(Job::Fetch { certificate }) => LogTask::Skip { certificate: certificate.clone() },
            _ => {
                self.perform_directly(effect);
                return Ok(());
            }
        };
        match self.tasks.try_send(task) {
            Err(TrySendError::Full(_)) => Err(Box::new(effect)),
            // The thread has ended, so the member is stopping.
            Ok(()) | Err(TrySendError::Disconnected(_)) => Ok(()),
        }
    }
}

impl BenchOutlet {
    /// Builds a proposal from the queued client requests and passes it to the consensus protocol. This runs
    /// directly on the consensus thread, because it needs no disk access and waking another thread would add
    /// significant latency.
    ///
    /// # Errors
    /// Fails if the consensus thread's input queue is full.
    fn assemble(&mut self, max_bytes: usize, most: usize) -> Result<(), ()> {
        let calls = &self.calls;
        let made = || Input::Done(Outcome::Assembled(calls.assemble(max_bytes, most)));
        let answer = self.assembled.take().unwrap_or_else(made);
        if let Err(TrySendError::Full(answer)) = self.answers.try_send(answer) {
            self.assembled = Some(answer);
            return Err(());
        }
        // The protocol subtracts this payload from the last reported demand, which may already exclude it.
        // Report again to correct that.
        self.calls.report_demand();
        Ok(())
    }

    fn perform_directly(&self, effect: Effect<Agreement>) {
        match effect {
            Effect::Send { to, message } => self.writer.send(to, message),
            Effect::Broadcast(message) => self.writer.broadcast(message),
            Effect::Accuse { peer, fault } => self.writer.accuse(peer, &fault),
            Effect::Tell(Event::Certified(certificate)) => {
                self.certificates.store_in_background(&certificate);
                self.calls.finalise_up_to(certificate.statement.height);
            }
            Effect::Tell(Event::Abandoned { digest }) => self.calls.abandon_payload(digest),
            Effect::Tell(Event::LeaderChanged { view, leader }) => {
                tracing::info!(view, leader, "a new view began");
                self.calls.set_leader(leader);
            }
            // No member knows the payloads of other members' clients.
            Effect::Tell(Event::Pickup(_) | Event::Urge { .. } | Event::Dissent { .. }) => {}
            Effect::Tell(Event::Caught(evidence)) => {
                tracing::error!(member = %evidence.member, "A MEMBER CONTRADICTED ITSELF");
            }
            Effect::Tell(Event::Diverged { position, .. }) => {
                self.stop.fail(format!("this member and the committee disagree at {position}"));
            }
            _ => {
                self.stop.fail(
                    "the consensus protocol requested an effect that committees do not support: this \
                         is a bug"
                        .to_owned(),
                );
            }
        }
    }
}
