//! Hands the genesis file to a newcomer, who knows only its hash.
//!
//! The question is an offset. The answer is the node's height and the file's next chunk; a short one is the last. The
//! newcomer connects like any peer, so a closed network turns it away before it can ask.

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

/// The bytes of the file in each answer but the last.
const CHUNK: usize = 256 * 1024;
/// How long the peers have to answer: a little more than one dial may take.
const PATIENCE: Duration = Duration::from_secs(12);
const RETRY: Duration = Duration::from_millis(100);

/// Why a peer gave no genesis.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum PeerProblem {
    /// No connection came about.
    #[error("{0}")]
    Unreachable(String),
    /// It admits only members and listed nodes.
    #[error("its network is closed")]
    Closed,
    /// It has, or has sent, another genesis.
    #[error("its genesis is not that of the invitation")]
    OtherGenesis,
    /// It is connected, but the question failed.
    #[error(transparent)]
    Request(#[from] RequestError),
}

/// Why no genesis was fetched.
#[derive(Debug, thiserror::Error)]
pub enum FetchError {
    /// The network could not start.
    #[error(transparent)]
    Start(#[from] NetworkError),
    /// Every peer had a problem.
    #[error("no peer of the invitation gave the genesis")]
    Peers(BTreeMap<PeerName, PeerProblem>),
}

impl Network {
    /// Answers newcomers with this file and the present height, until it is dropped.
    pub async fn serve_genesis(self, file: PathBuf, height: impl Fn() -> Height) {
        let mut questions = self.0.services.register(Subject::Genesis);
        while let Some(question) = questions.recv().await {
            let Ok(offset) = question.data[..].try_into().map(u64::from_be_bytes) else { continue };
            let file = file.clone();
            let height = height();
            if let Ok(Ok(answer)) = tokio::task::spawn_blocking(move || answer(&file, offset, height)).await {
                question.reply.send(answer.into());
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
        while !left.is_empty() && begun.elapsed() < PATIENCE {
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
                left.extend((!is_final).then_some(peer));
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
        // A large file must not exceed this node's allowance at the peer.
        tokio::time::sleep(RETRY / 10).await;
    }
    Err(PeerProblem::OtherGenesis)
}
