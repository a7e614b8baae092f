//! Finds the origin of events that were read without their traces.
//!
//! The state after a block names the right implementation for all of the block's events, unless the proxy was
//! upgraded in that block. Only then is a transaction traced.

use synod_api::types::{BlockReference, LogItem, TraceView};
use synod_types::{Address, BlockHash, Height};

use super::{Decoder, Emitter};
use crate::client::Node;

/// Remembers what was learnt about the previous event's block and transaction. All events must be of one contract.
#[derive(Default)]
pub(crate) struct UpgradeTracker {
    block: Option<BlockHash>,
    has_upgrade: bool,
    trace: Option<TraceView>,
}

impl UpgradeTracker {
    /// Returns the origin of an event. `decoder` must have been moved to the event's block.
    pub(crate) fn emitter(&mut self, item: &LogItem, node: &Node, decoder: &Decoder<'_>) -> Emitter {
        let address = item.log.address;
        if self.block != Some(item.block_hash) {
            self.block = Some(item.block_hash);
            self.trace = None;
            let after = decoder.proxy_targets(address);
            self.has_upgrade =
                !after.is_empty() && proxy_targets_before(node, address, item.height) != Some(after);
        }
        if !self.has_upgrade {
            return address.into();
        }
        if self.trace.as_ref().is_none_or(|trace| trace.id != item.transaction) {
            self.trace = node.trace(item.transaction).ok();
        }
        let mut traced = self.trace.iter().flat_map(Emitter::of_trace);
        traced.find(|(log, _)| **log == item.log).map_or(address.into(), |(_, emitter)| emitter)
    }
}

fn proxy_targets_before(node: &Node, address: Address, height: Height) -> Option<Vec<Address>> {
    let contract = node.contract(address, BlockReference::Height(Height(height.0.checked_sub(1)?))).ok()?;
    Some(contract.layers.iter().skip(1).map(|layer| layer.address).collect())
}
