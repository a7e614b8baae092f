//! Parsers for flags that take a duration. A number without a unit means seconds.

use std::ops::RangeInclusive;
use std::time::Duration;

use serde::Serializer;
use synod_node::config::Span;

const HOUR: Duration = Duration::from_hours(1);
const YEAR: Duration = Duration::from_hours(8760);

/// Parses a duration such as `500ms`, `30s`, `30`, `1.5 min` or `1h30m`, with millisecond precision.
pub(crate) fn parse_any(text: &str) -> Result<Duration, String> {
    text.parse::<Span>().map(|span| span.0).map_err(|error| error.to_string())
}

/// Parses a duration between one millisecond and one year.
pub(crate) fn parse_positive(text: &str) -> Result<Duration, String> {
    match parse_any(text)? {
        Duration::ZERO => Err(Span::HINT.to_owned()),
        time if time > YEAR => Err("the time must be at most a year".to_owned()),
        time => Ok(time),
    }
}

/// Parses a benchmark's duration, between one millisecond and one hour.
pub(crate) fn parse_bench_length(text: &str) -> Result<Duration, String> {
    Some(parse_positive(text)?)
        .filter(|time| *time <= HOUR)
        .ok_or_else(|| "the time must be at most an hour".to_owned())
}

/// Serialises a duration in seconds. Whole seconds are written as an integer, for compatibility with earlier
/// releases.
pub(crate) fn serialize_as_seconds<S: Serializer>(time: &Duration, to: S) -> Result<S::Ok, S::Error> {
    if time.subsec_nanos() == 0 {
        to.serialize_u64(time.as_secs())
    } else {
        to.serialize_f64(time.as_secs_f64())
    }
}

/// Returns a parser for a duration that must be a whole number of seconds within `range`.
pub(crate) fn whole_seconds_parser<T: TryFrom<u64>>(
    range: RangeInclusive<u64>,
) -> impl Fn(&str) -> Result<T, String> + Clone + Send + Sync {
    move |text| {
        let time =
            Some(parse_any(text)?).filter(|time| time.subsec_nanos() == 0 && range.contains(&time.as_secs()));
        let seconds = time.and_then(|time| T::try_from(time.as_secs()).ok());
        seconds.ok_or_else(|| format!("write whole seconds, from {} to {}", range.start(), range.end()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_are_parsed_in_common_notations() {
        let times = [
            ("500ms", 500),
            ("30s", 30_000),
            ("30", 30_000),
            (" 2 Min ", 120_000),
            ("1.5h", 5_400_000),
            ("1h30m", 5_400_000),
            ("1 day", 86_400_000),
        ];
        for (text, ms) in times {
            assert_eq!(parse_positive(text), Ok(Duration::from_millis(ms)), "{text}");
        }
        for wrong in [
            "",
            "0",
            "0s",
            "s",
            "-1s",
            "1..5s",
            "5x",
            "1h30",
            "soon",
            "1e9s",
            "99999999999999999999",
            "99999h",
        ] {
            assert!(parse_positive(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn the_unbounded_parser_accepts_zero_and_very_long_durations() {
        for (text, seconds) in [("30m", 1_800), ("30", 30), ("+30s", 30), ("0s", 0), ("99999h", 359_996_400)]
        {
            assert_eq!(parse_any(text), Ok(Duration::from_secs(seconds)), "{text}");
        }
        assert!(["", "m", "+", "-1"].iter().all(|wrong| parse_any(wrong).is_err()));
    }

    #[test]
    fn a_benchmark_length_is_serialised_as_the_seconds_that_were_given() {
        let reported = |text| {
            Some(
                serialize_as_seconds(&parse_bench_length(text).ok()?, serde_json::value::Serializer)
                    .ok()?
                    .to_string(),
            )
        };
        for (text, json) in
            [("30", Some("30")), ("1h", Some("3600")), ("1500ms", Some("1.5")), ("0", None), ("61m", None)]
        {
            assert_eq!(reported(text).as_deref(), json, "{text}");
        }
    }

    #[test]
    fn whole_seconds_may_have_a_unit_and_are_never_rounded() {
        let read = whole_seconds_parser::<u32>(1..=3_600);
        assert_eq!(["30", "30s", "0.5m", "30000ms"].map(&read), [Ok(30), Ok(30), Ok(30), Ok(30)]);
        for wrong in ["0", "1500ms", "2h"] {
            assert_eq!(read(wrong), Err("write whole seconds, from 1 to 3600".to_owned()));
        }
    }
}
