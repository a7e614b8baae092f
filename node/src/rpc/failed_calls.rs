//! Remembers the failed requests of Ethereum tools for `synod chain watch`.
//!
//! A call that reverts in its gas estimate never reaches the chain, so its `console.log` would appear nowhere. The
//! requests show one client's data to another, and explaining one takes two more executions. Only a test network's node
//! therefore records them, and only while a client polls `synod_failed_calls`. Synod's own commands simulate with the
//! `synod_` methods, which are never recorded.

use std::collections::VecDeque;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant, SystemTime};

use synod_api::types::{ApiError, ConsoleOutput, ErrorCode, FailedCallView, FailedCallsPage};
use synod_types::Bytes;
use synod_vm::tracer::Accessed;

use super::backend::{Backend, Simulation, Traced};
use super::context::{Answer, Call};

/// How long the node keeps recording after a poll.
pub(super) const RECORDING_TIME: Duration = Duration::from_secs(5);
/// The maximum number of requests that are kept.
pub(super) const MAX_CALLS: usize = 100;
/// The maximum size of the requests that are kept.
pub(super) const MAX_BYTES: usize = 512 << 10;

/// The latest failed requests.
#[derive(Debug)]
pub struct FailedCalls {
    /// The part of a cursor that differs after each start of the node.
    cursor_prefix: String,
    log: Mutex<Log>,
}

#[derive(Debug, Default)]
struct Log {
    polled_at: Option<Instant>,
    calls: VecDeque<FailedCallView>,
    bytes: usize,
    /// The number of requests that were ever recorded, including those that are no longer kept.
    total: u64,
}

/// Handles `synod_failed_calls`.
pub(super) async fn poll(mut call: Call<'_>) -> Answer {
    let cursor: Option<String> = call.arguments.optional()?;
    let failed_calls = call.failed_calls();
    call.look_up(move |backend| {
        let status = backend.status();
        if !status.testnet {
            return Err(ApiError::new(
                ErrorCode::Unavailable,
                "only a test network's node records failed calls",
            ));
        }
        let (calls, omitted, next_cursor) = failed_calls.since(cursor.as_deref(), Instant::now());
        Ok(FailedCallsPage {
            node: status.name,
            genesis_hash: status.genesis_hash,
            calls,
            omitted,
            next_cursor,
        })
    })
    .await
}

impl Default for FailedCalls {
    fn default() -> Self {
        let started_at = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
        Self { cursor_prefix: format!("{}:", started_at.as_micros()), log: Mutex::default() }
    }
}

impl FailedCalls {
    /// Returns true if a client has polled recently.
    pub fn is_recording(&self) -> bool {
        self.lock_log().is_recording(Instant::now())
    }

    /// Records that `method` has failed with `refusal`, if a client polls. This may execute the call again.
    pub(super) fn record(
        &self,
        method: &str,
        backend: &dyn Backend,
        simulation: &Simulation,
        refusal: &ApiError,
    ) {
        if self.is_recording() {
            let call = describe_failure(method, backend, simulation, refusal);
            self.lock_log().push(call);
        }
    }

    /// Records requests that were described elsewhere. They follow `omitted` requests that were not kept there.
    pub fn append(&self, omitted: u64, calls: Vec<FailedCallView>) {
        let mut log = self.lock_log();
        if omitted > 0 {
            // The kept requests must be consecutive, or a cursor would get some of them twice.
            *log =
                Log { polled_at: log.polled_at, total: log.total.saturating_add(omitted), ..Log::default() };
        }
        for call in calls {
            log.push(call);
        }
    }

    /// Returns the requests after `cursor`, the number of those that were not kept, and the next cursor.
    pub fn since(&self, cursor: Option<&str>, now: Instant) -> (Vec<FailedCallView>, u64, String) {
        let mut log = self.lock_log();
        log.polled_at = Some(now);
        let seen = match cursor {
            None => log.total,
            // A cursor from before a restart has seen none of these requests.
            Some(cursor) => {
                cursor.strip_prefix(&self.cursor_prefix).and_then(|seen| seen.parse().ok()).unwrap_or(0)
            }
        };
        let unseen = log.total.saturating_sub(seen);
        let kept = usize::try_from(unseen).unwrap_or(usize::MAX).min(log.calls.len());
        let calls = log.calls.range(log.calls.len() - kept..).cloned().collect();
        (calls, unseen - kept as u64, format!("{}{}", self.cursor_prefix, log.total))
    }

