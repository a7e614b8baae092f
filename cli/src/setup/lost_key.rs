//! The advice for a node whose key or password is lost. It must keep the node on its network, because a bare
//! `synod init` would found another one.

use std::path::Path;

use synod_node::home::GENESIS_FILE;
use synod_node::identity::NODE_KEY_FILE;

use crate::output::shell_word;

/// Returns the hint for a wrong password of the key in `key_file`.
pub(crate) fn wrong_password_hint(key_file: &Path) -> String {
    format!(
        "enter the password that was chosen for the node, which is not the wallet's. A forgotten password cannot be \
         recovered; in that case, {}",
        new_key_advice(key_file)
    )
}

/// Returns the steps that replace the key in `key_file`.
pub(crate) fn new_key_advice(key_file: &Path) -> String {
    let folder = key_file.parent().unwrap_or(key_file);
    let genesis_file = folder.join(GENESIS_FILE);
    // The section [keys] can place a key outside the data directory.
    let copy =
        if genesis_file.exists() { shell_word(genesis_file.display()) } else { GENESIS_FILE.to_owned() };
    let init = format!("`synod init NEW_FOLDER --genesis {copy}`");
    match synod_node::lean_genesis::read(folder) {
        Ok(genesis) if genesis.testnet => {
            "`synod testnet restore NAME` returns to a snapshot, and `synod testnet \
                                           reset` makes new keys, but deletes the chain"
                .to_owned()
        }
        Ok(genesis) if !genesis.ordering.has_committee() => format!(
            "make a new key with {init}, and move NEW_FOLDER/{NODE_KEY_FILE} to {}. The key guards no coins, and the \
             chain stays, but earlier invitations no longer reach this node",
            key_file.display()
        ),
        _ => format!(
            "keep this directory, and set up another with {init}. If the node is a member, the committee must then \
             give its seat to the new key: see \"Replace a key\" in docs/recovery.md"
        ),
    }
}
