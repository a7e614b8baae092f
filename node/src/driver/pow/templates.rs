//! Tracks the templates issued to external miners, and checks their solutions.
//!
//! A bounded number of templates is kept, and each is valid until the tip changes. A solution is checked in a
//! fixed order: the template is known, it builds on the current tip, the solution is not a duplicate, no
//! other solution on that tip came first, the time is the template's, and the work is sufficient. A miner
//! cannot change a block's time, because the time determines the base fee and therefore the state root.

use std::collections::{BTreeSet, VecDeque};

use synod_api::types::{SolveOutcome, SolveView, TemplateView};
use synod_consensus_core::pow::{Body, Target};
use synod_types::{Block, BlockHash, Header, Height, U256, UnixMillis};

use super::miner::UnsolvedBlock;
use crate::rpc::TemplateBase;

/// The maximum number of issued mining templates that are remembered.
const TEMPLATE_LIMIT: usize = 512;
/// How long an accepted block may take to become the tip, in milliseconds. Until then, other solutions on the
/// same parent are rejected as stale, since they would only create a fork. Afterwards, the block is assumed
/// to have failed, and another solution is accepted.
const TIP_RESERVATION_MS: u64 = 10_000;
/// How long a miner should work on one template before its timestamp and transactions are outdated, in
/// milliseconds.
const TEMPLATE_LIFETIME_MS: u64 = 15_000;

/// The values with which an external miner claims to have solved a template.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::driver) struct SubmittedSolution {
    pub(in crate::driver) extra_nonce: u64,
    pub(in crate::driver) time: u32,
    pub(in crate::driver) nonce: u32,
}

struct IssuedTemplate {
    id: String,
    template: UnsolvedBlock,
    solved: BTreeSet<SubmittedSolution>,
}

/// The mining templates issued to external miners.
#[derive(Default)]
pub(in crate::driver) struct IssuedTemplates {
    issued: VecDeque<IssuedTemplate>,
    issued_count: u64,
    /// The parent of the last accepted solution, and the time until which other solutions on that parent are
    /// rejected.
    solved_parent: Option<(BlockHash, UnixMillis)>,
}

impl IssuedTemplates {
    /// Registers an unsolved `block` on `base` as a new template, and returns its RPC view.
    pub(super) fn issue(
        &mut self,
        base: &TemplateBase,
        block: Block,
        payout: U256,
        now: UnixMillis,
    ) -> TemplateView {
        self.issued_count += 1;
        let id = format!("{:x}-{}", self.issued_count, block.header.commitment);
        let view = template_view(&id, base, &block, payout, now);
        if self.issued.len() == TEMPLATE_LIMIT {
            self.issued.pop_front();
        }
        let template = UnsolvedBlock::new(block);
        self.issued.push_back(IssuedTemplate { id, template, solved: BTreeSet::new() });
        view
    }

    /// Returns true if a miner that holds template `id` should long-poll: either the template still builds on
    /// `parent`, or no new template is available.
    pub(super) fn should_long_poll(&self, id: &str, parent: Option<BlockHash>) -> bool {
        let issued = self.issued.iter().find(|issued| issued.id == id);
        parent.is_none() || issued.map(|issued| issued.template.block().header.parent) == parent
    }

