//! Finds the height at which chains diverge, and the members that signed conflicting blocks.
//!
//! Each block contains its parent's hash, so chains that diverge never rejoin, and a binary search finds the
//! fork. The certificates from that height onwards are then compared. Every signature is verified against a
//! committee that is proven from the genesis, so a node cannot frame an honest member.

use std::collections::{BTreeMap, BTreeSet};

use synod_api::codes;
use synod_client::failure::{Exit, Failure, Outcome};
use synod_consensus_core::committee::{
    Attestation, Attested, Committee, EpochRecord, Evidence, Member, MemberIndex, Succession,
};
use synod_types::{BlockHash, Epoch, Height, Position};

use super::source::Source;

/// The maximum number of certified blocks that the audit compares for each node.
const PLACES: usize = 16;

/// The heights at which the audited chains last agree and first differ.
#[derive(Debug)]
pub(super) struct Extent {
    /// The height of the highest block that the chains are known to have in common.
    pub(super) agreed: Height,
    /// The first height at which the chains are known to have different blocks.
    pub(super) parted: Option<Height>,
    /// True if missing blocks could hide a fork below `parted`.
    pub(super) may_have_parted_earlier: bool,
    /// The names of the nodes whose newest block could not be compared with any longer chain.
    pub(super) not_compared: Vec<String>,
}

/// The heights at which two chains last agree and first differ, among the blocks that both have.
#[derive(Debug, Clone, Copy)]
struct PairExtent {
    agreed: Height,
    parted: Option<Height>,
}

impl PairExtent {
    fn has_exact_fork(self) -> bool {
        self.parted == Some(Height(self.agreed.0.saturating_add(1)))
    }

    /// True if the longer chain contains the tip of the shorter one, or the exact height of their fork is known.
    fn is_conclusive(self, shorter_tip: Height) -> bool {
        self.agreed == shorter_tip || self.has_exact_fork()
    }
}

/// Finds the highest block on which all chains agree, and the first height at which they differ.
pub(super) fn find_divergence(sources: &[Source]) -> Outcome<Extent> {
    let mut chains: Vec<&Source> = sources.iter().collect();
    chains.sort_by_key(|source| source.tip());
    let mut agreed = chains.last().map_or(Height(0), |source| source.tip());
    let mut not_compared = Vec::new();
    let mut all_pairs = Vec::new();
    let mut has_inconclusive_chain = false;
    // If each chain agrees up to some height with one that is at least as long, all agree up to that height.
    for (index, source) in chains.iter().enumerate() {
        let pairs = compare_with_longer_chains(source, &chains[index + 1..])?;
        let Some(best) = pairs.iter().map(|pair| pair.agreed).max() else { break };
        agreed = agreed.min(best);
        // Common older blocks are not enough: the chains may diverge at a block that the longer ones have lost.
        if !pairs.iter().any(|pair| pair.is_conclusive(source.tip())) {
            has_inconclusive_chain = true;
            if pairs.iter().all(|pair| pair.parted.is_none()) {
                not_compared.push(source.name.clone());
            }
        }
        all_pairs.extend(pairs);
    }
    let parted = all_pairs.iter().filter_map(|pair| pair.parted).min();
    let is_exact = all_pairs.iter().any(|pair| pair.parted == parted && pair.has_exact_fork());
    let may_have_parted_earlier = parted.is_some() && (has_inconclusive_chain || !is_exact);
    Ok(Extent { agreed, parted, may_have_parted_earlier, not_compared })
}

/// Compares `source` with one chain after another, longest first, until one has the blocks that decide the
/// comparison. A single comparison would miss a fork among the blocks that the other node has pruned or lost.
fn compare_with_longer_chains(source: &Source, longer_chains: &[&Source]) -> Outcome<Vec<PairExtent>> {
    let mut pairs = Vec::new();
    for longer in longer_chains.iter().rev() {
        let pair = find_divergence_of_pair(source, longer)?;
        pairs.push(pair);
        if pair.is_conclusive(source.tip()) {
            break;
        }
    }
    Ok(pairs)
}

