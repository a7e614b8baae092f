//! Downloads a response that several peers can supply, from whichever of them is fast (P2P-9).
//!
//! [`race`] makes the decisions, [`crate::speeds`] remembers their results, and this module sends the requests.

mod race;
#[cfg(test)]
mod simulation;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use alloy_primitives::Bytes;
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::timeout;

use self::race::{Action, Observer, Race, SAMPLE_TIME, Sample, Transferred};
use crate::lock::lock;
use crate::transfer::Progress;
use crate::{Network, PeerName, RequestError, Subject, sample};

/// The interval at which the progress of requests is measured.
const TICK: Duration = Duration::from_millis(250);

/// A request that goes to one peer after another, and to a second peer while the first is slow. Dropping the
/// download cancels its requests.
pub struct Download {
    network: Network,
    subject: Subject,
    query: Box<dyn Fn(PeerName) -> Bytes + Send + Sync>,
    race: Race,
    requests: Requests,
    tasks: JoinSet<Finished>,
}

/// The requests in flight.
struct Requests {
    network: Network,
    by_peer: BTreeMap<PeerName, Request>,
}

struct Request {
    task: AbortHandle,
    length: usize,
    progress: Arc<Progress>,
}

enum Finished {
    Request(PeerName, Result<Bytes, RequestError>),
    Sample(PeerName, Sample),
}

impl Network {
    /// Prepares a download from `peers`, which get their turns in the given order. `query` returns the request
    /// for a peer. Nothing is sent before the first call of [`Download::next`].
    pub fn download(
        &self,
        peers: Vec<PeerName>,
        subject: Subject,
        query: impl Fn(PeerName) -> Bytes + Send + Sync + 'static,
    ) -> Download {
        Download {
            network: self.clone(),
            subject,
            query: Box::new(query),
            race: Race::new(peers, Instant::now()),
            requests: Requests { network: self.clone(), by_peer: BTreeMap::new() },
            tasks: JoinSet::new(),
        }
    }

    /// Sorts peers by their speed in recent downloads, the fastest first.
    pub fn sort_by_speed(&self, peers: &mut [PeerName]) {
        lock(&self.0.speeds).sort(peers, Instant::now());
    }
}

impl Download {
    /// Waits for the next peer to respond or fail. Returns `None` once every peer has done so.
    ///
    /// If the response is unusable, call this method again. A slower peer's request continues meanwhile, so a
    /// quick false response cannot interrupt it.
    pub async fn next(&mut self) -> Option<(PeerName, Result<Bytes, RequestError>)> {
        while !self.race.is_over() {
            let action = self.race.tick(Instant::now(), &self.requests, &mut lock(&self.network.0.speeds));
            self.carry_out(action);
            let finished = tokio::select! {
                Some(Ok(finished)) = self.tasks.join_next() => finished,
                () = tokio::time::sleep(TICK) => continue,
            };
            let now = Instant::now();
            match finished {
                Finished::Sample(peer, sample) => {
                    let action = self.race.on_sample(peer, sample, now, &mut lock(&self.network.0.speeds));
                    self.carry_out(action);
                }
                Finished::Request(peer, response) => {
                    // The request may have finished just before it was cancelled.
                    let Some(request) = self.requests.by_peer.remove(&peer) else { continue };
                    self.race.on_request_end(
                        peer,
                        request.progress.received(),
                        now,
                        &mut lock(&self.network.0.speeds),
                    );
                    return Some((peer, response));
                }
            }
        }
        None
    }

    fn carry_out(&mut self, action: Option<Action>) {
        let Some(action) = action else { return };
        tracing::trace!(?action, subject = ?self.subject, "download");
        let network = self.network.clone();
        match action {
            Action::Request(peer) => {
                let subject = self.subject;
                let query = (self.query)(peer);
                let length = query.len();
                let progress = Arc::<Progress>::default();
                let reported = Arc::clone(&progress);
                let task = self.tasks.spawn(async move {
                    Finished::Request(peer, network.download_from(peer, subject, query, reported).await)
                });
                self.requests.by_peer.insert(peer, Request { task, length, progress });
            }
            Action::Cancel(peer) => {
                if let Some(request) = self.requests.by_peer.remove(&peer) {
                    request.task.abort();
                }
            }
            Action::Sample(peer, bytes) => {
                self.tasks
                    .spawn(async move { Finished::Sample(peer, take_sample(&network, peer, bytes).await) });
            }
        }
    }
}

impl Observer for Requests {
    fn is_connected(&self, peer: PeerName) -> bool {
        self.network.is_connected(peer)
    }

    fn transferred(&self, peer: PeerName) -> Transferred {
        let Some(Request { length, progress, .. }) = self.by_peer.get(&peer) else {
            return Transferred::default();
        };
        Transferred { received: progress.received(), length: progress.length(), request_length: *length }
    }
}

async fn take_sample(network: &Network, peer: PeerName, bytes: usize) -> Sample {
    let progress = Arc::<Progress>::default();
    let query = sample::request(bytes).into();
    match timeout(
        SAMPLE_TIME,
        network.request_with_caller_timeout(peer, Subject::Probe, query, Arc::clone(&progress)),
    )
    .await
    {
        Ok(Ok(padding)) if !padding.data.is_empty() => Sample::InTime,
        // A peer that this node may only sync from cannot be probed.
        Ok(Err(RequestError::NotConnected)) => Sample::Unsupported,
        Ok(_) | Err(_) => Sample::Late(progress.received()),
    }
}
