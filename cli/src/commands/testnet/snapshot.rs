//! `synod testnet snapshot` and `restore`: save the state of all nodes, and restore it later.

use std::fmt;
use std::path::PathBuf;
use std::sync::atomic::Ordering;

use clap::Args;
use serde::Serialize;
use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_testnet::error::TestnetError;
use synod_testnet::folder::read_endpoints;
use synod_testnet::network::Testnet;
use synod_testnet::snapshots::{Scope, Snapshot as Saved};
use synod_types::UnixMillis;
use synod_wallet::home::network::{Network, proven_folder};
use synod_wallet::names::book::Book;
use synod_wallet::payments::store::Store;

use super::fault::run_and_report_ended_faults;
use super::nodes::Done;
use super::to_failure;
use super::up::report_moved_ports;
use crate::client::interrupt;
use crate::context::Context;
use crate::formats::ago;
use crate::output::count;

/// Save a snapshot of all nodes, or list the snapshots
///
/// The nodes stop briefly while their files are copied, and then restart. Use `synod testnet restore NAME` to
/// return to a snapshot.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  synod testnet snapshot deployed\n  synod testnet snapshot\n  synod testnet snapshot --delete deployed"
)]
pub(crate) struct Snapshot {
    /// Name of the new snapshot; omit it to list all snapshots
    name: Option<String>,
    /// Delete a snapshot
    #[arg(long, value_name = "NAME", conflicts_with = "name")]
    delete: Option<String>,
}

/// Restore the network from a snapshot
///
/// Blocks, balances, contracts, contract names and pending payments return to their saved state. Keys and
/// labels are kept. The newer chain is deleted only after all nodes have started from the snapshot; if they
/// fail to start, the newer chain continues.
///
/// All members are restored together, because a member that was restored alone would contradict its later
/// votes. Any node of this network that was started elsewhere must be recreated.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  synod testnet restore deployed")]
pub(crate) struct Restore {
    /// The snapshot's name
    name: String,
}

impl Snapshot {
    pub(super) fn run(self, testnet: &Testnet, context: &Context) -> Outcome<()> {
        if let Some(name) = self.delete {
            testnet.forget(&name).map_err(to_failure)?;
            context.output.result(&Done::new(&[name], "deleted"));
            return Ok(());
        }
        let Some(name) = self.name else { return list_snapshots(testnet, context) };
        let beside = wallet_paths(testnet, context)?;
        let (saved, ended_faults) = run_and_report_ended_faults(testnet, context, || {
            let _progress = context.output.progress("copying the nodes' files");
            testnet.save(&name, &interruptible_scope(&beside)).map_err(to_failure)
        })?;
        context.output.result(&SnapshotReport { saved, ended_faults });
        Ok(())
    }
}

impl Restore {
    pub(super) fn run(self, testnet: &Testnet, context: &Context) -> Outcome<()> {
        let beside = wallet_paths(testnet, context)?;
        let before = testnet.endpoints().ok();
        let ((saved, started), ended_faults) = run_and_report_ended_faults(testnet, context, || {
            let _progress = context.output.progress("restoring the snapshot");
            testnet.restore(&self.name, &interruptible_scope(&beside)).map_err(to_failure)
        })?;
        report_moved_ports(context, &started);
        super::up::report_changed_rpc_addresses(context, before.as_ref(), &started);
        context.output.result(&Restored { saved, ready_ms: started.ready_ms, ended_faults });
        Ok(())
    }
}

pub(super) fn interruptible_scope(beside: &[PathBuf]) -> Scope<'_> {
    interrupt::start_catching_signals();
    Scope { beside, is_interrupted: &|| interrupt::flag().load(Ordering::Relaxed) }
}

