//! Handles one JSON-RPC message, which is a single call or a batch, over HTTP or WebSocket.
//!
//! Each call is checked in this order: the caller's rate limit, the method name, the size and nesting of the
//! parameters, and the memory for the response.
//!
//! A batch runs its calls sequentially, and gives up its thread at short intervals ([`batch_turns`]). Once a
//! batch exceeds its time or size limit, each remaining call gets an error under its own id.

use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::task::Poll;
use std::time::{Duration, Instant};

use hyper::body::Bytes;
use jsonrpsee::server::{ConnectionId, IdProvider, MethodCallback, Methods, SubscriptionState};
use jsonrpsee::types::{Extensions, Id, Params, SubscriptionId};
use synod_api::types::{ApiError, ErrorCode};
use tokio::sync::SemaphorePermit;

use super::batch_turns;
use super::caller::Caller;
use super::ethereum::no_method;
use super::json_shape::Shape;
use super::large_messages;
use super::limits::{CONTAINERS, FEW_CONTAINERS, FEW_VALUES, RpcLimits, VALUES};
use super::message::{self, Entry, Message, Request};
use super::rate::Rates;
use super::requests::rate_limit_error;
use super::server::random_id;
use super::shares::{Permit, Shares};
use super::start_order::{SUBMISSION_METHODS, Ticket};
use crate::serving::stream::SMALL_RESPONSE_BYTES;

/// The maximum number of consecutive transaction submissions in a batch that run concurrently.
const TOGETHER: usize = 1_024;
/// The bytes that a batch response reserves for each remaining call, which is enough for an error.
const REFUSAL_BYTES: usize = 256;
/// The RPC methods that have side effects and may return a large response.
///
/// If a response exceeds the caller's memory budget, the server normally discards it and runs the call again
/// later. These methods must not run twice, so they have to fit their response to the budget themselves.
const UNREPEATABLE: [&str; 2] = ["eth_getFilterChanges", "eth_sendRawTransactionSync"];

/// The RPC methods and limits for one kind of connection, such as HTTP or WebSocket.
#[derive(Debug, Clone)]
pub(super) struct Calls {
    pub(super) methods: Methods,
    /// The names of the methods that may be called; `None` for all.
    pub(super) only: Option<Vec<&'static str>>,
    pub(super) rates: Arc<Rates>,
    /// Limits the number of concurrent RPC calls whose parameters contain many JSON values, because the
    /// parsed values take much memory. A call holds its permit from parsing until its response is ready.
    pub(super) complex: Shares,
    pub(super) limits: RpcLimits,
    pub(super) response_bytes: usize,
}

/// The decision whether a call may run, with the error to return if it may not.
pub(super) type Admission = Result<(), ApiError>;

impl Calls {
    /// Waits until the caller's rate allows another call.
    pub(super) async fn wait_for_rate_limit(&self, caller: &Caller) -> Admission {
        self.rates.wait_for_token(&caller.pass.client).await.ok_or_else(rate_limit_error)
    }

    /// Handles a message that has passed through the rate limiter, and returns the response, or `None` for
    /// notifications. The response counts against the caller's memory budget from then on.
    pub(super) async fn answer(
        self: Arc<Self>,
        message: Bytes,
        caller: Arc<Caller>,
        paced: Admission,
        ticket: Ticket,
    ) -> Option<String> {
        let internal_error = || Some(message::serialize_error(Id::Null, ApiError::internal()));
        let bytes = message.len();
        let is_batch = message.trim_ascii_start().starts_with(b"[");
        let answering = Box::pin(async move { self.answer_on_this_thread(&message, &caller, paced).await });
        let answered = large_messages::offload_if_large(
            bytes,
            ticket.run_in_order(async move {
                if is_batch {
                    batch_turns::run(answering).await.unwrap_or_else(|_| internal_error())
                } else {
                    answering.await
                }
            }),
        );
        answered.await.unwrap_or_else(internal_error)
    }

    async fn answer_on_this_thread(
        &self,
        message: &[u8],
        caller: &Arc<Caller>,
        paced: Admission,
    ) -> Option<String> {
        let most = self.limits.batch;
        let answer = match Message::parse(message, most as usize) {
            Message::Batch(entries) => return self.answer_batch(entries, caller).await,
            Message::One(entry) => self.answer_entry(entry, caller, paced).await?,
            Message::TooMany => {
                let refusal =
                    ApiError::new(ErrorCode::LimitExceeded, format!("a batch has at most {most} calls"));
                message::serialize_error(
                    Id::Null,
                    refusal.hint("split it, or raise rpc.max_batch in node.toml"),
                )
            }
        };
        caller.outbox.add_unread(answer.len());
        Some(answer)
    }

