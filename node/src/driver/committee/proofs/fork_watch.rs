//! Notices a peer's certificate for another block than the final one that this node has.
//!
//! After a fork, the members of the shorter branch stop when they try to catch up. The other members ignore their old
//! certificates, and would take them for members that are merely down. A node that receives such a certificate therefore
//! records the fork in `evidence/`, where `synod doctor` finds it. The node keeps running, because its branch may be the
//! one that the operators keep.

use std::sync::Arc;

use synod_consensus_core::committee::{Certificate, Committee};

use super::evidence::EvidenceFolder;
use crate::driver::chain::SharedChain;

/// Compares peers' certificates with this node's final blocks.
#[derive(Clone)]
pub(in crate::driver) struct ForkWatch {
    pub(in crate::driver) chain: Arc<SharedChain>,
    pub(in crate::driver) evidence_folder: EvidenceFolder,
}

impl ForkWatch {
    /// Records a fork if `committee` has certified another block than this node's final one. The certificate need not
    /// be verified.
    pub(in crate::driver) fn compare(&self, certificate: &Certificate, committee: &Committee) {
        let theirs = &certificate.statement;
        if theirs.position.epoch != committee.epoch() || theirs.height > self.chain.settled_height() {
            return;
        }
        let Ok(Some(header)) = self.chain.reader().header_at(theirs.height) else { return };
        let ours = header.hash();
        // Without the verification, any peer could make the operators believe in a fork.
        if ours == theirs.block_hash || certificate.verify(committee).is_err() {
            return;
        }

        tracing::error!(
            height = %theirs.height, %ours, theirs = %theirs.block_hash,
            "THE CHAIN HAS FORKED: a peer has another final block; see \"After a fork\" in docs/recovery.md"
        );
        if let Err(error) = self.evidence_folder.store_fork(theirs, ours) {
            tracing::error!(%error, "the evidence could not be written to evidence/");
        }
    }
}
