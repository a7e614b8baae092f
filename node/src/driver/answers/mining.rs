//! Handles the requests of external miners.

use synod_api::types::{ApiError, ErrorCode, SolveView, TemplateView};
use synod_types::Address;
use tokio::sync::watch;

use super::backend::NodeBackend;
use crate::driver::pow::MiningBackend;
use crate::driver::pow::templates::SubmittedSolution;
use crate::rpc::backend::{MiningApi, ResponseFuture, TemplateBase};

impl MiningApi for NodeBackend {
    fn template_base(&self) -> watch::Receiver<Option<TemplateBase>> {
        // Committees have no mining template, so the sender is dropped.
        self.rpc_backend.mining().map_or_else(|| watch::channel(None).1, |mining| mining.base.clone())
    }

    fn template(
        &self,
        reward_to: Address,
        wait_for_change_of: Option<String>,
    ) -> ResponseFuture<'_, TemplateView> {
        Box::pin(async move {
            self.mining()?.template(&self.chain, self.clock, reward_to, wait_for_change_of).await
        })
    }

    fn solve(
        &self,
        template_id: String,
        extra_nonce: u64,
        time: u32,
        nonce: u32,
    ) -> ResponseFuture<'_, SolveView> {
        Box::pin(async move {
            let solution = SubmittedSolution { extra_nonce, time, nonce };
            self.mining()?.solve(&self.chain, &template_id, solution, self.clock.wall()).await
        })
    }
}

impl NodeBackend {
    fn mining(&self) -> Result<&MiningBackend, ApiError> {
        self.rpc_backend.mining().ok_or_else(|| {
            let message = "there is no mining here: a committee orders this network";
            ApiError::new(ErrorCode::Unavailable, message).hint("`synod chain status` shows the ordering")
        })
    }
}
