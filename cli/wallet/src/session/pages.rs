//! Reads an account's history page by page, newest first.
//!
//! A node of an earlier release lists only transactions, and refuses to be asked for more. Then the pages hold these,
//! and [`Pages::is_whole`] says so.

use synod_api::types::{ErrorCode, HistoryKinds, HistoryPage};
use synod_client::node::{CallError, Node};
use synod_types::Address;

/// The most items in a page.
pub const PAGE: u32 = 1_000;

/// A place in an account's history.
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
    /// Begins at `cursor`, or at the newest item.
    pub fn new(node: &'a Node, address: Address, kinds: HistoryKinds, cursor: Option<String>) -> Self {
        Self { node, address, kinds, cursor, has_ended: false, is_whole: true }
    }

    /// The next page, with at most `limit` items; `None` after the last one. A page may be empty before the end.
    ///
    /// # Errors
    /// When the node does not answer, or refuses.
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

    /// Whether the pages so far hold all kinds of item that were asked for.
    pub fn is_whole(&self) -> bool {
        self.is_whole
    }
}
