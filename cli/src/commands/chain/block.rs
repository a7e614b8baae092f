//! `synod chain block` fetches a block, verifies it and prints it.

use std::fmt;

use clap::Args;
use serde::Serialize;
use synod_api::types::{BlockReference, BlockTransactions, BlockView};
use synod_client::failure::Outcome;
use synod_client::{Check, Checked};
use synod_types::address::format_address;
use synod_types::amount::{format_gwei, format_syn};
use synod_types::{Position, U256};

use super::status::block_age;
use crate::client::checks::{CheckFlags, finality_or_not_checked, verification_note};
use crate::context::{Context, Reading, has_committee};
use crate::formats::describe_finality;

/// The maximum number of transactions listed in the text output. The JSON output lists all of them.
const LISTED: usize = 20;

/// Show a block
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  synod chain block\n  synod chain block 17 --full --json")]
pub(crate) struct Block {
    /// Block to show: latest, safe, settled, genesis, a height, or a hash
    #[arg(default_value = "latest")]
    reference: BlockReference,
    /// Show full transactions instead of their ids
    #[arg(long)]
    full: bool,
    #[command(flatten)]
    checks: CheckFlags,
}

/// The output of `synod chain block`: the node's response and the result of verifying it.
#[derive(Debug, Serialize)]
struct BlockReport {
    #[serde(flatten)]
    block: BlockView,
    #[serde(flatten)]
    check: Check,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    warnings: Vec<String>,
    #[serde(skip)]
    has_committee: bool,
    #[serde(skip)]
    ahead_ms: u64,
}

impl Block {
    pub(super) fn run(&self, context: &Context) -> Outcome<()> {
        let Reading { node, status, unpinned } = context.open_reading_at_highest_node()?;
        let Checked { value: block, check } = node.checked_block(self.reference, self.full)?;
        let check = unpinned.unwrap_or(check);
        context.checking.require_proof_if_checked(&check)?;
        context.output.result(&BlockReport {
            block,
            check,
            warnings: node.take_warnings(),
            has_committee: has_committee(&status),
            ahead_ms: status.ahead_ms(),
        });
        Ok(())
    }
}

impl fmt::Display for BlockReport {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { block, check, has_committee, ahead_ms, .. } = self;
        let commitment = &block.commitment;
        let depth = match block.depth {
            0 => "not on the best chain".to_owned(),
            depth => finality_or_not_checked(describe_finality(depth, block.settled, *has_committee), check),
        };
        writeln!(formatter, "block {}, {depth}, {}", block.height, block_age(block.time, *ahead_ms))?;
        writeln!(formatter, "  hash     {}", block.hash)?;
        writeln!(formatter, "  parent   {}", block.header.parent)?;
        if *has_committee {
            writeln!(formatter, "  proposer {}", format_address(&commitment.proposer))?;
            writeln!(formatter, "  fees to  {}", format_address(&commitment.fee_recipient))?;
        } else {
            writeln!(formatter, "  miner    {}", format_address(&commitment.fee_recipient))?;
            writeln!(formatter, "  reward   {} SYN", format_syn(block.reward))?;
        }
        let used = commitment.gas_used;
        let limit = commitment.gas_limit;
        let base_fee = format_gwei(U256::from(commitment.base_fee));
        writeln!(formatter, "  gas      {used} of {limit}, base fee {base_fee} gwei")?;
        writeln!(formatter, "  size     {} bytes", block.size)?;
        writeln!(formatter, "  state    {}", commitment.state_root)?;
        if *has_committee {
            let Position { epoch, slot } = commitment.position;
            writeln!(formatter, "  slot     {slot} of epoch {epoch}")?;
        } else {
            writeln!(formatter, "  bits     {:#010x}, nonce {}", block.header.bits, block.header.nonce)?;
        }
        match &block.transactions {
            BlockTransactions::Ids(ids) => {
                write_transaction_list(formatter, ids.iter().map(ToString::to_string))
            }
            BlockTransactions::Full(whole) => write_transaction_list(
                formatter,
                whole.iter().map(|transaction| {
                    let to =
                        transaction.to.map_or_else(|| "a new contract".to_owned(), |to| format_address(&to));
                    format!(
                        "{}  {} SYN  {} -> {to}",
                        transaction.id,
                        format_syn(transaction.value),
                        format_address(&transaction.sender)
                    )
                }),
            ),
        }?;
        formatter.write_str(&verification_note(check))
    }
}

fn write_transaction_list(
    formatter: &mut fmt::Formatter<'_>,
    lines: impl ExactSizeIterator<Item = String>,
) -> fmt::Result {
    let count = lines.len();
    write!(formatter, "  {count} transaction{}", if count == 1 { "" } else { "s" })?;
    for line in lines.take(LISTED) {
        write!(formatter, "\n    {line}")?;
    }
    if count > LISTED {
        write!(formatter, "\n    and {} more; --json shows all", count - LISTED)?;
    }
    Ok(())
}
