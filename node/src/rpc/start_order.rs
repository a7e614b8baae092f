//! Starts the transaction submissions of a WebSocket in the order in which their messages arrived.
//!
//! Each message has its own task, and the runtime may start tasks in any order. A transaction could then
//! overtake the transaction that it replaces, or one with a lower nonce.

use std::future::poll_fn;
use std::pin::pin;

use memchr::memmem;
use tokio::sync::oneshot;

/// The methods that submit a signed transaction without waiting for its block.
pub(super) const SUBMISSION_METHODS: [&str; 2] = ["synod_submit", "eth_sendRawTransaction"];

/// Issues the tickets for the messages of one WebSocket.
#[derive(Default)]
pub(super) struct StartOrder {
    /// Closes when the latest submission has started.
    latest: Option<oneshot::Receiver<()>>,
}

/// A message's place in a [`StartOrder`]. The default ticket waits for nothing.
#[derive(Default)]
pub(super) struct Ticket {
    previous: Option<oneshot::Receiver<()>>,
    started: Option<oneshot::Sender<()>>,
}

impl StartOrder {
    /// Returns the ticket for the next message.
    pub(super) fn ticket(&mut self, message: &[u8]) -> Ticket {
        // The message is not parsed yet. The search also finds `eth_sendRawTransactionSync`, and a false match
        // costs only a short wait.
        if !SUBMISSION_METHODS.iter().any(|method| memmem::find(message, method.as_bytes()).is_some()) {
            return Ticket::default();
        }
        let (started, latest) = oneshot::channel();
        Ticket { previous: self.latest.replace(latest), started: Some(started) }
    }
}

impl Ticket {
    /// Runs `work` after the work of the previous ticket has been polled once, which queues its transaction.
    pub(super) async fn run_in_order<T>(self, work: impl Future<Output = T>) -> T {
        let Self { previous, mut started } = self;
        if let Some(previous) = previous {
            let _closed = previous.await;
        }
        let mut work = pin!(work);
        poll_fn(|context| {
            let progress = work.as_mut().poll(context);
            drop(started.take());
            progress
        })
        .await
    }
}
