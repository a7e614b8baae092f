//! `synod testnet reorg` replaces the last blocks of a mined test network with a heavier branch.
//!
//! Each block of the new branch has the time of the block that it replaces. The difficulty depends only on heights
//! and times, so both branches have equal work, and one further block always decides for the new branch.
//!
//! The rewards of the new branch go to `dev9`, as do those of `synod testnet mine`.

use std::fmt;
use std::time::{Duration, Instant};

use clap::Args;
use serde::Serialize;
use synod_api::codes;
use synod_api::types::{BlockReference, BlockTransactions, BlockView, StatusView, TransactionStatus, text};
use synod_client::failure::{Failure, Outcome};
use synod_node::rival::RivalBranch;
use synod_testnet::error::TestnetError;
use synod_testnet::folder::Endpoint;
use synod_testnet::network::Testnet;
use synod_testnet::process;
use synod_testnet::rival::RivalNode;
use synod_types::{B256, BlockHash, Height, TransactionId, UnixMillis};
use synod_wallet::text::progress_bar;

use super::nodes::{self, query_all_statuses, rpc_location};
use crate::client::{Node, interrupt};
use crate::context::Context;
use crate::mining::on_demand;
use crate::output::{count, row};
use crate::testnet_errors::{reset_hint, to_failure};

/// The maximum depth. Nodes can report the events of this many blocks as removed.
const MAX_DEPTH: u64 = 1_000;
/// How long the nodes may take to agree on their tip before the reorganisation.
const AGREEMENT_TIMEOUT: Duration = Duration::from_secs(15);
/// How long the nodes may take to switch to the new branch.
const SWITCH_TIMEOUT: Duration = Duration::from_mins(2);
const POLL: Duration = Duration::from_millis(50);

/// Replace the last blocks with a heavier branch
///
/// Mines a competing branch of empty blocks, offers it to the nodes as a peer would, and waits until every running
/// node has switched to it. The dropped transactions stay pending until `synod testnet mine`.
///
/// The network must use proof of work and mine on demand (--ordering pow --mine 0).
#[derive(Debug, Args)]
#[command(
    after_help = "Example:\n  synod testnet up --ordering pow --mine 0\n  synod testnet mine 5\n  synod testnet reorg --depth 3"
)]
pub(crate) struct Reorg {
    /// Number of blocks to drop
    #[arg(long, value_name = "BLOCKS", default_value_t = 1, allow_negative_numbers = true, value_parser = clap::value_parser!(u64).range(1..=MAX_DEPTH))]
    depth: u64,
}

/// The output of `synod testnet reorg`.
#[derive(Serialize)]
struct ReorgReport {
    depth: u64,
    /// The height of the last block that both branches share.
    fork_height: u64,
    height: u64,
    #[serde(with = "text")]
    hash: BlockHash,
    /// The names of the nodes that have switched.
    nodes: Vec<String>,
    dropped_blocks: Vec<DroppedBlock>,
}

#[derive(Serialize)]
struct DroppedBlock {
    height: Height,
    #[serde(with = "text")]
    hash: BlockHash,
    /// The hash in the byte order of the `eth_*` methods.
    ethereum_hash: B256,
    transactions: Vec<DroppedTransaction>,
}

#[derive(Serialize)]
struct DroppedTransaction {
    #[serde(with = "text")]
    id: TransactionId,
    status: TransactionStatus,
}

impl Reorg {
    pub(super) fn run(self, testnet: &Testnet, context: &Context) -> Outcome<()> {
        let running = running_nodes(testnet, context)?;
        let rival = RivalNode::create(testnet).map_err(to_failure)?;
        let statuses = wait_for_common_tip(&running, context)?;
        let tip = &statuses[0].head;
        let fork_height =
            tip.height.0.checked_sub(self.depth).ok_or_else(|| self.too_deep_failure(tip.height))?;
        let Some(source) = statuses.iter().position(|status| status.base_height == Height(0)) else {
            return Err(Failure::failed(
                codes::PRUNED,
                "the competing branch needs the whole chain, but every node has pruned it",
            )
            .hint(reset_hint("--ordering pow --mine 0")));
        };
        let node = client(&running[source], context)?;
        let block_at =
            |height| node.block(BlockReference::Height(Height(height)), false).map_err(Failure::from);
        let dropped: Vec<BlockView> =
            (fork_height + 1..=tip.height.0).map(block_at).collect::<Outcome<_>>()?;

        let progress = context.output.progress("copying the chain up to the fork");
        let branch = rival.fork(&running[source], Height(fork_height)).map_err(to_failure)?;
        drop(progress);
        interrupt::start_catching_signals();
        let hash = mine_branch(branch, &dropped, &node, context)?;
        if node.status()?.head.hash != tip.hash {
            return Err(Failure::failed(
                codes::STILL_MINING,
                "the chain grew while the competing branch was mined, so nothing was changed",
            )
            .hint("stop the other miner, and try again"));
        }
        let height = tip.height.0 + 1;
        rival
            .serve_during(&running, || wait_for_block(&running, Height(height), hash, context))
            .map_err(to_failure)??;

        context.output.result(&ReorgReport {
            depth: self.depth,
            fork_height,
            height,
            hash,
            nodes: running.into_iter().map(|node| node.name).collect(),
            dropped_blocks: dropped
                .iter()
                .map(|block| DroppedBlock::of(block, &node))
                .collect::<Outcome<_>>()?,
        });
        Ok(())
    }

    fn too_deep_failure(&self, height: Height) -> Failure {
        let message =
            format!("cannot drop {}, because the chain ends at block {height}", count(self.depth, "block"));
        Failure::usage(codes::TOO_DEEP, message)
            .hint(format!("add blocks with `synod testnet mine {}`", self.depth - height.0))
    }
}

