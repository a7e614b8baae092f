//! Handles the methods of Hardhat Network and anvil.
//!
//! A `hardhat_*` method has Hardhat's meaning, and an `anvil_*` method has anvil's. Both tools serve the `evm_*` methods,
//! which follow Hardhat. The exception is `evm_setIntervalMining`, whose unit differs: a value that could be either is refused.

use std::ops::RangeInclusive;

use alloy_primitives::{Address, B256, U64, U256};
use serde::Deserialize;
use serde_json::{Value, json};
use synod_api::types::ErrorCode;
use synod_testnet::{gateway_process, plan};

use crate::clock::Clock;
use crate::held::Held;
use crate::mining::Series;
use crate::request::{A_HASH, AN_ADDRESS, Outcome, Request, RpcError, decode};
use crate::state::{CLIENT_VERSION, Gateway, IntervalMining};

/// anvil reads a later time than this as milliseconds.
const LATEST_TIME_IN_SECONDS: u64 = 1_000_000_000_000;

/// The result of a control method.
pub(crate) enum Reply {
    Done(Value),
    /// The caller must make these blocks before it returns the value.
    AfterMining(Series, Value),
}

/// The parameter of anvil's `evm_mine`, if it is an object.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct MineOptions {
    timestamp: Option<U64>,
    blocks: Option<U64>,
}

impl Gateway {
    /// Handles a control method. `is_hardhat` is true if Hardhat itself has sent the request.
    pub(crate) fn control(&mut self, request: &Request<'_>, is_hardhat: bool) -> Outcome<Reply> {
        let is_anvil = request.method.starts_with("anvil_");
        let mut result = if is_anvil { Value::Null } else { true.into() };
        match request.method.as_str() {
            "evm_snapshot" | "anvil_snapshot" => result = self.take_snapshot()?,
            "evm_revert" | "anvil_revert" => result = self.revert(request)?.into(),
            "hardhat_reset" | "anvil_reset" => self.reset(request, is_anvil)?,
            "hardhat_metadata" | "anvil_metadata" => result = self.metadata()?,

            "evm_mine" => return Ok(Reply::AfterMining(self.evm_mine(request)?, "0".into())),
            "hardhat_mine" => return Ok(Reply::AfterMining(self.hardhat_mine(request)?, result)),
            "anvil_mine" => return Ok(Reply::AfterMining(self.anvil_mine(request)?, result)),
            "hardhat_getAutomine" | "anvil_getAutomine" => result = self.automine.into(),
            "evm_setAutomine" => self.automine = request.parse_param(0, "true or false")?,
            "anvil_setAutomine" => self.anvil_set_automine(request.parse_param(0, "true or false")?)?,
            "evm_setIntervalMining" => {
                self.interval_mining = IntervalMining::starting_now(hardhat_pause_ms(request, is_hardhat)?);
            }
            "anvil_setIntervalMining" => {
                let pause_ms = request.number(0)?.min(u32::MAX.into()) * 1_000;
                self.interval_mining = IntervalMining::starting_now(pause_ms..=pause_ms);
                self.automine = false;
            }
            "anvil_getIntervalMining" => {
                result = json!(self.interval_mining.as_ref().map(|mining| mining.pause_ms.end() / 1_000));
            }

            "evm_increaseTime" => result = self.increase_time(request.number(0)?)?.to_string().into(),
            "anvil_increaseTime" => result = self.increase_time(request.number(0)?)?.into(),
            "evm_setTime" | "anvil_setTime" => result = self.set_time(request.number(0)?)?.into(),
            "evm_setNextBlockTimestamp" => {
                let time = request.number(0)?;
                self.pin_after_parent(time)?;
                result = time.to_string().into();
            }
            "anvil_setNextBlockTimestamp" => {
                self.clock.pin(request.number(0)?, self.members.head()?.time.seconds())?;
            }
            "anvil_setBlockTimestampInterval" => self.clock.interval = Some(request.number(0)?),
            "anvil_removeBlockTimestampInterval" => result = self.clock.interval.take().is_some().into(),

            "hardhat_dropTransaction" => result = self.hardhat_drop(request.parse_param(0, A_HASH)?)?.into(),
            "anvil_dropTransaction" => {
                let hash: B256 = request.parse_param(0, A_HASH)?;
                result = json!(self.held.remove(hash).then_some(hash));
            }
            "hardhat_dropAllTransactions" | "anvil_dropAllTransactions" => self.held = Held::default(),
            "hardhat_setBalance" | "anvil_setBalance" => self.set_balance(request)?,
            // The gateway has no log of calls to turn off.
            "hardhat_setLoggingEnabled" | "anvil_setLoggingEnabled" => {
                request.parse_param::<bool>(0, "true or false")?;
            }
            method => return Err(refusal(method, reason_for_refusal(method))),
        }
        Ok(Reply::Done(result))
    }

