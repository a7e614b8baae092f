//! Reads an account's history page by page, newest first.
//!
//! A node of an earlier release lists only transactions, and rejects requests for other kinds of entry. The
//! reader then falls back to transactions, and [`Pages::has_all_entry_kinds`] returns false.

use synod_api::types::{ErrorCode, HistoryKinds, HistoryPage};
use synod_client::node::{CallError, Node};
use synod_types::Address;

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
    is_whole: bool,
}

impl<'a> Pages<'a> {
    /// Starts reading the history of `address` at `cursor`, or at the newest entry if there is no cursor.
    pub fn new(node: &'a Node, address: Address, kinds: HistoryKinds, cursor: Option<String>) -> Self {
        Self { node, address, kinds, cursor, has_ended: false, is_whole: true }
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
        let ask = |kinds| self.node.history(self.address, self.cursor.as_deref(), limit, kinds);
        let page = match ask(self.kinds) {
            Err(CallError::Refused(refusal))
                if refusal.code == ErrorCode::Malformed && self.kinds != HistoryKinds::Transactions =>
            {
                let page = ask(HistoryKinds::Transactions)?;
                self.kinds = HistoryKinds::Transactions;
                self.is_whole = false;
                page
            }
            page => page?,
        };
        self.has_ended = page.next_cursor.is_none() || page.next_cursor == self.cursor;
        self.cursor.clone_from(&page.next_cursor);
        Ok(Some(page))
    }

    /// Returns true if the pages so far include all requested kinds of entry, and false if an older node
    /// listed only transactions.
    pub fn has_all_entry_kinds(&self) -> bool {
        self.is_whole
    }
}
