//! Transfers the genesis file to a joining node that knows only the genesis hash.
//!
//! A request is an offset into the file. The response contains the serving node's height and the next chunk
//! of the file; a short chunk is the last. The joining node connects like any peer, so a closed network
//! rejects it before it can send a request.
//!
//! The hash makes every source as good as any other. If another node responds at one of the invitation's
//! addresses, that node is therefore tried too.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};
use std::slice;
use std::time::{Duration, Instant};

use prometheus_client::registry::Registry;
use synod_types::Height;
use tokio::sync::{broadcast, oneshot};

use crate::driver::{Command, OtherPeer};
use crate::lookup::{Lookup, Source};
use crate::{
    AdmissionPolicy, Invitation, Network, NetworkConfig, NetworkError, NetworkKey, NetworkLimits,
    PeerAddress, PeerName, RequestError, Scope, Subject,
};

/// The number of bytes of the genesis file in each response except the last.
const CHUNK: usize = 256 * 1024;
/// How long a joining node keeps trying its peers after the last chunk that it received. It is slightly longer
/// than the timeout of one dial.
const TIMEOUT: Duration = Duration::from_secs(12);
const RETRY: Duration = Duration::from_millis(100);
/// How long the lookup of a third party's host name may delay the download.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(3);

/// The reason why the genesis could not be fetched from a peer.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum PeerProblem {
    /// No connection to the peer could be established.
    #[error("{0}")]
    Unreachable(String),
    /// The peer admits only committee members and allowlisted nodes.
    #[error("its network is closed")]
    Closed,
    /// The peer has a different genesis, or sent a genesis file that does not match the hash in the
    /// invitation.
    #[error("its genesis is not that of the invitation")]
    OtherGenesis,
    /// The peer is connected, but the request failed.
    #[error(transparent)]
    Request(#[from] RequestError),
}

impl PeerProblem {
    /// Returns true if the peer accepted the connection and then closed it. This usually means that the peer has
    /// reached its connection limit, which it does not report in any other way.
    pub fn is_turned_away(&self) -> bool {
        let Self::Unreachable(cause) = self else { return false };
        // libp2p's wrappers hide the type of an I/O error, so the operating system supplies the text to look for.
        let reset = std::io::Error::from(rustix::io::Errno::CONNRESET).to_string();
        cause == super::error::CLOSED_AFTER_DIAL || cause.contains(&reset)
    }
}

/// The reason why fetching the genesis failed.
#[derive(Debug, thiserror::Error)]
pub enum FetchError {
    /// The network could not start.
    #[error(transparent)]
    Start(#[from] NetworkError),
    /// No peer provided the genesis. The map has the reason for each peer.
    #[error("no peer of the invitation gave the genesis")]
    Peers(BTreeMap<PeerName, PeerProblem>),
}

impl Network {
    /// Serves the genesis file and the current height to joining nodes, until the future is dropped.
    pub async fn serve_genesis(self, file: PathBuf, height: impl Fn() -> Height) {
        let mut queries = self.0.services.register(Subject::Genesis);
        while let Some(query) = queries.recv().await {
            let Ok(offset) = query.data[..].try_into().map(u64::from_be_bytes) else { continue };
            let file = file.clone();
            let height = height();
            if let Ok(Ok(answer)) =
                tokio::task::spawn_blocking(move || read_chunk_response(&file, offset, height)).await
            {
                query.reply.send(answer.into());
            }
        }
    }
}

/// Encodes the request for the part of the genesis file that begins at `offset`.
pub(super) fn request(offset: u64) -> [u8; 8] {
    offset.to_be_bytes()
}

pub(super) fn read_chunk_response(path: &Path, offset: u64, height: Height) -> io::Result<Vec<u8>> {
    let mut file = File::open(path)?;
    let mut answer = height.0.to_be_bytes().to_vec();
    file.seek(SeekFrom::Start(offset))?;
    file.take(CHUNK as u64).read_to_end(&mut answer)?;
    Ok(answer)
}

impl Invitation {
    /// Fetches a genesis file of at most `limit` bytes from a fast peer whose file `check` accepts. Also returns the
    /// height that this peer claims.
    pub async fn fetch_genesis<T>(
        &self,
        key: NetworkKey,
        limit: usize,
        check: impl Fn(&[u8]) -> Option<T>,
    ) -> Result<(T, Height), FetchError> {
        let mut problems = BTreeMap::new();
        let peers = self.addresses_to_dial(&mut problems).await;
        let config = NetworkConfig {
            genesis: self.genesis,
            key,
            listen: Vec::new(),
            peers,
            reserved: Vec::new(),
            door: AdmissionPolicy::default(),
            limits: NetworkLimits::default(),
            testnet: false,
        };
        let (network, mut events) = Box::pin(crate::start(config, &mut Registry::default())).await?;
        let other_peers = network.0.other_peers.subscribe();
        tokio::spawn(async move { while events.recv().await.is_some() {} });
        let mut fetch = Fetch {
            left: network.links().iter().map(|link| link.name).collect(),
            other_peers,
            leases: BTreeMap::new(),
            files: BTreeMap::new(),
            problems,
            limit,
            deadline: Instant::now() + TIMEOUT,
            network,
        };
        while let Some((peer, file, height)) = fetch.next_file().await {
            match check(&file) {
                Some(genesis) => return Ok((genesis, height)),
                None => fetch.note_problem(peer, PeerProblem::OtherGenesis),
            }
        }
        fetch.problems.retain(|name, _| self.peers.iter().any(|peer| peer.name == *name));
        Err(FetchError::Peers(fetch.problems))
    }

