//! Answers a message, over HTTP or WebSocket: one call, or a batch.
//!
//! The checks of each call, in order: the rate of its address, the name of the method, the shape of the parameters, and
//! room for the answer.
//!
//! A batch runs its calls one after another, so it keeps other clients waiting no longer than one call does. When it has
//! used up its time or its bytes, each remaining call is refused under its own id.

use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::task::Poll;
use std::time::{Duration, Instant};

use hyper::body::Bytes;
use jsonrpsee::server::{ConnectionId, IdProvider, MethodCallback, Methods, SubscriptionState};
use jsonrpsee::types::{Extensions, Id, Params, SubscriptionId};
use tokio::sync::SemaphorePermit;

use super::caller::Caller;
use super::ethereum::no_method;
use super::large;
use super::limits::{CONTAINERS, FEW_CONTAINERS, FEW_VALUES, RpcLimits, SMALL_RESPONSE_BYTES, VALUES};
use super::message::{self, Entry, Message, Request};
use super::rate::Rates;
use super::requests::too_fast;
use super::server::random_id;
use super::shape::Shape;
use super::shares::{Permit, Shares};
use super::types::{ErrorCode, Refusal};

/// How many consecutive submissions of a batch start together.
const TOGETHER: usize = 1_024;
/// The bytes that a batch's answer keeps free for each remaining call, which is enough for a refusal.
const REFUSAL_BYTES: usize = 256;
/// The methods that change state and may have a large response. Such a response is never dropped, so these methods
/// fit it to the caller's share themselves.
const UNREPEATABLE: [&str; 2] = ["eth_getFilterChanges", "eth_sendRawTransactionSync"];

/// The methods that a kind of connection may call, and its limits.
#[derive(Debug, Clone)]
pub(super) struct Calls {
    pub(super) methods: Methods,
    /// The names of the methods that may be called; `None` for all.
    pub(super) only: Option<Vec<&'static str>>,
    pub(super) rates: Arc<Rates>,
    /// For calls with many parameters, from parsing to the answer.
    pub(super) complex: Shares,
    pub(super) limits: RpcLimits,
    pub(super) response_bytes: usize,
}

/// Whether a call may run, or why not.
pub(super) type Admission = Result<(), Refusal>;

impl Calls {
    /// Waits until the caller's rate allows another call.
    pub(super) async fn pace(&self, caller: &Caller) -> Admission {
        if self.rates.wait(&caller.pass.client).await { Ok(()) } else { Err(too_fast()) }
    }

    /// The answer to a message that was paced already; `None` for notifications. It counts as unread from here on.
    pub(super) async fn answer(
        self: Arc<Self>,
        message: Bytes,
        caller: Arc<Caller>,
        paced: Admission,
    ) -> Option<String> {
        let answered =
            large::run(message.len(), async move { self.answer_here(&message, &caller, paced).await });
        answered.await.unwrap_or_else(|| Some(message::error(Id::Null, Refusal::internal())))
    }

    async fn answer_here(&self, message: &[u8], caller: &Arc<Caller>, paced: Admission) -> Option<String> {
        let most = self.limits.batch;
        let answer = match Message::read(message, most as usize) {
            Message::Batch(entries) => return self.batch(entries, caller).await,
            Message::One(entry) => self.entry(entry, caller, paced).await?,
            Message::TooMany => {
                let refusal =
                    Refusal::new(ErrorCode::LimitExceeded, format!("a batch has at most {most} calls"));
                message::error(Id::Null, refusal.hint("split it, or raise rpc.max_batch in node.toml"))
            }
        };
        caller.outbox.queued(answer.len());
        Some(answer)
    }

    async fn batch(&self, entries: Vec<Entry<'_>>, caller: &Caller) -> Option<String> {
        let _alone = match &caller.socket {
            Some(socket) => socket.batch.acquire().await.ok(),
            None => None,
        };
        let mut batch = Batch { admission: caller.room().await, left: entries.len(), text: String::new() };
        let caller = Arc::new(Caller { is_in_batch: true, ..caller.clone() });
        let mut entries = entries.into_iter().peekable();
        let mut spent = Duration::ZERO;
        while let Some(first) = entries.next() {
            // Consecutive submissions run together: the pool checks them in one batch, with one sync.
            let submits = is_submission(&first);
            let mut group = vec![first];
            if submits {
                group.extend(std::iter::from_fn(|| entries.next_if(is_submission)).take(TOGETHER - 1));
            }
            let mut calls = Vec::with_capacity(group.len());
            for entry in group {
                let admission =
                    if batch.admission.is_ok() { self.pace(&caller).await } else { batch.admission.clone() };
                // A submission's answer is never dropped: its client must know whether it was taken.
                let id = if let Entry::Call(call) = &entry {
                    Some(call.id.clone()).filter(|_| !submits)
                } else {
                    None
                };
                calls.push((id, Started::Waiting(Box::pin(self.entry(entry, &caller, admission)))));
            }
            let begun = Instant::now();
            let before = batch.text.len();
            start(&mut calls).await;
            for (id, call) in calls {
                batch.add(id, call.answer().await, self.response_bytes);
            }
            caller.outbox.queued(batch.text.len() - before);
            spent += begun.elapsed();
            if spent >= self.limits.batch_time {
                batch.admission = Err(cut_short("the batch took too long"));
            }
            // Calls that are answered from memory never give way by themselves.
            tokio::task::yield_now().await;
        }
        (!batch.text.is_empty()).then(|| batch.text + "]")
    }

