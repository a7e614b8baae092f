//! Starts an epoch, either at node startup or when the previous epoch has ended.
//!
//! For this node, an epoch ends once its last block is durable and certified. That certificate is stored
//! before the next epoch starts. It tells a restarting node that the next epoch has begun, and lets lagging
//! nodes catch up. A node that restarts without the certificate is still at the end of the old epoch, so it
//! resends its attestation and waits.
//!
//! A new epoch starts a new instance of the protocol on the existing consensus thread, so RPC connections and
//! subscriptions are not interrupted.

use std::path::PathBuf;
use std::sync::Arc;

use synod_consensus_core::agreement::{Agreement, Config};
use synod_consensus_core::committee::{Certificate, Committee, History, Limits, Pickup};
use synod_consensus_core::{Durable, Replica};
use synod_ledger::Executed;
use synod_network::Network;
use synod_types::committee::EpochRecord;
use synod_types::{B256, BlockHash, Epoch, Genesis, Height, Slot};

use super::changes::allowlist;
use super::epoch::{EpochState, SharedEpoch, StoredEpochs};
use super::payload::checked::{CheckedPayloads, PayloadValidator};
use super::proofs::certificates::CertificateStore;
use super::proofs::epoch_ends::unverified_ends;
use super::seat::inquiry::InquiryLatch;
use super::seat::vote_journal::{JournalHeader, SyncTimes, VoteJournal};
use super::seat::{OpenedSeat, OwnSeat};
use super::wire::CommitteeWriter;
use crate::driver::chain::SharedChain;
use crate::driver::clock::Clock;
use crate::driver::error::{NodeError, random_bytes};
use crate::driver::intake::Intake;
use crate::driver::ordering::{EpochEndHook, NETWORK_QUEUE, NextEpoch};
use crate::driver::storage::disk::NodeDisk;
use crate::driver::storage::lost_blocks::may_lack_signed;

/// The consensus configuration, replica and vote journal of a newly started epoch.
pub(in crate::driver) struct StartedEpoch {
    pub(in crate::driver) config: Config,
    pub(in crate::driver) replica: Replica<Agreement>,
    pub(in crate::driver) journal: VoteJournal,
    /// The incarnation (rejoin count) and epoch that the vote journal recorded before it was opened, or
    /// `None` if the node does not vote. Copied from [`OpenedSeat`].
    previous_header: Option<JournalHeader>,
}

/// Sets up the consensus replica and vote journal for each new epoch.
pub(in crate::driver) struct EpochStarter {
    pub(in crate::driver) folder: PathBuf,
    pub(in crate::driver) seat: OwnSeat,
    pub(in crate::driver) inquiry_latch: InquiryLatch,
    pub(in crate::driver) genesis: Genesis,
    pub(in crate::driver) chain: Arc<SharedChain>,
    pub(in crate::driver) certificates: CertificateStore<NodeDisk>,
    pub(in crate::driver) epochs: StoredEpochs,
    pub(in crate::driver) intake: Intake,
    pub(in crate::driver) network: Network,
    pub(in crate::driver) checked: CheckedPayloads,
    pub(in crate::driver) clock: Clock,
    /// The resource limits of this member's consensus protocol.
    pub(in crate::driver) limits: Limits,
    pub(in crate::driver) syncs: SyncTimes,
}

impl EpochStarter {
    /// Reopens the epoch that this node was in when it stopped, and restores the chain's certified height.
    pub(in crate::driver) fn resume(&self) -> Result<StartedEpoch, NodeError> {
        self.restore_latest_epoch_end()?;
        let (committee, has_ended) = self.current_committee()?;
        if let Some(certificate) = self.certificates.newest() {
            self.chain.on_certified(certificate.statement.height);
        }
        self.begin(&committee, has_ended)
    }

