//! `synod testnet mine`: produces blocks on an idle test network.
//!
//! Committee members do not propose payloads without transactions, so each of these blocks contains a
//! zero-value payment from a dev account to itself.

use std::fmt;
use std::time::{Duration, Instant};

use clap::Args;
use serde::Serialize;
use synod_api::codes;
use synod_api::types::{AccountView, ErrorCode, StatusView, TransactionStatus};
use synod_client::failure::{Exit, Failure, Outcome};
use synod_files::keyfile::AccountKey;
use synod_types::U256;
use synod_types::address::address_of;
use synod_types::amount::SYN;
use synod_types::test_accounts::{DEV_ACCOUNTS, dev_key};
use synod_wallet::home::locks;
use synod_wallet::payments::draft::Unsigned;
use synod_wallet::payments::engine::Signed;
use synod_wallet::payments::record::Call;
use synod_wallet::payments::signing;
use synod_wallet::payments::store::Store;
use synod_wallet::text::progress_bar;

use super::payer::select_dev_account;
use crate::client::{CallError, interrupt};
use crate::context::{Context, Session};
use crate::mining::on_demand;
use crate::output::{count, escape_line};
use crate::wallet::fees::{FeeOptions, TRANSFER_GAS};

/// The maximum number of blocks that one command may request.
const MOST: u64 = 100_000;
/// The interval between polls for a new block on a network with validators, where a block takes only a few
/// milliseconds.
const COMMITTEE_LOOK: Duration = Duration::from_millis(2);
/// The polling interval while waiting for a mined block.
const MINED_LOOK: Duration = Duration::from_millis(100);
/// How long a node may take to fetch the blocks of the others. In a partition, it never does.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(10);
/// The timeout for a committee to produce one block.
const TIMEOUT: Duration = Duration::from_mins(1);

/// Produce blocks on an idle network
///
/// An idle committee produces no blocks, so a tool that waits for several confirmations would wait forever.
/// Under a committee, each new block contains a zero-value payment from a dev account to itself. Under proof
/// of work, this command waits until the miners have found the requested number of blocks. If no node mines
/// (`--mine 0`), the command mines the blocks itself. With test controls, the blocks contain the transactions
/// that the gateway holds.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  synod testnet mine 5")]
pub(crate) struct Mine {
    /// Number of blocks
    #[arg(default_value_t = 1, allow_negative_numbers = true, value_parser = clap::value_parser!(u64).range(1..=MOST))]
    blocks: u64,
}

impl Mine {
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        let session = context.read_only_session()?;
        interrupt::start_catching_signals();
        let height = if session.status.testnet && mine_at_gateway(&session, context, self.blocks)? {
            session.node.status()?.head.height.0
        } else if session.network_has_committee() {
            produce_committee_blocks(&session, context, self.blocks)?
        } else {
            wait_for_mined_blocks(&session, context, self.blocks)?
        };
        context.output.result(&BlocksReport { blocks: self.blocks, height });
        Ok(())
    }
}

/// Asks a gateway for the blocks. Returns false if the session's node is no gateway.
fn mine_at_gateway(session: &Session, context: &Context, blocks: u64) -> Outcome<bool> {
    let _progress = context.output.progress("mining");
    match session.node.mine_at_gateway(blocks) {
        Err(CallError::Refused(refusal)) if refusal.code == ErrorCode::MethodNotFound => Ok(false),
        mined => Ok(mined.map(|()| true)?),
    }
}

/// Sends zero-value payments until the chain has grown by `blocks`. Returns the new height.
fn produce_committee_blocks(session: &Session, context: &Context, blocks: u64) -> Outcome<u64> {
    context.lock_wallet_records()?;

    // Skip accounts with pending transactions, which would block the new payments.
    let fits =
        |account: &AccountView| account.balance >= U256::from(SYN) && account.pending_nonce == account.nonce;
    // Start from the last dev account, because users tend to use the first ones.
    let key = dev_key(select_dev_account(session, (0..DEV_ACCOUNTS).rev(), fits)?);
    let address = address_of(&key.public());
    let key = AccountKey::Native(key);
    let wallet = context.wallet_directory()?;
    let lock = locks::lock(&wallet, &session.network, address, &session.node, &context.output)?;
    let account = session.node.account(address)?;
    let mut used = account.pending_nonce..account.pending_nonce;
    let height = send_empty_payments(session, context, &key, &account, blocks, &mut used.end);
    // A damaged journal must not keep the network from producing blocks. Its account's next payment reports it.
    if let Ok(mut store) = Store::open(&wallet, &session.network, address, &lock) {
        store.record_filler_nonces(used)?;
    }
    height
}

