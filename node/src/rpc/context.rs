//! The state that all RPC method handlers share: the node's backend, and the bounded thread pools on which
//! they call it.

use std::io;
use std::sync::{Arc, OnceLock};

use jsonrpsee::server::StopHandle;
use jsonrpsee::types::{Extensions, Params};
use serde::Serialize;
use serde_json::value::{RawValue, to_raw_value};
use synod_api::types::{ApiError, ErrorCode, SubmitView};
use synod_types::Transaction;

use super::arguments::Arguments;
use super::backend::Backend;
use super::batch_turns;
use super::caller::{Caller, Lane};
use super::ethereum::{Followers, TestAccounts};
use super::failed_calls::FailedCalls;
use super::limits::RpcLimits;
use super::methods::Method;
use super::readers::{Readers, Seat};
use super::submissions::{Preparation, RecoveryPool};
use crate::serving::budget::Budget;
use crate::serving::client::Client;
use crate::serving::stream::SMALL_RESPONSE_BYTES;

/// The state that all methods share.
pub(super) struct Context {
    pub(super) backend: Arc<dyn Backend>,
    pub(super) limits: RpcLimits,
    readers: Readers,
    /// The thread pool for short queries, so that they never wait behind long queries.
    quick_readers: Readers,
    executors: Readers,
    recovery: RecoveryPool,
    pub(super) long_polls: Budget,
    pub(super) followers: Arc<Followers>,
    pub(super) failed_calls: Arc<FailedCalls>,
    /// The well-known development accounts, or `None` if the node does not sign for them.
    pub(super) test_accounts: Option<TestAccounts>,
    /// The cached response of `synod_genesis`, because a large genesis is not otherwise kept in memory.
    pub(super) genesis: Arc<OnceLock<Answer>>,
    pub(super) stop: StopHandle,
}

impl Context {
    pub(super) fn new(backend: Arc<dyn Backend>, limits: &RpcLimits, stop: StopHandle) -> Self {
        Self {
            test_accounts: backend
                .unlocks_test_accounts()
                .then(|| TestAccounts::new(backend.has_test_controls())),
            backend,
            limits: limits.clone(),
            readers: Readers::new(limits.readers, limits.waiting_reads),
            quick_readers: Readers::new(limits.readers, limits.waiting_reads),
            executors: Readers::new(limits.executors, limits.waiting_executions),
            recovery: RecoveryPool::new(limits.recovery_threads, limits.recovery_bytes),
            long_polls: Budget::new(limits.long_polls),
            followers: Arc::new(Followers::new(limits)),
            failed_calls: Arc::default(),
            genesis: Arc::default(),
            stop,
        }
    }

    /// Returns the thread pool for a kind of work.
    pub(super) fn thread_pool(&self, lane: Lane) -> &Readers {
        match lane {
            Lane::LookUps => &self.quick_readers,
            Lane::Reads | Lane::Subscriptions => &self.readers,
            Lane::Executions => &self.executors,
        }
    }
}

/// The result of an RPC method: serialised JSON or an error.
pub(super) type Answer = Result<Box<RawValue>, ApiError>;

/// Serialises an RPC result as JSON.
pub(super) fn json<T: Serialize>(view: &T) -> Box<RawValue> {
    to_raw_value(view).expect("the views are plain structs with text keys")
}

/// Serialises an RPC result as JSON, and fails as soon as the output exceeds `most` bytes.
pub(super) fn json_within<T: Serialize>(view: &T, most: usize) -> Answer {
    let mut text = Bounded { bytes: Vec::with_capacity(128), most };
    serde_json::to_writer(&mut text, view).map_err(|_| response_too_large_error(most))?;
    let text = String::from_utf8(text.bytes).expect("JSON is UTF-8");
    Ok(RawValue::from_string(text).expect("serde writes JSON"))
}

/// The advice in every error about a response's size. It is part of the message, because Ethereum tools show no hints.
pub(super) const RAISE_RESPONSE_LIMIT: &str =
    "the node's operator can raise rpc.max_response_size in node.toml";

