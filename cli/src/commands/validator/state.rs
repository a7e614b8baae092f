//! `synod validator state` exports the complete latest state and its rules to a file, for `synod init
//! --state`.

use std::fmt;
use std::path::PathBuf;

use clap::Args;
use serde::Serialize;
use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_files::write::{Existing, write_public};
use synod_node::inspect::certified_state;
use synod_types::amount::format_syn;
use synod_types::{B256, Height};
use synod_wallet::payments::draft::Wei;

use super::balances::{resolve_data_directory, unreadable_state_failure};
use crate::context::Context;
use crate::output::{count, shell_quote};
use crate::ownership::write_and_restore_owner;
use crate::setup::state::StateFile;

/// Export the complete latest state and rules, to start a new network with them
///
/// Use this command when a committee can never reach a quorum again because most members lost their disks.
/// Pass the data directory of the stopped member or follower with the highest final block. The state is
/// verified from the genesis.
///
/// The new network inherits the balances, nonces, used payment names, contracts with their storage, rules and
/// allowlists, and always has the rule payment_names. It has a different chain id, so no old transaction can be
/// replayed, and its block heights restart at 0. With `synod init --state`, --alloc adds money, and --ordering
/// changes the consensus protocol.
///
/// Nodes that stopped at the same block print the same checksum. The file is limited to 256 MiB, which is
/// about 1.2 million accounts that have sent a transaction, 1.7 million storage slots, or 2 million payment names
/// of 132 bytes each. `synod doctor` warns at about half of the limit.
#[derive(Debug, Args)]
#[command(
    after_help = "Example:\n  synod validator state /srv/synod --out state.json\n  synod init acme2 --state state.json --node paris=203.0.113.5:30300 …"
)]
pub(crate) struct State {
    /// Data directory of a stopped node, or its name on the local test network
    folder: PathBuf,
    /// Output file, for use with `synod init --state`
    #[arg(long, value_name = "FILE")]
    out: PathBuf,
}

/// The output of `synod validator state`.
#[derive(Debug, Serialize)]
struct StateFileReport {
    file: PathBuf,
    chain_id: u64,
    height: Height,
    block_hash: B256,
    /// The number of blocks at the end of the exported chain that consensus decided, but whose finality
    /// certificate the node had not stored when it stopped.
    uncertified_blocks: u64,
    ordering: String,
    accounts: u64,
    total: Wei,
    contracts: u64,
    slots: u64,
    listed_nodes: u64,
    listed_accounts: u64,
    /// The hash of the exported state. All nodes that stopped at the same block produce the same checksum.
    checksum: B256,
    warnings: Vec<String>,
}

impl State {
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        if self.out.exists() {
            let message = format!("{} exists already and will not be replaced", self.out.display());
            return Err(Failure::failed(codes::EXISTS, message).hint("choose another file with --out"));
        }
        let folder = resolve_data_directory(context, &self.folder)?;
        let progress = context.output.progress("reading the state");
        let found = write_and_restore_owner(&folder, || {
            certified_state(&folder).map_err(|error| unreadable_state_failure(codes::NO_STATE, &error))
        })?;
        let uncertified_blocks = found.uncertified;
        let file = StateFile::new(found);
        write_public(&self.out, file.to_json()?.as_bytes(), Existing::Keep)
            .map_err(|error| Failure::file(&self.out, &error))?;
        drop(progress);
        let state = &file.state;
        let warnings = vec![file.warning()];
        warnings.iter().for_each(|warning| context.output.warning(warning));
        context.output.result(&StateFileReport {
            file: self.out,
            chain_id: state.chain_id,
            height: file.height,
            block_hash: file.block_hash,
            uncertified_blocks,
            ordering: state.ordering.to_string(),
            accounts: state.alloc.len() as u64,
            total: Wei(state.supply()),
            contracts: state.contracts.values().filter(|contract| !contract.code.is_empty()).count() as u64,
            slots: state.contracts.values().map(|contract| contract.storage.len() as u64).sum(),
            listed_nodes: state.consortium.nodes.len() as u64,
            listed_accounts: state.consortium.accounts.len() as u64,
            checksum: file.checksum,
            warnings,
        });
        Ok(())
    }
}

impl fmt::Display for StateFileReport {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let file = self.file.display();
        writeln!(formatter, "✓ {file}: the state after block {} of network {}", self.height, self.chain_id)?;
        if self.uncertified_blocks > 0 {
            let blocks = count(self.uncertified_blocks, "block");
            writeln!(
                formatter,
                "  decided    the node stopped before it stored the signatures for the last {blocks}"
            )?;
        }
        writeln!(
            formatter,
            "  supply     {} SYN in {}",
            format_syn(self.total.0),
            count(self.accounts, "account")
        )?;
        writeln!(
            formatter,
            "  code       {} with {}",
            count(self.contracts, "contract"),
            count(self.slots, "slot")
        )?;
        let nodes = count(self.listed_nodes, "listed node");
        let accounts = count(self.listed_accounts, "listed account");
        writeln!(formatter, "  rules      all, with {nodes} and {accounts}")?;
        writeln!(formatter, "  checksum   {}", self.checksum)?;
        write!(
            formatter,
            "  next       synod init NAME --ordering {} --state {} --node NAME=ADDRESS:PORT …",
            self.ordering,
            shell_quote(file)
        )
    }
}