    async fn entry(&self, entry: Entry<'_>, caller: &Arc<Caller>, admission: Admission) -> Option<String> {
        let request = match entry {
            Entry::Call(request) => request,
            Entry::Notification => return None,
            Entry::Invalid(id, code) => return Some(message::error(id, code)),
        };
        let id = request.id.clone();
        let called = async {
            admission?;
            self.call(request, caller).await
        };
        called.await.unwrap_or_else(|refusal| Some(message::error(id, refusal)))
    }

    /// `None` if a subscription has sent the answer itself, ahead of its first event.
    async fn call(&self, request: Request<'_>, caller: &Arc<Caller>) -> Result<Option<String>, Refusal> {
        let Request { id, method, params } = request;
        let is_offered = self.only.as_ref().is_none_or(|names| names.contains(&method.as_str()));
        let callback =
            self.methods.method(&method).filter(|_| is_offered).ok_or_else(|| no_method(&method))?;
        let _permit = self.admit(params.unwrap_or_default(), caller).await?;
        // A response's size is known only afterwards. So the call runs if a small response fits. A large one that exceeds
        // the caller's share is dropped, and the call is repeated when there is capacity.
        let response = self.run(callback, id.clone(), params, caller).await?;
        let fits = response.as_ref().is_none_or(|response| is_small(response, &id))
            || caller.outbox.is_below_share();
        if fits || UNREPEATABLE.contains(&method.as_str()) {
            return Ok(response);
        }
        let caller = Arc::new(Caller { expects_large: true, ..Caller::clone(caller) });
        self.run(callback, id, params, &caller).await
    }

    /// Runs a method once there is capacity for its response.
    async fn run(
        &self,
        callback: &MethodCallback,
        id: Id<'static>,
        params: Option<&str>,
        caller: &Arc<Caller>,
    ) -> Result<Option<String>, Refusal> {
        caller.room().await?;
        let params = Params::new(params);
        let most = self.response_bytes;
        let mut extensions = Extensions::new();
        extensions.insert(Arc::clone(caller));
        let socket = || caller.socket.as_ref().ok_or_else(no_socket);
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
        Ok((!is_sent).then(|| message::with_own_id(response.into_json())))
    }

    /// Checks the shape of a call's parameters, and waits until there is memory to parse them.
    async fn admit<'a>(
        &self,
        params: &str,
        caller: &'a Caller,
    ) -> Result<Option<(Permit, Option<SemaphorePermit<'a>>)>, Refusal> {
        let shape = Shape::of(params.as_bytes());
        if shape.depth > self.limits.json_depth {
            return Err(Refusal::new(ErrorCode::Malformed, "the parameters are nested too deeply"));
        }
        if shape.containers > CONTAINERS || shape.values > VALUES {
            let sentence =
                format!("parameters have at most {CONTAINERS} objects and lists, and {VALUES} values");
            return Err(Refusal::new(ErrorCode::LimitExceeded, sentence).hint("split the call"));
        }
        if shape.containers <= FEW_CONTAINERS && shape.values <= FEW_VALUES {
            return Ok(None);
        }
        // Only the wait for a permit has a time limit, so a socket's own queue refuses nothing.
        let turn = match &caller.socket {
            Some(socket) => socket.complex.acquire().await.ok(),
            None => None,
        };
        Ok(Some((self.complex.acquire(&caller.pass.client).await?, turn)))
    }

    fn too_many_subscriptions(&self) -> Refusal {
        let sentence = format!("a connection has at most {} subscriptions", self.limits.subscriptions);
        Refusal::new(ErrorCode::LimitExceeded, sentence)
            .hint("end some, or raise rpc.max_subscriptions in node.toml")
    }
}

/// A batch in progress.
struct Batch {
    /// Whether further calls may run.
    admission: Admission,
    /// How many entries have no answer yet.
    left: usize,
    /// The answers so far, without the closing bracket.
    text: String,
}

impl Batch {
    /// Adds an answer. One that comes with its `id` is replaced by a refusal if the batch would exceed `most` bytes.
    fn add(&mut self, id: Option<Id<'static>>, answer: Option<String>, most: usize) {
        self.left -= 1;
        let Some(mut answer) = answer else { return };
        let fits = self.text.len() + answer.len() + self.left * REFUSAL_BYTES < most;
        if let Some(id) = id.filter(|_| !fits && answer.len() > REFUSAL_BYTES) {
            let refusal = cut_short("response too large");
            answer = message::error(id, refusal.clone());
            self.admission = Err(refusal);
        }
        self.text.push(if self.text.is_empty() { '[' } else { ',' });
        self.text.push_str(&answer);
    }
}

/// Whether a response is small. The request's id does not count, because an error would repeat it too.
fn is_small(response: &str, id: &Id<'static>) -> bool {
    let excess = response.len().saturating_sub(SMALL_RESPONSE_BYTES);
    excess == 0 || excess <= message::error(id.clone(), cut_short("")).len()
}

fn cut_short(reason: &str) -> Refusal {
    Refusal::new(ErrorCode::LimitExceeded, reason).hint("send this call in another batch")
}

fn no_socket() -> Refusal {
    Refusal::new(ErrorCode::MethodNotFound, "notifications not supported over HTTP")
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
    matches!(entry, Entry::Call(call) if ["synod_submit", "eth_sendRawTransaction"].contains(&call.method.as_str()))
}

/// One of several calls that all start before the first is awaited.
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

/// Starts all calls.
async fn start<T>(calls: &mut [(T, Started<'_>)]) {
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
