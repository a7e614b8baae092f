//! `synod bench ethereum`: measures the Ethereum JSON-RPC methods on a single-node network.
//!
//! Signed transfers are submitted with `eth_sendRawTransaction` in batches of 100, as fast as the node
//! accepts them. Meanwhile, another client calls a token contract and searches its events.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use clap::Args;
use serde::Serialize;
use serde_json::{Value, json};
use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_log::bench::Percentiles;
use synod_types::ethereum::EthereumKey;
use synod_types::genesis::Ordering;
use synod_types::hash::sha256;
use synod_types::{Address, Bytes};
use synod_vm::bench::{token_data, transfer_data};

use super::load::connection::Connection;
use super::load::holders::{self, SEND, id_and_hex};
use super::load::lane::{self, Item};
use super::load::network::Network;
use super::load::payers::{Terms, fetch_nonce, fund};
use super::load::step::{TIMEOUT, sleep_until};
use super::{DiskSync, Figures, Micros, Scratch};
use crate::progress::Progress;

/// The number of connections that submit transactions in parallel.
const LANES: usize = 8;
/// The number of transfers that each sender makes. It is below 64, the number of pending transactions per
/// sender that every mempool accepts. The measured `eth_getLogs` query also returns this many events.
const EACH: u64 = 50;
/// The pause between the `eth_call` and `eth_getLogs` requests whose latency is measured.
const PAUSE: Duration = Duration::from_millis(10);

/// Measure how many Ethereum transactions one node accepts per second, and its read latency under that load
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  synod bench ethereum --senders 4000")]
pub(crate) struct EthereumBench {
    /// Number of sending accounts; each makes 50 transfers
    #[arg(long, default_value_t = 2_000, value_parser = clap::value_parser!(u32).range(1..=20_000))]
    senders: u32,
    /// Directory for the node's files [default: a temporary directory]
    #[arg(long, value_name = "FOLDER")]
    folder: Option<PathBuf>,
}

#[derive(Serialize)]
struct EthereumResult {
    /// The number of transfers submitted. The benchmark verifies that all were executed.
    transfers: u64,
    accepted_per_second: f64,
    /// The latency of `eth_call` while transfers are being submitted, in microseconds.
    call: Micros,
    /// The latency of `eth_getLogs` over the whole chain while transfers are being submitted, in
    /// microseconds.
    logs: Micros,
    disk: DiskSync,
}

