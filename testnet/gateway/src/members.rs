//! Calls the network's nodes.
//!
//! One node, the *reader*, serves all reads, and a write waits until that node has its block. A write is therefore
//! visible as soon as it returns. If the reader is stopped, paused or cut off, the node with the longest chain takes over.
//!
//! The calls use ureq directly. The client of `synod-api` would add a thread, so that Ctrl-C can abandon a call.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use alloy_primitives::{Address, Bytes, U64};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::value::RawValue;
use serde_json::{Value, json};
use synod_api::client::encode_request;
use synod_api::types::ErrorCode;
use synod_node::test_network::controls::{ChainState, DecidedBlock, GivenBlocks, Head, SECRET_FILE};
use synod_testnet::error::TestnetError;
use synod_testnet::folder::{Endpoint, read_endpoints};
use synod_testnet::process;
use synod_types::VerifiedTransaction;
use ureq::Agent;

use crate::request::{Outcome, RpcError};

/// The timeout for the reader's response, which may wait for many blocks.
const READER_TIMEOUT: Duration = Duration::from_mins(2);
/// The time after which the gateway checks whether a silent node is paused, and stops waiting for a standby node.
const SILENCE_TIMEOUT: Duration = Duration::from_secs(2);
/// The maximum size of a node's response, in bytes.
const MAX_RESPONSE_BYTES: u64 = 64 << 20;

/// The nodes of the network.
pub(crate) struct Members {
    root: PathBuf,
    nodes: Vec<Member>,
    /// The time at which the `endpoints.json` that lists the nodes was written.
    listed_at: Option<SystemTime>,
    /// The index of the reader in `nodes`.
    reader: usize,
    /// True if a proposal has failed since the nodes were last restored.
    has_failed_proposal: bool,
}

struct Member {
    endpoint: Endpoint,
    genesis_hash: String,
    agent: Agent,
    secret: String,
    /// True if the node has shown the network's genesis since its port was last closed.
    is_verified: bool,
    /// True if the process was paused when it was last checked. A check is too slow to precede every call.
    was_paused: bool,
}

/// The reason why a node has not responded.
enum NoResponse {
    /// The node cannot have acted on the request, so another node may get it.
    Absent(String),
    Timeout,
    Broken(String),
}

impl Members {
    pub(crate) fn new(root: &Path) -> Outcome<Self> {
        let mut members = Self {
            root: root.to_owned(),
            nodes: Vec::new(),
            listed_at: None,
            reader: 0,
            has_failed_proposal: false,
        };
        members.refresh()?;
        Ok(members)
    }

    /// Returns the number of nodes at the time of the last call.
    pub(crate) fn count(&self) -> usize {
        self.nodes.len()
    }

    /// Sends a request to the reader, and returns the response's text.
    pub(crate) fn forward(&mut self, body: &[u8]) -> Outcome<String> {
        self.with_reader(|nodes, reader| nodes[reader].read(body))
    }

    /// Calls a method of the reader.
    pub(crate) fn call(&mut self, method: &str, params: Value) -> Outcome {
        self.call_as(method, params)
    }

    /// Calls a method of the reader, and parses its result.
    pub(crate) fn call_as<T: DeserializeOwned>(&mut self, method: &str, params: Value) -> Outcome<T> {
        result_of(&self.forward(&encode_request(1, method, params))?)
    }

    /// Returns the latest block.
    pub(crate) fn head(&mut self) -> Outcome<Head> {
        Ok(self.chain_state(Address::ZERO)?.head)
    }

    /// Returns the latest block, the fees and the next nonce of `sender`.
    pub(crate) fn chain_state(&mut self, sender: Address) -> Outcome<ChainState> {
        self.check_optional(sender, None)
    }

    /// Returns the next nonce of each sender.
    pub(crate) fn nonces(&mut self, senders: BTreeSet<Address>) -> Outcome<BTreeMap<Address, u64>> {
        senders.into_iter().map(|sender| Ok((sender, self.chain_state(sender)?.nonce))).collect()
    }

    /// Has the reader check a transaction as its mempool would. Returns the [`Self::chain_state`] of its sender.
    pub(crate) fn check(&mut self, transaction: &VerifiedTransaction) -> Outcome<ChainState> {
        self.check_optional(transaction.sender(), Some(transaction.transaction().to_bytes().into()))
    }

    fn check_optional(&mut self, sender: Address, transaction: Option<Bytes>) -> Outcome<ChainState> {
        result_of(&self.with_reader(|nodes, reader| {
            let params = json!([nodes[reader].secret, sender, transaction]);
            nodes[reader].read(&encode_request(1, "synod_test_check", params))
        })?)
    }

