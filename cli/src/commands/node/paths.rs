//! Checks the paths to which a node will write, before it writes to them.

use std::path::Path;

use rustix::fs::{Access, access};
use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_node::config::Config;
use synod_node::home::GENESIS_FILE;
use synod_node::identity::KeyPaths;

use crate::output_file::is_key_or_archive;

/// Fails if `--log-file` names a key, an archive, or a file that the node reads. Log lines would ruin such a file, and
/// the rotation would delete it in the end.
pub(super) fn require_harmless_log_file(log_file: &Path, config_file: &Path, config: &Config) -> Outcome<()> {
    let Ok(target) = log_file.canonicalize() else { return Ok(()) };
    if !target.is_file() {
        return Ok(());
    }
    let mut inputs = KeyPaths::of(config).all();
    inputs.extend([config_file.to_owned(), config.folder.join(GENESIS_FILE)]);
    inputs.extend(config.rpc.find_tokens_file().map(Path::to_owned));
    inputs.extend(config.rpc.catalogue.clone());
    let is_input = inputs.iter().any(|input| input.canonicalize().is_ok_and(|input| input == target));
    if is_input || is_key_or_archive(&target) {
        let message = format!("{} is not a log, and log lines would ruin it", log_file.display());
        return Err(Failure::failed(codes::EXISTS, message).hint("choose another file with --log-file"));
    }
    Ok(())
}

/// Fails if this user can neither write to `path` nor create it.
pub(super) fn require_writable(path: &Path) -> Outcome<()> {
    let existing = path.ancestors().find(|ancestor| ancestor.exists()).unwrap_or(Path::new("."));
    access(existing, Access::WRITE_OK).map_err(|error| {
        Failure::file(existing, &error.into())
            .hint("the node must write there; run this check as the node's user")
    })
}
