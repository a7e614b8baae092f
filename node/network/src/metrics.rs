//! The network's Prometheus metrics, registered with the prefix `synod_network_`. libp2p's gossipsub metrics
//! are in the same registry.

use super::kind::{Class, Topic, Verdict};
use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;

/// Handles to all metrics. They are cheap to clone.
#[derive(Clone, Default)]
pub(super) struct Metrics {
    peers: Family<Direction, Gauge>,
    bytes: Family<Traffic, Counter>,
    messages: Family<Traffic, Counter>,
    dropped: Family<Dropped, Counter>,
    verdicts: Family<VerdictLabels, Counter>,
    refused: Family<ReasonLabel, Counter>,
    demerits: Family<ReasonLabel, Counter>,
    paused: Counter,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct Direction {
    direction: &'static str,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct Traffic {
    direction: &'static str,
    class: &'static str,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct Dropped {
    class: &'static str,
    reason: &'static str,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct VerdictLabels {
    topic: &'static str,
    verdict: &'static str,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct ReasonLabel {
    reason: &'static str,
}

/// The transport mechanism of a message, used as a metric label.
#[derive(Clone, Copy)]
pub(super) enum Carrier {
    Gossip(Topic),
    Direct,
    Request,
    Response,
}

impl Metrics {
    pub(super) fn register(registry: &mut Registry) -> Self {
        let metrics = Self::default();
        let registry = registry.sub_registry_with_prefix("synod_network");
        registry.register(
            "peers",
            "Connected peers that completed the handshake, by direction",
            metrics.peers.clone(),
        );
        registry.register("bytes", "Payload bytes, by direction and class", metrics.bytes.clone());
        registry.register("messages", "Messages, by direction and class", metrics.messages.clone());
        registry.register("dropped", "Messages dropped, by class and reason", metrics.dropped.clone());
        registry.register(
            "gossip_verdicts",
            "Validation results of gossiped messages, by topic and verdict",
            metrics.verdicts.clone(),
        );
        registry.register(
            "paused",
            "Times that reading from a peer was paused because it exceeded its request rate",
            metrics.paused.clone(),
        );
        registry.register("refused", "Connections rejected or closed, by reason", metrics.refused.clone());
        registry.register("demerits", "Penalties applied to peers, by reason", metrics.demerits.clone());
        metrics
    }

    pub(super) fn adjust_peer_count(&self, outbound: bool, change: i64) {
        let direction = if outbound { "outbound" } else { "inbound" };
        self.peers.get_or_create(&Direction { direction }).inc_by(change);
    }

    pub(super) fn sent(&self, carrier: Carrier, bytes: usize) {
        self.record_traffic("out", carrier, bytes);
    }

    pub(super) fn received(&self, carrier: Carrier, bytes: usize) {
        self.record_traffic("in", carrier, bytes);
    }

    fn record_traffic(&self, direction: &'static str, carrier: Carrier, bytes: usize) {
        let class = match carrier {
            Carrier::Gossip(topic) => topic_label(topic),
            Carrier::Direct => "direct",
            Carrier::Request => "request",
            Carrier::Response => "response",
        };
        let traffic = Traffic { direction, class };
        self.bytes.get_or_create(&traffic).inc_by(bytes as u64);
        self.messages.get_or_create(&traffic).inc();
    }

    /// Returns the number of direct messages sent so far, and their total size in bytes.
    pub(super) fn direct_message_totals(&self) -> (u64, u64) {
        let traffic = Traffic { direction: "out", class: "direct" };
        (self.messages.get_or_create(&traffic).get(), self.bytes.get_or_create(&traffic).get())
    }

    pub(super) fn dropped(&self, class: Class, reason: &'static str) {
        let class = match class {
            Class::Transaction => "transaction",
            Class::Block => "block",
            Class::Vote => "vote",
        };
        self.dropped.get_or_create(&Dropped { class, reason }).inc();
    }

    pub(super) fn gossip_dropped(&self, topic: Topic, reason: &'static str) {
        self.dropped.get_or_create(&Dropped { class: topic_label(topic), reason }).inc();
    }

    /// Counts gossip messages that were dropped because their sender exceeded its rate limit.
    pub(super) fn gossip_throttled(&self, times: u64) {
        if times > 0 {
            self.dropped.get_or_create(&Dropped { class: "gossip", reason: "throttled" }).inc_by(times);
        }
    }

    /// Counts a connection that was closed because its gossip stream had failed.
    pub(super) fn gossip_stream_failed(&self) {
        self.dropped.get_or_create(&Dropped { class: "gossip", reason: "stream_failed" }).inc();
    }

    pub(super) fn request_dropped(&self, reason: &'static str) {
        self.dropped.get_or_create(&Dropped { class: "request", reason }).inc();
    }

    /// Counts a pause in reading from a peer that exceeded its request rate.
    pub(super) fn record_read_pause(&self) {
        self.paused.inc();
    }

    pub(super) fn record_gossip_verdict(&self, topic: Topic, verdict: Verdict) {
        let verdict = match verdict {
            Verdict::Accept => "accept",
            Verdict::Reject => "reject",
            Verdict::Ignore => "ignore",
        };
        self.verdicts.get_or_create(&VerdictLabels { topic: topic_label(topic), verdict }).inc();
    }

    pub(super) fn record_refusal(&self, reason: &'static str) {
        self.refused.get_or_create(&ReasonLabel { reason }).inc();
    }

    pub(super) fn record_penalty(&self, reason: &'static str) {
        self.demerits.get_or_create(&ReasonLabel { reason }).inc();
    }
}

const fn topic_label(topic: Topic) -> &'static str {
    match topic {
        Topic::Transactions => "gossip_transactions",
        Topic::Blocks => "gossip_blocks",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn released_metrics_keep_their_names_and_labels() {
        let mut registry = Registry::default();
        let metrics = Metrics::register(&mut registry);
        metrics.adjust_peer_count(true, 1);
        metrics.sent(Carrier::Direct, 1);
        metrics.dropped.get_or_create(&Dropped { class: "a", reason: "b" }).inc();
        metrics.verdicts.get_or_create(&VerdictLabels { topic: "a", verdict: "b" }).inc();
        metrics.refused.get_or_create(&ReasonLabel { reason: "a" }).inc();
        metrics.demerits.get_or_create(&ReasonLabel { reason: "a" }).inc();
        let mut page = String::new();
        prometheus_client::encoding::text::encode(&mut page, &registry).expect("a string takes any text");
        for series in [
            r#"synod_network_peers{direction="outbound"} 1"#,
            r#"synod_network_bytes_total{direction="out",class="direct"} 1"#,
            r#"synod_network_messages_total{direction="out",class="direct"} 1"#,
            r#"synod_network_dropped_total{class="a",reason="b"} 1"#,
            r#"synod_network_gossip_verdicts_total{topic="a",verdict="b"} 1"#,
            r#"synod_network_refused_total{reason="a"} 1"#,
            r#"synod_network_demerits_total{reason="a"} 1"#,
            "synod_network_paused_total 0",
        ] {
            assert!(page.contains(series), "{series}: {page}");
        }
    }
}
