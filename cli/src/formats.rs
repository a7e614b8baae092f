//! Formats the values that several commands print: finality, ages and hash rates.

use synod_types::UnixMillis;

/// The number of confirmations after which a mined block is considered safe.
const SAFE_DEPTH: u64 = 6;

/// Describes a mined block's depth, such as `1 of 6 confirmations`, `12 deep` or `settled (100 deep)`.
pub(crate) fn describe_depth(depth: u64, settled: bool) -> String {
    match depth {
        _ if settled => format!("settled ({depth} deep)"),
        0..SAFE_DEPTH => format!("{depth} of {SAFE_DEPTH} confirmations"),
        _ => format!("{depth} deep"),
    }
}

/// Describes a block's finality: `final` or `not final yet` under a committee, and its depth under proof of
/// work.
pub(crate) fn describe_finality(depth: u64, settled: bool, has_committee: bool) -> String {
    match (has_committee, settled) {
        (true, true) => "final".to_owned(),
        (true, false) => "not final yet".to_owned(),
        (false, _) => describe_depth(depth, settled),
    }
}

/// Formats `time` relative to the local clock, such as `5 min ago`.
pub(crate) fn ago(time: UnixMillis) -> String {
    let now = synod_wallet::text::date::now().seconds();
    match now.checked_sub(time.seconds()) {
        None => format!("{} s in the future", time.seconds() - now),
        Some(seconds @ 0..120) => format!("{seconds} s ago"),
        Some(seconds @ 120..7200) => format!("{} min ago", seconds / 60),
        Some(seconds @ 7200..172_800) => format!("{} h ago", seconds / 3600),
        Some(seconds) => format!("{} days ago", seconds / 86_400),
    }
}

/// Formats a hash rate with a unit prefix, such as `33.2 MH/s`.
pub(crate) fn hash_rate(rate: u64) -> String {
    let scaled = |unit: u64, name: &str| format!("{}.{} {name}/s", rate / unit, rate % unit * 10 / unit);
    match rate {
        0..1_000 => format!("{rate} H/s"),
        1_000..1_000_000 => scaled(1_000, "kH"),
        1_000_000..1_000_000_000 => scaled(1_000_000, "MH"),
        _ => scaled(1_000_000_000, "GH"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hash_rates_are_formatted_with_one_decimal() {
        assert_eq!(hash_rate(999), "999 H/s");
        assert_eq!(hash_rate(33_290_000), "33.2 MH/s");
        assert_eq!(hash_rate(1_000), "1.0 kH/s");
    }
}
