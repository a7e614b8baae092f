//! Lets a test network serve clients on all interfaces, as a container requires. Peer and miner ports stay on
//! loopback.
//!
//! The setting is stored in its own file, which `down` removes, so that a later start never exposes the
//! network unexpectedly.

use std::net::{IpAddr, SocketAddr};
use std::path::Path;

use serde::{Deserialize, Serialize};

use crate::error::TestnetError;
use crate::folder::{Endpoint, Folder, read_json, remove, write_json};
use crate::ports;

const FILE: &str = "listen.json";

/// The setting that exposes the nodes' RPC and explorer on non-loopback addresses.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Listen {
    /// The wildcard address to listen on: `0.0.0.0` or `::`.
    pub ip: IpAddr,
    /// True if the nodes sign with the well-known test accounts even though remote clients can reach them.
    pub unlock_test_accounts: bool,
}

impl Listen {
    /// Reads the stored `--listen` setting of the test network in `root`. Returns `None` if the network
    /// listens only on loopback.
    pub fn read(root: &Path) -> Option<Self> {
        read_json(&root.join(FILE)).ok()
    }

    /// Stores the test network's `--listen` setting, or removes it if `listen` is `None`. Only nodes that
    /// start afterwards are affected.
    ///
    /// # Errors
    /// Fails if the file cannot be written or removed.
    pub fn store(root: &Path, listen: Option<Self>) -> Result<(), TestnetError> {
        match listen {
            Some(listen) => write_json(&Folder::lock(root)?.root().join(FILE), &listen),
            None => remove(&root.join(FILE)),
        }
    }

    /// Returns the `synod node` arguments that apply the stored listen address to a node.
    pub(crate) fn arguments(node: &Endpoint) -> Vec<String> {
        let stored = node.folder.parent().and_then(Self::read);
        let (Some(listen), [Some(rpc), _, Some(web), _]) = (stored, ports::of_node(node)) else {
            return Vec::new();
        };
        let [rpc, web] = [rpc, web].map(|own| SocketAddr::new(listen.ip, own.port()));
        let mut arguments =
            vec![format!("--rpc-listen={rpc}"), format!("--web-listen={web}"), "--page".to_owned()];
        if listen.unlock_test_accounts {
            arguments.push("--unlock-test-accounts".to_owned());
        }
        arguments
    }
}
