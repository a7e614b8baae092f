//! Handles block rewards under proof of work. A reward is issued with its block, and becomes spendable
//! (matures) once the block is settled.
//!
//! The reward of the block at height h is stored in the state under the key h. The block at height h +
//! `settled_depth` credits it before running its transactions (POW-10).
//! [`synod_types::genesis::ProofOfWork::reward_at`] defines the amounts.

use synod_types::genesis::Ordering;
use synod_types::{Address, Height};

use super::Rules;
use crate::state::{DiffBuilder, Reward, StateRead};

/// Credits a miner with the reward that becomes spendable at `height`. The reward was earned `settled_depth`
/// blocks earlier.
pub(super) fn credit_matured<S: StateRead + ?Sized>(
    rules: &Rules,
    height: Height,
    changes: &mut DiffBuilder<'_, S>,
) {
    let Some(issued_at) = height.0.checked_sub(rules.pow.settled_depth).map(Height) else {
        return;
    };
    let Some(reward) = changes.reward(issued_at) else {
        return;
    };
    changes.set_reward(issued_at, None);
    changes.system().immature -= reward.amount;
    let account = changes.account(&reward.recipient);
    account.balance = account.balance.checked_add(reward.amount).expect("all money together is below 2^192");
}

/// Issues the mining reward of the block at `height`, and records it as not yet spendable.
pub(super) fn issue_mining_reward<S: StateRead + ?Sized>(
    rules: &Rules,
    height: Height,
    recipient: Address,
    changes: &mut DiffBuilder<'_, S>,
) {
    // A committee's blocks cost no work, so a reward would let its proposers create coins at will.
    if rules.ordering != Ordering::Pow {
        return;
    }
    let amount = rules.pow.reward_at(height.0);
    if amount.is_zero() {
        return;
    }
    changes.set_reward(height, Some(Reward { recipient, amount }));
    let system = changes.system();
    system.immature += amount;
    system.issued += amount;
}
