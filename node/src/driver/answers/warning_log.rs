//! Logs the warnings of the node's status when they begin and end. The log is the terminal of `synod node`.

use std::sync::Weak;
use std::time::{Duration, Instant};

use synod_api::diagnosis::{WarningChange, WarningTracker, with_data_directory};

use super::NodeBackend;
use crate::rpc::backend::StatusApi;

const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Follows the node's status until the node has stopped.
pub(in crate::driver) async fn log_warnings(backend: Weak<NodeBackend>) {
    let mut tracker = WarningTracker::default();
    loop {
        synod_network::ticks::sleep(POLL_INTERVAL).await;
        let Some(backend) = backend.upgrade() else { return };
        for change in tracker.update(&backend.status(), Instant::now()) {
            match change {
                WarningChange::Began(warning) => {
                    let hint = with_data_directory(&warning.hint, &backend.config.folder);
                    tracing::warn!(code = %warning.code, "{}; {hint}", warning.sentence);
                }
                WarningChange::Ended { sentence, .. } => tracing::info!("{sentence}"),
            }
        }
    }
}
