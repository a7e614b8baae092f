//! `synod testnet snapshot` and `restore`: saves the chain of all nodes, and goes back to it.

use std::fmt;
use std::path::PathBuf;
use std::sync::atomic::Ordering;

use clap::Args;
use serde::Serialize;
use synod_testnet::error::TestnetError;
use synod_testnet::folder::read_endpoints;
use synod_testnet::network::Testnet;
use synod_testnet::snapshots::{Scope, Snapshot as Saved};
use synod_types::UnixMillis;

use super::failure;
use super::fault::name_ended;
use super::nodes::Done;
use super::up::tell_moved;
use crate::client::interrupt;
use crate::commands::chain::status::ago;
use crate::context::Context;
use crate::failure::{Failure, Outcome};
use crate::output::count;
use crate::wallet::names::book::Book;
use crate::wallet::network::{Network, proven_folder};
use crate::wallet::payments::store::Store;

/// Save the chain of all nodes, or list what is saved
///
/// The nodes stop for a moment, and start again once their files are copied. `synod testnet restore NAME` goes back.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  synod testnet snapshot deployed\n  synod testnet snapshot\n  synod testnet snapshot --delete deployed"
)]
pub(crate) struct Snapshot {
    /// A name for the new snapshot; without it, all snapshots are listed
    name: Option<String>,
    /// Delete a snapshot
    #[arg(long, value_name = "NAME", conflicts_with = "name")]
    delete: Option<String>,
}

/// Go back to a snapshot
///
/// The whole network goes back: blocks, balances, contracts and their names, and waiting payments are as they were.
/// Keys and labels stay. The chain since then is deleted once all nodes run on the snapshot; if they do not start, it
/// continues.
///
/// All members go back together, because a member that went back alone would contradict its later votes. A node of
/// this network that was started elsewhere must be made anew.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  synod testnet restore deployed")]
pub(crate) struct Restore {
    /// The snapshot's name
    name: String,
}

impl Snapshot {
    pub(super) fn run(self, testnet: &Testnet, context: &Context) -> Outcome<()> {
        if let Some(name) = self.delete {
            testnet.forget(&name).map_err(failure)?;
            context.output.result(&Done::new(&[name], "deleted"));
            return Ok(());
        }
        let Some(name) = self.name else { return list(testnet, context) };
        let beside = beside(testnet, context)?;
        let (saved, ended_faults) = name_ended(testnet, context, || {
            let _progress = context.output.progress("copying the nodes' files");
            testnet.save(&name, &scope(&beside)).map_err(failure)
        })?;
        context.output.result(&Made { saved, ended_faults });
        Ok(())
    }
}

impl Restore {
    pub(super) fn run(self, testnet: &Testnet, context: &Context) -> Outcome<()> {
        let beside = beside(testnet, context)?;
        let before = testnet.endpoints().ok();
        let ((saved, started), ended_faults) = name_ended(testnet, context, || {
            let _progress = context.output.progress("going back");
            testnet.restore(&self.name, &scope(&beside)).map_err(failure)
        })?;
        tell_moved(context, &started);
        super::up::tell_renumbered(context, before.as_ref(), &started);
        context.output.result(&Restored { saved, ready_ms: started.ready_ms, ended_faults });
        Ok(())
    }
}

pub(super) fn scope(beside: &[PathBuf]) -> Scope<'_> {
    interrupt::arm();
    Scope { beside, is_interrupted: &|| interrupt::flag().load(Ordering::Relaxed) }
}

/// The files of this home that belong to the chain, relative to the home: payments in flight, the lists'
/// journals, and the contracts' names. With later ones, the wallet would repeat payments on the restored chain, and take the interface
/// of one contract for another at the same address.
pub(super) fn beside(testnet: &Testnet, context: &Context) -> Outcome<Vec<PathBuf>> {
    let endpoints = read_endpoints(testnet.root()).map_err(failure)?;
    let genesis_hash = endpoints.genesis_hash.parse().map_err(|_| {
        let path = testnet.root().join("endpoints.json");
        failure(TestnetError::Damaged { path, problem: "it has no genesis hash".to_owned() })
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
            "home",
            format!("{} is not the home's folder for test networks", testnet.root().display()),
        )
    })
}

fn list(testnet: &Testnet, context: &Context) -> Outcome<()> {
    let mut snapshots = Vec::new();
    for one in testnet.snapshots().map_err(failure)? {
        match one {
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

/// The result of saving.
#[derive(Serialize)]
struct Made {
    #[serde(flatten)]
    saved: Saved,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    ended_faults: Vec<String>,
}

/// The result of going back.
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
        let size = megabytes(*bytes);
        let height = height(&self.saved);
        let made = ago(UnixMillis(*created_at));
        write!(formatter, "{name:<16} {height:<12} {nodes:<8} {size:>8}  {made}")
    }
}

impl fmt::Display for Made {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Saved { name, nodes, bytes, .. } = &self.saved;
        let nodes = count(nodes.len() as u64, "node");
        let size = megabytes(*bytes);
        write!(formatter, "saved {name}: {}, {nodes}, {size}", height(&self.saved))
    }
}

impl fmt::Display for Restored {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Saved { name, nodes, .. } = &self.saved;
        let nodes = count(nodes.len() as u64, "node");
        write!(formatter, "back at {name}: {}, {nodes} ready in {} ms", height(&self.saved), self.ready_ms)
    }
}

fn height(saved: &Saved) -> String {
    saved.height.map_or("block ?".to_owned(), |height| format!("block {height}"))
}

/// Bytes in MB, with one decimal place.
fn megabytes(bytes: u64) -> String {
    let tenths = bytes.div_ceil(100_000);
    format!("{}.{} MB", tenths / 10, tenths % 10)
}
