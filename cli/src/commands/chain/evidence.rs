//! `synod chain evidence` lists the members that the node has seen equivocate, and prints their conflicting
//! statements side by side.

use std::fmt;

use clap::Args;
use serde::{Serialize, Serializer};
use synod_api::types::{ContradictionView, DivergenceView, EvidenceView};
use synod_client::failure::Outcome;
use synod_consensus_core::committee::{Evidence as Statements, SignedStatement};
use synod_consensus_core::statement::{Described, describe};
use synod_consensus_core::views::evidence::STATEMENT_LIMIT;
use synod_types::codec;

use crate::context::Context;
use crate::output::{count, escape_line};

/// The maximum number of fields shown when two statements are compared. A view-change message can have
/// hundreds.
const ROWS: usize = 12;
/// The width of each statement's column in the side-by-side table, in characters.
const COLUMN: usize = 27;

/// Show evidence of members that signed conflicting statements
///
/// When a member (validator) casts two conflicting votes, the node keeps both signed statements. --json
/// prints them in full, so that anyone who knows the committee can verify them. Some Byzantine behaviour
/// leaves no such evidence: staying silent, responding late, and signing statements that no other node has
/// seen.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  synod chain evidence\n  synod chain evidence --json | jq -r '.[].evidence'"
)]
pub(crate) struct Evidence {}

/// The output of `synod chain evidence`: the node's response, extended with the decoded statements.
#[derive(Debug, Serialize)]
#[serde(transparent)]
struct EvidenceReport(Vec<Finding>);

#[derive(Debug, Serialize)]
struct Finding {
    #[serde(flatten)]
    view: EvidenceView,
    /// The two conflicting statements that the member signed.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    statements: Vec<Statement>,
}

/// A consensus message that a validator signed, decoded for display.
#[derive(Debug, Serialize)]
struct Statement {
    kind: String,
    /// The fields of the signed consensus message, as pairs of name and value.
    #[serde(serialize_with = "serialize_as_object")]
    fields: Vec<(String, String)>,
    signature: String,
}

fn serialize_as_object<S: Serializer>(fields: &[(String, String)], serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_map(fields.iter().map(|(name, value)| (name, value)))
}

impl Evidence {
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        let found = context.node_of_wallet_network()?.node.evidence()?;
        context.output.result(&EvidenceReport(found.into_iter().map(Finding::new).collect()));
        Ok(())
    }
}

impl Finding {
    fn new(view: EvidenceView) -> Self {
        let statements = match &view {
            EvidenceView::Contradiction(contradiction) => decode_statements(contradiction),
            EvidenceView::Divergence(_) => None,
        };
        Self { view, statements: statements.unwrap_or_default() }
    }
}

/// Decodes the two conflicting messages that a validator signed. Returns `None` if this release does not know
/// their message type.
fn decode_statements(view: &ContradictionView) -> Option<Vec<Statement>> {
    const LIMIT: usize = 2 * STATEMENT_LIMIT + 1024;
    let Statements { first, second, .. } = codec::decode::<_, LIMIT>(&view.evidence).ok()?;
    let read = |statement: &SignedStatement| {
        let Described { kind, fields } = describe(statement)?;
        Some(Statement { kind, fields, signature: format!("{:?}", statement.signature) })
    };
    Some(vec![read(&first)?, read(&second)?])
}

impl fmt::Display for EvidenceReport {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.0.is_empty() {
            return formatter.write_str("✓ this node has seen no member contradict itself");
        }
        for (at, finding) in self.0.iter().enumerate() {
            if at > 0 {
                formatter.write_str("\n")?;
            }
            match &finding.view {
                EvidenceView::Contradiction(view) => {
                    write_contradiction(view, &finding.statements, formatter)?;
                }
                EvidenceView::Divergence(view) => write_divergence(view, formatter)?,
            }
        }
        Ok(())
    }
}

fn write_contradiction(
    view: &ContradictionView,
    statements: &[Statement],
    formatter: &mut fmt::Formatter<'_>,
) -> fmt::Result {
    let ContradictionView { id, epoch, member, name, proves, height, .. } = view;
    writeln!(
        formatter,
        "✗ member {member} ({}) of epoch {epoch} {}",
        escape_line(name),
        escape_line(proves)
    )?;
    if let [first, second] = statements {
        write_side_by_side(first, second, formatter)?;
    }
    writeln!(formatter, "  seen         at block {height}")?;
    write!(formatter, "  id           {id}")
}

/// Writes two statements side by side, with one row per field and a last row that lists the differing fields.
/// If there are more than `ROWS` fields, only those that differ are shown.
fn write_side_by_side(
    first: &Statement,
    second: &Statement,
    formatter: &mut fmt::Formatter<'_>,
) -> fmt::Result {
    let mut names: Vec<&str> = first.fields.iter().map(|(name, _)| name.as_str()).collect();
    for (name, _) in &second.fields {
        if !names.contains(&name.as_str()) {
            names.push(name);
        }
    }
    let differs = |name: &&str| first.value(name) != second.value(name);
    if names.len() > ROWS {
        names.retain(differs);
    }
    let mut row = |name: &str, left: &str, right: &str| {
        let (left, right) = (abbreviate_hashes(left, right), abbreviate_hashes(right, left));
        writeln!(formatter, "{}", format!("  {name:<12} {left:<COLUMN$}  {right}").trim_end())
    };
    row("signed", &first.kind, &second.kind)?;
    for name in names.iter().take(ROWS) {
        row(name, first.value(name), second.value(name))?;
    }
    if names.len() > ROWS {
        row("", &format!("and {}", count((names.len() - ROWS) as u64, "more difference")), "")?;
    }
    row("signature", &first.signature, &second.signature)?;
    let different: Vec<&str> = names.into_iter().filter(differs).take(ROWS).collect();
    match &different[..] {
        _ if first.kind != second.kind => Ok(()),
        [] => row("differ in", "parts that only --json shows, in `evidence`", ""),
        different => row("differ in", &different.join(", "), ""),
    }
}

