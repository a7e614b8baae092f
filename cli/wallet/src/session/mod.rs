//! Defines the session, which connects the wallet to a node of its pinned network and detects when that node
//! lags.

pub(crate) mod confirmation;
pub mod maturity;
pub mod pages;
pub mod query_budget;

use std::borrow::Cow;
use std::path::PathBuf;
use std::time::Duration;

use synod_api::codes;
use synod_api::types::StatusView;
use synod_client::check::GenesisSummary;
use synod_client::failure::{Exit, Failure, Outcome};
use synod_client::node::Node;
use synod_types::{B256, Genesis, Height};

use crate::home::network::Network;
use crate::names::Names;
use crate::session::query_budget::QueryBudget;
use crate::text::escape_line;

/// The age of a node's latest block above which the wallet checks whether the node lags behind the committee.
const TIMEOUT: Duration = Duration::from_secs(5);

/// A connection to a node of the network that the wallet is tied to, with the node's status and the wallet's
/// account names for that network.
#[derive(Debug)]
pub struct Session {
    /// The RPC client for the connected node.
    pub node: Node,
    /// The node's `synod_status` response from the start of the session.
    pub status: StatusView,
    /// The network that the node belongs to.
    pub network: Network,
    /// Resolves account names on this network.
    pub names: Names,
    /// The time budget for read-only calls to untrusted token contracts.
    pub questions: QueryBudget,
    /// The directory in which the wallet saves each token's number of decimals at first use, so that a node
    /// cannot misreport it later. `None` if the node is trusted without checks.
    pub decimals: Option<PathBuf>,
}

/// Returns true if the node's network uses a committee rather than proof of work.
pub fn has_committee(status: &StatusView) -> bool {
    status.ordering != "pow"
}

impl Session {
    /// Returns true if the network uses a committee, in which case settled blocks are final.
    pub fn network_has_committee(&self) -> bool {
        has_committee(&self.status)
    }

    /// Returns a warning if the node is lagging or isolated, so that its responses may omit recent payments.
    pub fn lag_warning(&self) -> Option<String> {
        lag_warning_for(&self.node, &self.status)
    }

    /// Returns the summary of the network's genesis. Only a client that verifies responses has a cached copy.
    ///
    /// # Errors
    /// Fails if the genesis cannot be read, or does not match the genesis hash in the node's status.
    pub fn genesis(&self) -> Outcome<Cow<'_, GenesisSummary>> {
        if let Some(summary) = self.node.trusted_genesis() {
            return Ok(Cow::Borrowed(summary));
        }
        let hash = self.network.genesis_hash;
        let genesis = fetch_verified_genesis(&self.node, hash)?;
        Ok(Cow::Owned(GenesisSummary::new(&genesis, hash)))
    }
}

/// Fails if `node` is known to be lagging or isolated.
pub fn demand_no_lag(node: &Node, status: &StatusView) -> Outcome<()> {
    let Some(lag) = lag_warning_for(node, status) else { return Ok(()) };
    Err(Failure::new(Exit::Indeterminate, codes::CHAIN_BEHIND, lag)
        .hint("repeat the command with a node that is up to date"))
}

fn lag_warning_for(node: &Node, status: &StatusView) -> Option<String> {
    let ahead = status
        .syncing
        .as_ref()
        .map(|sync| sync.target_height)
        .or_else(|| higher_committee_height(node, status));
    let why = match ahead {
        Some(height) => format!("other nodes have block {height}"),
        None if status.isolation().is_some() => "it reaches no other node".to_owned(),
        None => {
            let reason = status.reason.clone().or_else(|| Some(status.branch_warning()?.sentence))?;
            format!("the node reports: {}", escape_line(&reason))
        }
    };
    Some(format!(
        "this node may be behind, so payments after its block {} may be missing: {why}",
        status.head.height
    ))
}

/// Detects that the node lags behind the committee. Returns a greater height that more than `f`
/// validators report, where `f` is the number of tolerated faults, so at least one honest validator has
/// reached it.
///
/// The check runs only if the node's tip is old, because some validator is always ahead while blocks are
/// arriving.
fn higher_committee_height(node: &Node, status: &StatusView) -> Option<Height> {
    let age = Duration::from_millis(status.clock.0.saturating_sub(status.head.time.0));
    let view = (has_committee(status) && age > TIMEOUT).then(|| node.validators().ok())??;
    let mut heights: Vec<Height> = view.members.iter().filter_map(|member| member.height).collect();
    heights.sort_unstable();
    heights.into_iter().nth_back(view.faults as usize).filter(|height| *height > status.head.height)
}

/// Fetches the genesis from `node`, and verifies it against `hash`.
pub fn fetch_verified_genesis(node: &Node, hash: B256) -> Outcome<Genesis> {
    let text = node.genesis()?.to_string();
    let genesis = Genesis::from_json(&text).map_err(|error| {
        Failure::failed(codes::GENESIS, format!("cannot read the node's genesis document: {error}"))
    })?;
    if genesis.hash() != hash {
        return Err(Failure::failed(
            codes::GENESIS,
            "the node's genesis document does not match the genesis hash that it reports",
        ));
    }
    Ok(genesis)
}
