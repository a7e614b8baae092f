//! The messages of members, and their signatures. The compiler takes the place of cryptography: only a [`Key`] makes a
//! [`Signed`], and only enough of these make a [`Quorum`].

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

/// A member by number.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Name(pub u8);

/// A value that can be decided.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Value(pub u8);

/// One member's key.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Key(Name);

/// Something with one member's signature.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Signed<T> {
    by: Name,
    what: T,
}

/// Something that f + 1 members signed: at least one of them is honest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Quorum<T>(T);

/// A vote for a value. In iteration 0, the member's own input.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Vote {
    /// In which iteration. A certificate of a higher one is newer.
    pub iteration: u32,
    /// The value that it is for.
    pub value: Value,
}

/// A leader's proposal.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Proposal {
    /// The leader's iteration.
    pub iteration: u32,
    /// The proposed value.
    pub value: Value,
    /// The certificate that it stands on; `None` where the leader knows none.
    pub certificate: Option<Quorum<Vote>>,
}

/// "No other value can be decided any more."
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Notice(pub Value);

/// A message.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Message {
    /// A member's input, as a vote in iteration 0.
    Input(Signed<Vote>),
    /// The newest certificate that a member knows, for the leader.
    Status(Quorum<Vote>),
    /// The leader's proposal.
    Propose(Signed<Proposal>),
    /// A vote, and the proposal that it is for.
    Vote(Signed<Vote>, Signed<Proposal>),
    /// A notice, and the certificate that it stands on.
    Notify(Signed<Notice>, Quorum<Vote>),
    /// A decision and its proof, for members that have not decided yet.
    Decided(Quorum<Notice>),
}

impl Key {
    /// The keys of so many members, to be handed out.
    pub(super) fn all(members: u8) -> Vec<Self> {
        (0..members).map(|member| Self(Name(member))).collect()
    }

    /// Its member.
    pub fn name(&self) -> Name {
        self.0
    }

    /// Signs.
    pub fn sign<T>(&self, what: T) -> Signed<T> {
        Signed { by: self.0, what }
    }
}

impl<T> Signed<T> {
    /// The signer.
    pub fn by(&self) -> Name {
        self.by
    }

    /// The signed content.
    pub fn what(&self) -> &T {
        &self.what
    }
}

impl<T: Copy + Ord> Quorum<T> {
    /// Everything that `needed` different members signed.
    pub fn all(signed: &BTreeSet<Signed<T>>, needed: usize) -> Vec<Self> {
        let mut signers: BTreeMap<T, usize> = BTreeMap::new();
        for one in signed {
            *signers.entry(one.what).or_default() += 1;
        }
        signers.into_iter().filter(|(_, count)| *count >= needed).map(|(what, _)| Self(what)).collect()
    }

    /// The content that they signed.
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
