//! The `txpool_*` methods, which list the transactions in this node's mempool. A transaction is "queued" if
//! it waits for an earlier nonce.

use std::collections::BTreeMap;

use alloy_primitives::{Address, U64};
use serde::Serialize;
use synod_api::types::{ErrorCode, Refusal};
use synod_types::VerifiedTransaction;
use synod_types::address::format_address;

use super::transaction::{Style, TransactionAnswer};
use crate::rpc::backend::{Backend, Pending};
use crate::rpc::context::{Answer, Call};

/// The maximum number of transactions in a `txpool_*` response. `MOST_BYTES` limits their total size before
/// hex encoding doubles it.
pub(super) const MOST: usize = 4_000;
pub(super) const MOST_BYTES: usize = 4 * 1024 * 1024;

#[derive(Debug, Serialize)]
struct Sorted<T> {
    pending: T,
    queued: T,
}

/// A JSON object keyed by sender address or by decimal nonce.
type Table<T> = BTreeMap<String, T>;

pub(super) async fn status<B: Backend>(call: Call<'_, B>) -> Answer {
    call.look_up(|backend| {
        let Pending { all, unbroken, .. } = backend.pending(None, 0)?;
        Ok(Sorted { pending: U64::from(unbroken), queued: U64::from(all.saturating_sub(unbroken)) })
    })
    .await
}

pub(super) async fn content<B: Backend>(call: Call<'_, B>) -> Answer {
    call.read(|backend| all_grouped_by_sender(backend, |verified| transaction_object(backend, verified)))
        .await
}

pub(super) async fn content_from<B: Backend>(mut call: Call<'_, B>) -> Answer {
    let sender: Address = call.arguments.required()?;
    call.read(move |backend| {
        let all = grouped_by_sender(backend, Some(sender), |verified| transaction_object(backend, verified))?;
        let own = |mut table: Table<Table<TransactionAnswer>>| table.pop_first().map(|(_, own)| own);
        Ok(Sorted {
            pending: own(all.pending).unwrap_or_default(),
            queued: own(all.queued).unwrap_or_default(),
        })
    })
    .await
}

pub(super) async fn inspect<B: Backend>(call: Call<'_, B>) -> Answer {
    call.read(|backend| all_grouped_by_sender(backend, summary)).await
}

fn transaction_object<B: Backend>(backend: &B, verified: &VerifiedTransaction) -> TransactionAnswer {
    TransactionAnswer::new(verified.transaction(), verified.id(), None, Style::of(backend))
}

/// Returns a one-line summary of a transaction, in the format of geth's `txpool_inspect`.
fn summary(verified: &VerifiedTransaction) -> String {
    let body = verified.body();
    let to = body.to.map_or_else(|| "contract creation".to_owned(), |to| format_address(&to));
    format!("{to}: {} wei + {} gas × {} wei", body.value, body.gas_limit, body.max_fee)
}

fn all_grouped_by_sender<B: Backend, T>(
    backend: &B,
    show: impl Fn(&VerifiedTransaction) -> T,
) -> Result<Sorted<Table<Table<T>>>, Refusal> {
    grouped_by_sender(backend, None, show)
}

fn grouped_by_sender<B: Backend, T>(
    backend: &B,
    sender: Option<Address>,
    show: impl Fn(&VerifiedTransaction) -> T,
) -> Result<Sorted<Table<Table<T>>>, Refusal> {
    let found = backend.pending(sender, MOST)?;
    let bytes: usize = found.listed.iter().map(|(verified, _)| verified.transaction().encoded_length()).sum();
    if found.all > MOST || bytes > MOST_BYTES {
        let sentence = format!("{} transactions are pending, too many for one response", found.all);
        return Err(Refusal::new(ErrorCode::LimitExceeded, sentence)
            .hint("txpool_status counts them, txpool_contentFrom gives those of one account"));
    }
    let mut sorted = Sorted { pending: Table::new(), queued: Table::new() };
    for (verified, follows) in &found.listed {
        let table = if *follows { &mut sorted.pending } else { &mut sorted.queued };
        let own: &mut Table<T> = table.entry(format_address(&verified.sender())).or_default();
        own.insert(verified.body().nonce.to_string(), show(verified));
    }
    Ok(sorted)
}