    /// Checks a miner's solution, and returns the RPC response. For a valid solution, also returns the solved
    /// block. The caller must append that block before it sends the response.
    pub(super) fn check_solution(
        &mut self,
        id: &str,
        solution: SubmittedSolution,
        tip: BlockHash,
        now: UnixMillis,
    ) -> (SolveView, Option<Body>) {
        let Some(issued) = self.issued.iter_mut().find(|issued| issued.id == id) else {
            return (
                rejected_solution(SolveOutcome::Stale, None, "the template is unknown or too old"),
                None,
            );
        };
        let SubmittedSolution { extra_nonce, time, nonce } = solution;
        let header = Header { time, nonce, ..issued.template.header(extra_nonce) };
        let block = Some((header.hash(), issued.template.block().height()));
        // A block on an earlier tip would only start a competing branch.
        if header.parent != tip {
            return (rejected_solution(SolveOutcome::Stale, block, "the tip has moved"), None);
        }
        if issued.solved.contains(&solution) {
            return (
                rejected_solution(SolveOutcome::Duplicate, block, "this solution was sent before"),
                None,
            );
        }
        // The accepted block may not be the tip yet. A second block on its parent would compete with it, and
        // only one of them can earn a reward.
        if self.solved_parent.is_some_and(|(parent, until)| parent == tip && now < until) {
            return (
                rejected_solution(SolveOutcome::Stale, block, "another block on this tip came first"),
                None,
            );
        }
        // The state root was computed for the template's time, so the ledger could reject a block with
        // another time.
        if time != issued.template.block().header.time {
            return (rejected_solution(SolveOutcome::Wrong, block, "the time must be the template's"), None);
        }
        let target = Target::from_compact(header.bits).expect("templates carry canonical bits");
        // Without this check, any client could reserve the tip with a false solution, and so lock out the
        // real ones.
        if !target.is_met_by(header.hash()) {
            return (rejected_solution(SolveOutcome::Wrong, block, "the hash is above the target"), None);
        }
        issued.solved.insert(solution);
        self.solved_parent = Some((tip, UnixMillis(now.0.saturating_add(TIP_RESERVATION_MS))));
        let body = Body::from_block(&issued.template.solved(extra_nonce, time, nonce));
        let block_hash = Some(header.hash());
        let height = block.map(|(_, height)| height);
        (SolveView { outcome: SolveOutcome::Accepted, block_hash, height, reason: None }, Some(body))
    }

    /// Undoes the acceptance of a solution that did not reach the consensus thread, so that it can be
    /// resubmitted.
    pub(super) fn undo_solution(&mut self, id: &str, solution: SubmittedSolution) {
        self.solved_parent = None;
        if let Some(issued) = self.issued.iter_mut().find(|issued| issued.id == id) {
            issued.solved.remove(&solution);
        }
    }
}

pub(super) fn rejected_solution(
    outcome: SolveOutcome,
    block: Option<(BlockHash, Height)>,
    reason: &str,
) -> SolveView {
    SolveView {
        outcome,
        block_hash: block.map(|(hash, _)| hash),
        height: block.map(|(_, height)| height),
        reason: Some(reason.to_owned()),
    }
}

fn template_view(
    id: &str,
    base: &TemplateBase,
    block: &Block,
    payout: U256,
    now: UnixMillis,
) -> TemplateView {
    let target = Target::from_compact(base.bits).map_or(U256::ZERO, Target::to_number);
    TemplateView {
        template_id: id.to_owned(),
        height: base.height,
        parent: base.parent,
        bits: base.bits,
        target: target.into(),
        commitment: synod_types::codec::encode(&block.commitment).into(),
        header: block.header.to_bytes().into(),
        min_time: block.header.time,
        max_time: block.header.time,
        expires_at: now.0.saturating_add(TEMPLATE_LIFETIME_MS),
        transactions: u32::try_from(block.transactions.len()).unwrap_or(u32::MAX),
        pays: payout,
        reward_to: block.commitment.fee_recipient,
    }
}

