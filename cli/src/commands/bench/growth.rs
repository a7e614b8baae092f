//! `synod bench growth`: measures the resources that a node needs for a long chain with many accounts.
//!
//! One process writes the data directory. A second process puts the ledger under load and exits as if it had
//! been killed. A real node then starts on that directory. Separate processes let each phase's memory use be
//! measured separately.
//!
//! Before the blocks that read storage slots, the index files are evicted from the page cache. Each read then
//! waits for the disk, and hashes the whole group of entries that is stored with the value.

use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use clap::{Args, ValueEnum};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use synod_api::client::Url;
use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_files::listing;
use synod_ledger::bench::Token;
use synod_network::ports::unused;
use synod_node::bench::growth::{self, CatchUp, Loaded, SlotCost, TransferCost, Written};
use synod_node::config::{Config, Size};
use synod_testnet::process::{peak_memory, resident_memory};

use super::{Figures, Scratch};
use crate::client::Node;
use crate::client::locate::Located;
use crate::progress::Progress;

const TIMEOUT: Duration = Duration::from_mins(10);

/// Measure a node's startup time, memory, disk use and reads with a long chain and many accounts
///
/// The benchmark writes a data directory directly, without a network. It needs 2 kB of disk space per block,
/// 1 kB per account, and 500 MB for its load.
#[derive(Debug, Args)]
#[command(
    after_help = "Example:\n  synod bench growth --blocks 1000000 --accounts 1000000 --folder /mnt/disk/growth"
)]
pub(crate) struct Growth {
    /// Number of blocks; each block that creates no accounts holds one payment
    #[arg(long, default_value_t = 10_000, value_parser = clap::value_parser!(u64).range(..=1_000_000_000))]
    blocks: u64,
    /// Number of accounts
    #[arg(long, default_value_t = 10_000, value_parser = clap::value_parser!(u64).range(2..=100_000_000))]
    accounts: u64,
    /// The node's `storage.cache` [default: 256 MiB]
    #[arg(long, value_name = "SIZE", value_parser = super::parse_cache_size)]
    cache: Option<Size>,
    /// Also measure ERC-20 transfers among all accounts, and new storage slots from as many slots as accounts to half
    /// as many more
    #[arg(long)]
    contracts: bool,
    /// New data directory for the node, kept afterwards [default: a temporary directory]
    #[arg(long, value_name = "FOLDER")]
    folder: Option<PathBuf>,
    #[arg(long, hide = true, ignore_case = true, requires = "folder")]
    part: Option<Part>,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum Part {
    Write,
    Load,
    Tokens,
    Slots,
}

#[derive(Serialize, Deserialize)]
struct UnderLoad {
    #[serde(flatten)]
    loaded: Loaded,
    /// The peak memory use of the process that put the ledger under load.
    peak_memory_bytes: u64,
}

#[derive(Serialize)]
struct GrowthResult {
    blocks: u64,
    accounts: u64,
    /// The time from starting the node until its first RPC response, after a `kill -9` at the worst moment.
    start_ms: u64,
    /// The node's resident memory right after startup.
    memory_bytes: u64,
    disk_bytes: u64,
    accounts_disk_bytes: u64,
    transfer_disk_bytes: Written,
    catch_up_per_second: CatchUp,
    #[serde(flatten)]
    load: UnderLoad,
    #[serde(skip_serializing_if = "Option::is_none")]
    contracts: Option<ContractCosts>,
}

#[derive(Serialize)]
struct ContractCosts {
    token_transfer: TransferCost,
    new_slot: SlotCost,
}

fn bench_failure(error: impl std::fmt::Display) -> Failure {
    Failure::failed(codes::BENCH, error.to_string())
}

impl Growth {
    pub(super) fn measure(self, progress: &Progress) -> Outcome<Figures> {
        if let Some((part, folder)) = self.part.zip(self.folder.as_deref()) {
            return self.run_part(part, folder, progress);
        }
        if let Some(folder) = &self.folder
            && listing::read_dir(folder).is_ok_and(|mut files| files.next().is_some())
        {
            return Err(Failure::usage(codes::NOT_EMPTY, format!("{} is not empty", folder.display()))
                .hint("specify a new directory"));
        }
        let scratch = Scratch::new(self.folder.clone())?;
        let folder = scratch.path.as_path();
        let rpc = unused().map_err(bench_failure)?;
        let cache = self.cache.map_or_default(|size| format!("storage.cache = \"{size}\"\n"));
        let p2p = unused().map_err(bench_failure)?;
        let web = unused().map_err(bench_failure)?;
        let settings = format!(
            "rpc.listen = \"{rpc}\"\np2p.listen = [\"{p2p}\"]\nweb.listen = \"{web}\"\nstorage.sync = false\n{cache}"
        );
        for (name, text) in [("node.toml", settings), ("genesis.json", growth::genesis().to_json())] {
            std::fs::write(folder.join(name), text).map_err(|error| Failure::file(folder, &error))?;
        }
        let mut written = None;
        let mut load = None;
        progress.suspend(|| {
            written = Some(self.run_part_in_child_process::<Written>("write", folder));
            load = Some(self.run_part_in_child_process("load", folder));
        });
        let written = written.expect("it ran")?;
        let load = load.expect("it ran")?;
        progress.set_message("starting a node");
        let (start, memory_bytes) = start_node(folder, &format!("http://{rpc}"))?;
        progress.set_message("catching up");
        let lone = self.blocks.clamp(100, 10_000) as usize;
        let mut result = GrowthResult {
            blocks: self.blocks,
            accounts: self.accounts,
            start_ms: start.as_millis() as u64,
            memory_bytes,
            disk_bytes: growth::disk_bytes(folder),
            accounts_disk_bytes: growth::disk_bytes(&folder.join("index/accounts")),
            transfer_disk_bytes: written,
            catch_up_per_second: growth::measure_catch_up(&folder.join("catch-up"), lone)
                .map_err(bench_failure)?,
            load,
            contracts: None,
        };
        // These chains come last, so that `disk_bytes` does not count them.
        if self.contracts {
            let mut costs = None;
            progress.suspend(|| costs = Some(self.contract_costs(folder)));
            result.contracts = costs.transpose()?;
        }
        Ok(Figures::new(&result, result.text()))
    }

