//! Handles RPC requests about contracts: calls, gas estimates, simulations, logs, code and storage.

use std::time::{Duration, Instant};

use synod_api::types::{
    ApiError, BlockReference, CallView, CodeView, ConsoleOutput, ErrorCode, EstimateView, HaltKind, LogItem,
    LogView, LogsFilter, LogsPage, LogsRequest, StorageView, revert_reason,
};
use synod_ledger::call_at_block::{At, Bounds, CODE_RELOADS, CallError};
use synod_ledger::logs::{FoundLog, LogFilter, LogPlace, LogsError, PAGE_LOGS, each_matching};
use synod_ledger::overrides::CallQuery;
use synod_ledger::simulated_blocks::{Base, Plan, SimulatedBlock};
use synod_ledger::state::StateRead;
use synod_types::{Address, B256, Block, BlockHash, Height, Log, U256};
use synod_vm::tracer::Tracer;
use synod_vm::{Estimate, Execution, Halt, Host, InvalidTransaction, Status, Transaction, gas};

use super::backend::NodeBackend;
use super::console::ConsoleTracer;
use super::errors;
use super::gas_ceiling::GasCeiling;
use crate::rpc::backend::{ContractApi, PendingApi, Simulation, pruned_block_error};
use crate::rpc::query_limits::{EVENT_BYTES, EVENT_LOGS, MEMORY_BYTES, TIME};

/// The hint shown when a contract exceeds the size limit.
pub(super) const SHRINK: &str = "turn on the compiler's optimiser (solc --optimize), split the contract, or raise the chain rule code_bytes (at most 64 KiB)";

/// The default number of logs in one page of results.
const LOGS: u32 = 1_000;

impl ContractApi for NodeBackend {
    fn call(&self, simulation: &Simulation) -> Result<CallView, ApiError> {
        let (outcome, console) = self.simulate_with_tracer(simulation, ConsoleTracer::default())?;
        let execution = outcome.answer;
        Ok(CallView {
            succeeded: execution.status == Status::Success,
            reason: self.simulation_failure(&execution, simulation),
            halt: halt_kind(execution.status),
            gas_used: execution.gas_used,
            created: execution.created,
            logs: execution.logs.iter().map(log_view).collect(),
            console: console.output,
            output: execution.output,
            height: outcome.height,
            block_hash: outcome.block_hash,
        })
    }

    fn estimate_gas(&self, simulation: &Simulation) -> Result<EstimateView, ApiError> {
        let ceiling = self.gas_ceiling(simulation);
        let mut simulation = simulation.clone();
        simulation.call.gas_limit = Some(ceiling.gas());
        let mut estimate = self.search_gas_limit(&simulation).map_err(|refusal| match refusal.code {
            ErrorCode::GasTooLow => refusal.hint(ceiling.advice()),
            _ => refusal,
        })?;
        if estimate.reason == Some(Halt::OutOfGas.to_string()) {
            estimate.reason = Some(format!("out of gas: {}", ceiling.advice()));
        }
        Ok(estimate)
    }

    fn estimate_ceiling(&self, simulation: &Simulation) -> u64 {
        self.gas_ceiling(simulation).gas()
    }

    fn simulate(&self, plan: &Plan, at: Option<BlockReference>) -> Result<Vec<SimulatedBlock>, ApiError> {
        let reader = self.chain.reader();
        let Some(at) = at else {
            let next = self.pending_block_context();
            return self.run_within_rpc_limits(|bounds| {
                let base = |host: &dyn Host, block: &_| {
                    reader.simulate(&Base { host, block, hash: B256::ZERO, now_seconds: 0 }, plan, bounds)
                };
                reader.inspect_next(&next, bounds, base)?.answer
            });
        };
        let (height, hash) = self.resolve_block(at)?;
        let now_seconds = if at == BlockReference::Latest { self.clock.wall().seconds() } else { 0 };
        let ran = self.run_within_rpc_limits(|bounds| {
            reader.inspect(height, |host, block| {
                reader.simulate(&Base { host, block, hash: hash.0, now_seconds }, plan, bounds)
            })
        })?;
        ensure_ran_at_block(&ran, hash)?;
        ran.answer.map_err(simulation_error)
    }

