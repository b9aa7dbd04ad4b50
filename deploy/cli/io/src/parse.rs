//! Parsers for lists, durations and timestamps on the command line.

use std::fmt::Display;
use std::str::FromStr;
use std::time::Duration;

use chrono::{DateTime, NaiveDate, NaiveDateTime, NaiveTime};

/// The value for "no limit": a hundred years, which can be added to any clock without overflow.
const FOREVER: Duration = Duration::from_hours(100 * 365 * 24);

/// A non-empty list, with any number of commas and spaces between and around its items.
#[derive(Debug, Clone)]
pub struct CommaList<T>(pub Vec<T>);

impl<T: FromStr<Err: Display>> FromStr for CommaList<T> {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        // Docker passes on the quotes in an environment file.
        let words = text.split(|ch: char| matches!(ch, ',' | '"' | '\'') || ch.is_whitespace());
        let read: Result<Vec<T>, _> = words.filter(|word| !word.is_empty()).map(str::parse).collect();
        match read.map_err(|error| error.to_string())? {
            empty if empty.is_empty() => Err("the list is empty".to_owned()),
            items => Ok(Self(items)),
        }
    }
}

/// Flattens the lists of a repeated option.
pub fn flatten_lists<T: Clone>(lists: &[CommaList<T>]) -> Vec<T> {
    lists.iter().flat_map(|list| list.0.clone()).collect()
}

/// Splits a duration into its number and the length of its unit, if it has one.
fn split_unit(text: &str) -> (&str, Option<Duration>) {
    const UNITS: [(&str, Duration); 5] = [
        ("ms", Duration::from_millis(1)),
        ("s", Duration::from_secs(1)),
        ("m", Duration::from_mins(1)),
        ("h", Duration::from_hours(1)),
        ("d", Duration::from_hours(24)),
    ];
    let text = text.trim();
    let split =
        |(suffix, unit): &(&str, Duration)| Some((text.strip_suffix(suffix)?.trim_end(), Some(*unit)));
    UNITS.iter().find_map(split).unwrap_or((text, None))
}

/// Parses seconds, or a number with a unit. `-1` and `inf` mean no limit.
///
/// # Errors
/// Returns a message with examples.
pub fn parse_duration(text: &str) -> Result<Duration, String> {
    let (count, unit) = split_unit(text);
    let factor = unit.map_or(1.0, |unit| unit.as_secs_f64());
    match count.parse::<f64>() {
        Ok(count) if count >= 0.0 => {
            Ok(Duration::try_from_secs_f64(count * factor).map_or(FOREVER, |span| span.min(FOREVER)))
        }
        _ if text.trim() == "-1" => Ok(FOREVER),
        _ => Err(
            "expected seconds (such as 30 or 0.5), a number with a unit (500ms, 2m, 12h, 7d), or -1 for \
             no limit"
                .to_owned(),
        ),
    }
}

/// Parses the validity period of a certificate. The unit is required: `--valid 30` could mean seconds or days.
///
/// # Errors
/// A sentence with examples.
pub fn parse_validity(text: &str) -> Result<Duration, String> {
    let (count, unit) = split_unit(text);
    let unit = unit.filter(|unit| *unit >= Duration::from_secs(1));
    let period = unit.and_then(|unit| unit.checked_mul(count.parse().ok()?));
    period.filter(|period| *period <= FOREVER).ok_or_else(|| {
        format!("invalid duration {text:?}; expected a value such as 365d, 12h, 10m or 45s, up to 100 years")
    })
}

/// Parses a date, or a date and time, into ms since 1970. The default zone is UTC, as in Kafka's tools.
///
/// # Errors
/// Returns a message with examples.
pub fn parse_timestamp(text: &str) -> Result<i64, String> {
    let text = text.trim().replacen(' ', "T", 1);
    let timed = ["%FT%T%.f", "%FT%R"].iter().find_map(|form| {
        let zoned = DateTime::parse_from_str(&text, &format!("{form}%#z")).map(|at| at.naive_utc());
        zoned.or_else(|_| NaiveDateTime::parse_from_str(&text, form)).ok()
    });
    let at = timed.or_else(|| Some(text.parse::<NaiveDate>().ok()?.and_time(NaiveTime::MIN)));
    let millis = at
        .map(|at| at.and_utc().timestamp_millis())
        .filter(|millis| *millis >= 0);
    millis.ok_or_else(|| {
        "expected a time in 1970 or later, such as 2026-03-01, 2026-03-01T14:30 (UTC) or 2026-03-01T14:30:00+01:00".to_owned()
    })
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn duration_defaults_to_seconds() {
        for (text, millis) in [
            ("3", 3000),
            (" 0.5\r", 500),
            ("250ms", 250),
            ("2 m", 120_000),
            ("1e3", 1_000_000),
            ("-0", 0),
        ] {
            assert_eq!(parse_duration(text), Ok(Duration::from_millis(millis)), "{text}");
        }
        for text in ["-1", "inf", "1e300", "18446744073709551615"] {
            assert_eq!(parse_duration(text), Ok(FOREVER), "{text}");
        }
        for text in ["", "nan", "-2", "-inf", "1,5", "soon"] {
            assert!(parse_duration(text).is_err(), "{text}");
        }
    }

    #[test]
    fn validity_requires_a_unit() {
        assert_eq!(parse_validity("30d"), Ok(Duration::from_hours(30 * 24)));
        assert_eq!(parse_validity("45s"), Ok(Duration::from_secs(45)));
        for text in ["", "d", "30", "-1d", "1.5h", "1y", "40000d", "4000000000d", "3ä"] {
            assert!(parse_validity(text).is_err(), "{text:?}");
        }
    }

    #[test]
    fn timestamp_defaults_to_utc() {
        for text in [
            "1970-01-02",
            "1970-01-02 00:00",
            "1970-01-02T00:00:00.000",
            "1970-01-02T00:00:00Z",
            "1970-01-02T01:00+01:00",
        ] {
            assert_eq!(parse_timestamp(text), Ok(86_400_000), "{text}");
        }
        for text in ["01/02/2024", "24-01-02", "1969-12-31", "2026-02-30", ""] {
            assert!(parse_timestamp(text).is_err(), "{text}");
        }
    }

    proptest! {
        #[test]
        fn every_number_parses_as_a_duration_or_is_rejected(count in proptest::num::f64::ANY, unit in "(ms|s|m|h|d)") {
            prop_assert_eq!(parse_duration(&format!("{count}{unit}")).is_ok_and(|span| span <= FOREVER), count >= 0.0);
        }

        #[test]
        fn comma_list_parses_to_its_entries(entries in proptest::collection::vec((any::<i32>(), "[, \r\n]{1,3}"), 0..5), before in "[, ]?") {
            let text = entries.iter().fold(before, |text, (entry, after)| format!("{text}{entry}{after}"));
            let expected: Vec<i32> = entries.iter().map(|entry| entry.0).collect();
            prop_assert_eq!(text.parse::<CommaList<i32>>().ok().map(|list| list.0), Some(expected).filter(|expected| !expected.is_empty()));
        }
    }
}
