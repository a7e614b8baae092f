//! Makes blocks through the committee: for held transactions, on request, or to raise a balance.

use std::ops::ControlFlow;
use std::time::Instant;

use alloy_primitives::{Address, B256, U256};
use serde_json::json;
use synod_api::types::ErrorCode;
use synod_node::test_network::controls::{DecidedBlock, GivenBlocks, Head};
use synod_testnet::plan::{self, reserve_key};
use synod_types::ethereum::{EthereumKind, EthereumRequest};
use synod_types::{Gas, Height, Transaction, UnixMillis, VerifiedTransaction};

use crate::clock::check_range;
use crate::request::{Outcome, RpcError, decode};
use crate::state::{Gateway, IntervalMining};

/// The maximum number of blocks that one call may ask for. The committee decides each of them.
const MAX_BLOCKS_PER_CALL: u64 = 100_000;
/// The number of empty blocks that are made before other calls get their turn.
const BLOCKS_PER_STEP: u64 = 100;
/// How far a block's time may be ahead of the nodes' clocks, in seconds. Members accept twice as much.
const CLOCK_LEAD_SECONDS: u64 = 5;
/// How often a transaction is proposed. A new leader, or a client of a node, may take its height with another block.
const ATTEMPTS: usize = 3;

/// The blocks that a call has asked for, and that are not made yet.
pub(crate) struct Series {
    count: u64,
    /// The time of the first block, in seconds.
    time: u64,
    /// The seconds between two blocks.
    spacing: u64,
    /// False once a block has taken none of the held transactions.
    may_include_held: bool,
    /// The number of reverts before the first step.
    revert_count: Option<u64>,
}

/// The block at the height that the gateway has asked for.
struct Mined {
    block: DecidedBlock,
    /// False if another proposal has taken the height.
    is_given: bool,
}

impl Series {
    pub(crate) fn new(count: u64, time: u64, spacing: u64) -> Outcome<Self> {
        if count > MAX_BLOCKS_PER_CALL {
            let message =
                format!("one call makes at most {MAX_BLOCKS_PER_CALL} blocks, because no height is skipped");
            return Err(RpcError::new(ErrorCode::LimitExceeded, message));
        }
        check_range(time.saturating_add(spacing.saturating_mul(count.saturating_sub(1))))?;
        Ok(Self { count, time, spacing, may_include_held: true, revert_count: None })
    }
}

impl Gateway {
    /// Returns the time that the next block would have, in seconds.
    pub(crate) fn next_block_time(&mut self) -> Outcome<u64> {
        Ok(self.clock.next_block(self.members.head()?.time.seconds(), self.now()))
    }

    /// Makes the next blocks of a series, and breaks when the series is complete.
    pub(crate) fn mine_step(&mut self, series: &mut Series) -> Outcome<ControlFlow<()>> {
        if series.count == 0 {
            return Ok(ControlFlow::Break(()));
        }
        // A fixture reverts when its test has timed out. The rest of that test's blocks must not reach the next test.
        let revert_count = self.snapshots.revert_count();
        if *series.revert_count.get_or_insert(revert_count) != revert_count {
            return Err(RpcError::new(
                ErrorCode::Unavailable,
                "another call has reverted the chain during the mining",
            ));
        }

        // Another call may have made later blocks since the previous step, or moved the time.
        let parent = self.members.head()?;
        let mut time = series.time.max(parent.time.seconds());
        if self.clock.was_moved() {
            time = time.max(self.clock.next_block_allowing_equal(parent.time.seconds(), self.now()));
        }
        let mined = if series.may_include_held && !self.held.is_empty() {
            let mined = self.mine_held(&parent, time)?;
            series.may_include_held = !mined.is_given || !mined.block.outcomes.is_empty();
            mined
        } else {
            let mined =
                self.propose(&parent, time, series.count.min(BLOCKS_PER_STEP), series.spacing, &[])?;
            self.note_time(&mined)?;
            mined
        };

        let head = mined.block.head;
        series.count = series.count.saturating_sub(head.height.0 - parent.height.0);
        series.time = time.max(head.time.seconds().saturating_add(series.spacing));
        Ok(if series.count == 0 { ControlFlow::Break(()) } else { ControlFlow::Continue(()) })
    }