    fn reset(&mut self, request: &Request<'_>, is_anvil: bool) -> Outcome<()> {
        // viem sends `forking` with empty fields if the test names no other chain.
        let forking = &request.param(0)["forking"];
        if !forking["jsonRpcUrl"].is_null() || !forking["blockNumber"].is_null() {
            return Err(refusal(&request.method, NO_FORKING));
        }
        self.revert_to_genesis(&request.method)?;
        gateway_process::renew_instance_id(self.testnet.root())?;
        self.held = Held::default();

        // anvil keeps its settings for mining, and Hardhat returns to its defaults.
        let interval = self.clock.interval.filter(|_| is_anvil);
        self.clock = Clock::default();
        self.clock.interval = interval;
        if !is_anvil {
            self.automine = true;
            self.interval_mining = None;
        }
        Ok(())
    }

    fn metadata(&mut self) -> Outcome {
        let mut metadata = self.members.call("hardhat_metadata", json!([]))?;
        metadata["clientVersion"] = CLIENT_VERSION.into();
        if let Some(id) = gateway_process::instance_id(self.testnet.root()) {
            metadata["instanceId"] = json!(id);
        }
        Ok(metadata)
    }

    /// Handles `evm_mine`, whose parameter is a timestamp or, as for anvil, an object.
    fn evm_mine(&mut self, request: &Request<'_>) -> Outcome<Series> {
        let (timestamp, count) = if request.param(0).is_object() {
            let options: MineOptions = request.parse_param(0, "an object with timestamp and blocks")?;
            (options.timestamp.map(|time| time.to()), options.blocks.map_or(1, |count| count.to()))
        } else {
            (request.optional_number(0)?, 1)
        };
        let spacing = self.clock.interval.unwrap_or(1);
        let Some(time) = timestamp else { return Series::new(count, self.next_block_time()?, spacing) };
        let series = Series::new(count, time, spacing)?;
        self.pin_after_parent(time)?;
        Ok(series)
    }

    /// Handles `hardhat_mine`, whose interval lies between the new blocks.
    fn hardhat_mine(&mut self, request: &Request<'_>) -> Outcome<Series> {
        let count = request.optional_number(0)?.unwrap_or(1);
        let interval = request.optional_number(1)?.or(self.clock.interval).unwrap_or(1);
        Series::new(count, self.next_block_time()?, interval.max(1))
    }

    /// Handles `anvil_mine`, whose interval precedes each new block, also the first. An interval of 0 gives equal times.
    fn anvil_mine(&mut self, request: &Request<'_>) -> Outcome<Series> {
        let count = request.optional_number(0)?.unwrap_or(1);
        let Some(interval) = request.optional_number(1)? else {
            return Series::new(count, self.next_block_time()?, self.clock.interval.unwrap_or(1));
        };
        let parent = self.members.head()?.time.seconds();
        let now = self.now();
        // The gateway's clock moves only with the blocks, so that a refused call leaves it alone.
        let mut clock = self.clock;
        clock.increase(interval, now)?;
        let spacing = interval.saturating_add(clock.interval.unwrap_or(0));
        Series::new(count, clock.next_block_allowing_equal(parent, now), spacing)
    }

    fn anvil_set_automine(&mut self, automine: bool) -> Outcome<()> {
        self.automine = automine;
        if automine {
            self.interval_mining = None;
            self.mine_executable()?;
        }
        Ok(())
    }

    /// Moves the time forward, and returns how far it is ahead of the machine's clock.
    fn increase_time(&mut self, seconds: u64) -> Outcome<i64> {
        let now = self.now();
        self.clock.increase(seconds, now)?;
        Ok(self.clock.current(now).cast_signed() - plan::now().seconds().cast_signed())
    }

    /// Sets the time, and returns how far it has moved forward.
    fn set_time(&mut self, time: u64) -> Outcome<u64> {
        let time = if time > LATEST_TIME_IN_SECONDS { time / 1_000 } else { time };
        let now = self.now();
        let moved = time.saturating_sub(self.clock.current(now));
        self.clock.move_to(time, self.members.head()?.time.seconds(), now)?;
        Ok(moved)
    }

    /// Pins the next block's time as Hardhat does, which rejects the parent's time.
    fn pin_after_parent(&mut self, time: u64) -> Outcome<()> {
        let parent = self.members.head()?.time.seconds();
        if time == parent {
            let message = format!("Timestamp {time} is equal to the previous block's timestamp {parent}");
            return Err(RpcError::new(ErrorCode::Malformed, message));
        }
        self.clock.pin(time, parent)
    }

