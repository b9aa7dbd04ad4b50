//! Converts between the bytes of Avro's decimals and their digits, for up to 38 digits.

use super::types::Type;
use crate::json::Json;

/// The number of digits that always fit into 128 bits.
const DIGITS_MAX: u64 = 38;

/// Returns the scale of a decimal type that is shown as digits.
pub fn scale_of(of: &Type) -> Option<usize> {
    let scale = number(of, "scale").unwrap_or(0);
    let is_decimal = property(of, "logicalType")?.as_str()? == "decimal";
    (is_decimal && scale <= DIGITS_MAX).then_some(scale as usize)
}

/// Returns true unless a number has more digits than its type allows.
pub fn fits_precision(text: &str, scale: usize, of: &Type) -> bool {
    let whole = text
        .split('.')
        .next()
        .unwrap_or_default()
        .trim_start_matches(['+', '-', '0']);
    number(of, "precision").is_none_or(|precision| (whole.len() + scale) as u64 <= precision)
}

fn property<'a>(of: &'a Type, name: &str) -> Option<&'a Json> {
    of.properties
        .iter()
        .find(|(other, _)| other == name)
        .map(|(_, value)| value)
}

fn number(of: &Type, name: &str) -> Option<u64> {
    property(of, name)?.as_number()?.as_u64()
}

/// Formats a number in two's complement.
pub fn format(bytes: &[u8], scale: usize) -> Option<String> {
    let mut wide = [if *bytes.first()? < 0x80 { 0 } else { 0xff }; 16];
    wide[16_usize.checked_sub(bytes.len())?..].copy_from_slice(bytes);
    let unscaled = i128::from_be_bytes(wide);
    let digits = format!("{:0width$}", unscaled.unsigned_abs(), width = scale + 1);
    let (whole, fraction) = digits.split_at(digits.len() - scale);
    let sign = if unscaled < 0 { "-" } else { "" };
    let point = if scale == 0 { "" } else { "." };
    Some(format!("{sign}{whole}{point}{fraction}"))
}

/// Returns the bytes of a number: `size` of them, or as few as possible. It never rounds.
pub fn parse(text: &str, scale: usize, size: Option<usize>) -> Option<Vec<u8>> {
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    let fraction = fraction.trim_end_matches('0');
    if scale < fraction.len() || !whole.ends_with(|ch: char| ch.is_ascii_digit()) {
        return None;
    }
    let unscaled: i128 = format!("{whole}{fraction:0<scale$}").parse().ok()?;
    let sign_bits = unscaled.leading_zeros().max(unscaled.leading_ones()) as usize;
    let needed = (129 - sign_bits).div_ceil(8);
    let size = size.unwrap_or(needed);
    (needed..=16)
        .contains(&size)
        .then(|| unscaled.to_be_bytes()[16 - size..].to_vec())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_decimal_has_the_bytes_of_a_java_big_integer() {
        assert_eq!(parse("1.28", 2, None), Some(vec![0, 0x80]));
        assert_eq!(parse("-1.28", 2, None), Some(vec![0x80]));
        assert_eq!(parse("-0.1", 2, Some(2)), Some(vec![0xff, 0xf6]));
        assert_eq!(parse("0.001", 2, None), None);
        assert_eq!(parse("1.28", 2, Some(1)), None);
    }

    proptest::proptest! {
        #[test]
        fn bytes_survive_formatting(bytes in proptest::collection::vec(0..=255_u8, 1..=16), scale in 0..39_usize) {
            assert_eq!(parse(&format(&bytes, scale).unwrap(), scale, Some(bytes.len())), Some(bytes));
        }
    }
}