    /// Makes a block if interval mining is due.
    pub(crate) fn mine_if_due(&mut self) -> Outcome<()> {
        let Some(mining) = self.interval_mining.take_if(|mining| mining.due <= Instant::now()) else {
            return Ok(());
        };
        self.interval_mining = IntervalMining::starting_now(mining.pause_ms);
        let mut series = Series::new(1, self.next_block_time()?, 0)?;
        self.mine_step(&mut series).map(drop)
    }

    /// Makes blocks with the executable held transactions, if there are any. Returns like [`Self::mine_until_gone`].
    pub(crate) fn mine_executable(&mut self) -> Outcome<Vec<(B256, bool)>> {
        let hashes: Vec<B256> = self.executable()?.iter().map(|held| held.id().0).collect();
        let head = self.members.head()?;
        self.mine_until_gone(&hashes, head)
    }

    /// Makes blocks after `parent` until none of the transactions `hashes` is held, or until a block takes no
    /// transaction. Returns the hash of each included transaction, and whether it has succeeded.
    pub(crate) fn mine_until_gone(
        &mut self,
        hashes: &[B256],
        mut parent: Head,
    ) -> Outcome<Vec<(B256, bool)>> {
        let mut outcomes = Vec::new();
        let mut lost_heights = 0;
        while lost_heights < ATTEMPTS && hashes.iter().any(|hash| self.held.find(*hash).is_some()) {
            let time = self.clock.next_block(parent.time.seconds(), self.now());
            let Mined { block, is_given } = self.mine_held(&parent, time)?;
            if is_given && block.outcomes.is_empty() {
                break;
            }
            lost_heights += usize::from(!is_given);
            outcomes.extend(block.outcomes);
            parent = block.head;
        }
        Ok(outcomes)
    }

    /// Makes one block with the held transactions.
    fn mine_held(&mut self, parent: &Head, time: u64) -> Outcome<Mined> {
        let mut given: Vec<VerifiedTransaction> = self.held.in_block_order().into_iter().cloned().collect();
        let mut is_whole = true;
        // The nodes reject a whole block that breaks the chain's rules. Held transactions must not stop all later blocks.
        let mined = loop {
            match self.propose(parent, time, 1, 0, &given) {
                Err(error) if error.is(ErrorCode::TooLarge) && given.len() > 1 => {
                    // Transactions behind a nonce gap must not take the places of those that can run.
                    let half = given.len() / 2;
                    given = self.executable()?;
                    given.truncate(half);
                    is_whole = false;
                }
                Err(error) if !error.is(ErrorCode::NotReady) && self.drop_invalid(&mut given) => {}
                mined => break mined?,
            }
        };
        self.note_time(&mined)?;

        let head = mined.block.head;
        let mut gas_left = head.gas_limit.0;
        for transaction in &given {
            if mined.block.outcomes.iter().any(|(hash, _)| *hash == transaction.id().0) {
                gas_left = gas_left.saturating_sub(transaction.body().gas_limit.0);
                self.held.remove(transaction.id().0);
                self.watch_feed.note_included(head.height, transaction.id());
            }
        }
        let nonces = self.members.nonces(self.held.senders())?;
        self.held.drop_used_nonces(&nonces);
        if mined.is_given && is_whole {
            self.held.drop_rejected(&nonces, head.base_fee, Gas(gas_left));
        }
        Ok(mined)
    }

    /// Drops the transactions that have become invalid, for example by a change of the rules, also from `given`. Returns
    /// true if there were any.
    fn drop_invalid(&mut self, given: &mut Vec<VerifiedTransaction>) -> bool {
        let is_invalid = |transaction: &mut VerifiedTransaction| {
            self.members.check(transaction).is_err_and(|error| !error.is(ErrorCode::NotReady))
        };
        let invalid: Vec<VerifiedTransaction> = given.extract_if(.., is_invalid).collect();
        for transaction in &invalid {
            self.held.remove(transaction.id().0);
        }
        !invalid.is_empty()
    }

