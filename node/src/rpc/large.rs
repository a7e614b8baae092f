//! Handles large RPC messages on a dedicated thread, so that parsing them never delays the consensus traffic
//! on the node's main runtime.

use std::sync::LazyLock;

use tokio::runtime::{Builder, Runtime};
use tokio::task::JoinSet;

/// The message size from which parsing moves to a dedicated thread. A smaller message is parsed in well under
/// a millisecond.
pub(super) const LARGE_BYTES: usize = 32 * 1024;

/// The runtime for large messages. It has a single thread, so parsing uses at most one core.
static RUNTIME: LazyLock<std::io::Result<Runtime>> = LazyLock::new(|| {
    Builder::new_multi_thread().worker_threads(1).thread_name("rpc-large").enable_time().build()
});

/// Runs `work` for a message of `bytes` bytes, on the dedicated thread if the message is large. Dropping the
/// future cancels the work. Returns `None` if the work panicked or the thread could not be started.
pub(super) async fn run<T: Send + 'static>(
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
    async fn only_a_large_message_leaves_the_thread() {
        let here = std::thread::current().id();
        let is_here = move || async move { std::thread::current().id() == here };
        assert_eq!((run(100, is_here()).await, run(LARGE_BYTES, is_here()).await), (Some(true), Some(false)));
    }
}
