//! Implements `synod_status`.
//!
//! The status must be able to report a hung disk, so nothing here uses the file system, or takes a lock that is held
//! during a disk operation.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering;
use std::time::Instant;

use synod_api::diagnosis::{CommitteeFacts, PeerFacts};
use synod_api::types::{
    CacheView, CommitteeView, Concern, LinkView, MempoolSummary, PeerView, StatusView, SyncView,
};
use synod_api::{codes, diagnosis};
use synod_ledger::Executed;
use synod_network::LinkInfo;
use synod_types::{Height, UnixMillis};

use super::backend::NodeBackend;
use crate::driver::committee::CommitteeBackend;
use crate::driver::committee::behind::is_far_behind;
use crate::driver::pow::MiningBackend;
use crate::driver::pow::time::chain_ahead_warning;
use crate::driver::stall::Stall;
use crate::driver::views;
use crate::rpc::backend::StatusApi;
use crate::test_network::faults;

/// Under proof of work, `eth_syncing` reports a few missing blocks only if the tip is older than this many
/// milliseconds. On a busy chain, every node learns of a block shortly before it has executed it.
const STALE_MS: u64 = 2_000;

impl StatusApi for NodeBackend {
    fn status(&self) -> StatusView {
        let head = self.chain.reader().head();
        let genesis = self.chain.reader().genesis();
        let syncing = self.sync_progress(head.height());
        let (protocol, facts, waits_for) = {
            let ordering = self.ordering.borrow();
            let facts = ordering.facts.iter().map(|(name, value)| ((*name).to_owned(), value.clone()));
            let no_vote = self.rpc_backend.committee().and_then(CommitteeBackend::no_vote);
            let facts = facts.chain(no_vote.map(|reason| ("no_vote".to_owned(), reason.name())));
            let pow = [
                ("settled_depth", genesis.pow.settled_depth),
                ("spacing_seconds", genesis.pow.spacing_seconds.into()),
                (StatusView::SETTLED_BY_WORK, self.chain.firmly_settled_height().0),
            ];
            let pow = if self.rpc_backend.mining().is_some() { pow.as_slice() } else { &[] };
            let facts = facts.chain(pow.iter().map(|&(name, value)| (name.to_owned(), value.to_string())));
            let facts =
                facts.chain(self.config.p2p.solo.then(|| (StatusView::SOLO.to_owned(), true.to_string())));
            let external = self.rpc_backend.mining().filter(|mining| mining.has_external_miner());
            let facts =
                facts.chain(external.map(|_| (StatusView::EXTERNAL_MINER.to_owned(), true.to_string())));
            (ordering.protocol, facts.collect(), ordering.waits_for.clone())
        };
        let pool = self.intake.pool.lock();
        let mempool = MempoolSummary { transactions: pool.len() as u64, bytes: pool.bytes() as u64 };
        let oldest = pool.oldest_executable();
        drop(pool);
        let clock = self.clock.wall();
        // Skip the diagnosis far behind the chain, because the node's view of the committee is out of date.
        let mut concerns = match &syncing {
            Some(sync) if is_far_behind(head.height(), sync.target_height) => Vec::new(),
            _ => self.consensus_and_clock_concerns(&head, &facts, oldest, clock),
        };
        self.add_vote_journal_concerns(&mut concerns);
        let peers = self.peer_facts();
        let isolation = diagnosis::of_isolation(&peers);
        let isolated = isolation.is_some();
        concerns.extend(isolation);
        self.add_mining_concerns(&facts, &mut concerns);
        concerns.extend(self.machine_concerns());
        let stops = concerns.iter().find(|concern| concern.stops).map(|concern| concern.sentence.clone());
        let mut reason = syncing.as_ref().map(|sync| self.sync_reason(sync)).or(stops);
        // A stall comes first, because everything that the stalled thread has published is out of date.
        if let Some(Stall { thread, is_on_disk, lasted }) = self.stalls.current() {
            let stall = diagnosis::of_stall(&self.config.name, &thread, is_on_disk, lasted.as_secs());
            reason = Some(stall.sentence.clone());
            concerns.insert(0, stall);
        }
        let mut status = StatusView {
            version: env!("CARGO_PKG_VERSION").to_owned(),
            commit: synod_types::version::commit().map(str::to_owned),
            name: self.config.name.clone(),
            chain_id: genesis.chain_id,
            genesis_hash: self.chain.reader().rules().genesis,
            // Report the running protocol, because the committee may have changed it since the genesis.
            ordering: protocol.to_owned(),
            facts,
            waits_for,
            testnet: genesis.testnet,
            peer_id: self.network.name().to_string(),
            head: views::executed_summary(&head),
            safe_height: self.chain.safe_height(),
            settled_height: self.chain.settled_height(),
            settled_reversals: self.rpc_backend.mining().map_or(0, MiningBackend::settled_reversals),
            base_height: self.chain.history_base(),
            state_height: Some(self.chain.state_base()),
            snapshot_height: self.rpc_backend.committee().and_then(CommitteeBackend::snapshot_height),
            base_fee: head.commitment.base_fee,
            work: self.chain.work_at(head.height()).unwrap_or_default(),
            peers: peers.connected,
            configured_peers: peers.configured,
            isolated,
            reorganisations: self
                .rpc_backend
                .mining()
                .map_or_default(|rpc_backend| rpc_backend.recent_reorganisations(clock)),
            reach: Some(crate::discovery::reachability_view(&self.config.p2p, &self.network, &self.nat)),
            mempool,
            mining: self
                .rpc_backend
                .mining()
                .and_then(|rpc_backend| rpc_backend.view(self.config.mining.reward_to.unwrap_or_default())),
            ready: reason.is_none(),
            reason,
            concerns,
            links: self.network.links().into_iter().map(link_view).collect(),
            clock,
            syncing,
            started_at: self.started_at,
            tokens: self.config.rpc.requires_tokens(),
            test_time: genesis.testnet.then(|| self.clock.test_time()),
            cache: Some(self.cache_view()),
        };
        self.add_mining_facts(&mut status);
        status
    }