    fn contract_costs(&self, folder: &Path) -> Outcome<ContractCosts> {
        Ok(ContractCosts {
            token_transfer: self.run_part_in_child_process("tokens", folder)?,
            new_slot: self.run_part_in_child_process("slots", folder)?,
        })
    }

    fn run_part_in_child_process<T: DeserializeOwned>(&self, part: &str, folder: &Path) -> Outcome<T> {
        let sizes = [format!("--blocks={}", self.blocks), format!("--accounts={}", self.accounts)];
        let mut command = synod_command()?;
        command.args(["bench", "growth", "--part", part]).args(sizes).arg("--folder").arg(folder);
        let output = command.stderr(Stdio::inherit()).output().map_err(bench_failure)?;
        serde_json::from_slice(&output.stdout)
            .map_err(|_| bench_failure(format!("the process of the phase \"{part}\" has failed")))
    }

    /// Runs one phase of the benchmark inside a child process. The result is printed as JSON even without
    /// `--json`: the parent must parse it, and that flag would hide the child's progress messages.
    fn run_part(&self, part: Part, folder: &Path, progress: &Progress) -> Outcome<Figures> {
        let config = Config::read(&folder.join("node.toml")).map_err(bench_failure)?;
        let reached = |doing: &str, done: u64, all: u64| {
            if done.is_multiple_of(2_000) {
                progress.set_message(format!("{doing}: {done} of {all}"));
            }
        };
        let figures = match part {
            Part::Write => serde_json::json!(
                growth::write(&config, self.blocks, self.accounts, &reached).map_err(bench_failure)?
            ),
            Part::Load => {
                let loaded = growth::load(&config, self.accounts).map_err(bench_failure)?;
                serde_json::json!(UnderLoad {
                    loaded,
                    peak_memory_bytes: peak_memory(std::process::id().cast_signed()).unwrap_or(0)
                })
            }
            Part::Tokens => {
                let token = Token {
                    creation: synod_vm::bench::token_data(u64::MAX),
                    transfer: synod_vm::bench::transfer_data,
                };
                let cost = growth::measure_token_transfers(&config, self.accounts, &token, &reached);
                serde_json::json!(cost.map_err(bench_failure)?)
            }
            Part::Slots => {
                progress.set_message("filling storage slots");
                serde_json::json!(growth::measure_new_slots(&config, self.accounts).map_err(bench_failure)?)
            }
        };
        Ok(Figures::new(&figures, figures.to_string()))
    }
}

fn synod_command() -> Outcome<Command> {
    Ok(Command::new(std::env::current_exe().map_err(bench_failure)?))
}

/// Starts a node. Returns the time until its first RPC response, and its resident memory at that moment.
fn start_node(folder: &Path, url: &str) -> Outcome<(Duration, u64)> {
    struct Killed(Child);
    impl Drop for Killed {
        fn drop(&mut self) {
            let _gone = self.0.kill().and_then(|()| self.0.wait());
        }
    }
    let client =
        Node::new(Located { url: Url::parse(url).map_err(bench_failure)?, how_to_start: String::new() });
    let log = folder.join("node.log");
    let mut command = synod_command()?;
    command.arg("node").arg("--config").arg(folder.join("node.toml")).arg("--log-file").arg(&log);
    let begun = Instant::now();
    let mut node = Killed(command.stdin(Stdio::null()).stdout(Stdio::null()).spawn().map_err(bench_failure)?);
    while client.status().is_err() {
        if node.0.try_wait().map_err(bench_failure)?.is_some() || begun.elapsed() > TIMEOUT {
            return Err(bench_failure("the node did not start"));
        }
        client.pause(Duration::from_millis(5))?;
    }
    Ok((begun.elapsed(), resident_memory(node.0.id().cast_signed()).unwrap_or(0)))
}

impl GrowthResult {
    fn text(&self) -> String {
        let load = &self.load.loaded;
        let megabytes = |bytes: u64| bytes / 1_000_000;
        format!(
            "{} blocks, {} accounts\n\
             start     {} ms after kill -9 at the worst moment, for a member whose votes/ is full\n\
             memory    {} MB after the start; the ledger's peak under load is {}\n\
             disk      {} MB, of which {} MB are accounts; {} bytes for a transfer in a full block, {} for a lone one\n\
             transfer  {:.1} µs among a thousand accounts, {:.1} µs between any two (processor time, without signatures)\n\
             execution {:.1} µs and {:.1} µs of that on the execution thread; {:.1} µs and {:.1} µs with its waits for other threads\n\
             pages     {:.2} buckets written and {:.2} pages missed per transfer between any two, over {} transfers\n\
             reads     a balance at an old height {:.0} µs, {:.0} µs without the system's cache\n\
             SLOADs    a full block of them {:.0} ms for absent slots, {:.0} ms for filled ones\n\
             catch up  an import takes {:.0} transfers a second in full blocks, {:.0} lone ones (a thousand accounts){}",
            self.blocks,
            self.accounts,
            self.start_ms,
            megabytes(self.memory_bytes),
            super::describe_peak_memory(self.load.peak_memory_bytes),
            megabytes(self.disk_bytes),
            megabytes(self.accounts_disk_bytes),
            self.transfer_disk_bytes.in_full_block,
            self.transfer_disk_bytes.alone,
            load.warm_transfer_us,
            load.any_transfer_us,
            load.warm_execution_us,
            load.any_execution_us,
            load.warm_elapsed_us,
            load.any_elapsed_us,
            load.any_buckets_written,
            load.any_pages_missed,
            load.any_transfers,
            load.old_balance_us,
            load.old_balance_uncached_us,
            load.reading_block_ms,
            load.reading_filled_block_ms,
            self.catch_up_per_second.in_full_blocks,
            self.catch_up_per_second.alone,
            self.contracts.as_ref().map_or_default(ContractCosts::text),
        )
    }
}

impl ContractCosts {
    /// Returns the lines that follow the other figures.
    fn text(&self) -> String {
        let Self { token_transfer: transfer, new_slot: slot } = self;
        let bytes = slot.written_bytes.map_or_default(|bytes| format!("{bytes} bytes and "));
        format!(
            "\ntokens    {:.1} µs per ERC-20 transfer, {:.1} µs of that on the execution thread; {:.2} buckets written, over {} transfers\n\
             slots     {bytes}{:.2} buckets written per new slot, in {:.1} µs; from {} to {} slots, over {} checkpoints",
            transfer.total_us,
            transfer.execution_us,
            transfer.buckets_written,
            transfer.transfers,
            slot.buckets_written,
            slot.total_us,
            slot.from_slots,
            slot.to_slots,
            slot.checkpoints,
        )
    }
}
