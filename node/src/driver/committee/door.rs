//! Whom a closed network admits: the members and the listed nodes of the epoch that this node is in.
//!
//! A list holds from the begin of its epoch, and not from the block that changes it. That block's certificate may need the
//! signature of a member that leaves with it.

use synod_ledger::Executed;
use synod_ledger::execution::Rules;
use synod_ledger::execution::lists::Register;
use synod_types::committee::EpochRecord;

use super::keys::OwnKeys;
use crate::driver::chain::Chain;
use crate::driver::storage::disk::NodeDisk;
use crate::network::{Door, Guests, Pass, PeerName};

/// Whom the epoch of `record` admits; `None` for everybody. `rules` and `block` are of that epoch.
pub(super) fn guests(rules: &Rules, block: &Executed, record: &EpochRecord) -> Option<Guests> {
    rules.closed.then(|| Guests {
        nodes: Register::of(&block.view)
            .nodes
            .into_values()
            .map(|(id, _)| PeerName::from_bytes(id.0))
            .collect(),
        keys: record.members.iter().map(|member| member.key).collect(),
    })
}

/// The door with which the network starts, before any epoch has begun.
pub(in crate::driver) fn at_start(chain: &Chain<NodeDisk>, name: PeerName, keys: &OwnKeys) -> Door {
    let (reader, head) = (chain.reader(), chain.reader().head());
    let Some(record) = reader.record_after(&head) else { return Door::default() };
    let (guests, pass) = (
        guests(&reader.rules_after(&head), &head, &record),
        Pass::new(reader.rules().genesis, name, &keys.all()),
    );
    Door { epoch: record.epoch, guests, pass }
}
