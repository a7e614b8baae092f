//! Builds a closed network's peer allowlist, which consists of the members and the listed nodes of the
//! current epoch.
//!
//! An allowlist takes effect at the start of its epoch, not at the block that changes it. That block's
//! certificate may need the signature of a member that the block removes.

use synod_ledger::Executed;
use synod_ledger::execution::Rules;
use synod_ledger::execution::lists::Register;
use synod_network::{AdmissionPolicy, Allowlist, KeyProof, PeerName};
use synod_types::committee::EpochRecord;

use crate::driver::chain::SharedChain;
use crate::driver::committee::seat::keys::OwnKeys;

/// Returns the peer allowlist for the epoch of `record`, or `None` if the network is open. `rules` and
/// `block` must belong to that epoch.
pub(in crate::driver) fn of_epoch(
    rules: &Rules,
    block: &Executed,
    record: &EpochRecord,
) -> Option<Allowlist> {
    rules.closed.then(|| Allowlist {
        nodes: Register::of(&block.view)
            .nodes
            .into_values()
            .map(|(id, _)| PeerName::from_bytes(id.0))
            .collect(),
        keys: record.members.iter().map(|member| member.key).collect(),
    })
}

/// Returns the peer admission policy to use at startup, before an epoch has been opened.
pub(in crate::driver) fn at_start(chain: &SharedChain, name: PeerName, keys: &OwnKeys) -> AdmissionPolicy {
    let reader = chain.reader();
    let head = chain.reader().head();
    let Some(record) = reader.record_after(&head) else { return AdmissionPolicy::default() };
    let guests = of_epoch(&reader.rules_after(&head), &head, &record);
    let pass = KeyProof::new(reader.rules().genesis, name, &keys.advertised());
    AdmissionPolicy { epoch: record.epoch, guests, pass }
}