    fn lags_behind(&self) -> Option<Height> {
        let head = self.chain.reader().head();
        if self.rpc_backend.committee().is_some() {
            return self.sync_progress(head.height()).map(|sync| sync.target_height);
        }
        let best = self.ordering.borrow().best_height;
        let age_ms = self.clock.wall().0.saturating_sub(head.time().0);
        lags(head.height(), best, age_ms).then_some(best)
    }

    fn peers(&self) -> Vec<PeerView> {
        self.peers.views(&self.network, |peer| self.rpc_backend.mining()?.peer_clocks.ahead_seconds(peer))
    }
}

impl NodeBackend {
    fn cache_view(&self) -> CacheView {
        let status = self.chain.reader().cache_status();
        CacheView {
            bytes: status.bytes,
            needed_bytes: status.needed_bytes,
            preloading: status.is_preloading,
            checkpoints: status.checkpoints,
            buckets_written: status.buckets_written,
            pages_missed: status.pages_missed,
            memory_limit_bytes: self.memory_limit_bytes,
            state_entries: Some(status.state_entries),
        }
    }

    /// Adds the pace of the blocks, and whether the first download is running, to a proof-of-work node's status.
    fn add_mining_facts(&self, status: &mut StatusView) {
        let Some(mining) = self.rpc_backend.mining() else { return };
        // A test network often mines on demand, so its gaps predict nothing.
        if !status.testnet
            && let Some(seconds) = self.chain.recent_gap_seconds()
        {
            status.facts.insert(StatusView::RECENT_GAP.to_owned(), seconds.to_string());
        }
        if status.is_downloading() {
            if !mining.has_caught_up.load(Ordering::Relaxed) {
                status.facts.insert(StatusView::FIRST_DOWNLOAD.to_owned(), true.to_string());
            }
        } else if status.facts.get("caught_up_with_peers").is_some_and(|count| count != "0") {
            mining.has_caught_up.store(true, Ordering::Relaxed);
        }
    }

    pub(super) fn peer_facts(&self) -> PeerFacts {
        let is_mined = self.rpc_backend.mining().is_some();
        // The only node of a test network has a peer during `testnet reorg`, and must not miss it afterwards.
        let is_lone_test_miner =
            is_mined && self.config.p2p.peers.is_empty() && self.chain.reader().genesis().testnet;
        PeerFacts {
            connected: u32::try_from(self.network.peers().len()).unwrap_or(u32::MAX),
            configured: u32::try_from(self.config.p2p.peers.len()).unwrap_or(u32::MAX),
            has_had_peers: self.peer_history.has_had_peers(),
            is_solo: self.config.p2p.solo || is_lone_test_miner,
            is_mined,
        }
    }

    /// Diagnoses consensus and clock problems, using the rules that `/ready` and `synod doctor` share.
    fn consensus_and_clock_concerns(
        &self,
        head: &Executed,
        facts: &BTreeMap<String, String>,
        oldest: Option<UnixMillis>,
        now: UnixMillis,
    ) -> Vec<Concern> {
        let test_time = self.clock.test_time();
        let Some(rpc_backend) = self.rpc_backend.committee() else {
            let mining = self.rpc_backend.mining();
            return Vec::from_iter(
                mining.and_then(|mining| chain_ahead_warning(&self.chain, &mining.peer_clocks, now)),
            );
        };
        let seconds_since = |time: UnixMillis| now.0.saturating_sub(time.0) / 1_000;
        // Waiting times count only from the node's start, and exclude time that a test network skipped.
        let up = seconds_since(self.started_at.max(test_time.moved_to));
        let waits_for = self.ordering.borrow().waits_for.clone();
        let view = rpc_backend.view(&self.peers, head);
        // A hash split comes first, because it causes stalls and leader changes.
        let mut concerns = Vec::from_iter(diagnosis::of_hash_split(&self.config.name, facts, &view));
        concerns.extend(diagnosis::of_committee(&CommitteeFacts {
            view: &view,
            oldest_wait_seconds: oldest.map(|since| seconds_since(since).min(up)),
            head_age_seconds: seconds_since(head.time()).min(up),
            failed_leaders: diagnosis::failed_leaders(facts),
            waits_for: &waits_for,
        }));
        if self.is_cut_off_follower(&view) {
            concerns.retain(|concern| {
                ![codes::MEMBERS_UNSEEN, codes::UNDECIDED].contains(&concern.code.as_str())
            });
            concerns.insert(0, diagnosis::isolated_follower_warning());
        }
        concerns.extend(diagnosis::of_view(&self.config.name, facts));
        concerns
    }

