//! `synod chain audit` compares the certificates of several nodes, and identifies the members that signed two
//! different blocks for the same consensus slot.

mod compare;
mod source;

use std::collections::BTreeSet;
use std::fmt;

use clap::Args;
use serde::Serialize;
use synod_api::codes;
use synod_client::failure::{Exit, Failure, Outcome};
use synod_types::{Bytes, Height, Position, PublicKey, codec};

use self::compare::{
    Claim, DoubleSigner, Extent, Findings, find_conflicting_certificates, find_divergence, hash_at,
};
use self::source::Source;
use crate::context::Context;
use crate::output::{count, escape_line};

/// The maximum number of attempts, if nodes keep pruning the blocks that the audit reads.
const ATTEMPTS: usize = 5;

/// Compare the certificates of several nodes, and identify members that signed conflicting blocks
///
/// Two certified blocks for the same slot mean that more members (validators) are Byzantine than the
/// committee tolerates. The audit lists the members that signed both blocks, and --json includes the proof.
/// If there is no fork, the audit reports the highest block on which all nodes agree. Given a single node, the
/// audit shows that node's newest block and its highest certified block.
///
/// Data directories are only read, so you can audit a node that is running or too damaged to start.
///
/// Exit code 6 means that a member signed conflicting blocks. Exit code 1 means that the nodes have different
/// blocks, but no member is proven to have signed both, or that a necessary block is pruned or damaged.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  synod chain audit node0 node1 node2 node3\n  synod chain audit http://10.0.0.2:8545 /var/lib/synod"
)]
pub(crate) struct Audit {
    /// Node to audit: a local node name (node0, or just 0), http://HOST:PORT, or a data directory
    #[arg(value_name = "NODE")]
    first_node: String,
    /// Nodes to compare with it, given in the same ways
    #[arg(num_args = 1..=63, value_name = "OTHER_NODE")]
    other_nodes: Vec<String>,
}

/// The output of `synod chain audit`.
#[derive(Debug, Serialize)]
struct Audited {
    nodes: Vec<AuditedNode>,
    /// The highest certified block that all nodes have in common.
    agreed: AgreedBlock,
    /// The first height at which nodes have different blocks.
    #[serde(skip_serializing_if = "Option::is_none")]
    parted: Option<Height>,
    /// True if blocks below `parted` could not be compared, so the chains may diverge earlier.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    may_have_parted_earlier: bool,
    /// The nodes whose newest block could not be compared, because the longer chains have pruned or lost it.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    not_compared: Vec<String>,
    /// The conflicting blocks that a quorum certified for the same consensus slot (position in the agreed
    /// order). Empty if the audit found no fork.
    fork: Vec<Certified>,
    /// The members that signed two different blocks for the same consensus slot.
    liars: Vec<AccusedMember>,
}

#[derive(Debug, Serialize)]
struct AuditedNode {
    node: String,
    height: Height,
    certified: Height,
    /// The number of damaged records that were skipped in the node's data directory.
    damaged: u64,
}

#[derive(Debug, Serialize)]
struct AgreedBlock {
    height: Height,
    #[serde(skip_serializing_if = "Option::is_none")]
    hash: Option<String>,
}

#[derive(Debug, Serialize)]
struct Certified {
    height: Height,
    position: Position,
    hash: String,
    /// The committee indexes of the members that signed the block.
    signers: Vec<u8>,
    /// The names of the nodes that hold the block's certificate.
    nodes: Vec<String>,
}

#[derive(Debug, Serialize)]
struct AccusedMember {
    epoch: u64,
    member: u8,
    name: String,
    key: PublicKey,
    /// The member's two conflicting signed statements, encoded as in `synod chain evidence`.
    evidence: Bytes,
}

impl Audit {
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        let progress = context.output.progress("reading certificates");
        // A node always agrees with itself, which would look like a comparison.
        let mut named = BTreeSet::new();
        let nodes =
            std::iter::once(&self.first_node).chain(&self.other_nodes).filter(|node| named.insert(*node));
        let mut sources: Vec<Source> =
            nodes.map(|node| Source::open(node, context)).collect::<Outcome<_>>()?;
        if let Some(other) = sources.iter().find(|source| source.genesis_hash() != sources[0].genesis_hash())
        {
            let names = format!("{} and {} belong to different networks", sources[0].name, other.name);
            return Err(Failure::new(Exit::Verification, codes::WRONG_NETWORK, names));
        }
        let found = audit_with_retries(&mut sources)?;
        drop(progress);
        context.output.result(&found);
        found.require_no_findings()
    }
}

/// The audit reads each node's oldest block, which a running node may have pruned since it reported its status.
fn audit_with_retries(sources: &mut [Source]) -> Outcome<Audited> {
    for _ in 1..ATTEMPTS {
        match audit(sources) {
            Err(failure) if failure.code() == codes::PRUNED => {
                sources.iter_mut().try_for_each(Source::refresh_status)?;
            }
            outcome => return outcome,
        }
    }
    audit(sources)
}

