//! `synod contract add` saves a name and an optional ABI for an already deployed contract.

use std::fmt;

use clap::Args;
use serde::Serialize;
use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_types::address::format_address;
use synod_wallet::contracts::artifact::Artifact;
use synod_wallet::names::Name;
use synod_wallet::names::book::Entry;

use super::{ContractSession, load_abi};
use crate::context::Context;

/// Save a name and interface (ABI) for a deployed contract
#[derive(Debug, Args)]
#[command(
    after_help = "Example:\n  synod contract add gold 0x5FbDB2315678afecb367f032d93F642f64180aa3 vm/contracts/out/Token.json"
)]
pub(crate) struct Add {
    /// Name to give the contract in this wallet
    name: String,
    /// Address of the contract
    address: String,
    /// Compiler artifact that contains the contract's ABI
    artifact: Option<String>,
}

#[derive(Debug, Serialize)]
struct Added {
    name: String,
    address: String,
}

impl Add {
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        let mut contracts = ContractSession::open(context)?;
        let name: Name = self
            .name
            .to_ascii_lowercase()
            .parse()
            .map_err(|error| Failure::usage(codes::BAD_NAME, format!("{}: {error}", self.name)))?;
        contracts.book.require_unused_name(&name, &contracts.session.names)?;
        let address = contracts.session.names.account(&self.address)?.address;
        let abi = self.artifact.as_deref().map(load_abi).transpose()?;
        if contracts.session.node.code(address)?.code.is_empty() {
            context.output.warning(format_args!("there is no contract at {} yet", format_address(&address)));
        }
        let added = Added { name: name.to_string(), address: format_address(&address) };
        contracts.book.insert(Entry { name, address, abi, transaction: None })?;
        if let Some(artifact) = self.artifact.and_then(|artifact| Artifact::load(&artifact).ok()) {
            // The address may be a proxy, so its code says nothing about the artifact.
            super::import::add_to_own_catalogue(context, artifact.catalogue_entry(|| None));
        }
        context.output.result(&added);
        Ok(())
    }
}

impl fmt::Display for Added {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "✓ {} is now called {}", self.address, self.name)
    }
}
