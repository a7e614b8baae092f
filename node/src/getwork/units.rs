//! Tracks the work units issued to miners. Each request gets its own unit, and a solution is matched to its
//! unit by the header's commitment.
//!
//! The units of one template differ in their extra nonces, so no two miners search the same headers. Units
//! are remembered for longer than their template is valid, so that a late solution is reported as stale. The
//! oldest units are evicted first.

use std::sync::Arc;

use hashlink::LinkedHashMap;
use synod_api::types::TemplateView;
use synod_types::block::HEADER_LENGTH;
use synod_types::hash::sha256;
use synod_types::{B256, BlockHash, U256};

/// The number of issued mining jobs that are remembered, so that solutions can be matched to them. This
/// covers hours at a few requests per second, and half a minute at the highest request rate allowed for one
/// IP address.
const REMEMBERED: usize = 65_536;
/// The number of solutions remembered per mining job, to detect duplicates. At very low difficulty, a miner
/// finds several before it learns that its first solution produced a block.
const SOLUTIONS: usize = 16;

/// A block template from which mining jobs are derived, each with a different extra nonce.
#[derive(Debug)]
pub(super) struct WorkTemplate {
    /// The id under which the node's backend knows the template.
    pub(super) template_id: String,
    /// The hash of the parent block.
    pub(super) parent: BlockHash,
    /// The block's number of transactions, and its reward plus tips. Comparing these values shows whether a
    /// new template is worth sending to a miner.
    pub(super) contents: (u32, U256),
    /// The proof-of-work target: the largest header hash that counts as a solution.
    pub(super) target: U256,
    header: [u8; HEADER_LENGTH],
    /// The encoded block fields whose hash goes into the header. The last field, the extra nonce, is left
    /// off, because each mining job appends its own.
    commitment: Vec<u8>,
}

/// A unit of work: a header that is issued to only one miner, and its target.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Unit {
    /// The header with nonce 0.
    pub(super) header: [u8; HEADER_LENGTH],
    /// The proof-of-work target: the largest header hash that counts as a solution.
    pub(super) target: U256,
}

/// A miner's proof-of-work solution: the id of the block template, and the extra nonce, time and nonce that
/// complete the block.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Solution {
    pub(super) template_id: String,
    pub(super) extra_nonce: u64,
    pub(super) time: u32,
    pub(super) nonce: u32,
}

/// The reason why a submitted header is rejected before its proof of work is checked.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum SolutionError {
    /// The submitted header matches no known mining job. The job was never issued, or has expired.
    Unknown,
    /// The solution was already submitted.
    Duplicate,
    /// The header differs from the issued work in fields other than the nonce.
    Altered,
}

/// A bounded table of recently issued work units.
#[derive(Debug)]
pub(super) struct Units {
    issued: LinkedHashMap<B256, Issued>,
    next_extra_nonce: u64,
}

#[derive(Debug)]
struct Issued {
    work_template: Arc<WorkTemplate>,
    extra_nonce: u64,
    solved: Vec<u32>,
}

impl WorkTemplate {
    /// Converts the node's block template into the form from which mining jobs are issued. Returns `None` if
    /// the template is malformed, which would be a bug in this node.
    pub(super) fn new(view: &TemplateView) -> Option<Self> {
        let (commitment, _extra_nonce) = view.commitment.split_last_chunk::<8>()?;
        Some(Self {
            template_id: view.template_id.clone(),
            parent: view.parent,
            contents: (view.transactions, view.pays),
            target: view.target.into(),
            header: view.header.as_ref().try_into().ok()?,
            commitment: commitment.to_vec(),
        })
    }

    fn header(&self, extra_nonce: u64) -> [u8; HEADER_LENGTH] {
        let mut header = self.header;
        let commitment = sha256(&[&self.commitment, &extra_nonce.to_be_bytes()]);
        header[36..68].copy_from_slice(commitment.as_slice());
        header
    }
}

impl Units {
    /// Creates an empty table of mining jobs. Each job gets its own extra nonce, counting up from `first`.
    pub(super) fn new(first: u64) -> Self {
        Self { issued: LinkedHashMap::new(), next_extra_nonce: first }
    }

    /// Issues a new work unit from a template, using the next extra nonce.
    pub(super) fn issue(&mut self, work_template: &Arc<WorkTemplate>) -> Unit {
        let extra_nonce = self.next_extra_nonce;
        // The counter may wrap: it begins at a random number, and no server hands out 2^64 units.
        self.next_extra_nonce = extra_nonce.wrapping_add(1);
        let header = work_template.header(extra_nonce);
        if self.issued.len() == REMEMBERED {
            self.issued.pop_front();
        }
        self.issued.insert(
            commitment(&header),
            Issued { work_template: Arc::clone(work_template), extra_nonce, solved: Vec::new() },
        );
        Unit { header, target: work_template.target }
    }

