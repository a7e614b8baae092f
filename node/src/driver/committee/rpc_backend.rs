//! Handles RPC requests about the committee.

use std::sync::Arc;
use std::time::{Duration, Instant};

use synod_api::diagnosis::unreachable_quorum_error;
use synod_api::types::{ApiError, CertificateView, CommitteeView, MemberView, NoVote};
use synod_consensus_core::committee::{Certificate, MemberIndex, Succession};
use synod_ledger::Executed;
use synod_ledger::snapshot::Snapshots;
use synod_network::Network;
use synod_types::address::address_of;
use synod_types::{B256, Epoch, Height};

use super::behind::OwnProgress;
use super::changes::readiness::ReadinessSurvey;
use super::clocks::MemberClocks;
use super::contacts::{Contacts, peer_of};
use super::epoch::{SharedEpoch, StoredEpochs};
use super::lag::LagTracker;
use super::proofs::certificates::CertificateStore;
use super::proofs::evidence::EvidenceFolder;
use super::reads::LinearisableReads;
use super::roll_call::RollCall;
use super::seat::OwnSeat;
use super::seat::copies::waiting_members::WaitingMembers;
use super::seat::inquiry::InquiryLatch;
use crate::blocking::Polled;
use crate::driver::peers::PeerTable;
use crate::driver::storage::disk::NodeDisk;

/// The committee-specific part of the RPC backend.
pub(in crate::driver) struct CommitteeBackend {
    pub(in crate::driver) shared_epoch: SharedEpoch,
    pub(in crate::driver) seat: OwnSeat,
    pub(in crate::driver) contacts: Contacts,
    pub(in crate::driver) network: Network,
    pub(in crate::driver) epochs: StoredEpochs,
    pub(in crate::driver) certificates: CertificateStore<NodeDisk>,
    pub(in crate::driver) snapshots: Arc<Snapshots<NodeDisk>>,
    pub(in crate::driver) evidence_folder: EvidenceFolder,
    /// The number of evidence files, unless their directory cannot be read.
    pub(in crate::driver) evidence_count: Polled<Option<usize>>,
    pub(in crate::driver) reads: LinearisableReads,
    pub(in crate::driver) readiness: ReadinessSurvey,
    pub(in crate::driver) roll_call: RollCall,
    pub(in crate::driver) progress: OwnProgress,
    pub(in crate::driver) lag: LagTracker,
    pub(in crate::driver) waiting_members: WaitingMembers,
    pub(in crate::driver) clocks: MemberClocks,
    pub(in crate::driver) inquiry_latch: InquiryLatch,
}

impl CommitteeBackend {
    /// Returns the certificate for exactly this height, waiting up to the given timeout. New blocks are
    /// normally certified within milliseconds.
    pub(in crate::driver) fn wait_for_certificate(
        &self,
        height: Height,
        time_limit: Duration,
    ) -> Option<Certificate> {
        let certificate = self.certificates.wait_for(height, Instant::now() + time_limit)?;
        Some(certificate).filter(|certificate| certificate.statement.height == height)
    }

    /// Returns the RPC view of the certificate that covers the block at `height`.
    pub(in crate::driver) fn certificate(&self, height: Height, tip: Height) -> Option<CertificateView> {
        let certificate = self.certificates.covering(height)?;
        let statement = certificate.statement;
        let epoch = statement.position.epoch;
        let record = self.epochs.record(epoch)?;
        let quorum = record.check().ok()?.quorum;
        let signers: Vec<u8> = certificate.signatures.members().map(|member| member.0).collect();
        let name_of = |index: &u8| record.members.get(usize::from(*index)).map(|member| member.name.clone());
        let signer_names = signers.iter().map(name_of).collect::<Option<Vec<String>>>()?;
        Some(CertificateView {
            height: statement.height,
            block_hash: statement.block_hash,
            position: statement.position,
            signers,
            signer_names,
            quorum: saturating_u32(quorum),
            certificate: certificate.to_bytes().into(),
            tip_height: tip,
            weakest: self.epochs.first_non_byzantine_epoch(epoch),
        })
    }

