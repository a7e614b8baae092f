//! Defines the names of payments, and derives the claims with which their transactions tell the ledger.
//!
//! A payment's *name* is its reference, or its run, recipient, token and position among the rows that share these
//! three, which form a *group*. Its *content* is a digest of what the user has asked for under that name: the request
//! of a reference, or the whole group of a row.
//!
//! A claim holds three MACs: of the name (16 bytes), of the run (8 bytes) and of the content (8 bytes). Their key derives
//! from the account's private key alone. Every machine with that key therefore computes the same claims, on every
//! network, and nobody else can test a guess. Claims stay on the chain for ever, so this derivation must never change.
//!
//! Release 0.9.0 put a *tag* of the reference into `valid_until` instead. Tags are still recognised.

use alloy_primitives::FixedBytes;
use hmac::{Hmac, KeyInit, Mac};
use serde::{Deserialize, Serialize};
use sha2::Sha256;
use synod_files::keyfile::AccountKey;
use synod_types::claim::{Claim, PaymentName};
use synod_types::hash::sha256;
use synod_types::{Address, B256, Height, U256};

use crate::names::trim_pasted;
use crate::text::escape_line;
use crate::tokens::asset::Transfer;

/// The maximum length of a reference or of the name of a run, in characters.
const NAME_LENGTH: usize = 64;
/// The most significant byte of a tag. The random salts are below 2^53, so theirs is 0.
const TAG_MARKER: u8 = b'R';
/// The marker of a request to send the whole balance, whose repeat cannot know the amount.
const SEND_ALL_MARKER: u8 = b'A';

/// The name under which an account pays at most once.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Name {
    /// The reference or the run, in lower case.
    pub run: String,
    /// The group of a row, and the row's position in it.
    pub row: Option<(Group, u32)>,
}

/// The recipient and the token that the rows of a group share.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Group {
    pub to: Address,
    pub token: Option<Address>,
}

/// A digest of what the user has asked for under a name.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Content(FixedBytes<16>);

/// The part of a claim that all payments of one run share.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct RunMac(pub(super) FixedBytes<8>);

/// Identifies the reference for which release 0.9.0 has signed a transaction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Tag {
    pub(super) mac: FixedBytes<7>,
    pub(super) sends_all: bool,
}

/// The key of an account's claims and tags. It cannot sign, and does not reveal the private key.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct TagKey(pub(super) B256);

/// The error for a text that cannot name a run or a reference.
#[derive(Debug, thiserror::Error)]
#[error(
    "the name of a run or a reference begins with a letter or a digit, and has at most {NAME_LENGTH} characters"
)]
pub struct InvalidPaymentName;

/// Parses a reference, or the name of a run.
///
/// # Errors
/// Fails if the name is empty (for example, from an unset shell variable), is too long, does not start with a
/// letter or digit, or contains unprintable characters.
pub fn parse_name(text: &str) -> Result<String, InvalidPaymentName> {
    let name = trim_pasted(text);
    if name.starts_with(char::is_alphanumeric)
        && name.chars().count() <= NAME_LENGTH
        && escape_line(&name) == name
    {
        Ok(name)
    } else {
        Err(InvalidPaymentName)
    }
}

/// Compares two references or names of runs, ignoring case.
pub fn is_same_name(one: &str, other: &str) -> bool {
    one == other || one.to_lowercase() == other.to_lowercase()
}

/// Returns the content of a group, and the position of each of its `rows`. A row is its amount and its further cells.
pub(super) fn arrange_group(rows: Vec<(U256, Vec<&str>)>) -> (Content, Vec<u32>) {
    let mut sorted = Vec::new();
    for (index, (amount, mut cells)) in rows.into_iter().enumerate() {
        cells.retain(|cell| !cell.is_empty());
        cells.sort_unstable();
        sorted.push((amount, cells, index));
    }
    sorted.sort_unstable();

    let mut bytes = Vec::new();
    let mut positions = vec![0; sorted.len()];
    for (position, (amount, cells, index)) in (0..).zip(sorted) {
        positions[index] = position;
        bytes.extend(amount.to_be_bytes::<32>());
        bytes.extend((cells.len() as u64).to_be_bytes());
        for cell in cells {
            bytes.extend((cell.len() as u64).to_be_bytes());
            bytes.extend(cell.as_bytes());
        }
    }
    (Content::of(b"group", &bytes), positions)
}

impl From<Transfer> for Group {
    fn from(transfer: Transfer) -> Self {
        Self { to: transfer.to, token: transfer.token }
    }
}

impl Content {
    pub(super) fn of(kind: &[u8], bytes: &[u8]) -> Self {
        Self(FixedBytes::from_slice(&sha256(&[kind, bytes])[..16]))
    }
}

impl RunMac {
    pub(super) fn of(claim: Claim) -> Self {
        Self(FixedBytes::from_slice(&claim.0[16..24]))
    }
}

