//! Describes the messages and journal records of EPaxos in readable text. Instance 2.1 is the first instance
//! of member 2.

use synod_consensus_core::epaxos::messages::{Command, Id, Kind, Phase, Value};
use synod_consensus_core::epaxos::{Message, Record, Vector};

use super::{
    DescribedMessage, Fact, Names, Vertex, Words, Written, ask_payload, attestation, certificate, fact,
    payload, sync_status, truncated_list,
};

fn instance(id: Id) -> String {
    format!("{}.{}", id.at.member, id.at.number)
}

/// Formats an EPaxos dependency vector, which holds the highest instance number for each replica, as names of
/// the form `replica.number`. Zero entries are omitted.
fn dependency_names(vector: &Vector) -> Vec<String> {
    let rows = vector.iter().filter(|(_, number)| *number > 0);
    rows.map(|(member, number)| format!("{member}.{number}")).collect()
}

fn command(command: &Command, names: &mut Names) -> String {
    match command {
        Command::Nop => names.payload_name(None),
        Command::Payload(digest) => names.payload_name(*digest),
        Command::Seal(cut) => format!("cut at {}", truncated_list(dependency_names(cut))),
    }
}

fn value(value: &Value, names: &mut Names) -> String {
    format!(
        "{}, depends on {}",
        command(&value.command, names),
        truncated_list(dependency_names(&value.deps))
    )
}

fn phase(phase: Phase) -> &'static str {
    match phase {
        Phase::Unknown => "unknown",
        Phase::PreAccepted => "pre-accepted",
        Phase::Accepted => "accepted",
        Phase::Committed => "committed",
    }
}

/// Builds the readable description of a message about an EPaxos instance. Some instances, called seals, only
/// decide which commands go into the next blocks. All their messages are named SEAL, so that they can be
/// hidden together.
fn describe_instance_message(name: &'static str, id: Id, detail: &str, why: &'static str) -> Words {
    let detail = format!("instance {}, {detail}", instance(id));
    match id.kind {
        Kind::Payload => Words::new(name, detail).because(why),
        Kind::Seal => Words::new("SEAL", format!("{name}, {detail}")),
    }
}

impl DescribedMessage for Message {
    fn words(&self, names: &mut Names) -> Words {
        match self {
            Self::PreAccept { id, initial, .. } => describe_instance_message(
                "PRE-ACCEPT",
                *id,
                &value(initial, names),
                "every member proposes for its own clients, in its own row of instances",
            ),
            Self::PreAccepted { id, deps } => describe_instance_message(
                "PRE-ACCEPTED",
                *id,
                &format!("depends on {}", truncated_list(dependency_names(deps))),
                if dependency_names(deps).is_empty() {
                    "it knows no other open instance that touches the same accounts"
                } else {
                    "it adds every instance that it knows to touch the same accounts"
                },
            ),
            Self::Accept { id, value: it, .. } => describe_instance_message(
                "ACCEPT",
                *id,
                &value(it, names),
                "the first exchange did not settle the dependencies, so a majority must accept them",
            ),
            Self::Accepted { id, ballot } => describe_instance_message(
                "ACCEPTED",
                *id,
                &format!("ballot {}", ballot.round),
                "it has promised no higher ballot for this instance",
            ),
            Self::Commit { id, value: it } => describe_instance_message(
                "COMMIT",
                *id,
                &value(it, names),
                "it knows that the instance is committed, and the receiver may not",
            ),
            Self::Recover { id, ballot } => describe_instance_message(
                "RECOVER",
                *id,
                &format!("ballot {ballot}"),
                "the coordinator did not finish in time",
            ),
            Self::Report { id, state, .. } => {
                let known = state.value.as_ref().map(|it| format!(" {}", value(it, names)));
                let detail = format!("{}{}", phase(state.phase), known.unwrap_or_default());
                describe_instance_message(
                    "REPORT",
                    *id,
                    &detail,
                    "it has promised no higher ballot for this instance",
                )
            }
            Self::Refused { id, promised } => describe_instance_message(
                "REFUSED",
                *id,
                &format!("promised {promised}"),
                "it has promised a higher ballot",
            ),
            Self::Ask(ids) => Words::new("ASK", truncated_list(ids.iter().map(|id| instance(*id)))),
            Self::AskCut { last } => Words::new("SEAL", format!("ASK-CUT, slot {last}")),
            Self::Cut(cut) => {
                let payloads = truncated_list(cut.payloads.iter().map(|digest| names.payload_name(*digest)));
                Words::new("SEAL", format!("CUT, {payloads} from slot {} on", cut.first))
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
            Self::Instance { id, state } if id.kind == Kind::Payload => {
                let known = state.value.as_ref()?;
                let vertex = Vertex {
                    id: instance(*id),
                    label: command(&known.command, names),
                    column: id.at.number,
                    row: id.at.member.0.into(),
                    after: dependency_names(&known.deps),
                    is_firm: state.phase == Phase::Committed,
                    work: None,
                };
                let value = format!("{} {}", phase(state.phase), value(known, names));
                Some(Fact { subject: format!("instance {}", vertex.id), value, vertex: Some(vertex) })
            }
            Self::Cut(cut) if !cut.payloads.is_empty() => {
                let order: Vec<String> =
                    cut.payloads.iter().map(|digest| names.payload_name(*digest)).collect();
                fact("agreed cut", order.join(", then "))
            }
            Self::Instance { .. } | Self::Cut(_) | Self::Body { .. } | Self::Stable(_) => None,
        }
    }
}
