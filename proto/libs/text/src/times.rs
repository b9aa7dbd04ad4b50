//! Formats times and durations.

use chrono::{DateTime, SecondsFormat};

/// Formats ms since 1970 as a UTC time in whole seconds, in a form that options accept.
pub fn format_time(millis: i64) -> String {
    DateTime::from_timestamp_millis(millis).map_or_else(
        || format!("{millis} ms after 1970"),
        |at| at.to_rfc3339_opts(SecondsFormat::Secs, true),
    )
}

/// Formats milliseconds in the two largest units: `3 min 20 s`. A negative value, caused by clock skew, is shown as
/// zero.
pub fn format_duration(millis: i64) -> String {
    match millis.max(0) / 1000 {
        seconds @ ..60 => format!("{seconds} s"),
        seconds @ ..3600 => format!("{} min {} s", seconds / 60, seconds % 60),
        seconds @ ..86_400 => format!("{} h {} min", seconds / 3600, seconds % 3600 / 60),
        seconds => format!("{} d {} h", seconds / 86_400, seconds % 86_400 / 3600),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn duration_shows_at_most_two_units() {
        assert_eq!(
            [-5000, 59_999, 200_000, 3_660_000, 90_000_000].map(format_duration),
            ["0 s", "59 s", "3 min 20 s", "1 h 1 min", "1 d 1 h"]
        );
    }

    #[test]
    fn a_time_is_formatted_to_the_second() {
        assert_eq!(format_time(86_400_999), "1970-01-02T00:00:00Z");
        assert_eq!(format_time(i64::MAX), "9223372036854775807 ms after 1970");
    }
}
