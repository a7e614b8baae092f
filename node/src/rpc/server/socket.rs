//! The task of a WebSocket connection, which reads messages, starts their calls, and writes the responses.
//!
//! The next message is read only when the client's rate limit and the limit on concurrent calls allow it. A
//! client that sends faster than the node responds is therefore slowed by TCP back-pressure instead of being
//! rejected. jsonrpsee's own loop is not used, because it reads without a limit.
//!
//! The connection closes when its access token is revoked, or when the node begins to require one.

use std::sync::Arc;
use std::time::Duration;

use hyper::StatusCode;
use hyper::upgrade::Upgraded;
use hyper_util::rt::TokioIo;
use jsonrpsee::server::{HttpBody, HttpRequest, HttpResponse, MethodSink};
use jsonrpsee::types::Id;
use serde_json::value::RawValue;
use soketto::connection::Error;
use soketto::{Incoming, Receiver, Sender};
use synod_api::types::{ApiError, ErrorCode};
use tokio::io::BufStream;
use tokio::sync::{Semaphore, mpsc};
use tokio::task::JoinSet;
use tokio_util::compat::{Compat, TokioAsyncReadCompatExt};

use super::{Shared, new_caller};
use crate::rpc::caller::{Caller, Socket};
use crate::rpc::calls::Calls;
use crate::rpc::requests::error_response;
use crate::rpc::start_order::StartOrder;
use crate::rpc::tokens::Pass;
use crate::rpc::{json_shape, message};
use crate::serving::budget::Claim;
use crate::serving::http::Connection;

/// The capacity of each of the writer's two queues, for responses and for subscription notifications.
const QUEUE: usize = 8;
/// The grace period for running calls when the server stops, and for sending the last responses.
pub(super) const LAST_CALLS: Duration = Duration::from_secs(5);

type Stream = Compat<BufStream<TokioIo<Upgraded>>>;

/// Accepts a WebSocket upgrade, and spawns the task that serves the connection. The task holds `permit` until
/// the connection closes.
pub(super) fn accept_upgrade(
    request: HttpRequest,
    pass: Pass,
    shared: Arc<Shared>,
    connection: Arc<Connection>,
    calls: Arc<Calls>,
    permit: Claim,
) -> HttpResponse {
    let mut handshake = soketto::handshake::http::Server::new();
    let Ok(response) = handshake.receive_request(&request) else {
        let refusal =
            ApiError::new(ErrorCode::Malformed, "the request is not a valid upgrade to WebSocket version 13");
        return error_response(StatusCode::BAD_REQUEST, &refusal);
    };
    connection.slot.mark_busy();
    crate::tasks::spawn(async move {
        if let Ok(upgraded) = hyper::upgrade::on(request).await {
            let mut builder = handshake.into_builder(BufStream::new(TokioIo::new(upgraded)).compat());
            builder.set_max_message_size(calls.limits.message_bytes as usize);
            let (sender, receiver) = builder.finish();
            serve(sender, receiver, pass, &shared, &connection, &calls).await;
        }
        connection.slot.unmark_busy();
        drop(permit);
    });
    response.map(|()| HttpBody::empty())
}

async fn serve(
    sender: Sender<Stream>,
    receiver: Receiver<Stream>,
    pass: Pass,
    shared: &Shared,
    connection: &Connection,
    calls: &Arc<Calls>,
) {
    let (answers, answered) = mpsc::channel(QUEUE);
    let (events, happened) = mpsc::channel(QUEUE);
    let socket =
        Socket::new(MethodSink::new_with_limit(events, calls.limits.message_response_bytes), &calls.limits);
    let caller = Arc::new(Caller { socket: Some(Arc::new(socket)), ..new_caller(connection, pass) });
    let reading = async {
        // Dropping this set cancels the calls of a client that has disconnected.
        let mut running = JoinSet::new();
        let is_stopping = tokio::select! {
            () = read_loop(receiver, calls, &caller, answers, &mut running) => false,
            () = caller.pass.wait_until_revoked() => false,
            () = shared.stop.clone().shutdown() => true,
        };
        if is_stopping {
            let _ = tokio::time::timeout(LAST_CALLS, running.join_all()).await;
        }
    };
    let writing = write_loop(sender, answered, happened, calls.limits.ping_timeout / 2);
    tokio::pin!(writing);
    let written = tokio::select! {
        written = &mut writing => written,
        () = reading => tokio::time::timeout(LAST_CALLS, writing).await.unwrap_or(Ok(())),
    };
    if let Err(error) = written {
        tracing::debug!(%error, "a WebSocket ended");
    }
}

