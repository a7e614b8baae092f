//! The limits on contract calls and paged queries. The RPC backend enforces them, and the manual lists them.

use std::time::Duration;

use synod_ledger::logs::{PAGE_BLOCKS, PAGE_LOGS};

use super::methods::HISTORY_LIMIT;

/// How much memory all frames of one call may use, in bytes.
pub(crate) const MEMORY_BYTES: usize = 64 * 1024 * 1024;
/// How long one call may run.
pub(crate) const TIME: Duration = Duration::from_secs(5);
/// How many events of one block a subscriber gets, and how many bytes of their data.
pub(crate) const EVENT_LOGS: usize = 1_000;
/// The maximum size of the data of one block's events for a subscriber.
pub(crate) const EVENT_BYTES: usize = 512 * 1024;
/// How many transactions one answer about the pool lists.
pub(crate) const POOL_PAGE: usize = 1_000;
/// A page ends early after blocks and receipts with so many transactions and events, since each is read whole.
pub(crate) const PAGE_READS: usize = 500_000;

/// These bounds in words, for the manual.
pub(super) fn descriptions() -> Vec<(&'static str, String)> {
    let time = TIME.as_secs();
    let memory = MEMORY_BYTES >> 20;
    let data = EVENT_BYTES >> 10;
    vec![
        (
            "a call, an estimate, a simulation or a trace",
            format!("a block's gas, {memory} MiB of memory, {time} s"),
        ),
        ("a page of `synod_logs`", format!("{PAGE_LOGS} events, {PAGE_BLOCKS} blocks")),
        ("a block's events in `synod_subscribe`", format!("{EVENT_LOGS}, {data} KiB of their data")),
        (
            "a page of `synod_history`",
            format!("{HISTORY_LIMIT} items; fewer once it has read {PAGE_READS} transactions and events"),
        ),
        ("`synod_pool`", format!("{POOL_PAGE} transactions")),
    ]
}
