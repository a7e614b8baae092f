//! `synod contract import` adds the contracts of a Foundry or Hardhat build to a catalogue of ABIs.
//!
//! Earlier builds stay in the catalogue unless `--replace` is given, because they may still be deployed.
//! Interfaces, abstract contracts and internal libraries are kept for decoding by selector. Foundry's tests and
//! scripts are skipped. `contract deploy` and `contract add` also put their artifacts into the catalogue.

use std::fmt;
use std::path::PathBuf;

use clap::Args;
use serde::Serialize;
use synod_api::catalogue::CatalogueEntry;
use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_files::write::Existing;
use synod_wallet::contracts::build_folder::BuildFolder;
use synod_wallet::contracts::catalogue_file;
use synod_wallet::home::create_private_directory;

use crate::context::Context;
use crate::decoder::own_catalogue;
use crate::output::{count, escape_line, row};

/// The maximum number of new contracts that are printed by name. `--json` lists all.
const MAX_LISTED: usize = 12;

/// Read the ABIs of a Foundry or Hardhat build
///
/// The contracts are then recognised by their code, on every network and whoever deployed them. `synod chain tx`,
/// the contract commands and the explorer of the local test network decode their calls, events and errors. Run
/// this command again after each build.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  synod contract import\n  synod contract import ../shop/artifacts\n  synod contract import build --out team.json"
)]
pub(crate) struct Import {
    /// A project's folder, its build folder (out, artifacts), one artifact, or another catalogue
    #[arg(default_value = ".")]
    folder: PathBuf,
    /// Add the contracts to this file instead of your own catalogue, for a node's rpc.catalogue
    #[arg(long, value_name = "FILE")]
    output: Option<PathBuf>,
    /// Remove all existing entries first
    #[arg(long)]
    replace: bool,
}

/// The output of `synod contract import`.
#[derive(Serialize)]
struct ImportReport {
    catalogue: String,
    /// The number of contracts in the build.
    found: usize,
    added: Vec<String>,
    /// The number of ABIs without code in the build.
    interfaces: usize,
    added_interfaces: usize,
    /// The number of contracts in the catalogue.
    total: usize,
    skipped: Vec<String>,
}

impl Import {
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        let progress = context.output.progress("reading the artifacts");
        let BuildFolder { contracts, interfaces, problems } = BuildFolder::read(&self.folder)?;
        drop(progress);
        for problem in &problems {
            context.output.warning(format_args!("skipped {}", escape_line(problem)));
        }
        if contracts.is_empty() && interfaces.is_empty() {
            let message = format!(
                "{} has no artifact with runtime code",
                std::path::absolute(&self.folder).unwrap_or(self.folder).display()
            );
            return Err(Failure::usage(codes::NO_CONTRACT, message)
                .hint("build the project with `forge build` or `npx hardhat compile`, and name its folder"));
        }
        if contracts.is_empty() {
            context.output.warning(
                "no artifact has runtime code, so these ABIs decode by selector but name no contract",
            );
        }
        let found = contracts.len();
        let interface_count = interfaces.len();
        if let Some(output) = &self.output {
            // A mistyped name must not let --replace destroy an unrelated file.
            catalogue_file::read(output).map_err(|failure| failure.hint("choose another file with --out"))?;
        }
        let path = self.output.map_or_else(|| own_catalogue_path(context), Ok)?;
        let existing = if self.replace { Existing::Replace } else { Existing::Keep };
        let update = catalogue_file::update(&path, contracts, interfaces, existing)?;
        context.output.result(&ImportReport {
            catalogue: path.display().to_string(),
            found,
            added: update.added,
            interfaces: interface_count,
            added_interfaces: update.added_interfaces,
            total: update.total,
            skipped: problems,
        });
        Ok(())
    }
}

/// Adds a deployed or saved contract to the user's catalogue, so that the explorer knows it too. A failure is only
/// a warning, because the command's own work is done.
pub(super) fn add_to_own_catalogue(context: &Context, contract: Option<CatalogueEntry>) {
    let Some(contract) = contract else { return };
    // A copy of an artifact under another file name would make the match ambiguous.
    if own_catalogue(context)
        .contracts()
        .iter()
        .any(|known| known.code == contract.code && known.abi == contract.abi)
    {
        return;
    }
    if let Err(failure) = own_catalogue_path(context)
        .and_then(|path| catalogue_file::update(&path, vec![contract], Vec::new(), Existing::Keep))
    {
        context.output.warning(format_args!("the ABI was not added to the catalogue: {failure}"));
    }
}

/// Returns the path of the user's catalogue, and creates the home directory if needed.
fn own_catalogue_path(context: &Context) -> Outcome<PathBuf> {
    let home = context.home()?;
    create_private_directory(&home.contracts())?;
    Ok(home.catalogue())
}

impl fmt::Display for ImportReport {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        row!(formatter, "✓ read {}, {} new", count(self.found as u64, "contract"), self.added.len())?;
        if !self.added.is_empty() {
            let names: Vec<_> = self.added.iter().take(MAX_LISTED).map(|name| escape_line(name)).collect();
            let more = if self.added.len() > MAX_LISTED { ", …" } else { "" };
            row!(formatter, "  new        {}{more}", names.join(", "))?;
        }
        if self.interfaces > 0 {
            let interfaces = count(self.interfaces as u64, "ABI");
            row!(
                formatter,
                "  also       {interfaces} of interfaces and libraries, {} new",
                self.added_interfaces
            )?;
        }
        write!(
            formatter,
            "  catalogue  {}, with {}",
            escape_line(&self.catalogue),
            count(self.total as u64, "contract")
        )
    }
}
