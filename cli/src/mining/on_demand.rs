//! Mines single blocks for test networks, on all cores and at normal priority, because the user is waiting.

use std::num::NonZero;
use std::sync::atomic::Ordering;
use std::sync::mpsc::sync_channel;
use std::time::Duration;

use synod_api::codes;
use synod_api::types::SolveOutcome;
use synod_client::failure::{Failure, Outcome};
use synod_miner::{Job, JobId, Kernel, MOST_THREADS, Miner, Report, Settings, Share, Solution};
use synod_types::address::address_of;
use synod_types::test_accounts::{DEV_ACCOUNTS, dev_key};
use synod_types::{Address, Block, Header, codec};

use super::job;
use crate::client::{CallError, Node, interrupt, is_transient};

/// The interval between checks for Ctrl-C, and between requests to a node that is not ready.
const POLL: Duration = Duration::from_millis(100);

/// Returns the account that gets the rewards. It is the last dev account, because users tend to use the first ones.
pub(crate) fn reward_account() -> Address {
    address_of(&dev_key(DEV_ACCOUNTS - 1).public())
}

/// Tries to mine the node's next block. The chain does not grow if the node is not ready, so check its height.
pub(crate) fn try_mine_next_block(node: &Node) -> Outcome<()> {
    let template = match node.template(reward_account(), None) {
        Err(CallError::Refused(refusal)) if is_transient(refusal.code) => {
            return node.pause(POLL).map_err(Failure::from);
        }
        template => template?,
    };
    let solution = search(job::of_template(&template, JobId(0), random_extra_nonce()?)?)?;
    let result = node.submit_solution(
        &template.template_id,
        solution.extra_nonce,
        solution.time_s(),
        solution.nonce(),
    )?;
    if result.outcome == SolveOutcome::Wrong {
        let reason = result.reason.unwrap_or_default();
        return Err(Failure::failed(
            codes::WRONG_SOLUTION,
            format!("the node rejected a solution: {reason}"),
        ));
    }
    Ok(())
}

/// Adds the proof of work to a block.
pub(crate) fn add_proof_of_work(mut block: Block) -> Outcome<Block> {
    let commitment = codec::encode(&block.commitment);
    let solution = search(job::of_header(
        block.header,
        block.header.bits,
        &commitment,
        JobId(0),
        random_extra_nonce()?,
    )?)?;
    block.commitment.extra_nonce = solution.extra_nonce;
    block.header = Header::from_bytes(&solution.header);
    Ok(block)
}

fn search(job: Job) -> Outcome<Solution> {
    let threads = std::thread::available_parallelism().map_or(1, NonZero::get).min(MOST_THREADS);
    let settings = Settings { kernel: Kernel::best(), threads, polite: false, share: Share::per_mille(1000) };
    let (sender, reports) = sync_channel(1);
    let miner = Miner::start(settings, move |report| drop(sender.try_send(report))).map_err(miner_failure)?;
    miner.search(job);
    while !interrupt::flag().load(Ordering::Relaxed) {
        match reports.recv_timeout(POLL) {
            Ok(Report::Solved(solution)) => return Ok(solution),
            Ok(Report::Exhausted(_)) => return Err(miner_failure("no nonce meets the block's target")),
            Err(_) => {}
        }
    }
    Err(CallError::Interrupted.into())
}

/// With a fixed start, the replacement for an empty block would be that same block.
fn random_extra_nonce() -> Outcome<u64> {
    Ok(getrandom::u64().map_err(miner_failure)? / 2)
}

fn miner_failure(error: impl std::fmt::Display) -> Failure {
    Failure::failed(codes::MINER, error.to_string())
}
