//! Moves the time of a whole test network forward. The time offset is part of the chain's state, so it is
//! included in snapshots and deleted with the network.
//!
//! The offset persists across `down` and `join`. The explorer, `synod doctor` and the wallet all use the
//! network's time, which `synod_status` reports as `test_time.ahead_ms`.

use std::path::Path;
use std::time::Duration;

use synod_node::test_network::clock::{FILE, Jump};
use synod_types::UnixMillis;

use crate::error::TestnetError;
use crate::folder::{Folder, file_error, read_json, write_json};
use crate::gateway_process;
use crate::network::{Testnet, milliseconds};
use crate::plan::now;

/// The delay before a forward jump of the test network's clock takes effect. It gives all nodes time to read
/// the new offset, so that they jump together.
const NOTICE: Duration = Duration::from_millis(500);
/// The maximum number of years by which a test network's clock can be moved ahead of real time. The limit
/// keeps block timestamps before the year 2106, when they would overflow.
const MOST_YEARS: u64 = 50;

impl Testnet {
    /// Returns the offset by which the network's time is ahead of this machine's clock.
    ///
    /// # Errors
    /// Fails if there is no network ([`TestnetError::NoNetwork`]), or if a file is damaged.
    pub fn ahead(&self) -> Result<Duration, TestnetError> {
        Folder::read_network(self.root())?;
        stored_offset_ms(self.root()).map(Duration::from_millis)
    }

    /// Moves the time of all nodes forward, whether or not they are running.
    ///
    /// # Errors
    /// Fails with [`TestnetError::TooFar`] if the total offset would exceed the maximum, or if
    /// [`Testnet::ahead`] fails.
    pub fn advance(&self, by: Duration) -> Result<(), TestnetError> {
        let _folder = self.lock()?;
        let before_ms = milliseconds(self.ahead()?);
        let ahead_ms = before_ms.saturating_add(milliseconds(by));
        if ahead_ms > MOST_YEARS * 365 * 86_400_000 {
            return Err(TestnetError::TooFar(MOST_YEARS));
        }
        let at = UnixMillis(now().0 + milliseconds(NOTICE));
        write_json(&self.root().join(FILE), &Jump { at, before_ms, ahead_ms })?;
        std::thread::sleep(NOTICE);
        Ok(())
    }

    /// Stores the offset that the gateway has given the running nodes, for their next start. Like their own files, it is
    /// not synced.
    ///
    /// # Errors
    /// Fails on an I/O error.
    pub fn store_offset_for_gateway(&self, ahead_ms: u64) -> Result<(), TestnetError> {
        let jump = Jump { at: now(), before_ms: ahead_ms, ahead_ms };
        let draft = gateway_process::folder(self.root()).join(FILE);
        std::fs::write(&draft, serde_json::json!(jump).to_string())
            .and_then(|()| std::fs::rename(&draft, self.root().join(FILE)))
            .map_err(|source| file_error(&draft, source))
    }
}

/// Returns how far the clocks of the network in `root` are ahead of this machine's, in milliseconds.
///
/// # Errors
/// Fails if the file with the offset is damaged.
pub fn stored_offset_ms(root: &Path) -> Result<u64, TestnetError> {
    let path = root.join(FILE);
    let jump: Jump = if path.exists() { read_json(&path)? } else { Jump::default() };
    Ok(jump.ahead_ms)
}
