//! The time of a test network, which `synod testnet time` moves forward.
//!
//! All nodes read one [`FILE`] in the folder above their own, if their genesis says `testnet`. The file names the moment
//! of the move, so all clocks jump together. Otherwise a node would refuse the next block of a faster one.

use std::path::Path;
use std::sync::{PoisonError, RwLock};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use synod_types::UnixMillis;

use crate::files;
use crate::rpc::types::TestTimeView;

/// The file in the network's folder. Without it, the network has the machine's time.
pub const FILE: &str = "test-time.json";
/// How often the file is read.
const PAUSE: Duration = Duration::from_millis(200);
/// The longest file.
const LIMIT: usize = 1024;

/// A process runs one node, so the whole process has one time.
static LAST: RwLock<Jump> = RwLock::new(Jump { at: UnixMillis(0), before_ms: 0, ahead_ms: 0 });

/// The last move of a network's time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Jump {
    /// When it takes effect, by the machine's clock.
    pub at: UnixMillis,
    /// How far the network is ahead of the machine until then.
    pub before_ms: u64,
    /// How far it is ahead from then on.
    pub ahead_ms: u64,
}

/// The network's time while the machine's clock is at `now`.
pub(crate) fn view(now: UnixMillis) -> TestTimeView {
    let Jump { at, before_ms, ahead_ms } = *LAST.read().unwrap_or_else(PoisonError::into_inner);
    let ahead_ms = if now < at { before_ms } else { ahead_ms };
    TestTimeView { ahead_ms, moved_to: UnixMillis(at.0.saturating_add(ahead_ms)) }
}

/// Reads the file above a node's folder. If it cannot be read, the time stays.
pub(crate) fn refresh(folder: &Path) {
    // The folder may be a link to another disk, where `..` is another folder.
    let path = std::path::absolute(folder).ok().map(|folder| folder.with_file_name(FILE));
    let text = path.and_then(|path| files::read_text(&path, LIMIT).ok());
    if let Some(jump) = text.and_then(|text| serde_json::from_str(&text).ok()) {
        *LAST.write().unwrap_or_else(PoisonError::into_inner) = jump;
    }
}

/// Keeps reading the file, for ever.
pub(crate) async fn follow(folder: &Path) {
    loop {
        refresh(folder);
        tokio::time::sleep(PAUSE).await;
    }
}
