//! Describes the accounts that a payload touches, for conflict detection. Two payloads that do not conflict
//! give the same result in either order.

use std::collections::BTreeSet;

use alloy_primitives::Address;

/// The accounts that a payload touches.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Footprint {
    /// True if the payload may touch any account, for example through a contract call that does not declare
    /// its accounts.
    pub is_everywhere: bool,
    /// The accounts that the payload debits, or whose nonces it increments.
    pub pays: BTreeSet<Address>,
    /// Accounts that only receive payments. Two payments to one account commute.
    pub is_paid: BTreeSet<Address>,
}

impl Footprint {
    /// Returns the footprint of a payload that conflicts with every other payload.
    pub fn everywhere() -> Self {
        Self { is_everywhere: true, ..Self::default() }
    }

    /// Whether the payloads conflict, so that their order matters.
    pub fn meets(&self, other: &Self) -> bool {
        self.is_everywhere
            || other.is_everywhere
            || !self.pays.is_disjoint(&other.pays)
            || !self.pays.is_disjoint(&other.is_paid)
            || !self.is_paid.is_disjoint(&other.pays)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn payment(from: u8, to: u8) -> Footprint {
        let only = |account| BTreeSet::from([Address::with_last_byte(account)]);
        Footprint { is_everywhere: false, pays: only(from), is_paid: only(to) }
    }

    #[test]
    fn epx_10_payments_conflict_only_if_a_shared_account_is_a_sender() {
        assert!(payment(1, 2).meets(&payment(1, 3)), "one account's nonces");
        assert!(payment(1, 2).meets(&payment(2, 3)) && payment(2, 3).meets(&payment(1, 2)));
        assert!(!payment(1, 3).meets(&payment(2, 3)), "both are paid");
        assert!(!payment(1, 2).meets(&payment(3, 4)));
        assert!(
            Footprint::everywhere().meets(&payment(3, 4)) && payment(3, 4).meets(&Footprint::everywhere())
        );
    }
}
