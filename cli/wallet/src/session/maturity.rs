//! Determines when an account's mining rewards become spendable. The reward of block `h` is credited in block
//! `h + settled_depth`.

use std::fmt;

use serde::Serialize;
use synod_api::diagnosis::duration;
use synod_api::types::{AccountView, BlockReference};
use synod_client::failure::Outcome;
use synod_types::Height;

use crate::session::Session;

/// The maximum number of blocks scanned when looking for an account's oldest immature mining reward, and
/// again for its newest.
const SEARCHED: usize = 128;

/// The heights at which an account's immature mining rewards become spendable.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct Maturity {
    /// The height at which the oldest immature reward is credited, if its block was found.
    first_height: Option<u64>,
    /// The height by which all currently immature rewards are credited.
    last_height: u64,
    #[serde(skip)]
    tip: u64,
    #[serde(skip)]
    spacing_seconds: u64,
}

impl Maturity {
    /// Queries the node for the account's recently mined blocks, to find when their rewards mature. Returns
    /// `None` if the account has no immature rewards.
    ///
    /// # Errors
    /// Fails if the genesis cannot be read.
    pub fn query(session: &Session, account: &AccountView) -> Outcome<Option<Self>> {
        if account.immature.is_zero() {
            return Ok(None);
        }
        let genesis = session.genesis()?;
        let has_mined = |height| {
            let block = session.node.block(BlockReference::Height(Height(height)), false).ok()?;
            Some(block.commitment.fee_recipient == account.address)
        };
        Ok(Some(Self::find(account.height.0, genesis.settled_depth, genesis.spacing_seconds, has_mined)))
    }

    /// Searches the unsettled blocks for the first and last that the account mined. The search stops where
    /// `has_mined` returns `None`, which means that the block is unavailable.
    fn find(tip: u64, depth: u64, spacing_seconds: u64, has_mined: impl Fn(u64) -> Option<bool>) -> Self {
        let immature = tip.saturating_sub(depth) + 1..=tip;
        let search = |heights: &mut dyn Iterator<Item = u64>| {
            let known = heights.take(SEARCHED).map_while(|height| Some((height, has_mined(height)?)));
            known.into_iter().find(|(_, is_own)| *is_own).map(|(height, _)| height.saturating_add(depth))
        };
        let first_height = search(&mut immature.clone());
        let last_height = search(&mut immature.rev()).unwrap_or(tip.saturating_add(depth));
        Self { first_height, last_height, tip, spacing_seconds }
    }

    fn describe_block(&self, height: u64) -> String {
        let seconds = height.saturating_sub(self.tip).saturating_mul(self.spacing_seconds);
        format!("block {height} (in about {})", duration(seconds))
    }
}

impl fmt::Display for Maturity {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let last = self.describe_block(self.last_height);
        match self.first_height {
            Some(first) if first == self.last_height => write!(formatter, "can be spent from {last}"),
            Some(first) => {
                write!(
                    formatter,
                    "can be spent in part from {}, in full from {last}",
                    self.describe_block(first)
                )
            }
            None => write!(formatter, "can be spent by {last} at the latest"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mining_rewards_become_spendable_after_the_maturity_depth() {
        let maturity_text =
            |mined: &[u64]| Maturity::find(150, 100, 2, |height| Some(mined.contains(&height))).to_string();
        assert_eq!(maturity_text(&[50, 60]), "can be spent from block 160 (in about 20 s)");
        assert_eq!(
            maturity_text(&[51, 70, 150]),
            "can be spent in part from block 151 (in about 2 s), in full from block 250 (in about 3 minutes)"
        );
        let unknown = Maturity::find(150, 100, 2, |_| None).to_string();
        assert_eq!(unknown, "can be spent by block 250 (in about 3 minutes) at the latest");
    }
}
