//! The next block as this node would fill it from its pool, and the state after it. Ethereum's tools call it `pending`.
//!
//! The pool is always read before the tip. A block that comes in between then holds transactions that were read
//! already, and the ledger leaves those out. In the other order they would be in neither.

use synod_ledger::state::StateRead;
use synod_ledger::trial::Next;
use synod_types::{Address, B256, VerifiedTransaction};
use synod_vm::Host;

use super::backend::NodeBackend;
use crate::mempool::{BlockRoom, Pool};
use crate::rpc::types::Refusal;
use crate::rpc::{PendingAccount, Trial};

impl NodeBackend {
    /// The transactions of the next block, in order.
    pub(super) fn next_transactions(&self) -> Vec<VerifiedTransaction> {
        let room = BlockRoom::within(&self.intake.pool.rules().limits);
        let base_fee = self.intake.pool.base_fee();
        self.intake.pool.lock().select(room, base_fee)
    }

    /// The next block with all its transactions.
    pub(super) fn whole_next(&self) -> Next {
        Next {
            block: self.next_transactions(),
            now: self.clock.wall(),
            waiting: Vec::new(),
            as_latest: false,
        }
    }

    /// The time now, and the transactions that run before a trial. None do before a trial at the latest block. The
    /// caller's own never do from the trial's nonce on.
    pub(super) fn next(&self, trial: &Trial) -> Next {
        let call = &trial.call;
        let as_latest = trial.at.is_some();
        let is_before = |one: &VerifiedTransaction| {
            Some(one.sender()) != call.from || call.nonce.is_none_or(|nonce| one.body().nonce < nonce)
        };
        let waiting = call.from.filter(|_| !as_latest).map(|from| {
            let pool = self.intake.pool.lock();
            pool.of_sender(from).map(|listed| listed.transaction.clone()).filter(is_before).collect()
        });
        let mut block =
            if trial.is_behind_others && !as_latest { self.next_transactions() } else { Vec::new() };
        block.retain(is_before);
        Next { now: self.clock.wall(), block, waiting: waiting.unwrap_or_default(), as_latest }
    }

    /// An account and one of its slots after the next block.
    pub(super) fn account_after_next(&self, address: Address, slot: B256) -> Result<PendingAccount, Refusal> {
        let waiting = nonces_of(&self.intake.pool.lock(), address);
        let next = self.whole_next();
        let look = |host: &dyn Host, _: &_| {
            let account = host.account(&address).unwrap_or_default();
            PendingAccount {
                nonce: after(account.nonce, &waiting),
                balance: account.balance,
                code: if account.has_code() { host.code(&account.code_hash) } else { Default::default() },
                slot: host.storage(&address, &slot.into()).into(),
            }
        };
        Ok(self.bounded(|bounds| self.chain.reader().inspect_next(&next, bounds, look))?.answer)
    }

    /// An account's nonce after its waiting transactions, unless code or other waiting transactions may change it too.
    pub(super) fn plain_nonce(&self, address: Address) -> Option<u64> {
        let pool = self.intake.pool.lock();
        let waiting = (!pool.sets_other_nonces()).then(|| nonces_of(&pool, address))?;
        drop(pool);
        let account = self.chain.reader().view().account(&address);
        (!account.has_code()).then(|| after(account.nonce, &waiting))
    }
}

fn nonces_of(pool: &Pool, sender: Address) -> Vec<u64> {
    pool.of_sender(sender).map(|listed| listed.transaction.body().nonce).collect()
}

/// The first nonce from `nonce` on that is not among the sorted `waiting` ones.
fn after(nonce: u64, waiting: &[u64]) -> u64 {
    waiting.iter().fold(nonce, |next, waiting| if *waiting == next { next.saturating_add(1) } else { next })
}