    async fn answer_batch(&self, entries: Vec<Entry<'_>>, caller: &Caller) -> Option<String> {
        let _alone = match &caller.socket {
            Some(socket) => socket.batch.acquire().await.ok(),
            None => None,
        };
        let mut batch = Batch {
            admission: caller.ensure_response_capacity().await,
            left: entries.len(),
            text: String::new(),
        };
        let caller = Arc::new(Caller { is_in_batch: true, ..caller.clone() });
        let mut entries = entries.into_iter().peekable();
        let mut spent = Duration::ZERO;
        while let Some(first) = entries.next() {
            // Run consecutive submissions concurrently, so that the mempool verifies them together and syncs
            // once.
            let submits = is_submission(&first);
            let mut group = vec![first];
            if submits {
                group.extend(std::iter::from_fn(|| entries.next_if(is_submission)).take(TOGETHER - 1));
            }
            // Only the threads for large messages may parse large parameters, so the batch gives up a reader thread.
            if group.iter().any(has_large_parameters) {
                tokio::task::yield_now().await;
            }
            let mut calls = Vec::with_capacity(group.len());
            for entry in group {
                let admission = if batch.admission.is_ok() {
                    self.wait_for_rate_limit(&caller).await
                } else {
                    batch.admission.clone()
                };
                // Never drop the response to a submission, because the client must learn whether it was
                // accepted.
                let id = if let Entry::Call(call) = &entry
                    && !submits
                {
                    Some(call.id.clone())
                } else {
                    None
                };
                calls.push((id, Started::Waiting(Box::pin(self.answer_entry(entry, &caller, admission)))));
            }
            let begun = Instant::now();
            let before = batch.text.len();
            poll_each_once(&mut calls).await;
            for (id, call) in calls {
                batch.add(id, call.answer().await, self.response_bytes);
            }
            caller.outbox.add_unread(batch.text.len() - before);
            spent += begun.elapsed();
            if spent >= self.limits.batch_time {
                batch.admission = Err(batch_limit_error("the batch took too long"));
            }
            // Calls that are served from memory never yield on their own.
            if batch_turns::is_turn_over() {
                tokio::task::yield_now().await;
            }
        }
        (!batch.text.is_empty()).then(|| batch.text + "]")
    }

    async fn answer_entry(
        &self,
        entry: Entry<'_>,
        caller: &Arc<Caller>,
        admission: Admission,
    ) -> Option<String> {
        let request = match entry {
            Entry::Call(request) => request,
            Entry::Notification => return None,
            Entry::Invalid(id, code) => return Some(message::serialize_error(id, code)),
        };
        let id = request.id.clone();
        let called = async {
            admission?;
            self.call(request, caller).await
        };
        called.await.unwrap_or_else(|refusal| Some(message::serialize_error(id, refusal)))
    }

    /// Runs one RPC call and returns its response. Returns `None` for a subscription request whose handler
    /// has already sent the response, so that it arrives before the first event.
    async fn call(&self, request: Request<'_>, caller: &Arc<Caller>) -> Result<Option<String>, ApiError> {
        let Request { id, method, params } = request;
        let is_offered = self.only.as_ref().is_none_or(|names| names.contains(&&*method));
        if !is_offered {
            return Err(no_method(&method));
        }
        let callback = self.methods.method(&method).ok_or_else(|| no_method(&method))?;
        let _permit = self.admit_params(params.unwrap_or_default(), caller).await?;
        // A response's size is known only afterwards, so run the call if a small response would fit. If the
        // response is large and exceeds the caller's budget, drop it and repeat the call once there is
        // capacity.
        let response = self.run_method(callback, id.clone(), params, caller).await?;
        let fits = response.as_ref().is_none_or(|response| is_small_response(response, &id))
            || caller.outbox.is_below_share();
        if fits || UNREPEATABLE.contains(&&*method) {
            return Ok(response);
        }
        let caller = Arc::new(Caller { expects_large: true, ..Caller::clone(caller) });
        self.run_method(callback, id, params, &caller).await
    }

    /// Runs a method once the caller's memory budget has capacity for the response.
    async fn run_method(
        &self,
        callback: &MethodCallback,
        id: Id<'static>,
        params: Option<&str>,
        caller: &Arc<Caller>,
    ) -> Result<Option<String>, ApiError> {
        caller.ensure_response_capacity().await?;
        let params = Params::new(params);
        let most = self.response_bytes;
        let mut extensions = Extensions::new();
        extensions.insert(Arc::clone(caller));
        let socket = || caller.socket.as_ref().ok_or_else(websocket_required_error);
        let response = match callback {
            MethodCallback::Sync(run) => run(id, params, most, extensions),
            MethodCallback::Async(run) => {
                run(id, params.into_owned(), ConnectionId(0), most, extensions).await
            }
            MethodCallback::Unsubscription(run) => run(id, params, socket()?.id, most, extensions),
            MethodCallback::Subscription(run) => {
                let socket = socket()?;
                let permit = socket.subscriptions.acquire().ok_or_else(|| self.too_many_subscriptions())?;
                let state = SubscriptionState {
                    conn_id: socket.id,
                    id_provider: &HexIds,
                    subscription_permit: permit,
                };
                let subscribed = run(id, params, socket.sink.clone(), state, extensions);
                subscribed.await
            }
        };
        let is_sent = response.is_subscription() && !caller.is_in_batch;
        Ok((!is_sent).then(|| message::restore_client_id(response.into_json())))
    }

