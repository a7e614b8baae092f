//! `synod wallet password`: changes the password of an account.

use std::fmt;

use clap::Args;
use serde::Serialize;
use synod_client::failure::Outcome;
use synod_types::address::format_address;
use synod_wallet::names::Names;

use super::remove::stored_key;
use crate::context::Context;
use crate::wallet::password::PasswordChange;

/// Change the password of an account
///
/// The key file is replaced atomically, so after a crash either the old or the new password opens it.
/// Existing copies of the file keep the old password.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  synod wallet password alice")]
pub(crate) struct ChangePassword {
    /// Name of the account
    name: String,
    #[command(flatten)]
    passwords: PasswordChange,
}

#[derive(Debug, Serialize)]
struct Changed {
    name: String,
    address: String,
    key_file: String,
}

impl ChangePassword {
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        let stored = stored_key(&Names::offline(context.home()?), &self.name)?;
        let keystore = context.keystore()?;
        let name = &stored.name;
        let key = self.passwords.old.unlock(name.as_ref(), |password| stored.decrypt(password))?;
        keystore.change_password(name, &key, &self.passwords.read_new(name.as_ref(), &context.output)?)?;
        let address = format_address(&stored.address());
        let key_file = keystore.path(name).display().to_string();
        context.output.result(&Changed { name: name.to_string(), address, key_file });
        Ok(())
    }
}

impl fmt::Display for Changed {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(formatter, "✓ {} has the new password", self.name)?;
        write!(formatter, "  key file  {}; back it up again: its copies keep the old password", self.key_file)
    }
}