    /// Starts checking whether the data directory was restored from an outdated backup. Records the highest
    /// block that this validator can have signed according to its own files. If a peer holds its signature
    /// for a higher block, the files are outdated.
    pub(in crate::driver) fn begin_inquiry(&self, started: &StartedEpoch) -> Result<(), NodeError> {
        let tip = self.chain.reader().head().time();
        let may_lack = started
            .previous_header
            .map_or(Ok(true), |found| may_lack_signed(&self.folder, tip, found.epoch.is_some()))?;
        self.seat.begin_inquiry((!may_lack).then(|| started.replica.protocol().highest_known()));
        Ok(())
    }

    /// Restores the certificate of the latest committee change from its second copy, if the certificate log has
    /// lost it.
    ///
    /// The background repair covers only changes that are known to be final. Without this certificate, the
    /// change may never become final again: a member that has left the old epoch cannot vote there, and a member
    /// that is still there needs the certificate to enter the new epoch.
    fn restore_latest_epoch_end(&self) -> Result<(), NodeError> {
        let Some(record) = self.epochs.records().next() else { return Ok(()) };
        let height = record.base;
        if record.epoch == Epoch(0) || self.epochs.certificate_at(height).is_some() {
            return Ok(());
        }
        let Some(ended) = self.epochs.record_before(&record) else { return Ok(()) };
        let ended = self.committee(ended)?;
        // If this node has computed another block, the certificate would make that block appear final.
        let proves_own_block = |certificate: &Certificate| {
            certificate.statement.height == height
                && self.chain.is_on_best_chain(height, certificate.statement.block_hash)
                && certificate.verify(&ended).is_ok()
        };
        // The chain names the old committee, so the copies of earlier epochs need not be intact.
        let mut copies = unverified_ends(&self.folder, &self.genesis).into_iter().map(|end| end.certificate);
        let Some(certificate) = copies.find(proves_own_block) else { return Ok(()) };
        self.certificates.store_durably(&certificate).map_err(NodeError::Certificates)?;
        tracing::warn!(%height, "the certificate of an epoch's last block was lost, and is stored again");
        Ok(())
    }

    fn committee(&self, record: EpochRecord) -> Result<Committee, NodeError> {
        Ok(Committee::new(self.genesis.hash(), record)?)
    }

    /// Determines the current epoch's committee from the data on disk. Also returns whether the tip is that
    /// epoch's last block.
    fn current_committee(&self) -> Result<(Committee, bool), NodeError> {
        let none = || NodeError::Ordering(self.genesis.ordering);
        let reader = self.chain.reader();
        let head = reader.head();
        let next = reader.record_after(&head).ok_or_else(none)?;
        if head.commitment.next_committee == B256::ZERO {
            return Ok((self.committee(next)?, false));
        }
        // The tip ends an epoch, but the next epoch starts only once the old committee has certified the tip.
        let ended = self.epochs.record_before(&next).ok_or_else(none)?;
        let ended = self.committee(ended)?;
        let proof = self.epochs.certificate_at(head.height());
        match proof.filter(|proof| proof.verify(&ended).is_ok()) {
            Some(_) => Ok((self.committee(next)?, false)),
            None => Ok((ended, true)),
        }
    }

    /// Starts an epoch's consensus replica from the tip of the block log.
    fn begin(&self, committee: &Committee, has_ended: bool) -> Result<StartedEpoch, NodeError> {
        let certified = self.certificates.newest().map(|newest| newest.statement.height);
        let stored_height = self.chain.reader().head().height().max(certified.unwrap_or_default());
        let OpenedSeat { mut journal, records, signer, previous_header } =
            self.seat.enter_epoch(committee, stored_height)?;
        journal.syncs = self.syncs.clone();
        let reader = self.chain.reader();
        let before = self.block_with_epoch_rules(has_ended);
        let rules = reader.rules_after(&before);
        self.network.admit(committee.epoch(), allowlist::of_epoch(&rules, &before, committee.record()));
        let validity = PayloadValidator {
            signatures: Arc::clone(&self.intake.signatures),
            demand: Arc::clone(&self.intake.demand),
            limits: rules.limits.clone(),
            chain: rules.chain(),
            checked: self.checked.clone(),
        };
        let block = &rules.limits;
        let own = self.limits.clone();
        let config = Config::with_limits(committee.clone(), signer, Arc::new(validity), block, own)?;
        let history = self.history(committee, has_ended);
        if config.signer().is_some() {
            self.seat.record_startup_attestations(committee, &history);
        }
        let replica = Replica::recover(
            config.clone(),
            records,
            history,
            &Durable::proven_by(&journal),
            u64::from_be_bytes(random_bytes::<8>()?),
            self.clock.now(),
            self.clock.wall(),
        );
        Ok(StartedEpoch { config, replica, journal, previous_header })
    }

