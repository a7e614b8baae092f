//! `synod wallet remove` removes an account from the wallet, and keeps its key file as a backup.

use std::fmt;

use clap::Args;
use serde::Serialize;
use synod_api::codes;
use synod_api::types::BlockReference;
use synod_client::failure::{Failure, Outcome};
use synod_types::Address;
use synod_types::address::format_address;
use synod_types::amount::format_syn;
use synod_wallet::keys::keystore::StoredKey;
use synod_wallet::names::{Names, Signer};
use synod_wallet::tokens::{Holdings, Token};

use crate::context::Context;
use crate::output::{count, shell_quote};

/// Remove an account from this wallet
///
/// Warns if the account still holds funds, and asks for confirmation. The encrypted key file is moved to the
/// wallet's `removed` directory, so you can import it again.
#[derive(Debug, Args)]
#[command(
    after_help = "Example:\n  synod wallet send --from alice --to savings all\n  synod wallet remove alice"
)]
pub(crate) struct Remove {
    /// Name of the account
    name: String,
    /// Do not ask for confirmation
    #[arg(long, short)]
    yes: bool,
}

#[derive(Debug, Serialize)]
struct Removed {
    name: String,
    address: String,
    key_file: String,
    /// A warning that the account still holds funds, or that its balance could not be checked.
    warning: Option<String>,
}

impl Remove {
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        let names = Names::offline(context.home()?);
        let key = stored_key(&names, &self.name).map_err(|failure| match names.contact(&self.name) {
            Ok(Some(contact)) => {
                failure.hint(format!("synod wallet contact remove {}", contact.name_or_address()))
            }
            _ => failure,
        })?;
        let name = &key.name;
        let warning = match holdings(context, key.address()) {
            Ok(held) if held.is_empty() => None,
            Ok(held) => Some(format!(
                "{name} still holds {}; move it with `synod wallet send --from {name} --to ACCOUNT all`, and any tokens \
                 before that, with --token",
                held.join(", ")
            )),
            Err(failure) => Some(format!("it is not known whether {name} holds money: {failure}")),
        };
        warning.iter().for_each(|warning| context.output.warning(warning));
        let confirmed = context.confirm(&format!("Remove {name} from this wallet?"), self.yes);
        confirmed.map_err(|failure| failure.details(serde_json::json!({ "warning": warning })))?;
        let key_file = context.keystore()?.move_to_removed(&key)?.display().to_string();
        let address = format_address(&key.address());
        context.output.result(&Removed { name: name.to_string(), address, key_file, warning });
        Ok(())
    }
}

/// Returns the stored key for the account name or address in `text`.
///
/// # Errors
/// Fails if the wallet has no key file for that account.
pub(super) fn stored_key(names: &Names, text: &str) -> Outcome<StoredKey> {
    match names.signer(text)? {
        Signer::Stored(key) => Ok(*key),
        Signer::Dev(name, _) => Err(Failure::usage(
            codes::DEV_ACCOUNT,
            format!("{name} belongs to every test network, not to this wallet"),
        )
        .hint("`synod wallet list` shows the wallet's own accounts")),
    }
}

/// Returns the account's holdings as formatted amounts, including tokens, immature rewards and incoming
/// payments.
fn holdings(context: &Context, address: Address) -> Outcome<Vec<String>> {
    let session = context.session()?;
    let account = session.node.account(address)?;
    let coins = account.balance.saturating_add(account.immature).saturating_add(account.pending_in);
    let tokens =
        Holdings::query(&session, &Token::in_book_unchecked(&session)?, address, BlockReference::Latest)?;
    tokens.failure.map_or(Ok(()), Err)?;
    let mut held = Vec::from_iter((!coins.is_zero()).then(|| format!("{} SYN", format_syn(coins))));
    held.extend(tokens.known.iter().map(|(token, amount)| token.format_amount(*amount)));
    let others = (tokens.others.unwrap_or_default().len() + session.questions.unread_token_count()) as u64;
    if others > 0 {
        held.push(count(others, "unknown token"));
    }
    Ok(held)
}

impl fmt::Display for Removed {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(formatter, "✓ removed {}, which was {}", self.name, self.address)?;
        writeln!(
            formatter,
            "  key file  {}; deleting it destroys the key, and the access to its coins",
            self.key_file
        )?;
        write!(
            formatter,
            "  undo      synod wallet import {} --from-file {}",
            self.name,
            shell_quote(&self.key_file)
        )
    }
}
