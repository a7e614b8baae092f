//! Reads an account's history page by page, newest first.

use synod_api::types::{HistoryKinds, HistoryPage};
use synod_client::node::{CallError, Node};
use synod_types::{Address, Height, U256};

/// The maximum number of entries in one page of an account's history.
pub const PAGE: u32 = 1_000;

/// A cursor that reads an account's history from a node, one page at a time.
#[derive(Debug, Clone)]
pub struct Pages<'a> {
    node: &'a Node,
    address: Address,
    kinds: HistoryKinds,
    cursor: Option<String>,
    has_ended: bool,
}

impl<'a> Pages<'a> {
    /// Starts reading the history of `address` at `cursor`, or at the newest entry if there is no cursor.
    pub fn new(node: &'a Node, address: Address, kinds: HistoryKinds, cursor: Option<String>) -> Self {
        Self { node, address, kinds, cursor, has_ended: false }
    }

    /// Starts reading the history of `address` at the last entry below the block at `height`. `balance` is the
    /// account's balance before that block, including immature rewards.
    pub fn below(
        node: &'a Node,
        address: Address,
        kinds: HistoryKinds,
        height: Height,
        balance: U256,
    ) -> Self {
        Self::new(node, address, kinds, Some(HistoryPage::cursor_before(height, 0, 0, balance)))
    }

    /// Fetches the next page, with at most `limit` entries. Returns `None` after the last page. An empty page
    /// does not mean that the history has ended.
    ///
    /// # Errors
    /// Fails if the node does not respond or rejects the request.
    pub fn next(&mut self, limit: u32) -> Result<Option<HistoryPage>, CallError> {
        if self.has_ended {
            return Ok(None);
        }
        let page = self.node.history(self.address, self.cursor.as_deref(), limit, self.kinds)?;
        self.has_ended = page.next_cursor.is_none() || page.next_cursor == self.cursor;
        self.cursor.clone_from(&page.next_cursor);
        Ok(Some(page))
    }
}
