//! Reads a genesis document from a file: a copy from a node, or from the network's founder.

use std::path::Path;

use synod_client::failure::{Failure, Outcome};
use synod_node::home::{HomeError, read_genesis_file};
use synod_types::Genesis;

/// Reads the genesis document at `path`.
///
/// # Errors
/// Fails if the file cannot be read. If the file is not a valid genesis, `refused` converts the reason into
/// the error.
pub(crate) fn read_genesis(path: &Path, refused: impl Fn(String) -> Failure) -> Outcome<Genesis> {
    read_genesis_file(path).map_err(|error| match error {
        HomeError::File { path, source } => {
            Failure::file(&path, &source).hint("copy genesis.json from a node of the network")
        }
        HomeError::Ethereum(_) => refused(error.to_string())
            .hint("make a Synod network with the same balances: `synod init FOLDER --alloc ACCOUNT=AMOUNT`"),
        error => refused(error.to_string()),
    })
}
