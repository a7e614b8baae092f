//! The light client, which verifies a node's responses starting from a trusted genesis hash.
//!
//! A response is either proven, refuted, or not provable at the moment. It is refuted only if it contradicts
//! a hash or a signature; a rejected request or missing data does not mark the node as faulty. After a
//! refuted or unreadable response, the client queries the next node.
//!
//! - `genesis` obtains the genesis that has the trusted hash.
//! - `committees` follows the committee changes from the genesis to the committee that signed a certificate.
//! - `store` caches proven facts between commands.
//! - [`proofs`] contains the checks that need no node.
//! - `fetch` fetches proofs.
//! - `reads` compares accounts, transactions, blocks and committees with their proofs.
//!
//! No certificate covers a pending transaction, or block 0 while the chain has no other blocks. A node that
//! does not supply its genesis is skipped without blame, and no network is pinned without its genesis.

mod committees;
mod fetch;
mod genesis;
pub mod proofs;
mod reads;
mod store;

use std::fmt::Display;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

use serde::ser::SerializeMap;
use serde::{Serialize, Serializer};
use serde_json::json;
use synod_api::codes;
use synod_api::types::{StatusView, WeakestView};
use synod_files::escape::escape_line;
use synod_types::{Address, B256, Genesis, Height};

use self::committees::Committees;
pub use self::committees::epoch_record;
pub use self::genesis::GenesisSummary;
pub use self::reads::TransactionPosition;
use self::store::Store;
use crate::failure::{Exit, Failure, Outcome};
use crate::node::{CallError, Located, Node};
use crate::observer::Observer;

/// The maximum number of warnings that the client stores.
const WARNINGS: usize = 100;

/// A node's response, together with the result of verifying it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Checked<T> {
    /// The node's response.
    pub value: T,
    /// The result of verifying the response.
    pub check: Check,
}

/// The result of verifying a node's response. A refuted response is never returned to the caller.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Check {
    /// A finality certificate or the genesis proves the response. A proof is weaker if it relies on an epoch
    /// whose consensus protocol assumes that no validator is Byzantine. The value describes the first such
    /// epoch, if there is one.
    Proven(Option<WeakestView>),
    /// The response cannot be proven at the moment, for the given reason.
    Unproven(String),
    /// Verification was not attempted, for example because the network uses proof of work.
    Skipped,
}

impl Check {
    /// Returns true if the response is proven.
    ///
    /// ```
    /// # use synod_client::*;
    /// # fn example(client: Client, id: TransactionId) -> Result<(), Failure> {
    /// let is_final = client.transaction(id)?.check.is_proven();
    /// # Ok(())
    /// # }
    /// ```
    pub fn is_proven(&self) -> bool {
        matches!(self, Self::Proven(_))
    }

    /// Returns an error with the code `not_checked` unless the response is proven.
    ///
    /// ```
    /// # use synod_client::*;
    /// # fn example(client: Client, id: TransactionId) -> Result<(), Failure> {
    /// client.transaction(id)?.check.demand()?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn demand(&self) -> Result<(), Failure> {
        self.require_proven().map_err(Failure::with_library_hint)
    }

    /// Returns an error unless the response is proven. Unlike in [`Self::demand`], the error's hint is
    /// written for CLI users.
    #[doc(hidden)]
    pub fn require_proven(&self) -> Outcome<()> {
        match self {
            Self::Proven(_) => Ok(()),
            Self::Unproven(reason) => Err(missing_proof_failure(reason)),
            Self::Skipped => Err(missing_proof_failure("proof of work has no certificates")
                .hint("ask your own node, without --checked")),
        }
    }
}

impl Serialize for Check {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut fields = serializer.serialize_map(None)?;
        fields.serialize_entry("checked", &self.is_proven())?;
        match self {
            Self::Proven(Some(WeakestView { epoch, ordering, assumes })) => {
                fields.serialize_entry("assumes", assumes)?;
                fields.serialize_entry("weakest", &json!({"epoch": epoch, "ordering": ordering}))?;
            }
            Self::Unproven(reason) => fields.serialize_entry("not_checked", reason)?,
            _ => {}
        }
        fields.end()
    }
}

/// Returns the failure for a response that must be proven but has no proof.
pub fn missing_proof_failure(reason: &str) -> Failure {
    Failure::new(Exit::Indeterminate, codes::NOT_CHECKED, format!("not checked: {reason}"))
        .hint("try again, or ask another node with --rpc")
}