    fn logs(&self, request: LogsRequest) -> Result<LogsPage, ApiError> {
        let head = self.chain.reader().head().height();
        let to = request.to_height.unwrap_or(head).min(head);
        let from = match &request.cursor {
            Some(cursor) => parse_cursor(cursor)?,
            None => LogPlace { height: request.from_height.unwrap_or(head), index: 0 },
        };
        let limit = request.limit.unwrap_or(LOGS) as usize;
        if limit == 0 || limit > PAGE_LOGS {
            return Err(ApiError::new(
                ErrorCode::LimitExceeded,
                format!("limit must be from 1 to {PAGE_LOGS}"),
            )
            .hint("request the rest in further calls"));
        }
        let page = self.chain.reader().logs(&ledger_filter(&request.filter), from, to, limit);
        let page = page.map_err(logs_error)?;
        let next_cursor = page.next.map(|place| format!("{}.{}", place.height, place.index));
        Ok(LogsPage { logs: page.logs.into_iter().map(log_item).collect(), next_cursor, height: head })
    }

    fn code(&self, address: Address, at: Option<BlockReference>) -> Result<CodeView, ApiError> {
        let (height, hash) = self.resolve_block(at.unwrap_or(BlockReference::Latest))?;
        let read = self.chain.reader().code(height, &address).map_err(errors::no_state)?;
        if read.block_hash != hash {
            return Err(errors::not_on_best_chain(hash));
        }
        let (code_hash, code) =
            read.answer.map_or((None, Default::default()), |(hash, code)| (Some(hash), code));
        Ok(CodeView { address, code, code_hash, height: read.height, block_hash: read.block_hash })
    }

    fn storage(
        &self,
        address: Address,
        slot: B256,
        at: Option<BlockReference>,
    ) -> Result<StorageView, ApiError> {
        let (height, hash) = self.resolve_block(at.unwrap_or(BlockReference::Latest))?;
        let read = self.chain.reader().slot(height, &address, &slot).map_err(errors::no_state)?;
        if read.block_hash != hash {
            return Err(errors::not_on_best_chain(hash));
        }
        let value = B256::from(read.answer);
        Ok(StorageView { address, slot, value, height: read.height, block_hash: read.block_hash })
    }
}

impl NodeBackend {
    /// Simulates a call under a tracer, either at a given block or as part of the next block. A call at the
    /// latest block uses the current time as its timestamp, because the latest block of an idle chain may be
    /// old.
    pub(super) fn simulate_with_tracer<T: Tracer>(
        &self,
        simulation: &Simulation,
        tracer: T,
    ) -> Result<(At<Execution>, T), ApiError> {
        let reader = self.chain.reader();
        let transaction = self.to_vm_transaction(simulation);
        let query = CallQuery { call: &transaction, overrides: simulation.overrides.as_ref() };
        match simulation.at {
            Some(at) if at != BlockReference::Latest => {
                let (height, hash) = self.resolve_block(at)?;
                let ran =
                    self.run_within_rpc_limits(|bounds| reader.call_traced(height, query, tracer, bounds))?;
                ensure_ran_at_block(&ran.0, hash)?;
                Ok(ran)
            }
            _ => {
                let next = self.call_context(simulation);
                self.run_within_rpc_limits(|bounds| reader.call_next_traced(&next, query, tracer, bounds))
            }
        }
    }

    /// Returns the highest gas limit that an estimate of this call tries.
    fn gas_ceiling(&self, simulation: &Simulation) -> GasCeiling {
        let affordable = self.affordable_gas(simulation);
        GasCeiling::lowest(&self.intake.pool.rules().limits, affordable, simulation.call.gas_limit)
    }

