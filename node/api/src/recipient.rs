//! Identifies the addresses at which money is lost. The wallet, the miner and the node's settings share this rule.

use synod_types::Address;
use synod_types::address::format_address;
use synod_types::test_accounts::is_public;

use crate::codes;

/// The reason why an address must not receive money without the user's explicit consent.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum UnsafeRecipient {
    /// The address belongs to a test account, and remains in tools and scripts after a test.
    #[error("the key of {} is public, and this is not a test network, so anybody could take the money", format_address(.0))]
    PublicKey(Address),
    /// Programs use the zero address for a value that was never set.
    #[error("the recipient is the zero address, from which nobody can spend the money")]
    Zero,
}

impl UnsafeRecipient {
    /// Returns the reason to refuse `address`. A test network's coins are worthless, so any address is accepted there.
    pub fn of(address: Address, is_testnet: bool) -> Option<Self> {
        if is_testnet {
            return None;
        }
        if address.is_zero() {
            return Some(Self::Zero);
        }
        is_public(&address).then_some(Self::PublicKey(address))
    }

    /// Returns the error code of the refusal.
    pub fn code(self) -> &'static str {
        match self {
            Self::PublicKey(_) => codes::DEV_ACCOUNT,
            Self::Zero => codes::ZERO_ADDRESS,
        }
    }
}
