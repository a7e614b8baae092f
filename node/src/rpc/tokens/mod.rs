//! Access control with tokens. If `rpc.tokens_file` is set, only the callers in that [file](TokensFile) may
//! use the node, regardless of their address.
//!
//! Each request checks whether the file has changed, so adding or revoking a token takes effect immediately.
//! If the file is missing or unreadable, all callers are rejected. One blocking thread makes the check for all
//! waiting requests. While that thread is stuck on a hung disk, the last list of callers holds.
//!
//! Failed attempts are not rate-limited. Tokens cannot be guessed, and behind a proxy such a limit would let
//! one attacker lock out all callers.
//!
//! A token has 192 random bits. Behind a proxy on the same machine, every connection comes from loopback, so
//! with tokens, loopback callers need one too and lose their higher limits.

mod file;

use std::net::IpAddr;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use hyper::header::{self, HeaderMap, HeaderValue};
use synod_types::B256;

pub use self::file::{LIMIT, TokensFile, is_name};
use crate::blocking;
use crate::serving::authorization;
use crate::serving::client::Client;

/// The interval after which the tokens file is reread even if it appears unchanged, because file timestamps
/// may be coarse.
const REREAD: Duration = Duration::from_secs(1);
/// How often an idle WebSocket checks whether its access token has been revoked.
const RECHECK: Duration = Duration::from_millis(250);
/// How long a check of the tokens file may take before its disk counts as hung.
const CHECK_TIMEOUT: Duration = Duration::from_secs(1);

/// The authorised callers of a node, reloaded whenever the tokens file changes.
#[derive(Debug)]
pub struct Tokens {
    path: PathBuf,
    /// Locked during a check of the file, which limits the checks to one thread.
    last: Arc<tokio::sync::Mutex<Reading>>,
    in_force: Mutex<ListInForce>,
}

/// The state that requests can read without waiting for the disk.
#[derive(Debug)]
struct ListInForce {
    file: Arc<TokensFile>,
    /// When the check in progress began.
    checking_since: Option<Instant>,
}

/// A cached copy of the tokens file, with the time and the file metadata at which it was read.
#[derive(Debug)]
struct Reading {
    at: Instant,
    /// The copy reflects all changes made before this time.
    checked_at: Instant,
    stamp: Option<Stamp>,
    file: Arc<TokensFile>,
    warning: Option<String>,
}

/// A file's inode, length, and time of the last change.
type Stamp = (u64, u64, i64, i64);

/// The identity of a caller that has passed access control.
#[derive(Debug, Clone)]
pub(crate) struct Pass {
    /// The client whose limits the request counts against.
    pub(crate) client: Client,
    /// The caller's token, if the node requires tokens.
    token: Option<Arc<AcceptedToken>>,
}

#[derive(Debug)]
struct AcceptedToken {
    list: Arc<Tokens>,
    hash: B256,
    was_revoked: AtomicBool,
}

impl Tokens {
    /// Loads the authorised callers from the file at `path`, which need not exist yet.
    pub fn new(path: PathBuf) -> Self {
        let reading = Reading::of(&path);
        let in_force = Mutex::new(ListInForce { file: Arc::clone(&reading.file), checking_since: None });
        Self { path, last: Arc::new(tokio::sync::Mutex::new(reading)), in_force }
    }

    /// Returns a warning if the tokens file at `path` is unreadable, malformed or empty.
    pub(crate) fn warning(path: &Path) -> Option<String> {
        Reading::of(path).warning
    }

    async fn caller_of(self: &Arc<Self>, hash: &B256) -> Option<Client> {
        let arrived = Instant::now();
        let is_hung =
            self.lock_active_list().checking_since.is_some_and(|since| since.elapsed() >= CHECK_TIMEOUT);
        if !is_hung {
            // After a timeout, the last list holds.
            let _ = tokio::time::timeout(CHECK_TIMEOUT, self.wait_for_reload_after(arrived)).await;
        }
        let file = Arc::clone(&self.lock_active_list().file);
        file.caller_of(hash).map(Client::Named)
    }