    fn search_gas_limit(&self, simulation: &Simulation) -> Result<EstimateView, ApiError> {
        let reader = self.chain.reader();
        let transaction = self.to_vm_transaction(simulation);
        let query = CallQuery { call: &transaction, overrides: simulation.overrides.as_ref() };
        let outcome = match simulation.at {
            Some(at) if at != BlockReference::Latest => {
                let (height, hash) = self.resolve_block(at)?;
                let outcome = self.run_within_rpc_limits(|bounds| reader.estimate(height, query, bounds))?;
                ensure_ran_at_block(&outcome, hash)?;
                outcome
            }
            _ => {
                let next = self.call_context(simulation);
                self.run_within_rpc_limits(|bounds| reader.estimate_next(&next, query, bounds))?
            }
        };
        let (gas, failed) = match outcome.answer {
            Estimate::Gas(gas) => (Some(gas), None),
            Estimate::Fails(execution) => (None, Some(execution)),
        };
        let reason = failed.as_ref().and_then(|failed| self.simulation_failure(failed, simulation));
        let halt = failed.as_ref().and_then(|failed| halt_kind(failed.status));
        let mut console = ConsoleOutput::default();
        if failed.is_some()
            && simulation.explains_failed_estimate
            && let Ok((_, tracer)) = self.simulate_with_tracer(simulation, ConsoleTracer::default())
        {
            console = tracer.output;
        }
        let output = failed.map_or_default(|failed| failed.output);
        Ok(EstimateView {
            gas,
            output,
            reason,
            halt,
            console,
            height: outcome.height,
            block_hash: outcome.block_hash,
        })
    }

    /// Converts a simulated call into a VM transaction, choosing a gas limit if none was given.
    fn to_vm_transaction(&self, simulation: &Simulation) -> Transaction {
        simulation
            .to_vm_transaction(simulation.call.gas_limit.unwrap_or_else(|| self.affordable_gas(simulation)))
    }

    /// Returns the default gas limit of a simulated call: the block gas limit, capped at what the sender can
    /// afford. If the sender cannot afford any transaction, the cap is not applied, so that the resulting
    /// error reports insufficient funds.
    fn affordable_gas(&self, simulation: &Simulation) -> u64 {
        let call = &simulation.call;
        let most = self.simulation_gas_limit();
        if call.max_fee == 0 {
            return most;
        }
        let Some(from) = call.from else { return most };
        let other =
            simulation.overrides.as_ref().and_then(|overrides| overrides.accounts.get(&from)?.balance);
        let earlier =
            simulation.at.and_then(|at| self.chain.reader().view_at(self.resolve_block(at).ok()?.0).ok());
        let view = earlier.unwrap_or_else(|| self.chain.reader().view());
        let balance = other.unwrap_or_else(|| view.account(&from).balance);
        let waiting =
            if simulation.at.is_none() { self.intake.pool.lock().outgoing(from) } else { U256::ZERO };
        // Pending payments may fund the sender. In that case, use its balance after the pending block.
        let is_paid_first = simulation.at.is_none()
            && simulation.is_behind_others
            && !self.intake.pool.lock().incoming(from).is_zero();
        let after_next =
            (is_paid_first && other.is_none()).then(|| self.pending_account(from, B256::ZERO).ok()).flatten();
        let balance = after_next.map_or(balance.saturating_sub(waiting), |account| account.balance);
        let left = balance.saturating_sub(call.value);
        let gas = (left / U256::from(call.max_fee)).saturating_to::<u64>();
        if gas < gas::TRANSACTION { most } else { gas.min(most) }
    }

    /// Returns the gas limit for one simulated call (RPC-3). It equals the block gas limit, so that any
    /// transaction that fits into a block can be simulated.
    fn simulation_gas_limit(&self) -> u64 {
        self.intake.pool.rules().limits.block_gas.0
    }

