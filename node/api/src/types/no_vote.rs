//! Why a node of a committee's network does not vote, and what helps.

use std::fmt;

use serde::de::IntoDeserializer;
use serde::de::value::Error;
use serde::{Deserialize, Serialize};

/// Why a node does not vote.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum NoVote {
    /// None of its keys is a member's.
    NoMember,
    /// It was made to lie, on a test network.
    Lied,
    /// It has no `votes/`, or one that is damaged or has no owner.
    Missing,
    /// A peer has shown a signature that the folder cannot account for.
    Outdated,
    /// Its `votes/` was made for another key.
    OtherKey,
    /// Its `votes/` was made for another incarnation.
    OtherIncarnation,
    /// Its `votes/` is for a later epoch than its blocks have reached.
    Behind,
    /// The vote journal (`votes/`) was used in a network with another genesis.
    OtherNetwork,
    /// The node did not say, or gave a reason of a later release.
    #[serde(other)]
    Unknown,
}

/// What gives a member its vote back.
#[doc(hidden)]
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Remedy {
    /// `synod validator replace`.
    Replace,
    /// `synod validator rejoin`.
    Rejoin,
    /// The node catches up by itself.
    Wait,
}

impl NoVote {
    /// Its name in JSON, and in a status's fact `no_vote`.
    pub fn name(self) -> String {
        serde_json::json!(self).as_str().unwrap_or_default().to_owned()
    }

    /// The reason with this name.
    pub fn from_name(name: &str) -> Self {
        Self::deserialize(IntoDeserializer::<Error>::into_deserializer(name)).unwrap_or(Self::Unknown)
    }

    #[doc(hidden)]
    pub fn remedy(self) -> Remedy {
        match self {
            Self::NoMember => Remedy::Replace,
            Self::Behind => Remedy::Wait,
            _ => Remedy::Rejoin,
        }
    }
}

impl fmt::Display for NoVote {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::NoMember => "validator.key is not the key of a member",
            Self::Lied => "the member has lied (`synod testnet attack`), so its votes are void",
            Self::Missing => "the record of promises (votes/) is missing or damaged",
            Self::Outdated => "the record of promises (votes/) was outdated, as in a restored copy",
            Self::OtherKey => "the record of promises (votes/) was made for another key",
            Self::OtherIncarnation => "the record of promises (votes/) was made for another incarnation",
            Self::Behind => "the record of promises (votes/) is of a later epoch than the blocks",
            Self::OtherNetwork => "the vote journal (votes/) belongs to another network",
            Self::Unknown => "the record of promises (votes/) is missing, or outdated as in a restored copy",
        })
    }
}
