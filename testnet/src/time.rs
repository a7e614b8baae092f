//! Moves the time of a whole network forward. The time belongs to the chain: it is saved and deleted with it.

use std::time::Duration;

use synod_node::test_time::{FILE, Jump};
use synod_types::UnixMillis;

use crate::error::TestnetError;
use crate::folder::{Folder, read_json, write_json};
use crate::network::{Testnet, milliseconds};
use crate::plan::now;

/// The nodes get this long to read of a move before it takes effect.
const NOTICE: Duration = Duration::from_millis(500);
/// How far a network can be ahead. A header's time ends in the year 2106.
const MOST_YEARS: u64 = 50;

impl Testnet {
    /// How far the network's time is ahead of this machine's.
    ///
    /// # Errors
    /// [`TestnetError::NoNetwork`], or a damaged file.
    pub fn ahead(&self) -> Result<Duration, TestnetError> {
        Folder::read_network(self.root())?;
        let path = self.root().join(FILE);
        let jump: Jump = if path.exists() { read_json(&path)? } else { Jump::default() };
        Ok(Duration::from_millis(jump.ahead_ms))
    }

    /// Moves the time of all nodes forward, whether they run or not.
    ///
    /// # Errors
    /// [`TestnetError::TooFar`], and as [`Testnet::ahead`].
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
}
