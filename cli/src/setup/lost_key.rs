//! The advice for a node whose key or password is lost. It must keep the node on its network, because a bare
//! `synod init` would found another one.

use std::path::Path;

use synod_node::home::GENESIS_FILE;
use synod_node::identity::NODE_KEY_FILE;

use crate::output::shell_quote;

/// What has become unusable.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Loss {
    Password,
    NodeKey,
    ValidatorKey,
}

/// Returns the hint for a wrong password of the key in `key_file`.
pub(crate) fn wrong_password_hint(key_file: &Path) -> String {
    format!(
        "enter the password that was chosen for the node, which need not be the wallet's. A forgotten password \
         cannot be recovered; in that case, {}",
        key_replacement_advice(key_file, Loss::Password)
    )
}

/// Returns the steps that replace the missing or damaged key in `key_file`.
pub(crate) fn new_key_advice(key_file: &Path) -> String {
    let is_node_key = key_file.file_name().is_some_and(|name| name == NODE_KEY_FILE);
    key_replacement_advice(key_file, if is_node_key { Loss::NodeKey } else { Loss::ValidatorKey })
}

fn key_replacement_advice(key_file: &Path, loss: Loss) -> String {
    let folder = key_file.parent().unwrap_or(key_file);
    // The section [keys] can place a key outside the data directory, where there is no genesis.
    let genesis = synod_node::lean_genesis::read(folder).ok();
    if genesis.as_ref().is_some_and(|genesis| genesis.testnet) {
        return "`synod testnet restore NAME` returns to a snapshot, and `synod testnet reset` makes new keys, but \
                deletes the chain"
            .to_owned();
    }
    let genesis_file = if genesis.is_some() { folder.join(GENESIS_FILE) } else { GENESIS_FILE.into() };
    let init = format!("`synod init NEW_FOLDER --genesis {}`", shell_quote(genesis_file.display()));
    let copy_node_key =
        format!("make a new key with {init}, and move NEW_FOLDER/{NODE_KEY_FILE} to {}", key_file.display());
    if genesis.is_some_and(|genesis| !genesis.ordering.has_committee()) {
        return format!(
            "{copy_node_key}. The key guards no coins, and the chain stays, but earlier invitations no longer reach \
             this node"
        );
    }
    let replace =
        "the committee must give a member's seat to a new key: see \"Replace a key\" in docs/recovery.md";
    match loss {
        Loss::NodeKey => format!(
            "{copy_node_key}. Use the node's password. A member keeps its seat, but peers that list this node need its \
             new address"
        ),
        Loss::ValidatorKey => replace.to_owned(),
        Loss::Password => format!("keep this directory, and set up another with {init}; {replace}"),
    }
}
