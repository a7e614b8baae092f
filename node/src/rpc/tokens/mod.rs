//! Who may call a node that has `rpc.tokens_file`: only the callers in that [file](TokensFile), from any address.
//!
//! Each request looks whether the file has changed, so a new token works at once, and a withdrawn one no longer does.
//! A file that is missing or cannot be read admits nobody.
//!
//! Wrong tokens are not counted against anybody. Tokens cannot be guessed, and behind a proxy a stranger could
//! otherwise lock everybody out.

mod file;

use std::net::IpAddr;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use hyper::header::{self, HeaderMap, HeaderValue};
use synod_types::B256;

pub use self::file::{LIMIT, TokensFile, is_name};
use crate::serving::authorization;
use crate::serving::client::Client;

/// The file is read again after this time even if it looks unchanged, because a file's times may be coarse.
const REREAD: Duration = Duration::from_secs(1);
/// How often an idle WebSocket looks whether its token was withdrawn.
const RECHECK: Duration = Duration::from_millis(250);

/// The callers of a node, as their file names them at the moment.
#[derive(Debug)]
pub struct Tokens {
    path: PathBuf,
    last: Mutex<Reading>,
}

/// One reading of the file.
#[derive(Debug)]
struct Reading {
    at: Instant,
    stamp: Option<Stamp>,
    file: Arc<TokensFile>,
    warning: Option<String>,
}

/// A file's inode, length, and time of the last change.
type Stamp = (u64, u64, i64, i64);

/// An admitted request.
#[derive(Debug, Clone)]
pub(crate) struct Pass {
    /// Whom it counts for.
    pub(crate) client: Client,
    /// The hash of its token, where the node demands one.
    token: Option<(Arc<Tokens>, B256)>,
}

impl Tokens {
    /// The callers in the file at `path`, which need not exist yet.
    pub fn new(path: PathBuf) -> Self {
        Self { last: Mutex::new(Reading::of(&path)), path }
    }

    /// What an operator should know about the file at `path`.
    pub(crate) fn warning(path: &Path) -> Option<String> {
        Reading::of(path).warning
    }

    fn caller_of(&self, hash: &B256) -> Option<Client> {
        self.current().caller_of(hash).map(Client::Named)
    }

    fn current(&self) -> Arc<TokensFile> {
        let mut last = self.last.lock().unwrap_or_else(PoisonError::into_inner);
        if last.at.elapsed() >= REREAD || last.stamp != stamp(&self.path) {
            let next = Reading::of(&self.path);
            if next.file != last.file {
                tracing::info!(tokens = next.file.names().count(), "the file of tokens has changed");
            }
            if let Some(warning) = next.warning.as_ref().filter(|_| next.warning != last.warning) {
                tracing::warn!("{warning}");
            }
            *last = next;
        }
        Arc::clone(&last.file)
    }
}

impl Reading {
    fn of(path: &Path) -> Self {
        // Taken first, so that a change during the reading is noticed.
        let stamp = stamp(path);
        let read = TokensFile::read(path);
        let warning = match &read {
            Ok(file) => file.warning(path),
            Err(error) if path.exists() => Some(format!("rpc.tokens_file admits nobody: {error}")),
            Err(error) => Some(format!("rpc.tokens_file admits nobody: {error}; {}", file::MAKE_ONE)),
        };
        Self { at: Instant::now(), stamp, file: Arc::new(read.unwrap_or_default()), warning }
    }
}

fn stamp(path: &Path) -> Option<Stamp> {
    path.metadata().ok().map(|file| (file.ino(), file.len(), file.ctime(), file.ctime_nsec()))
}

impl Pass {
    /// Admits a request, or not. Without `tokens` everybody is admitted, and counts for its address.
    pub(crate) fn of(tokens: Option<&Arc<Tokens>>, headers: &HeaderMap, address: IpAddr) -> Option<Self> {
        let Some(tokens) = tokens else { return Some(Self { client: address.into(), token: None }) };
        let hash = file::hash(&authorization::token(headers.get(header::AUTHORIZATION)?.as_bytes())?);
        Some(Self { client: tokens.caller_of(&hash)?, token: Some((Arc::clone(tokens), hash)) })
    }

    /// Whether its token is still in the file.
    pub(crate) fn holds(&self) -> bool {
        self.token.as_ref().is_none_or(|(tokens, hash)| tokens.caller_of(hash).is_some())
    }

    /// Returns when its token is withdrawn; never on a node without tokens.
    pub(crate) async fn withdrawn(&self) {
        if self.token.is_none() {
            return std::future::pending().await;
        }
        while self.holds() {
            tokio::time::sleep(RECHECK).await;
        }
    }
}

/// Adds the headers of a 401. For `Basic`, a browser asks its user.
pub(crate) fn challenge(headers: &mut HeaderMap) {
    for scheme in [r#"Basic realm="synod""#, r#"Bearer realm="synod""#] {
        headers.append(header::WWW_AUTHENTICATE, HeaderValue::from_static(scheme));
    }
}
