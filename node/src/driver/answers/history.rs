//! Implements `synod_history`, which returns an account's transactions and transfers in pages, and
//! `synod_nonce_uses`, which finds the transactions that have used an account's nonces.

use std::collections::BTreeSet;

use synod_api::types::{
    ApiError, ErrorCode, HistoryItem, HistoryKind, HistoryKinds, HistoryPage, NonceUse, NonceUsesPage,
};
use synod_ledger::account_history::{Movement, MovementKind, MovementPlace, Movements};
use synod_ledger::state::{StateRead, View};
use synod_ledger::used_nonces::{Continuation, SearchError, UsedNonce};
use synod_types::{Address, BlockHash, Height, U256, UnixMillis};

use super::backend::NodeBackend;
use super::errors;
use crate::driver::views;
use crate::rpc::backend::HistoryApi;
use crate::rpc::changes::chain_changed_error;
use crate::rpc::query_limits::{NONCE_SEARCH_WORK, PAGE_READS};

/// The number of token transfers that one page of [`HistoryKinds::DistinctTokens`] examines.
const SEARCHED_TRANSFERS: usize = 20_000;

/// A pagination cursor for an account's history, which is listed newest first. It holds the position of the
/// last item returned, and the account's balance before that item. A pruned node needs the balance to report
/// what the account held at the start of the stored history.
struct HistoryCursor {
    place: MovementPlace,
    money: U256,
}

impl HistoryApi for NodeBackend {
    fn history(
        &self,
        account: Address,
        cursor: Option<&str>,
        limit: u32,
        kinds: HistoryKinds,
    ) -> Result<HistoryPage, ApiError> {
        let limit = limit as usize;
        let reader = self.chain.reader();
        let wanted = movement_filter(kinds);
        let head = reader.head();
        let cursor = cursor.map(|text| read_cursor(text, kinds)).transpose()?;
        let height = head.height();
        let (last, mut money) = match cursor {
            Some(cursor) => (cursor.place.previous(), cursor.money),
            None => {
                let money =
                    head.view.account(&account).balance + self.immature_rewards(&head.view, height, account);
                (Some(MovementPlace::end_of(height)), money)
            }
        };
        let is_distinct = kinds == HistoryKinds::DistinctTokens;
        let searched = if is_distinct { SEARCHED_TRANSFERS } else { limit };
        let movements =
            last.map_or(Ok(Vec::new()), |last| reader.movements(&account, wanted, last, searched));
        let mut movements = movements.map_err(errors::internal)?;
        if is_distinct {
            let mut tokens = BTreeSet::new();
            movements
                .retain(|movement| movement.kind == MovementKind::Token && tokens.insert(movement.token));
            movements.truncate(limit);
        }
        let mut items = Vec::new();
        let mut taken = 0;
        let mut reads = 0;
        for of_one_block in movements.chunk_by(|left, right| left.place.height == right.place.height) {
            items.extend(self.history_items(of_one_block, height, &mut reads)?);
            taken += of_one_block.len();
            if reads > PAGE_READS {
                break;
            }
        }
        if wanted.money {
            items.retain(|item| !is_creation_with_value(item, account));
        }
        // Items are listed newest first, so undo each of them to get the balance before this page.
        for (gained, lost) in items.iter().map(|item| item.gained_and_lost(account)) {
            money = money.saturating_add(lost).saturating_sub(gained);
        }
        let may_have_more = taken == limit || taken < movements.len();
        let resume_after = if may_have_more { movements[..taken].last() } else { None };
        let next_cursor = resume_after.map(|last| match (kinds, last.place) {
            (HistoryKinds::Transactions, place) => format!("{}.{}", place.height, place.index),
            (_, place) => HistoryPage::cursor_before(place.height, place.index, place.part, money),
        });
        let base_height = reader.base();
        // A pruned node ends the history with an opening balance, so that the items still add up.
        if wanted.money && next_cursor.is_none() && base_height > Height(0) {
            let header = reader.header_at(base_height).map_err(errors::internal)?;
            let (hash, seconds) = header.map_or_default(|header| (header.hash(), u64::from(header.time)));
            let opening =
                blank_item(HistoryKind::Opening, base_height, hash, UnixMillis(seconds * 1000), height);
            items.push(HistoryItem { to: Some(account), value: money, ..opening });
        }
        Ok(HistoryPage { items, next_cursor, height, base_height })
    }

