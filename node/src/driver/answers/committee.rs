//! Handles RPC requests about the committee, its certificates and the chain rules.

use std::ops::Range;

use synod_api::types::{
    ApiError, BlockReference, CertificateView, CommitteeView, ErrorCode, EvidenceView, ListedAccountView,
    ListedNodeView, ReadIndexView, ReadinessView, RulesView,
};
use synod_ledger::execution::lists::{self, Listing, Register};
use synod_ledger::state::StateRead;
use synod_types::{Address, Bytes, Epoch, Height};

use super::backend::NodeBackend;
use super::errors;
use crate::driver::committee::CommitteeBackend;
use crate::rpc::backend::{CommitteeApi, ResponseFuture};

/// The maximum number of allowlisted accounts in one response.
const ACCOUNTS: usize = 10_000;

impl CommitteeApi for NodeBackend {
    fn has_committee(&self) -> bool {
        self.rpc_backend.committee().is_some()
    }

    fn validators(&self) -> Result<CommitteeView, ApiError> {
        let rpc_backend = self.committee()?;
        Ok(rpc_backend.view(&self.peers, &self.chain.reader().head()))
    }

    fn certificate(&self, at: Option<BlockReference>) -> Result<CertificateView, ApiError> {
        let rpc_backend = self.committee()?;
        let tip = self.chain.reader().head().height();
        let height = match at {
            Some(at) => self.resolve_block(at)?.0,
            None => self.chain.settled_height(),
        };
        // A client takes the certificate as this node's report that the block is final, but a power failure
        // could still remove an unsynced block from this node.
        let is_durable = height <= self.chain.durable_height();
        if let Some(certificate) = rpc_backend.certificate(height, tip)
            && is_durable
        {
            return Ok(certificate);
        }
        Err(ApiError::new(ErrorCode::NotFound, format!("block {height} is not certified yet"))
            .hint("run `synod chain status` to see the last final block"))
    }

    fn covering_certificate(&self, height: Height) -> Option<Bytes> {
        // A client takes the certificate as this node's report that the block is final.
        if height > self.chain.durable_height() {
            return None;
        }
        Some(self.rpc_backend.committee()?.certificates.covering(height)?.to_bytes().into())
    }

    fn epoch_ends(&self, epochs: Range<Epoch>) -> Result<Vec<Bytes>, ApiError> {
        let ends = self.committee()?.ends_of(epochs).unwrap_or_default();
        Ok(ends.iter().map(|end| end.to_bytes().into()).collect())
    }

    fn evidence(&self) -> Result<Vec<EvidenceView>, ApiError> {
        self.committee()?.evidence_folder.all().map_err(|error| {
            tracing::error!(%error, "evidence/ cannot be read");
            ApiError::new(
                ErrorCode::Internal,
                "this node's evidence cannot be read; see the node's log for the reason",
            )
        })
    }

    fn read_index(&self) -> ResponseFuture<'_, ReadIndexView> {
        Box::pin(async move { Ok(ReadIndexView { height: self.committee()?.read_index().await? }) })
    }

    fn readiness(&self) -> ResponseFuture<'_, ReadinessView> {
        Box::pin(async move { self.committee()?.readiness.query_members().await })
    }

    fn rules(&self, only: Option<Address>, at: Option<BlockReference>) -> Result<RulesView, ApiError> {
        let (height, hash) = self.resolve_block(at.unwrap_or(BlockReference::Latest))?;
        let reader = self.chain.reader();
        let block = reader.state_at(height).map_err(errors::no_state)?;
        if block.hash != hash {
            return Err(errors::not_on_best_chain(hash));
        }
        let rules = reader.rules_after(&block);
        let state = &block.view;
        let Register { since, nodes } = Register::of(state);
        let system = state.system();
        let listed: Vec<_> = match only {
            Some(account) => {
                Listing::of(state, &account).map(|listing| (account, listing)).into_iter().collect()
            }
            None => lists::accounts(state).take(ACCOUNTS).collect(),
        };
        let account = |(address, Listing { role, since, .. })| ListedAccountView { address, role, since };
        Ok(RulesView {
            height,
            settings: rules.settings(),
            since,
            nodes: nodes
                .into_iter()
                .map(|(name, (peer_id, since))| ListedNodeView { name, peer_id, since })
                .collect(),
            accounts: listed.into_iter().map(account).collect(),
            listed_accounts: lists::count(state),
            mintable: rules.mintable,
            issued: system.issued,
            burnt: system.burnt,
            supply: reader.genesis().supply().saturating_add(system.issued).saturating_sub(system.burnt),
        })
    }
}

impl NodeBackend {
    fn committee(&self) -> Result<&CommitteeBackend, ApiError> {
        self.rpc_backend.committee().ok_or_else(ApiError::no_committee)
    }
}
