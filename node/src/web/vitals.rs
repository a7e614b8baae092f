//! The metrics that `/metrics` reports at all times, even while the node is starting, repairing its block
//! log, or waiting for disk space.

use std::fmt;
use std::sync::Arc;

use prometheus_client::collector::Collector;
use prometheus_client::encoding::DescriptorEncoder;
use synod_types::version;
use tokio::sync::watch;

use super::Pages;
use super::openmetrics::{gauge, gauges};
use crate::blocking::Polled;

/// A collector that reads the build version, the free disk space and the readiness at every scrape.
#[derive(Debug)]
pub(super) struct Vitals {
    pub(super) free_bytes: Polled<Option<u64>>,
    pub(super) pages: watch::Receiver<Pages>,
}

impl Collector for Vitals {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let build =
            [("version", env!("CARGO_PKG_VERSION")), ("commit", version::commit().unwrap_or_default())];
        gauges(
            &mut encoder,
            "synod_build_info",
            "Always 1; the labels give the version and the commit",
            [(build, 1)],
        )?;
        if let Some(free) = self.free_bytes.latest() {
            gauge(
                &mut encoder,
                "synod_disk_free_bytes",
                "Free bytes on the disk of the data directory, or 0 if it has no inodes left",
                free,
            )?;
        }
        let readiness = Arc::clone(&self.pages.borrow().readiness);
        let is_ready = readiness().reason.is_none();
        gauge(
            &mut encoder,
            "synod_ready",
            "1 if the node is ready to accept transactions, otherwise 0",
            is_ready.into(),
        )
    }
}