    /// Matches a submitted header to its work unit. Fails if the unit is unknown, the header was altered, or
    /// the nonce was already submitted.
    pub(super) fn find(&self, header: &[u8; HEADER_LENGTH]) -> Result<Solution, SolutionError> {
        let issued = self.issued.get(&commitment(header)).ok_or(SolutionError::Unknown)?;
        let time = read_u32_le(header, 68);
        let nonce = read_u32_le(header, 76);
        // Version, parent, time and bits.
        if header[..36] != issued.work_template.header[..36]
            || header[68..76] != issued.work_template.header[68..76]
        {
            return Err(SolutionError::Altered);
        }
        if issued.solved.contains(&nonce) {
            return Err(SolutionError::Duplicate);
        }
        let template_id = issued.work_template.template_id.clone();
        let extra_nonce = issued.extra_nonce;
        Ok(Solution { template_id, extra_nonce, time, nonce })
    }

    /// Remembers that a header was accepted as a solution.
    pub(super) fn mark_solved(&mut self, header: &[u8; HEADER_LENGTH]) {
        if let Some(issued) = self.issued.get_mut(&commitment(header))
            && issued.solved.len() < SOLUTIONS
        {
            issued.solved.push(read_u32_le(header, 76));
        }
    }
}

fn commitment(header: &[u8; HEADER_LENGTH]) -> B256 {
    B256::from_slice(&header[36..68])
}

fn read_u32_le(header: &[u8; HEADER_LENGTH], at: usize) -> u32 {
    u32::from_le_bytes([header[at], header[at + 1], header[at + 2], header[at + 3]])
}

#[cfg(test)]
mod tests {
    use super::*;
    use synod_types::{Address, Height};

    fn work_template(id: &str) -> Arc<WorkTemplate> {
        let mut header = [7; HEADER_LENGTH];
        header[76..].copy_from_slice(&[0; 4]);
        let view = TemplateView {
            template_id: id.to_owned(),
            height: Height(1),
            parent: BlockHash::default(),
            bits: 0,
            target: B256::repeat_byte(1),
            commitment: id.bytes().chain([0; 8]).collect::<Vec<u8>>().into(),
            header: header.to_vec().into(),
            min_time: 0,
            max_time: 0,
            expires_at: 0,
            transactions: 0,
            pays: U256::ZERO,
            reward_to: Address::ZERO,
        };
        Arc::new(WorkTemplate::new(&view).unwrap())
    }

    #[test]
    fn each_work_unit_has_a_distinct_header_that_maps_back_to_its_template() {
        let mut units = Units::new(u64::MAX);
        let work_template = work_template("a");
        let first = units.issue(&work_template);
        let second = units.issue(&work_template);
        assert_ne!(first, second);
        let mut solved = second.header;
        solved[76..].copy_from_slice(&9u32.to_le_bytes());
        let solution = units.find(&solved).unwrap();
        assert_eq!(
            solution,
            Solution { template_id: "a".to_owned(), extra_nonce: 0, time: 0x0707_0707, nonce: 9 }
        );
        assert_eq!(units.find(&first.header).unwrap().extra_nonce, u64::MAX);
    }

    #[test]
    fn duplicate_altered_and_unknown_solutions_are_distinguished() {
        let mut units = Units::new(5);
        let work_template = work_template("a");
        let header = units.issue(&work_template).header;
        units.mark_solved(&header);
        assert_eq!(units.find(&header), Err(SolutionError::Duplicate));
        for at in [0, 4, 35, 68, 71, 72, 75] {
            let mut altered = header;
            altered[at] ^= 1;
            assert_eq!(units.find(&altered), Err(SolutionError::Altered), "byte {at}");
        }
        for at in [36, 67] {
            let mut invented = header;
            invented[at] ^= 1;
            assert_eq!(units.find(&invented), Err(SolutionError::Unknown), "byte {at}");
        }
    }

    #[test]
    fn the_table_is_bounded_and_forgets_the_oldest() {
        let mut units = Units::new(0);
        let work_template = work_template("a");
        let first = units.issue(&work_template).header;
        let second = units.issue(&work_template).header;
        for _ in 1..REMEMBERED {
            units.issue(&work_template);
        }
        assert_eq!(units.find(&first), Err(SolutionError::Unknown));
        assert!(units.find(&second).is_ok());
        assert_eq!(units.issued.len(), REMEMBERED);
        for nonce in 0..100u32 {
            let mut solved = second;
            solved[76..].copy_from_slice(&nonce.to_le_bytes());
            units.mark_solved(&solved);
        }
        assert_eq!(units.issued[&commitment(&second)].solved.len(), SOLUTIONS);
    }
}
