//! Produces the reason that the receipt of a failed committee change stores.
//!
//! A block's hash covers its receipts, and anyone can send an invalid change. Two builds that differ in one
//! byte of a reason can therefore be split by a single transaction. **No text in this module may ever change.**
//!
//! The texts consist only of literals, decimal integers and [`quoted`] input. They never use the `Display` or
//! `Debug` output of an error, which can change with the compiler or a library. They equal the texts of
//! release 0.5.0 as built with Rust 1.95 for a 64-bit machine.

use super::escaped::is_escaped;
use super::layout::{self, Defect};
use super::{ChangeError, QuorumError, RecordError};

/// Every reason for which a committee change can fail in a block. A new reason needs a new chain rule.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ChangeFailure {
    /// The transaction transfers coins.
    CarriesValue,
    /// The transaction's data is not an encoded change.
    Malformed(Defect),
    /// The change was signed for another epoch.
    OtherEpoch {
        /// The epoch that the change was signed for.
        signed: u64,
        /// The chain's current epoch.
        current: u64,
    },
    /// This text names no consensus protocol with a committee.
    UnknownOrdering(String),
    /// The next committee is empty.
    NoMembers,
    /// The next committee has this many members, too few to tolerate a Byzantine member.
    TooFewMembers(usize),
    /// The next committee has this many members, more than a certificate can name.
    TooManyMembers(usize),
    /// The members with these indexes have the same key.
    SameKey(usize, usize),
    /// The member with this index has a weak key.
    WeakKey(usize),
    /// The member with this index has an invalid or duplicate name.
    InvalidName(usize),
    /// The member with this index would return to an older incarnation.
    OlderIncarnation(usize),
    /// The approval at this position is out of order, or names no member.
    InvalidApproval(usize),
    /// Fewer members than a quorum have approved the change.
    TooFewApprovals {
        /// The number of approvals.
        approvals: usize,
        /// The size of a quorum.
        needed: usize,
    },
    /// The signature of the member with this index is invalid.
    BadSignature(u8),
    /// The amendments to the chain rules are not allowed.
    InvalidAmendments,
    /// An earlier change in the same block has ended the epoch.
    EpochEnded,
}

impl ChangeFailure {
    /// Classifies the `error` with which the change encoded in `data` was rejected.
    pub fn new(error: ChangeError, data: &[u8]) -> Self {
        match error {
            // The decoder's error holds a library's text, so find the defect independently.
            ChangeError::Decode(_) => {
                Self::Malformed(layout::check(data).err().unwrap_or(Defect::NotCanonical))
            }
            ChangeError::OtherEpoch { theirs, ours } => {
                Self::OtherEpoch { signed: theirs.0, current: ours.0 }
            }
            ChangeError::Ordering(text) => Self::UnknownOrdering(text),
            ChangeError::Record(RecordError::Quorum(error)) => match error {
                QuorumError::Empty => Self::NoMembers,
                QuorumError::TooFewForLiars { members } => Self::TooFewMembers(members),
                QuorumError::TooMany { members } => Self::TooManyMembers(members),
            },
            ChangeError::Record(RecordError::SameKey { first, second }) => Self::SameKey(first, second),
            ChangeError::Record(RecordError::WeakKey(member)) => Self::WeakKey(member),
            ChangeError::Record(RecordError::Name(member)) => Self::InvalidName(member),
            ChangeError::OlderIncarnation(member) => Self::OlderIncarnation(member),
            ChangeError::Approval(position) => Self::InvalidApproval(position),
            ChangeError::TooFew { approvals, needed } => Self::TooFewApprovals { approvals, needed },
            ChangeError::BadSignature(member) => Self::BadSignature(member),
            ChangeError::Amendments => Self::InvalidAmendments,
        }
    }

    /// Returns the text that the receipt stores. This function is frozen, because block hashes depend on it.
    pub fn receipt_text(&self) -> String {
        match self {
            Self::CarriesValue => "a change of the committee takes no money".to_owned(),
            Self::Malformed(defect) => format!("it is no change of the committee: {}", defect_text(*defect)),
            Self::OtherEpoch { signed, current } => {
                format!("it ends epoch {signed}, and this is epoch {current}: sign it anew")
            }
            Self::UnknownOrdering(text) => format!("no committee orders by {}", quoted(text)),
            Self::NoMembers => "the next committee: a committee needs a member".to_owned(),
            Self::TooFewMembers(count) => format!(
                "the next committee: {count} members survive f = ⌊({count} − 1) / 3⌋ = 0 liars: add {} more, \
                 since one liar needs 3·1 + 1 = 4 members",
                4_usize.saturating_sub(*count)
            ),
            Self::TooManyMembers(count) => format!(
                "the next committee: {count} members are more than the 64 that a certificate can name"
            ),
            Self::SameKey(first, second) => {
                format!("the next committee: members {first} and {second} have one key")
            }
            Self::WeakKey(member) => {
                format!("the next committee: member {member} has a key that is not fit for signing")
            }
            Self::InvalidName(member) => format!(
                "the next committee: member {member} has another member's name, or one that is empty or \
                 longer than 32 bytes"
            ),
            Self::OlderIncarnation(member) => {
                format!("member {member} would go back to an older incarnation")
            }
            Self::InvalidApproval(position) => {
                format!("approval {position} is out of order, or of nobody in the committee")
            }
            Self::TooFewApprovals { approvals, needed } => {
                format!("{approvals} members approve it, where {needed} are needed")
            }
            Self::BadSignature(member) => format!("the signature of member {member} is wrong"),
            Self::InvalidAmendments => "the rules cannot be amended in this way".to_owned(),
            Self::EpochEnded => "the epoch ends in this block already: send it again in the next".to_owned(),
        }
    }
}

fn defect_text(defect: Defect) -> String {
    match defect {
        Defect::TooLong(length) => format!("{length} bytes, where at most 16384 are allowed"),
        Defect::ExceedsLimit => "malformed bytes: they say that they are longer than they may be".to_owned(),
        Defect::EndsEarly => "malformed bytes: they end too early".to_owned(),
        Defect::InvalidText { valid_bytes, invalid_bytes } => {
            let length = invalid_bytes.map_or_else(|| "None".to_owned(), |length| format!("Some({length})"));
            format!(
                "malformed bytes: Utf8 {{ inner: Utf8Error {{ valid_up_to: {valid_bytes}, error_len: \
                 {length} }} }}"
            )
        }
        Defect::Trailing(count) => format!("{count} bytes follow the value"),
        Defect::NotCanonical => "not the canonical encoding".to_owned(),
    }
}

/// Puts `text` in double quotes, and escapes it without the standard library's Unicode tables.
fn quoted(text: &str) -> String {
    let mut quoted = String::from('"');
    for character in text.chars() {
        match character {
            '\0' => quoted.push_str(r"\0"),
            '\t' => quoted.push_str(r"\t"),
            '\n' => quoted.push_str(r"\n"),
            '\r' => quoted.push_str(r"\r"),
            '"' | '\\' => quoted.extend(['\\', character]),
            _ if is_escaped(character) => quoted.push_str(&format!(r"\u{{{:x}}}", u32::from(character))),
            _ => quoted.push(character),
        }
    }
    quoted.push('"');
    quoted
}