    /// Adds the warnings about a copied vote journal. They come first, because the wait explains a missing quorum.
    fn add_vote_journal_concerns(&self, concerns: &mut Vec<Concern>) {
        let Some(CommitteeBackend { seat, .. }) = self.rpc_backend.committee() else { return };
        let name = &self.config.name;
        if seat.has_unstable_identity() {
            concerns.insert(0, diagnosis::of_unstable_journal_identity(name));
        }
        let Some(copy) = seat.unconfirmed_copy() else { return };
        let is_member = seat.is_waiting_member();
        if is_member {
            concerns.retain(|concern| concern.code != codes::NO_VOTE);
        }
        let identity = copy.identity.to_string();
        concerns.insert(0, diagnosis::of_copied_journal(name, &identity, &copy.missing_members, is_member));
    }

    /// Returns true if this node can neither count the members nor receive blocks from any peer.
    pub(super) fn is_cut_off_follower(&self, view: &CommitteeView) -> bool {
        diagnosis::voters(view).is_none()
            && self.network.peers().iter().all(|peer| self.network.is_stalled(peer.name))
    }

    /// Adds the warnings of a proof-of-work node about its clock, its branch, the work on that branch and its miner.
    fn add_mining_concerns(&self, facts: &BTreeMap<String, String>, concerns: &mut Vec<Concern>) {
        let Some(mining) = self.rpc_backend.mining() else { return };
        let future_limit_seconds = self.chain.reader().genesis().pow.future_limit_seconds;
        concerns.extend(diagnosis::of_peer_clocks(facts, future_limit_seconds));
        if let Some(mut branch) = diagnosis::of_branch(facts) {
            // The usual hint blames the clock, which may have been corrected since.
            if branch.code == codes::PRIVATE_BRANCH
                && concerns.iter().any(|concern| concern.code == codes::CHAIN_TIME)
            {
                "peers defer blocks that are dated in the future; the warning about that says what to do"
                    .clone_into(&mut branch.hint);
            }
            concerns.push(branch);
        }
        concerns.extend(self.chain.low_work_seconds().map(diagnosis::of_lasting_low_work));
        concerns.extend(mining.starvation_warning());
    }

    /// Returns warnings about this node's own machine, such as low disk space or failing background jobs.
    fn machine_concerns(&self) -> Vec<Concern> {
        let name = &self.config.name;
        let disk = self.free_bytes.latest().and_then(|free| diagnosis::of_disk(name, free));
        let disorder =
            (faults::disorder() != (0, 0)).then(|| diagnosis::of_disorder(name, faults::disordered()));
        // Responses must not reveal file paths (RPC-6).
        let folder = self.config.folder.join("");
        let mut jobs = self.chain.jobs.concerns(name, Instant::now());
        jobs.iter_mut().for_each(|job| job.sentence = job.sentence.replace(&*folder.to_string_lossy(), ""));
        disk.into_iter().chain(disorder).chain(jobs).collect()
    }

    fn sync_progress(&self, height: Height) -> Option<SyncView> {
        let status = self.ordering.borrow();
        let best = status.best_height;
        let is_behind = match self.rpc_backend.committee() {
            Some(committee) => committee.progress.is_behind(height, best),
            None => is_far_behind(height, best),
        };
        is_behind.then(|| SyncView {
            target_height: best,
            current_height: height,
            waiting_for: status.waits_for.clone(),
        })
    }

    /// Says why a syncing node is not ready.
    fn sync_reason(&self, sync: &SyncView) -> String {
        let SyncView { target_height, current_height, waiting_for } = sync;
        match self.rpc_backend.committee() {
            Some(_) => format!(
                "the node is behind, at block {current_height} of {target_height}, and waits for {waiting_for}"
            ),
            None => waiting_for.clone(),
        }
    }
}

fn lags(tip: Height, best: Height, age_ms: u64) -> bool {
    is_far_behind(tip, best) || (best > tip && age_ms > STALE_MS)
}

fn link_view(link: LinkInfo) -> LinkView {
    let health = link.health;
    LinkView {
        peer_id: link.name.to_string(),
        connected: link.connected,
        answers: health.answers,
        answer_ms: health.answer_ms,
        late: health.late,
        damaged: health.damaged,
        bytes_per_second: health.bytes_per_second,
        fell_silent: health.fell_silent,
        replaced: health.replaced,
        other_genesis: health.is_foreign,
        refuses: health.has_refused,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_proof_of_work_node_lags_if_it_is_far_behind_or_stays_behind() {
        let lags = |best, age_ms| lags(Height(10), Height(best), age_ms);
        assert!(lags(17, 0) && lags(11, 2_001));
        assert!(!lags(16, 5) && !lags(10, 60_000) && !lags(3, 60_000));
    }
}
