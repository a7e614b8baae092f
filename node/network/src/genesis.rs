//! Transfers the genesis file to a joining node that knows only the genesis hash.
//!
//! A request is an offset into the file. The response contains the serving node's height and the next chunk
//! of the file; a short chunk is the last. The joining node connects like any peer, so a closed network
//! rejects it before it can send a request.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use prometheus_client::registry::Registry;
use synod_types::Height;

use crate::{
    AdmissionPolicy, Invitation, Network, NetworkConfig, NetworkError, NetworkKey, NetworkLimits, PeerName,
    RequestError, Subject,
};

/// The number of bytes of the genesis file in each response except the last.
const CHUNK: usize = 256 * 1024;
/// How long a joining node keeps trying to download the genesis file from its peers. It is slightly longer
/// than the timeout of one dial.
const TIMEOUT: Duration = Duration::from_secs(12);
const RETRY: Duration = Duration::from_millis(100);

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
            if let Ok(Ok(answer)) = tokio::task::spawn_blocking(move || answer(&file, offset, height)).await {
                query.reply.send(answer.into());
            }
        }
    }
}

fn answer(path: &Path, offset: u64, height: Height) -> io::Result<Vec<u8>> {
    let mut file = File::open(path)?;
    let mut answer = height.0.to_be_bytes().to_vec();
    file.seek(SeekFrom::Start(offset))?;
    file.take(CHUNK as u64).read_to_end(&mut answer)?;
    Ok(answer)
}

impl Invitation {
    /// Fetches a genesis file of at most `limit` bytes from the first peer whose file `check` accepts. Also returns the
    /// height that this peer claims.
    pub async fn fetch_genesis<T>(
        &self,
        key: NetworkKey,
        limit: usize,
        check: impl Fn(&[u8]) -> Option<T>,
    ) -> Result<(T, Height), FetchError> {
        let config = NetworkConfig {
            genesis: self.genesis,
            key,
            listen: Vec::new(),
            peers: self.peers.clone(),
            reserved: Vec::new(),
            door: AdmissionPolicy::default(),
            limits: NetworkLimits::default(),
            testnet: false,
        };
        let (network, mut events) = Box::pin(crate::start(config, &mut Registry::default())).await?;
        tokio::spawn(async move { while events.recv().await.is_some() {} });
        let begun = Instant::now();
        let mut problems = BTreeMap::new();
        let mut left: Vec<PeerName> = network.links().iter().map(|link| link.name).collect();
        while !left.is_empty() && begun.elapsed() < TIMEOUT {
            tokio::time::sleep(RETRY).await;
            for peer in std::mem::take(&mut left) {
                let problem = match download(&network, peer, limit)
                    .await
                    .map(|(file, height)| (check(&file), height))
                {
                    Ok((Some(genesis), height)) => return Ok((genesis, height)),
                    Ok((None, _)) => PeerProblem::OtherGenesis,
                    Err(problem) => problem,
                };
                let is_final = matches!(
                    problem,
                    PeerProblem::Closed
                        | PeerProblem::OtherGenesis
                        | PeerProblem::Request(RequestError::Unsupported)
                );
                if !is_final {
                    left.push(peer);
                }
                problems.insert(peer, problem);
            }
        }
        Err(FetchError::Peers(problems))
    }
}

async fn download(network: &Network, peer: PeerName, limit: usize) -> Result<(Vec<u8>, Height), PeerProblem> {
    if let Some(link) = network.0.links.find(&peer).filter(|link| !link.is_up()) {
        return Err(match link.health.summary(Instant::now()) {
            health if health.has_refused => PeerProblem::Closed,
            health if health.is_foreign => PeerProblem::OtherGenesis,
            _ => PeerProblem::Unreachable(link.dial_problem.borrow().clone()),
        });
    }
    let mut file = Vec::new();
    while file.len() <= limit {
        let offset = (file.len() as u64).to_be_bytes();
        let answer = network.request_about(peer, Subject::Genesis, offset.into()).await?;
        let Some((height, chunk)) = answer.split_first_chunk() else { break };
        file.extend_from_slice(chunk);
        if chunk.len() < CHUNK {
            return Ok((file, Height(u64::from_be_bytes(*height))));
        }
        // Pause between chunks, so that a large file does not exceed the peer's rate limit.
        tokio::time::sleep(RETRY / 10).await;
    }
    Err(PeerProblem::OtherGenesis)
}