    /// Returns a block whose state holds the current epoch's rules. If the tip ends the epoch, this is the
    /// tip's parent, because the tip's state already holds the next epoch's rules.
    fn block_with_epoch_rules(&self, has_ended: bool) -> Arc<Executed> {
        let reader = self.chain.reader();
        let head = self.chain.reader().head();
        let parent = has_ended.then(|| reader.state_at(Height(head.height().0.saturating_sub(1))).ok());
        parent.flatten().unwrap_or(head)
    }

    fn history(&self, committee: &Committee, has_ended: bool) -> History {
        let head = self.chain.reader().head();
        let base = committee.record().base;
        // Slots restart in each epoch, so another epoch's certificate would mark undecided slots of this
        // epoch as final.
        let newest = self.certificates.newest().filter(|newest| newest.verify(committee).is_ok());
        let certified = newest.as_ref().map_or(base, |newest| newest.statement.height);
        History {
            executed: Slot(head.height().0.saturating_sub(base.0)),
            block_hash: head.hash,
            uncertified: self.uncertified_hashes(certified, head.height()),
            certificate: newest,
            has_ended,
        }
    }

    /// Returns the hashes of the blocks above height `certified`. These blocks have no finality certificate
    /// yet, so the node must resend its signatures (attestations) for them.
    fn uncertified_hashes(&self, certified: Height, tip: Height) -> Vec<BlockHash> {
        (certified.0 + 1..=tip.0).filter_map(|height| self.chain.hash_at(Height(height))).collect()
    }

    /// Returns a callback that starts the next epoch once the current one has ended. The consensus thread
    /// calls it after each protocol step.
    pub(in crate::driver) fn successor(
        self,
        shared_epoch: SharedEpoch,
        writer: CommitteeWriter,
    ) -> EpochEndHook<Agreement, VoteJournal> {
        let starter = Arc::new(self);
        Box::new(move |replica| {
            let certificate = replica.protocol().end_certificate()?.clone();
            let starter = Arc::clone(&starter);
            let shared_epoch = shared_epoch.clone();
            let writer = writer.clone();
            Some(Box::new(move || starter.begin_next_epoch(&certificate, &shared_epoch, &writer)))
        })
    }

    fn begin_next_epoch(
        &self,
        certificate: &Certificate,
        shared_epoch: &SharedEpoch,
        writer: &CommitteeWriter,
    ) -> Result<NextEpoch<Agreement, VoteJournal>, NodeError> {
        // Without this certificate on disk, a restart would return to the old epoch, whose votes the journal
        // is about to discard.
        self.certificates.store_durably(certificate).map_err(NodeError::Certificates)?;
        let (committee, has_ended) = self.current_committee()?;
        // A node that started without a vote has not waited for the check for a restored backup. It could
        // otherwise vote in an epoch whose earlier votes it has forgotten.
        if self.seat.has_key_and_journal(&committee) {
            self.inquiry_latch.wait();
        }
        let StartedEpoch { config, replica, journal, .. } = self.begin(&committee, has_ended)?;
        let (sender, network) = crossbeam_channel::bounded(NETWORK_QUEUE);
        tracing::info!(
            epoch = %committee.epoch(), members = committee.len(), votes = config.signer().is_some(),
            "a new epoch begins"
        );
        shared_epoch.begin(EpochState::new(config, sender));
        // Undecided proposals of the old epoch are void, so their transactions can be proposed again.
        self.intake.pool.abandon_all_proposals();
        self.intake.route.set(None);
        self.intake.demand.set_pickup(Pickup::AtOnce);
        writer.announce_position(self.chain.reader().head().height());
        Ok(NextEpoch { replica, journal, network })
    }
}
