//! The reasons why a node in a committee network does not vote, and the remedy for each.

use std::fmt;

use serde::de::IntoDeserializer;
use serde::de::value::Error;
use serde::{Deserialize, Serialize};

/// The reason why a node does not vote.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum NoVote {
    /// None of the node's validator keys belongs to a committee member.
    NoMember,
    /// The node was made to behave as a Byzantine member on a test network.
    Lied,
    /// The vote journal (`votes/`) is missing or damaged, or does not record the key that it belongs to.
    Missing,
    /// The vote journal is outdated, as after restoring a backup: a peer has shown a message that this member
    /// signed, but of which the member has no record.
    Outdated,
    /// The vote journal (`votes/`) was created for another validator key.
    OtherKey,
    /// The vote journal (`votes/`) records a different incarnation (count of rejoins) than the committee
    /// lists for this member.
    OtherIncarnation,
    /// The vote journal (`votes/`) belongs to a later epoch than the node's newest block, so the node must
    /// catch up before it votes.
    Behind,
    /// The vote journal (`votes/`) belongs to a network with another genesis.
    OtherNetwork,
    /// The vote journal (`votes/`) was copied or moved. The node waits until the other members or its operator
    /// confirm that the journal is current.
    Copied,
    /// The node gave no reason, or a reason that only a later release knows.
    #[serde(other)]
    Unknown,
}

/// The action that lets a committee member vote again.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Remedy {
    /// Give the member a new key with `synod validator replace`.
    Replace,
    /// Start a new vote journal with `synod validator rejoin`.
    Rejoin,
    /// Wait until the node has caught up with the chain.
    Wait,
    /// Start the other members, or confirm the journal with `synod node confirm-move`.
    Confirm,
}

impl NoVote {
    /// Returns the reason's name as used in JSON and in the `no_vote` entry of a status's `facts`.
    pub fn name(self) -> String {
        serde_json::json!(self).as_str().unwrap_or_default().to_owned()
    }

    /// Parses a reason from its JSON name. Returns `Unknown` for an unrecognised name.
    pub fn from_name(name: &str) -> Self {
        Self::deserialize(IntoDeserializer::<Error>::into_deserializer(name)).unwrap_or(Self::Unknown)
    }

    /// Returns what the operator must do so that the node votes.
    pub fn remedy(self) -> Remedy {
        match self {
            Self::NoMember => Remedy::Replace,
            Self::Behind => Remedy::Wait,
            Self::Copied => Remedy::Confirm,
            _ => Remedy::Rejoin,
        }
    }
}

impl fmt::Display for NoVote {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::NoMember => "validator.key is missing, or is not the key of a member",
            Self::Lied => "the member was made Byzantine (`synod testnet attack`), so its votes are void",
            Self::Missing => "the vote journal (votes/) is missing or damaged",
            Self::Outdated => "the vote journal (votes/) was outdated, as in a restored copy",
            Self::OtherKey => "the vote journal (votes/) was made for another key",
            Self::OtherIncarnation => "the vote journal (votes/) was made for another incarnation",
            Self::Behind => "the vote journal (votes/) is of a later epoch than the blocks",
            Self::OtherNetwork => "the vote journal (votes/) belongs to another network",
            Self::Copied => "the vote journal (votes/) was copied or moved, and may be outdated",
            Self::Unknown => "the vote journal (votes/) is missing, or outdated as in a restored copy",
        })
    }
}
