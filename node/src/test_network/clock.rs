//! The clock offset of a test network, which `synod testnet time` moves forward.
//!
//! If the genesis sets `testnet`, all nodes read one shared [`FILE`] in the parent of their data directories.
//! The file specifies when the change takes effect, so that all clocks jump together. Otherwise a node would
//! reject the next block of a node that jumped earlier.

use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{PoisonError, RwLock};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use synod_api::types::TestTimeView;
use synod_files::read;
use synod_types::UnixMillis;

use super::permit::{LoopbackPermit, Permit};
use crate::blocking;

/// The name of the clock offset file in the test network's directory. If the file is missing, the network
/// uses the machine's time.
pub const FILE: &str = "test-time.json";
/// The interval at which the clock offset file is read.
const PAUSE: Duration = Duration::from_millis(200);
/// The maximum size of the clock offset file, in bytes.
const LIMIT: usize = 1024;

/// The most recently read clock offset. It is global, because a process runs a single node.
static LAST: RwLock<Jump> = RwLock::new(Jump { at: UnixMillis(0), before_ms: 0, ahead_ms: 0 });

/// The offset that the test controls have set. It applies at once, while the file is read only at intervals.
static LEAST_AHEAD_MS: AtomicU64 = AtomicU64::new(0);

/// The most recent change of a test network's clock offset.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Jump {
    /// The time at which the new offset takes effect, by the machine's clock.
    pub at: UnixMillis,
    /// How far the network's time is ahead of the machine's clock before the change.
    pub before_ms: u64,
    /// How far the network's time is ahead of the machine's clock after the change.
    pub ahead_ms: u64,
}

/// Returns the test network's clock offset at the machine time `now`.
pub(crate) fn view(now: UnixMillis) -> TestTimeView {
    let Jump { at, before_ms, ahead_ms } = *LAST.read().unwrap_or_else(PoisonError::into_inner);
    let ahead_ms = if now < at { before_ms } else { ahead_ms };
    let ahead_ms = ahead_ms.max(LEAST_AHEAD_MS.load(Ordering::Relaxed));
    TestTimeView { ahead_ms, moved_to: UnixMillis(at.0.saturating_add(ahead_ms)) }
}

/// Puts the clock at least `ahead_ms` ahead of the machine's clock, until the process ends.
pub(crate) fn raise_offset(_: LoopbackPermit, ahead_ms: u64) {
    LEAST_AHEAD_MS.fetch_max(ahead_ms, Ordering::Relaxed);
}

/// Reads the clock offset file in the parent of the data directory. An unreadable file leaves the offset
/// unchanged.
pub(crate) fn reload_offset(_: Permit, folder: &Path) {
    // Avoid `..`, because the data directory may be a symlink whose target has a different parent.
    let path = std::path::absolute(folder).ok().map(|folder| folder.with_file_name(FILE));
    let text = path.and_then(|path| read::read_text(&path, LIMIT).ok());
    if let Some(jump) = text.and_then(|text| serde_json::from_str(&text).ok()) {
        *LAST.write().unwrap_or_else(PoisonError::into_inner) = jump;
    }
}

/// Polls the clock offset file until the future is dropped.
pub(crate) async fn poll_offset_file(permit: Permit, folder: PathBuf) {
    let poll = move || {
        reload_offset(permit, &folder);
        ControlFlow::Continue(())
    };
    blocking::repeat(PAUSE, poll).await;
}
