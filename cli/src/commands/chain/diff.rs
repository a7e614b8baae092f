//! `synod chain diff` finds where two nodes' chains diverge, and which accounts differ.
//!
//! Each block contains its parent's hash, so two chains agree up to some height and differ above it. A binary
//! search finds that height. Equal blocks must produce equal states, so the command also compares the
//! accounts that the last common blocks touched.
//!
//! A comparison takes many requests, and a proof-of-work node can reorganise between any two of them. The command
//! therefore discards a comparison during which a node has left its branch, and starts again from the new tips.

use std::collections::BTreeSet;
use std::fmt;

use clap::Args;
use serde::Serialize;
use synod_api::codes;
use synod_api::types::{AccountView, BlockReference, BlockTransactions, BlockView, Cursor, ErrorCode};
use synod_types::address::format_address;
use synod_types::amount::format_syn;
use synod_types::{Address, B256, Height};

use crate::client::locate::locate_named;
use crate::client::{CallError, Node};
use crate::context::Context;
use crate::failure::{Exit, Failure, Outcome};
use crate::output::{count, row};
use crate::wallet::draft::Wei;

/// The number of recent blocks on each node that are scanned for accounts to compare.
const BLOCKS_LOOKED_AT: u64 = 32;
/// The maximum number of accounts that are compared between the two nodes.
const ACCOUNTS_LOOKED_AT: usize = 1_000;
/// The maximum number of comparisons, if reorganisations keep interrupting them.
const ATTEMPTS: usize = 5;

/// Find the first block or account in which two nodes differ
///
/// Exit code 0 means that the chains are equal or that one extends the other. Exit code 1 means that the
/// chains diverge; under proof of work, such a fork resolves itself. Exit code 6 means that equal blocks
/// produced different account states, so one of the nodes is faulty.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  synod chain diff node0 node3\n  synod chain diff http://127.0.0.1:8545 http://10.0.0.2:8545"
)]
pub(crate) struct Diff {
    /// First node: a local node name (node0, or just 0), or http://HOST:PORT
    left: String,
    /// Second node: a local node name, or http://HOST:PORT
    right: String,
}

/// The output of `synod chain diff`.
#[derive(Debug, Serialize)]
struct Difference {
    /// True if neither chain diverges from the other and all compared accounts are equal.
    agree: bool,
    common: CommonBlock,
    left: Tip,
    right: Tip,
    /// The names of the fields that differ between the two nodes' first blocks after the fork.
    first_different_fields: Vec<String>,
    accounts_compared: usize,
    accounts: Vec<DifferentAccount>,
}

#[derive(Debug, Serialize)]
struct CommonBlock {
    height: Height,
    hash: String,
}

#[derive(Debug, Serialize)]
struct Tip {
    node: String,
    height: Height,
    hash: String,
    /// The hash of this node's first block after the last common block.
    first_own_block: Option<String>,
}

#[derive(Debug, Serialize)]
struct DifferentAccount {
    address: String,
    left: Holding,
    right: Holding,
}

#[derive(Debug, PartialEq, Serialize)]
struct Holding {
    nonce: u64,
    balance: Wei,
    /// The account's mining rewards that cannot be spent yet and are excluded from its balance. After a fork,
    /// these rewards are the first amounts to differ between the branches.
    immature: Wei,
    code_hash: Option<B256>,
}

/// One of the two compared nodes, with the chain tip that it had when the comparison started.
struct ComparedNode {
    name: String,
    node: Node,
    tip: Cursor,
}

/// The reason why a comparison has no result.
enum CompareError {
    /// A node has left the branch that was being compared.
    Reorganised,
    Call(CallError),
}

impl Diff {
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        let mut left = ComparedNode::new(&self.left, context)?;
        let mut right = ComparedNode::new(&self.right, context)?;
        let hashes = (left.node.status()?.genesis_hash, right.node.status()?.genesis_hash);
        if hashes.0 != hashes.1 {
            return Err(Failure::new(
                Exit::Verification,
                codes::WRONG_NETWORK,
                format!("{} and {} belong to different networks", left.name, right.name),
            ));
        }
        let progress = context.output.progress("comparing blocks");
        let found = compare_with_retries(&mut left, &mut right)?;
        drop(progress);
        context.output.result(&found);
        match (found.has_diverged(), found.agree) {
            (_, true) => Ok(()),
            (true, false) => Err(Failure::failed(
                codes::CHAINS_DIFFER,
                format!("the chains diverge after block {}", found.common.height),
            )
            .hint("under proof of work, the nodes agree on the heavier chain once they are connected")),
            (false, false) => Err(Failure::new(
                Exit::Verification,
                codes::STATE_DIFFERS,
                "equal blocks led to different accounts, so one of the nodes is wrong",
            )
            .hint(
                "stop the faulty node, move its index/ directory away, and restart it; nothing is lost, because the \
                 node rebuilds its state from its blocks",
            )),
        }
    }
}