fn find_divergence_of_pair(shorter: &Source, longer: &Source) -> Outcome<PairExtent> {
    let mut low = 0;
    let mut high = shorter.tip().0.saturating_add(1);
    while low + 1 < high {
        let middle = low + (high - low) / 2;
        match compare_next_shared_block(shorter, longer, Height(middle))? {
            Some((height, true)) => low = height.0,
            _ => high = middle,
        }
    }
    let parted = compare_next_shared_block(shorter, longer, Height(high))?.map(|(height, _)| height);
    Ok(PairExtent { agreed: Height(low), parted })
}

/// Returns the lowest height at or above `height` at which both audited nodes have a block, and whether the
/// two blocks are equal. A node may lack blocks if its data directory is damaged or it started from a
/// snapshot.
fn compare_next_shared_block(
    left: &Source,
    right: &Source,
    mut height: Height,
) -> Outcome<Option<(Height, bool)>> {
    loop {
        let Some((at, ours)) = left.first_block_from(height)? else { return Ok(None) };
        let Some((there, theirs)) = right.first_block_from(at)? else { return Ok(None) };
        if at == there {
            return Ok(Some((at, ours == theirs)));
        }
        height = there;
    }
}

/// A block that some nodes claim is certified, with the signatures collected from their certificates.
#[derive(Debug)]
pub(super) struct Claim {
    pub(super) statement: Attested,
    /// The members' signatures on the block. Claims in [`Findings`] contain only valid signatures.
    pub(super) signed: Vec<Attestation>,
    /// The names of the nodes that have the certificate.
    pub(super) held_by: BTreeSet<String>,
}

/// A Byzantine member that signed two different blocks for the same consensus slot, with the evidence.
#[derive(Debug)]
pub(super) struct DoubleSigner {
    pub(super) committee: Committee,
    pub(super) evidence: Evidence,
}

/// The conflicts that the audit found between the nodes' certificates.
#[derive(Debug, Default)]
pub(super) struct Findings {
    /// The blocks of the earliest fork: different blocks that were each certified for the same position in
    /// the consensus order.
    pub(super) fork: Vec<Claim>,
    /// The members that signed two different blocks for the same consensus slot.
    pub(super) liars: Vec<DoubleSigner>,
}

/// Compares the nodes' certificates, starting at the height where the chains diverge.
///
/// If the chains do not diverge, the newest certificates are compared, because a node may hold a certificate
/// for a block that is not on its own chain.
pub(super) fn find_conflicting_certificates(sources: &[Source], parted: Option<Height>) -> Outcome<Findings> {
    let mut heights = BTreeSet::new();
    for source in sources {
        let mut next = parted.unwrap_or_else(|| source.certified_height().min(source.tip()));
        for _ in 0..PLACES {
            let Some(found) =
                source.certificates_from(next)?.first().map(|certificate| certificate.statement.height)
            else {
                break;
            };
            heights.insert(found);
            next = Height(found.0.saturating_add(1));
        }
    }
    // Group by consensus position, and merge the signatures: nodes may hold certificates from different
    // quorums for the same block.
    let mut places = BTreeMap::<Position, Vec<Claim>>::new();
    for height in heights {
        for source in sources {
            for certificate in source.certificates_from(height)? {
                let statement = certificate.statement;
                let signed = certificate.signatures.iter();
                let signed = signed.map(|(member, it)| Attestation { statement, member, signature: *it });
                let claims = places.entry(statement.position).or_default();
                let at = claims.iter().position(|claim| claim.statement == statement).unwrap_or_else(|| {
                    claims.push(Claim { statement, signed: Vec::new(), held_by: BTreeSet::new() });
                    claims.len() - 1
                });
                claims[at].signed.extend(signed);
                claims[at].held_by.insert(source.name.clone());
            }
        }
    }
    findings_of(sources, places)
}