    /// Waits for a check of the file that began after `arrived`. An earlier check could miss a revocation.
    async fn wait_for_reload_after(self: &Arc<Self>, arrived: Instant) {
        let mut last = Arc::clone(&self.last).lock_owned().await;
        if last.checked_at <= arrived {
            let tokens = Arc::clone(self);
            blocking::run(move || tokens.reload_if_changed(&mut last)).await;
        }
    }

    /// Reads the file again if it may have changed.
    fn reload_if_changed(&self, last: &mut Reading) {
        last.checked_at = Instant::now();
        self.lock_active_list().checking_since = Some(last.checked_at);
        if last.at.elapsed() >= REREAD || last.stamp != file_change_stamp(&self.path) {
            let next = Reading::of(&self.path);
            if next.file != last.file {
                tracing::info!(tokens = next.file.names().count(), "the file of tokens has changed");
            }
            if let Some(warning) = &next.warning
                && next.warning != last.warning
            {
                tracing::warn!("{warning}");
            }
            *last = next;
        }
        *self.lock_active_list() = ListInForce { file: Arc::clone(&last.file), checking_since: None };
    }

    fn lock_active_list(&self) -> MutexGuard<'_, ListInForce> {
        self.in_force.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Reading {
    fn of(path: &Path) -> Self {
        // Taken first, so that a change during the reading is noticed.
        let checked_at = Instant::now();
        let stamp = file_change_stamp(path);
        let read = TokensFile::read(path);
        let warning = match &read {
            Ok(file) => file.warning(path),
            Err(error) if path.exists() => Some(format!("rpc.tokens_file admits nobody: {error}")),
            Err(error) => Some(format!("rpc.tokens_file admits nobody: {error}; {}", file::MAKE_ONE)),
        };
        Self { at: Instant::now(), checked_at, stamp, file: Arc::new(read.unwrap_or_default()), warning }
    }
}

fn file_change_stamp(path: &Path) -> Option<Stamp> {
    path.metadata().ok().map(|file| (file.ino(), file.len(), file.ctime(), file.ctime_nsec()))
}

impl Pass {
    /// Authenticates a request, and returns `None` if its token is missing or unknown. Without `tokens`,
    /// every request is accepted and identified by its IP address.
    pub(crate) async fn authenticate(
        tokens: Option<&Arc<Tokens>>,
        headers: &HeaderMap,
        address: IpAddr,
    ) -> Option<Self> {
        let Some(tokens) = tokens else { return Some(Self { client: address.into(), token: None }) };
        let hash = file::hash(&authorization::token(headers.get(header::AUTHORIZATION)?.as_bytes())?);
        let client = tokens.caller_of(&hash).await?;
        let token = AcceptedToken { list: Arc::clone(tokens), hash, was_revoked: AtomicBool::new(false) };
        Some(Self { client, token: Some(Arc::new(token)) })
    }

    /// Returns false once the caller's token has been found revoked, even if the file lists it again. A WebSocket
    /// that has dropped a call must close, or its client would wait for the response for ever.
    pub(crate) async fn is_valid(&self) -> bool {
        let Some(token) = &self.token else { return true };
        if token.list.caller_of(&token.hash).await.is_none() {
            token.was_revoked.store(true, Ordering::Relaxed);
        }
        !token.was_revoked.load(Ordering::Relaxed)
    }

    /// Resolves when the caller's token is revoked. Never resolves if the node requires no tokens.
    pub(crate) async fn wait_until_revoked(&self) {
        if self.token.is_none() {
            return std::future::pending().await;
        }
        while self.is_valid().await {
            tokio::time::sleep(RECHECK).await;
        }
    }
}

/// Adds the `WWW-Authenticate` headers of a 401 response. The `Basic` challenge makes browsers prompt for
/// credentials.
pub(crate) fn add_challenge_headers(headers: &mut HeaderMap) {
    for scheme in [r#"Basic realm="synod""#, r#"Bearer realm="synod""#] {
        headers.append(header::WWW_AUTHENTICATE, HeaderValue::from_static(scheme));
    }
}
