//! Parses points in time. Every option that takes one accepts the same spellings.

use std::ops::Range;

use chrono::{DateTime, NaiveDate, NaiveDateTime, NaiveTime};
use host::{Clock as _, OsClock};

use crate::duration::millis_with_units;

/// The forms of a time, for error messages.
pub const EXAMPLES: &str = "a time such as 2026-03-01, 2026-03-01T14:30 (UTC) or 2026-03-01T14:30:00+01:00, an age such as \
                            -1h, or @SECONDS or @MILLISECONDS since 1970";

/// The years from 2001 to 2286. As milliseconds, these numbers would be in the first months of 1970.
const EPOCH_SECONDS: Range<i64> = 1_000_000_000..10_000_000_000;
/// The same years in milliseconds.
pub const EPOCH_MILLIS: Range<i64> = 1_000_000_000_000..10_000_000_000_000;
/// Today in microseconds or nanoseconds, which as milliseconds would silently be a time that never comes.
const FINER_THAN_MILLIS: Range<i64> = 1_000_000_000_000_000..5_000_000_000_000_000_000;

/// Parses a time into ms since 1970. An age counts back from the time of this call.
///
/// # Errors
/// Returns a message with examples.
pub fn parse_time(text: &str) -> Result<i64, String> {
    parse_time_at(text, OsClock::new().wall().0).ok_or_else(|| format!("expected {EXAMPLES}"))
}

/// Like [`parse_time`], with the current time. A time before 1970 is never returned, because ListOffsets gives negative
/// timestamps other meanings.
pub fn parse_time_at(text: &str, now_ms: i64) -> Option<i64> {
    let text = text.trim();
    let unmarked = text.trim_start_matches('@');
    if let Ok(number) = unmarked.parse::<i64>() {
        if EPOCH_SECONDS.contains(&number) {
            return Some(number * 1000);
        }
        // Without the @, a short number could be a year or a duration.
        let is_millis = EPOCH_MILLIS.contains(&number) || text.starts_with('@');
        if !is_millis || number < 0 || FINER_THAN_MILLIS.contains(&number) {
            return None;
        }
        return Some(number);
    }
    if unmarked.eq_ignore_ascii_case("now") {
        return Some(now_ms);
    }
    let age = unmarked.strip_prefix('-').or(unmarked.strip_suffix("ago"));
    match millis_with_units(age.unwrap_or(unmarked)) {
        Some(age) => Some(now_ms.saturating_sub(age as i64).max(0)),
        None => parse_date(unmarked),
    }
}

/// Parses a date, or a date and time, into ms since 1970. The default zone is UTC, as in Kafka's tools.
pub fn parse_date(text: &str) -> Option<i64> {
    let text = text.trim().to_ascii_uppercase().replacen(' ', "T", 1);
    let timed = ["%FT%T%.f", "%FT%R"].iter().find_map(|form| {
        let zoned = DateTime::parse_from_str(&text, &format!("{form}%#z")).map(|at| at.naive_utc());
        zoned.or_else(|_| NaiveDateTime::parse_from_str(&text, form)).ok()
    });
    let at = timed.or_else(|| Some(text.parse::<NaiveDate>().ok()?.and_time(NaiveTime::MIN)))?;
    Some(at.and_utc().timestamp_millis()).filter(|millis| *millis >= 0)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const NOW_MS: i64 = 1_700_003_600_000;

    #[test]
    fn equivalent_spellings_give_the_same_time() {
        for text in [
            "2023-11-14T22:13:20",
            "@2023-11-14 22:13:20.000",
            "2023-11-14t23:13:20+01:00",
            "@1700000000",
            "1700000000",
            "@1700000000000",
            "1700000000000",
            "-1h",
            "@-1h",
            "60m",
            "1 hour ago",
            "PT1H",
        ] {
            assert_eq!(parse_time_at(text, NOW_MS), Some(1_700_000_000_000), "{text}");
        }
    }

    #[test]
    fn ambiguous_times_are_rejected() {
        for text in [
            "2024",
            "@-5",
            "@",
            "--1h",
            "-1M",
            "@1700000000000000",
            "@1700000000000000000",
        ] {
            assert_eq!(parse_time_at(text, NOW_MS), None, "{text}");
        }
    }

    #[test]
    fn a_date_defaults_to_utc() {
        for text in [
            "1970-01-02",
            "1970-01-02 00:00",
            "1970-01-02T00:00:00.000",
            "1970-01-02T00:00:00Z",
            "1970-01-02T01:00+01:00",
        ] {
            assert_eq!(parse_date(text), Some(86_400_000), "{text}");
        }
        for text in ["01/02/2024", "24-01-02", "1969-12-31", "2026-02-30", ""] {
            assert_eq!(parse_date(text), None, "{text}");
        }
    }

    proptest! {
        #[test]
        fn no_time_is_before_1970(text in "@?-?[0-9]{0,20}(|y|h| ago|-01-01)") {
            prop_assert!(parse_time_at(&text, NOW_MS).is_none_or(|millis| millis >= 0));
        }
    }
}
