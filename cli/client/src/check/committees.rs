//! Tracks the chain of committees that the light client has proven, starting from the genesis.
//!
//! Proven committees are cached, so a node is queried only for the end-of-epoch proofs of later epochs.

use std::sync::MutexGuard;

use serde::{Deserialize, Serialize};
use synod_api::types::{CommitteeView, MemberView, StatusView, WeakestView};
use synod_consensus_core::committee::succession::SuccessionError;
use synod_consensus_core::committee::{Certificate, Committee, EpochRecord, Succession};
use synod_types::committee::{Member, fault_model};
use synod_types::genesis::Ordering;
use synod_types::{B256, Epoch};

use super::{Check, Fault, locked, refuted, unproven};
use crate::node::Node;

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Committees {
    #[serde(with = "synod_types::codec::fixed")]
    genesis_hash: B256,
    chain_id: u64,
    pub(super) testnet: bool,
    /// The record of each proven committee, indexed by epoch. Empty under proof of work.
    records: Vec<EpochRecord>,
}

impl Committees {
    pub(super) fn exist(&self) -> bool {
        !self.records.is_empty()
    }

    /// Replaces the chain id and the test network flag in a node's status with the values from the verified
    /// genesis. Also corrects a false claim about whether the network uses proof of work.
    pub(super) fn overwrite_from_genesis(&self, status: &mut StatusView) {
        status.chain_id = self.chain_id;
        status.testnet = self.testnet;
        if self.exist() == (status.ordering == "pow") {
            self.records.last().map_or("pow", |record| &record.ordering).clone_into(&mut status.ordering);
        }
    }

    pub(super) fn chain_id(&self) -> u64 {
        self.chain_id
    }

    fn newest_epoch(&self) -> Epoch {
        Epoch(self.records.len() as u64 - 1)
    }

    fn committee(&self, epoch: Epoch) -> Result<Committee, Fault> {
        Committee::new(self.genesis_hash, self.records[epoch.0 as usize].clone())
            .map_err(|error| Fault::Unproven(error.to_string()))
    }

    fn apply_epoch_ends(&mut self, ends: Vec<Succession>) -> Result<(), Fault> {
        let mut committee = self.committee(self.newest_epoch())?;
        for end in ends {
            committee = end.follow(&committee).map_err(|error| match error {
                // The record is certified, so it is not forged. It must come from a later release.
                SuccessionError::Committee { .. } => Fault::Unproven(error.to_string()),
                error => refuted(error),
            })?;
            self.records.push(end.next);
        }
        Ok(())
    }
}

impl Node {
    /// Returns true if the committee of an epoch later than `epoch` has been proven.
    pub fn has_proven_committee_after(&self, epoch: Epoch) -> bool {
        self.committees().is_ok_and(|proven| proven.records.last().is_some_and(|last| last.epoch > epoch))
    }

    /// Returns the cached committees, or only the genesis committee if none are cached.
    pub(super) fn cached_or_genesis_committees(&self) -> Result<Committees, Fault> {
        let store = &self.checks.store;
        let genesis_hash = self.checks.trust.genesis_hash;
        if let Some(kept) = store.committees().filter(|kept| kept.genesis_hash == genesis_hash) {
            return Ok(kept);
        }
        let genesis = self.proven_genesis()?;
        let records = Vec::from_iter(EpochRecord::first(genesis));
        let first =
            Committees { genesis_hash, chain_id: genesis.chain_id, testnet: genesis.testnet, records };
        store.save_committees(&first);
        Ok(first)
    }

    pub(super) fn committees(&self) -> Result<MutexGuard<'_, Committees>, Fault> {
        let committees = self.checks.committees.as_ref().ok_or_else(|| unproven("there is no committee"))?;
        committees.as_ref().map(locked).map_err(|reason| unproven(reason))
    }

    /// Returns the proven committee of `epoch`, fetching and verifying any missing end-of-epoch proofs.
    pub(super) fn committee(&self, epoch: Epoch) -> Result<Committee, Fault> {
        let mut committees = self.committees()?;
        while committees.newest_epoch() < epoch {
            let ends = self.fetch_epoch_end_proofs(committees.newest_epoch()..epoch)?;
            committees.apply_epoch_ends(ends)?;
            self.checks.store.save_committees(&committees);
        }
        committees.committee(epoch)
    }

    /// Checks a certificate's signatures.
    pub(super) fn verify_certificate(&self, certificate: &Certificate) -> Result<Check, Fault> {
        let epoch = certificate.statement.position.epoch;
        let height = certificate.statement.height;
        certificate
            .verify(&self.committee(epoch)?)
            .map_err(|error| refuted(format!("certificate: {error}")))?;
        if self.committees()?.records.get(epoch.0 as usize + 1).is_some_and(|next| next.base < height) {
            return Err(refuted(format!(
                "the members of epoch {epoch} signed block {height} after their epoch had ended"
            )));
        }
        self.checks.store.store_if_greater("height", height.0);
        Ok(self.check_relying_on_epochs_through(epoch))
    }

    /// Returns the verification result for a response that is proven by the committees (validator sets) up to
    /// and including `epoch`. The result names the first of these epochs, if any, whose protocol assumes that
    /// no validator is Byzantine.
    pub fn check_relying_on_epochs_through(&self, epoch: Epoch) -> Check {
        let Ok(committees) = self.committees() else { return Check::Skipped };
        Check::Proven(committees.records.iter().take_while(|record| record.epoch <= epoch).find_map(
            |record| {
                let assumes = record.model.assumption()?.to_owned();
                Some(WeakestView { epoch: record.epoch.0, ordering: record.ordering.clone(), assumes })
            },
        ))
    }
}

/// Converts a committee from an RPC response into its epoch record. Returns `None` if this release does not
/// know the committee's ordering (consensus protocol).
pub fn epoch_record(view: &CommitteeView) -> Option<EpochRecord> {
    let member = |member: &MemberView| Member {
        name: member.name.clone(),
        key: member.key,
        incarnation: member.incarnation,
    };
    Some(EpochRecord {
        epoch: Epoch(view.epoch),
        ordering: view.ordering.clone(),
        model: Ordering::from_name(&view.ordering).and_then(fault_model)?,
        base: view.base,
        members: view.members.iter().map(member).collect(),
    })
}
