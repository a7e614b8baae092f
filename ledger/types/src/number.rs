//! Defines newtypes that keep heights, epochs, slots, gas and timestamps from being confused.

use std::fmt;

use serde::{Deserialize, Serialize};

macro_rules! number {
    ($(#[$doc:meta])* $name:ident($inner:ty)) => {
        $(#[$doc])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize)]
        #[serde(transparent)]
        pub struct $name(pub $inner);

        impl fmt::Display for $name {
            fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
                self.0.fmt(formatter)
            }
        }

        impl $name {
            /// Returns this number plus one, or `None` on overflow.
            pub fn next(self) -> Option<Self> {
                self.0.checked_add(1).map(Self)
            }
        }
    };
}

number!(
    /// A block's height, which is the number of its ancestors. The genesis block has height 0.
    Height(u64)
);
number!(
    /// The number of an epoch, a period during which the committee, the consensus protocol and the rules are
    /// fixed.
    Epoch(u64)
);
number!(
    /// A block's sequence number within its epoch. Under proof of work, the slot equals the height.
    Slot(u64)
);
number!(
    /// An amount of gas, the unit of execution cost.
    Gas(u64)
);
number!(
    /// A timestamp, in milliseconds since the Unix epoch.
    UnixMillis(u64)
);

impl UnixMillis {
    /// Returns the timestamp in whole seconds, rounded down.
    pub fn seconds(self) -> u64 {
        self.0 / 1000
    }
}

/// A block's position in the consensus order. Positions are compared by epoch, and then by slot.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize)]
pub struct Position {
    /// The epoch's number.
    pub epoch: Epoch,
    /// The sequence number within the epoch.
    pub slot: Slot,
}

impl fmt::Display for Position {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}.{}", self.epoch, self.slot)
    }
}
