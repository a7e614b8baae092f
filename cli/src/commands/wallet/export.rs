//! `synod wallet export`: shows an account's secret, after a warning.

use std::fmt;

use clap::Args;
use serde::Serialize;
use synod_types::address::format_address;

use crate::context::Context;
use crate::failure::{Failure, Outcome};
use crate::wallet::names::{Names, Signer};
use crate::wallet::password::PasswordSource;

/// Show an account's secret seed, or its key file
///
/// Anybody who has the seed can spend all the money. The 24 words are not stored, so they cannot be shown again; the
/// seed restores the account just as well.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  synod wallet export alice\n  synod wallet export alice --encrypted > alice.json"
)]
pub(crate) struct Export {
    /// The account's name
    name: String,
    /// Print the key file, still protected by its password
    #[arg(long)]
    encrypted: bool,
    /// Do not ask for confirmation
    #[arg(long, short)]
    yes: bool,
    #[command(flatten)]
    password: PasswordSource,
}

#[derive(Debug, Serialize)]
struct Exported {
    name: String,
    address: String,
    seed: String,
}

impl Export {
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        let Signer::Stored(key) = Names::offline(context.home()?).signer(&self.name)? else {
            return Err(Failure::usage(
                "dev_account",
                format!("the key of {} is public, so there is no secret to show", self.name),
            ));
        };
        if self.encrypted {
            context.output.text(&key.file.to_json());
            return Ok(());
        }
        context.output.warning(
            "anybody who sees the seed can spend all the money; never give it to anyone who offers support",
        );
        context.confirm(&format!("Show the secret seed of {} here?", key.name), self.yes)?;
        let secret = key.open(&self.password.ask(key.name.as_ref())?)?;
        context.output.result(&Exported {
            name: key.name.to_string(),
            address: format_address(&key.address()),
            seed: alloy_primitives::hex::encode(secret.secret().as_slice()),
        });
        Ok(())
    }
}

impl fmt::Display for Exported {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.seed)
    }
}
