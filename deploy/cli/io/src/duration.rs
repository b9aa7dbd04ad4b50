//! Parses durations. Every option and every key in milliseconds accepts the same units.

use std::ops::RangeInclusive;
use std::time::Duration;

/// The value for "no limit": a hundred years, which can be added to any clock without overflow.
const FOREVER: Duration = Duration::from_hours(100 * 365 * 24);

/// The forms of a duration, for error messages.
pub const EXAMPLES: &str = "a duration such as 500ms, 30s, 1h30m, 7d, 2w, 1y or PT15M";

/// The milliseconds in each unit. A year has 365 days.
const UNITS: [(&[&str], u64); 7] = [
    (&["ms"], 1),
    (&["s", "sec", "secs", "second", "seconds"], 1_000),
    (&["m", "min", "mins", "minute", "minutes"], 60_000),
    (&["h", "hr", "hrs", "hour", "hours"], 3_600_000),
    (&["d", "day", "days"], 86_400_000),
    (&["w", "week", "weeks"], 604_800_000),
    (&["y", "year", "years"], 31_536_000_000),
];

/// Parses seconds, or a duration with units. `-1` and `inf` mean no limit.
///
/// # Errors
/// Returns a message with examples.
pub fn parse_duration(text: &str) -> Result<Duration, String> {
    let text = text.trim();
    if text == "-1" {
        return Ok(FOREVER);
    }
    let seconds = text
        .parse()
        .ok()
        .or_else(|| Some(millis_with_units(text)? / 1000.0));
    match seconds {
        Some(seconds) if seconds >= 0.0 => {
            Ok(Duration::try_from_secs_f64(seconds).map_or(FOREVER, |span| span.min(FOREVER)))
        }
        _ => Err(format!(
            "expected seconds (such as 30 or 0.5), {EXAMPLES}, or -1 for no limit"
        )),
    }
}

/// Returns the parser for an option that takes whole seconds within these limits.
pub fn seconds_in(range: RangeInclusive<u64>) -> impl Fn(&str) -> Result<u64, String> + Clone {
    move |text| match parse_duration(text) {
        Ok(span) if span.subsec_nanos() == 0 && range.contains(&span.as_secs()) => Ok(span.as_secs()),
        _ => Err(format!(
            "expected whole seconds from {} to {}, as a number or with units, such as 30s or 2m",
            range.start(),
            range.end()
        )),
    }
}

/// Parses the validity period of a certificate. The unit is required: `--valid 30` could mean seconds or days.
///
/// # Errors
/// A sentence with examples.
pub fn parse_validity(text: &str) -> Result<Duration, String> {
    let period = millis_with_units(text).and_then(|millis| Duration::try_from_secs_f64(millis / 1000.0).ok());
    period.filter(|period| *period <= FOREVER).ok_or_else(|| {
        format!("invalid duration {text:?}; expected a value such as 1y, 365d, 12h or 45s, up to 100 years")
    })
}

/// Returns the milliseconds of a duration in which every number has a unit, or of one in the form of ISO 8601.
pub(crate) fn millis_with_units(text: &str) -> Option<f64> {
    let text = text.trim();
    if let Some(iso) = text.strip_prefix(['P', 'p']) {
        let iso = iso.to_ascii_lowercase();
        let (date, time) = iso.split_once('t').unwrap_or((&iso, ""));
        // Before the T, an M is a month, which has no fixed length.
        if date.contains('m') {
            return None;
        }
        return sum_parts(&format!("{date}{time}"));
    }
    sum_parts(text)
}

/// The units must get smaller, so that `1m1m` or `30m1h` is taken for a mistake.
fn sum_parts(text: &str) -> Option<f64> {
    let mut rest = text;
    let mut total = 0.0;
    let mut last_unit = u64::MAX;
    loop {
        let (number, after) = rest.split_at(number_length(rest));
        let after = after.trim_start();
        let (name, after) = after.split_at(after.find(|ch: char| !ch.is_alphabetic()).unwrap_or(after.len()));
        let unit = unit_millis(name).filter(|unit| *unit < last_unit)?;
        total += number.parse::<f64>().ok()? * unit as f64;
        last_unit = unit;
        rest = after.trim_start();
        if rest.is_empty() {
            return Some(total);
        }
    }
}

/// No unit starts with `e`, so that letter belongs to an exponent.
fn number_length(text: &str) -> usize {
    let is_in_number = |ch: char| ch.is_ascii_digit() || matches!(ch, '.' | 'e' | 'E');
    text.find(|ch| !is_in_number(ch)).unwrap_or(text.len())
}

fn unit_millis(name: &str) -> Option<u64> {
    // `1M` could be a month.
    if name == "M" {
        return None;
    }
    let has_name = |names: &[&str]| names.iter().any(|known| known.eq_ignore_ascii_case(name));
    UNITS
        .iter()
        .find(|(names, _)| has_name(names))
        .map(|(_, millis)| *millis)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::quantity::{Unit, parse_integer};
    use crate::terminal::times::format_duration;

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
        for text in [
            "", "nan", "-2", "-inf", "1,5", "soon", "1M", "P1M", "P", "1h30", "30m1h", "-1h",
        ] {
            assert!(parse_duration(text).is_err(), "{text}");
        }
    }

    #[test]
    fn every_kind_of_option_takes_the_same_spellings() {
        for text in [
            "90m",
            "1h30m",
            "1.5h",
            "1 hour 30 min",
            "5400s",
            "PT1H30M",
            "pt90m",
            "P0DT1H30M",
            " 90 Minutes\r",
        ] {
            assert_eq!(parse_duration(text), Ok(Duration::from_mins(90)), "{text}");
            assert_eq!(parse_validity(text), Ok(Duration::from_mins(90)), "{text}");
            assert_eq!(seconds_in(1..=9000)(text), Ok(5400), "{text}");
            assert_eq!(parse_integer(text, Unit::Millis), Ok(5_400_000), "{text}");
        }
    }

    #[test]
    fn whole_seconds_have_limits() {
        for text in ["0", "500ms", "1.5", "6m", "-1"] {
            assert!(seconds_in(1..=300)(text).is_err(), "{text}");
        }
    }

    #[test]
    fn validity_requires_a_unit() {
        assert_eq!(parse_validity("30d"), Ok(Duration::from_hours(30 * 24)));
        assert_eq!(parse_validity("1y"), Ok(Duration::from_hours(365 * 24)));
        for text in ["", "d", "30", "-1d", "40000d", "4000000000d", "3ä"] {
            assert!(parse_validity(text).is_err(), "{text:?}");
        }
    }

    proptest! {
        #[test]
        fn every_number_parses_as_a_duration_or_is_rejected(count in proptest::num::f64::ANY, unit in "(ms|s|m|h|d)") {
            let is_valid = count.is_finite() && count.is_sign_positive();
            prop_assert_eq!(parse_duration(&format!("{count}{unit}")).is_ok_and(|span| span <= FOREVER), is_valid);
        }

        #[test]
        fn a_printed_duration_is_accepted(seconds in 0..3600_u32) {
            let printed = format_duration(i64::from(seconds) * 1000);
            prop_assert_eq!(parse_duration(&printed), Ok(Duration::from_secs(seconds.into())));
        }

        #[test]
        fn any_text_is_parsed_or_rejected(text in "[0-9.ePThmsdé -]{0,12}") {
            prop_assert!(millis_with_units(&text).is_none_or(|millis| millis >= 0.0));
        }
    }
}
