//! Finds the transactions that have used an account's nonces.
//!
//! The search needs no index of its own, so it works on the data of every release. It runs from the highest nonce
//! to the lowest, and reads each block once.
//!
//! - **Where the historical state is kept**, the search bisects the heights, because a nonce never decreases. Its
//!   cost does not depend on what others have sent to the account.
//! - **Below that**, on a node that keeps more blocks than states, the search follows the account's history. That
//!   history omits the EIP-7702 authorisations that other accounts have sponsored.
//!
//! A nonce that a delegated account has used to create a contract has no transaction, and is omitted.

use std::collections::BTreeSet;

use synod_types::ethereum::Authorization;
use synod_types::{Address, Block, Height, TransactionId, U256};

use crate::account_history::{MovementPlace, Movements};
use crate::block_log::BlockHistory;
use crate::reader::{NoState, Reader};
use crate::state::StateRead;
use crate::store::StoreError;

// Work is measured in decoded transfers.
const STATE_READ_WORK: usize = 10;
const BLOCK_READ_WORK: usize = 20;
const RECOVERY_WORK: usize = 50;
const BYTES_PER_WORK: usize = 1_000;

/// A nonce, and the executed transaction that has used it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct UsedNonce {
    /// The nonce.
    pub nonce: u64,
    /// The transaction's id.
    pub id: TransactionId,
    /// The height of the transaction's block.
    pub height: Height,
    /// The transaction's index in its block.
    pub index: u32,
    /// True if an EIP-7702 authorisation in the transaction has used the nonce.
    pub is_authorization: bool,
}

/// The point at which an unfinished search continues.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Continuation {
    /// The highest nonce that is still to be searched for.
    pub nonce: u64,
    /// The highest block that is still to be searched.
    pub height: Height,
}

/// The result of [`Reader::used_nonces`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UsedNonces {
    /// The nonces whose transactions were found, in ascending order.
    pub found: Vec<UsedNonce>,
    /// Where to continue, if the search has reached its limit of work.
    pub next: Option<Continuation>,
}

/// The reason why a search for used nonces failed.
#[derive(Debug, thiserror::Error)]
pub enum SearchError<E> {
    /// A block or state was reverted or pruned during the search.
    #[error("the chain has changed during the search")]
    ChainChanged,
    /// A historical state could not be read.
    #[error(transparent)]
    State(NoState),
    /// The index could not be read.
    #[error(transparent)]
    Index(StoreError),
    /// The block log could not be read.
    #[error(transparent)]
    Log(E),
}

impl<H: BlockHistory> Reader<H> {
    /// Finds the transactions that have used `nonces` of `sender` in the blocks up to `head`. The search starts no
    /// further block once it has done as much work as decoding `work_limit` transfers.
    ///
    /// Blocks are read by height, so the caller must check afterwards that `head` was not reverted.
    ///
    /// # Errors
    /// Fails if the data cannot be read, or is reverted or pruned meanwhile.
    pub fn used_nonces(
        &self,
        sender: Address,
        nonces: &[u64],
        head: Height,
        from: Option<Continuation>,
        work_limit: usize,
    ) -> Result<UsedNonces, SearchError<H::Error>> {
        let mut search = Search { reader: self, sender, wanted: BTreeSet::new(), found: Vec::new(), work: 0 };
        let state_base = self.state_base().min(head);
        let nonce_at_state_base = search.nonce_after(state_base)?;
        let next_nonce = search.nonce_after(head)?;
        let is_wanted = |nonce: &u64| *nonce < next_nonce && from.is_none_or(|from| *nonce <= from.nonce);
        search.wanted = nonces.iter().copied().filter(is_wanted).collect();

        // A reorganisation since the previous request may have moved a nonce to a higher block. Only the blocks
        // without a state are too old for that, so only their search continues at the given height.
        let mut highest = head;
        let history_top = from.map_or(state_base, |from| from.height.min(state_base));
        let mut next = None;
        while let Some(&nonce) = search.wanted.last() {
            let has_state = nonce >= nonce_at_state_base;
            if search.work >= work_limit && highest < head {
                let height = if has_state { highest } else { highest.min(history_top) };
                next = Some(Continuation { nonce, height });
                break;
            }
            let (height, first_nonce) = if has_state {
                let (height, first_nonce) =
                    search.bisect(nonce, (state_base, nonce_at_state_base), highest)?;
                (height, Some(first_nonce))
            } else {
                let Some(height) = search.last_block_in_history(highest.min(history_top))? else { break };
                (height, None)
            };
            search.read_block(height, first_nonce)?;
            highest = Height(height.0.saturating_sub(1));
        }
        search.found.sort_unstable_by_key(|used| used.nonce);
        Ok(UsedNonces { found: search.found, next })
    }
}

