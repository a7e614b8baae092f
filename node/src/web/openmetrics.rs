//! Helpers for encoding metrics in the OpenMetrics text format.

use std::collections::HashSet;
use std::fmt;

use prometheus_client::encoding::{DescriptorEncoder, EncodeLabelSet, EncodeMetric};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::gauge::ConstGauge;

/// Writes a gauge.
pub(crate) fn gauge(encoder: &mut DescriptorEncoder<'_>, name: &str, help: &str, value: u64) -> fmt::Result {
    constant(value).encode(encoder.encode_descriptor(name, help, None, MetricType::Gauge)?)
}

/// Writes a gauge with a value for each set of labels.
pub(crate) fn gauges(
    encoder: &mut DescriptorEncoder<'_>,
    name: &str,
    help: &str,
    values: impl IntoIterator<Item = (impl EncodeLabelSet, u64)>,
) -> fmt::Result {
    let mut family = encoder.encode_descriptor(name, help, None, MetricType::Gauge)?;
    values.into_iter().try_for_each(|(labels, value)| constant(value).encode(family.encode_family(&labels)?))
}

fn constant(value: u64) -> ConstGauge {
    ConstGauge::new(i64::try_from(value).unwrap_or(i64::MAX))
}

/// Removes the sum and the count of histograms that have negative buckets, such as gossipsub's peer scores.
/// OpenMetrics forbids these samples, and strict parsers would reject the whole response.
pub(super) fn strip_sums_of_negative_histograms(page: &str) -> String {
    let negative = page.lines().filter(|line| line.contains("le=\"-"));
    let names: HashSet<&str> = negative.filter_map(|line| Some(line.split_once("_bucket{")?.0)).collect();
    let is_senseless = |line: &&str| {
        let sample = line.split(['{', ' ']).next().unwrap_or_default();
        let name = sample.strip_suffix("_sum").or_else(|| sample.strip_suffix("_count"));
        name.is_some_and(|name| names.contains(name))
    };
    page.lines().filter(|line| !is_senseless(line)).flat_map(|line| [line, "\n"]).collect()
}

#[cfg(test)]
mod tests {
    use prometheus_client::encoding::text::encode;
    use prometheus_client::metrics::histogram::Histogram;
    use prometheus_client::registry::Registry;

    use super::*;

    #[test]
    fn only_histograms_with_negative_buckets_lose_their_sum_and_count() {
        let mut registry = Registry::default();
        for (name, buckets) in [("score", [-10.0, 0.0, 10.0]), ("delay", [0.0, 1.0, 2.0])] {
            let histogram = Histogram::new(buckets);
            histogram.observe(-3.0);
            registry.register(name, "Something", histogram);
        }
        let mut page = String::new();
        encode(&mut page, &registry).unwrap();
        assert!(page.contains("score_sum") && page.contains("score_count"));
        let strict = strip_sums_of_negative_histograms(&page);
        assert!(!strict.contains("score_sum") && !strict.contains("score_count"), "{strict}");
        assert_eq!(strict.matches("score_bucket").count(), 4);
        assert!(
            strict.contains("delay_sum -3.0")
                && strict.contains("delay_count")
                && strict.ends_with("# EOF\n")
        );
    }
}
