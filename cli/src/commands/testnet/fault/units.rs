//! Parses the magnitude of a fault, with an optional unit.

use std::ops::RangeInclusive;

/// Parses a delay such as `200`, `200ms` or `0.2s` into milliseconds.
pub(super) fn parse_milliseconds(text: &str) -> Result<u64, &'static str> {
    parse_with_unit(text, &[("ms", 1.0), ("s", 1e3)], 0..=60_000)
        .ok_or("write a delay such as 200ms or 0.5s, at most 60s")
}

/// Parses a percentage such as `10` or `10%`, from 1 to `MOST`.
pub(super) fn parse_percent<const MOST: u8>(text: &str) -> Result<u8, String> {
    let share = parse_with_unit(text, &[("%", 1.0)], 1..=MOST.into()).and_then(|share| share.try_into().ok());
    share.ok_or_else(|| format!("write a whole number from 1 to {MOST}, such as 10%"))
}

/// Parses a bandwidth such as `256`, `256kbit/s` or `2Mbit/s` into kilobits per second.
pub(super) fn parse_kilobits(text: &str) -> Result<u64, &'static str> {
    let units =
        [("kbit", 1.0), ("kbit/s", 1.0), ("kbps", 1.0), ("mbit", 1e3), ("mbit/s", 1e3), ("mbps", 1e3)];
    // A capital B means bytes, so reject it instead of reading it as bits.
    let bits = if text.contains("Bps") { None } else { parse_with_unit(text, &units, 8..=10_000_000) };
    bits.ok_or("write a bandwidth such as 256kbit/s or 2Mbit/s, from 8 kbit/s to 10000 Mbit/s")
}

/// Parses a number with an optional suffix from `units`, and returns it as a whole number of the smallest
/// unit. A number with a decimal point must have a suffix, because a bare `1.000` means one thousand in some
/// locales.
fn parse_with_unit(text: &str, units: &[(&str, f64)], range: RangeInclusive<u64>) -> Option<u64> {
    let text = text.trim().to_lowercase();
    let with_unit = |(unit, factor): &(&str, f64)| {
        let value = text.strip_suffix(unit)?.trim_end().parse::<f64>().ok()? * factor;
        (value >= 0.0 && (value - value.round()).abs() < 1e-6).then(|| value.round() as u64)
    };
    text.parse().ok().or_else(|| units.iter().find_map(with_unit)).filter(|value| range.contains(value))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn delays_percentages_and_bandwidths_are_parsed_with_units_or_rejected() {
        assert_eq!(["200", "200ms", "0.2s", " 200 MS"].map(parse_milliseconds), [Ok(200); 4]);
        assert!(
            ["0.2", "61s", "-1ms", "2m", "nans", ""].iter().all(|text| parse_milliseconds(text).is_err())
        );
        assert!(["10", "10%", "10 %"].iter().all(|text| parse_percent::<99>(text) == Ok(10)));
        assert!(["0", "100%", "0.1", "1.5%"].iter().all(|text| parse_percent::<99>(text).is_err()));
        assert_eq!(["1500", "1500kbit/s", "1.5Mbps"].map(parse_kilobits), [Ok(1_500); 3]);
        assert!(["256kB/s", "1MBps", "7"].iter().all(|text| parse_kilobits(text).is_err()));
    }
}
