//! Parses and formats dates and times. Times are in UTC unless the input gives an offset.

use std::ops::Range;

use jiff::civil::{Date, DateTime};
use jiff::tz::Offset;
use jiff::{Span, Timestamp, ToSpan};
use synod_types::UnixMillis;

/// A half-open time range, such as a month or a day, in milliseconds since the Unix epoch.
pub type Period = Range<i64>;

/// The error for a text that is not a [`Period`].
#[derive(Debug, thiserror::Error)]
#[error("write a day as 2026-03-31, a month as 2026-03, or a time as \"2026-03-31 14:30\", in UTC")]
pub struct InvalidPeriod;

/// Parses a period such as `2026-03`, `2026-03-31`, `2026-03-31 14:30` or `2026-03-31T14:30:00+02:00`.
///
/// # Errors
/// Fails for any other format, because a date such as `01/02/2026` is ambiguous.
pub fn parse_period(text: &str) -> Result<Period, InvalidPeriod> {
    let text = text.trim().trim_end_matches("UTC").trim_end();
    let lasting = |start: DateTime, length: Span| {
        let millis = |time| Some(Offset::UTC.to_timestamp(time).ok()?.as_millisecond());
        Some(millis(start)?..millis(start.checked_add(length).ok()?)?)
    };
    let from_day = |text: &str, length| lasting(text.parse::<Date>().ok()?.into(), length);
    let period = match (text.len(), text.parse::<Timestamp>()) {
        _ if text.as_bytes().get(4) != Some(&b'-') => None,
        (_, Ok(time)) => Some(time.as_millisecond()..time.as_millisecond() + millis_of_last_unit(text)),
        (7, _) => from_day(&format!("{text}-01"), 1.month()),
        (10, _) => from_day(text, 1.day()),
        _ => text.parse().ok().and_then(|time| lasting(time, millis_of_last_unit(text).milliseconds())),
    };
    period.ok_or(InvalidPeriod)
}

/// Returns the precision of a written time in milliseconds: an hour, a minute or a second, depending on its
/// last component.
fn millis_of_last_unit(text: &str) -> i64 {
    let clock = text.bytes().skip("2026-03-31T".len()).filter(|byte| *byte != b':');
    match clock.take_while(u8::is_ascii_digit).count() {
        2 => 3_600_000,
        4 => 60_000,
        _ => 1_000,
    }
}

/// Returns the current time of the local clock.
pub fn now() -> UnixMillis {
    UnixMillis(std::time::UNIX_EPOCH.elapsed().unwrap_or_default().as_millis() as u64)
}

/// Converts a timestamp to the signed milliseconds that `Period` uses.
pub fn to_signed_millis(time: UnixMillis) -> i64 {
    i64::try_from(time.0).unwrap_or(i64::MAX)
}

/// Formats a time in RFC 3339 form, such as `2026-03-31T14:30:05Z`.
pub fn exact(time: UnixMillis) -> String {
    format_time(time, "%Y-%m-%dT%H:%M:%SZ")
}

/// Formats a UTC time to the minute, such as `2026-03-31 14:30`.
pub fn format_to_minute(time: UnixMillis) -> String {
    format_time(time, "%Y-%m-%d %H:%M")
}

fn format_time(time: UnixMillis, form: &str) -> String {
    Timestamp::from_millisecond(to_signed_millis(time)).unwrap_or(Timestamp::MAX).strftime(form).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_period_lasts_to_the_end_of_its_last_unit() {
        for (text, start, end) in [
            ("2024-02", "2024-02-01T00:00:00Z", "2024-03-01T00:00:00Z"),
            ("2026-12-31", "2026-12-31T00:00:00Z", "2027-01-01T00:00:00Z"),
            ("2026-03-31 14:30 UTC", "2026-03-31T14:30:00Z", "2026-03-31T14:31:00Z"),
            ("2026-03-31T14:30:05", "2026-03-31T14:30:05Z", "2026-03-31T14:30:06Z"),
            ("2026-12-31T23:59+01:00", "2026-12-31T22:59:00Z", "2026-12-31T23:00:00Z"),
            ("2026-12-31 23:59Z", "2026-12-31T23:59:00Z", "2027-01-01T00:00:00Z"),
            ("2026-03-31T00:30:00+02:00", "2026-03-30T22:30:00Z", "2026-03-30T22:30:01Z"),
        ] {
            let period = parse_period(text).unwrap();
            assert_eq!(
                [period.start, period.end].map(|time| exact(UnixMillis(time as u64))),
                [start, end],
                "{text}"
            );
        }
        for wrong in ["01/02/2026", "31.03.2026", "2026", "20260331", "2026-02-30", "2026-13", "soon", ""] {
            assert!(parse_period(wrong).is_err(), "{wrong}");
        }
    }
}
