//! An account's mining rewards: their sum, and when the immature ones can be spent.

use std::fmt;
use std::time::Duration;

use serde::Serialize;
use synod_api::diagnosis::duration;
use synod_api::types::{HistoryKind, HistoryKinds};
use synod_types::{Address, B256, U256};

use crate::client::Node;
use crate::wallet::draft::Wei;

/// How many of the account's newest items are summed.
const ITEMS: u32 = 1_000;
/// How long a node may take to show that it answers.
const PATIENCE: Duration = Duration::from_secs(5);

/// The figures of the best chain, so blocks of lost branches do not count.
#[derive(Debug, Clone, Copy, Serialize)]
pub(crate) struct Earnings {
    /// The rewards and tips of the blocks after `after_height`.
    earned: Wei,
    after_height: u64,
    immature: Wei,
    /// By this block all immature rewards can be spent.
    mature_height: Option<u64>,
    /// The expected time until then.
    mature_seconds: Option<u64>,
}

impl Earnings {
    /// How often a running command reads the earnings.
    pub(crate) const INTERVAL: Duration = Duration::from_secs(10);

    /// Whether the amounts differ from those that were last shown.
    pub(crate) fn differs_from(&self, shown: Option<Self>) -> bool {
        shown.is_none_or(|old| old.earned.0 != self.earned.0 || old.immature.0 != self.immature.0)
    }

    /// Asks a node; `None` if it does not answer, or is of another network.
    pub(crate) fn ask(node: &Node, genesis: B256, account: Address) -> Option<Self> {
        let status = node.status_within(PATIENCE).ok().filter(|status| status.genesis_hash == genesis)?;
        let fact = |name: &str| status.facts.get(name)?.parse::<u64>().ok();
        let immature = node.account(account).ok()?.immature;
        let page = node.history(account, None, ITEMS, HistoryKinds::Balance).ok()?;
        let after = page.next_cursor.and(page.items.last()).map_or(page.base_height, |item| item.height);
        let mined = page.items.iter().filter(|item| {
            item.height > after && matches!(item.kind, HistoryKind::Reward | HistoryKind::Tips)
        });
        let newest = mined.clone().next().map_or(after, |item| item.height);
        let mature_height =
            fact("settled_depth").filter(|_| !immature.is_zero()).map(|depth| newest.0.saturating_add(depth));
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