    fn nonce_uses(
        &self,
        sender: Address,
        nonces: &[u64],
        cursor: Option<&str>,
    ) -> Result<NonceUsesPage, ApiError> {
        let from = cursor.map(read_nonce_cursor).transpose()?;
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
            Err(error) => return Err(errors::internal(error)),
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

impl NodeBackend {
    /// Returns the total of an account's mining rewards that are not yet spendable at `height`.
    pub(super) fn immature_rewards(&self, view: &View, height: Height, account: Address) -> U256 {
        if view.system().immature.is_zero() {
            return U256::ZERO;
        }
        let oldest = height.0.saturating_sub(self.chain.reader().rules().pow.settled_depth);
        (oldest..=height.0)
            .filter_map(|height| view.reward(Height(height)))
            .filter(|reward| reward.recipient == account)
            .fold(U256::ZERO, |sum, reward| sum.saturating_add(reward.amount))
    }

    /// Builds the history items for an account's activity in one block. The block and each receipt are read
    /// only once.
    fn history_items(
        &self,
        movements: &[Movement],
        tip: Height,
        reads: &mut usize,
    ) -> Result<Vec<HistoryItem>, ApiError> {
        let reader = self.chain.reader();
        let height = movements[0].place.height;
        let Some(block) = reader.cached_block_at(height).map_err(errors::internal)? else {
            return Ok(Vec::new());
        };
        let by_transaction = || movements.chunk_by(|left, right| left.place.index == right.place.index);
        let indexes: Vec<u32> = by_transaction().map(|some| some[0].place.index).collect();
        let receipts = reader.receipts_of(&block, &indexes).map_err(errors::internal)?;
        let hash = block.hash();
        let time = block.time();
        *reads += block.transactions.len()
            + receipts.iter().flatten().map(|receipt| receipt.logs.len()).sum::<usize>();
        let with_receipts = by_transaction()
            .zip(&receipts)
            .flat_map(|(some, receipt)| some.iter().map(move |movement| (movement, receipt.as_ref())));
        let items = with_receipts.filter_map(|(movement, receipt)| {
            let Movement { place, from: sender, to, token, value, .. } = *movement;
            let kind = match movement.kind {
                MovementKind::Transaction => {
                    let transaction = block.transactions.get(place.index as usize)?;
                    return Some(views::history_item(
                        transaction,
                        height,
                        hash,
                        time,
                        place.index,
                        receipt?,
                        tip,
                    ));
                }
                MovementKind::Contract => HistoryKind::Contract,
                MovementKind::Tips => HistoryKind::Tips,
                MovementKind::Reward => HistoryKind::Reward,
                MovementKind::Genesis => HistoryKind::Genesis,
                MovementKind::Token => HistoryKind::Token,
                MovementKind::Nft => HistoryKind::Nft,
                MovementKind::Minted => HistoryKind::Minted,
            };
            let id = receipt.map(|receipt| receipt.transaction);
            let index = place.index.min(block.transactions.len() as u32);
            Some(HistoryItem {
                id,
                index,
                sender,
                to,
                token,
                value,
                ..blank_item(kind, height, hash, time, tip)
            })
        });
        Ok(items.collect())
    }
}

/// Returns true if `item` is the transaction that created `account` with a value. The index also has that deposit as a
/// transfer to the contract, and only the transfer names its recipient, so a history with both would list it twice.
fn is_creation_with_value(item: &HistoryItem, account: Address) -> bool {
    let is_creation = item.kind == HistoryKind::Transaction && item.to.is_none() && item.succeeded;
    is_creation && item.sender != Some(account) && !item.value.is_zero()
}

fn movement_filter(kinds: HistoryKinds) -> Movements {
    Movements {
        transactions: !matches!(kinds, HistoryKinds::Tokens | HistoryKinds::DistinctTokens),
        money: matches!(kinds, HistoryKinds::Balance | HistoryKinds::All),
        tokens: matches!(kinds, HistoryKinds::Tokens | HistoryKinds::DistinctTokens | HistoryKinds::All),
    }
}

fn blank_item(
    kind: HistoryKind,
    height: Height,
    block_hash: BlockHash,
    time: UnixMillis,
    tip: Height,
) -> HistoryItem {
    let (id, token, sender, to, value, fee) = Default::default();
    let depth = tip.0.saturating_sub(height.0) + 1;
    HistoryItem {
        kind,
        token,
        id,
        height,
        block_hash,
        time,
        index: 0,
        sender,
        to,
        value,
        fee,
        succeeded: true,
        depth,
    }
}

fn read_cursor(text: &str, kinds: HistoryKinds) -> Result<HistoryCursor, ApiError> {
    let read = || {
        let (height, index, part, money) = match (kinds, &text.split('.').collect::<Vec<_>>()[..]) {
            (HistoryKinds::Transactions, [height, index]) => (*height, *index, "0", "0"),
            (_, [height, index, part, money]) => (*height, *index, *part, *money),
            _ => return None,
        };
        let place = MovementPlace {
            height: Height(height.parse().ok()?),
            index: index.parse().ok()?,
            part: part.parse().ok()?,
        };
        Some(HistoryCursor { place, money: money.parse().ok()? })
    };
    read().ok_or_else(|| {
        ApiError::new(ErrorCode::Malformed, "the cursor does not come from synod_history with these kinds")
    })
}

fn read_nonce_cursor(text: &str) -> Result<Continuation, ApiError> {
    let read = || {
        let (nonce, height) = text.split_once('.')?;
        Some(Continuation { nonce: nonce.parse().ok()?, height: Height(height.parse().ok()?) })
    };
    read()
        .ok_or_else(|| ApiError::new(ErrorCode::Malformed, "the cursor does not come from synod_nonce_uses"))
}
