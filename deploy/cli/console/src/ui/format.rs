//! Formats numbers and times for the pages.

use cli_io::terminal::table::{format_bytes, pluralize};
use jiff::Timestamp;
use jiff::tz::TimeZone;

/// Formats a count with separators: `1,234,567`.
pub fn count(number: impl ToString) -> String {
    let digits = number.to_string();
    let mut out = String::new();
    for (index, ch) in digits.char_indices() {
        if (digits.len() - index).is_multiple_of(3) && out.ends_with(|last: char| last.is_ascii_digit()) {
            out.push(',');
        }
        out.push(ch);
    }
    out
}

/// Formats a number with about three digits: `0.4`, `12`, `4.5k`, `120M`.
pub fn compact(number: f64) -> String {
    let scales = [(1e9, "G"), (1e6, "M"), (1e3, "k")];
    let (scale, suffix) = scales
        .into_iter()
        .find(|(scale, _)| *scale <= number)
        .unwrap_or((1.0, ""));
    let digits = match number / scale {
        small @ ..1.0 => format!("{small:.2}"),
        small @ ..10.0 => format!("{small:.1}"),
        large => return format!("{large:.0}{suffix}"),
    };
    format!("{}{suffix}", digits.trim_end_matches('0').trim_end_matches('.'))
}

/// Formats records per second.
pub fn record_rate(per_second: f64) -> String {
    format!("{}/s", compact(per_second))
}

/// Formats bytes per second. The units are decimal, so that the ticks of a chart are round.
pub fn byte_rate(per_second: f64) -> String {
    let text = compact(per_second);
    let (digits, prefix) = text.split_at(text.find(char::is_alphabetic).unwrap_or(text.len()));
    format!("{digits} {prefix}B/s")
}

/// Formats a latency.
pub fn millis(ms: f64) -> String {
    match ms {
        ..1000.0 => format!("{} ms", compact(ms)),
        _ => format!("{} s", compact(ms / 1000.0)),
    }
}

/// Formats ms since 1970 as a UTC time in whole seconds.
pub fn time(ms: i64) -> String {
    format_time(ms, "%F %T", &TimeZone::UTC)
}

/// Formats ms since 1970 as a local time with milliseconds.
pub fn precise_time(ms: i64, zone: &TimeZone) -> String {
    format_time(ms, "%F %T%.3f", zone)
}

/// Formats ms since 1970 as in RFC 3339, with the offset of the zone.
pub fn zoned_time(ms: i64, zone: &TimeZone) -> String {
    format_time(ms, "%FT%T%.3f%:z", zone)
}

/// Formats ms since 1970 as a UTC time of day.
pub fn time_of_day(ms: i64) -> String {
    format_time(ms, "%T", &TimeZone::UTC)
}

fn format_time(ms: i64, pattern: &str, zone: &TimeZone) -> String {
    match Timestamp::from_millisecond(ms) {
        Ok(time) if ms >= 0 => time.to_zoned_datetime(zone.clone()).strftime(pattern).to_string(),
        _ => format!("{ms} ms"),
    }
}

/// Puts the value of a key that counts time or bytes into words, such as `7 days`.
pub fn config_value(key: &str, value: &str) -> Option<String> {
    const UNITS: [(i64, &str); 4] = [
        (86_400_000, "day"),
        (3_600_000, "hour"),
        (60_000, "minute"),
        (1000, "second"),
    ];
    let number: i64 = value.trim().parse().ok()?;
    let is_retention = key.contains("retention.");
    if number == i64::MAX || (is_retention && number == -1) {
        return Some("unlimited".to_owned());
    }
    if is_retention && number == -2 {
        return Some("as the total retention".to_owned());
    }
    let unit_ms = match key.rsplit('.').next()? {
        "bytes" if number >= 1024 => return Some(format_bytes(number as u64)),
        "ms" => 1,
        "seconds" => 1000,
        "minutes" => 60_000,
        "hours" => 3_600_000,
        _ => return None,
    };
    let millis = number.checked_mul(unit_ms)?;
    let (length, name) = UNITS.into_iter().find(|(length, _)| *length <= millis)?;
    if millis % length == 0 {
        Some(pluralize(millis / length, name))
    } else {
        Some(format!("{:.1} {name}s", millis as f64 / length as f64))
    }
}

/// Capitalizes a message of the CLI.
pub fn sentence(text: &str) -> String {
    let mut chars = text.chars();
    chars
        .next()
        .into_iter()
        .flat_map(char::to_uppercase)
        .chain(chars)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn config_values_are_worded_by_the_unit_of_their_key() {
        for (key, value, expected) in [
            ("retention.ms", "604800000", Some("7 days")),
            ("log.retention.hours", "36", Some("1.5 days")),
            ("retention.bytes", "-1", Some("unlimited")),
            ("segment.bytes", "1073741824", Some("1.0 GiB")),
            ("flush.ms", "0", None),
            ("num.partitions", "60000", None),
        ] {
            assert_eq!(config_value(key, value).as_deref(), expected, "{key}");
        }
    }

    #[test]
    fn numbers_are_grouped_or_shortened() {
        assert_eq!(
            [0, 999, 1000, -100, -1_234_567].map(count),
            ["0", "999", "1,000", "-100", "-1,234,567"]
        );
        assert_eq!(
            [0.0, 0.25, 1.0, 9.5, 10.0, 100.0, 4500.0, 2e7].map(compact),
            ["0", "0.25", "1", "9.5", "10", "100", "4.5k", "20M"]
        );
        assert_eq!([12.0, 6e4].map(byte_rate), ["12 B/s", "60 kB/s"]);
    }
}
