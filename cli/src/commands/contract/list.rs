//! `synod contract list` lists the contracts in the wallet's address book.

use std::fmt;

use clap::Args;
use serde::Serialize;
use synod_client::failure::Outcome;
use synod_types::address::format_address;

use super::ContractSession;
use crate::context::Context;
use crate::decoder::own_catalogue;
use crate::output::count;

/// List the contracts saved in this wallet
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  synod contract list --json | jq -r '.contracts[].address'")]
pub(crate) struct List {}

#[derive(Debug, Serialize)]
struct Listed {
    contracts: Vec<Line>,
    /// The number of contracts in the catalogue, which have no address.
    in_catalogue: usize,
}

#[derive(Debug, Serialize)]
struct Line {
    name: String,
    address: String,
    transaction: Option<String>,
    has_interface: bool,
}

impl List {
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        let contracts = ContractSession::open_read_only(context)?;
        let line = |entry: &synod_wallet::names::book::Entry| Line {
            name: entry.name.to_string(),
            address: format_address(&entry.address),
            transaction: entry.transaction.clone(),
            has_interface: entry.abi.is_some(),
        };
        context.output.result(&Listed {
            contracts: contracts.book.entries().iter().map(line).collect(),
            in_catalogue: own_catalogue(context).contracts().len(),
        });
        Ok(())
    }
}

impl fmt::Display for Listed {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.contracts.is_empty() && self.in_catalogue > 0 {
            return write!(
                formatter,
                "no contracts yet with a name on this network; the catalogue recognises {} by code, so use an address, \
                 or name it with `synod contract add NAME ADDRESS`",
                count(self.in_catalogue as u64, "contract")
            );
        }
        if self.contracts.is_empty() {
            return formatter
                .write_str("no contracts yet; `synod contract deploy --help` shows how to deploy one");
        }
        let width = self.contracts.iter().map(|line| line.name.chars().count()).max().unwrap_or_default();
        for (index, line) in self.contracts.iter().enumerate() {
            let end = if index + 1 == self.contracts.len() { "" } else { "\n" };
            let without = if line.has_interface { "" } else { "  (without an interface)" };
            write!(formatter, "{:<width$}  {}{without}{end}", line.name, line.address)?;
        }
        Ok(())
    }
}
