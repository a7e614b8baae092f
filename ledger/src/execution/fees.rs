//! Computes the base fee. The rule resembles EIP-1559, but adjusts the fee per time period instead of per
//! block.
//!
//! Chain time is divided into periods of `period_ms`, counted from the genesis time, and all blocks in a
//! period have the same base fee. A block belongs to the period of its timestamp, or to its parent's period
//! if that is later (proof of work allows timestamps to go back slightly). When a block starts a new period,
//! the fee is adjusted once for the gas used in the parent's period, and once with zero gas for each empty
//! period in between. With the fee F, the gas used G, and the target T = `target_gas_per_second · period`, an
//! adjustment is:
//!
//! - G > T: F grows by F · min(G − T, T) / T / 8, and at least by 1;
//! - G < T: F falls by F · (T − G) / T / 8, and at least by 1, but never below the floor;
//! - G = T: F is unchanged.
//!
//! The fee thus rises by a factor of at most 9/8 per period, regardless of the number of blocks, so a burst
//! of fast blocks cannot price out pending transactions. On an idle chain the fee decays to the floor over
//! time, so a transaction that pays the floor is eventually included. The fee depends only on the parent's
//! [`System`] record and the block's timestamp.
//!
//! On a network without fees, the base fee is always 0.

use synod_types::rules::Settings;
use synod_types::{Gas, U256, UnixMillis};

use super::Rules;
use crate::state::System;

/// Returns the base fee, in wei per gas, of a block with the timestamp `time`. `system` holds the fee state
/// after the parent block, and `rules` must be the rules in force for the new block.
pub fn base_fee_at(rules: &Rules, time: UnixMillis, system: &System) -> u128 {
    let mut system = *system;
    advance_fee_period(rules, time, &mut system)
}

/// Returns the base fee of a new block at `time`. The fee changes once per fixed period of time, so this
/// function first adjusts the fee in `system` for each period that has ended since the parent block.
pub(super) fn advance_fee_period(rules: &Rules, time: UnixMillis, system: &mut System) -> u128 {
    let since_genesis = time.0.saturating_sub(rules.genesis_time.0);
    let period = since_genesis / rules.fees.period_ms;
    // Adjusting the fee within a period, or for a timestamp that went back, would let a proposer move the fee
    // with every block.
    if period > system.period {
        let idle_periods = period - system.period - 1;
        let moved = base_fee_after_period(rules, system.base_fee, system.period_gas);
        system.base_fee =
            if rules.free { 0 } else { base_fee_after_idle_periods(rules, moved, idle_periods) };
        system.period = period;
        system.period_gas = 0;
    }
    system.base_fee
}

/// Adds a block's gas to the total for the current time period. This total determines the next period's base
/// fee.
pub(super) fn add_block_gas(gas_used: Gas, system: &mut System) {
    system.period_gas = system.period_gas.saturating_add(gas_used.0);
}

/// Resets the base fee to its new minimum if the amended settings `next` change the fee rules. The count of
/// gas used in the current fee period also restarts.
pub(super) fn apply_fee_amendments(rules: &Rules, next: &Settings, time: UnixMillis, system: &mut System) {
    if (next.free, &next.fees) != (rules.free, &rules.fees) {
        system.period = time.0.saturating_sub(rules.genesis_time.0) / next.fees.period_ms;
        system.base_fee = next.least_base_fee();
        system.period_gas = 0;
    }
}

/// Returns the target gas usage for one fee adjustment period. The base fee rises after a period above the
/// target, and falls after a period below it. The result is at least 1.
pub fn target_gas(rules: &Rules) -> u64 {
    let product = u128::from(rules.fees.target_gas_per_second) * u128::from(rules.fees.period_ms);
    u64::try_from(product / 1000).unwrap_or(u64::MAX).max(1)
}

fn base_fee_after_period(rules: &Rules, base_fee: u128, gas: u64) -> u128 {
    let target = target_gas(rules);
    let floor = u128::from(rules.fees.base_fee_floor);
    let share = |part: u64| {
        let moved = U256::from(base_fee) * U256::from(part) / U256::from(target) / U256::from(8);
        moved.to::<u128>().max(1)
    };
    match gas.cmp(&target) {
        std::cmp::Ordering::Equal => base_fee,
        std::cmp::Ordering::Greater => base_fee.saturating_add(share((gas - target).min(target))),
        std::cmp::Ordering::Less => base_fee.saturating_sub(share(target - gas)).max(floor),
    }
}

/// Returns the base fee after `periods` fee adjustment periods without any gas use. The loop is short,
/// because any 128-bit fee decays to the minimum in fewer than 800 steps.
fn base_fee_after_idle_periods(rules: &Rules, mut base_fee: u128, periods: u64) -> u128 {
    let floor = u128::from(rules.fees.base_fee_floor);
    for _ in 0..periods {
        if base_fee <= floor {
            break;
        }
        base_fee = base_fee_after_period(rules, base_fee, 0);
    }
    base_fee
}
