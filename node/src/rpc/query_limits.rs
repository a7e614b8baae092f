//! The limits on contract calls and paged queries. The RPC backend enforces them, and the manual lists them.

use std::time::Duration;

use synod_api::types::NonceUsesPage;
use synod_ledger::call_at_block::{CODE_RELOADS, IDLE_VMS};
use synod_ledger::logs::{PAGE_BLOCKS, PAGE_LOGS};
use synod_vm::Vm;

use super::methods::HISTORY_LIMIT;

/// The limit on the total EVM memory of one simulated call, including its subcalls, in bytes.
pub(crate) const MEMORY_BYTES: usize = 64 * 1024 * 1024;
/// The time limit for one simulated call.
pub(crate) const TIME: Duration = Duration::from_secs(5);
/// The maximum number of logs per block that a subscriber receives. `EVENT_BYTES` limits the size of their
/// data.
pub(crate) const EVENT_LOGS: usize = 1_000;
/// The maximum total size of the event data that a subscriber receives for one block, in bytes.
pub(crate) const EVENT_BYTES: usize = 512 * 1024;
/// The maximum number of transactions in one `synod_pool` response.
pub(crate) const POOL_PAGE: usize = 1_000;
/// The number of transactions and logs that a `synod_history` request may read before it returns a shorter
/// page. Limiting only the results would not bound the cost, because each block and its receipts are read in
/// full.
pub(crate) const PAGE_READS: usize = 500_000;
/// The work after which a `synod_nonce_uses` request returns a cursor, measured in decoded transfers.
pub(crate) const NONCE_SEARCH_WORK: usize = 100_000;

/// Describes the limits on RPC calls and result pages, as rows of a table in the manual.
pub(super) fn descriptions() -> Vec<(&'static str, String)> {
    let time = TIME.as_secs();
    let memory = MEMORY_BYTES >> 20;
    let data = EVENT_BYTES >> 10;
    vec![
        (
            "a call, an estimate, a simulation or a trace",
            format!("a block's gas, {memory} MiB of memory, {time} s"),
        ),
        (
            "contract code in such a call",
            format!("a cache of 32 MiB, and {CODE_RELOADS} reloads of contracts that the cache has dropped"),
        ),
        ("idle VMs that such calls reuse", format!("{IDLE_VMS}, with {} MiB each", Vm::RECYCLED_BYTES >> 20)),
        ("a page of `synod_logs`", format!("{PAGE_LOGS} events, {PAGE_BLOCKS} blocks")),
        ("a block's events in `synod_subscribe`", format!("{EVENT_LOGS}, {data} KiB of their data")),
        (
            "a page of `synod_history`",
            format!("{HISTORY_LIMIT} items; fewer once it has read {PAGE_READS} transactions and events"),
        ),
        (
            "a page of `synod_nonce_uses`",
            format!(
                "{} nonces; fewer once it has read about {NONCE_SEARCH_WORK} transactions",
                NonceUsesPage::MAX_NONCES
            ),
        ),
        ("`synod_pool`", format!("{POOL_PAGE} transactions")),
    ]
}
