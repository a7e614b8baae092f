//! Makes blocks through the committee: for a transaction, on request, or to raise a balance.

use std::path::Path;

use alloy_primitives::{Address, B256, Bytes, U256};
use serde_json::{Value, json};
use synod_api::types::ErrorCode;
use synod_node::test_controls::{GivenBlocks, MAX_BLOCKS, decode_transaction};
use synod_node::test_time::{self, Jump};
use synod_types::ethereum::{EthereumKind, EthereumRequest, EthereumTransaction};
use synod_types::{Gas, Height, UnixMillis};

use super::clock::{Clock, check_range};
use super::held::{Held, as_call};
use super::members::{Head, Members};
use super::request::{Outcome, RpcError, decode, decode_number, quantity};
use crate::error::TestnetError;
use crate::folder::{file_error, read_json};
use crate::gateway_process;
use crate::plan::{self, reserve_key};

/// The maximum number of blocks that one call may ask for. The committee decides each of them.
const MAX_BLOCKS_PER_CALL: u64 = 100_000;
/// How far a block's time may be ahead of the nodes' clocks, in seconds. Members accept twice as much.
const CLOCK_LEAD_SECONDS: u64 = 5;
/// The gas limit of a transaction that names none, as on Hardhat Network.
const DEFAULT_GAS: u64 = 30_000_000;
/// The lowest gas limit of a contract call that follows held transactions, whose effects its estimate does not see.
const GAS_BEHIND_HELD: u64 = 1_000_000;
/// How often a transaction is proposed. A new leader, or a client of a node, may take its height with another block.
const ATTEMPTS: usize = 3;

/// The gateway's state that a snapshot includes.
#[derive(Debug, Clone, Default)]
pub(super) struct Pending {
    pub(super) clock: Clock,
    pub(super) held: Held,
}

/// The means to make blocks, which only one call has at a time.
pub(super) struct Miner<'a> {
    pub(super) root: &'a Path,
    pub(super) members: &'a Members,
    pub(super) pending: &'a mut Pending,
    pub(super) automine: bool,
}

/// A transaction that the gateway has accepted.
pub(super) struct Sent {
    pub(super) hash: B256,
    /// The error with which the transaction's simulation has reverted or halted.
    pub(super) failure: Option<RpcError>,
}

