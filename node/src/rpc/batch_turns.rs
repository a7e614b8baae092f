//! Runs consecutive reads of a batch on one reader thread, because a thread hand-off costs more than a typical read.
//!
//! When a call has acquired a reader thread, the whole batch moves to that thread for one *turn*. The turn ends after
//! [`TURN`], or as soon as the batch has to wait for anything. The batch then gives the thread back, and queues for the
//! next one like any single call. It therefore delays another client by at most one call plus `TURN`, and its calls
//! still run one after another.

use std::cell::{Cell, RefCell};
use std::future::poll_fn;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll, Waker};
use std::time::{Duration, Instant};

use synod_api::types::ApiError;

use super::caller::Lane;
use super::readers::OwnedSeat;

/// The time after which a batch starts no further call on its present thread.
const TURN: Duration = Duration::from_millis(1);

/// A future that answers a batch.
pub(super) type BatchFuture = Pin<Box<dyn Future<Output = Option<String>> + Send>>;

tokio::task_local! {
    /// Set only while a batch is being polled, so a task that one of its calls has spawned never sees it.
    static CURRENT: Rc<Turn>;
}

/// One poll of a batch.
struct Turn {
    /// The kind of work that this thread is reserved for, or `None` on one of tokio's workers.
    lane: Option<Lane>,
    began: Instant,
    has_read: Cell<bool>,
    /// The thread that a call has acquired for the next turn.
    next: RefCell<Option<(Lane, OwnedSeat)>>,
}

/// Runs a batch to its end, on whichever threads its calls acquire. Fails if the batch panics outside a read.
pub(super) async fn run(mut batch: BatchFuture) -> Result<Option<String>, ApiError> {
    let mut next = None;
    loop {
        let (lane, seat) = match next {
            Some(next) => next,
            None => match poll_fn(|context| poll_once(&mut batch, None, context)).await {
                Progress::Finished(response) => return Ok(response),
                Progress::Acquired(lane, seat) => (lane, seat),
            },
        };
        let take_turn = move || {
            // No waker is needed, because the batch is always polled again after the turn.
            let progress = poll_once(&mut batch, Some(lane), &mut Context::from_waker(Waker::noop()));
            Ok((batch, progress))
        };
        let (returned, progress) = seat.run(take_turn).await?;
        batch = returned;
        next = match progress {
            Poll::Ready(Progress::Finished(response)) => return Ok(response),
            Poll::Ready(Progress::Acquired(lane, seat)) => Some((lane, seat)),
            Poll::Pending => None,
        };
    }
}

/// Returns true if the caller is part of a batch that should now yield its thread.
pub(super) fn is_turn_over() -> bool {
    CURRENT.try_with(|turn| turn.began.elapsed() >= TURN).unwrap_or(false)
}

/// Returns true if the caller is part of a batch that may run a read of this kind on its present thread.
pub(super) fn may_read_here(lane: Lane) -> bool {
    // The first read always runs. Otherwise a batch on a slow machine could take turns without ever advancing.
    let may_read =
        |turn: &Rc<Turn>| turn.lane == Some(lane) && (!turn.has_read.replace(true) || !is_turn_over());
    CURRENT.try_with(may_read).unwrap_or(false)
}

/// Runs a read that [`may_read_here`] has allowed. A panic fails only this call, with an internal error.
pub(super) fn read_here<T>(read: impl FnOnce() -> Result<T, ApiError>) -> Result<T, ApiError> {
    catch_unwind(AssertUnwindSafe(read)).unwrap_or_else(|_| {
        tracing::error!("an RPC read failed");
        Err(ApiError::internal())
    })
}

/// Returns true if the caller is part of a batch that has not acquired a thread for its next turn yet.
pub(super) fn can_move() -> bool {
    CURRENT.try_with(|turn| turn.next.borrow().is_none()).unwrap_or(false)
}

/// Moves the caller's batch to the thread of `seat`. Requires [`can_move`].
pub(super) async fn move_to(lane: Lane, seat: OwnedSeat) {
    CURRENT.with(|turn| turn.next.replace(Some((lane, seat))));
    poll_fn(|context| {
        if can_move() {
            return Poll::Ready(());
        }
        // A combinator around this call may poll it again only after a wake-up.
        context.waker().wake_by_ref();
        Poll::Pending
    })
    .await;
}

enum Progress {
    Finished(Option<String>),
    Acquired(Lane, OwnedSeat),
}

fn poll_once(batch: &mut BatchFuture, lane: Option<Lane>, context: &mut Context<'_>) -> Poll<Progress> {
    let turn =
        Rc::new(Turn { lane, began: Instant::now(), has_read: Cell::new(false), next: RefCell::default() });
    match (CURRENT.sync_scope(Rc::clone(&turn), || batch.as_mut().poll(context)), turn.next.take()) {
        (Poll::Ready(response), _) => Poll::Ready(Progress::Finished(response)),
        (Poll::Pending, Some((lane, seat))) => Poll::Ready(Progress::Acquired(lane, seat)),
        (Poll::Pending, None) => Poll::Pending,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rpc::readers::Readers;
    use crate::serving::client::Client;

    /// Runs a batch of `reads` like `Steps::run_on`, and returns how often it has acquired a thread.
    async fn count_hand_offs(reads: Vec<(Lane, fn())>) -> usize {
        let batch = async move {
            let readers = Readers::new(1, 1);
            let mut hand_offs = 0;
            for (lane, read) in reads {
                while !may_read_here(lane) {
                    let seat = readers.acquire_thread(&Client::Named("one".into()), false).await.unwrap();
                    hand_offs += 1;
                    move_to(lane, seat.into_owned()).await;
                }
                read();
            }
            Some(hand_offs.to_string())
        };
        run(Box::pin(batch)).await.unwrap().unwrap().parse().unwrap()
    }

    #[tokio::test]
    async fn short_reads_share_a_thread() {
        // A busy machine may interrupt some turns, but cannot delay every other read by a whole turn.
        assert!(count_hand_offs(vec![(Lane::LookUps, || {}); 1_000]).await < 500);
    }

    #[tokio::test]
    async fn a_batch_queues_again_after_each_long_read() {
        assert_eq!(count_hand_offs(vec![(Lane::LookUps, || std::thread::sleep(TURN)); 5]).await, 5);
    }

    #[tokio::test]
    async fn a_read_never_runs_on_a_thread_of_another_lane() {
        let reads = [Lane::LookUps, Lane::Executions, Lane::LookUps].map(|lane| (lane, (|| {}) as fn()));
        assert_eq!(count_hand_offs(reads.to_vec()).await, 3);
    }

    #[test]
    fn a_panic_fails_only_its_read() {
        assert_eq!(read_here::<()>(|| panic!("on purpose")), Err(ApiError::internal()));
    }
}
