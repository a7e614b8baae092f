//! Serves JSON-RPC to the block explorer, over WebSockets accepted on the web port.
//!
//! The web port may be exposed to more users than the RPC port, so the explorer can call only the methods
//! that it needs. The RPC's limits apply.
//!
//! One remote visitor can use at most half of the explorer's connections. A tab beyond the limit shows a
//! notice, and connects when another tab is closed.

use std::sync::{Arc, Weak};

use hyper::StatusCode;
use jsonrpsee::server::{HttpRequest, HttpResponse};
use synod_api::types::{ApiError, ErrorCode};

use super::{Shared, socket};
use crate::rpc::calls::Calls;
use crate::rpc::requests::{error_response, rate_limit_error};
use crate::rpc::tokens::Pass;
use crate::serving::budget::Budget;
use crate::serving::http::Connection;

/// The read-only RPC methods that the explorer may call.
const READING: [&str; 25] = [
    "synod_status",
    "synod_fees",
    "synod_account",
    "synod_history",
    "synod_transaction",
    "synod_block",
    "synod_active_blocks",
    "synod_proof",
    "synod_pool",
    "synod_call",
    "synod_estimate_gas",
    "synod_code",
    "synod_contract",
    "synod_declarations",
    "synod_logs",
    "synod_trace",
    "synod_storage",
    "synod_authorizations",
    "ots_getContractCreator",
    "synod_validators",
    "synod_certificate",
    "synod_evidence",
    "synod_recent",
    "synod_subscribe",
    "synod_unsubscribe",
];
/// The additional RPC method that the explorer may call if it is allowed to send transactions.
const SUBMIT: &str = "synod_submit";

/// Serves the explorer's RPC calls while the RPC server is running.
#[derive(Debug, Clone)]
pub(crate) struct PageCalls {
    /// The RPC server's state. The reference is weak, because a stopping server waits until all strong
    /// references are dropped.
    shared: Weak<Shared>,
    reading: Arc<Calls>,
    sending: Arc<Calls>,
    /// The limit on the explorer's WebSockets, of which each open tab has one.
    websockets: Budget,
}

impl PageCalls {
    pub(super) fn new(shared: &Arc<Shared>) -> Self {
        let calls = |names| Arc::new(Calls { only: Some(names), ..Calls::clone(&shared.websocket_calls) });
        Self {
            shared: Arc::downgrade(shared),
            reading: calls(READING.to_vec()),
            sending: calls([&READING[..], &[SUBMIT]].concat()),
            websockets: Budget::new(shared.limits.explorer_tabs()),
        }
    }

    /// Upgrades a request from the explorer to a WebSocket. Returns `None` if the RPC server has stopped.
    pub(crate) async fn upgrade_to_websocket(
        &self,
        request: HttpRequest,
        connection: Arc<Connection>,
        pass: Pass,
        may_send: bool,
    ) -> Option<HttpResponse> {
        let shared = self.shared.upgrade()?;
        let Some(permit) = self.websockets.take_one(&pass.client) else { return Some(self.too_many_tabs()) };
        if !shared.requests.rates.wait_for_token(&pass.client).await {
            return Some(error_response(StatusCode::TOO_MANY_REQUESTS, &rate_limit_error()));
        }
        let calls = if may_send { &self.sending } else { &self.reading };
        Some(socket::accept_upgrade(request, pass, shared, connection, Arc::clone(calls), permit))
    }

    /// Returns the error that this visitor would get for opening another explorer tab, if the limit is
    /// reached.
    pub(crate) fn tab_limit_error(&self, pass: &Pass) -> Option<HttpResponse> {
        self.websockets.take_one(&pass.client).is_none().then(|| self.too_many_tabs())
    }

    fn too_many_tabs(&self) -> HttpResponse {
        let limit = self.websockets.limit();
        let message = format!(
            "too many explorer tabs: the node serves at most {limit}, and a remote visitor gets at most half"
        );
        let refusal = ApiError::new(ErrorCode::Busy, message)
            .hint("close another tab")
            .details(serde_json::json!({ "limit": limit }));
        error_response(StatusCode::TOO_MANY_REQUESTS, &refusal)
    }
}
