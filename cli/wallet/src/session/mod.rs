//! A wallet's connection to its network.

pub mod maturity;
pub mod pages;
pub mod questions;

use std::path::PathBuf;
use std::time::Duration;

use synod_api::types::StatusView;
use synod_client::failure::{Failure, Outcome};
use synod_client::node::{Node, Settle};
use synod_types::{B256, Genesis, Height};

use crate::home::network::Network;
use crate::names::Names;
use crate::session::questions::Questions;
use crate::text::shown;

/// A node whose newest block is older than this may be behind.
const PATIENCE: Duration = Duration::from_secs(5);

/// A node of the network that the wallet is pinned to.
#[derive(Debug)]
pub struct Session {
    /// The node.
    pub node: Node,
    /// Its answer to `synod_status`.
    pub status: StatusView,
    /// Its network.
    pub network: Network,
    /// Resolves account names on this network.
    pub names: Names,
    /// The budget for questions to strangers' tokens.
    pub questions: Questions,
    /// The folder with the decimals that tokens had at their first use; `None` if the node is believed.
    pub decimals: Option<PathBuf>,
}

/// Whether a committee orders the transactions of the node's network.
pub fn has_committee(status: &StatusView) -> bool {
    status.ordering != "pow"
}

impl Session {
    /// Whether a committee orders the transactions, so that settled blocks are final.
    pub fn network_has_committee(&self) -> bool {
        has_committee(&self.status)
    }

    /// Warns if a mined network's node is isolated now, because a receipt from it may be undone.
    pub fn warn_if_isolated(&self) {
        if !self.network_has_committee()
            && self.node.status().is_ok_and(|status| status.isolation().is_some())
        {
            self.node.warn("this node has no peer: the network has not confirmed its newest blocks, and may drop them and their payments".to_owned());
        }
    }

    /// A warning if the node is behind or cut off, so that its answers may lack payments.
    pub fn lag(&self) -> Option<String> {
        let status = &self.status;
        let ahead = status.syncing.as_ref().map(|sync| sync.target_height).or_else(|| self.members_ahead());
        let why = match ahead {
            Some(height) => format!("others have block {height}"),
            None if status.isolation().is_some() => "it reaches no other node".to_owned(),
            None => format!("the node reports: {}", shown(status.reason.as_ref()?)),
        };
        Some(format!(
            "this node may be behind, so payments after its block {} may be missing: {why}",
            status.head.height
        ))
    }

    /// A higher block that more members announce than may lie. While blocks arrive, some member is always ahead.
    fn members_ahead(&self) -> Option<Height> {
        let age = Duration::from_millis(self.status.clock.0.saturating_sub(self.status.head.time.0));
        let view =
            (self.network_has_committee() && age > PATIENCE).then(|| self.node.validators().ok())??;
        let mut heights: Vec<Height> = view.members.iter().filter_map(|member| member.height).collect();
        heights.sort_unstable();
        heights.into_iter().nth_back(view.faults as usize).filter(|height| *height > self.status.head.height)
    }

    /// The network's genesis document.
    ///
    /// # Errors
    /// When the document cannot be read, or its hash is not the one that the node's status names.
    pub fn genesis(&self) -> Outcome<Genesis> {
        genesis_of(&self.node, self.network.genesis_hash)
    }
}

/// The genesis document with this hash.
pub fn genesis_of(node: &Node, hash: B256) -> Outcome<Genesis> {
    let text = node.genesis().settle()?.to_string();
    let genesis = Genesis::from_json(&text).map_err(|error| {
        Failure::failed("genesis", format!("cannot read the node's genesis document: {error}"))
    })?;
    if genesis.hash() != hash {
        return Err(Failure::failed(
            "genesis",
            "the node's genesis document does not match the genesis hash that it reports",
        ));
    }
    Ok(genesis)
}