pub(super) fn response_too_large_error(most: usize) -> ApiError {
    ApiError::new(
        ErrorCode::LimitExceeded,
        format!("Response is too big: a response has at most {most} bytes; {RAISE_RESPONSE_LIMIT}"),
    )
    .hint("ask for less; synod_logs gives any number of events in pages")
}

struct Bounded {
    bytes: Vec<u8>,
    most: usize,
}

impl io::Write for Bounded {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.write_all(bytes).map(|()| bytes.len())
    }

    fn write_all(&mut self, bytes: &[u8]) -> io::Result<()> {
        if self.bytes.len() + bytes.len() > self.most {
            return Err(io::ErrorKind::WriteZero.into());
        }
        self.bytes.extend_from_slice(bytes);
        Ok(())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// A boxed job that reads from the backend and serialises the result within a size limit. Boxing ensures that
/// the thread pool's code is compiled only once.
type Reading = Box<dyn FnOnce(&dyn Backend, usize) -> Answer + Send>;

fn as_json<T: Serialize>(read: impl FnOnce(&dyn Backend) -> Result<T, ApiError> + Send + 'static) -> Reading {
    Box::new(move |backend, most| json_within(&read(backend)?, most))
}

/// An RPC call as its handler receives it: the parameters, the caller and the shared state.
pub(super) struct Call<'a> {
    pub(super) arguments: Arguments<'a>,
    context: &'a Context,
    caller: &'a Arc<Caller>,
}

impl<'a> Call<'a> {
    pub(super) fn new(
        method: &Method,
        params: &'a Params<'_>,
        context: &'a Context,
        extensions: &'a Extensions,
    ) -> Result<Self, ApiError> {
        let arguments = Arguments::parse(params, method.parameters)?;
        Ok(Self { arguments, context, caller: extensions.get().ok_or_else(ApiError::internal)? })
    }

    /// Returns the shared state of Ethereum filters and subscriptions.
    pub(super) fn followers(&self) -> Arc<Followers> {
        Arc::clone(&self.context.followers)
    }

    pub(super) fn failed_calls(&self) -> Arc<FailedCalls> {
        Arc::clone(&self.context.failed_calls)
    }

    /// Returns the client whose limits this call counts against.
    pub(super) fn client(&self) -> &'a Client {
        &self.caller.pass.client
    }

    /// Returns the node's backend. Only its non-blocking methods may be called directly.
    pub(super) fn backend(&self) -> &'a dyn Backend {
        &*self.context.backend
    }

    /// Returns the maximum response size for the caller's transport.
    pub(super) fn max_response_bytes(&self) -> usize {
        Steps { context: self.context, caller: self.caller }.max_response_bytes()
    }

    pub(super) fn limits(&self) -> &'a RpcLimits {
        &self.context.limits
    }

    /// Fails if the call has surplus parameters, and otherwise returns the RPC server's shared state. Used by
    /// RPC methods that need no worker thread.
    pub(super) fn into_context(self) -> Result<&'a Context, ApiError> {
        self.arguments.ensure_no_more().map(|()| self.context)
    }

    /// Runs `execute` on the thread pool for contract execution, and serialises the result.
    pub(super) fn execute<T, F>(self, execute: F) -> impl Future<Output = Answer>
    where
        T: Serialize,
        F: FnOnce(&dyn Backend) -> Result<T, ApiError> + Send + 'static,
    {
        self.respond_on_lane(Lane::Executions, as_json(execute))
    }

    /// Runs `look` on the thread pool for short queries, and serialises the result.
    pub(super) fn look_up<T, F>(self, look: F) -> impl Future<Output = Answer>
    where
        T: Serialize,
        F: FnOnce(&dyn Backend) -> Result<T, ApiError> + Send + 'static,
    {
        self.respond_on_lane(Lane::LookUps, as_json(look))
    }

    /// Runs `read` on the thread pool for general reads, and serialises the result.
    pub(super) fn read<T, F>(self, read: F) -> impl Future<Output = Answer>
    where
        T: Serialize,
        F: FnOnce(&dyn Backend) -> Result<T, ApiError> + Send + 'static,
    {
        self.respond_on_lane(Lane::Reads, as_json(read))
    }

    /// Runs a read and serialises its result, both on the thread pool for `lane`.
    async fn respond_on_lane(self, lane: Lane, read: Reading) -> Answer {
        let steps = self.into_steps()?;
        let most = steps.max_response_bytes();
        steps.run_on(lane, move |backend| read(backend, most)).await
    }

    /// Fails if the call has surplus parameters, and otherwise returns a handle with which an RPC method can
    /// run several backend reads on the worker threads.
    pub(super) fn into_steps(self) -> Result<Steps<'a>, ApiError> {
        let Self { arguments, context, caller } = self;
        arguments.ensure_no_more().map(|()| Steps { context, caller })
    }
}