    fn hardhat_drop(&mut self, hash: B256) -> Outcome<bool> {
        if self.held.remove(hash) {
            return Ok(true);
        }
        if self.members.call("eth_getTransactionReceipt", json!([hash]))?.is_null() {
            return Ok(false);
        }
        let message = format!("Transaction {hash} cannot be dropped, because it is already mined");
        Err(RpcError::new(ErrorCode::Malformed, message))
    }

    fn set_balance(&mut self, request: &Request<'_>) -> Outcome<()> {
        let address: Address = request.parse_param(0, AN_ADDRESS)?;
        let wanted: U256 = request.parse_param(1, "an amount in wei")?;
        let balance: U256 = decode(&self.members.call("eth_getBalance", json!([address, "latest"]))?)?;
        if wanted < balance {
            return Err(refusal(&request.method, "only an account's own transaction can lower its balance"));
        }
        self.raise_balance(address, wanted)
    }
}

/// Parses the parameter of `evm_setIntervalMining` in Hardhat's meaning: milliseconds, or a range of them.
///
/// anvil reads the same method in seconds, and nothing in a request shows viem's mode. Unless Hardhat has sent the request,
/// the values that are usual as seconds are therefore refused: those below 100, and whole minutes that are no round number.
fn hardhat_pause_ms(request: &Request<'_>, is_hardhat: bool) -> Outcome<RangeInclusive<u64>> {
    if request.param(0).is_array() {
        let expected = "milliseconds, or a range [shortest, longest] of them";
        let [shortest, longest]: [u32; 2] = request.parse_param(0, expected)?;
        if shortest > longest {
            return Err(request.malformed(0, expected));
        }
        return Ok(shortest.into()..=longest.into());
    }

    let pause = request.number(0)?.min(u32::MAX.into());
    let may_be_seconds =
        (1..100).contains(&pause) || (pause.is_multiple_of(60) && !pause.is_multiple_of(500));
    if may_be_seconds && !is_hardhat {
        let message = format!(
            "evm_setIntervalMining({pause}) means seconds to anvil, and milliseconds to Hardhat; for seconds, call \
             anvil_setIntervalMining or use viem's mode \"hardhat\", and for milliseconds, pass [{pause}, {pause}]"
        );
        return Err(RpcError::new(ErrorCode::Malformed, message));
    }
    Ok(pause..=pause)
}

const NO_FORKING: &str = "a committee cannot fork another chain";

fn reason_for_refusal(method: &str) -> &'static str {
    match method.split_once('_').map_or("", |(_, action)| action) {
        "impersonateAccount" | "stopImpersonatingAccount" | "autoImpersonateAccount" => {
            "the committee accepts only transactions that their sender has signed"
        }
        "setCode"
        | "setStorageAt"
        | "setNonce"
        | "setAccountCode"
        | "setAccountStorageAt"
        | "setAccountNonce"
        | "loadState" => "only transactions change the state of a real chain",
        "setRpcUrl" => NO_FORKING,
        "setNextBlockBaseFeePerGas"
        | "setBlockGasLimit"
        | "setMinGasPrice"
        | "setCoinbase"
        | "setPrevRandao"
        | "setChainId" => "the chain's rules determine that value",
        _ => "the gateway does not have this method",
    }
}

/// Returns the error for something that would bypass consensus.
fn refusal(method: &str, reason: &str) -> RpcError {
    let method: String = method.chars().take(48).collect();
    let message = format!(
        "{method} is not available: {reason}; for such tests, run `anvil --fork-url` with this gateway's address"
    );
    RpcError::new(ErrorCode::MethodNotFound, message)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_interval_that_is_usual_in_seconds_is_read_as_milliseconds_only_from_hardhat() {
        let parse = |value: Value, is_hardhat| {
            let text = json!({ "method": "evm_setIntervalMining", "params": [value] }).to_string();
            hardhat_pause_ms(&Request::parse(&text), is_hardhat).ok()
        };
        for seconds in [1, 2, 12, 60, 120, 600, 3_600] {
            assert_eq!(parse(seconds.into(), false), None, "{seconds}");
            assert_eq!(parse(seconds.into(), true), Some(seconds..=seconds));
            assert_eq!(parse(json!([seconds, seconds]), false), Some(seconds..=seconds));
        }
        for milliseconds in [0, 100, 250, 500, 1_500, 3_000, 12_000] {
            assert_eq!(parse(milliseconds.into(), false), Some(milliseconds..=milliseconds));
        }
        assert_eq!(parse(json!([2, 1]), true), None);
    }
}
