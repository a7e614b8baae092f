//! Defines claims, with which a transaction names the payment that it makes.
//!
//! Under the chain rule `payment_names`, each name of an account succeeds at most once.
//!
//! - A transaction's *claim* is the first key that its access list has for [`CLAIM_ADDRESS`]. Native and Ethereum
//!   transactions both have an access list, and pay for the claim as for any other entry.
//! - The *name* is the first 16 bytes of the claim. The ledger ignores the other 16 bytes.
//! - The name's *record* is the account at [`PaymentName::record_address`]. Its nonce is 0 until a transaction with
//!   the name succeeds, and from then on that transaction's nonce plus 1. Anyone can send coins to the record, so
//!   its balance means nothing.
//!
//! A transaction whose name has succeeded before uses its nonce and its intrinsic gas, runs nothing, and
//! [fails](crate::Receipt::is_name_used). The ledger ignores a claim without the rule, and in a committee change.

use alloy_primitives::{Address, B256, FixedBytes, address};
use serde::{Deserialize, Serialize};

use crate::hash::sha256;
use crate::number::Gas;
use crate::transaction::AccessListItem;

/// The reserved address under which an access list carries a claim. Nobody has a key for this address.
pub const CLAIM_ADDRESS: Address = address!("0000000000000000000000000053796e6f640002");
/// The gas that a claim adds to the intrinsic gas: the cost of one address and one key in the access list.
pub const CLAIM_GAS: Gas = Gas(4_300);
/// The reason in the receipt of a transaction whose name has succeeded before. Never reword it, because receipts are
/// part of block hashes.
#[doc(hidden)]
pub const NAME_USED_REASON: &str = "name_used: the sender has already paid under this payment name";
/// The domain tag of a record's address. It keeps records apart from the addresses of keys and contracts.
const RECORD_TAG: &[u8] = b"synod/payment-name/v1";

/// The access list key with which a transaction names its payment.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Claim(pub B256);

/// The name of a payment. Each account has names of its own.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct PaymentName(pub FixedBytes<16>);

impl Claim {
    /// Returns the claim in a transaction's access list, if it has one.
    pub fn find(access_list: &[AccessListItem]) -> Option<Self> {
        Self::find_among(access_list.iter().map(|item| (item.address, item.slots.first().copied())))
    }

    /// Returns the claim in an access list of any type, given the address and the first key of each entry.
    #[doc(hidden)]
    pub fn find_among(entries: impl IntoIterator<Item = (Address, Option<B256>)>) -> Option<Self> {
        let mut reserved = entries.into_iter().filter(|(address, _)| *address == CLAIM_ADDRESS);
        reserved.find_map(|(_, first_key)| first_key).map(Self)
    }

    /// Returns the name that is claimed.
    pub fn name(self) -> PaymentName {
        PaymentName(FixedBytes::from_slice(&self.0[..16]))
    }

    /// Returns an access list that carries only this claim.
    pub fn to_access_list(self) -> Vec<AccessListItem> {
        vec![AccessListItem { address: CLAIM_ADDRESS, slots: vec![self.0] }]
    }
}

impl PaymentName {
    /// Returns the address of the account that records whether `sender` has paid under this name: the last 20 bytes
    /// of the SHA-256 of `synod/payment-name/v1`, the sender and the name.
    pub fn record_address(self, sender: Address) -> Address {
        Address::from_word(sha256(&[RECORD_TAG, sender.as_slice(), self.0.as_slice()]))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn item(address: Address, keys: &[u8]) -> AccessListItem {
        AccessListItem { address, slots: keys.iter().copied().map(B256::repeat_byte).collect() }
    }

    #[test]
    fn the_claim_is_the_first_key_of_the_reserved_address() {
        let other = item(Address::repeat_byte(1), &[1]);
        let without_keys = item(CLAIM_ADDRESS, &[]);
        let list = [other, without_keys, item(CLAIM_ADDRESS, &[9, 2]), item(CLAIM_ADDRESS, &[3])];
        let claim = Claim(B256::repeat_byte(9));

        assert_eq!(Claim::find(&list), Some(claim));
        assert_eq!(Claim::find(&list[..2]), None);
        assert_eq!(Claim::find(&claim.to_access_list()), Some(claim));
    }

    /// The expected address was computed with Python's `hashlib`.
    #[test]
    fn golden_address_of_a_record() {
        let claim = Claim(B256::right_padding_from(&[7; 17]));
        assert_eq!(claim.name(), PaymentName(FixedBytes::repeat_byte(7)));
        assert_eq!(
            claim.name().record_address(Address::repeat_byte(1)),
            address!("339700339088cd49bd6d3f9af6e5a0daeffc8240")
        );
    }

    #[test]
    fn claims_and_names_are_hexadecimal_in_json() {
        let claim = Claim(B256::repeat_byte(0xab));
        assert_eq!(serde_json::json!(claim), format!("0x{}", "ab".repeat(32)));
        assert_eq!(serde_json::json!(claim.name()), format!("0x{}", "ab".repeat(16)));
    }
}