impl Miner<'_> {
    /// Has a node sign a transaction of one of Hardhat's accounts.
    pub(super) fn sign(&self, mut call: Value) -> Outcome<Bytes> {
        if call["nonce"].is_null() {
            let sender = decode(&call["from"])?;
            call["nonce"] = quantity(self.pending.held.next_nonce(sender, self.executed_nonce(sender)?));
        }
        // The node would estimate a missing limit, and reject a transaction that reverts.
        if call["gas"].is_null() {
            call["gas"] = quantity(self.default_gas(&call)?);
        }
        decode(&self.members.call("eth_signTransaction", json!([call]))?)
    }

    fn default_gas(&self, call: &Value) -> Outcome<u64> {
        let head = self.members.head()?;
        let highest = DEFAULT_GAS.min(head.gas_limit);
        if self.automine {
            return Ok(highest);
        }
        // The limits of a block's transactions add up, so only three with the highest limit would share a block.
        let estimate = self.simulate("eth_estimateGas", call, &head).and_then(|gas| decode_number(&gas));
        let estimate = estimate.map(|gas| self.pending.held.correct_estimate(call, gas));
        let has_data =
            ["data", "input"].iter().any(|field| call[field].as_str().is_some_and(|data| data != "0x"));
        let lowest = if has_data && !self.pending.held.is_empty() { GAS_BEHIND_HELD } else { 0 };
        Ok(estimate.map_or(highest, |gas| (gas * 2).max(lowest).min(highest).max(gas)))
    }

    /// Accepts a signed transaction. With automine, the transaction is in a block when this returns.
    pub(super) fn send(&mut self, raw: Bytes) -> Outcome<Sent> {
        let transaction = decode_transaction(raw)?;
        let hash = transaction.hash();
        let mut head = self.members.head()?;
        let failure = self.validate(&transaction, &head)?;
        self.pending.held.insert(transaction)?;
        if !self.automine {
            return Ok(Sent { hash, failure });
        }
        for _ in 0..ATTEMPTS {
            let parent_seconds = head.seconds;
            head = self.mine_held(&head).inspect_err(|_| {
                self.pending.held.remove(hash);
            })?;
            if self.pending.held.find(hash).is_none() {
                return Ok(Sent { hash, failure });
            }
            // A new leader's filler block has its parent's time. Any other empty block has rejected the transaction.
            if head.transactions.is_empty() && head.seconds > parent_seconds {
                break;
            }
        }
        self.pending.held.remove(hash);
        let message = "the committee has left the transaction out of its block; `synod chain rules` shows the limits and who may send";
        Err(RpcError::new(ErrorCode::NotPermitted, message))
    }

    /// Rejects a transaction that the next block could not include. Returns the error of its execution, if any.
    fn validate(&self, transaction: &EthereumTransaction, head: &Head) -> Outcome<Option<RpcError>> {
        let request = transaction.request();
        let nonce = request.nonce;
        let executed = self.executed_nonce(transaction.sender())?;
        let next = self.pending.held.next_nonce(transaction.sender(), executed);
        if nonce < executed {
            let message =
                format!("nonce too low: the next nonce is {executed}, and the transaction has {nonce}");
            return Err(RpcError::new(ErrorCode::NonceTooLow, message));
        }
        if nonce > next && self.automine {
            let message = format!(
                "nonce too high: the next nonce is {next}, and the transaction has {nonce}; transactions cannot be \
                 queued while automine is on"
            );
            return Err(RpcError::new(ErrorCode::NonceTooHigh, message));
        }
        // A simulation would take either value as missing, and so succeed.
        if request.gas_limit.0 == 0 {
            return Err(RpcError::new(ErrorCode::GasTooLow, "intrinsic gas too low: the gas limit is 0"));
        }
        if request.max_fee == 0
            && decode::<U256>(&self.members.call("eth_gasPrice", json!([]))?)? > U256::ZERO
        {
            let message =
                "max fee per gas less than block base fee: only a network with --free takes a fee of 0";
            return Err(RpcError::new(ErrorCode::FeeTooLow, message));
        }
        if request.gas_limit.0 > head.gas_limit {
            let message = format!("exceeds block gas limit: a block has {} gas", head.gas_limit);
            return Err(RpcError::new(ErrorCode::TooLarge, message));
        }
        match self.simulate("eth_call", &as_call(transaction), head) {
            Ok(_) => Ok(None),
            Err(error) if error.is_failed_execution() => Ok(Some(error)),
            Err(error) => Err(error),
        }
    }

    fn simulate(&self, method: &str, call: &Value, head: &Head) -> Outcome {
        let time = self.pending.clock.next_block(head.seconds, node_seconds(self.root));
        self.members.call(method, json!([call, "pending", null, { "time": quantity(time) }]))
    }

    fn executed_nonce(&self, sender: Address) -> Outcome<u64> {
        decode_number(&self.members.call("eth_getTransactionCount", json!([sender, "latest"]))?)
    }

    /// Makes `count` blocks. The blocks after the first follow at `interval` seconds.
    pub(super) fn mine(&mut self, count: u64, interval: Option<u64>) -> Outcome<()> {
        if count > MAX_BLOCKS_PER_CALL {
            let message =
                format!("one call makes at most {MAX_BLOCKS_PER_CALL} blocks, because no height is skipped");
            return Err(RpcError::new(ErrorCode::LimitExceeded, message));
        }
        let interval = interval.or(self.pending.clock.interval).unwrap_or(1).max(1);
        let mut head = self.members.head()?;
        let last_height = head.height + count;
        let first_time = self.pending.clock.next_block(head.seconds, node_seconds(self.root));
        check_range(first_time.saturating_add(interval.saturating_mul(count.saturating_sub(1))))?;
        let mut may_include_more = !self.pending.held.is_empty();
        while head.height < last_height {
            if may_include_more {
                head = self.mine_held(&head)?;
                may_include_more = !head.transactions.is_empty() && !self.pending.held.is_empty();
            } else {
                let time = self.pending.clock.next_block(head.seconds, node_seconds(self.root));
                let count = MAX_BLOCKS.min(last_height - head.height);
                head = self.propose(&head, time, count, interval, Vec::new())?;
                self.pending.clock.note_block(head.seconds, node_seconds(self.root))?;
            }
            if head.height < last_height {
                self.pending.clock.pin(head.seconds + interval, head.seconds)?;
            }
        }
        Ok(())
    }

    /// Makes one block with the held transactions, and returns it. Those that it leaves out stay held.
    fn mine_held(&mut self, head: &Head) -> Outcome<Head> {
        let time = self.pending.clock.next_block(head.seconds, node_seconds(self.root));
        let transactions = self.pending.held.in_block_order().into_iter().map(|held| held.raw().clone());
        let block = self.propose(head, time, 1, 1, transactions.collect())?;
        if block.seconds >= time {
            self.pending.clock.note_block(block.seconds, node_seconds(self.root))?;
        }
        for hash in &block.transactions {
            self.pending.held.remove(*hash);
        }
        Ok(block)
    }

    /// Raises a balance to `wanted` with a payment from the reserve. The payment's block has its parent's time, and
    /// leaves the clock and the held transactions alone.
    pub(super) fn raise_balance(&self, address: Address, wanted: U256) -> Outcome<()> {
        for _ in 0..ATTEMPTS {
            let balance: U256 = decode(&self.members.call("eth_getBalance", json!([address, "latest"]))?)?;
            if balance >= wanted {
                return Ok(());
            }
            let payment = self.reserve_payment(address, wanted - balance)?;
            let head = self.members.head()?;
            self.validate(&payment, &head).map_err(|mut error| {
                if error.is(ErrorCode::InsufficientFunds) {
                    error.message =
                        "the gateway can add at most 2^127 wei to all balances together".to_owned();
                }
                error
            })?;
            let block = self.propose(&head, head.seconds, 1, 1, vec![payment.raw().clone()])?;
            if block.transactions.contains(&payment.hash()) {
                return Ok(());
            }
        }
        Err(RpcError::new(
            ErrorCode::NotPermitted,
            "the committee has left the reserve's payment out of its block",
        ))
    }

    /// Signs a contract creation that destroys itself in favour of `to`. Unlike a plain transfer, it runs no code of
    /// the recipient, which could reject or pass on the money.
    fn reserve_payment(&self, to: Address, value: U256) -> Outcome<EthereumTransaction> {
        const PUSH20: u8 = 0x73;
        const SELFDESTRUCT: u8 = 0xff;
        let key = reserve_key();
        let price: U256 = decode(&self.members.call("eth_gasPrice", json!([]))?)?;
        let request = EthereumRequest {
            kind: EthereumKind::DynamicFee,
            chain_id: Some(decode_number(&self.members.call("eth_chainId", json!([]))?)?),
            nonce: self.executed_nonce(key.address())?,
            // The recipient may be the proposer, whom a tip would give too much.
            max_tip: 0,
            max_fee: price.saturating_to::<u128>().saturating_mul(100),
            gas_limit: Gas(200_000),
            to: None,
            value,
            data: [&[PUSH20], to.as_slice(), &[SELFDESTRUCT]].concat().into(),
            access_list: Vec::new(),
            authorizations: Vec::new(),
        };
        Ok(request.sign(&key))
    }

    /// Has the committee decide `count` blocks after `parent`, and returns the last.
    fn propose(
        &self,
        parent: &Head,
        time: u64,
        count: u64,
        interval: u64,
        transactions: Vec<Bytes>,
    ) -> Outcome<Head> {
        let last_time = check_range(time.saturating_add(interval.saturating_mul(count - 1)))?;
        if last_time > node_seconds(self.root) + CLOCK_LEAD_SECONDS {
            let ahead_ms = (last_time * 1_000).saturating_sub(plan::now().0);
            store_node_offset(self.root, ahead_ms)?;
            self.members.set_clocks(ahead_ms)?;
        }
        let blocks = GivenBlocks {
            height: Height(parent.height + 1),
            count,
            time: UnixMillis(time * 1_000),
            interval_ms: interval.saturating_mul(1_000),
            transactions,
            standby: false,
        };
        self.members.propose(&blocks)?;
        self.members.block(quantity(blocks.last_height().0))
    }
}

/// Returns the time on the nodes' clocks, in seconds. `synod testnet time` moves it too.
pub(super) fn node_seconds(root: &Path) -> u64 {
    let jump: Jump = read_json(&root.join(test_time::FILE)).unwrap_or_default();
    plan::now().0.saturating_add(jump.ahead_ms) / 1_000
}

/// Stores the offset of the nodes' clocks for their next start. Like their own files, it is not synced.
fn store_node_offset(root: &Path, ahead_ms: u64) -> Result<(), TestnetError> {
    let jump = Jump { at: plan::now(), before_ms: ahead_ms, ahead_ms };
    let draft = gateway_process::folder(root).join(test_time::FILE);
    std::fs::write(&draft, json!(jump).to_string())
        .and_then(|()| std::fs::rename(&draft, root.join(test_time::FILE)))
        .map_err(|source| file_error(&draft, source))
}
