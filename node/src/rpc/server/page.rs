//! JSON-RPC for the node's own page, over WebSockets that the web port accepted.
//!
//! The web port may be open to more readers than the RPC port. So the page gets the methods that it calls, and nothing
//! else. All limits are those of the RPC.

use std::net::IpAddr;
use std::sync::{Arc, Weak};

use hyper::StatusCode;
use jsonrpsee::server::{HttpRequest, HttpResponse};

use super::{Connection, Shared, socket};
use crate::rpc::calls::Calls;
use crate::rpc::requests::{refuse, too_fast};
use crate::rpc::stream::Outbox;
use crate::rpc::tokens::Pass;
use crate::rpc::types::{ErrorCode, Refusal};
use crate::serving::budget::Budget;
use crate::serving::slots::Slot;

/// The page's methods. None of them changes anything.
const READING: [&str; 19] = [
    "synod_status",
    "synod_fees",
    "synod_account",
    "synod_history",
    "synod_transaction",
    "synod_block",
    "synod_proof",
    "synod_pool",
    "synod_call",
    "synod_estimate_gas",
    "synod_code",
    "synod_logs",
    "synod_trace",
    "synod_validators",
    "synod_certificate",
    "synod_evidence",
    "synod_recent",
    "synod_subscribe",
    "synod_unsubscribe",
];
/// The method that a page needs to send, too.
const SUBMIT: &str = "synod_submit";

/// A connection of the web port.
#[derive(Debug)]
pub(crate) struct Visitor {
    /// The visitor's address.
    pub(crate) address: IpAddr,
    /// Its slot among the web port's connections.
    pub(crate) slot: Arc<Slot>,
    /// Counts the answers that it has not read yet.
    pub(crate) outbox: Arc<Outbox>,
}

/// Answers the page while the RPC server runs.
#[derive(Debug, Clone)]
pub(crate) struct PageCalls {
    /// Weak, since a server that stops waits until all others have let go of this.
    shared: Weak<Shared>,
    reading: Arc<Calls>,
    sending: Arc<Calls>,
    /// Each open tab has one WebSocket.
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

    /// Opens a WebSocket for a request from the page itself; `None` when the server has stopped.
    pub(crate) async fn open(
        &self,
        request: HttpRequest,
        visitor: &Visitor,
        pass: Pass,
        may_send: bool,
    ) -> Option<HttpResponse> {
        let shared = self.shared.upgrade()?;
        let Some(permit) = self.websockets.take_one(&pass.client) else { return Some(self.too_many_tabs()) };
        if !shared.requests.rates.wait(&pass.client).await {
            return Some(refuse(StatusCode::TOO_MANY_REQUESTS, &too_fast()));
        }
        let connection = Arc::new(Connection {
            shared,
            slot: Arc::clone(&visitor.slot),
            outbox: Arc::clone(&visitor.outbox),
            address: visitor.address,
        });
        let calls = if may_send { &self.sending } else { &self.reading };
        Some(socket::open(request, pass, connection, Arc::clone(calls), permit))
    }

    /// The error that another tab of this visitor would get now, if any.
    pub(crate) fn tab_limit_error(&self, pass: &Pass) -> Option<HttpResponse> {
        self.websockets.take_one(&pass.client).is_none().then(|| self.too_many_tabs())
    }

    fn too_many_tabs(&self) -> HttpResponse {
        let limit = self.websockets.limit();
        let message = format!(
            "too many explorer tabs: the node serves at most {limit}, and a remote visitor gets at most half"
        );
        let refusal = Refusal::new(ErrorCode::Busy, message)
            .hint("close another tab")
            .details(serde_json::json!({ "limit": limit }));
        refuse(StatusCode::TOO_MANY_REQUESTS, &refusal)
    }
}
