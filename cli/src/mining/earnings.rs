//! Sums an account's mining rewards, and estimates when the immature rewards become spendable.

use std::fmt;
use std::time::Duration;

use serde::Serialize;
use synod_api::diagnosis::duration;
use synod_api::types::{HistoryKind, HistoryKinds};
use synod_types::{Address, B256, U256};
use synod_wallet::payments::draft::Wei;

use crate::client::Node;

/// The number of recent account history entries that are scanned for mining rewards.
const ITEMS: u32 = 1_000;
/// The timeout for the status request that checks whether a node is responsive.
const TIMEOUT: Duration = Duration::from_secs(5);

/// An account's mining rewards on the best chain. Orphaned blocks do not count.
#[derive(Debug, Clone, Copy, Serialize)]
pub(crate) struct Earnings {
    /// The total of the rewards and tips earned in blocks above `after_height`.
    earned: Wei,
    after_height: u64,
    immature: Wei,
    /// The height at which all currently immature rewards become spendable.
    mature_height: Option<u64>,
    /// The expected number of seconds until the chain reaches `mature_height`.
    mature_seconds: Option<u64>,
}

impl Earnings {
    /// The interval at which `synod mine` and `synod join` refresh the earnings.
    pub(crate) const INTERVAL: Duration = Duration::from_secs(10);

    /// Returns true if the earned or immature amount differs from the last displayed earnings.
    pub(crate) fn differs_from(&self, shown: Option<Self>) -> bool {
        shown.is_none_or(|old| old.earned.0 != self.earned.0 || old.immature.0 != self.immature.0)
    }

    /// Queries a node for the earnings of `account`. Returns `None` if the node does not respond or is on a
    /// different network.
    pub(crate) fn fetch(node: &Node, genesis: B256, account: Address) -> Option<Self> {
        let status = node.status_within(TIMEOUT).ok().filter(|status| status.genesis_hash == genesis)?;
        let fact = |name: &str| status.facts.get(name)?.parse::<u64>().ok();
        let immature = node.account(account).ok()?.immature;
        let page = node.history(account, None, ITEMS, HistoryKinds::Balance).ok()?;
        let after = page.next_cursor.and(page.items.last()).map_or(page.base_height, |item| item.height);
        let mined = page.items.iter().filter(|item| {
            item.height > after && matches!(item.kind, HistoryKind::Reward | HistoryKind::Tips)
        });
        let newest = mined.clone().next().map_or(after, |item| item.height);
        let mature_height = if immature.is_zero() {
            None
        } else {
            fact("settled_depth").map(|depth| newest.0.saturating_add(depth))
        };
        let blocks = mature_height.map(|height| height.saturating_sub(page.height.0));
        Some(Self {
            earned: Wei(mined.fold(U256::ZERO, |sum, item| sum.saturating_add(item.value))),
            after_height: after.0,
            immature: Wei(immature),
            mature_height,
            mature_seconds: blocks
                .zip(fact("spacing_seconds"))
                .map(|(blocks, each)| blocks.saturating_mul(each)),
        })
    }
}

impl fmt::Display for Earnings {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "the account has earned {}", self.earned)?;
        if self.after_height > 0 {
            write!(formatter, " after block {}", self.after_height)?;
        }
        write!(formatter, "; {} are immature", self.immature)?;
        let Some((height, seconds)) = self.mature_height.zip(self.mature_seconds) else { return Ok(()) };
        write!(formatter, ", and can be spent by block {height} (in about {})", duration(seconds))
    }
}
