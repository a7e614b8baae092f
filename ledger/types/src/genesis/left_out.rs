//! Lets a node drop the initial balances and contracts from its in-memory genesis. They are needed only to
//! build the initial state, and there may be a million of them.

use std::fmt;
use std::ops::Deref;
use std::sync::{Arc, OnceLock};

use alloy_primitives::{B256, U256};

use super::Genesis;

/// A callback that reloads the complete genesis.
pub type Reload = Arc<dyn Fn() -> Arc<Genesis> + Send + Sync>;

/// A placeholder for the balances and contracts dropped from an in-memory genesis. It keeps the genesis hash,
/// the total supply and a way to reload them.
#[derive(Clone)]
pub struct LeftOut {
    pub(super) hash: B256,
    pub(super) supply: U256,
    reload: Reload,
    /// The root of the initial state, once any clone of the genesis has computed it.
    state_root: Arc<OnceLock<B256>>,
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
    /// Returns a copy of the genesis without `alloc` and `contracts`, but with the same hash.
    /// [`Genesis::with_initial_state`] restores them through `reload`.
    #[doc(hidden)]
    #[must_use]
    pub fn without_initial_state(&self, reload: Reload) -> Self {
        let left_out =
            Some(LeftOut { hash: self.hash(), supply: self.supply(), reload, state_root: Arc::default() });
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

    /// Returns the root of the initial state, as `compute` calculates it. A genesis without its initial state is large,
    /// so it calculates the root only once for all its clones.
    #[doc(hidden)]
    pub fn initial_state_root(&self, compute: impl FnOnce() -> B256) -> B256 {
        match &self.left_out {
            Some(left_out) => *left_out.state_root.get_or_init(compute),
            None => compute(),
        }
    }

    /// Returns the complete genesis, reloading its balances and contracts if they were dropped from memory.
    #[doc(hidden)]
    pub fn with_initial_state(&self) -> Box<dyn Deref<Target = Self> + '_> {
        match &self.left_out {
            Some(left_out) => Box::new((left_out.reload)()),
            None => Box::new(self),
        }
    }
}
