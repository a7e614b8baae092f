//! Passes clients' submissions to the `submissions` thread.
//!
//! The calls of a batch arrive in quick succession. Only the first of them wakes the thread, which then takes them
//! all at once. Unlike a bounded channel, the inbox drops its content when the thread exits, so no client waits for a
//! reply that cannot come.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use crossbeam_channel::{Receiver, Sender, TrySendError, bounded};

/// The waiting items, oldest first, or `None` once the receiver is gone.
type Items<T> = Mutex<Option<Vec<T>>>;

pub(super) struct InboxSender<T> {
    items: Arc<Items<T>>,
    capacity: usize,
    wake: Sender<()>,
}

pub(super) struct Inbox<T> {
    items: Arc<Items<T>>,
    woken: Receiver<()>,
}

/// Creates an inbox for at most `capacity` items.
pub(super) fn inbox<T>(capacity: usize) -> (InboxSender<T>, Inbox<T>) {
    let items = Arc::new(Mutex::new(Some(Vec::new())));
    let (wake, woken) = bounded(1);
    (InboxSender { items: Arc::clone(&items), capacity, wake }, Inbox { items, woken })
}

impl<T> InboxSender<T> {
    /// Appends an item without blocking. Fails if the inbox is full, or has been dropped.
    pub(super) fn try_send(&self, item: T) -> Result<(), TrySendError<T>> {
        let mut guard = lock(&self.items);
        let Some(items) = guard.as_mut() else { return Err(TrySendError::Disconnected(item)) };
        if items.len() >= self.capacity {
            return Err(TrySendError::Full(item));
        }
        let was_empty = items.is_empty();
        items.push(item);
        drop(guard);

        if was_empty {
            // If the channel is full, a wake-up is already pending.
            let _ = self.wake.try_send(());
        }
        Ok(())
    }
}

impl<T> Inbox<T> {
    /// Returns a channel that is ready whenever items are waiting.
    pub(super) fn signal(&self) -> &Receiver<()> {
        &self.woken
    }

    /// Removes and returns all items, oldest first.
    pub(super) fn take_all(&self) -> Vec<T> {
        // In the opposite order, this could consume the wake-up for an item that has arrived in between.
        let _ = self.woken.try_recv();
        lock(&self.items).as_mut().map_or_default(std::mem::take)
    }
}

impl<T> Drop for Inbox<T> {
    fn drop(&mut self) {
        *lock(&self.items) = None;
    }
}

fn lock<T>(items: &Items<T>) -> MutexGuard<'_, Option<Vec<T>>> {
    items.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use tokio::sync::oneshot;
    use tokio::sync::oneshot::error::TryRecvError;

    use super::*;

    #[test]
    fn items_arrive_in_order_up_to_the_capacity_and_each_group_wakes_the_receiver() {
        let (sender, inbox) = inbox(2);
        for _ in 0..2 {
            assert!(inbox.signal().is_empty());
            assert_eq!(
                [1, 2, 3].map(|item| sender.try_send(item)),
                [Ok(()), Ok(()), Err(TrySendError::Full(3))]
            );
            assert_eq!(inbox.signal().len(), 1);
            assert_eq!(inbox.take_all(), [1, 2]);
        }
    }

    #[test]
    fn a_waiting_submission_and_later_ones_fail_when_the_thread_ends() {
        let (sender, inbox) = inbox(2);
        let (reply, mut response) = oneshot::channel::<()>();
        assert!(sender.try_send(reply).is_ok());
        drop(inbox);
        assert_eq!(response.try_recv(), Err(TryRecvError::Closed));
        assert!(sender.try_send(oneshot::channel().0).is_err_and(|error| error.is_disconnected()));
    }
}