/// An RPC call whose parameters have been parsed, and which can run reads on the thread pools.
pub(super) struct Steps<'a> {
    pub(super) context: &'a Context,
    caller: &'a Arc<Caller>,
}

impl Steps<'_> {
    /// Returns the maximum response size for the caller's transport (HTTP or WebSocket).
    pub(super) fn max_response_bytes(&self) -> usize {
        let limits = &self.context.limits;
        (if self.caller.socket.is_some() { limits.message_response_bytes } else { limits.response_bytes })
            as usize
    }

    /// Returns a function that reports the largest response that the caller's memory budget currently allows.
    pub(super) fn response_capacity_fn(&self) -> impl Fn() -> usize + Send + use<> {
        let outbox = Arc::clone(&self.caller.outbox);
        let most = self.max_response_bytes();
        move || if outbox.is_below_share() { most } else { most.min(SMALL_RESPONSE_BYTES) }
    }

    /// Submits a transaction that names its sender. It uses the recovery pool only to stay behind the
    /// connection's earlier transactions.
    pub(super) async fn submit(
        &self,
        transaction: Transaction,
        bytes: usize,
    ) -> Result<SubmitView, ApiError> {
        let submission = Arc::clone(&self.context.backend).submit(transaction);
        if self.caller.submissions.is_idle() {
            return submission.await;
        }
        self.prepare_and_submit(bytes, Box::new(|| Ok(submission))).await
    }

    /// Runs `prepare` on the recovery pool, and starts its submission after the connection's earlier
    /// submissions. `bytes` is the size of the transaction.
    pub(super) async fn prepare_and_submit(
        &self,
        bytes: usize,
        prepare: Preparation,
    ) -> Result<SubmitView, ApiError> {
        let Self { context, caller } = *self;
        context.recovery.submit(&caller.pass.client, &caller.submissions, bytes, prepare).await
    }

    /// Runs the backend query `read` on the thread pool that `lane` selects.
    pub(super) async fn run_on<T, F>(&self, lane: Lane, read: F) -> Result<T, ApiError>
    where
        T: Send + 'static,
        F: FnOnce(&dyn Backend) -> Result<T, ApiError> + Send + 'static,
    {
        let turn = self.caller.acquire_call_permit(lane).await;
        let Some(seat) = self.wait_for_thread(lane, turn.is_some()).await? else {
            return batch_turns::read_here(|| read(&*self.context.backend));
        };
        let backend = Arc::clone(&self.context.backend);
        seat.run(move || read(&*backend)).await
    }

    /// Waits for a thread of `lane`. Returns `None` if the call is part of a batch that now runs on such a thread.
    ///
    /// The caller's memory budget for responses is checked before waiting for a thread, and again afterwards.
    /// Other calls of the same caller may have filled the budget during the wait.
    async fn wait_for_thread(&self, lane: Lane, has_turn: bool) -> Result<Option<Seat<'_>>, ApiError> {
        let Self { context, caller } = *self;
        loop {
            caller.ensure_response_capacity().await?;
            if batch_turns::may_read_here(lane) {
                return Ok(None);
            }
            let seat = context.thread_pool(lane).acquire_thread(&caller.pass.client, has_turn).await?;
            if batch_turns::can_move() {
                batch_turns::move_to(lane, seat.into_owned()).await;
            } else if caller.has_response_capacity() {
                return Ok(Some(seat));
            }
        }
    }
}
