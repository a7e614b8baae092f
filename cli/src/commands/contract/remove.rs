//! `synod contract remove` deletes a contract from the wallet's address book.

use std::fmt;

use clap::Args;
use serde::Serialize;
use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_types::address::format_address;

use super::ContractSession;
use crate::context::Context;
use crate::output::escape_and_quote;

/// Remove a contract's name and ABI from this wallet; the contract stays on the chain
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  synod contract remove gold")]
pub(crate) struct Remove {
    /// Name of the contract in this wallet
    name: String,
}

#[derive(Debug, Serialize)]
struct Removed {
    name: String,
    address: String,
}

impl Remove {
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        let mut book = ContractSession::open(context)?.book;
        let entry = book.named(&self.name).cloned().ok_or_else(|| {
            Failure::failed(
                codes::UNKNOWN_NAME,
                format!("this wallet has no contract called {}", escape_and_quote(&self.name)),
            )
            .hint("`synod contract list` shows the names")
        })?;
        book.remove(&entry.name)?;
        context
            .output
            .result(&Removed { name: entry.name.to_string(), address: format_address(&entry.address) });
        Ok(())
    }
}

impl fmt::Display for Removed {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "✓ {} is no longer called {}", self.address, self.name)
    }
}
