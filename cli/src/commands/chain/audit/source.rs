//! Reads blocks and certificates for an audit, from either a running node or a data directory.

use std::path::Path;

use synod_api::codes;
use synod_api::types::{BlockReference, ErrorCode, StatusView};
use synod_client::failure::{Failure, Outcome};
use synod_consensus_core::committee::{Certificate, Succession};
use synod_node::home::GENESIS_FILE;
use synod_node::inspect::StoredChain;
use synod_types::{Address, B256, BlockHash, Genesis, Height};

use crate::client::locate::locate_named;
use crate::client::{CallError, Node};
use crate::context::Context;

/// A running node or data directory that takes part in an audit.
pub(super) struct Source {
    /// The name that identifies this source in the audit's output.
    pub(super) name: String,
    kind: Kind,
}

enum Kind {
    Node(Node, Box<StatusView>),
    Folder(Box<StoredChain>),
}

impl Source {
    /// Opens the data directory or connects to the node that `text` identifies. If a node of the local
    /// network does not respond, its data directory is read instead.
    ///
    /// # Errors
    /// Fails if `text` is neither a data directory nor a node, or if the network has no committee.
    pub(super) fn open(text: &str, context: &Context) -> Outcome<Self> {
        let is_folder = |path: &Path| path.join(GENESIS_FILE).is_file();
        if is_folder(Path::new(text)) {
            return Self::read(text.to_owned(), Path::new(text));
        }
        let home = context.home()?;
        let (name, located) = locate_named(text, &home, &context.access)?;
        let folder = home.testnet().join(&name);
        if is_folder(&folder) && !located.url.accepts_connections() {
            return Self::read(name, &folder);
        }
        let node = Node::new(located);
        let status = Box::new(node.status()?);
        if status.ordering == "pow" {
            return Err(no_committee_failure(&name));
        }
        Ok(Self { name, kind: Kind::Node(node, status) })
    }

    fn read(name: String, folder: &Path) -> Outcome<Self> {
        let chain = StoredChain::read(folder)
            .map_err(|error| Failure::failed(codes::UNREADABLE_FOLDER, error.to_string()))?;
        if !chain.genesis().ordering.has_committee() {
            return Err(no_committee_failure(&name));
        }
        Ok(Self { name, kind: Kind::Folder(Box::new(chain)) })
    }

    /// Reads the status of a running node again.
    pub(super) fn refresh_status(&mut self) -> Outcome<()> {
        if let Kind::Node(node, status) = &mut self.kind {
            **status = node.status()?;
        }
        Ok(())
    }

    /// Returns the genesis hash, which identifies the network of the audited node.
    pub(super) fn genesis_hash(&self) -> B256 {
        match &self.kind {
            Kind::Node(_, status) => status.genesis_hash,
            Kind::Folder(chain) => chain.genesis().hash(),
        }
    }

    /// Returns the genesis of the audited node's network.
    pub(super) fn genesis(&self) -> Outcome<Genesis> {
        match &self.kind {
            Kind::Node(node, _) => Genesis::from_json(&node.genesis()?.to_string())
                .map_err(|error| Failure::failed(codes::BAD_GENESIS, format!("{}: {error}", self.name))),
            Kind::Folder(chain) => Ok(chain.genesis().clone()),
        }
    }

    /// Returns the height of the audited node's newest block.
    pub(super) fn tip(&self) -> Height {
        match &self.kind {
            Kind::Node(_, status) => status.head.height,
            Kind::Folder(chain) => chain.tip(),
        }
    }

    /// Returns the height of the highest block for which the audited node has a finality certificate.
    pub(super) fn certified_height(&self) -> Height {
        match &self.kind {
            Kind::Node(_, status) => status.settled_height,
            Kind::Folder(chain) => chain.certified(),
        }
    }

    /// Returns the number of damaged records that were skipped in a data directory, or 0 for a running node.
    pub(super) fn damaged_record_count(&self) -> u64 {
        match &self.kind {
            Kind::Node(..) => 0,
            Kind::Folder(chain) => chain.damaged(),
        }
    }

    /// Returns the lowest height at or above `height` whose block hash the audited node knows, and that hash.
    pub(super) fn first_block_from(&self, height: Height) -> Outcome<Option<(Height, BlockHash)>> {
        match &self.kind {
            Kind::Folder(chain) => Ok(chain.block_from(height)),
            Kind::Node(node, status) => {
                let height = height.max(status.base_height).max(Height(1));
                if height >= status.head.height {
                    return Ok((height == status.head.height).then_some((height, status.head.hash)));
                }
                let block_at = |height| {
                    node.block(BlockReference::Height(height), false).map_err(|error| self.failure(error))
                };
                // The block at the base is pruned, but its child contains its hash.
                let hash = if height == status.base_height {
                    block_at(Height(height.0 + 1))?.header.parent
                } else {
                    block_at(height)?.hash
                };
                Ok(Some((height, hash)))
            }
        }
    }

    /// Returns the certificates of the lowest certified block at or above `height`.
    pub(super) fn certificates_from(&self, height: Height) -> Outcome<Vec<Certificate>> {
        match &self.kind {
            Kind::Folder(chain) => Ok(chain.certificates_from(height)),
            Kind::Node(_, status) if height > status.head.height => Ok(Vec::new()),
            Kind::Node(node, status) => {
                // Certificates below the base are pruned.
                let height = height.max(status.base_height);
                match node.certificate(Some(BlockReference::Height(height))) {
                    Ok(view) => {
                        let certificate = Certificate::from_bytes(&view.certificate).ok();
                        Ok(certificate.into_iter().filter(|it| it.statement.height >= height).collect())
                    }
                    Err(CallError::Refused(refusal)) if refusal.code == ErrorCode::NotFound => Ok(Vec::new()),
                    Err(error) => Err(self.failure(error)),
                }
            }
        }
    }

    /// Adds the node's name to its refusal. Other failures already contain the node's address.
    fn failure(&self, error: CallError) -> Failure {
        match error {
            CallError::Refused(_) => Failure::from(error).with_location(&self.name),
            error => error.into(),
        }
    }

    /// Returns the proofs of committee changes that this source holds. Each proof ends an epoch and
    /// establishes the next committee.
    pub(super) fn successions(&self) -> Vec<Succession> {
        match &self.kind {
            Kind::Folder(chain) => chain.successions(),
            // Every account proof includes the committee changes, so any address will do.
            Kind::Node(node, _) => {
                let ends = node.proof(Address::ZERO).map_or_default(|proof| proof.epochs);
                ends.iter().filter_map(|end| Succession::from_bytes(end).ok()).collect()
            }
        }
    }
}

fn no_committee_failure(name: &str) -> Failure {
    Failure::usage(codes::NO_COMMITTEE, format!("{name} uses proof of work, which has no certificates"))
        .hint("use `synod chain diff` to compare two proof-of-work nodes")
}
