//! The figures that `/metrics` has in every phase: while the node starts, repairs its log, or waits for room on its disk.

use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;

use prometheus_client::collector::Collector;
use prometheus_client::encoding::DescriptorEncoder;
use synod_types::version;
use tokio::sync::watch;

use super::Pages;
use super::openmetrics::{gauge, gauges};
use crate::free_space::free_bytes;

/// Reads them at every scrape.
#[derive(Debug)]
pub(super) struct Vitals {
    pub(super) folder: PathBuf,
    pub(super) pages: watch::Receiver<Pages>,
}

impl Collector for Vitals {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let build =
            [("version", env!("CARGO_PKG_VERSION")), ("commit", version::commit().unwrap_or_default())];
        gauges(&mut encoder, "synod_build_info", "1, with the version and its commit", [(build, 1)])?;
        if let Some(free) = free_bytes(&self.folder) {
            gauge(
                &mut encoder,
                "synod_disk_free_bytes",
                "Free bytes on the disk of the node's folder",
                free,
            )?;
        }
        let readiness = Arc::clone(&self.pages.borrow().readiness);
        let is_ready = readiness().reason.is_none();
        gauge(&mut encoder, "synod_ready", "1 when the node takes transactions", is_ready.into())
    }
}
