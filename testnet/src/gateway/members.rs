//! Calls the network's nodes.
//!
//! One node, the *reader*, serves all reads, and a write waits until that node has its block. A write is therefore
//! visible as soon as it returns. If the reader is stopped, paused or cut off, the node with the longest chain takes over.

use std::cmp::Reverse;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, SystemTime};

use alloy_primitives::B256;
use serde_json::{Value, json};
use synod_api::client::{HttpError, Pool, RequestTimeout, Url, encode_request};
use synod_api::types::ErrorCode;
use synod_node::test_controls::{GivenBlocks, SECRET_FILE};

use super::request::{Outcome, RpcError, decode, decode_number};
use crate::error::TestnetError;
use crate::folder::{Endpoint, file_error, read_endpoints};
use crate::process;

/// The timeout for the reader's response, which may wait for many blocks.
const READER_TIMEOUT: Duration = Duration::from_secs(120);
/// The time after which the gateway checks whether a silent node is paused, and stops waiting for a standby node.
const SILENCE_TIMEOUT: Duration = Duration::from_secs(2);

/// The nodes of the network.
pub(super) struct Members {
    root: PathBuf,
    genesis_hash: String,
    /// The nodes, and the time at which the `endpoints.json` that lists them was written.
    known: Mutex<(Option<SystemTime>, Arc<[Member]>)>,
    reader: AtomicUsize,
    /// True if a proposal has failed since the nodes were last restored.
    has_failed_proposal: AtomicBool,
}

struct Member {
    endpoint: Endpoint,
    url: Url,
    pool: Pool,
    secret: String,
    /// True if the node has shown the network's genesis since its port was last closed.
    is_verified: AtomicBool,
    /// True if the process was paused when it was last checked. A check is too slow to precede every call.
    was_paused: AtomicBool,
}

/// A block as the gateway needs it.
pub(super) struct Head {
    pub(super) height: u64,
    pub(super) hash: B256,
    pub(super) seconds: u64,
    pub(super) gas_limit: u64,
    pub(super) transactions: Vec<B256>,
}

impl Members {
    pub(super) fn new(root: &Path) -> Outcome<Self> {
        let genesis_hash = read_endpoints(root)?.genesis_hash;
        Ok(Self {
            root: root.to_owned(),
            genesis_hash,
            known: Mutex::default(),
            reader: AtomicUsize::new(0),
            has_failed_proposal: AtomicBool::new(false),
        })
    }

    /// Sends a request to the reader, and returns the response's text.
    pub(super) fn forward(&self, body: &[u8]) -> Outcome<String> {
        self.with_reader(|reader, _| match self.post(reader, body, SILENCE_TIMEOUT) {
            // The node is not paused, so the call is slow.
            Err(HttpError::Timeout(_)) => self.post(reader, body, READER_TIMEOUT),
            response => response,
        })
    }

    /// Calls a method of the reader.
    pub(super) fn call(&self, method: &str, params: Value) -> Outcome {
        result_of(&self.forward(&encode_request(1, method, params))?)
    }

    /// Returns the latest block.
    pub(super) fn head(&self) -> Outcome<Head> {
        self.block("latest".into())
    }

    pub(super) fn block(&self, reference: Value) -> Outcome<Head> {
        let block = self.call("eth_getBlockByNumber", json!([reference, false]))?;
        Ok(Head {
            height: decode_number(&block["number"])?,
            hash: decode(&block["hash"])?,
            seconds: decode_number(&block["timestamp"])?,
            gas_limit: decode_number(&block["gasLimit"])?,
            transactions: decode(&block["transactions"])?,
        })
    }

    /// Moves the clocks of the running nodes forward.
    pub(super) fn set_clocks(&self, ahead_ms: u64) -> Outcome<()> {
        self.operate("synod_test_clock", |_| json!(ahead_ms))
    }

    /// Gives the blocks to all running nodes, and waits until the reader has them as final.
    pub(super) fn propose(&self, blocks: &GivenBlocks) -> Outcome<()> {
        let argument = |standby| json!(GivenBlocks { standby, ..blocks.clone() });
        let Err(mut error) = self.operate("synod_test_propose", argument) else { return Ok(()) };
        if error.is(ErrorCode::NotReady) {
            // The other members may have decided the blocks without the reader. Otherwise the next node takes its
            // turn, because under EPaxos only the reader proposes.
            let next = self.reader.load(Ordering::Relaxed) + 1;
            if self
                .choose_reader(&self.current()?, next)
                .is_ok_and(|(_, height)| height >= blocks.last_height().0)
            {
                return Ok(());
            }
            self.has_failed_proposal.store(true, Ordering::Relaxed);
            error.message.push_str(
                "; the block may still be decided, unless you revert to a snapshot from before this call",
            );
        }
        Err(error)
    }

    /// Returns true if the members may still decide blocks whose proposal has failed.
    pub(super) fn may_hold_undecided_blocks(&self) -> bool {
        self.has_failed_proposal.load(Ordering::Relaxed)
    }

    /// Records that the nodes have restarted from a snapshot, in which the reader may lag.
    pub(super) fn note_restored(&self) -> Outcome<()> {
        self.has_failed_proposal.store(false, Ordering::Relaxed);
        self.choose_reader(&self.current()?, self.reader.load(Ordering::Relaxed)).map(drop)
    }