fn findings_of(sources: &[Source], places: BTreeMap<Position, Vec<Claim>>) -> Outcome<Findings> {
    let mut found = Findings::default();
    let mut committees = None;
    for (position, mut claims) in places.into_iter().filter(|(_, claims)| claims.len() > 1) {
        let committees = match &mut committees {
            Some(known) => known,
            unknown => unknown.insert(Committees::new(sources)?),
        };
        let committee = committees.committee_of_epoch(position.epoch)?;
        for claim in &mut claims {
            claim.signed.retain(|attestation| attestation.is_valid(&committee));
            claim.signed.sort_by_key(|attestation| attestation.member);
            claim.signed.dedup_by_key(|attestation| attestation.member);
        }
        for liar in double_signers(&claims, &committee) {
            if found.liars.iter().all(|known| known.member().key != liar.member().key) {
                found.liars.push(liar);
            }
        }
        // Two conflicting signatures convict a member, but a fork needs a quorum for each block.
        claims.retain(|claim| claim.signed.len() >= committee.quorum());
        if claims.len() > 1 && found.fork.is_empty() {
            found.fork = claims;
        }
    }
    Ok(found)
}

/// Returns the members that signed more than one of the blocks in `claims`.
fn double_signers(claims: &[Claim], committee: &Committee) -> Vec<DoubleSigner> {
    let mut first = BTreeMap::<MemberIndex, &Attestation>::new();
    let mut found = BTreeMap::new();
    for attestation in claims.iter().flat_map(|claim| &claim.signed) {
        let member = attestation.member;
        let known = *first.entry(member).or_insert(attestation);
        if known.statement != attestation.statement {
            let evidence = Evidence { member, first: known.into(), second: attestation.into() };
            found.entry(member).or_insert(DoubleSigner { committee: committee.clone(), evidence });
        }
    }
    found.into_values().collect()
}

impl DoubleSigner {
    /// Returns the Byzantine member's entry in the committee's member list.
    pub(super) fn member(&self) -> &Member {
        &self.committee.record().members[usize::from(self.evidence.member.0)]
    }
}

/// The committee of each epoch, verified through a chain of proofs that starts at the genesis.
struct Committees {
    newest: Committee,
    earlier: Vec<Committee>,
    ends: Vec<Succession>,
}

impl Committees {
    fn new(sources: &[Source]) -> Outcome<Self> {
        let genesis = sources.first().map(Source::genesis).transpose()?;
        let first =
            genesis.and_then(|genesis| Committee::new(genesis.hash(), EpochRecord::first(&genesis)?).ok());
        let newest = first
            .ok_or_else(|| Failure::failed(codes::BAD_GENESIS, "the genesis does not define a committee"))?;
        Ok(Self { newest, earlier: Vec::new(), ends: sources.iter().flat_map(Source::successions).collect() })
    }

    /// Returns the committee of `epoch`, verifying each committee change that leads to it.
    fn committee_of_epoch(&mut self, epoch: Epoch) -> Outcome<Committee> {
        while self.newest.epoch() < epoch {
            let next = self.ends.iter().find_map(|end| end.follow(&self.newest).ok());
            let next = next.ok_or_else(|| {
                let problem = format!("none of the nodes can prove the committee of epoch {epoch}");
                Failure::new(Exit::Verification, codes::UNKNOWN_COMMITTEE, problem)
                    .hint("also pass the data directory of a member that has all blocks")
            })?;
            self.earlier.push(std::mem::replace(&mut self.newest, next));
        }
        let known = self.earlier.iter().find(|known| known.epoch() == epoch);
        Ok(known.unwrap_or(&self.newest).clone())
    }
}

/// Returns the hash of the block at `height`, from the first source that has such a block.
pub(super) fn hash_at(sources: &[Source], height: Height) -> Outcome<Option<BlockHash>> {
    for source in sources {
        if let Some((_, hash)) = source.first_block_from(height)?.filter(|(found, _)| *found == height) {
            return Ok(Some(hash));
        }
    }
    Ok(None)
}
