//! A thread for large messages. The node's own runtime carries the votes, so it never parses one.

use std::sync::LazyLock;

use tokio::runtime::{Builder, Runtime};
use tokio::task::JoinSet;

/// A shorter message is parsed in well under a millisecond.
pub(super) const LARGE_BYTES: usize = 32 * 1024;

/// With one thread, parsing takes one core at most.
static RUNTIME: LazyLock<std::io::Result<Runtime>> = LazyLock::new(|| {
    Builder::new_multi_thread().worker_threads(1).thread_name("rpc-large").enable_time().build()
});

/// Runs the work for a message of so many bytes. Dropping the future ends it. `None` if it panicked, or has no thread.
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
