//! `synod wallet export` prints an account's secret seed after a warning, or its encrypted key file.

use std::fmt;

use clap::Args;
use serde::Serialize;
use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_types::address::format_address;
use synod_wallet::names::{Names, Signer};

use crate::context::Context;
use crate::wallet::password::PasswordSource;

/// Print an account's secret seed or encrypted key file
///
/// Anyone who has the seed can spend the account's funds. The recovery phrase is not stored and cannot be
/// shown again, but the seed also restores the account.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  synod wallet export alice\n  synod wallet export alice --encrypted > alice.json"
)]
pub(crate) struct Export {
    /// Name of the account
    name: String,
    /// Print the password-protected key file instead of the seed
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
                codes::DEV_ACCOUNT,
                format!("the key of {} is public, so there is no secret to show", self.name),
            )
            .hint("for a funded key that works in MetaMask and other Ethereum tools: synod testnet status --keys"));
        };
        if self.encrypted {
            context.output.text(&key.file.to_json());
            return Ok(());
        }
        context.output.warning(
            "anyone who sees the seed can spend all the account's funds; never give it to anyone who \
             offers support",
        );
        context.confirm(&format!("Show the secret seed of {} here?", key.name), self.yes)?;
        let secret = self.password.unlock(key.name.as_ref(), |password| key.decrypt(password))?;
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