/// Returns the running nodes of a mined network, and warns about the stopped ones.
fn running_nodes(testnet: &Testnet, context: &Context) -> Outcome<Vec<Endpoint>> {
    let endpoints = testnet.endpoints().map_err(to_failure)?;
    if !endpoints.has_miners() {
        return Err(Failure::failed(
            codes::NO_MINING,
            "a committee orders this network, and its blocks are final",
        )
        .hint(format!("for a mined network, {}", reset_hint("--ordering pow --mine 0"))));
    }
    let (running, stopped): (Vec<_>, Vec<_>) =
        endpoints.nodes.into_iter().partition(|node| process::running_pid(node).is_some());
    if running.is_empty() {
        return Err(to_failure(TestnetError::NotRunning));
    }
    for node in stopped {
        context.output.warning(format_args!("{} is stopped, and will switch when it starts", node.name));
    }
    Ok(running)
}

/// Returns the nodes' statuses once they all have the same tip.
fn wait_for_common_tip(running: &[Endpoint], context: &Context) -> Outcome<Vec<StatusView>> {
    let started = Instant::now();
    loop {
        let responses = running.iter().zip(query_all_statuses(running, nodes::TIMEOUT, context)?);
        let statuses = responses
            .map(|(node, response)| response.map_err(|error| Failure::from(error).with_location(&node.name)));
        let statuses: Vec<StatusView> = statuses.collect::<Outcome<_>>()?;
        if let Some(miner) = statuses.iter().find(|status| status.mining.is_some()) {
            let message = format!("{} mines continuously, and would race the competing branch", miner.name);
            return Err(Failure::failed(codes::STILL_MINING, message)
                .hint(format!("for a network that mines on demand, {}", reset_hint("--mine 0"))));
        }
        if statuses.iter().all(|status| status.head.hash == statuses[0].head.hash) {
            return Ok(statuses);
        }
        if started.elapsed() > AGREEMENT_TIMEOUT {
            return Err(Failure::failed(codes::DIFFERENT_TIPS, "the nodes do not have the same latest block")
                .hint("end any partition with `synod testnet fault heal`, and break a tie with `synod testnet mine`"));
        }
        std::thread::sleep(POLL);
    }
}

/// Mines a replacement for each dropped block, and one block more. Returns the hash of that last block.
fn mine_branch(
    mut branch: RivalBranch,
    dropped: &[BlockView],
    node: &Node,
    context: &Context,
) -> Outcome<BlockHash> {
    let reward_to = on_demand::reward_account();
    let mut append = |time, bits| -> Outcome<BlockHash> {
        let block = on_demand::add_proof_of_work(branch.empty_block(time, bits, reward_to))?;
        branch.append(&block).map_err(|error| to_failure(TestnetError::Rival(error.to_string())))?;
        Ok(block.hash())
    };
    let total = dropped.len() as u64 + 1;
    let progress = context.output.progress(progress_bar(0, total, "block"));
    for (done, block) in (1..).zip(dropped) {
        append(block.time, block.header.bits)?;
        progress.set_message(progress_bar(done, total, "block"));
    }
    let next = node.template(reward_to, None)?;
    append(UnixMillis(u64::from(next.min_time) * 1000), next.bits)
}

fn wait_for_block(running: &[Endpoint], height: Height, hash: BlockHash, context: &Context) -> Outcome<()> {
    let _progress = context.output.progress("waiting for the nodes to switch");
    let started = Instant::now();
    for endpoint in running {
        let node = client(endpoint, context)?;
        // A proof is made only after the node has committed its blocks and returned the dropped transactions to its mempool.
        while !node.block(BlockReference::Height(height), false).is_ok_and(|block| block.hash == hash)
            || node.proof(on_demand::reward_account()).is_err()
        {
            if started.elapsed() > SWITCH_TIMEOUT {
                return Err(Failure::failed(
                    codes::TOO_SLOW,
                    format!("{} has not switched to the new branch", endpoint.name),
                )
                .hint(format!("`synod testnet logs {}` may show why", endpoint.name)));
            }
            node.pause(POLL)?;
        }
    }
    Ok(())
}

fn client(endpoint: &Endpoint, context: &Context) -> Outcome<Node> {
    Ok(Node::new(rpc_location(endpoint)?.with_access(&context.access)?))
}

impl DroppedBlock {
    fn of(block: &BlockView, node: &Node) -> Outcome<Self> {
        let mut transactions = Vec::new();
        if let BlockTransactions::Ids(ids) = &block.transactions {
            for &id in ids {
                transactions.push(DroppedTransaction { id, status: node.transaction(id)?.status });
            }
        }
        Ok(Self { height: block.height, hash: block.hash, ethereum_hash: block.hash.0, transactions })
    }
}

impl fmt::Display for ReorgReport {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut pending: u64 = 0;
        for block in &self.dropped_blocks {
            row!(formatter, "dropped block {}  {}", block.height, block.hash)?;
            for DroppedTransaction { id, status } in &block.transactions {
                pending += u64::from(*status == TransactionStatus::Pending);
                let outcome = match status {
                    TransactionStatus::Pending => "pending",
                    TransactionStatus::Included => "already in a new block",
                    _ => "not back in the mempool; send it again",
                };
                row!(formatter, "  transaction {id}  {outcome}")?;
            }
        }
        let nodes = count(self.nodes.len() as u64, "node");
        write!(
            formatter,
            "✓ {nodes} switched to a branch from block {}; the chain is at block {}",
            self.fork_height, self.height
        )?;
        if pending > 0 {
            write!(
                formatter,
                "\n  run `synod testnet mine` to include {}",
                count(pending, "pending transaction")
            )?;
        }
        Ok(())
    }
}
