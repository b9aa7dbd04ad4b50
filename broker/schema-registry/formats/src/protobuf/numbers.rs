//! Reads the numbers of Protobuf's JSON form from their digits, so that none changes on the way.

use std::fmt::Display;
use std::str::FromStr;

use crate::decimal::Decimal;

/// Reads an integer in any notation, such as `1e18` or `5.0`.
pub fn integer<T: FromStr>(text: &str) -> Option<T> {
    let number = Decimal::parse(text)?;
    let sign = if number.is_negative { "-" } else { "" };
    format!("{sign}{}", number.unscaled_digits(0)?).parse().ok()
}

/// Reads a number into a type with `precision` bits. A fraction is rounded, as `0.1` always is, and a number with an exponent
/// counts as approximate. But no number may become zero or infinite, and no other may lose a digit before its point.
pub fn float<T: Copy + Display + FromStr + Into<f64>>(text: &str, precision: u32) -> Option<T> {
    let number: T = text.parse().ok()?;
    if !text.contains(|ch: char| ch.is_ascii_digit()) {
        return Some(number);
    }
    let written = Decimal::parse(text)?;
    let wide: f64 = number.into();
    let is_kept = if wide == 0.0 {
        written.is_zero()
    } else if wide.abs() < (1_u64 << precision) as f64 || text.contains(['e', 'E']) {
        wide.is_finite()
    } else {
        let spellings = [number.to_string(), wide.to_string(), format!("{wide:.0}")];
        spellings
            .iter()
            .any(|kept| Decimal::parse(kept).as_ref() == Some(&written))
    };
    is_kept.then_some(number)
}
