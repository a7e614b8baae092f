//! Collects a transaction's logs, and adds a synthetic log for each native coin transfer, as `eth_simulateV1`
//! specifies.
//!
//! Each transfer appears as an ERC-20 `Transfer` event from the address `0xeeee…eeee`.

use super::{CallEnd, CallKind, CallStart, Tracer};
use crate::machine::Status;
use alloy_primitives::{Address, B256, Log, U256, b256};

/// The Keccak-256 of `Transfer(address,address,uint256)`.
const TRANSFER: B256 = b256!("ddf252ad1be2c89b69c2b068fc378daa952ba7f163c4a11628f55a4df523b3ef");

/// A tracer that records logs and native coin transfers in execution order, discarding those of failed
/// frames.
#[derive(Debug, Default)]
pub struct TransferTracer {
    logs: Vec<Log>,
    /// The length of `logs` at the start of each frame in progress.
    starts: Vec<usize>,
}

impl TransferTracer {
    /// Returns the recorded logs, including the synthetic logs for transfers.
    pub fn into_logs(self) -> Vec<Log> {
        self.logs
    }

    fn transfer(&mut self, from: &Address, to: &Address, value: &U256) {
        if !value.is_zero() {
            let topics = vec![TRANSFER, from.into_word(), to.into_word()];
            self.logs.push(Log::new_unchecked(
                Address::repeat_byte(0xee),
                topics,
                value.to_be_bytes_vec().into(),
            ));
        }
    }
}

impl Tracer for TransferTracer {
    const STEPS: bool = false;

    fn enter(&mut self, start: &CallStart<'_>) {
        self.starts.push(self.logs.len());
        // `DELEGATECALL` and `CALLCODE` do not move value to another account.
        if !matches!(start.kind, CallKind::DelegateCall | CallKind::CallCode) {
            self.transfer(&start.caller, &start.address, &start.value);
        }
    }

    fn leave(&mut self, end: &CallEnd<'_>) {
        if let Some(start) = self.starts.pop()
            && end.status != Status::Success
        {
            self.logs.truncate(start);
        }
    }

    fn log(&mut self, log: &Log) {
        self.logs.push(log.clone());
    }

    fn self_destruct(&mut self, contract: &Address, beneficiary: &Address, balance: &U256) {
        self.transfer(contract, beneficiary, balance);
    }
}