fn audit(sources: &[Source]) -> Outcome<Audited> {
    let Extent { agreed, parted, may_have_parted_earlier, not_compared } = find_divergence(sources)?;
    let Findings { fork, liars } = find_conflicting_certificates(sources, parted)?;
    // A certificate also finalises all ancestors of its block.
    let certified = sources.iter().map(Source::certified_height).max().unwrap_or(Height(0));
    let height = agreed.min(certified);
    let hash = hash_at(sources, height)?.map(|hash| hash.to_string());
    Ok(Audited {
        nodes: sources.iter().map(AuditedNode::new).collect(),
        agreed: AgreedBlock { height, hash },
        parted,
        may_have_parted_earlier,
        not_compared,
        fork: fork.iter().map(Certified::new).collect(),
        liars: liars.iter().map(AccusedMember::new).collect(),
    })
}

impl AuditedNode {
    fn new(source: &Source) -> Self {
        Self {
            node: source.name.clone(),
            height: source.tip(),
            certified: source.certified_height(),
            damaged: source.damaged_record_count(),
        }
    }
}

impl Certified {
    fn new(claim: &Claim) -> Self {
        Self {
            height: claim.statement.height,
            position: claim.statement.position,
            hash: claim.statement.block_hash.to_string(),
            signers: claim.signed.iter().map(|attestation| attestation.member.0).collect(),
            nodes: claim.held_by.iter().cloned().collect(),
        }
    }
}

impl AccusedMember {
    fn new(liar: &DoubleSigner) -> Self {
        let member = liar.member();
        Self {
            epoch: liar.committee.epoch().0,
            member: liar.evidence.member.0,
            name: member.name.clone(),
            key: member.key,
            evidence: codec::encode(&liar.evidence).into(),
        }
    }
}

impl Audited {
    fn require_no_findings(&self) -> Outcome<()> {
        let names: Vec<_> = self.liars.iter().map(|liar| escape_line(&liar.name)).collect();
        let names = names.join(", ");
        let lied = |code, problem| Failure::new(Exit::Verification, code, problem);
        match (self.fork.first(), self.parted) {
            (Some(Certified { height, .. }), _) => Err(lied(
                codes::FORKED,
                format!("two blocks are certified at height {height}: {names} signed both"),
            )
            .hint(
                "more members are Byzantine than the committee tolerates: the honest members must \
                 agree on one chain",
            )),
            (None, _) if !self.liars.is_empty() => Err(lied(
                codes::CONTRADICTION,
                format!("these members signed two blocks for the same slot: {names}"),
            )
            .hint("`synod validator remove NAME` removes a member")),
            (None, Some(height)) => Err(Failure::failed(
                codes::CHAINS_DIFFER,
                format!("nodes have different blocks at height {height}"),
            )
            .hint("no member is proven to have signed both; `synod chain diff` compares two nodes")),
            (None, None) if !self.not_compared.is_empty() => {
                let lagging = self.not_compared.join(", ");
                let problem =
                    format!("the other nodes have pruned or lost the block at the height of {lagging}");
                Err(Failure::failed(codes::PRUNED, problem).hint(format!(
                    "add a node that has the whole chain, or repeat the audit once {lagging} has caught up"
                )))
            }
            (None, None) => Ok(()),
        }
    }

    /// Writes the first line of the output, which says how far the nodes agree.
    fn write_agreement(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        // A tick would suggest that the audit has ruled out a fork.
        if self.nodes.len() == 1 {
            return write!(formatter, "only one node was given, so no chains were compared");
        }
        let AgreedBlock { height, hash } = &self.agreed;
        let agree = match (self.parted, self.nodes.len()) {
            (Some(parted), _) if self.may_have_parted_earlier => {
                format!("✗ the nodes diverge at block {parted} or earlier, and are known to agree only")
            }
            (Some(_), _) => "✗ the nodes agree only".to_owned(),
            (None, _) if !self.not_compared.is_empty() => "? the nodes are known to agree only".to_owned(),
            (None, 2) => "✓ both nodes agree".to_owned(),
            (None, nodes) => format!("✓ all {nodes} nodes agree"),
        };
        write!(formatter, "{agree} up to block {height} {}", hash.as_deref().unwrap_or_default())
    }
}

impl fmt::Display for Audited {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.write_agreement(formatter)?;
        let width = self.nodes.iter().map(|checked| checked.node.chars().count()).max().unwrap_or(0);
        for AuditedNode { node, height, certified, damaged } in &self.nodes {
            write!(formatter, "\n  {node:<width$}  block {height}, certified up to {certified}")?;
            if *damaged > 0 {
                write!(formatter, "; {} skipped", count(*damaged, "damaged record"))?;
            }
        }
        for Certified { height, hash, signers, nodes, .. } in &self.fork {
            let signers: Vec<String> = signers.iter().map(ToString::to_string).collect();
            write!(formatter, "\nblock {height} {hash}")?;
            write!(formatter, "\n  signed by members {}; held by {}", signers.join(", "), nodes.join(", "))?;
        }
        for AccusedMember { epoch, member, name, .. } in &self.liars {
            write!(
                formatter,
                "\n✗ member {member} ({}) of epoch {epoch} signed two blocks for the same slot",
                escape_line(name)
            )?;
        }
        Ok(())
    }
}
