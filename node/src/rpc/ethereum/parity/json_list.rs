//! A JSON array with a size limit. Items are serialised as they arrive, so an oversized result fails early.

use serde::Serialize;
use serde_json::value::RawValue;
use synod_api::types::ApiError;

use crate::rpc::context::{json_within, response_too_large_error};

/// A JSON array of already serialised items.
#[derive(Serialize)]
#[serde(transparent)]
pub(super) struct JsonList {
    items: Vec<Box<RawValue>>,
    #[serde(skip)]
    bytes: usize,
    #[serde(skip)]
    max_bytes: usize,
}

impl JsonList {
    pub(super) fn new(max_bytes: usize) -> Self {
        Self { items: Vec::new(), bytes: 0, max_bytes }
    }

    /// Appends an item, or fails if the list would exceed its limit.
    pub(super) fn push(&mut self, item: &impl Serialize) -> Result<(), ApiError> {
        let free_bytes = self.max_bytes.saturating_sub(self.bytes);
        let item = json_within(item, free_bytes).map_err(|_| too_many_traces(self.max_bytes))?;
        self.bytes += item.get().len() + ",".len();
        self.items.push(item);
        Ok(())
    }
}

pub(super) fn too_many_traces(max_bytes: usize) -> ApiError {
    response_too_large_error(max_bytes)
        .hint("request the traces in pages, with `after` and `count` of trace_filter")
}