/// The light client's trust anchor (the genesis hash) and the locations of its files.
#[derive(Debug, Clone, Default)]
pub struct Trust {
    pub genesis_hash: B256,
    /// The directory that caches the genesis summary, the verified committees, the block height and account nonces.
    /// If `None`, they are kept only in memory.
    pub folder: Option<PathBuf>,
    /// Files that may hold the genesis. They are tried first, because a large genesis is slow or too large for the RPC.
    pub genesis_files: Vec<PathBuf>,
}

/// The light client's verification state, shared by a `Node` client and all copies made with `Node::fork`.
#[derive(Debug, Default)]
pub(crate) struct Checks {
    trust: Trust,
    /// The committees (validator sets) that have been verified, starting from the genesis. Holds an error
    /// message if the genesis could not be obtained, and `None` if verification is off.
    committees: Option<Result<Mutex<Committees>, String>>,
    genesis: OnceLock<Genesis>,
    genesis_summary: OnceLock<GenesisSummary>,
    store: Store,
    observer: Option<Box<dyn Observer>>,
    warnings: Mutex<Vec<String>>,
    has_dropped_warning: AtomicBool,
    keeps_nonces_in_memory: AtomicBool,
    pub(crate) ignores_hints: AtomicBool,
}

/// The reason why a response is not proven.
#[derive(Debug)]
enum Fault {
    Refuted(String),
    Unproven(String),
    /// The response is unproven, and retrying at the same node will not help.
    Unusable(String),
    Call(CallError),
}

impl From<CallError> for Fault {
    fn from(error: CallError) -> Self {
        match error {
            CallError::Refused(refusal) => {
                Self::Unproven(format!("the node gives no proof ({})", refusal.code.as_str()))
            }
            error if error.is_unparsable_response() => {
                Self::Unusable("the node gives no proof that can be read".to_owned())
            }
            error => Self::Call(error),
        }
    }
}

fn refuted(problem: impl Display) -> Fault {
    Fault::Refuted(format!("its proof does not hold: {problem}"))
}

fn unproven(reason: &str) -> Fault {
    Fault::Unproven(reason.to_owned())
}

fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Node {
    /// Sets the fallback nodes to query after a refuted response, and the observer that receives warnings.
    #[must_use]
    pub fn with_fallbacks(mut self, mut others: Vec<Located>, observer: impl Observer + 'static) -> Self {
        others.retain(|other| other.url != *self.url());
        self.candidates.extend(others);
        self.checks_mut().observer = Some(Box::new(observer));
        self
    }

    /// Enables the verification of responses if the genesis defines a committee (validator set). Also
    /// replaces fields of `status`, such as the chain id, with the values from the verified genesis.
    pub fn enable_verification(&mut self, trust: Trust, status: &mut StatusView) -> Outcome<()> {
        self.checks_mut().store = Store::new(trust.folder.clone());
        self.checks_mut().trust = trust;
        let committees = loop {
            match self.cached_or_genesis_committees() {
                Ok(committees) => break committees,
                Err(fault) => {
                    if let Some(reason) = self.handle_failed_verification(fault)? {
                        self.checks_mut().committees = Some(Err(reason));
                        return Ok(());
                    }
                    *status = StatusView { genesis_hash: status.genesis_hash, ..self.status()? };
                }
            }
        };
        committees.overwrite_from_genesis(status);
        self.checks_mut().committees = committees.exist().then(|| Ok(Mutex::new(committees)));
        let seen = self.checks.store.height();
        // Another command may have seen that block since the status was read.
        if status.head.height < seen {
            self.warn_if_behind(self.status()?.head.height, seen);
        }
        Ok(())
    }

    /// Returns true if the client verifies responses.
    pub fn verifies_responses(&self) -> bool {
        self.checks.committees.is_some()
    }

    /// Fails if verification is enabled but impossible because the genesis is unavailable.
    pub fn require_genesis_if_verifying(&self) -> Outcome<()> {
        match &self.checks.committees {
            Some(Err(reason)) => Err(missing_proof_failure(reason)
                .hint("nothing was sent; to trust the node without proofs, use --unchecked")),
            _ => Ok(()),
        }
    }

    /// Returns the highest nonce that a wallet account is proven to have reached.
    pub fn proven_nonce(&self, account: Address) -> u64 {
        self.checks.store.read_number(&format!("nonce-{account}"))
    }

    /// Records that `account` is proven to have reached `nonce`.
    pub fn record_proven_nonce(&self, account: Address, nonce: u64) {
        let name = format!("nonce-{account}");
        if self.checks.keeps_nonces_in_memory.load(Ordering::Relaxed) {
            self.checks.store.remember_if_greater(&name, nonce);
        } else {
            self.checks.store.store_if_greater(&name, nonce);
        }
    }

    /// Stops writing proven nonces to disk, for a command that stores no receipts either.
    pub fn keep_proven_nonces_in_memory(&self) {
        self.checks.keeps_nonces_in_memory.store(true, Ordering::Relaxed);
    }

    /// Stores a warning and passes it to the observer. Duplicate warnings are ignored.
    pub fn warn(&self, warning: String) {
        let mut warnings = locked(&self.checks.warnings);
        if warnings.contains(&warning) {
            return;
        }
        if warnings.len() >= WARNINGS {
            self.checks.has_dropped_warning.store(true, Ordering::Relaxed);
            return;
        }
        self.checks.observer.iter().for_each(|observer| observer.warning(&warning));
        warnings.push(warning);
    }

    /// Returns true if a warning was ever dropped because the client already held too many.
    #[doc(hidden)]
    pub fn has_dropped_warning(&self) -> bool {
        self.checks.has_dropped_warning.load(Ordering::Relaxed)
    }

    /// Removes and returns the stored warnings.
    pub fn take_warnings(&self) -> Vec<String> {
        std::mem::take(&mut locked(&self.checks.warnings))
    }

    fn checks_mut(&mut self) -> &mut Checks {
        Arc::get_mut(&mut self.checks).expect("a client is set up before it is forked")
    }

    fn warn_if_behind(&self, height: Height, seen: Height) {
        if height < seen {
            let step = self.restore_hint();
            self.warn(format!("the node at {} is behind: it answers from block {height}, and this wallet has seen block {seen}{step}", self.url()));
        }
    }

    /// Returns advice to append to a report that a node is behind or gave a false response. The advice is
    /// empty except on test networks. A test network may have been restored from a backup under another
    /// `SYNOD_HOME`, which invalidates the proofs that this wallet has cached.
    fn restore_hint(&self) -> &'static str {
        if self.committees().is_ok_and(|committees| committees.testnet) {
            "; only if another home has restored this test network, run `synod wallet reconcile`"
        } else {
            ""
        }
    }

    /// Sends a request with `ask` and verifies the response with `prove`. If the response is shown to be
    /// false, repeats the request at the next node.
    fn query_and_verify<T>(
        &self,
        ask: impl Fn() -> Result<T, CallError>,
        prove: impl Fn(&mut T) -> Result<Check, Fault>,
    ) -> Result<Checked<T>, CallError> {
        loop {
            let mut value = match ask() {
                Err(error)
                    if error.is_unparsable_response()
                        && self.switch_to_next_node("gives no answer that can be read") =>
                {
                    continue;
                }
                value => value?,
            };
            let check = match if self.verifies_responses() { prove(&mut value) } else { Ok(Check::Skipped) } {
                Ok(check) => Some(check),
                Err(fault) => self.handle_failed_verification(fault)?.map(Check::Unproven),
            };
            if let Some(check) = check {
                return Ok(Checked { value, check });
            }
        }
    }

    /// Handles a failed verification. Returns the reason why the response stays unproven, or `None` if the
    /// request must be repeated at the next node.
    fn handle_failed_verification(&self, fault: Fault) -> Result<Option<String>, CallError> {
        match fault {
            Fault::Unusable(_) if self.switch_to_next_node("gives no proof that can be read") => Ok(None),
            Fault::Unusable(reason) | Fault::Unproven(reason) => Ok(Some(reason)),
            Fault::Call(error) => Err(error),
            Fault::Refuted(claim) => {
                let url = self.url().to_string();
                let problem = format!("gave a false answer: {}", escape_line(&claim));
                if self.switch_to_next_node(&problem) {
                    return Ok(None);
                }
                let failure = Failure::new(
                    Exit::Verification,
                    codes::ANSWER_REFUTED,
                    format!("the node at {url} {problem}"),
                );
                let hint = format!("ask another node with --rpc{}", self.restore_hint());
                Err(CallError::Denied(failure.hint(hint).details(json!({"node": url}))))
            }
        }
    }

    /// Switches to the next responsive node of this network, and warns about the current node's `problem`.
    /// Returns false if there is no such node.
    pub fn switch_to_next_node(&self, problem: &str) -> bool {
        let mut later = self.candidates.iter().enumerate().skip(self.current.load(Ordering::Relaxed) + 1);
        let fits = |next: &Located| {
            Self::new(next.clone())
                .status()
                .is_ok_and(|status| status.genesis_hash == self.checks.trust.genesis_hash)
        };
        let Some((index, next)) = later.find(|(_, next)| fits(next)) else { return false };
        self.warn(format!("the node at {} {problem}; asking {} instead", self.url(), next.url));
        self.current.store(index, Ordering::Relaxed);
        true
    }
}