    /// Returns the proofs of the committee changes that ended these epochs, or `None` if this node lacks a
    /// certificate.
    pub(in crate::driver) fn ends_of(&self, epochs: std::ops::Range<Epoch>) -> Option<Vec<Succession>> {
        self.epochs.ends_of(epochs)
    }

    /// Returns the height of this node's newest snapshot.
    pub(in crate::driver) fn snapshot_height(&self) -> Option<Height> {
        self.snapshots.newest().map(|newest| newest.height())
    }

    /// Returns the height for a linearisable read.
    pub(in crate::driver) async fn read_index(&self) -> Result<Height, ApiError> {
        let current = self.shared_epoch.current();
        let committee = current.committee();
        if !self.contacts.is_member(committee.record()) {
            let peers = committee.indexes().filter_map(|index| peer_of(&current, &self.contacts, index));
            let reached = peers.filter(|peer| self.network.is_connected(*peer)).count();
            if let Some(refusal) = unreachable_quorum_error(reached, committee.len(), committee.quorum()) {
                return Err(refusal);
            }
        }
        self.reads.index().await
    }

    /// Returns the reason why this node does not vote, if any.
    pub(in crate::driver) fn no_vote(&self) -> Option<NoVote> {
        self.seat.reason_not_voting()
    }

    /// Returns the RPC view of the committee, including which members are connected.
    pub(in crate::driver) fn view(&self, peers: &PeerTable, head: &Executed) -> CommitteeView {
        let current = self.shared_epoch.current();
        let height = head.height();
        let committee = current.committee();
        let record = committee.record();
        let member = |index: MemberIndex| {
            let member = &record.members[usize::from(index.0)];
            let peer = current.members.peer(index);
            let this_node = self.contacts.is_own(&member.key);
            let contact = self.contacts.find(&member.key);
            let node =
                if this_node { Some(self.network.name()) } else { peer_of(&current, &self.contacts, index) };
            let stalled = node.is_some_and(|node| self.network.is_stalled(node));
            let is_present = peer.is_some() && !stalled;
            let is_waiting = peer.is_none() && node.is_some_and(|node| self.waiting_members.contains(node));
            MemberView {
                index: index.0,
                name: member.name.clone(),
                key: member.key,
                address: address_of(&member.key),
                incarnation: member.incarnation,
                connected: this_node || is_present,
                stalled,
                this_node,
                height: if this_node { Some(height) } else { peer.and_then(|peer| peers.height(peer)) },
                votes: match (this_node, peer) {
                    (true, _) => Some(current.config.me().is_some()),
                    (false, Some(_)) => Some(true),
                    (false, None) if is_waiting => Some(false),
                    // The member's node may be connected without having proved its membership. Use its
                    // contact record then.
                    (false, None) => contact
                        .as_ref()
                        .filter(|contact| self.network.is_connected(contact.peer()))
                        .map(|contact| contact.votes),
                },
                lagging: is_present && self.lag.is_lagging(&member.key),
                clock_ahead_seconds: peer.and_then(|peer| self.clocks.ahead_seconds(peer)),
                no_vote: if this_node { self.no_vote() } else { is_waiting.then_some(NoVote::Copied) },
                connected_to: contact.as_ref().and_then(|contact| contact.links.in_epoch(committee.epoch())),
                peer_id: contact.as_ref().map(|contact| contact.peer().to_string()),
                addresses: contact.map_or_default(|contact| contact.display_addresses()),
            }
        };
        CommitteeView {
            epoch: record.epoch.0,
            ordering: record.ordering.clone(),
            base: record.base,
            faults: saturating_u32(committee.faults()),
            quorum: saturating_u32(committee.quorum()),
            members: committee.indexes().map(member).collect(),
            height,
            ends: height > record.base && head.commitment.next_committee != B256::ZERO,
        }
    }
}

fn saturating_u32(number: usize) -> u32 {
    u32::try_from(number).unwrap_or(u32::MAX)
}