    /// Runs a simulation within the RPC's gas, memory and time limits.
    pub(super) fn run_within_rpc_limits<T>(
        &self,
        ask: impl FnOnce(&Bounds<'_>) -> Result<T, CallError>,
    ) -> Result<T, ApiError> {
        run_with_limits(self.simulation_gas_limit(), TIME, ask)
    }

    /// Returns the block's logs that match a subscriber's filter, and whether the list was truncated. Returns
    /// `None` if no log matches.
    pub(super) fn matching_logs(
        &self,
        block: &Block,
        joins: bool,
        asked: &LogsFilter,
    ) -> Result<Option<(Vec<LogItem>, bool)>, ApiError> {
        let asked = ledger_filter(asked);
        let bound = &block.commitment;
        if !asked.may_match(&bound.logs_bloom) {
            return Ok(None);
        }
        if !joins {
            return Ok(Some((Vec::new(), false)));
        }
        let hash = block.hash();
        let height = block.height();
        let receipts = self.receipts_of_new_block(block)?;
        let mut items = Vec::new();
        let mut bytes = 0;
        for found in each_matching(&asked, height, hash, block.time(), &receipts) {
            if items.len() == EVENT_LOGS || bytes > EVENT_BYTES {
                return Ok(Some((items, true)));
            }
            bytes += found.log.data.len();
            items.push(log_item(found));
        }
        Ok((!items.is_empty()).then_some((items, false)))
    }
}

fn run_with_limits<T>(
    gas: u64,
    time: Duration,
    ask: impl FnOnce(&Bounds<'_>) -> Result<T, CallError>,
) -> Result<T, ApiError> {
    let begun = Instant::now();
    let is_time_up = || begun.elapsed() > time;
    ask(&Bounds { gas, memory_bytes: MEMORY_BYTES, is_time_up: &is_time_up }).map_err(simulation_error)
}

/// Fails if the simulation did not run at block `wanted`, because a reorganisation removed that block during
/// the request.
fn ensure_ran_at_block<T>(outcome: &At<T>, wanted: BlockHash) -> Result<(), ApiError> {
    if outcome.block_hash == wanted { Ok(()) } else { Err(errors::not_on_best_chain(wanted)) }
}

/// Returns the revert or halt reason of a failed execution.
pub(super) fn revert_or_halt_reason(status: Status, output: &[u8]) -> Option<String> {
    match status {
        Status::Success => None,
        Status::Revert => revert_reason(output),
        Status::Halt(halt) => Some(halt.to_string()),
    }
}

fn halt_kind(status: Status) -> Option<HaltKind> {
    match status {
        Status::Success | Status::Revert => None,
        Status::Halt(Halt::OutOfGas) => Some(HaltKind::OutOfGas),
        Status::Halt(Halt::MayNotDeploy) => Some(HaltKind::MayNotDeploy),
        Status::Halt(Halt::NameUsed) => Some(HaltKind::NameUsed),
        Status::Halt(_) => Some(HaltKind::Other),
    }
}

pub(super) fn log_view(log: &alloy_primitives::Log) -> LogView {
    LogView { address: log.address, topics: log.data.topics().to_vec(), data: log.data.data.clone() }
}

/// Converts an RPC log filter into the ledger's filter type.
pub(super) fn ledger_filter(filter: &LogsFilter) -> LogFilter {
    LogFilter { addresses: filter.addresses.clone(), topics: filter.topics.clone() }
}

/// Converts a log found in the ledger into its RPC representation.
pub(super) fn log_item(found: FoundLog) -> LogItem {
    let Log { address, topics, data } = found.log;
    LogItem {
        log: LogView { address, topics, data },
        transaction: found.transaction,
        transaction_index: found.transaction_index,
        index: found.place.index,
        height: found.place.height,
        block_hash: found.block_hash,
        time: found.time,
    }
}

fn parse_cursor(text: &str) -> Result<LogPlace, ApiError> {
    let place = text.split_once('.').and_then(|(height, index)| {
        Some(LogPlace { height: Height(height.parse().ok()?), index: index.parse().ok()? })
    });
    place.ok_or_else(|| ApiError::new(ErrorCode::Malformed, "the cursor does not come from synod_logs"))
}

fn logs_error(error: LogsError) -> ApiError {
    match error {
        LogsError::NotIndexed(_) => ApiError::new(ErrorCode::NotReady, error.to_string())
            .hint("query recent blocks, or try again in a few seconds"),
        LogsError::Pruned(kept) => pruned_block_error(kept),
        LogsError::Store(_) | LogsError::History(_) => errors::internal(error),
    }
}

/// Returns the RPC error for a simulation that could not be run.
fn simulation_error(error: CallError) -> ApiError {
    match error {
        CallError::NoState(error) => errors::no_state(error),
        CallError::Refused(refused) => {
            let (code, hint) = rejection_code_and_hint(&refused);
            ApiError::new(code, refused.to_string()).hint(hint)
        }
        CallError::Stopped => ApiError::new(ErrorCode::LimitExceeded, error.to_string()).hint(format!(
            "split the work: every node limits a call to {} s, {} MiB and {CODE_RELOADS} reloads of contract code",
            TIME.as_secs(),
            MEMORY_BYTES >> 20
        )),
        CallError::Crowded => ApiError::new(ErrorCode::LimitExceeded, error.to_string())
            .hint("try again when the pending transactions are in a block"),
        CallError::Plan(_) => ApiError::new(ErrorCode::Malformed, error.to_string()),
        CallError::Moved => ApiError::new(ErrorCode::Busy, error.to_string()).hint("try again"),
        CallError::Store(_) | CallError::History(_) => errors::internal(error),
    }
}

fn rejection_code_and_hint(refused: &InvalidTransaction) -> (ErrorCode, &'static str) {
    match refused {
        InvalidTransaction::InsufficientFunds { .. } => {
            (ErrorCode::InsufficientFunds, "lower the value, or call from an account with a higher balance")
        }
        InvalidTransaction::IntrinsicGasTooLow { .. } => (ErrorCode::GasTooLow, "raise the gas limit"),
        InvalidTransaction::FeeBelowBaseFee { .. } => {
            (ErrorCode::FeeTooLow, "raise the fee, or leave it out")
        }
        InvalidTransaction::InitCodeTooLong { .. } => (ErrorCode::TooLarge, SHRINK),
        InvalidTransaction::NonceTooLow { .. } => (ErrorCode::NonceTooLow, "leave the nonce out"),
        InvalidTransaction::NonceTooHigh { .. } => (ErrorCode::NonceTooHigh, "leave the nonce out"),
        InvalidTransaction::NoDelegation => {
            (ErrorCode::Malformed, "omit the authorizations, or use a network that runs the Osaka fork")
        }
        _ => (ErrorCode::Malformed, "see synod_call's parameters"),
    }
}

pub(super) fn saturating_u32(number: usize) -> u32 {
    u32::try_from(number).unwrap_or(u32::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rpc_3_a_simulated_call_is_limited_in_gas_memory_and_time() {
        let endless = |bounds: &Bounds<'_>| -> Result<(), CallError> {
            assert_eq!((bounds.gas, bounds.memory_bytes), (7, 64 << 20));
            while !(bounds.is_time_up)() {
                std::thread::yield_now();
            }
            Err(CallError::Stopped)
        };
        assert!(TIME <= Duration::from_secs(5));
        let begun = Instant::now();
        let time = Duration::from_millis(200);
        let refused = run_with_limits(7, time, endless).expect_err("it does not end by itself");
        assert!(begun.elapsed() >= time, "the time is not up early");
        assert_eq!(refused.code, ErrorCode::LimitExceeded);
    }

    #[test]
    fn rpc_3_a_valid_log_cursor_is_parsed_and_others_are_malformed() {
        let place = LogPlace { height: Height(7), index: 3 };
        assert_eq!(parse_cursor("7.3").ok(), Some(place));
        for other in
            ["", "7", "7.", ".3", "7.3.1", "-1.0", "7.4294967296", "18446744073709551616.0", "7,3", " 7.3"]
        {
            assert_eq!(parse_cursor(other).map_err(|error| error.code), Err(ErrorCode::Malformed), "{other}");
        }
    }
}