    /// Moves the clocks of the running nodes forward.
    pub(crate) fn set_clocks(&mut self, ahead_ms: u64) -> Outcome<()> {
        self.operate::<bool>("synod_test_clock", |_| json!(ahead_ms)).map(drop)
    }

    /// Gives the blocks to all running nodes, and returns the last once the reader has it as final.
    pub(crate) fn propose(&mut self, blocks: &GivenBlocks) -> Outcome<DecidedBlock> {
        let argument = |standby| json!(GivenBlocks { standby, ..blocks.clone() });
        let mut error = match self.operate("synod_test_propose", argument) {
            Err(error) if error.is(ErrorCode::NotReady) => error,
            decided => return decided,
        };
        // The other members may have decided the blocks without the reader. Otherwise the next node takes its
        // turn, because under EPaxos only the reader proposes.
        if self.choose_reader(self.reader + 1).is_ok_and(|height| height >= blocks.last_height().0) {
            return self.operate("synod_test_propose", argument);
        }
        self.has_failed_proposal = true;
        error.message +=
            "; the block may still be decided, unless you revert to a snapshot from before this call";
        Err(error)
    }

    /// Returns true if the members may still decide blocks whose proposal has failed.
    pub(crate) fn may_hold_undecided_blocks(&self) -> bool {
        self.has_failed_proposal
    }

    /// Records that the nodes have restarted from a snapshot, in which the reader may lag.
    pub(crate) fn note_restored(&mut self) -> Outcome<()> {
        self.has_failed_proposal = false;
        if self.nodes.len() > 1 {
            self.choose_reader(self.reader)?;
        }
        Ok(())
    }

    /// Sends an operation of the test controls to every node, and to the reader last. `argument` is told whether the
    /// node is another one than the reader.
    fn operate<T: DeserializeOwned>(&mut self, method: &str, argument: impl Fn(bool) -> Value) -> Outcome<T> {
        result_of(&self.with_reader(|nodes, reader| {
            let request = |node: &Member, is_standby| {
                encode_request(1, method, json!([node.secret, argument(is_standby)]))
            };
            for (index, node) in nodes.iter_mut().enumerate() {
                if index != reader {
                    // The committee may work without this node. Otherwise, the reader reports the failure.
                    let _ = node.post(&request(node, true), SILENCE_TIMEOUT);
                }
            }
            let reader = &mut nodes[reader];
            let was_paused = reader.was_paused;
            let response = reader.post(&request(reader, false), READER_TIMEOUT);
            // A reader that is paused during the call may act on it when it resumes. If another node took over
            // unnoticed, both could make the same block.
            if reader.was_paused && !was_paused {
                return Err(NoResponse::Timeout);
            }
            response
        })?)
    }

    /// Runs `exchange` with all nodes and the reader's index. If the reader is absent, another node takes over.
    fn with_reader(
        &mut self,
        exchange: impl Fn(&mut [Member], usize) -> Result<String, NoResponse>,
    ) -> Outcome<String> {
        self.refresh()?;
        let mut response = exchange(&mut self.nodes, self.reader);
        if matches!(response, Err(NoResponse::Absent(_))) {
            self.choose_reader(0)?;
            response = exchange(&mut self.nodes, self.reader);
        }
        response.map_err(|reason| self.nodes[self.reader].unreachable_error(reason))
    }

    /// Makes a node with the longest chain the reader, so that reads do not go back in time. The search begins at the
    /// index `first`. Returns that node's height.
    fn choose_reader(&mut self, first: usize) -> Outcome<u64> {
        let count = self.nodes.len();
        let indexes = (first..first + count).map(|index| index % count);
        let heights = indexes.map(|index| (index, self.nodes[index].height()));
        let best = heights.min_by_key(|(_, height)| Reverse(height.as_ref().ok().copied()));
        let (index, height) = best.expect("a network has a node");
        let height = height?;
        self.reader = index;
        Ok(height)
    }

    /// Reads the list of nodes again if a command has added one or changed its port.
    fn refresh(&mut self) -> Result<(), TestnetError> {
        let listed_at = self.root.join("endpoints.json").metadata().and_then(|file| file.modified()).ok();
        if listed_at.is_some() && listed_at == self.listed_at {
            return Ok(());
        }
        let endpoints = read_endpoints(&self.root)?;
        if endpoints.nodes.is_empty() {
            return Err(TestnetError::Gateway("endpoints.json lists no node".to_owned()));
        }
        let connect = |node| Member::new(node, &endpoints.genesis_hash);
        self.nodes = endpoints.nodes.iter().map(connect).collect::<Result<_, _>>()?;
        self.listed_at = listed_at;
        self.reader %= self.nodes.len();
        Ok(())
    }
}