impl EthereumBench {
    /// Runs the benchmark.
    ///
    /// # Errors
    /// Fails if the node does not start, or does not execute all transfers.
    pub(super) fn measure(self, progress: &Progress) -> Outcome<Figures> {
        let scratch = Scratch::new(self.folder)?;
        let disk = DiskSync::measure(&scratch)?;
        let network = Network::start(&scratch.path, Ordering::Paxos, Some(1), true)?;
        let url = &network.nodes[0];
        let mut connection = Connection::open(url)?;
        let terms = Terms::of(&connection.call("synod_status", json!([]))?, &mut connection)?;
        progress.set_message("funding the accounts, and signing their transfers");
        let key = |number: u32| {
            EthereumKey::from_bytes(&sha256(&[b"synod/bench/ethereum/v1", &number.to_be_bytes()]).0)
        };
        let keys: Vec<EthereumKey> = (0..=self.senders).filter_map(key).collect();
        fund(&keys.iter().map(EthereumKey::address).collect::<Vec<_>>(), &terms, &network)?;
        let owner = &keys[0];
        let senders = &keys[1..];
        let reads = deploy_token(owner, &terms, &mut connection)?;
        let sign = |keys: &[EthereumKey]| -> Vec<Item> {
            let turns = (0..EACH).flat_map(|nonce| keys.iter().map(move |key| (key, nonce)));
            turns
                .map(|(key, nonce)| sign_load_item(key, nonce, Some(owner.address()), Bytes::new(), &terms))
                .collect()
        };
        let lanes: Vec<Vec<Item>> = senders.chunks(senders.len().div_ceil(LANES)).map(sign).collect();

        progress.set_message("submitting");
        let begun = Instant::now();
        let mut times = [Vec::new(), Vec::new()];
        std::thread::scope(|scope| {
            let submit = |items| {
                scope.spawn(move || {
                    lane::submit(&mut Connection::open(url)?, SEND, items, begun, begun + 20 * TIMEOUT)
                })
            };
            let sending: Vec<_> = lanes.iter().map(Vec::as_slice).map(submit).collect();
            while times[0].is_empty() || !sending.iter().all(|lane| lane.is_finished()) {
                for ((method, parameters), times) in reads.iter().zip(&mut times) {
                    // Retry, because the load may have exhausted the node's rate limit for this address.
                    times.push(wait_until(method, || {
                        Ok(connection.call::<Value>(method, parameters.clone()).is_ok())
                    })?);
                    sleep_until(Instant::now() + PAUSE)?;
                }
            }
            sending.into_iter().try_for_each(|lane| lane.join().expect("a lane does not panic").map(drop))
        })?;
        let transfers = senders.len() as u64 * EACH;
        let accepted_per_second = transfers as f64 / begun.elapsed().as_secs_f64();
        for key in senders {
            wait_until("the transfers", || {
                Ok(fetch_nonce(&mut connection, key.address()).is_ok_and(|next| next == EACH))
            })?;
        }
        let [call, logs] = times.map(|times| Micros::from(Percentiles::of(times)));
        let ms = |times: &Micros| {
            format!("p50 {:.1} ms, p99 {:.1} ms", times.p50 as f64 / 1e3, times.p99 as f64 / 1e3)
        };
        let text = format!(
            "{SEND}  {accepted_per_second:.0} accepted per second, in batches of 100; all {transfers} were executed\n\
             eth_call                {} meanwhile\n\
             eth_getLogs             {} meanwhile, for {EACH} events in the whole chain\n\
             one node, synced; {disk}",
            ms(&call),
            ms(&logs)
        );
        Ok(Figures::new(&EthereumResult { transfers, accepted_per_second, call, logs, disk }, text))
    }
}

/// Deploys a token and makes it emit events. Returns the `eth_call` and `eth_getLogs` requests (method and
/// parameters) whose latency the benchmark measures.
fn deploy_token(
    owner: &EthereumKey,
    terms: &Terms,
    connection: &mut Connection,
) -> Outcome<[(&'static str, Value); 2]> {
    let from = owner.address();
    let data = transfer_data(Address::repeat_byte(1), 1);
    let token = synod_vm::create_address(&from, 0);
    let mut items = vec![sign_load_item(owner, 0, None, token_data(1_000), terms)];
    items.extend((1..EACH).map(|nonce| sign_load_item(owner, nonce, Some(token), data.clone(), terms)));
    lane::submit(connection, SEND, &items, Instant::now(), Instant::now() + TIMEOUT)?;
    let search = json!([{ "address": token, "fromBlock": "earliest" }]);
    wait_until("the token's events", || {
        Ok(connection.call::<Vec<Value>>("eth_getLogs", search.clone())?.len() == items.len())
    })?;
    Ok([("eth_call", json!([{ "from": from, "to": token, "data": data }])), ("eth_getLogs", search)])
}

/// Signs a payment of 1 wei or, if `data` is not empty, a contract creation or call.
fn sign_load_item(key: &EthereumKey, nonce: u64, to: Option<Address>, data: Bytes, terms: &Terms) -> Item {
    Item {
        due: Duration::ZERO,
        number: 0,
        hex: id_and_hex(&holders::sign_transaction(key, nonce, to, data, terms)).1,
    }
}

/// Polls until `holds` returns true, and returns the elapsed time. `what` names the condition in the timeout
/// error.
fn wait_until(what: &str, mut holds: impl FnMut() -> Outcome<bool>) -> Outcome<Duration> {
    let begun = Instant::now();
    while !holds()? {
        if begun.elapsed() > TIMEOUT {
            return Err(Failure::failed(codes::BENCH, format!("waited {TIMEOUT:?} for {what}")));
        }
        sleep_until(Instant::now() + PAUSE)?;
    }
    Ok(begun.elapsed())
}
