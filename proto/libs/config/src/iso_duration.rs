//! Parses the ISO 8601 durations of `share.auto.offset.reset`.

use std::time::Duration;

/// Parses `PnDTnHnMn.nS` with at least one of its parts. A duration that is too long to represent becomes the longest one.
#[must_use]
pub fn parse_iso_duration(text: &str) -> Option<Duration> {
    let text = text.to_ascii_uppercase();
    let rest = text.strip_prefix('P')?;
    let (date, time) = rest.split_once('T').unwrap_or((rest, ""));
    if rest.is_empty() || rest.ends_with('T') {
        return None;
    }
    let days = sum_parts(date, &[('D', 86_400)])?;
    Some(days.saturating_add(sum_parts(time, &[('H', 3_600), ('M', 60), ('S', 1)])?))
}

/// Adds up numbers that have these units, in this order. Each unit comes with its length in seconds.
fn sum_parts(text: &str, units: &[(char, u32)]) -> Option<Duration> {
    let mut units = units.iter();
    let mut parts = text.split_inclusive(|ch: char| ch.is_ascii_alphabetic());
    parts.try_fold(Duration::ZERO, |sum, part| {
        let (number, seconds) =
            units.find_map(|(unit, seconds)| Some((part.strip_suffix(*unit)?, *seconds)))?;
        let (whole, fraction) = match number.split_once('.') {
            Some(parts) if seconds == 1 => parts,
            _ => (number, ""),
        };
        let digits = format!("{whole}{fraction}");
        if digits.is_empty() || !digits.bytes().all(|byte| byte.is_ascii_digit()) {
            return None;
        }
        let nanos = format!("{fraction:0<9.9}").parse().ok()?;
        let value = Duration::new(format!("0{whole}").parse().unwrap_or(u64::MAX), nanos);
        Some(sum.saturating_add(value.saturating_mul(seconds)))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn malformed_durations_are_rejected() {
        for text in [
            "", "P", "PT", "P1DT", "1H", "P1H", "PT1S1M", "PT1.5H", "PT-1S", "PT1", "PT.S", "P1DT1HT",
        ] {
            assert_eq!(parse_iso_duration(text), None, "{text}");
        }
    }

    proptest::proptest! {
        #[test]
        fn the_parts_add_up(days in 0..999u64, hours in 0..999u64, minutes in 0..999u64, ms in 0..999_999u64) {
            let text = format!("P{days}DT{hours}H{minutes}M{}.{:03}S", ms / 1000, ms % 1000);
            let expected = Duration::from_millis(((days * 24 + hours) * 60 + minutes) * 60_000 + ms);
            assert_eq!(parse_iso_duration(&text), Some(expected));
        }

        #[test]
        fn a_duration_starts_with_p_and_ends_with_a_unit(text in "P?([0-9.]{0,25}[DTHMS]){0,5}|.*") {
            let upper = text.to_ascii_uppercase();
            let has_shape = upper.starts_with('P') && upper.ends_with(['D', 'H', 'M', 'S']);
            assert!(parse_iso_duration(&text).is_none() || has_shape);
        }
    }
}
