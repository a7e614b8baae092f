//! Collects the node's general metrics for `/metrics` at every scrape.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::gauge::ConstGauge;
use synod_api::diagnosis::hash_split_height;

use super::backend::NodeBackend;
use crate::getwork::server::Figures;
use crate::rpc::backend::StatusApi;
use crate::web::openmetrics::{gauge, gauges};

/// A Prometheus collector that reads the node's status at every scrape.
pub(in crate::driver) struct NodeFigures(pub(in crate::driver) Arc<NodeBackend>);

impl fmt::Debug for NodeFigures {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("NodeFigures")
    }
}

impl Collector for NodeFigures {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> Result<(), fmt::Error> {
        let status = self.0.status();
        let mut gauge = |name, help, value| gauge(&mut encoder, name, help, value);
        gauge("synod_height", "Height of the tip", status.head.height.0)?;
        gauge("synod_settled_height", "Height of the last settled block", status.settled_height.0)?;
        gauge("synod_head_time_ms", "Time of the tip, Unix milliseconds", status.head.time.0)?;
        gauge(
            "synod_base_fee_wei",
            "Base fee of the tip",
            u64::try_from(status.base_fee).unwrap_or(u64::MAX),
        )?;
        gauge("synod_peers", "Connected peers", u64::from(status.peers))?;
        gauge("synod_isolated", "1 while the node expects peers and has none", status.isolated.into())?;
        gauge("synod_pool_transactions", "Pending transactions in the mempool", status.mempool.transactions)?;
        gauge("synod_pool_bytes", "Bytes of pending transactions in the mempool", status.mempool.bytes)?;
        gauge(
            "synod_hash_split_height",
            "Height at which too many members attest another block hash, or 0",
            hash_split_height(&status.facts).unwrap_or(0),
        )?;
        let mining = status.mining.as_ref();
        gauge("synod_mining_hash_rate", "Hashes per second", mining.map_or(0, |mining| mining.hash_rate))?;
        encode_consensus_metrics(&mut encoder, &status.facts)?;
        let name = "synod_mining_thread_hash_rate";
        let help = "Hashes per second of each mining thread";
        let rates = mining.map_or(&[][..], |mining| &mining.hash_rates).iter().enumerate();
        gauges(&mut encoder, name, help, rates.map(|(thread, rate)| ([("thread", thread)], *rate)))?;
        let mut counter = |name: &str, help: &str, value: u64| {
            let metric = ConstCounter::new(value);
            metric.encode(encoder.encode_descriptor(name, help, None, metric.metric_type())?)
        };
        counter(
            "synod_blocks_found",
            "Blocks found by this node",
            mining.map_or(0, |mining| mining.blocks_found),
        )?;
        counter(
            "synod_settled_reversals",
            "Times that settled blocks were reversed",
            status.settled_reversals,
        )
    }
}

/// Exports the consensus protocol's numeric status values, such as its view or epoch, as Prometheus metrics.
/// Booleans become 0 or 1. Text values are omitted, because each distinct value would create a new time
/// series. Only the name of the protocol's current phase is exported as text, since there are few phases.
fn encode_consensus_metrics(
    encoder: &mut DescriptorEncoder<'_>,
    facts: &BTreeMap<String, String>,
) -> Result<(), fmt::Error> {
    let name = "synod_ordering";
    let help = "Status values of the consensus protocol";
    let mut figures = encoder.encode_descriptor(name, help, None, MetricType::Gauge)?;
    for (fact, text) in facts {
        let truth = text.parse::<bool>().map(i64::from);
        let Ok(value) = truth.or_else(|_| text.parse::<i64>()) else { continue };
        ConstGauge::new(value).encode(figures.encode_family(&[("fact", fact)])?)?;
    }
    if let Some(phase) = facts.get("phase") {
        let name = "synod_ordering_phase";
        let help = "1 for the current phase of the consensus protocol";
        gauges(encoder, name, help, [([("phase", phase)], 1)])?;
    }
    Ok(())
}

/// A Prometheus collector that reads the `getwork` server's statistics at every scrape.
pub(in crate::driver) struct MinersFigures(pub(in crate::driver) Figures);

impl fmt::Debug for MinersFigures {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("MinersFigures")
    }
}

impl Collector for MinersFigures {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> Result<(), fmt::Error> {
        let figures = (self.0)();
        let name = "synod_getwork_connections";
        let help = "Miners' open connections";
        gauge(&mut encoder, name, help, figures.connections)?;
        let units = ConstCounter::new(figures.units);
        let name = "synod_getwork_units";
        let help = "Units of work handed out";
        units.encode(encoder.encode_descriptor(name, help, None, units.metric_type())?)?;
        let name = "synod_getwork_solutions";
        let help = "Submitted solutions, by outcome";
        let mut family = encoder.encode_descriptor(name, help, None, MetricType::Counter)?;
        let outcomes = [
            ("accepted", figures.accepted),
            ("stale", figures.stale),
            ("duplicate", figures.duplicate),
            ("unknown", figures.unknown),
            ("wrong", figures.wrong),
        ];
        for (outcome, count) in outcomes {
            ConstCounter::new(count).encode(family.encode_family(&[("outcome", outcome)])?)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use prometheus_client::registry::Registry;

    use super::*;

    #[derive(Debug)]
    struct Facts(BTreeMap<String, String>);

    impl Collector for Facts {
        fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> Result<(), fmt::Error> {
            encode_consensus_metrics(&mut encoder, &self.0)
        }
    }

    #[test]
    fn numeric_consensus_facts_are_exported_as_metrics_and_free_text_is_not() {
        let facts = [("zab_epoch", "7"), ("zxid", "7:12"), ("is_leader", "true"), ("phase", "broadcast")];
        let facts = facts.into_iter().map(|(name, text)| (name.to_owned(), text.to_owned())).collect();
        let mut registry = Registry::default();
        registry.register_collector(Box::new(Facts(facts)));
        let mut text = String::new();
        prometheus_client::encoding::text::encode(&mut text, &registry).unwrap();
        for line in [
            r#"synod_ordering{fact="zab_epoch"} 7"#,
            r#"synod_ordering{fact="is_leader"} 1"#,
            r#"synod_ordering_phase{phase="broadcast"} 1"#,
        ] {
            assert!(text.contains(line), "{line}: {text}");
        }
        assert!(!text.contains("zxid"), "{text}");
    }
}