impl ComparedNode {
    fn new(text: &str, context: &Context) -> Outcome<Self> {
        let (name, located) = locate_named(text, &context.home()?, &context.access)?;
        let node = Node::new(located);
        let tip = fetch_tip(&node)?;
        Ok(Self { name, node, tip })
    }

    fn require_same_branch(&self) -> Result<(), CompareError> {
        if self.block(self.tip.height)?.hash != self.tip.hash {
            return Err(CompareError::Reorganised);
        }
        Ok(())
    }

    fn block(&self, height: Height) -> Result<BlockView, CompareError> {
        Ok(self.node.block(BlockReference::Height(height), false)?)
    }

    fn holding_at(&self, address: Address, block: Cursor) -> Result<Holding, CompareError> {
        let account = self.node.account_at(address, BlockReference::Height(block.height))?;
        // Without this check, an account from another branch would make a correct node look faulty. The check
        // of the tip is not enough, because the node may have returned to its first branch by then.
        if account.block_hash != block.hash {
            return Err(CompareError::Reorganised);
        }
        Ok(account.into())
    }

    /// Returns the senders, recipients and fee recipients of this node's blocks at `heights`.
    fn accounts_touched_in(
        &self,
        heights: std::ops::RangeInclusive<u64>,
    ) -> Result<BTreeSet<Address>, CompareError> {
        let mut touched = BTreeSet::new();
        for height in heights {
            let block = self.node.block(BlockReference::Height(Height(height)), true)?;
            touched.insert(block.commitment.fee_recipient);
            if let BlockTransactions::Full(transactions) = block.transactions {
                touched.extend(
                    transactions
                        .iter()
                        .flat_map(|transaction| [Some(transaction.sender), transaction.to])
                        .flatten(),
                );
            }
        }
        Ok(touched)
    }

    fn first_block_after(&self, height: Height) -> Result<Option<BlockView>, CompareError> {
        (self.tip.height > height).then(|| self.block(Height(height.0 + 1))).transpose()
    }

    fn describe_tip(&self, first: Option<&BlockView>) -> Tip {
        Tip {
            node: self.name.clone(),
            height: self.tip.height,
            hash: self.tip.hash.to_string(),
            first_own_block: first.map(|block| block.hash.to_string()),
        }
    }
}

fn fetch_tip(node: &Node) -> Outcome<Cursor> {
    let head = node.status()?.head;
    Ok(Cursor { height: head.height, hash: head.hash })
}

fn compare_with_retries(left: &mut ComparedNode, right: &mut ComparedNode) -> Outcome<Difference> {
    for _ in 0..ATTEMPTS {
        match compare(left, right) {
            Ok(found) => return Ok(found),
            Err(CompareError::Call(error)) => return Err(error.into()),
            Err(CompareError::Reorganised) => {
                left.tip = fetch_tip(&left.node)?;
                right.tip = fetch_tip(&right.node)?;
            }
        }
    }
    let message = format!("a node's chain changed during each of {ATTEMPTS} comparisons");
    Err(Failure::failed(codes::BUSY, message).hint("try again; the nodes' logs show their reorganisations"))
}

fn compare(left: &ComparedNode, right: &ComparedNode) -> Result<Difference, CompareError> {
    let common = last_common_block(left, right)?;
    let first_left = left.first_block_after(common.height)?;
    let first_right = right.first_block_after(common.height)?;
    let parted = first_left.is_some() && first_right.is_some();
    // If the chains diverge, compare the states at the two tips. Otherwise compare them at the last common
    // block.
    let common_block = Cursor { height: common.height, hash: common.hash };
    let (at_left, at_right) = if parted { (left.tip, right.tip) } else { (common_block, common_block) };
    let mut touched = BTreeSet::new();
    for (side, at) in [(left, at_left.height), (right, at_right.height)] {
        let lowest = if parted { common.height.0 + 1 } else { at.0.saturating_sub(BLOCKS_LOOKED_AT) };
        touched
            .append(&mut side.accounts_touched_in(lowest.max(at.0.saturating_sub(BLOCKS_LOOKED_AT))..=at.0)?);
    }
    let touched: Vec<Address> = touched.into_iter().take(ACCOUNTS_LOOKED_AT).collect();
    let mut accounts = Vec::new();
    for address in &touched {
        let left = left.holding_at(*address, at_left)?;
        let right = right.holding_at(*address, at_right)?;
        if left != right {
            accounts.push(DifferentAccount { address: format_address(address), left, right });
        }
    }
    left.require_same_branch()?;
    right.require_same_branch()?;
    Ok(Difference {
        agree: !parted && accounts.is_empty(),
        common: CommonBlock { height: common.height, hash: common.hash.to_string() },
        left: left.describe_tip(first_left.as_ref()),
        right: right.describe_tip(first_right.as_ref()),
        first_different_fields: first_left
            .zip(first_right)
            .map(|(left_block, right_block)| differing_fields(&left_block, &right_block))
            .unwrap_or_default(),
        accounts_compared: touched.len(),
        accounts,
    })
}