impl Tag {
    /// Returns the tag in a transaction's `valid_until`, unless that is an expiry or a random salt.
    pub(super) fn from_height(valid_until: Height) -> Option<Self> {
        let [marker, mac @ ..] = valid_until.0.to_be_bytes();
        let tag = Self { mac: mac.into(), sends_all: marker == SEND_ALL_MARKER };
        [TAG_MARKER, SEND_ALL_MARKER].contains(&marker).then_some(tag)
    }
}

impl TagKey {
    pub(super) fn derive(key: &AccountKey) -> Self {
        Self(mac(key.secret().as_slice(), &[b"synod payment reference tags"]))
    }

    pub(super) fn claim(self, name: &Name, content: Content) -> Claim {
        let payment_name = self.payment_name(name);
        // With the name in this MAC, outsiders cannot see that two payments have the same content.
        let content = self.mac(&[b"\0content", payment_name.0.as_slice(), content.0.as_slice()]);
        let run = self.run_mac(&name.run);
        Claim(B256::from_slice(&[payment_name.0.as_slice(), run.0.as_slice(), &content[..8]].concat()))
    }

    pub(super) fn payment_name(self, name: &Name) -> PaymentName {
        let run = name.run.as_bytes();
        let digest = match name.row {
            None => self.mac(&[b"\0reference", run]),
            Some((Group { to, token }, position)) => self.mac(&[
                b"\0row",
                to.as_slice(),
                token.unwrap_or_default().as_slice(),
                &position.to_be_bytes(),
                run,
            ]),
        };
        PaymentName(FixedBytes::from_slice(&digest[..16]))
    }

    pub(super) fn run_mac(self, run: &str) -> RunMac {
        RunMac(FixedBytes::from_slice(&self.mac(&[b"\0run", run.to_lowercase().as_bytes()])[..8]))
    }

    /// Returns the MAC in the tags of `reference`. No reference begins with a zero byte, as the messages of claims do.
    pub(super) fn tag_mac(self, reference: &str) -> FixedBytes<7> {
        FixedBytes::from_slice(&self.mac(&[reference.to_lowercase().as_bytes()])[..7])
    }

    fn mac(self, parts: &[&[u8]]) -> B256 {
        mac(self.0.as_slice(), parts)
    }
}

fn mac(key: &[u8], parts: &[&[u8]]) -> B256 {
    let mut mac = Hmac::<Sha256>::new_from_slice(key).expect("HMAC takes keys of any length");
    for part in parts {
        mac.update(part);
    }
    B256::from_slice(&mac.finalize().into_bytes())
}

#[cfg(test)]
mod tests {
    use synod_types::SecretKey;

    use super::*;

    fn tag_key() -> TagKey {
        TagKey::derive(&AccountKey::Native(SecretKey::from_seed(&[1; 32])))
    }

    fn group(rows: &[(u64, &[&'static str])]) -> (Content, Vec<u32>) {
        arrange_group(rows.iter().map(|(amount, cells)| (U256::from(*amount), cells.to_vec())).collect())
    }

    /// The expected values were computed with Python's `hmac` and `hashlib`.
    #[test]
    fn claims_and_tags_never_change() {
        let tag = Tag::from_height(Height(0x520a_b4fe_f9b2_d151));
        assert_eq!(tag, Some(Tag { mac: tag_key().tag_mac("Invoice-17"), sends_all: false }));

        let reference = Name { run: "invoice-17".to_owned(), row: None };
        let claim = tag_key().claim(&reference, Content::of(b"request", b"all"));
        assert_eq!(claim.0.to_string(), "0x1e6bd14ea73fa84cba4110756932d58c2626f5525f5c492c675fb75abfd7be55");

        let recipient = Group { to: Address::repeat_byte(2), token: None };
        let row = Name { run: "march".to_owned(), row: Some((recipient, 1)) };
        let (content, _) = group(&[(7, &["rent"]), (5, &[])]);
        assert_eq!(
            tag_key().claim(&row, content).0.to_string(),
            "0x7b9aeb42fb2b537b9e808fbad5c0f064e7ef2fb5299ccb09065cbe63c788aab6"
        );
    }

    #[test]
    fn the_order_of_rows_and_columns_changes_no_content() {
        let (content, positions) = group(&[(7, &["b", "x"]), (5, &["c"]), (7, &["a", "x"])]);
        assert_eq!(positions, [2, 0, 1]);
        assert_eq!(group(&[(5, &["", "c"]), (7, &["x", "a"]), (7, &["x", "b"])]), (content, vec![0, 1, 2]));
    }

    #[test]
    fn every_amount_cell_and_row_is_part_of_the_content() {
        let (content, _) = group(&[(5, &["ab"])]);
        let others: [&[(u64, &[&str])]; 4] =
            [&[(6, &["ab"])], &[(5, &["a", "b"])], &[(5, &[])], &[(5, &["ab"]), (5, &["ab"])]];
        for other in others {
            assert_ne!(group(other).0, content, "{other:?}");
        }
    }
}