impl Statement {
    /// Returns the value of the field `name` in this signed consensus message, or an empty string if it has
    /// no such field.
    fn value(&self, name: &str) -> &str {
        self.fields.iter().find(|(known, _)| known == name).map_or("", |(_, value)| value)
    }
}

/// Abbreviates the hashes and signatures in `value`, so that it fits next to the `other` statement's value.
/// If two hashes share a prefix, the digits around their first difference are also kept.
fn abbreviate_hashes(value: &str, other: &str) -> String {
    const DIGITS: usize = 2 + 64;
    const START: usize = 14;
    const PIECE: usize = 8;
    let short = |(word, other): (&str, &str)| {
        if word.len() < DIGITS || !word.starts_with("0x") || !word.is_ascii() {
            return word.to_owned();
        }
        match word.bytes().zip(other.bytes()).position(|(byte, other)| byte != other) {
            Some(at) if at >= START => {
                let end = (at + PIECE / 2).min(word.len());
                let more = if end < word.len() { "…" } else { "" };
                format!("{}…{}{more}", &word[..PIECE], &word[end - PIECE..end])
            }
            _ => format!("{}…", &word[..START]),
        }
    };
    value
        .split(' ')
        .zip(other.split(' ').chain(std::iter::repeat("")))
        .map(short)
        .collect::<Vec<_>>()
        .join(" ")
}

fn write_divergence(view: &DivergenceView, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
    let DivergenceView { position, height, ours, theirs, both_final, .. } = view;
    let other = if *both_final { "a peer" } else { "the committee" };
    writeln!(formatter, "✗ this node and {other} disagree at block {height} ({position})")?;
    writeln!(formatter, "  here         {ours}")?;
    write!(formatter, "  there        {theirs}")
}

#[cfg(test)]
mod tests {
    use synod_consensus_core::committee::{Committee, EpochRecord, FaultModel, Member, Signer};
    use synod_consensus_core::views::View;
    use synod_consensus_core::views::messages::{Choice, Phase, Vote};
    use synod_consensus_core::{agreement, bpcon, pbft};
    use synod_types::{B256, Epoch, Height, SecretKey, Slot};

    use super::*;

    /// Renders the evidence that member 1 voted for two payloads in the same slot and view.
    fn two_votes<P: Phase>(ordering: &str, phase: P) -> String {
        let keys: Vec<_> = (1..=4).map(|seed| SecretKey::from_seed(&[seed; 32])).collect();
        let members =
            keys.iter().zip(0..).map(|(key, at): (_, u8)| Member::new(format!("node{at}"), key.public()));
        let record = EpochRecord {
            epoch: Epoch(0),
            ordering: ordering.to_owned(),
            model: FaultModel::Byzantine,
            base: Height(0),
            members: members.collect(),
        };
        let committee = Committee::new(B256::ZERO, record).unwrap();
        let signer = Signer::new(&committee, keys[1].clone()).unwrap();
        let vote = |byte| {
            let choice = Choice { view: View(3), slot: Slot(7), digest: Some(B256::repeat_byte(byte)) };
            SignedStatement::from(&Vote::new(&committee, &signer, phase, choice))
        };
        let evidence = Statements { member: signer.index(), first: vote(0xaa), second: vote(0xbb) };
        let view = ContradictionView {
            id: evidence.id(),
            epoch: 0,
            member: 1,
            name: "node1".to_owned(),
            key: None,
            proves: agreement::proves(&evidence, &committee).unwrap(),
            height: Height(6),
            seen_ms: 0,
            evidence: codec::encode(&evidence).into(),
        };
        EvidenceReport(vec![Finding::new(EvidenceView::Contradiction(view))]).to_string()
    }

    #[test]
    fn conflicting_votes_are_printed_side_by_side_for_pbft_and_bpcon() {
        for (report, kind, view) in [
            (two_votes("pbft", pbft::messages::Phase::Commit), "COMMIT", "view"),
            (two_votes("bpcon", bpcon::messages::Phase::Accept), "ACCEPTED", "ballot"),
        ] {
            let lines: Vec<&str> = report.lines().collect();
            assert_eq!(
                lines[0],
                format!("✗ member 1 (node1) of epoch 0 sent two {kind} votes for slot 7 of view 3")
            );
            assert_eq!(lines[1], format!("  signed       {kind:<28} {kind}"));
            assert_eq!(lines[2], format!("  {view:<12} 3                            3"));
            assert_eq!(lines[4], "  payload      0xaaaaaaaaaaaa…              0xbbbbbbbbbbbb…");
            assert!(lines[5].starts_with("  signature    0x") && lines.len() == 9, "{report}");
            assert_eq!(lines[6], "  differ in    payload");
        }
    }

    #[test]
    fn abbreviated_hashes_with_a_common_prefix_still_show_their_difference() {
        let hash = B256::repeat_byte(0xaa);
        for at in 0..32 {
            let mut right = hash;
            right.0[at] ^= 1;
            let left = format!("{hash} of view 3");
            let right = format!("{right} of view 3");
            let (left, right) = (abbreviate_hashes(&left, &right), abbreviate_hashes(&right, &left));
            assert!(left != right && right.contains("ab") && right.chars().count() <= 28, "{left} {right}");
        }
    }
}
