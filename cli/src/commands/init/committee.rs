//! Selects a new network's ordering (consensus protocol) and its first committee. The committee consists of
//! the nodes being created, plus members whose keys were generated elsewhere.
//!
//! This is the only module of `synod init` that distinguishes between the committee protocols. It rejects a
//! committee size that tolerates no faults, or no more faults than a smaller size. The error shows the fault
//! model's calculation.

use std::str::FromStr;

use clap::Args;
use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_consensus_core::fast_paxos;
use synod_types::PublicKey;
use synod_types::committee::{FaultModel, Quorums, fault_model};
use synod_types::genesis::{Member, Ordering};
use synod_wallet::names::{Name, NameError};

use crate::choice::ordering_parser;
use crate::members::{parse_key, too_many_members_problem};

/// The `synod init` flags that select the consensus protocol and the first committee.
#[derive(Debug, Args)]
#[command(next_help_heading = "New network")]
#[group(id = "committee", multiple = true)]
pub(super) struct CommitteeOptions {
    /// Consensus protocol that orders the transactions [default: pow]
    #[arg(long, value_name = "ORDERING", value_parser = ordering_parser())]
    pub(super) ordering: Option<Ordering>,
    /// Add a committee member by the public key that its `synod validator key` printed; can be repeated
    #[arg(long = "member", value_name = "NAME=KEY")]
    members: Vec<NamedKey>,
}

/// A member's name and public key, parsed from `NAME=KEY`.
#[derive(Debug, Clone)]
struct NamedKey {
    name: Name,
    key: PublicKey,
}

impl FromStr for NamedKey {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (name, key) = text.split_once('=').ok_or("write NAME=KEY, for example acme=3b6a27bc…")?;
        let name = name.parse().map_err(|error: NameError| error.to_string())?;
        Ok(Self { name, key: parse_key(key)? })
    }
}

impl CommitteeOptions {
    /// Returns the selected consensus protocol, which defaults to proof of work.
    pub(super) fn ordering(&self) -> Ordering {
        self.ordering.unwrap_or(Ordering::Pow)
    }

    /// Returns the first committee: the nodes being created, followed by the members given with `--member`.
    ///
    /// # Errors
    /// Fails if members are given under proof of work, or if the committee size does not suit the protocol.
    pub(super) fn genesis_members<'a>(
        &self,
        own: impl Iterator<Item = (&'a str, PublicKey)>,
    ) -> Outcome<Vec<Member>> {
        let ordering = self.ordering();
        let Some(model) = fault_model(ordering) else {
            if self.members.is_empty() {
                return Ok(Vec::new());
            }
            return Err(Failure::usage(
                codes::NO_COMMITTEE,
                "--member needs a committee, but this network is ordered by pow",
            )
            .hint("add --ordering pbft, or another ordering that uses a committee"));
        };
        let own = own.map(|(name, key)| Member { name: name.to_owned(), key });
        let named =
            self.members.iter().map(|member| Member { name: member.name.to_string(), key: member.key });
        let members: Vec<Member> = own.chain(named).collect();
        check_committee_size(members.len(), ordering, model)?;
        Ok(members)
    }
}

/// Rejects a committee size that tolerates no faults, or no more faults than a smaller committee.
fn check_committee_size(members: usize, ordering: Ordering, model: FaultModel) -> Outcome<()> {
    let refused = |problem: String| {
        Failure::usage(codes::BAD_COMMITTEE, problem).hint(
            "--node NAME=IP:PORT creates a member here; --member NAME=KEY adds a member whose key \
                 was generated elsewhere",
        )
    };
    let quorums = Quorums::new(members, model).map_err(|error| refused(error.to_string()))?;
    match (model, members) {
        (FaultModel::Crash, ..3) => Err(refused(format!(
            "tolerating one crashed member needs at least 3 members, but the committee has {members}: add {} more",
            3 - members
        ))),
        (FaultModel::Crash, _) if ordering == Ordering::FastPaxos => {
            check_fast_paxos_size(members).map_err(refused)
        }
        // Each EPaxos member proposes for its own clients, so an even size is also useful.
        (FaultModel::Crash, _) if ordering == Ordering::EPaxos => {
            too_many_members_problem(ordering.name(), members).map_or(Ok(()), |problem| Err(refused(problem)))
        }
        (FaultModel::Crash, _) if members.is_multiple_of(2) => Err(refused(format!(
            "{members} members tolerate f = ⌊({members} − 1) / 2⌋ = {faults} failures, as {} do, but a majority is {} instead of {}: use {} or {}",
            members - 1,
            quorums.quorum,
            quorums.quorum - 1,
            members - 1,
            members + 1,
            faults = quorums.faults,
        ))),
        _ => Ok(()),
    }
}

/// Checks that a committee size makes sense for Fast Paxos.
///
/// The fast path must still work with one failed member. The committee must also tolerate more failures than
/// it would with one member fewer, either on the fast path or on the classic path.
fn check_fast_paxos_size(members: usize) -> Result<(), String> {
    let tolerates = |members: usize| {
        let quorums = fast_paxos::Quorums::new(members, (members - 1) / 2);
        (members - quorums.classic, members - quorums.fast)
    };
    let (failures, silent) = tolerates(members);
    if silent == 0 {
        return Err(format!(
            "{members} members decide in one exchange of messages only while all of them answer: use {}",
            members + 1
        ));
    }
    if tolerates(members - 1) == (failures, silent) {
        return Err(format!(
            "{members} members tolerate {failures} failures, and {silent} silent member in a decision that takes one exchange of messages, as {} do: use {} or {}",
            members - 1,
            members - 1,
            members + 1
        ));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unsuitable_committee_size_is_rejected_with_the_reason() {
        let rejection = |members, ordering| {
            let model = fault_model(ordering).unwrap();
            check_committee_size(members, ordering, model).err().map(|failure| failure.to_string())
        };
        for (members, ordering, part) in [
            (3, Ordering::Pbft, "needs at least 4 members"),
            (1, Ordering::Paxos, "add 2 more"),
            (2, Ordering::FastPaxos, "needs at least 3 members"),
            (4, Ordering::Zab, "= 1 failures, as 3 do, but a majority is 3 instead of 2: use 3 or 5"),
            (3, Ordering::FastPaxos, "while all of them answer: use 4"),
            (6, Ordering::FastPaxos, "as 5 do: use 5 or 7"),
            (2, Ordering::EPaxos, "needs at least 3 members"),
            (8, Ordering::EPaxos, "8 − 1 = 7 members must give the same answer"),
        ] {
            assert!(rejection(members, ordering).unwrap().contains(part), "{members}");
        }
        for (members, ordering) in [(4, Ordering::Pbft), (6, Ordering::Pbft), (3, Ordering::Paxos)] {
            assert_eq!(rejection(members, ordering), None, "{members}");
        }
        for members in [4, 5, 7, 8, 9] {
            assert_eq!(rejection(members, Ordering::FastPaxos), None, "{members}");
        }
        for members in 3..=7 {
            assert_eq!(rejection(members, Ordering::EPaxos), None, "{members}");
        }
    }
}
