//! Keeps the reported heights from rising while the node may be on a branch that no other node has (POW-20).
//!
//! The depth and the work of such a branch say nothing about the network's chain. The driver decides when that is
//! the case.

use synod_types::mutant;

use super::SettledHeights;

/// The heights that a node reports.
#[derive(Debug, Clone, Copy)]
pub struct ReportedHeights {
    /// The heights that follow from the durable chain alone.
    of_chain: SettledHeights,
    /// The heights at which settling is held.
    held: Option<SettledHeights>,
}

impl ReportedHeights {
    /// Creates the state at startup. `held` is the result of [`Self::hold`] before the restart, if it still applied.
    pub fn new(of_chain: SettledHeights, held: Option<SettledHeights>) -> Self {
        Self { of_chain, held }
    }

    /// Returns the heights to report.
    pub fn get(&self) -> SettledHeights {
        match self.held {
            Some(held) if !mutant!("pow-20-settles-alone") => self.of_chain.at_most(held),
            _ => self.of_chain,
        }
    }

    /// Returns the heights that would be reported without a hold.
    pub fn of_chain(&self) -> SettledHeights {
        self.of_chain
    }

    /// Sets the heights of the chain after a commit.
    pub fn commit(&mut self, of_chain: SettledHeights) {
        self.of_chain = of_chain;
    }

    /// Lowers the heights to those of the chain that a reorganisation has left. No height rises, because the remaining
    /// blocks need not be durable yet.
    pub fn rewind(&mut self, left: SettledHeights) {
        self.of_chain = self.of_chain.at_most(left);
        // Otherwise the blocks that replace the reverted ones would settle during the hold.
        if !mutant!("pow-20-hold-outlives-its-blocks") {
            self.held = self.held.map(|held| held.at_most(left));
        }
    }

    /// Keeps the reported heights from rising, and returns them.
    pub fn hold(&mut self) -> SettledHeights {
        *self.held.get_or_insert(self.of_chain)
    }

    /// Ends the hold.
    pub fn release(&mut self) {
        self.held = None;
    }

    /// True between [`Self::hold`] and [`Self::release`].
    pub fn is_held(&self) -> bool {
        self.held.is_some()
    }
}

impl SettledHeights {
    /// Returns the lower of each two heights.
    fn at_most(self, limits: Self) -> Self {
        Self {
            safe: self.safe.min(limits.safe),
            settled: self.settled.min(limits.settled),
            settled_by_work: self.settled_by_work.min(limits.settled_by_work),
        }
    }
}