    /// Sends an operation of the test controls to every node, and to the reader last. `argument` is told whether the
    /// node is another one than the reader.
    fn operate(&self, method: &str, argument: impl Fn(bool) -> Value) -> Outcome<()> {
        let response = self.with_reader(|reader, all| {
            let request = |member: &Member, is_standby| {
                encode_request(1, method, json!([member.secret, argument(is_standby)]))
            };
            for member in all.iter().filter(|member| member.url != reader.url) {
                // The committee may work without this node. Otherwise, the reader reports the failure.
                let _ = self.post(member, &request(member, true), SILENCE_TIMEOUT);
            }
            self.post(reader, &request(reader, false), READER_TIMEOUT)
        })?;
        result_of(&response).map(drop)
    }

    /// Runs `exchange` with the reader and all nodes. Another node becomes the reader if nothing could be sent.
    fn with_reader(
        &self,
        exchange: impl Fn(&Member, &[Member]) -> Result<String, HttpError>,
    ) -> Outcome<String> {
        let all = self.current()?;
        let mut reader = &all[self.reader.load(Ordering::Relaxed) % all.len()];
        let mut response = exchange(reader, &all);
        if matches!(response, Err(HttpError::Connect(_))) {
            (reader, _) = self.choose_reader(&all, 0)?;
            response = exchange(reader, &all);
        }
        response.map_err(|error| reader.unreachable_error(&error))
    }

    /// Makes a node with the longest chain the reader, so that reads do not go back in time. The search begins at the
    /// index `first`. Returns that node and its height.
    fn choose_reader<'a>(&self, all: &'a [Member], first: usize) -> Outcome<(&'a Member, u64)> {
        let height_of = |member: &Member| {
            let request = encode_request(1, "eth_blockNumber", json!([]));
            let response =
                member.check_not_paused().and_then(|()| self.post(member, &request, READER_TIMEOUT));
            decode_number(&result_of(&response.map_err(|error| member.unreachable_error(&error))?)?)
        };
        let indexes = (first..first + all.len()).map(|index| index % all.len());
        let heights = indexes.map(|index| (index, height_of(&all[index])));
        let best = heights.min_by_key(|(_, height)| Reverse(height.as_ref().ok().copied()));
        let (index, height) = best.expect("a network has a node");
        let height = height?;
        self.reader.store(index, Ordering::Relaxed);
        Ok((&all[index], height))
    }

    fn post(&self, member: &Member, body: &[u8], timeout: Duration) -> Result<String, HttpError> {
        if member.was_paused.load(Ordering::Relaxed) {
            member.check_not_paused()?;
        }
        let send = |body: &[u8]| {
            let response = member.pool.post(&member.url, body, RequestTimeout::of(timeout));
            if matches!(response, Err(HttpError::Timeout(_))) {
                member.check_not_paused()?;
            }
            let response = response.inspect_err(|_| member.is_verified.store(false, Ordering::Relaxed))?;
            String::from_utf8(response).map_err(|error| HttpError::Answer(error.to_string()))
        };
        // Another network may have taken the port of a stopped node. Tests must never read or change that chain.
        if !member.is_verified.load(Ordering::Relaxed) {
            let status = result_of(&send(&encode_request(1, "synod_status", json!([])))?);
            if !status.is_ok_and(|status| status["genesis_hash"] == self.genesis_hash.as_str()) {
                return Err(HttpError::Connect(io::Error::other("its port serves another chain")));
            }
            member.is_verified.store(true, Ordering::Relaxed);
        }
        send(body)
    }

    /// Returns the nodes. They are read again if a command has added one or changed its port.
    fn current(&self) -> Result<Arc<[Member]>, TestnetError> {
        let written_at = self.root.join("endpoints.json").metadata().and_then(|file| file.modified()).ok();
        let mut known = self.known.lock().unwrap_or_else(PoisonError::into_inner);
        if written_at.is_none() || known.0 != written_at {
            let nodes = read_endpoints(&self.root)?.nodes;
            if nodes.is_empty() {
                return Err(TestnetError::Gateway("endpoints.json lists no node".to_owned()));
            }
            *known = (written_at, nodes.iter().map(Member::new).collect::<Result<_, _>>()?);
        }
        Ok(Arc::clone(&known.1))
    }
}

impl Member {
    fn new(node: &Endpoint) -> Result<Self, TestnetError> {
        let path = node.folder.join(SECRET_FILE);
        let secret = std::fs::read_to_string(&path).map_err(|source| file_error(&path, source))?;
        let url = Url::parse(&node.rpc)
            .map_err(|problem| TestnetError::Rpc { node: node.name.clone(), problem })?;
        Ok(Self {
            endpoint: node.clone(),
            url,
            pool: Pool::default(),
            secret: secret.trim().to_owned(),
            is_verified: AtomicBool::new(false),
            was_paused: AtomicBool::new(false),
        })
    }

    fn unreachable_error(&self, error: &HttpError) -> RpcError {
        let name = &self.endpoint.name;
        let message = format!(
            "the gateway cannot reach the network ({name}: {error}); start it with `synod testnet up`"
        );
        RpcError::new(ErrorCode::NotReady, message)
    }

    /// Fails, like a connection to a stopped node, if the process is paused.
    fn check_not_paused(&self) -> Result<(), HttpError> {
        let is_paused = process::running_pid(&self.endpoint).is_some_and(process::is_paused);
        self.was_paused.store(is_paused, Ordering::Relaxed);
        if is_paused { Err(HttpError::Connect(io::Error::other("it is paused"))) } else { Ok(()) }
    }
}

fn result_of(response: &str) -> Outcome {
    let Ok(Value::Object(mut response)) = response.parse() else {
        return Err(RpcError::new(ErrorCode::Internal, "a node's response is not a JSON object"));
    };
    match response.remove("error") {
        Some(error) => Err(decode(&error)?),
        None => Ok(response.remove("result").unwrap_or_default()),
    }
}
