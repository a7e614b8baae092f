//! Derives the tag with which a reference travels in its payment's transactions.
//!
//! A *tag* is a marker byte followed by a 56-bit MAC of the lower-case reference. It takes the place of the random salt
//! in a native transaction's `valid_until`, so it costs neither gas nor bytes, and no chain reaches it as a height.
//!
//! The MAC's key derives from the account's private key alone. Every machine with that key therefore computes the same
//! tags, on every network, and nobody else can test a guessed reference.

use hmac::{Hmac, KeyInit, Mac};
use serde::{Deserialize, Serialize};
use sha2::Sha256;
use synod_files::keyfile::AccountKey;
use synod_types::{B256, Height};

/// The most significant byte of a tag. The random salts are below 2^53, so theirs is 0.
const MARKER: u8 = b'R';
/// The marker of a request to send the whole balance. Its repeat cannot know the amount, and must not get the receipt
/// of a request that has named one.
const SEND_ALL_MARKER: u8 = b'A';

/// Identifies the reference for which a transaction was signed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Tag(Height);

/// The key that turns an account's references into tags. It cannot sign, and does not reveal the private key.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct TagKey(pub(super) B256);

impl Tag {
    /// Returns the tag in a transaction's `valid_until`, unless that is an expiry or a random salt.
    pub(super) fn from_height(valid_until: Height) -> Option<Self> {
        let mut bytes = valid_until.0.to_be_bytes();
        let marker = std::mem::replace(&mut bytes[0], MARKER);
        [MARKER, SEND_ALL_MARKER].contains(&marker).then_some(Self(Height(u64::from_be_bytes(bytes))))
    }

    pub(super) fn to_height(self) -> Height {
        self.0
    }

    /// Returns the `valid_until` for a request to send the whole balance.
    pub(super) fn to_height_for_all(self) -> Height {
        let mut bytes = self.0.0.to_be_bytes();
        bytes[0] = SEND_ALL_MARKER;
        Height(u64::from_be_bytes(bytes))
    }
}

impl TagKey {
    pub(super) fn derive(key: &AccountKey) -> Self {
        Self(mac(key.secret().as_slice(), b"synod payment reference tags"))
    }

    pub(super) fn tag(self, reference: &str) -> Tag {
        let digest = mac(self.0.as_slice(), reference.to_lowercase().as_bytes());
        let mut bytes = [MARKER; 8];
        bytes[1..].copy_from_slice(&digest[..7]);
        Tag(Height(u64::from_be_bytes(bytes)))
    }
}

fn mac(key: &[u8], message: &[u8]) -> B256 {
    let mut mac = Hmac::<Sha256>::new_from_slice(key).expect("HMAC takes keys of any length");
    mac.update(message);
    B256::from_slice(&mac.finalize().into_bytes())
}

#[cfg(test)]
mod tests {
    use synod_types::SecretKey;

    use super::*;
    use crate::payments::fees::Fees;

    fn tag_key(seed: u8) -> TagKey {
        TagKey::derive(&AccountKey::Native(SecretKey::from_seed(&[seed; 32])))
    }

    /// Tags stay on the chain for ever, so a later release must derive the same ones. The expected value was computed
    /// with Python's `hmac`.
    #[test]
    fn a_tag_depends_only_on_the_private_key_and_the_lower_case_reference() {
        assert_eq!(tag_key(1).tag("Invoice-17").to_height(), Height(0x520a_b4fe_f9b2_d151));
        assert_ne!(tag_key(1).tag("invoice-17"), tag_key(1).tag("invoice-18"));
        assert_ne!(tag_key(1).tag("invoice-17"), tag_key(2).tag("invoice-17"));
    }

    #[test]
    fn a_tag_replaces_a_salt_but_never_an_expiry() {
        let tag = tag_key(1).tag("rent");
        let salted = Fees::default().salted(u64::MAX, true, 0);
        assert_eq!(salted.tag(), None);
        assert_eq!(salted.tagged(tag, false).tag(), Some(tag));
        assert_eq!(salted.tagged(tag, false).expiry(), None);

        let for_all = salted.tagged(tag, true);
        assert_eq!((for_all.tag(), for_all.expiry()), (Some(tag), None));
        assert!(for_all.is_tagged_for_all() && !salted.tagged(tag, false).is_tagged_for_all());

        let expiring = Fees { valid_until: Some(Height(7)), ..Fees::default() };
        assert_eq!(expiring.tagged(tag, false), expiring);
        let ethereum = Fees::default().salted(5, false, 0);
        assert_eq!(ethereum.tagged(tag, false), ethereum);
    }
}
