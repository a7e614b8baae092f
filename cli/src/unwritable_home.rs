//! Explains the errors of a home directory that cannot be created or written.

use std::path::Path;

use rustix::fs::{Access, access};
use synod_api::codes;
use synod_client::failure::Failure;
use synod_wallet::home::Home;

/// Adds a hint to an error about a file in the home directory, if that directory is not writable.
pub(crate) fn with_hint(failure: Failure) -> Failure {
    let Ok(wallet) = Home::locate().map(|home| home.wallet()) else { return failure };
    let home = wallet.parent().unwrap_or(Path::new(""));
    let is_about_home =
        failure.code() == codes::FILE && failure.to_string().contains(&*home.to_string_lossy());
    let is_writable = home.is_dir() && access(home, Access::WRITE_OK).is_ok();
    if !is_about_home || is_writable || failure.next_step().is_some() {
        return failure;
    }
    failure.hint(format!(
        "make the home directory {} writable, or set SYNOD_HOME to another directory, which has its own keys and \
         payments",
        home.display()
    ))
}