/// Returns the highest block that both nodes have in common, which may be the genesis block.
fn last_common_block(left: &ComparedNode, right: &ComparedNode) -> Result<BlockView, CompareError> {
    let mut agreed = 0;
    let mut parted = left.tip.height.0.min(right.tip.height.0) + 1;
    while agreed + 1 < parted {
        let middle = agreed + (parted - agreed) / 2;
        let equal = left.block(Height(middle))?.hash == right.block(Height(middle))?.hash;
        if equal { agreed = middle } else { parted = middle }
    }
    left.block(Height(agreed))
}

/// Returns the names of the header and commitment fields that differ between two blocks.
fn differing_fields(left: &BlockView, right: &BlockView) -> Vec<String> {
    let value =
        |block: &BlockView| serde_json::json!({"header": block.header, "commitment": block.commitment});
    let left = value(left);
    let right = value(right);
    let mut names = Vec::new();
    for part in ["header", "commitment"] {
        let members = left[part].as_object().into_iter().flatten();
        let different =
            members.filter(|(name, value)| **value != right[part][name.as_str()] && *name != "raw");
        names.extend(different.map(|(name, _)| format!("{part}.{name}")));
    }
    names
}

impl From<CallError> for CompareError {
    fn from(error: CallError) -> Self {
        match error {
            // No request is for a height above the tip. But a node undoes its old branch before it executes the
            // new one, so its chain is shorter for a moment.
            CallError::Refused(refusal) if refusal.code == ErrorCode::NotFound => Self::Reorganised,
            error => Self::Call(error),
        }
    }
}

impl From<AccountView> for Holding {
    fn from(account: AccountView) -> Self {
        Self {
            nonce: account.nonce,
            balance: Wei(account.balance),
            immature: Wei(account.immature),
            code_hash: account.code_hash,
        }
    }
}

impl DifferentAccount {
    /// Describes each account field that differs between the two nodes.
    fn differences(&self) -> Vec<String> {
        let Self { left, right, .. } = self;
        let money = |amount: &Wei| format!("{} SYN", format_syn(amount.0));
        let code = |hash: &Option<B256>| hash.map_or_else(|| "none".to_owned(), |hash| hash.to_string());
        let sides = [
            ("nonce", left.nonce.to_string(), right.nonce.to_string()),
            ("balance", money(&left.balance), money(&right.balance)),
            ("immature", money(&left.immature), money(&right.immature)),
            ("code", code(&left.code_hash), code(&right.code_hash)),
        ];
        let differ = sides.into_iter().filter(|(_, left, right)| left != right);
        differ.map(|(what, left, right)| format!("{what} {left} and {right}")).collect()
    }
}

impl Difference {
    fn has_diverged(&self) -> bool {
        self.left.first_own_block.is_some() && self.right.first_own_block.is_some()
    }
}

impl fmt::Display for Difference {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        row!(formatter, "last common block {}  {}", self.common.height, self.common.hash)?;
        for tip in [&self.left, &self.right] {
            let own = tip.height.0.saturating_sub(self.common.height.0);
            match &tip.first_own_block {
                Some(first) => {
                    row!(
                        formatter,
                        "{} has {} of its own, starting at {first}",
                        tip.node,
                        count(own, "more block")
                    )?;
                }
                None => row!(formatter, "{} has no blocks of its own", tip.node)?,
            }
        }
        if !self.first_different_fields.is_empty() {
            row!(
                formatter,
                "the first blocks after the fork differ in {}",
                self.first_different_fields.join(", ")
            )?;
        }
        for account in &self.accounts {
            row!(formatter, "{}: {}", account.address, account.differences().join(", "))?;
        }
        let differ = self.accounts.len();
        let compared = self.accounts_compared;
        let verb = if differ == 1 { "differs" } else { "differ" };
        write!(formatter, "{differ} of the {} in the last blocks {verb}", count(compared as u64, "account"))
    }
}
