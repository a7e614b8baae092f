//! Builds the `pending` block of Ethereum's RPC: the next block as this node would fill it from its mempool,
//! and the resulting state.
//!
//! The mempool is always read before the tip. If a block arrives between the two reads, its transactions
//! appear twice, and the ledger skips the duplicates. In the opposite order, they would be missed.

use synod_api::types::ApiError;
use synod_ledger::call_in_next_block::Next;
use synod_ledger::state::StateRead;
use synod_pool::{BlockCapacity, Pool};
use synod_types::{Address, B256, Block, Receipt, VerifiedTransaction};
use synod_vm::Host;

use super::backend::NodeBackend;
use crate::rpc::backend::{PendingAccount, PendingApi, Simulation};

impl PendingApi for NodeBackend {
    fn pending_block(&self) -> Result<(Block, Vec<Receipt>), ApiError> {
        Ok(self.chain.reader().next_block(self.clock.wall(), self.next_transactions()))
    }

    fn pending_account(&self, address: Address, slot: B256) -> Result<PendingAccount, ApiError> {
        let waiting = nonces_of(&self.intake.pool.lock(), address);
        let next = self.pending_block_context();
        let look = |host: &dyn Host, _: &_| {
            let account = host.account(&address).unwrap_or_default();
            PendingAccount {
                nonce: first_unused_nonce(account.nonce, &waiting),
                balance: account.balance,
                code: if account.has_code() { host.code(&account.code_hash) } else { Default::default() },
                slot: host.storage(&address, &slot.into()).into(),
            }
        };
        Ok(self.run_within_rpc_limits(|bounds| self.chain.reader().inspect_next(&next, bounds, look))?.answer)
    }

    fn pending_nonce(&self, address: Address) -> Option<u64> {
        // The account's code, or other senders' pending transactions, might also change the nonce.
        let pool = self.intake.pool.lock();
        let waiting = (!pool.sets_other_nonces()).then(|| nonces_of(&pool, address))?;
        drop(pool);
        let account = self.chain.reader().view().account(&address);
        (!account.has_code()).then(|| first_unused_nonce(account.nonce, &waiting))
    }
}

impl NodeBackend {
    /// Returns the transactions that this node would put in the next block, in order.
    fn next_transactions(&self) -> Vec<VerifiedTransaction> {
        let room = BlockCapacity::within(&self.intake.pool.rules().limits);
        let base_fee = self.intake.pool.base_fee();
        self.intake.pool.lock().select(room, base_fee)
    }

    /// Returns the simulation context for the full pending block.
    pub(super) fn pending_block_context(&self) -> Next {
        Next {
            block: self.next_transactions(),
            now: self.clock.wall(),
            waiting: Vec::new(),
            as_latest: false,
        }
    }

    /// Returns the context of a simulated call: the current time, and the pending transactions to execute
    /// before the call. The caller's own pending transactions are included only if their nonces are lower
    /// than the call's. If the request names the latest block, no pending transactions are included.
    pub(super) fn call_context(&self, simulation: &Simulation) -> Next {
        let call = &simulation.call;
        let as_latest = simulation.at.is_some();
        let is_before = |pending: &VerifiedTransaction| {
            Some(pending.sender()) != call.from || call.nonce.is_none_or(|nonce| pending.body().nonce < nonce)
        };
        let pending_sender = if as_latest { None } else { call.from };
        let waiting = pending_sender.map(|from| {
            let pool = self.intake.pool.lock();
            pool.of_sender(from).map(|listed| listed.transaction.clone()).filter(is_before).collect()
        });
        let mut block =
            if simulation.is_behind_others && !as_latest { self.next_transactions() } else { Vec::new() };
        block.retain(is_before);
        // Test suites expect a call to see the time of the latest block, as it does on Hardhat Network.
        let is_time_frozen = as_latest && self.test_secret.is_some();
        let now = if is_time_frozen { self.chain.reader().head().time() } else { self.clock.wall() };
        Next { now, block, waiting: waiting.unwrap_or_default(), as_latest }
    }
}

fn nonces_of(pool: &Pool, sender: Address) -> Vec<u64> {
    pool.of_sender(sender).map(|listed| listed.transaction.body().nonce).collect()
}

/// Returns the first nonce at or above `nonce` that is not in the sorted list `waiting`.
fn first_unused_nonce(nonce: u64, waiting: &[u64]) -> u64 {
    waiting.iter().fold(nonce, |next, waiting| if *waiting == next { next.saturating_add(1) } else { next })
}