/// Reads messages and spawns their calls, until the client disconnects or times out.
async fn read_loop(
    mut receiver: Receiver<Stream>,
    calls: &Arc<Calls>,
    caller: &Arc<Caller>,
    answers: mpsc::Sender<String>,
    running: &mut JoinSet<()>,
) {
    let limits = &calls.limits;
    // Each message weighs the larger of its text size and its parsed size, but at least `share`. One
    // semaphore thus limits both the memory and the number of messages in progress.
    let share = (2 * limits.message_bytes as usize).div_ceil(limits.calls.max(1));
    let room = Arc::new(Semaphore::new(share * limits.calls.max(1)));
    let mut start_order = StartOrder::default();
    loop {
        let mut message = Vec::new();
        let is_too_large =
            match tokio::time::timeout(limits.ping_timeout, receiver.receive(&mut message)).await {
                Ok(Ok(Incoming::Data(_))) => false,
                Ok(Ok(Incoming::Pong(_))) => continue,
                Ok(Err(Error::MessageTooLarge { .. })) => true,
                Ok(Ok(Incoming::Closed(_)) | Err(_)) | Err(_) => return,
            };
        let paced = calls.wait_for_rate_limit(caller).await;
        let parsed = json_shape::estimate_parsed_bytes(&message).min(limits.message_bytes as usize);
        let weight = u32::try_from(message.len().max(share).max(parsed)).unwrap_or(u32::MAX);
        let Ok(place) = Arc::clone(&room).acquire_many_owned(weight).await else { return };
        let calls = Arc::clone(calls);
        let caller = Arc::clone(caller);
        let answers = answers.clone();
        let ticket = start_order.ticket(&message);
        while running.try_join_next().is_some() {}
        running.spawn(async move {
            // The token is checked here, so that a burst of messages shares one check of the tokens file.
            if !caller.pass.is_valid().await {
                return;
            }
            let answer = if is_too_large {
                ticket.run_in_order(async { Some(too_large_response(calls.limits.message_bytes)) }).await
            } else {
                calls.answer(message.into(), caller, paced, ticket).await
            };
            if let Some(answer) = answer {
                // The client may have left.
                let _ = answers.send(answer).await;
            }
            drop(place);
        });
    }
}

fn too_large_response(limit: u32) -> String {
    let refusal = ApiError::new(ErrorCode::LimitExceeded, format!("a message is at most {limit} bytes"));
    message::serialize_error(Id::Null, refusal.hint("split the batch, or send it over HTTP"))
}

/// Writes responses, subscription notifications and pings, until the response channel closes.
async fn write_loop(
    mut sender: Sender<Stream>,
    mut answers: mpsc::Receiver<String>,
    mut events: mpsc::Receiver<Box<RawValue>>,
    ping_interval: Duration,
) -> Result<(), Error> {
    let mut pings = tokio::time::interval_at(tokio::time::Instant::now() + ping_interval, ping_interval);
    loop {
        tokio::select! {
            answer = answers.recv() => match answer {
                Some(answer) => sender.send_text_owned(answer).await?,
                None => return sender.close().await,
            },
            Some(event) = events.recv() => sender.send_text_owned(message::restore_client_id(event)).await?,
            _ = pings.tick() => sender.send_ping([][..].try_into().expect("no bytes fit a ping")).await?,
        }
        if answers.is_empty() && events.is_empty() {
            sender.flush().await?;
        }
    }
}
