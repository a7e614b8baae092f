//! `synod chain diff` finds where two nodes' chains diverge, and which accounts differ.
//!
//! Each block contains its parent's hash, so two chains agree up to some height and differ above it. A binary
//! search finds that height. Equal blocks must produce equal states, so the command also compares the
//! accounts that the last common blocks touched.
//!
//! The search starts at the lowest height whose hash both nodes know, because either may have pruned older blocks.
//!
//! A comparison takes many requests, and a node can reorganise or prune between any two of them. The command then
//! discards the comparison, and starts again from the nodes' new status.

mod compared_node;

use std::collections::BTreeSet;
use std::{cmp, fmt};

use clap::Args;
use serde::Serialize;
use synod_api::codes;
use synod_api::types::{AccountView, BlockView, Cursor};
use synod_client::failure::{Exit, Failure, Outcome};
use synod_types::address::format_address;
use synod_types::amount::format_syn;
use synod_types::{Address, B256, Height};
use synod_wallet::payments::draft::Wei;

use self::compared_node::{CompareError, ComparedNode};
use crate::context::Context;
use crate::output::{count, row};

/// The maximum number of accounts that are compared between the two nodes.
const ACCOUNTS_LOOKED_AT: usize = 1_000;
/// The maximum number of comparisons, if changes of a chain keep interrupting them.
const ATTEMPTS: usize = 5;

/// Find the first block or account in which two nodes differ
///
/// Exit code 0 means that the chains are equal or that one extends the other. Exit code 1 means that the
/// chains diverge, or that they cannot be compared; under proof of work, a fork resolves itself. Exit code 6
/// means that equal blocks produced different account states, so one of the nodes is faulty.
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
    /// The node that no longer has the state of the last common block, if no accounts were compared for that reason.
    state_pruned_by: Option<String>,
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

impl Diff {
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        let mut left = ComparedNode::new(&self.left, context)?;
        let mut right = ComparedNode::new(&self.right, context)?;
        if left.status.genesis_hash != right.status.genesis_hash {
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

fn compare_with_retries(left: &mut ComparedNode, right: &mut ComparedNode) -> Outcome<Difference> {
    let mut attempt = 1;
    loop {
        match compare(left, right) {
            Ok(found) => return Ok(found),
            Err(CompareError::Transient(_)) if attempt < ATTEMPTS => attempt += 1,
            Err(CompareError::Transient(failure) | CompareError::Permanent(failure)) => return Err(failure),
        }
        left.refresh_status()?;
        right.refresh_status()?;
    }
}

fn compare(left: &ComparedNode, right: &ComparedNode) -> Result<Difference, CompareError> {
    let common = last_common_block(left, right)?;
    let first_left = left.first_block_after(common.height)?;
    let first_right = right.first_block_after(common.height)?;
    let parted = first_left.is_some() && first_right.is_some();
    // If the chains diverge, compare the states at the two tips. Otherwise compare them at the last common
    // block.
    let (at_left, at_right) = if parted { (left.tip(), right.tip()) } else { (common, common) };
    let sides = [(left, at_left.height), (right, at_right.height)];
    let state_pruned_by = sides.iter().find(|(side, height)| side.has_pruned_state_at(*height));
    let mut touched = BTreeSet::new();
    if state_pruned_by.is_none() {
        let first = if parted { Height(common.height.0 + 1) } else { Height(0) };
        for (side, last) in sides {
            touched.append(&mut side.accounts_touched_in(first, last)?);
        }
    }
    let touched: Vec<Address> = touched.into_iter().take(ACCOUNTS_LOOKED_AT).collect();
    let mut accounts = Vec::new();
    for address in &touched {
        let left = Holding::from(left.account_at(*address, at_left)?);
        let right = Holding::from(right.account_at(*address, at_right)?);
        if left != right {
            accounts.push(DifferentAccount { address: format_address(address), left, right });
        }
    }
    left.require_same_branch()?;
    right.require_same_branch()?;
    Ok(Difference {
        agree: !parted && accounts.is_empty(),
        common: CommonBlock { height: common.height, hash: common.hash.to_string() },
        left: Tip::new(left, first_left.as_ref()),
        right: Tip::new(right, first_right.as_ref()),
        first_different_fields: first_left
            .zip(first_right)
            .map_or_default(|(left_block, right_block)| differing_fields(&left_block, &right_block)),
        accounts_compared: touched.len(),
        accounts,
        state_pruned_by: state_pruned_by.map(|(side, _)| side.name.clone()),
    })
}

/// Returns the highest block that both nodes have in common, which may be the genesis block.
fn last_common_block(left: &ComparedNode, right: &ComparedNode) -> Result<Cursor, CompareError> {
    let most_pruned = cmp::max_by_key(left, right, |side| side.base());
    let shortest = cmp::min_by_key(left, right, |side| side.tip().height);
    let base = most_pruned.base();
    if shortest.tip().height < base {
        return Err(CompareError::Permanent(no_overlap(most_pruned, shortest)));
    }
    let mut low = base.0;
    let mut high = shortest.tip().height.0;
    while low < high {
        let middle = low + (high - low).div_ceil(2);
        if left.hash_at(Height(middle))? == right.hash_at(Height(middle))? {
            low = middle;
        } else {
            high = middle - 1;
        }
    }
    let common = Cursor { height: Height(low), hash: left.hash_at(Height(low))? };
    // The search has only assumed that the chains agree at the base. That is certain only for the genesis.
    if common.height == base && base > Height(0) && right.hash_at(base)? != common.hash {
        return Err(CompareError::Permanent(pruned_fork(most_pruned)));
    }
    Ok(common)
}

fn no_overlap(pruned: &ComparedNode, lagging: &ComparedNode) -> Failure {
    let message = format!(
        "the chains cannot be compared: {} has pruned the blocks up to {}, and the chain of {} ends at block {}",
        pruned.name,
        pruned.base(),
        lagging.name,
        lagging.tip().height
    );
    Failure::failed(codes::PRUNED, message).hint(format!(
        "wait until {name} has caught up, or compare {name} with a node that has the whole chain",
        name = lagging.name
    ))
}

fn pruned_fork(pruned: &ComparedNode) -> Failure {
    let message = format!(
        "the chains diverge at block {} or earlier, but {} has pruned those blocks",
        pruned.base(),
        pruned.name
    );
    Failure::failed(codes::CHAINS_DIFFER, message)
        .hint("to find the first block that differs, compare two nodes that have the whole chain, one from each side")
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

impl Tip {
    fn new(side: &ComparedNode, first_own_block: Option<&BlockView>) -> Self {
        Self {
            node: side.name.clone(),
            height: side.tip().height,
            hash: side.tip().hash.to_string(),
            first_own_block: first_own_block.map(|block| block.hash.to_string()),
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
        if let Some(node) = &self.state_pruned_by {
            let height = self.common.height;
            return write!(
                formatter,
                "no accounts were compared, because {node} has pruned the state at block {height}"
            );
        }
        // Every block touches at least its fee recipient.
        if self.accounts_compared == 0 {
            let height = self.common.height;
            return write!(
                formatter,
                "no accounts were compared, because neither node stores a block up to {height}"
            );
        }
        let differ = self.accounts.len();
        let compared = self.accounts_compared;
        let verb = if differ == 1 { "differs" } else { "differ" };
        write!(formatter, "{differ} of the {} in the last blocks {verb}", count(compared as u64, "account"))
    }
}
