//! The `txpool_*` methods, which list the transactions in this node's mempool. A transaction is "queued" if
//! it waits for an earlier nonce.

use std::collections::BTreeMap;

use alloy_primitives::{Address, U64};
use serde::Serialize;
use synod_api::types::{ApiError, ErrorCode};
use synod_types::VerifiedTransaction;
use synod_types::address::format_address;

use super::transaction::Style;
use crate::rpc::backend::{Backend, Pending};
use crate::rpc::context::{Answer, Call};

/// The maximum number of transactions in a `txpool_*` response. `MOST_BYTES` limits their total size before
/// hex encoding doubles it.
pub(super) const MOST: usize = 4_000;
pub(super) const MOST_BYTES: usize = 4 * 1024 * 1024;

/// The result of a `txpool_*` method.
#[derive(Debug, Serialize)]
pub struct Sorted<T> {
    /// The transactions that can be executed now.
    pub pending: T,
    /// The transactions that wait for an earlier nonce.
    pub queued: T,
}

/// A JSON object keyed by sender address or by decimal nonce.
pub type Table<T> = BTreeMap<String, T>;

impl<T> Sorted<Table<Table<T>>> {
    /// Groups transactions by sender and nonce. Each one's flag is true if no nonce gap precedes it.
    pub fn new(listed: &[(VerifiedTransaction, bool)], show: impl Fn(&VerifiedTransaction) -> T) -> Self {
        let mut sorted = Self { pending: Table::new(), queued: Table::new() };
        for (verified, follows) in listed {
            let table = if *follows { &mut sorted.pending } else { &mut sorted.queued };
            let own = table.entry(format_address(&verified.sender())).or_default();
            own.insert(verified.body().nonce.to_string(), show(verified));
        }
        sorted
    }

    /// Returns the transactions of one sender, as `txpool_contentFrom` does.
    pub fn of_sender(mut self, sender: Address) -> Sorted<Table<T>> {
        let sender = format_address(&sender);
        Sorted {
            pending: self.pending.remove(&sender).unwrap_or_default(),
            queued: self.queued.remove(&sender).unwrap_or_default(),
        }
    }
}

pub(super) async fn status(call: Call<'_>) -> Answer {
    call.look_up(|backend| {
        let Pending { all, unbroken, .. } = backend.pending(None, 0)?;
        Ok(Sorted { pending: U64::from(unbroken), queued: U64::from(all.saturating_sub(unbroken)) })
    })
    .await
}

pub(super) async fn content(call: Call<'_>) -> Answer {
    let style = Style::of(call.backend());
    call.read(move |backend| Ok(Sorted::new(&list(backend, None)?, |verified| style.pending(verified)))).await
}

pub(super) async fn content_from(mut call: Call<'_>) -> Answer {
    let sender: Address = call.arguments.required()?;
    let style = Style::of(call.backend());
    call.read(move |backend| {
        Ok(Sorted::new(&list(backend, Some(sender))?, |verified| style.pending(verified)).of_sender(sender))
    })
    .await
}

pub(super) async fn inspect(call: Call<'_>) -> Answer {
    call.read(|backend| Ok(Sorted::new(&list(backend, None)?, summary))).await
}

/// Returns a one-line summary of a transaction, in the format of geth's `txpool_inspect`.
pub fn summary(verified: &VerifiedTransaction) -> String {
    let body = verified.body();
    let to = body.to.map_or_else(|| "contract creation".to_owned(), |to| format_address(&to));
    format!("{to}: {} wei + {} gas × {} wei", body.value, body.gas_limit, body.max_fee)
}

/// Lists the transactions of `sender`, or of all senders, if they fit into a response.
fn list(
    backend: &dyn Backend,
    sender: Option<Address>,
) -> Result<Vec<(VerifiedTransaction, bool)>, ApiError> {
    let found = backend.pending(sender, MOST)?;
    let bytes: usize = found.listed.iter().map(|(verified, _)| verified.transaction().encoded_length()).sum();
    if found.all > MOST || bytes > MOST_BYTES {
        let sentence = format!("{} transactions are pending, too many for one response", found.all);
        return Err(ApiError::new(ErrorCode::LimitExceeded, sentence)
            .hint("txpool_status counts them, txpool_contentFrom gives those of one account"));
    }
    Ok(found.listed)
}
