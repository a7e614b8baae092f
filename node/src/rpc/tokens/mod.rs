//! Access control with tokens. If `rpc.tokens_file` is set, or once `tokens.txt` has appeared beside `node.toml`,
//! only the callers in that [file](TokensFile) may use the node, regardless of their address.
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

mod default_file;
mod file;

use std::net::IpAddr;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use hyper::header::{self, HeaderMap, HeaderValue};
use synod_types::B256;

pub use self::default_file::DefaultTokensFile;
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
    /// The file without which every caller is admitted. `None` if tokens are required from the start.
    awaited: Option<DefaultTokensFile>,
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
    /// The caller's access, unless the node can never require tokens.
    access: Option<Arc<GrantedAccess>>,
}

#[derive(Debug)]
struct GrantedAccess {
    list: Arc<Tokens>,
    /// The hash of the caller's token. A caller may have none while the node requires none.
    hash: Option<B256>,
    was_revoked: AtomicBool,
}

impl Tokens {
    /// Loads the authorised callers from the file at `path`, which need not exist yet.
    pub fn new(path: PathBuf) -> Self {
        let reading = Reading::of(&path);
        let in_force = Mutex::new(ListInForce { file: Arc::clone(&reading.file), checking_since: None });
        Self { path, awaited: None, last: Arc::new(tokio::sync::Mutex::new(reading)), in_force }
    }

    /// Loads a node's callers, or starts watching for `tokens.txt` if the node has no tokens yet. Reads the disk, so
    /// only startup may call this.
    pub(crate) fn of_node(configured: Option<&Path>, default: &DefaultTokensFile) -> Option<Arc<Self>> {
        if let Some(path) = configured.or_else(|| default.find()) {
            return Some(Arc::new(Self::new(path.to_owned())));
        }
        let path = default.path()?.to_owned();
        let tokens = Arc::new(Self { awaited: Some(default.clone()), ..Self::new(path) });
        crate::tasks::spawn(default.clone().poll(Arc::downgrade(&tokens)));
        Some(tokens)
    }

    fn are_required(&self) -> bool {
        self.awaited.as_ref().is_none_or(DefaultTokensFile::has_appeared)
    }

    /// Returns a warning if the tokens file at `path` is unreadable, malformed or empty.
    pub(crate) fn warning(path: &Path) -> Option<String> {
        Reading::of(path).warning
    }

    async fn caller_of(self: &Arc<Self>, hash: Option<B256>) -> Option<Client> {
        let hash = hash?;
        let arrived = Instant::now();
        let is_hung =
            self.lock_active_list().checking_since.is_some_and(|since| since.elapsed() >= CHECK_TIMEOUT);
        if !is_hung {
            // After a timeout, the last list holds.
            let _ = tokio::time::timeout(CHECK_TIMEOUT, self.wait_for_reload_after(arrived)).await;
        }
        let file = Arc::clone(&self.lock_active_list().file);
        file.caller_of(&hash).map(Client::Named)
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
            Err(error) if path.exists() => Some(format!("the tokens file admits nobody: {error}")),
            Err(error) => Some(format!("the tokens file admits nobody: {error}; {}", file::MAKE_ONE)),
        };
        Self { at: Instant::now(), checked_at, stamp, file: Arc::new(read.unwrap_or_default()), warning }
    }
}

fn file_change_stamp(path: &Path) -> Option<Stamp> {
    path.metadata().ok().map(|file| (file.ino(), file.len(), file.ctime(), file.ctime_nsec()))
}

impl Pass {
    /// Authenticates a request, and returns `None` if its token is missing or unknown. While the node requires no
    /// tokens, every request is accepted and identified by its IP address.
    pub(crate) async fn authenticate(
        tokens: Option<&Arc<Tokens>>,
        headers: &HeaderMap,
        address: IpAddr,
    ) -> Option<Self> {
        let Some(tokens) = tokens else { return Some(Self { client: address.into(), access: None }) };
        let token =
            headers.get(header::AUTHORIZATION).and_then(|value| authorization::token(value.as_bytes()));
        let hash = token.map(|token| file::hash(&token));
        let client = if tokens.are_required() { tokens.caller_of(hash).await? } else { address.into() };
        let access = GrantedAccess { list: Arc::clone(tokens), hash, was_revoked: AtomicBool::new(false) };
        Some(Self { client, access: Some(Arc::new(access)) })
    }

    /// Returns false once the caller has been found without a valid token, even if the file lists its token again. A
    /// WebSocket that has dropped a call must close, or its client would wait for the response for ever.
    pub(crate) async fn is_valid(&self) -> bool {
        let Some(access) = &self.access else { return true };
        if access.list.are_required() && access.list.caller_of(access.hash).await.is_none() {
            access.was_revoked.store(true, Ordering::Relaxed);
        }
        !access.was_revoked.load(Ordering::Relaxed)
    }

    /// Resolves when the caller's token is revoked, or when the node begins to require a token that the caller lacks.
    pub(crate) async fn wait_until_revoked(&self) {
        let Some(access) = &self.access else { return std::future::pending().await };
        if let Some(awaited) = &access.list.awaited {
            awaited.wait_until_appeared().await;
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
