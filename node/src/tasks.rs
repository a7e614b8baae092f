//! Spawns long-lived async tasks without compiling tokio's task code again for each type of future.

use std::pin::Pin;

use tokio::task::JoinHandle;

/// Spawns `task` like [`tokio::spawn`], at the cost of one more allocation.
pub(crate) fn spawn(task: impl Future<Output = ()> + Send + 'static) -> JoinHandle<()> {
    let task: Pin<Box<dyn Future<Output = ()> + Send>> = Box::pin(task);
    tokio::spawn(task)
}