    fn lock_log(&self) -> MutexGuard<'_, Log> {
        self.log.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Log {
    fn is_recording(&self, now: Instant) -> bool {
        self.polled_at.is_some_and(|polled_at| now.duration_since(polled_at) < RECORDING_TIME)
    }

    fn push(&mut self, call: FailedCallView) {
        self.total += 1;
        self.bytes += heap_bytes(&call);
        self.calls.push_back(call);
        while (self.calls.len() > MAX_CALLS || self.bytes > MAX_BYTES)
            && let Some(oldest) = self.calls.pop_front()
        {
            self.bytes -= heap_bytes(&oldest);
        }
    }
}

/// Describes a failed request. If its execution has failed, executes it again for its messages and accounts.
fn describe_failure(
    method: &str,
    backend: &dyn Backend,
    simulation: &Simulation,
    refusal: &ApiError,
) -> FailedCallView {
    let rejected = FailedCallView {
        method: method.to_owned(),
        undone_transaction: None,
        from: simulation.call.from,
        to: simulation.call.to,
        value: simulation.call.value,
        data: simulation.call.data.clone(),
        rejection: Some(refusal.message.clone()),
        output: Bytes::new(),
        reason: None,
        accessed: Vec::new(),
        console: ConsoleOutput::default(),
    };
    if !matches!(refusal.code, ErrorCode::Reverted | ErrorCode::Failed) {
        return rejected;
    }
    let simulation = Simulation { explains_inner_halt: true, ..simulation.clone() };
    // A new block may have changed the result.
    let Some(failure) = backend.call(&simulation).ok().filter(|result| !result.succeeded) else {
        return rejected;
    };
    let accessed =
        match backend.execute_with_tracer(&Traced::Simulation(Box::new(simulation)), Accessed::default()) {
            Ok((_, accessed)) => accessed.access_list().into_iter().map(|(address, _)| address).collect(),
            Err(_) => Vec::new(),
        };
    FailedCallView {
        rejection: None,
        output: failure.output,
        reason: failure.reason,
        accessed,
        console: failure.console,
        ..rejected
    }
}

/// Returns the memory that a request's fields of variable length use, in bytes.
fn heap_bytes(call: &FailedCallView) -> usize {
    let messages = call.console.console_logs.iter().map(|logged| size_of_val(logged) + logged.message.len());
    let texts = [&call.rejection, &call.reason].into_iter().flatten().map(String::len);
    call.data.len()
        + call.output.len()
        + size_of_val(&call.accessed[..])
        + messages.chain(texts).sum::<usize>()
}

#[cfg(test)]
mod tests {
    use synod_types::U256;

    use super::*;

    fn with_data(bytes: usize) -> FailedCallView {
        FailedCallView {
            method: "eth_call".to_owned(),
            undone_transaction: None,
            from: None,
            to: None,
            value: U256::ZERO,
            data: vec![0; bytes].into(),
            rejection: None,
            output: Bytes::new(),
            reason: None,
            accessed: Vec::new(),
            console: ConsoleOutput::default(),
        }
    }

    #[test]
    fn recording_begins_with_a_poll_and_ends_soon_after_the_last_one() {
        let failed_calls = FailedCalls::default();
        let now = Instant::now();
        assert!(!failed_calls.lock_log().is_recording(now));
        failed_calls.since(None, now);
        assert!(failed_calls.lock_log().is_recording(now + RECORDING_TIME / 2));
        assert!(!failed_calls.lock_log().is_recording(now + RECORDING_TIME));
    }

    #[test]
    fn a_cursor_gets_each_later_call_once_and_the_number_of_those_beyond_the_limits() {
        let failed_calls = FailedCalls::default();
        let now = Instant::now();
        failed_calls.lock_log().push(with_data(1));
        let (earlier, _, cursor) = failed_calls.since(None, now);
        assert_eq!(earlier, []);

        for length in 0..MAX_CALLS + 3 {
            failed_calls.lock_log().push(with_data(length));
        }
        let (calls, omitted, cursor) = failed_calls.since(Some(&cursor), now);
        assert_eq!((calls.len(), calls[0].data.len(), omitted), (MAX_CALLS, 3, 3));
        assert_eq!(failed_calls.since(Some("from another start"), now).0, calls);

        failed_calls.lock_log().push(with_data(MAX_BYTES + 1));
        let (calls, omitted, _) = failed_calls.since(Some(&cursor), now);
        assert_eq!((calls.len(), omitted, failed_calls.lock_log().bytes), (0, 1, 0));
    }
}
