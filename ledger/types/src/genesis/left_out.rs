//! A genesis without its first balances and contracts. A node needs them only for its first state, and a million of them
//! would stay in its memory for years.

use std::fmt;
use std::ops::Deref;
use std::sync::Arc;

use alloy_primitives::{B256, U256};

use super::Genesis;

/// Gives the whole genesis again.
pub type Reload = Arc<dyn Fn() -> Arc<Genesis> + Send + Sync>;

/// Stands for the entries that a genesis in memory lacks.
#[derive(Clone)]
pub struct LeftOut {
    pub(super) hash: B256,
    pub(super) supply: U256,
    reload: Reload,
}

impl fmt::Debug for LeftOut {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "LeftOut({})", self.hash)
    }
}

impl PartialEq for LeftOut {
    fn eq(&self, other: &Self) -> bool {
        self.hash == other.hash
    }
}

impl Eq for LeftOut {}

impl Genesis {
    /// A copy without `alloc` and `contracts`, with the same hash. Only [`Genesis::whole`] has these two then.
    #[doc(hidden)]
    #[must_use]
    pub fn lean(&self, reload: Reload) -> Self {
        let left_out = Some(LeftOut { hash: self.hash(), supply: self.supply(), reload });
        let (alloc, contracts) = Default::default();
        let members = self.members.clone();
        let fees = self.fees.clone();
        let limits = self.limits.clone();
        let pow = self.pow.clone();
        Self {
            alloc,
            contracts,
            left_out,
            members,
            fees,
            limits,
            pow,
            consortium: self.consortium.clone(),
            ..*self
        }
    }

    /// The genesis with all its entries.
    #[doc(hidden)]
    pub fn whole(&self) -> Box<dyn Deref<Target = Self> + '_> {
        match &self.left_out {
            Some(left_out) => Box::new((left_out.reload)()),
            None => Box::new(self),
        }
    }
}
