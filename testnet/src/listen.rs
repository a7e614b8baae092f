//! Serves a network's clients beyond loopback, as in a container. Peers and miners stay on loopback.
//!
//! The choice has a file of its own and ends with `down`, so that no later start opens the network by surprise.

use std::net::{IpAddr, SocketAddr};
use std::path::Path;

use serde::{Deserialize, Serialize};

use crate::error::TestnetError;
use crate::folder::{Endpoint, Folder, read_json, remove, write_json};
use crate::ports;

const FILE: &str = "listen.json";

/// Where the nodes serve the RPC and the page.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Listen {
    /// `0.0.0.0` or `::`.
    pub ip: IpAddr,
    /// Whether the nodes sign with the well-known accounts all the same.
    pub unlock_test_accounts: bool,
}

impl Listen {
    /// The choice for the network at `root`; `None` for loopback.
    pub fn read(root: &Path) -> Option<Self> {
        read_json(&root.join(FILE)).ok()
    }

    /// Stores the choice for the nodes that start from now on.
    ///
    /// # Errors
    /// When the file cannot be written or removed.
    pub fn store(root: &Path, listen: Option<Self>) -> Result<(), TestnetError> {
        match listen {
            Some(listen) => write_json(&Folder::lock(root)?.root().join(FILE), &listen),
            None => remove(&root.join(FILE)),
        }
    }

    /// The arguments of `synod node` that apply the stored choice to a node.
    pub(crate) fn arguments(node: &Endpoint) -> Vec<String> {
        let stored = node.folder.parent().and_then(Self::read);
        let (Some(listen), [Some(rpc), _, Some(web), _]) = (stored, ports::of_node(node)) else {
            return Vec::new();
        };
        let [rpc, web] = [rpc, web].map(|own| SocketAddr::new(listen.ip, own.port()));
        let mut arguments =
            vec![format!("--rpc-listen={rpc}"), format!("--web-listen={web}"), "--page".to_owned()];
        arguments.extend(listen.unlock_test_accounts.then(|| "--unlock-test-accounts".to_owned()));
        arguments
    }
}
