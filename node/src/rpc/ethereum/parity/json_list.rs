//! A JSON array with a size limit. Items are serialised as they arrive, so an oversized result fails early.

use serde::Serialize;
use serde_json::value::RawValue;

use crate::rpc::context::json_within;
use crate::rpc::ethereum::debug::BLOCK_BYTES;
use crate::rpc::types::{ErrorCode, Refusal};

/// A JSON array of already serialised items, whose total size is limited to [`BLOCK_BYTES`].
#[derive(Default, Serialize)]
#[serde(transparent)]
pub(super) struct JsonList {
    items: Vec<Box<RawValue>>,
    #[serde(skip)]
    bytes: usize,
}

impl JsonList {
    /// Appends an item, or fails if the list would exceed its limit.
    pub(super) fn push(&mut self, item: &impl Serialize) -> Result<(), Refusal> {
        let item = json_within(item, BLOCK_BYTES - self.bytes).map_err(|_| {
            Refusal::new(ErrorCode::LimitExceeded, "Response is too big: the traces exceed the size limit")
                .hint("request them in pages, with `after` and `count` of trace_filter")
        })?;
        self.bytes += item.get().len();
        self.items.push(item);
        Ok(())
    }
}
