//! A committee member that orders bytes and executes nothing. It measures the ordering alone.
//!
//! Everything up to a decision is the same as in a node: direct streams, checks off the ordering thread, the
//! ordering thread and its journal, payloads stored before votes, attestations and certificates. Only the
//! ledger is missing. A decided payload is appended to a separate log and synced, and members attest its hash
//! in a chain of hashes. Where members may lie, a call is answered with the certificate. Where they only
//! crash, it is answered once its payloads are decided and durable at the answering member. No member serves
//! old payloads: one that fell far behind continues after a certificate, and its log says how many slots it
//! lacks. This is not for money. It starts only on test networks that listen on loopback alone.
//!
//! - [`calls`]: what waits, what is in flight, and which clients wait for an answer. [`log`]: the thread that
//!   appends.

mod calls;
mod log;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::thread::JoinHandle;

use alloy_primitives::Bytes;
use crossbeam_channel::{Sender, TrySendError, bounded};
use prometheus_client::registry::Registry;
use synod_consensus::agreement::{Agreement, Config as Rules};
use synod_consensus::committee::{
    Certificate, Event, FaultModel, History, Job, MemberIndex, Outcome, Payload, Validity,
};
use synod_consensus::{Durable, Effect, Input, Replica};
use synod_ledger::log::{LogOptions, Salt};
use synod_types::{Epoch, Height};
use tokio::sync::watch;

use self::calls::{Calls, Front, PAYLOAD_BYTES};
pub use self::log::ordered_log;
use self::log::{Errand, Scribe};
use crate::config::Config;
use crate::driver::clock::Clock;
use crate::driver::committee::certificates::Certificates;
use crate::driver::committee::contacts::Contacts;
use crate::driver::committee::epoch::{Current, Known, Now};
use crate::driver::committee::evidence::EvidenceFolder;
use crate::driver::committee::fetch::QUESTIONS;
use crate::driver::committee::first_committee;
use crate::driver::committee::vote_journal::{Opened, VoteJournal};
use crate::driver::committee::wire::{Reader, Writer};
use crate::driver::intake::TransactionHandler;
use crate::driver::ordering::{self, OrderingThread, Outlet};
use crate::driver::peers::PeerTable;
use crate::driver::start::{NodeError, network_config, random};
use crate::driver::stop::{Reason, Stop};
use crate::driver::storage::disk::{NodeDisk, open_disk};
use crate::home::Home;
use crate::identity;
use crate::network::{self, GossipId, Network, PeerName, Verdict};
use crate::rpc::limits::Rate;
use crate::rpc::{RpcConfig, RpcLimits, RpcServer};

/// How many tasks may wait for the thread that appends.
const ERRANDS: usize = 256;
/// How many bytes of submissions may be in flight. A call is answered only when its payloads are final.
const BODIES: usize = 128 << 20;
/// How often clients on this machine may call (RPC-1). There is no limit, since the rate of answers is what
/// is measured.
const RATE: Rate = Rate { per_second: u32::MAX, burst: u32::MAX };

/// The limits of a node's RPC, except for clients on this machine.
fn rpc_limits() -> RpcLimits {
    RpcLimits { bodies_bytes: BODIES, loopback_rate: RATE, ..RpcLimits::default() }
}

/// A running member.
pub struct OpaqueMember {
    stop: Stop,
    home: Home,
    network: Network,
    rpc: RpcServer,
    threads: Vec<JoinHandle<()>>,
}