/// Returns the wallet's directories that a snapshot must include, relative to the home directory. They hold
/// pending payments, the journals of payment lists, and contract names.
///
/// If these files were newer than the restored chain, the wallet would repeat payments, and could use one
/// contract's ABI for a different contract at the same address.
pub(super) fn wallet_paths(testnet: &Testnet, context: &Context) -> Outcome<Vec<PathBuf>> {
    let endpoints = read_endpoints(testnet.root()).map_err(to_failure)?;
    let genesis_hash = endpoints.genesis_hash.parse().map_err(|_| {
        let path = testnet.root().join("endpoints.json");
        to_failure(TestnetError::Damaged { path, problem: "it has no genesis hash".to_owned() })
    })?;
    let network = Network { chain_id: endpoints.chain_id, genesis_hash, testnet: true };
    let home = context.home()?;
    let mut folders = Store::directories(&home.wallet(), &network).to_vec();
    folders.extend([Book::folder(&home, &network), proven_folder(&home, genesis_hash)]);
    let around = testnet.root().parent().unwrap_or(testnet.root());
    let relative =
        |folder: &PathBuf| std::path::absolute(folder).ok()?.strip_prefix(around).ok().map(PathBuf::from);
    folders.iter().map(relative).collect::<Option<_>>().ok_or_else(|| {
        Failure::failed(
            codes::HOME,
            format!(
                "{} is not the test network directory inside the home directory",
                testnet.root().display()
            ),
        )
    })
}

fn list_snapshots(testnet: &Testnet, context: &Context) -> Outcome<()> {
    let mut snapshots = Vec::new();
    for snapshot in testnet.snapshots().map_err(to_failure)? {
        match snapshot {
            Ok(saved) => snapshots.push(Row { saved }),
            Err(error) => context.output.warning(error),
        }
    }
    context.output.result(&List { snapshots });
    Ok(())
}

#[derive(Serialize)]
struct List {
    snapshots: Vec<Row>,
}

#[derive(Serialize)]
struct Row {
    #[serde(flatten)]
    saved: Saved,
}

/// The output of `synod testnet snapshot NAME`.
#[derive(Serialize)]
struct SnapshotReport {
    #[serde(flatten)]
    saved: Saved,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    ended_faults: Vec<String>,
}

/// The output of `synod testnet restore`.
#[derive(Serialize)]
struct Restored {
    #[serde(flatten)]
    saved: Saved,
    ready_ms: u64,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    ended_faults: Vec<String>,
}

impl fmt::Display for List {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.snapshots.is_empty() {
            return formatter.write_str("no snapshots yet; make one: synod testnet snapshot NAME");
        }
        self.snapshots.iter().try_for_each(|row| writeln!(formatter, "{row}"))
    }
}

impl fmt::Display for Row {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Saved { name, nodes, created_at, bytes, .. } = &self.saved;
        let nodes = count(nodes.len() as u64, "node");
        let size = format_megabytes(*bytes);
        let height = format_height(&self.saved);
        let made = ago(UnixMillis(*created_at));
        write!(formatter, "{name:<16} {height:<12} {nodes:<8} {size:>8}  {made}")
    }
}

impl fmt::Display for SnapshotReport {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Saved { name, nodes, bytes, .. } = &self.saved;
        let nodes = count(nodes.len() as u64, "node");
        let size = format_megabytes(*bytes);
        write!(formatter, "saved {name}: {}, {nodes}, {size}", format_height(&self.saved))
    }
}

impl fmt::Display for Restored {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Saved { name, nodes, .. } = &self.saved;
        let nodes = count(nodes.len() as u64, "node");
        write!(
            formatter,
            "back at {name}: {}, {nodes} ready in {} ms",
            format_height(&self.saved),
            self.ready_ms
        )
    }
}

fn format_height(saved: &Saved) -> String {
    saved.height.map_or("block ?".to_owned(), |height| format!("block {height}"))
}

/// Formats a size in MB, rounded up to one decimal place.
fn format_megabytes(bytes: u64) -> String {
    let tenths = bytes.div_ceil(100_000);
    format!("{}.{} MB", tenths / 10, tenths % 10)
}
