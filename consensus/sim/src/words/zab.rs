//! Describes the messages and journal records of Zab in readable text.

use synod_consensus_core::zab::messages::{Basis, Entry};
use synod_consensus_core::zab::{Message, Record, ZabEpoch};
use synod_types::Slot;

use super::{
    DescribedMessage, Fact, Names, Words, Written, ask_payload, attestation, certificate, fact, payload,
    sync_status, truncated_list,
};

fn entry(entry: &Entry, names: &mut Names) -> String {
    format!("{} as zxid {}", names.payload_name(entry.digest), entry.zxid)
}

fn up_to(name: &'static str, epoch: ZabEpoch, through: Slot) -> Words {
    match through {
        Slot(0) => Words::new(name, format!("epoch {epoch}")),
        _ => Words::new(name, format!("epoch {epoch}, up to slot {through}")),
    }
}

impl DescribedMessage for Message {
    fn words(&self, names: &mut Names) -> Words {
        match self {
            Self::Vote(vote) => Words::new(
                "LOOKING",
                vote.supports.map_or("supports nobody".to_owned(), |member| format!("supports {member}")),
            ),
            Self::FollowerInfo { accepted, .. } => Words::new("CEPOCH", format!("promised epoch {accepted}"))
                .because("the election has named the receiver: none of its voters has a better history"),
            Self::NewEpoch { epoch } => Words::new("NEWEPOCH", format!("epoch {epoch}"))
                .because("a majority wants to follow it, and this epoch is above all of theirs"),
            Self::AckEpoch { epoch, state, .. } => {
                Words::new("ACK-E", format!("epoch {epoch}, last zxid {}", state.last.zxid))
                    .because("it has promised no later epoch; from now on it ignores earlier leaders")
            }
            Self::NewLeader { epoch, basis, entries } => {
                let basis = match basis {
                    Basis::Diff(_) => "DIFF".to_owned(),
                    Basis::Trunc(point) => format!("TRUNC after zxid {}", point.zxid),
                    Basis::Snap { point, .. } => format!("SNAP up to zxid {}", point.zxid),
                };
                let added = truncated_list(entries.iter().map(|it| entry(it, names)));
                Words::new("NEWLEADER", format!("epoch {epoch}, {basis}, add {added}"))
                    .because("a majority has promised the epoch, and none of them has a better history")
            }
            Self::AckLeader { epoch, through } => {
                up_to("ACK-LD", *epoch, *through).because("its log on disk is now the leader's history")
            }
            Self::CommitLeader { epoch, through } => up_to("COMMIT-LD", *epoch, *through)
                .because("a majority has its history, so all of that is committed"),
            Self::Propose { entry: proposed, .. } => Words::new("PROPOSE", entry(proposed, names))
                .because("it is the established leader of this epoch"),
            Self::Ack { epoch, through } => {
                up_to("ACK", *epoch, *through).because("its log on disk has no gap up to here")
            }
            Self::Commit { epoch, through } => {
                up_to("COMMIT", *epoch, *through).because("a majority, itself included, has logged this")
            }
            Self::Ping { epoch, .. } => Words::new("PING", format!("epoch {epoch}")),
            Self::Pong { epoch } => Words::new("PONG", format!("epoch {epoch}")),
            Self::Refused { epoch, accepted } => {
                Words::new("REFUSED", format!("epoch {epoch}, promised {accepted}"))
            }
            Self::AskBody { digest } => ask_payload(*digest, names),
            Self::Body(body) => payload(body, names),
            Self::Attestation(it) => attestation(it),
            Self::Certified(it) => certificate(it),
            Self::Standing(it) => sync_status(it.executed, it.certified),
        }
    }
}

impl Written for Record {
    fn fact(&self, names: &mut Names) -> Option<Fact> {
        match self {
            Self::Accepted { epoch, leader } => fact("promised", format!("epoch {epoch} of member {leader}")),
            Self::Current(epoch) => fact("current epoch", epoch.to_string()),
            Self::Logged(logged) => fact(format!("slot {}", logged.slot), entry(logged, names)),
            Self::Truncated(slot) => fact(format!("slot {}", slot.0 + 1), "cut off, with all that follows"),
            Self::Base { .. } | Self::Body { .. } | Self::Fetching => None,
        }
    }
}