impl Member {
    fn new(node: &Endpoint, genesis_hash: &str) -> Result<Self, TestnetError> {
        let path = node.folder.join(SECRET_FILE);
        let secret = std::fs::read_to_string(&path).map_err(|source| TestnetError::File { path, source })?;
        let config = Agent::config_builder().proxy(None).max_redirects(0).http_status_as_error(false);
        Ok(Self {
            endpoint: node.clone(),
            genesis_hash: genesis_hash.to_owned(),
            agent: config.build().into(),
            secret: secret.trim().to_owned(),
            is_verified: false,
            was_paused: false,
        })
    }

    fn height(&mut self) -> Outcome<u64> {
        let request = encode_request(1, "eth_blockNumber", json!([]));
        let response = self.check_not_paused().and_then(|()| self.post(&request, READER_TIMEOUT));
        let response = response.map_err(|reason| self.unreachable_error(reason))?;
        Ok(result_of::<U64>(&response)?.to())
    }

    /// Sends a request that may be repeated.
    fn read(&mut self, body: &[u8]) -> Result<String, NoResponse> {
        match self.post(body, SILENCE_TIMEOUT) {
            // The node is not paused, so the call is slow.
            Err(NoResponse::Timeout) => self.post(body, READER_TIMEOUT),
            response => response,
        }
    }

    fn post(&mut self, body: &[u8], timeout: Duration) -> Result<String, NoResponse> {
        if self.was_paused {
            self.check_not_paused()?;
        }
        // Another network may have taken the port of a stopped node. Tests must never read or change that chain.
        if !self.is_verified {
            let status = self.exchange(&encode_request(1, "synod_status", json!([])), timeout)?;
            if !result_of::<Value>(&status).is_ok_and(|status| status["genesis_hash"] == self.genesis_hash) {
                return Err(NoResponse::Absent("its port serves another chain".to_owned()));
            }
            self.is_verified = true;
        }
        self.exchange(body, timeout)
    }

    fn exchange(&mut self, body: &[u8], timeout: Duration) -> Result<String, NoResponse> {
        // An overall timeout would make ureq start a thread for each request, to look up the address.
        let timeout = Some(timeout);
        let config = self.agent.post(&self.endpoint.rpc).config();
        let request =
            config.timeout_send_body(timeout).timeout_recv_response(timeout).timeout_recv_body(timeout);
        let response = request.build().content_type("application/json").send(body);
        let text = response.and_then(|response| {
            response.into_body().into_with_config().limit(MAX_RESPONSE_BYTES).read_to_string()
        });

        self.is_verified &= text.is_ok();
        match text {
            Ok(text) => Ok(text),
            Err(ureq::Error::Timeout(_)) => self.check_not_paused().and(Err(NoResponse::Timeout)),
            Err(ureq::Error::Io(error)) if error.kind() == ErrorKind::ConnectionRefused => {
                Err(NoResponse::Absent(error.to_string()))
            }
            Err(error) => Err(NoResponse::Broken(error.to_string())),
        }
    }

    fn unreachable_error(&self, reason: NoResponse) -> RpcError {
        let name = &self.endpoint.name;
        let reason = match reason {
            NoResponse::Absent(reason) | NoResponse::Broken(reason) => reason,
            NoResponse::Timeout => "it does not respond".to_owned(),
        };
        let message = format!(
            "the gateway cannot reach the network ({name}: {reason}); start it with `synod testnet up`"
        );
        RpcError::new(ErrorCode::NotReady, message)
    }

    /// Fails, like a connection to a stopped node, if the process is paused.
    fn check_not_paused(&mut self) -> Result<(), NoResponse> {
        self.was_paused = process::running_pid(&self.endpoint).is_some_and(process::is_paused);
        if self.was_paused { Err(NoResponse::Absent("it is paused".to_owned())) } else { Ok(()) }
    }
}

/// Parses a node's response to one call.
fn result_of<T: DeserializeOwned>(response: &str) -> Outcome<T> {
    #[derive(Deserialize)]
    struct Response<'a> {
        #[serde(borrow)]
        result: Option<&'a RawValue>,
        error: Option<RpcError>,
    }
    let response: Response<'_> = serde_json::from_str(response).map_err(RpcError::unexpected_response)?;
    if let Some(error) = response.error {
        return Err(error);
    }
    serde_json::from_str(response.result.map_or("null", RawValue::get)).map_err(RpcError::unexpected_response)
}