struct Search<'a, H> {
    reader: &'a Reader<H>,
    sender: Address,
    /// The nonces that may have been used in the blocks that are still to be searched.
    wanted: BTreeSet<u64>,
    found: Vec<UsedNonce>,
    work: usize,
}

impl<H: BlockHistory> Search<'_, H> {
    /// Returns the account's next nonce after the block at `height`.
    fn nonce_after(&mut self, height: Height) -> Result<u64, SearchError<H::Error>> {
        self.work += STATE_READ_WORK;
        match self.reader.view_at(height) {
            Ok(view) => Ok(view.account(&self.sender).nonce),
            Err(NoState::Pruned { .. } | NoState::Future { .. }) => Err(SearchError::ChainChanged),
            Err(error) => Err(SearchError::State(error)),
        }
    }

    /// Returns the height of the block that has used `nonce`, and the account's nonce before that block. `unused` is
    /// a height at which `nonce` was still unused, with the account's nonce there. At `used`, it was used.
    fn bisect(
        &mut self,
        nonce: u64,
        mut unused: (Height, u64),
        mut used: Height,
    ) -> Result<(Height, u64), SearchError<H::Error>> {
        // Consecutive nonces mostly lie in nearby blocks, so the steps start small.
        let mut step = 1_u64;
        while used.0.saturating_sub(unused.0.0) > 1 {
            let probe = Height(used.0.saturating_sub(step).max(unused.0.0.midpoint(used.0)));
            let next_nonce = self.nonce_after(probe)?;
            if next_nonce > nonce {
                used = probe;
            } else {
                unused = (probe, next_nonce);
            }
            step = step.saturating_mul(2);
        }
        if used <= unused.0 {
            return Err(SearchError::ChainChanged);
        }
        Ok((used, unused.1))
    }

    /// Returns the last block up to `highest` in which the account has sent or received a transaction.
    fn last_block_in_history(&self, highest: Height) -> Result<Option<Height>, SearchError<H::Error>> {
        let transactions = Movements { transactions: true, money: false, tokens: false };
        let last = self.reader.movements(&self.sender, transactions, MovementPlace::end_of(highest), 1);
        Ok(last.map_err(SearchError::Index)?.first().map(|movement| movement.place.height))
    }

    /// Records the wanted nonces that a block has used, and gives up those that no lower block can have used.
    /// `first_nonce` is the account's nonce before the block, if it is known.
    fn read_block(&mut self, height: Height, first_nonce: Option<u64>) -> Result<(), SearchError<H::Error>> {
        let block = self
            .reader
            .cached_block_at(height)
            .map_err(SearchError::Log)?
            .ok_or(SearchError::ChainChanged)?;
        let uses = self.uses_in(&block, first_nonce);
        let genesis = self.reader.rules().genesis;
        for &(nonce, index, is_authorization) in &uses {
            if self.wanted.remove(&nonce) {
                let id = block.transactions[index].id(genesis);
                self.found.push(UsedNonce { nonce, id, height, index: index as u32, is_authorization });
            }
        }
        if let Some(lowest) = first_nonce.or(uses.first().map(|(nonce, ..)| *nonce)) {
            self.wanted.split_off(&lowest);
        }
        Ok(())
    }

    /// Lists the account's nonces that `block` has used, each with the index of its transaction, and with true if an
    /// authorisation has used it.
    fn uses_in(&mut self, block: &Block, mut next_nonce: Option<u64>) -> Vec<(u64, usize, bool)> {
        self.work += BLOCK_READ_WORK;
        let mut uses = Vec::new();
        for (index, transaction) in block.transactions.iter().enumerate() {
            self.work += 1 + transaction.encoded_length() / BYTES_PER_WORK;
            let body = transaction.body();
            if transaction.sender() == self.sender {
                uses.push((body.nonce, index, false));
                next_nonce = body.nonce.checked_add(1);
            }
            for authorization in body.authorizations {
                // Execution skips an authorisation with any other nonce, even if the account has signed it.
                if next_nonce == Some(authorization.nonce) && self.is_valid_for_sender(authorization) {
                    uses.push((authorization.nonce, index, true));
                    next_nonce = authorization.nonce.checked_add(1);
                }
            }
        }
        uses
    }

    fn is_valid_for_sender(&mut self, authorization: &Authorization) -> bool {
        self.work += RECOVERY_WORK;
        let chain_ids = [U256::ZERO, U256::from(self.reader.rules().chain_id)];
        chain_ids.contains(&authorization.chain_id) && authorization.authority() == Some(self.sender)
    }
}
