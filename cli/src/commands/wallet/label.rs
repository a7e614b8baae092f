//! `synod wallet label` attaches a free-text note to an account or address.

use std::fmt;

use clap::Args;
use serde::Serialize;
use synod_client::failure::Outcome;
use synod_types::address::format_address;
use synod_wallet::names::labels::Labels;
use synod_wallet::names::{Account, Names};

use crate::context::Context;
use crate::output::escape_line;

/// Set the label of an account or any address; an empty label removes it
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  synod wallet label alice \"flat in town\"")]
pub(crate) struct Label {
    /// Account to label (name or address)
    account: String,
    /// Text of the label, at most 80 characters
    label: String,
}

#[derive(Debug, Serialize)]
struct Labelled {
    address: String,
    label: Option<String>,
}

impl Label {
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        let names = Names::offline(context.home()?);
        let account = names.account(&self.account)?;
        let mut labels = Labels::read(&context.wallet_directory()?)?;
        labels.set(account.address, &self.label)?;
        let label = labels.of(account.address).map(str::to_owned);
        if let Ok(other @ Account { name: Some(_), .. }) = names.account(&self.label)
            && other.address != account.address
        {
            let name = other.name_or_address();
            let address = format_address(&other.address);
            context
                .output
                .warning(format_args!("a label is only a note: in commands, {name} still means {address}"));
        }
        context.output.result(&Labelled { address: format_address(&account.address), label });
        Ok(())
    }
}

impl fmt::Display for Labelled {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.label {
            Some(label) => write!(formatter, "✓ {}  {}", self.address, escape_line(label)),
            None => write!(formatter, "✓ {} has no label", self.address),
        }
    }
}