impl OpaqueMember {
    /// Starts the member in the current tokio runtime.
    ///
    /// # Errors
    /// [`NodeError`].
    pub async fn start(config: Config) -> Result<Self, NodeError> {
        config.check()?;
        let home = Home::open(&config.folder)?;
        let genesis = home.genesis().clone();
        let listeners = config.p2p.listen.iter().chain([&config.rpc.listen]);
        if !genesis.testnet || !listeners.into_iter().all(|one| one.ip().is_loopback()) {
            let problem =
                "opaque bytes are ordered only on a test network that listens on loopback alone".to_owned();
            return Err(NodeError::Folder { path: config.folder, problem });
        }
        let (clock, stop) = (Clock::start(), Stop::new());
        let key = identity::open(&config.folder, genesis.testnet, &random()?, None)?;
        let validator = identity::open_validator(&config.folder, genesis.testnet, None)?;
        let committee = first_committee(&genesis)?.ok_or(NodeError::Ordering(genesis.ordering))?;
        let (network, events) =
            network::start(network_config(&config, &genesis, &key)?, &mut Registry::default()).await?;

        let (inputs, inbox) = ordering::queues::<Agreement>();
        let disk = |name: &str| open_disk(&config.folder.join(name), config.storage.sync);
        let salted = || Ok::<_, NodeError>(LogOptions::votes(Salt(random()?)));
        let sync = config.storage.sync;
        let Opened { journal, records, signer } =
            VoteJournal::open(&config.folder, sync, &committee, validator.as_ref())?;
        let (certificates, unwritten) =
            Certificates::open(disk("certificates")?, salted()?).map_err(NodeError::Certificates)?;
        let rules = Rules::new(committee, signer, Arc::new(Framed), &genesis.limits)?;
        // View 0 belongs to member 0. Where leaders are elected, there is none at first.
        let model = rules.committee().record().model;
        let first = (model == FaultModel::Byzantine).then_some(MemberIndex(0));
        let now = Now::new(Current::new(rules.clone(), inputs.network));
        let board = inputs.demand.clone();
        let calls = Calls::new(board, clock, rules.me(), first);
        let has_leader = genesis.ordering != synod_types::genesis::Ordering::EPaxos;
        let calls = Arc::new(if has_leader { calls } else { calls.without_leader() });
        let scribe = Scribe::create(
            disk(log::FOLDER)?,
            Salt(random()?),
            Arc::clone(&calls),
            model,
            inputs.answers.clone(),
        )
        .map_err(|error| NodeError::Folder {
            path: config.folder.join(log::FOLDER),
            problem: error.to_string(),
        })?;
        let is_fast = genesis.ordering == synod_types::genesis::Ordering::FastPaxos;
        let scribe = if is_fast { scribe.one_by_one() } else { scribe };
        let replica = Replica::recover(
            rules,
            records,
            History::default(),
            &Durable::proven_by(&journal),
            u64::from_be_bytes(random::<8>()?),
            clock.now(),
            clock.wall(),
        );
        let (status, _) = watch::channel(replica.status());
        let (errands, waiting) = bounded(ERRANDS);
        let (questions, _) = bounded(QUESTIONS);
        let ordering = OrderingThread {
            replica,
            journal: Some(journal),
            outlet: BenchOutlet {
                writer: Writer { network: network.clone(), now: now.clone() },
                errands,
                assembled: None,
                answers: inputs.answers.clone(),
                certificates: certificates.clone(),
                calls: Arc::clone(&calls),
                stop: stop.clone(),
            },
            inbox,
            clock,
            status,
            stop: stop.clone(),
            // There is only one epoch.
            successor: Box::new(|_| None),
        };
        // All members are configured, and only the ordering is to be measured.
        let contacts =
            Contacts::open(&config.folder, genesis.hash(), None, false, now.current().committee().record());
        let front = Arc::new(Front { calls, network: network.clone(), now: now.clone() });
        let reader = Reader {
            events,
            network: network.clone(),
            now,
            epochs: OneEpoch(certificates.clone()),
            shown: BTreeMap::new(),
            contacts,
            kept: EvidenceFolder::of(&config.folder),
            heights: PeerTable::default(),
            transactions: NoTransactions(network.clone()),
            questions,
        };
        let threads = vec![
            scribe.spawn(waiting, stop.clone()).map_err(NodeError::System)?,
            ordering.spawn().map_err(NodeError::System)?,
            reader.spawn().map_err(NodeError::System)?,
            certificates.spawn(unwritten, stop.clone()).map_err(NodeError::System)?,
        ];
        let rpc = RpcConfig { limits: rpc_limits(), ..RpcConfig::new(config.rpc.listen) };
        let rpc = RpcServer::start_ordering(rpc, front);
        let rpc = rpc.await?;
        home.write_pid()?;
        Ok(Self { stop, home, network, rpc, threads })
    }

    /// Asks the member to stop.
    pub fn stopper(&self) -> impl Fn() + Send + 'static {
        let stop = self.stop.clone();
        move || stop.ask()
    }

    /// Runs until the member is asked to stop or must stop, then takes it down.
    pub async fn run(self) -> Reason {
        let reason = self.stop.stopped().await;
        // Calls that wait for payloads which will not be decided any more must not delay the stop.
        drop(self.rpc);
        self.network.shutdown().await;
        let threads = self.threads;
        // A thread that panicked has printed the reason.
        let _ =
            tokio::task::spawn_blocking(move || threads.into_iter().for_each(|one| drop(one.join()))).await;
        self.home.remove_pid();
        reason
    }
}

/// A payload is a time and some items of the fixed length.
#[derive(Debug)]
struct Framed;

impl Validity for Framed {
    fn check(&self, payload: &Payload) -> Result<(), String> {
        let content = payload.bytes().len().saturating_sub(8);
        let is_whole = content > 0 && content.is_multiple_of(PAYLOAD_BYTES);
        if is_whole {
            Ok(())
        } else {
            Err(format!("{content} bytes are not a multiple of the payload length"))
        }
    }
}

/// There are no transactions here.
struct NoTransactions(Network);

impl TransactionHandler for NoTransactions {
    fn asked(&self, _: &[u8]) -> Option<Bytes> {
        None
    }

    fn pushed(&self, _: PeerName, _: Vec<Bytes>) {}