    /// Checks the size and nesting of a call's parameters, and waits until there is memory to parse them.
    async fn admit_params<'a>(
        &self,
        params: &str,
        caller: &'a Caller,
    ) -> Result<Option<(Permit, Option<SemaphorePermit<'a>>)>, ApiError> {
        let shape = Shape::of(params.as_bytes());
        if shape.depth > self.limits.json_depth {
            return Err(ApiError::new(ErrorCode::Malformed, "the parameters are nested too deeply"));
        }
        if shape.containers > CONTAINERS || shape.values > VALUES {
            let sentence =
                format!("parameters have at most {CONTAINERS} objects and lists, and {VALUES} values");
            return Err(ApiError::new(ErrorCode::LimitExceeded, sentence).hint("split the call"));
        }
        if shape.containers <= FEW_CONTAINERS && shape.values <= FEW_VALUES {
            return Ok(None);
        }
        // Only the wait for the global permit has a timeout, so calls are never rejected for queueing behind
        // their own connection.
        let turn = match &caller.socket {
            Some(socket) => socket.complex.acquire().await.ok(),
            None => None,
        };
        Ok(Some((self.complex.acquire(&caller.pass.client).await?, turn)))
    }

    fn too_many_subscriptions(&self) -> ApiError {
        let sentence = format!("a connection has at most {} subscriptions", self.limits.subscriptions);
        ApiError::new(ErrorCode::LimitExceeded, sentence)
            .hint("end some, or raise rpc.max_subscriptions in node.toml")
    }
}

/// The state of a batch request that is being processed.
struct Batch {
    /// `Ok` while further calls may run, and otherwise the error for all remaining calls.
    admission: Admission,
    /// The number of batch entries that have no response yet.
    left: usize,
    /// The JSON array of the responses so far, without the closing bracket.
    text: String,
}

impl Batch {
    /// Appends a response to the batch. If `id` is given and the batch would exceed `most` bytes, the
    /// response is replaced with an error.
    fn add(&mut self, id: Option<Id<'static>>, answer: Option<String>, most: usize) {
        self.left -= 1;
        let Some(mut answer) = answer else { return };
        let fits = self.text.len() + answer.len() + self.left * REFUSAL_BYTES < most;
        if let Some(id) = id
            && !fits
            && answer.len() > REFUSAL_BYTES
        {
            let refusal = batch_limit_error("response too large");
            answer = message::serialize_error(id, refusal.clone());
            self.admission = Err(refusal);
        }
        self.text.push(if self.text.is_empty() { '[' } else { ',' });
        self.text.push_str(&answer);
    }
}

/// Returns true if a response is at most `SMALL_RESPONSE_BYTES` long, not counting the request id that it
/// echoes. Rejecting a response because of a long id would save nothing, since the error would contain the id
/// too.
fn is_small_response(response: &str, id: &Id<'static>) -> bool {
    let excess = response.len().saturating_sub(SMALL_RESPONSE_BYTES);
    excess == 0 || excess <= message::serialize_error(id.clone(), batch_limit_error("")).len()
}

fn batch_limit_error(reason: &str) -> ApiError {
    ApiError::new(ErrorCode::LimitExceeded, reason).hint("send this call in another batch")
}

fn websocket_required_error() -> ApiError {
    ApiError::new(ErrorCode::MethodNotFound, "notifications not supported over HTTP")
        .hint("subscribe over WebSocket, on the same port")
}

/// Generates the ids of subscriptions.
#[derive(Debug)]
struct HexIds;

impl IdProvider for HexIds {
    fn next_id(&self) -> SubscriptionId<'static> {
        SubscriptionId::Str(random_id().into())
    }
}

fn is_submission(entry: &Entry<'_>) -> bool {
    matches!(entry, Entry::Call(call) if SUBMISSION_METHODS.contains(&&*call.method))
}

fn has_large_parameters(entry: &Entry<'_>) -> bool {
    matches!(entry, Entry::Call(call) if call.params.is_some_and(|params| params.len() >= large_messages::LARGE_BYTES))
}

/// The state of one of a batch's concurrently running RPC calls: still pending, or finished with its
/// response.
enum Started<'a> {
    Waiting(Pin<Box<dyn Future<Output = Option<String>> + Send + 'a>>),
    Answered(Option<String>),
}

impl Started<'_> {
    async fn answer(self) -> Option<String> {
        match self {
            Self::Waiting(call) => call.await,
            Self::Answered(answer) => answer,
        }
    }
}

/// Polls each call once, so that all of them have started before any is awaited.
async fn poll_each_once<T>(calls: &mut [(T, Started<'_>)]) {
    poll_fn(|context| {
        for (_, started) in calls.iter_mut() {
            if let Started::Waiting(call) = started
                && let Poll::Ready(answer) = call.as_mut().poll(context)
            {
                *started = Started::Answered(answer);
            }
        }
        Poll::Ready(())
    })
    .await;
}