    /// Lets the time continue from a block that the gateway has asked for.
    fn note_time(&mut self, mined: &Mined) -> Outcome<()> {
        if !mined.is_given {
            return Ok(());
        }
        self.clock.note_block(mined.block.head.time.seconds(), self.now())
    }

    /// Raises a balance to `wanted` with a payment from the reserve. The payment's block has its parent's time, and
    /// leaves the clock and the held transactions alone.
    pub(crate) fn raise_balance(&mut self, address: Address, wanted: U256) -> Outcome<()> {
        for _ in 0..ATTEMPTS {
            let balance: U256 = decode(&self.members.call("eth_getBalance", json!([address, "latest"]))?)?;
            if balance >= wanted {
                return Ok(());
            }
            let payment = self.reserve_payment(address, wanted - balance)?;
            let parent = match self.check(&payment) {
                Err(error) if error.is(ErrorCode::InsufficientFunds) => {
                    let message = "the gateway can add at most 2^127 wei to all balances together";
                    return Err(RpcError::new(ErrorCode::InsufficientFunds, message));
                }
                state => state?.head,
            };
            let mined = self.propose(&parent, parent.time.seconds(), 1, 0, &[payment])?;
            if mined.is_given && !mined.block.outcomes.is_empty() {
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
    fn reserve_payment(&mut self, to: Address, value: U256) -> Outcome<VerifiedTransaction> {
        const PUSH20: u8 = 0x73;
        const SELFDESTRUCT: u8 = 0xff;
        let key = reserve_key();
        let state = self.members.chain_state(key.address())?;
        let request = EthereumRequest {
            kind: EthereumKind::DynamicFee,
            chain_id: Some(self.style.chain.id),
            nonce: state.nonce,
            // The recipient may be the proposer, whom a tip would give too much.
            max_tip: 0,
            max_fee: state.fees.next_base_fee.max(state.fees.base_fee).saturating_mul(100),
            gas_limit: Gas(200_000),
            to: None,
            value,
            data: [&[PUSH20], to.as_slice(), &[SELFDESTRUCT]].concat().into(),
            access_list: Vec::new(),
            authorizations: Vec::new(),
        };
        Ok(Transaction::Ethereum(request.sign(&key)).accepted_before(self.style.chain.genesis))
    }

    /// Has the committee decide `count` blocks after `parent`, and returns the last. `time` and `spacing` are in seconds.
    fn propose(
        &mut self,
        parent: &Head,
        time: u64,
        count: u64,
        spacing: u64,
        transactions: &[VerifiedTransaction],
    ) -> Outcome<Mined> {
        check_range(time.saturating_add(spacing.saturating_mul(count - 1)))?;
        // Blocks within one second differ in their milliseconds, because empty payloads with one time have one digest.
        let blocks = GivenBlocks {
            height: Height(parent.height.0 + 1),
            count,
            time: UnixMillis((time * 1_000).max(parent.time.0 + 1)),
            interval_ms: spacing.saturating_mul(1_000).max(1),
            transactions: transactions.iter().map(|given| given.transaction().to_bytes().into()).collect(),
            standby: false,
        };
        let last_time = blocks.time_at(blocks.last_height());
        self.move_node_clocks_to(last_time.seconds())?;

        let block = self.members.propose(&blocks)?;
        self.notify_subscribers();
        let was_given = |hash: &B256| transactions.iter().any(|given| given.id().0 == *hash);
        let is_given = block.head.time == last_time && block.outcomes.iter().all(|(hash, _)| was_given(hash));
        Ok(Mined { block, is_given })
    }

    /// Moves the nodes' clocks forward if they would not accept a block with this time. The tests' time stays as it is.
    fn move_node_clocks_to(&mut self, time: u64) -> Outcome<()> {
        let now = self.now();
        if time <= now + CLOCK_LEAD_SECONDS {
            return Ok(());
        }
        let current = self.clock.current(now);
        let ahead_ms = (time * 1_000).saturating_sub(plan::now().0);
        self.testnet.store_offset_for_gateway(ahead_ms)?;
        self.clock.set(current, time)?;
        self.members.set_clocks(ahead_ms)
    }
}