    /// Returns the invitation's addresses, with the host names of third parties resolved within their scope.
    async fn addresses_to_dial(&self, problems: &mut BTreeMap<PeerName, PeerProblem>) -> Vec<PeerAddress> {
        let mut addresses: Vec<_> = self.configured_peers().cloned().collect();
        for PeerAddress { name, endpoint } in self.third_party_names() {
            let source = Source::Peer(endpoint.scope().unwrap_or(Scope::Public));
            let sockets =
                Lookup::system().resolve_dialable(slice::from_ref(endpoint), source, LOOKUP_TIMEOUT).await;
            if sockets.is_empty() {
                let problem = "its host name was not found, or has no public address".to_owned();
                problems.insert(*name, PeerProblem::Unreachable(problem));
            }
            addresses.extend(sockets.into_iter().map(|socket| PeerAddress::new(*name, socket)));
        }
        addresses
    }
}

/// The state of a genesis download.
struct Fetch {
    network: Network,
    /// The peers that may still supply the file, with the sender of the last chunk first.
    left: Vec<PeerName>,
    other_peers: broadcast::Receiver<OtherPeer>,
    /// The connections to nodes that responded in place of the invitation's peers.
    leases: BTreeMap<PeerName, oneshot::Receiver<()>>,
    /// The bytes received from each peer. Files with the same genesis hash can differ in their formatting, so the
    /// chunks of different peers cannot be combined.
    files: BTreeMap<PeerName, Vec<u8>>,
    problems: BTreeMap<PeerName, PeerProblem>,
    limit: usize,
    deadline: Instant,
}

impl Fetch {
    /// Downloads chunks until one peer's file is complete. Returns that peer, its file and its height.
    async fn next_file(&mut self) -> Option<(PeerName, Vec<u8>, Height)> {
        while !self.left.is_empty() && Instant::now() < self.deadline {
            // The pause also keeps a large file within the peer's rate limit.
            tokio::time::sleep(if self.files.is_empty() { RETRY } else { RETRY / 10 }).await;
            self.dial_other_peers();
            self.note_unconnected_peers();
            match self.next_chunk().await {
                Some((peer, Some(height))) => return Some((peer, self.files.remove(&peer)?, height)),
                Some((peer, None)) => self.left.sort_by_key(|other| *other != peer),
                None if self.files.is_empty() => {}
                None => tokio::time::sleep(RETRY).await,
            }
        }
        None
    }

    /// Downloads one chunk from a fast peer. Returns that peer, and its height if the chunk was its last.
    async fn next_chunk(&mut self) -> Option<(PeerName, Option<Height>)> {
        // A peer that connects later can still take over from a slow one.
        let mut peers = self.left.clone();
        peers.sort_by_cached_key(|peer| !self.network.is_connected(*peer));
        let offsets: BTreeMap<_, _> =
            self.files.iter().map(|(peer, file)| (*peer, file.len() as u64)).collect();
        let query = move |peer| request(offsets.get(&peer).copied().unwrap_or(0)).into();
        let mut download = self.network.download(peers, Subject::Genesis, query);
        while let Some((peer, response)) = download.next().await {
            let response = match response {
                Ok(response) => response,
                Err(RequestError::NotConnected) => continue,
                Err(error) => {
                    self.note_problem(peer, error.into());
                    continue;
                }
            };
            let file = self.files.entry(peer).or_default();
            let parts = if file.len() <= self.limit { response.split_first_chunk() } else { None };
            let Some((height, chunk)) = parts else {
                self.note_problem(peer, PeerProblem::OtherGenesis);
                continue;
            };
            file.extend_from_slice(chunk);
            self.deadline = Instant::now() + TIMEOUT;
            let is_last = chunk.len() < CHUNK;
            return Some((peer, is_last.then_some(Height(u64::from_be_bytes(*height)))));
        }
        None
    }

    fn dial_other_peers(&mut self) {
        while let Ok(OtherPeer { socket, found, .. }) = self.other_peers.try_recv() {
            let is_new = found != self.network.name() && !self.leases.contains_key(&found);
            if !is_new || self.leases.len() >= Invitation::PEERS {
                continue;
            }
            let (lease, held) = oneshot::channel();
            if self.network.0.commands.try_send(Command::DialLearnt { name: found, socket, lease }).is_ok() {
                self.leases.insert(found, held);
                if !self.left.contains(&found) && !self.problems.contains_key(&found) {
                    self.left.push(found);
                }
            }
        }
    }

    fn note_unconnected_peers(&mut self) {
        for peer in self.left.clone() {
            let Some(link) = self.network.0.links.find(&peer).filter(|link| !link.is_up()) else { continue };
            let problem = match link.health.summary(Instant::now()) {
                health if health.has_refused => PeerProblem::Closed,
                health if health.is_foreign => PeerProblem::OtherGenesis,
                _ => PeerProblem::Unreachable(link.dial_problem.borrow().clone()),
            };
            self.note_problem(peer, problem);
        }
    }

    /// Records a peer's problem, and gives up on the peer if a retry cannot help.
    fn note_problem(&mut self, peer: PeerName, problem: PeerProblem) {
        let is_final = matches!(
            problem,
            PeerProblem::Closed | PeerProblem::OtherGenesis | PeerProblem::Request(RequestError::Unsupported)
        );
        if is_final {
            self.left.retain(|other| *other != peer);
            self.files.remove(&peer);
        }
        self.problems.insert(peer, problem);
    }
}
