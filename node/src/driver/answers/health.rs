//! Collects the health metrics for `/metrics`: how long transactions wait, failing background jobs, stalled
//! threads, and the state of the committee.

use std::fmt;
use std::sync::Arc;

use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::counter::ConstCounter;
use synod_api::diagnosis;
use synod_api::types::CommitteeView;

use super::NodeBackend;
use crate::web::openmetrics::{gauge, gauges};

/// A Prometheus collector that reads the node's health metrics at every scrape.
pub(in crate::driver) struct HealthFigures(pub(in crate::driver) Arc<NodeBackend>);

impl fmt::Debug for HealthFigures {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("HealthFigures")
    }
}

impl Collector for HealthFigures {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let node = &self.0;
        let encoder = &mut encoder;
        let oldest = node.intake.pool.lock().oldest_executable();
        let waited_ms = oldest.map_or(0, |since| node.clock.wall().0.saturating_sub(since.0));
        let help = "Age of the oldest pending transaction without a nonce gap or too low a fee";
        gauge(encoder, "synod_pool_oldest_seconds", help, waited_ms / 1_000)?;
        let jobs = node.chain.jobs.failing_seconds().map(|(job, seconds)| ([("task", job)], seconds));
        gauges(
            encoder,
            "synod_job_failing_seconds",
            "How long a background job has been failing, or 0",
            jobs,
        )?;
        let stalled_seconds = node.stalls.current().map_or(0, |stall| stall.lasted.as_secs());
        let help = "How long a stalled thread has made no progress, or 0";
        gauge(encoder, "synod_stalled_seconds", help, stalled_seconds)?;

        let Some(rpc_backend) = node.rpc_backend.committee() else { return Ok(()) };
        let view = rpc_backend.view(&node.peers, &node.chain.reader().head());
        let voters =
            if node.is_cut_off_follower(&view) { Some(Vec::new()) } else { diagnosis::voters(&view) };
        encode_member_metrics(encoder, &view, voters)?;
        if let Some(findings) = rpc_backend.evidence_count.latest() {
            gauge(
                encoder,
                "synod_evidence",
                "Records of misbehaviour in the evidence/ directory",
                findings as u64,
            )?;
        }
        let name = "synod_leader_changes";
        let help = "Leader changes, by the old leader's state as this node saw it";
        let mut family = encoder.encode_descriptor(name, help, None, MetricType::Counter)?;
        for (reason, count) in node.chain.recent.leader_change_counts() {
            ConstCounter::new(count).encode(family.encode_family(&[("reason", reason)])?)?;
        }
        Ok(())
    }
}

fn encode_member_metrics(
    encoder: &mut DescriptorEncoder<'_>,
    view: &CommitteeView,
    voters: Option<Vec<u8>>,
) -> fmt::Result {
    let connected = view.members.iter().filter(|member| member.connected).count();
    gauge(encoder, "synod_members", "Members of the committee", view.members.len() as u64)?;
    gauge(encoder, "synod_members_quorum", "Members needed for a quorum", view.quorum.into())?;
    gauge(
        encoder,
        "synod_members_connected",
        "Connected members that are not stalled, and this node",
        connected as u64,
    )?;
    let lagging = view.members.iter().filter(|member| member.lagging).count();
    gauge(encoder, "synod_members_lagging", "Connected members that stay behind the chain", lagging as u64)?;
    let offsets = view.members.iter().filter_map(|member| {
        Some(([("member", member.name.as_str())], member.clock_ahead_seconds?.unsigned_abs()))
    });
    let help = "How far the member's clock is from this node's, in either direction";
    gauges(encoder, "synod_member_clock_skew_seconds", help, offsets)?;
    let Some(voters) = voters else { return Ok(()) };
    gauge(
        encoder,
        "synod_members_voting",
        "Members that can vote, are neither stalled nor lagging, and are connected to this node or reported as connected",
        voters.len() as u64,
    )?;
    let each = view.members.iter();
    let each = each.map(|member| ([("member", member.name.as_str())], voters.contains(&member.index).into()));
    gauges(
        encoder,
        "synod_member_voting",
        "1 if the member is online, able to vote, and neither stalled nor lagging",
        each,
    )
}