/// Sends the payments one by one, and advances `next_nonce` past each. Returns the new height.
fn send_empty_payments(
    session: &Session,
    context: &Context,
    key: &AccountKey,
    account: &AccountView,
    blocks: u64,
    next_nonce: &mut u64,
) -> Outcome<u64> {
    let begin = account.height.0;
    let mut height = begin;
    let progress = context.output.progress(progress_bar(0, blocks, "block"));
    while height < begin + blocks {
        let fees = FeeOptions::default().decide(Some(&session.node.fees()?), TRANSFER_GAS)?;
        let payment = Unsigned::new(account.address, *next_nonce, Call::empty(account.address), &fees);
        let record = signing::sign(payment, &session.network, key)?;
        session.node.submit(&record.raw)?;
        *next_nonce += 1;
        height = wait_until_final(session, &record)?;
        progress.set_message(progress_bar(height.saturating_sub(begin), blocks, "block"));
    }
    Ok(height)
}

/// Waits until a payment is final. Returns the height of its block.
fn wait_until_final(session: &Session, record: &Signed) -> Outcome<u64> {
    let begun = Instant::now();
    loop {
        let view = session.node.transaction(record.id)?;
        if let (TransactionStatus::Included, true, Some(height)) = (view.status, view.settled, view.height) {
            return Ok(height.0);
        }
        if begun.elapsed() > TIMEOUT {
            let message = format!("no block was produced for {} s", TIMEOUT.as_secs());
            return Err(Failure::new(Exit::Indeterminate, codes::NO_BLOCK, message)
                .hint("run `synod doctor` to find the cause")
                .details(serde_json::json!({"id": record.id.to_string()})));
        }
        session.node.pause(COMMITTEE_LOOK)?;
    }
}

/// Waits until the chain has grown by `blocks`, and mines them if no node does. Returns the new height.
fn wait_for_mined_blocks(session: &Session, context: &Context, blocks: u64) -> Outcome<u64> {
    let nodes = context.testnet_statuses(&session.status)?;
    let is_on_demand = !nodes.is_empty() && nodes.iter().all(|node| node.mining.is_none());
    let begin = if is_on_demand {
        wait_until_caught_up(session, &nodes, context)?
    } else {
        session.status.head.height.0
    };
    let progress = context.output.progress(progress_bar(0, blocks, "block"));
    loop {
        let status = session.node.status()?;
        if let Some(ahead) = status.concerns.iter().find(|concern| concern.code == codes::CHAIN_TIME) {
            return Err(Failure::failed(codes::CHAIN_TIME, escape_line(&ahead.sentence))
                .hint(escape_line(&ahead.hint)));
        }
        let height = status.head.height.0;
        if height >= begin + blocks {
            return Ok(height);
        }
        progress.set_message(progress_bar(height.saturating_sub(begin), blocks, "block"));
        if is_on_demand {
            on_demand::try_mine_next_block(&session.node)?;
        } else {
            session.node.pause(MINED_LOOK)?;
        }
    }
}

/// Waits for the session's node to reach the height of the other `nodes`, and returns its height. A node that has just
/// started would otherwise extend a branch that the others have dropped.
fn wait_until_caught_up(session: &Session, nodes: &[StatusView], context: &Context) -> Outcome<u64> {
    let started = Instant::now();
    loop {
        let status = session.node.status()?;
        let Some(ahead) = nodes.iter().find(|node| node.head.height > status.head.height) else {
            return Ok(status.head.height.0);
        };
        if started.elapsed() > CATCH_UP_TIMEOUT {
            context.output.warning(format_args!(
                "{} is behind {}, so the new blocks form a separate branch",
                status.name, ahead.name
            ));
            return Ok(status.head.height.0);
        }
        session.node.pause(MINED_LOOK)?;
    }
}

#[derive(Serialize)]
struct BlocksReport {
    blocks: u64,
    height: u64,
}

impl fmt::Display for BlocksReport {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "✓ {}; the chain is at block {}", count(self.blocks, "new block"), self.height)
    }
}
