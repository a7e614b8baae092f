//! Looks up the transactions that have used an account's nonces. The results are not verified.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::json;
use synod_api::types::{NonceUse, NonceUsesPage};
use synod_types::Address;
use synod_types::address::format_address;

use super::{CallError, Node};

/// The number of pages without a new result after which a lookup follows no further cursor. An honest node returns
/// such a page only after searching thousands of blocks whose state it has pruned.
const MAX_EMPTY_PAGES: usize = 200;

impl Node {
    /// Finds the executed transactions that have used `nonces` of `sender`, with `synod_nonce_uses`. The results are in
    /// ascending order, and name each requested nonce at most once.
    ///
    /// Splits long requests, and omits the nonces that the node cannot explain.
    pub fn nonce_uses(&self, sender: Address, nonces: &[u64]) -> Result<Vec<NonceUse>, CallError> {
        let nonces = Vec::from_iter(BTreeSet::from_iter(nonces.iter().copied()));
        let mut found = BTreeMap::new();
        let mut empty_pages = 0;
        for group in nonces.chunks(NonceUsesPage::MAX_NONCES) {
            let mut wanted = BTreeSet::from_iter(group.iter().copied());
            let mut cursor = None;
            loop {
                let params = json!([format_address(&sender), wanted, cursor]);
                let page: NonceUsesPage = self.call("synod_nonce_uses", params)?;
                let found_before = found.len();
                for item in page.items {
                    if wanted.remove(&item.nonce) {
                        found.insert(item.nonce, item);
                    }
                }
                cursor = page.next_cursor;
                if cursor.is_some() && found.len() == found_before {
                    empty_pages += 1;
                }
                if cursor.is_none() || wanted.is_empty() || empty_pages >= MAX_EMPTY_PAGES {
                    break;
                }
            }
        }
        Ok(found.into_values().collect())
    }
}
