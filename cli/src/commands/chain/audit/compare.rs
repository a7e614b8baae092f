//! Finds where chains part, and the members that signed two blocks at one place.
//!
//! Blocks name their parents, so chains that part stay apart, and a binary search finds the place. Then the
//! certificates from there on are compared. Every signature is checked with the committee that follows from the genesis,
//! so no node can make another member look like a liar.

use std::collections::{BTreeMap, BTreeSet};

use synod_consensus::committee::{
    Attestation, Attested, Committee, EpochRecord, Evidence, Member, MemberIndex, Succession,
};
use synod_types::{BlockHash, Epoch, Height, Position};

use super::source::Source;
use crate::failure::{Exit, Failure, Outcome};

/// How many certified blocks of each node are compared.
const PLACES: usize = 16;

/// Up to where chains agree.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Extent {
    /// The highest common block.
    pub(super) agreed: Height,
    /// The first height at which they have different blocks.
    pub(super) parted: Option<Height>,
}

/// Finds up to where all chains agree.
pub(super) fn extent(sources: &[Source]) -> Outcome<Extent> {
    // If each chain agrees with the longest one, all agree.
    let Some(longest) = sources.iter().max_by_key(|source| source.tip()) else {
        return Ok(Extent { agreed: Height(0), parted: None });
    };
    let mut whole = Extent { agreed: longest.tip(), parted: None };
    for source in sources.iter().filter(|source| !std::ptr::eq(*source, longest)) {
        let found = extent_of_two(source, longest)?;
        whole.agreed = whole.agreed.min(found.agreed);
        whole.parted = [whole.parted, found.parted].into_iter().flatten().min();
    }
    Ok(whole)
}

fn extent_of_two(one: &Source, other: &Source) -> Outcome<Extent> {
    let mut low = 0;
    let mut high = one.tip().min(other.tip()).0.saturating_add(1);
    while low + 1 < high {
        let middle = low + (high - low) / 2;
        match common_from(one, other, Height(middle))? {
            Some((height, true)) => low = height.0,
            _ => high = middle,
        }
    }
    let parted = common_from(one, other, Height(high))?.map(|(height, _)| height);
    Ok(Extent { agreed: Height(low), parted })
}

/// The lowest height from `height` on at which both have a block, and whether it is the same one. Damaged folders and
/// nodes that began with a snapshot lack some.
fn common_from(one: &Source, other: &Source, mut height: Height) -> Outcome<Option<(Height, bool)>> {
    loop {
        let Some((at, ours)) = one.block_from(height)? else { return Ok(None) };
        let Some((there, theirs)) = other.block_from(at)? else { return Ok(None) };
        if at == there {
            return Ok(Some((at, ours == theirs)));
        }
        height = there;
    }
}

/// A block with the signatures that were found for it.
#[derive(Debug)]
pub(super) struct Claim {
    pub(super) statement: Attested,
    /// The members' signatures. [`Findings`] contain only valid ones.
    pub(super) signed: Vec<Attestation>,
    /// The names of the nodes that have the certificate.
    pub(super) held_by: BTreeSet<String>,
}

/// A member that signed two blocks at one place.
#[derive(Debug)]
pub(super) struct Liar {
    pub(super) committee: Committee,
    pub(super) evidence: Evidence,
}

/// The contradictions between certificates.
#[derive(Debug, Default)]
pub(super) struct Findings {
    /// Different certified blocks at one place, the lowest such place.
    pub(super) fork: Vec<Claim>,
    /// The members that signed two blocks at one place.
    pub(super) liars: Vec<Liar>,
}

/// Compares the certificates from the place where the chains part. If they do not part, compares the newest
/// certificates, since a node may hold one that its chain does not lead to.
pub(super) fn contradictions(sources: &[Source], parted: Option<Height>) -> Outcome<Findings> {
    let mut heights = BTreeSet::new();
    for source in sources {
        let mut next = parted.unwrap_or_else(|| source.certified().min(source.tip()));
        for _ in 0..PLACES {
            let Some(found) = source.certificates_from(next)?.first().map(|one| one.statement.height) else {
                break;
            };
            heights.insert(found);
            next = Height(found.0.saturating_add(1));
        }
    }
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
    judge(sources, places)
}

fn judge(sources: &[Source], places: BTreeMap<Position, Vec<Claim>>) -> Outcome<Findings> {
    let mut found = Findings::default();
    let mut committees = None;
    for (position, mut claims) in places.into_iter().filter(|(_, claims)| claims.len() > 1) {
        let committees = match &mut committees {
            Some(known) => known,
            unknown => unknown.insert(Committees::new(sources)?),
        };
        let committee = committees.of(position.epoch)?;
        for claim in &mut claims {
            claim.signed.retain(|attestation| attestation.is_valid(&committee));
            claim.signed.sort_by_key(|attestation| attestation.member);
            claim.signed.dedup_by_key(|attestation| attestation.member);
        }
        for liar in liars(&claims, &committee) {
            if found.liars.iter().all(|known| known.member().key != liar.member().key) {
                found.liars.push(liar);
            }
        }
        claims.retain(|claim| claim.signed.len() >= committee.quorum());
        if claims.len() > 1 && found.fork.is_empty() {
            found.fork = claims;
        }
    }
    Ok(found)
}

/// The members that signed more than one of these blocks.
fn liars(claims: &[Claim], committee: &Committee) -> Vec<Liar> {
    let mut first = BTreeMap::<MemberIndex, &Attestation>::new();
    let mut found = BTreeMap::new();
    for attestation in claims.iter().flat_map(|claim| &claim.signed) {
        let member = attestation.member;
        let known = *first.entry(member).or_insert(attestation);
        if known.statement != attestation.statement {
            let evidence = Evidence { member, first: known.into(), second: attestation.into() };
            found.entry(member).or_insert(Liar { committee: committee.clone(), evidence });
        }
    }
    found.into_values().collect()
}

impl Liar {
    /// Its entry in the committee's record.
    pub(super) fn member(&self) -> &Member {
        &self.committee.record().members[usize::from(self.evidence.member.0)]
    }
}

/// The committees that follow from the genesis.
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
        let newest = first.ok_or_else(|| Failure::failed("bad_genesis", "the genesis names no committee"))?;
        Ok(Self { newest, earlier: Vec::new(), ends: sources.iter().flat_map(Source::successions).collect() })
    }

    /// The committee of an epoch.
    fn of(&mut self, epoch: Epoch) -> Outcome<Committee> {
        while self.newest.epoch() < epoch {
            let next = self.ends.iter().find_map(|end| end.follow(&self.newest).ok());
            let next = next.ok_or_else(|| {
                let problem = format!("no node proves the committee of epoch {epoch}");
                Failure::new(Exit::Verification, "unknown_committee", problem)
                    .hint("name the folder of a member that has all blocks, too")
            })?;
            self.earlier.push(std::mem::replace(&mut self.newest, next));
        }
        let known = self.earlier.iter().find(|known| known.epoch() == epoch);
        Ok(known.unwrap_or(&self.newest).clone())
    }
}

/// The hash of the block at a height, if a node has it.
pub(super) fn hash_at(sources: &[Source], height: Height) -> Outcome<Option<BlockHash>> {
    for source in sources {
        if let Some((_, hash)) = source.block_from(height)?.filter(|(found, _)| *found == height) {
            return Ok(Some(hash));
        }
    }
    Ok(None)
}
