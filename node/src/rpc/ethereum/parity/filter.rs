//! The parameter of `trace_filter`, and the rule by which it selects traces.

use std::collections::BTreeSet;
use std::ops::Range;

use alloy_primitives::{Address, U64};
use serde::Deserialize;
use synod_api::types::{ApiError, ErrorCode};

use crate::rpc::ethereum::reference::Reference;

/// The parameter of `trace_filter`. As in anvil, an unknown field is an error, because ignoring a misspelt
/// `fromAddress` or `toAddress` would match every trace.
#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct TraceFilter {
    pub(super) from_block: Option<Reference>,
    pub(super) to_block: Option<Reference>,
    from_address: Option<BTreeSet<Address>>,
    to_address: Option<BTreeSet<Address>>,
    mode: Option<Mode>,
    after: Option<U64>,
    count: Option<U64>,
}

/// Whether a trace must match either or both of `fromAddress` and `toAddress`, when a filter has both lists.
#[derive(Clone, Copy, Default, Deserialize)]
#[serde(rename_all = "camelCase")]
enum Mode {
    #[default]
    Union,
    Intersection,
}

impl TraceFilter {
    /// Fails if `fromAddress` and `toAddress` together list more than `max_addresses` addresses.
    pub(super) fn check_size(&self, max_addresses: usize) -> Result<(), ApiError> {
        let addresses: usize = self.from_address.iter().chain(&self.to_address).map(BTreeSet::len).sum();
        if addresses > max_addresses {
            let message = format!("a filter may list at most {max_addresses} addresses");
            return Err(
                ApiError::new(ErrorCode::LimitExceeded, message).hint("split it into several requests")
            );
        }
        Ok(())
    }

    /// Returns the range of indexes, among all matching traces, that the filter's pagination fields `after`
    /// and `count` select.
    pub(super) fn page(&self) -> Range<u64> {
        let start = self.after.unwrap_or_default();
        let end = start.saturating_add(self.count.unwrap_or(U64::MAX));
        start.to()..end.to()
    }

    /// Returns true if a trace's parties satisfy `fromAddress` and `toAddress`. The recipient is the called
    /// account, the new contract, or the beneficiary of a self-destruct. A creation that halted has none.
    pub(super) fn matches(&self, sender: Address, recipient: Option<Address>) -> bool {
        let from = is_listed(self.from_address.as_ref(), Some(sender));
        let to = is_listed(self.to_address.as_ref(), recipient);
        match (from, to) {
            (None, None) => true,
            (Some(listed), None) | (None, Some(listed)) => listed,
            (Some(from), Some(to)) => match self.mode.unwrap_or_default() {
                Mode::Union => from || to,
                Mode::Intersection => from && to,
            },
        }
    }
}

/// Returns whether `address` is in the filter's address list. Returns `None` if the list is missing or empty,
/// because it then sets no condition.
fn is_listed(list: Option<&BTreeSet<Address>>, address: Option<Address>) -> Option<bool> {
    let list = list.filter(|list| !list.is_empty())?;
    Some(address.is_some_and(|address| list.contains(&address)))
}