/// Returns the amount that a block pays its fee recipient: the reward plus the tips.
pub(super) fn miner_payout(reward: U256, base_fee: u128, receipts: &[synod_types::Receipt]) -> U256 {
    receipts.iter().fold(reward, |sum, receipt| {
        let tip = U256::from(receipt.effective_fee.saturating_sub(base_fee));
        sum.saturating_add(tip.saturating_mul(U256::from(receipt.gas_used.0)))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::unmined_block;

    fn base(block: &Block) -> TemplateBase {
        let parent = block.header.parent;
        let bits = block.header.bits;
        TemplateBase { parent, height: block.height(), bits, earliest: block.header.time }
    }

    #[test]
    fn pow_11_a_miner_whose_template_is_of_an_older_tip_does_not_wait_for_the_next_change() {
        let mut templates = IssuedTemplates::default();
        let block = unmined_block();
        let parent = block.header.parent;
        let id = templates.issue(&base(&block), block, U256::ZERO, UnixMillis(0)).template_id;
        let moved = BlockHash(synod_types::B256::repeat_byte(1));
        assert!(templates.should_long_poll(&id, Some(parent)));
        assert!(!templates.should_long_poll(&id, Some(moved)));
        assert!(!templates.should_long_poll("of an earlier run", Some(parent)));
        assert!(
            templates.should_long_poll("of an earlier run", None),
            "while the node synchronises there is no template"
        );
    }

    #[test]
    fn pow_11_solutions_are_checked_in_order_and_only_one_is_accepted_per_tip() {
        let mut templates = IssuedTemplates::default();
        let block = unmined_block();
        let parent = block.header.parent;
        let time = block.header.time;
        let id = templates.issue(&base(&block), block, U256::ZERO, UnixMillis(0)).template_id;
        let moved = BlockHash(synod_types::B256::repeat_byte(1));
        let mut outcome = |id: &str, (extra_nonce, time, nonce): (u64, u32, u32), tip, now| {
            let solution = SubmittedSolution { extra_nonce, time, nonce };
            let (view, body) = templates.check_solution(id, solution, tip, UnixMillis(now));
            assert_eq!(body.is_some(), view.outcome == SolveOutcome::Accepted);
            view.outcome
        };
        assert_eq!(outcome("another", (0, time, 0), parent, 0), SolveOutcome::Stale);
        assert_eq!(outcome(&id, (0, time, 0), moved, 0), SolveOutcome::Stale);
        assert_eq!(outcome(&id, (0, time + 1, 0), parent, 0), SolveOutcome::Wrong);
        // With this target every second nonce is a solution.
        let mut nonces = 0..64;
        let (solved, _) = nonces
            .by_ref()
            .map(|nonce| (nonce, outcome(&id, (7, time, nonce), parent, 0)))
            .find(|(_, outcome)| *outcome == SolveOutcome::Accepted)
            .expect("one solves");
        assert_eq!(outcome(&id, (7, time, solved), parent, 0), SolveOutcome::Duplicate);
        assert_eq!(outcome(&id, (7, time, solved), moved, 0), SolveOutcome::Stale);
        for nonce in nonces {
            assert_eq!(outcome(&id, (7, time, nonce), parent, TIP_RESERVATION_MS - 1), SolveOutcome::Stale);
        }
        let later = (solved + 1..64).map(|nonce| outcome(&id, (7, time, nonce), parent, TIP_RESERVATION_MS));
        assert!(
            later.collect::<Vec<_>>().contains(&SolveOutcome::Accepted),
            "the first did not become a block"
        );
    }

    #[test]
    fn an_undone_solution_can_be_submitted_again() {
        let mut templates = IssuedTemplates::default();
        let block = unmined_block();
        let parent = block.header.parent;
        let time = block.header.time;
        let id = templates.issue(&base(&block), block, U256::ZERO, UnixMillis(0)).template_id;
        let solution = |nonce| SubmittedSolution { extra_nonce: 7, time, nonce };
        let solve = |templates: &mut IssuedTemplates, nonce| {
            templates.check_solution(&id, solution(nonce), parent, UnixMillis(0)).0.outcome
        };
        let solved = (0..64).find(|nonce| solve(&mut templates, *nonce) == SolveOutcome::Accepted);
        let solved = solved.expect("one solves");
        templates.undo_solution(&id, solution(solved));
        assert_eq!(solve(&mut templates, solved), SolveOutcome::Accepted);
    }
}
