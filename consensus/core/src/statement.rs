//! Decodes signed statements into a human-readable form, for displaying evidence.
//!
//! The Byzantine-fault-tolerant protocols sign votes, view changes and new views
//! ([`crate::views::messages`]). Members of every committee sign block attestations.

use std::fmt::Display;

use alloy_primitives::{B256, hex};
use serde::Serialize;
use serde::de::DeserializeOwned;
use synod_types::codec;

use crate::committee::certificate::ATTESTATION_TAG;
use crate::committee::{Attested, SignedStatement};
use crate::views::evidence::STATEMENT_LIMIT;
use crate::views::messages::{Carried, Choice, Phase};
use crate::{bpcon, pbft};

/// A human-readable description of a signed statement.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Described {
    /// The name of the statement's kind, such as PREPARE.
    pub kind: String,
    /// The statement's fields, as name-value pairs.
    pub fields: Vec<(String, String)>,
}

/// A protocol's names for a view and for the messages of a view change.
struct ProtocolTerms {
    view: &'static str,
    change: &'static str,
    beginning: &'static str,
}

const PBFT: ProtocolTerms = ProtocolTerms { view: "view", change: "VIEW-CHANGE", beginning: "NEW-VIEW" };
const BPCON: ProtocolTerms = ProtocolTerms { view: "ballot", change: "PROMISE", beginning: "NEW-BALLOT" };

/// Describes a statement; `None` if it is of an unknown kind, or malformed.
pub fn describe(statement: &SignedStatement) -> Option<Described> {
    describe_attestation(statement)
        .or_else(|| {
            describe_view_statement::<pbft::messages::Phase, pbft::messages::CarriedOver>(statement, &PBFT)
        })
        .or_else(|| {
            describe_view_statement::<bpcon::messages::Phase, bpcon::messages::CarriedOver>(statement, &BPCON)
        })
}

fn decode<T: Serialize + DeserializeOwned>(statement: &SignedStatement) -> Option<T> {
    codec::decode::<T, STATEMENT_LIMIT>(&statement.content).ok()
}

fn field(name: impl Display, value: impl Display) -> (String, String) {
    (name.to_string(), value.to_string())
}

fn format_payload_digest(digest: Option<B256>) -> String {
    digest.map_or_else(|| "none".to_owned(), |digest| digest.to_string())
}

fn describe_attestation(statement: &SignedStatement) -> Option<Described> {
    if statement.tag[..] != *ATTESTATION_TAG {
        return None;
    }
    let Attested { position, height, block_hash } = decode(statement)?;
    let fields = vec![field("slot", position.slot), field("height", height), field("block", block_hash)];
    Some(Described { kind: "ATTESTATION".to_owned(), fields })
}

fn describe_view_statement<P: Phase, C: Carried + DeserializeOwned>(
    statement: &SignedStatement,
    words: &ProtocolTerms,
) -> Option<Described> {
    let tag = &statement.tag[..];
    if let Some(phase) = P::ALL.into_iter().find(|phase| phase.tag() == tag) {
        let Choice { view, slot, digest } = decode(statement)?;
        let fields = vec![
            field(words.view, view),
            field("slot", slot),
            field("payload", format_payload_digest(digest)),
        ];
        return Some(Described { kind: phase.to_string(), fields });
    }
    if tag == C::VIEW_CHANGE_TAG {
        let carried: C = decode(statement)?;
        let proven = carried.proven().map(|Choice { view, slot, digest }| {
            field(
                format_args!("slot {slot}"),
                format_args!("{} of {} {view}", format_payload_digest(digest), words.view),
            )
        });
        let head = [field(words.view, carried.view()), field("certified", carried.stable_slot())];
        return Some(Described {
            kind: words.change.to_owned(),
            fields: head.into_iter().chain(proven).collect(),
        });
    }
    // The content is the view, and the hashes of the view changes and of the proposals.
    if tag != C::NEW_VIEW_TAG {
        return None;
    }
    let (view, hashes) = statement.content.split_first_chunk::<8>()?;
    let (changes, proposals) = hashes.split_at_checked(32)?;
    let fields = vec![
        field(words.view, u64::from_be_bytes(*view)),
        field("follows from", hex::encode_prefixed(changes)),
        field("proposes", hex::encode_prefixed(proposals)),
    ];
    Some(Described { kind: words.beginning.to_owned(), fields })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::bpcon::evidence::{of_forgotten, of_new_views, of_votes};
    use crate::bpcon::messages::{Ballot, NewBallot, Phase};
    use crate::bpcon::stage::{Stage, choice, null_choice};
    use crate::committee::Attestation;
    use crate::committee::stage::body;

    fn summary(statement: &SignedStatement) -> String {
        let Described { kind, fields } = describe(statement).unwrap();
        let fields =
            fields.into_iter().map(|(name, value)| format!("{name} {}", value.get(..4).unwrap_or(&value)));
        format!("{kind}: {}", fields.collect::<Vec<_>>().join(", "))
    }

    #[test]
    fn each_kind_of_signed_statement_is_described_in_its_protocols_terms() {
        let stage = Stage::new(1);
        let one = choice(2, 7, &body("one"));
        let digest = one.digest.unwrap().to_string()[..4].to_owned();
        let votes =
            of_votes(&stage.vote(0, Phase::Echo, one), &stage.vote(0, Phase::Echo, null_choice(2, 7)));
        assert_eq!(summary(&votes.first), format!("ECHO: ballot 2, slot 7, payload {digest}"));
        assert_eq!(summary(&votes.second), "ECHO: ballot 2, slot 7, payload none");

        let promise = stage.promise(2, 3, vec![stage.proof(one)]);
        let forgotten = of_forgotten(&promise, &stage.vote(2, Phase::Accept, one));
        assert_eq!(summary(&forgotten.first), format!("PROMISE: ballot 3, certified 0, slot 7 {digest}"));

        let begun = stage.new_ballot(1, &[]);
        let other = NewBallot { pre_prepares: vec![stage.pre_prepare(null_choice(1, 1))], ..begun.clone() };
        let begun = of_new_views(&begun, &other, &stage.committee);
        let [first, second] = [&begun.first, &begun.second].map(|statement| describe(statement).unwrap());
        assert_eq!((first.kind.as_str(), &first.fields[0]), ("NEW-BALLOT", &field("ballot", Ballot(1))));
        assert_eq!(first.fields[1], second.fields[1]);
        assert_ne!(first.fields[2], second.fields[2]);

        let statement = stage.certificate(4).statement;
        let attestation = Attestation::new(&stage.committee, &stage.signers[0], statement);
        let fields = describe(&SignedStatement::from(&attestation)).unwrap().fields;
        assert_eq!(fields, [field("slot", 4), field("height", 4), field("block", statement.block_hash)]);

        let unknown = SignedStatement { tag: b"synod/other/v1".as_slice().into(), ..votes.first };
        assert_eq!(describe(&unknown), None);
    }
}
