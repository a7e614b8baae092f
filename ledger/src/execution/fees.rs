//! The base fee. It works like EIP-1559, but by time instead of by block.
//!
//! **The rule.** Chain time is divided into periods of `period_ms`, counted from the genesis time. All blocks
//! in a period have the same base fee. A block's period is that of its time, or its parent's if its time goes
//! backwards (proof of work allows that a little). When a block begins a later period than its parent's, the
//! base fee moves: once for the parent's period, by the gas used in it, and once for each empty period in
//! between, as if no gas was used. One move starts from a fee F, the gas G used in the period, and the target
//! T = `target_gas_per_second · period`:
//!
//! - G > T: F grows by F · min(G − T, T) / T / 8, at least by 1;
//! - G < T: F falls by F · (T − G) / T / 8, at least by 1, never below the floor;
//! - G = T: F stays the same.
//!
//! **Consequences.** However many blocks a period has, the fee changes by a factor of at most 9/8 for each
//! period. So a burst of fast blocks cannot price out waiting transactions. While a chain is idle, the fee
//! falls to the floor by time alone, so a transaction that pays the floor is included in the end. The fee
//! depends only on the parent's [`System`] record and the block's time.
//!
//! On a network without fees, the base fee is 0 and stays 0.

use synod_types::rules::Settings;
use synod_types::{Gas, U256, UnixMillis};

use super::Rules;
use crate::state::System;

/// The base fee of a block at `time` on a parent with this `system` record, in wei for each unit of gas. `rules`
/// are those in force.
pub fn base_fee_at(rules: &Rules, time: UnixMillis, system: &System) -> u128 {
    let mut system = *system;
    open_period(rules, time, &mut system)
}

/// Moves the meter to a new block's period, and returns the block's base fee.
pub(super) fn open_period(rules: &Rules, time: UnixMillis, system: &mut System) -> u128 {
    let since_genesis = time.0.saturating_sub(rules.genesis_time.0);
    let period = since_genesis / rules.fees.period_ms;
    if period > system.period {
        let idle_periods = period - system.period - 1;
        let moved = after_period(rules, system.base_fee, system.period_gas);
        system.base_fee = if rules.free { 0 } else { after_idle_periods(rules, moved, idle_periods) };
        system.period = period;
        system.period_gas = 0;
    }
    system.base_fee
}

/// Adds a block's gas to the meter.
pub(super) fn close_block(gas_used: Gas, system: &mut System) {
    system.period_gas = system.period_gas.saturating_add(gas_used.0);
}

/// Adapts the meter to the next epoch's fees, if they differ. The base fee begins anew at their floor, in a new period.
pub(super) fn carry_over(rules: &Rules, next: &Settings, time: UnixMillis, system: &mut System) {
    if (next.free, &next.fees) != (rules.free, &rules.fees) {
        system.period = time.0.saturating_sub(rules.genesis_time.0) / next.fees.period_ms;
        system.base_fee = next.least_base_fee();
        system.period_gas = 0;
    }
}

/// The gas in one period at which the fee stays the same. At least 1.
pub fn target_gas(rules: &Rules) -> u64 {
    let product = u128::from(rules.fees.target_gas_per_second) * u128::from(rules.fees.period_ms);
    u64::try_from(product / 1000).unwrap_or(u64::MAX).max(1)
}

fn after_period(rules: &Rules, base_fee: u128, gas: u64) -> u128 {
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

/// Stops at the floor. A fee of 128 bits reaches it in fewer than 800 moves of an eighth.
fn after_idle_periods(rules: &Rules, mut base_fee: u128, periods: u64) -> u128 {
    let floor = u128::from(rules.fees.base_fee_floor);
    for _ in 0..periods {
        if base_fee <= floor {
            break;
        }
        base_fee = after_period(rules, base_fee, 0);
    }
    base_fee
}