    fn gossiped(&self, id: GossipId, _from: PeerName, _data: Bytes) {
        self.0.report(id, Verdict::Ignore);
    }
}

/// The only epoch.
struct OneEpoch(Certificates<NodeDisk>);

impl Known for OneEpoch {
    fn newest(&self) -> Option<Certificate> {
        self.0.newest()
    }

    fn tip(&self) -> Height {
        self.newest().map_or(Height(0), |newest| newest.statement.height)
    }

    fn end_of(&self, _: Epoch) -> Option<Certificate> {
        None
    }

    fn ordering_of(&self, _: Epoch) -> Option<String> {
        None
    }
}

/// Carries out ordering's effects.
struct BenchOutlet {
    writer: Writer,
    errands: Sender<Errand>,
    /// An assembled payload that found no room in the queue of answers.
    assembled: Option<Input<Agreement>>,
    answers: Sender<Input<Agreement>>,
    certificates: Certificates<NodeDisk>,
    calls: Arc<Calls>,
    stop: Stop,
}

impl Outlet<Agreement> for BenchOutlet {
    fn carry_out(&mut self, effect: Effect<Agreement>) -> Result<(), Box<Effect<Agreement>>> {
        let errand = match &effect {
            Effect::Append { position, body, digest, .. } => {
                Errand::Append { position: *position, body: body.clone(), digest: digest.unwrap_or_default() }
            }
            Effect::Start(Job::Assemble { max_bytes, max_transactions }) => {
                let (max_bytes, most) = (*max_bytes, *max_transactions);
                return self.assemble(max_bytes, most).map_err(|_| Box::new(effect));
            }
            Effect::Start(Job::Fetch { certificate }) => Errand::Skip { certificate: certificate.clone() },
            _ => {
                self.say(effect);
                return Ok(());
            }
        };
        match self.errands.try_send(errand) {
            Err(TrySendError::Full(_)) => Err(Box::new(effect)),
            // The thread has ended, so the member is stopping.
            Ok(()) | Err(TrySendError::Disconnected(_)) => Ok(()),
        }
    }
}

impl BenchOutlet {
    /// Answers with a payload of what waits. It is made in this thread. The ordering thread must not wait for
    /// a disk, and waking another thread would take a good part of a single payload's time.
    ///
    /// # Errors
    /// The queue of answers is full.
    fn assemble(&mut self, max_bytes: usize, most: usize) -> Result<(), ()> {
        let calls = &self.calls;
        let made = || Input::Done(Outcome::Assembled(calls.assemble(max_bytes, most)));
        let answer = self.assembled.take().unwrap_or_else(made);
        if let Err(TrySendError::Full(answer)) = self.answers.try_send(answer) {
            self.assembled = Some(answer);
            return Err(());
        }
        // Ordering subtracts this payload from the last demand that it heard, which may be newer.
        self.calls.report_demand();
        Ok(())
    }

    fn say(&self, effect: Effect<Agreement>) {
        match effect {
            Effect::Send { to, message } => self.writer.send(to, message),
            Effect::Broadcast(message) => self.writer.broadcast(message),
            Effect::Accuse { peer, fault } => self.writer.accuse(peer, &fault),
            Effect::Tell(Event::Certified(certificate)) => {
                self.certificates.keep(&certificate);
                self.calls.settled(certificate.statement.height);
            }
            Effect::Tell(Event::Abandoned { digest }) => self.calls.abandoned(digest),
            Effect::Tell(Event::LeaderChanged { view, leader }) => {
                tracing::info!(view, leader, "a new view began");
                self.calls.leads(leader);
            }
            // No member knows the payloads of other members' clients.
            Effect::Tell(Event::Pickup(_)) => {}
            Effect::Tell(Event::Caught(evidence)) => {
                tracing::error!(member = %evidence.member, "A MEMBER CONTRADICTED ITSELF");
            }
            Effect::Tell(Event::Diverged { position, .. }) => {
                self.stop.fail(format!("this member and the committee disagree at {position}"));
            }
            _ => {
                self.stop
                    .fail("ordering asked for something that committees never do: this is a bug".to_owned());
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::net::{IpAddr, Ipv4Addr};

    use super::rpc_limits;
    use crate::rpc::rate::Rates;

    /// Three members on a fast machine answer more calls than a node allows from one address. A bench that
    /// kept 16 calls in flight for six seconds was refused.
    #[test]
    fn rpc_1_the_load_of_a_bench_is_never_too_fast() {
        let limits = rpc_limits();
        let rates = Rates::new(limits.rate, limits.loopback_rate);
        assert!((0..2_000_000).all(|_| rates.take(IpAddr::V4(Ipv4Addr::LOCALHOST))));
        let elsewhere = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 1));
        assert!(!(0..2_000_000).all(|_| rates.take(elsewhere)), "the usual limit holds for other machines");
    }
}
