//! Implements `synod_nonce_uses`, which finds the transactions that have used an account's nonces.

use synod_api::types::{ErrorCode, NonceUse, NonceUsesPage, Refusal};
use synod_ledger::used_nonces::{Continuation, SearchError, UsedNonce};
use synod_types::{Address, Height};

use super::backend::NodeBackend;
use super::refusals;
use crate::rpc::changes::chain_changed_error;
use crate::rpc::query_limits::NONCE_SEARCH_WORK;

impl NodeBackend {
    pub(super) fn find_nonce_uses(
        &self,
        sender: Address,
        nonces: &[u64],
        cursor: Option<&str>,
    ) -> Result<NonceUsesPage, Refusal> {
        let from = cursor.map(read_cursor).transpose()?;
        let reader = self.chain.reader();
        let head = reader.head();
        let result = reader.used_nonces(sender, nonces, head.height(), from, NONCE_SEARCH_WORK);
        // Blocks and states are read by height, so a reorganisation could have mixed two branches.
        if !self.chain.is_on_best_chain(head.height(), head.hash) {
            return Err(chain_changed_error());
        }
        let used = match result {
            Ok(used) => used,
            Err(SearchError::ChainChanged) => return Err(chain_changed_error()),
            Err(error) => return Err(refusals::internal(error)),
        };
        let item = |UsedNonce { nonce, id, height, index, is_authorization }| NonceUse {
            nonce,
            id,
            height,
            index,
            is_authorization,
        };
        Ok(NonceUsesPage {
            items: used.found.into_iter().map(item).collect(),
            next_cursor: used.next.map(|next| format!("{}.{}", next.nonce, next.height)),
            height: head.height(),
            base_height: reader.base(),
        })
    }
}

fn read_cursor(text: &str) -> Result<Continuation, Refusal> {
    let read = || {
        let (nonce, height) = text.split_once('.')?;
        Some(Continuation { nonce: nonce.parse().ok()?, height: Height(height.parse().ok()?) })
    };
    read().ok_or_else(|| Refusal::new(ErrorCode::Malformed, "the cursor does not come from synod_nonce_uses"))
}
