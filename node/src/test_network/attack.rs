//! The Byzantine behaviours that a member of a local test network can be told to show.
//!
//! `synod testnet attack` restarts one of its nodes with `--attack KIND`. A node rejects that argument unless
//! it obtains an [`AttackPermit`](super::permit::AttackPermit).

use std::fmt;

/// A Byzantine behaviour of a committee member on a test network.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Attack {
    /// The member sends conflicting proposals for one consensus sequence number, and conflicting votes.
    Equivocate,
    /// The member stays connected, but sends no proposals or votes.
    Silent,
    /// The member sends nothing to half of the other members.
    Selective,
    /// The member sends proposals but withholds their transactions.
    Withhold,
    /// The member sends invalid signatures and certificates.
    Forge,
    /// The member resends its old messages.
    Replay,
    /// The member delays its proposals until just before the timeout.
    Slow,
    /// The member omits one sender's transactions from its proposals.
    Censor,
    /// The member constantly requests a leader change.
    ViewChanges,
    /// The member serves false blocks and snapshots to syncing nodes.
    LyingSync,
    /// Two nodes run with the member's key, and each talks to a part of the committee.
    Twins,
    /// The member fills its proposals with an already executed transaction, and omits all others.
    Stuffing,
}

impl Attack {
    /// All attacks, in the order in which the CLI demonstrates them.
    pub const ALL: [Self; 12] = [
        Self::Equivocate,
        Self::Silent,
        Self::Selective,
        Self::Withhold,
        Self::Forge,
        Self::Replay,
        Self::Slow,
        Self::Censor,
        Self::Stuffing,
        Self::ViewChanges,
        Self::LyingSync,
        Self::Twins,
    ];

    /// Returns the attack's name on the command line.
    pub fn name(self) -> &'static str {
        match self {
            Self::Equivocate => "equivocate",
            Self::Silent => "silent",
            Self::Selective => "selective",
            Self::Withhold => "withhold",
            Self::Forge => "forge",
            Self::Replay => "replay",
            Self::Slow => "slow",
            Self::Censor => "censor",
            Self::Stuffing => "stuffing",
            Self::ViewChanges => "view-changes",
            Self::LyingSync => "lying-sync",
            Self::Twins => "twins",
        }
    }

    /// Parses an attack from its command-line name.
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|attack| attack.name() == name)
    }

    /// Returns a description of the attack, phrased to follow the member's name in a sentence.
    pub fn does(self) -> &'static str {
        match self {
            Self::Equivocate => "sends two different proposals for one slot, and two different votes",
            Self::Silent => "sends no proposals and no votes, but stays connected",
            Self::Selective => "sends nothing to half of the others",
            Self::Withhold => "proposes payments without sending them",
            Self::Forge => "sends signatures and certificates that are not valid",
            Self::Replay => "sends each of its old messages again",
            Self::Slow => "delays its proposals until just before the others would replace it",
            Self::Censor => "leaves out the first sender whose payment it sees",
            Self::Stuffing => {
                "fills its blocks with a payment that was executed long ago, and leaves out all others"
            }
            Self::ViewChanges => "demands another leader all the time",
            Self::LyingSync => "sends wrong blocks and snapshots to nodes that catch up",
            Self::Twins => "runs twice under one key, and each copy talks to a part of the others",
        }
    }
}

impl fmt::Display for Attack {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(self.name())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_attack_is_parsed_from_its_name() {
        for attack in Attack::ALL {
            assert_eq!(Attack::from_name(attack.name()), Some(attack));
        }
        assert_eq!(Attack::from_name("honest"), None);
    }
}
