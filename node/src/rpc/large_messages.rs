//! Handles large RPC messages on dedicated threads, so that parsing them never delays the consensus traffic
//! on the node's main runtime.
//!
//! A message counts as large from 32 KiB.

use std::sync::LazyLock;
use std::sync::atomic::{AtomicUsize, Ordering};

use tokio::runtime::{Builder, Runtime};
use tokio::task::JoinSet;

/// The message size from which parsing moves to a dedicated thread. A smaller message is parsed in well under
/// a millisecond.
pub(super) const LARGE_BYTES: usize = 32 * 1024;

/// The number of threads with which [`RUNTIME`] starts.
static THREADS: AtomicUsize = AtomicUsize::new(1);

/// The runtime for large messages. Its threads limit the number of cores that parsing can use.
static RUNTIME: LazyLock<std::io::Result<Runtime>> = LazyLock::new(|| {
    let threads = THREADS.load(Ordering::Relaxed);
    Builder::new_multi_thread().worker_threads(threads).thread_name("rpc-large").enable_time().build()
});

/// Requests at least `threads` dedicated threads. The call has no effect after the process's first large message.
pub(super) fn reserve_threads(threads: usize) {
    THREADS.fetch_max(threads, Ordering::Relaxed);
}

/// Runs `work` for a message of `bytes` bytes, on a dedicated thread if the message is large. Dropping the
/// future cancels the work. Returns `None` if the work panicked or the thread could not be started.
pub(super) async fn offload_if_large<T: Send + 'static>(
    bytes: usize,
    work: impl Future<Output = T> + Send + 'static,
) -> Option<T> {
    if bytes < LARGE_BYTES {
        return Some(work.await);
    }
    let mut task = JoinSet::new();
    task.spawn_on(work, RUNTIME.as_ref().ok()?.handle());
    task.join_next().await?.ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn only_a_large_message_is_handled_on_another_thread() {
        let here = std::thread::current().id();
        let is_here = move || async move { std::thread::current().id() == here };
        assert_eq!(
            (offload_if_large(100, is_here()).await, offload_if_large(LARGE_BYTES, is_here()).await),
            (Some(true), Some(false))
        );
    }
}
