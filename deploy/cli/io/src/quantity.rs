//! Parses numbers as people write them in files and arguments: with units, `_` between digits, or an exponent.

use std::fmt::Display;
use std::ops::RangeInclusive;

use crate::duration::{self, millis_with_units};

/// The kind of unit that a number may have.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Unit {
    None,
    Bytes,
    Millis,
}

impl Unit {
    /// Returns the unit of a configuration key.
    pub fn of_key(key: &str) -> Self {
        if key.split('.').any(|word| word == "ms") {
            Self::Millis
        } else if [".bytes", ".buffer.size", ".throttled.rate"]
            .iter()
            .any(|part| key.contains(part))
        {
            Self::Bytes
        } else {
            Self::None
        }
    }
}

const BYTE_UNITS: [(&[&str], u64); 9] = [
    (&["", "b"], 1),
    (&["kb"], 1_000),
    (&["mb"], 1_000_000),
    (&["gb"], 1_000_000_000),
    (&["tb"], 1_000_000_000_000),
    (&["kib", "ki"], 1 << 10),
    (&["mib", "mi"], 1 << 20),
    (&["gib", "gi"], 1 << 30),
    (&["tib", "ti"], 1 << 40),
];

/// Larger numbers lose digits as floating-point numbers.
const EXACT_MAX: f64 = (1_u64 << 53) as f64;

/// Parses a number, and converts it to bytes or milliseconds if it has a unit.
///
/// # Errors
/// Returns a message with the accepted forms.
pub fn parse_number(text: &str, unit: Unit) -> Result<f64, String> {
    let plain = text.trim().replace('_', "");
    let (with_unit, examples) = match unit {
        Unit::None => (None, "a number".to_owned()),
        Unit::Bytes => (
            bytes_with_unit(&plain),
            "bytes, or a size such as 10MB (10,000,000) or 10MiB (10,485,760)".to_owned(),
        ),
        Unit::Millis => (
            millis_with_units(&plain),
            format!("milliseconds, or {}", duration::EXAMPLES),
        ),
    };
    let number = plain.parse().ok().or(with_unit);
    number.filter(|number| number.is_finite()).ok_or_else(|| {
        let hint = if text.contains(',') {
            "; a comma is ambiguous, so write 1000 or 1.5"
        } else {
            ""
        };
        format!("{text:?} is not valid; expected {examples}{hint}")
    })
}

fn bytes_with_unit(text: &str) -> Option<f64> {
    let size = text.strip_suffix("/s").unwrap_or(text);
    let (digits, suffix) = size.split_at(size.trim_end_matches(char::is_alphabetic).len());
    // `1Mb` could be megabits.
    if matches!(suffix.as_bytes(), [b'K' | b'M' | b'G' | b'T', b'b']) {
        return None;
    }
    let has_name = |names: &[&str]| names.iter().any(|name| name.eq_ignore_ascii_case(suffix));
    let (_, factor) = BYTE_UNITS.iter().find(|(names, _)| has_name(names))?;
    Some(digits.trim().parse::<f64>().ok()? * *factor as f64)
}

/// Like [`parse_number`], for a whole number.
///
/// # Errors
/// Returns a message with the accepted forms.
pub fn parse_integer(text: &str, unit: Unit) -> Result<i64, String> {
    if let Ok(exact) = text.trim().replace('_', "").parse() {
        return Ok(exact);
    }
    if text
        .trim()
        .split_once('.')
        .is_some_and(|(_, rest)| rest.len() == 3 && rest.parse::<u16>().is_ok())
    {
        return Err(format!(
            "{text:?} is ambiguous; write a whole number without separators"
        ));
    }
    let number = parse_number(text, unit)?;
    if (number - number.round()).abs() < 1e-3 && number.abs() <= EXACT_MAX {
        Ok(number.round() as i64)
    } else {
        Err(format!("{text:?} is not a whole number, or is too large"))
    }
}

/// Parses a size on the command line. It also accepts `K`, `M`, `G` and `T`, which are powers of 1000 as in Kubernetes.
///
/// # Errors
/// Returns a message with the accepted forms.
pub fn parse_size(text: &str) -> Result<i64, String> {
    let size = text.trim().strip_suffix("/s").unwrap_or(text.trim());
    if size.ends_with(['k', 'K', 'M', 'G', 'T']) {
        parse_integer(&format!("{size}B"), Unit::Bytes)
    } else {
        parse_integer(size, Unit::Bytes)
    }
}

/// Parses a whole number on the command line, where a size has the forms of [`parse_size`].
///
/// # Errors
/// Returns a message with the accepted forms.
pub fn parse_argument(text: &str, unit: Unit) -> Result<i64, String> {
    match unit {
        Unit::Bytes => parse_size(text),
        Unit::Millis | Unit::None => parse_integer(text, unit),
    }
}

/// Returns the parser for a size option with these limits.
pub fn size_in<T>(range: RangeInclusive<T>) -> impl Fn(&str) -> Result<T, String> + Clone
where
    T: TryFrom<i64> + PartialOrd + Display + Clone,
{
    move |text| {
        let size = T::try_from(parse_size(text)?)
            .ok()
            .filter(|size| range.contains(size));
        size.ok_or_else(|| format!("the size must be from {} to {} bytes", range.start(), range.end()))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn equivalent_spellings_give_the_same_number() {
        for text in [
            "604800000",
            "604_800_000",
            "6.048e8",
            "7d",
            "7 Days",
            "1w",
            "168h",
            "604800000.0",
        ] {
            assert_eq!(parse_integer(text, Unit::Millis), Ok(604_800_000), "{text}");
        }
        for text in ["1610612736", "1.5GiB", "1536 Mi", "1.5 gib/s"] {
            assert_eq!(parse_integer(text, Unit::Bytes), Ok(1_610_612_736), "{text}");
        }
    }

    #[test]
    fn ambiguous_numbers_are_rejected() {
        for text in ["1,000", "1.000", "1G", "1Mb", "1.5", "7d", "", "inf", "1e30"] {
            assert!(parse_integer(text, Unit::Bytes).is_err(), "{text}");
        }
        assert!(parse_integer("1M", Unit::Millis).is_err());
    }

    #[test]
    fn size_options_take_units_within_their_limits() {
        let parse = size_in(1..=3_000_000_u32);
        for text in ["2500000", "2.5MB", "2.5M", "2500k/s", " 2.5 MB/s "] {
            assert_eq!(parse(text), Ok(2_500_000), "{text}");
        }
        for text in ["0", "-1K", "3MiB", "5G", "2m", "2Mb", "M", "1.000/s"] {
            assert!(parse(text).is_err(), "{text}");
        }
    }

    proptest! {
        #[test]
        fn integers_keep_every_digit(number in any::<i64>(), junk in "[0-9a-zé._/ -]{0,8}") {
            prop_assert_eq!(parse_integer(&number.to_string(), Unit::Bytes), Ok(number));
            prop_assert!(parse_number(&junk, Unit::Bytes).ok().is_none_or(f64::is_finite));
        }
    }
}
