//! Defines the synchronous protocol's messages and signatures. The type system replaces cryptography: only a
//! [`Key`] can create a [`Signed`] value, and only enough signed values can create a [`Quorum`].

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

/// The number that identifies a member.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Name(pub u8);

/// A value that can be decided.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Value(pub u8);

/// One member's simulated signing key.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Key(Name);

/// A value with one member's signature.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Signed<T> {
    by: Name,
    what: T,
}

/// A value signed by f + 1 members, at least one of which is honest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Quorum<T>(T);

/// A vote for a value. A vote in iteration 0, before the first leader, announces the voter's own input value.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Vote {
    /// The iteration in which the vote was cast. A certificate from a higher iteration is newer.
    pub iteration: u32,
    /// The value that the vote is for.
    pub value: Value,
}

/// A leader's proposal.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Proposal {
    /// The iteration (the leader's term) in which this proposal is made.
    pub iteration: u32,
    /// The proposed value.
    pub value: Value,
    /// The certificate that justifies the proposal, or `None` if the leader knows no certificate.
    pub certificate: Option<Quorum<Vote>>,
}

/// A member's statement that no value other than the given value can still be decided.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Notice(pub Value);

/// A message of the synchronous agreement protocol.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Message {
    /// Announces the sender's input value before the first leader is chosen. The value is encoded as a vote
    /// in iteration 0.
    Input(Signed<Vote>),
    /// Tells the new leader the most recent certificate (quorum of votes for one value) that the sender
    /// knows.
    Status(Quorum<Vote>),
    /// The leader's proposal.
    Propose(Signed<Proposal>),
    /// A vote, and the proposal that it is for.
    Vote(Signed<Vote>, Signed<Proposal>),
    /// A notification that only one value can still be decided, with the vote certificate that justifies it.
    Notify(Signed<Notice>, Quorum<Vote>),
    /// A decision and its proof, for members that have not decided yet.
    Decided(Quorum<Notice>),
}

impl Message {
    /// Returns the value that the message supports.
    pub(crate) fn value(&self) -> Value {
        match self {
            Self::Input(vote) | Self::Vote(vote, _) => vote.what.value,
            Self::Status(certificate) => certificate.0.value,
            Self::Propose(proposal) => proposal.what.value,
            Self::Notify(notice, _) => notice.what.0,
            Self::Decided(decision) => decision.0.0,
        }
    }
}

impl Key {
    /// Creates a key for each of `members` members.
    pub(super) fn all(members: u8) -> Vec<Self> {
        (0..members).map(|member| Self(Name(member))).collect()
    }

    /// Returns the member that owns this key.
    pub fn name(&self) -> Name {
        self.0
    }

    /// Signs a value with this key.
    pub fn sign<T>(&self, what: T) -> Signed<T> {
        Signed { by: self.0, what }
    }
}

impl<T> Signed<T> {
    /// Returns the member that signed the value.
    pub fn by(&self) -> Name {
        self.by
    }

    /// Returns the signed value.
    pub fn what(&self) -> &T {
        &self.what
    }
}

impl<T: Copy + Ord> Quorum<T> {
    /// Returns a certificate for each value that at least `needed` distinct members have signed.
    pub fn all(signed: &BTreeSet<Signed<T>>, needed: usize) -> Vec<Self> {
        let mut signers: BTreeMap<T, usize> = BTreeMap::new();
        for one in signed {
            *signers.entry(one.what).or_default() += 1;
        }
        signers.into_iter().filter(|(_, count)| *count >= needed).map(|(what, _)| Self(what)).collect()
    }

    /// Returns the value that the quorum signed.
    pub fn what(&self) -> &T {
        &self.0
    }
}

impl fmt::Display for Value {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}", char::from(b'A' + self.0 % 26))
    }
}

impl fmt::Display for Message {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Input(vote) => write!(formatter, "INPUT {}", vote.what.value),
            Self::Status(certificate) => write!(formatter, "STATUS {}", certificate.0),
            Self::Propose(proposal) => match proposal.what.certificate {
                Some(certificate) => write!(
                    formatter,
                    "PROPOSE {} by {certificate}",
                    proposal.what.value,
                    certificate = certificate.0
                ),
                None => write!(formatter, "PROPOSE {}", proposal.what.value),
            },
            Self::Vote(vote, _) => write!(formatter, "VOTE {}", vote.what.value),
            Self::Notify(notice, _) => write!(formatter, "NOTIFY {}", notice.what.0),
            Self::Decided(decision) => write!(formatter, "DECIDED {}", decision.0.0),
        }
    }
}

impl fmt::Display for Vote {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} of iteration {}", self.value, self.iteration)
    }
}
