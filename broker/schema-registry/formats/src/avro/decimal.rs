//! Converts between the bytes of Avro's decimals and their digits. It never rounds.

use std::fmt;

use num_bigint::{BigInt, Sign};

use super::types::{DecimalType, Kind, Primitive};
use crate::decimal::{DIGITS_MAX, Decimal, conversion_steps};
use crate::framing::{read_zigzag, write_zigzag};
use crate::json::Members;
use crate::limits::Budget;

/// A byte holds more than two digits.
const BYTES_MAX: usize = DIGITS_MAX / 2;
/// The most zeros between the point and the digits of a `big-decimal` that is shown without an exponent.
const LEADING_ZEROS_MAX: usize = 40;

impl DecimalType {
    /// Returns the logical type of bytes or of a fixed type. Avro ignores one that is invalid.
    pub fn of(kind: &Kind, properties: &Members) -> Option<Self> {
        if !matches!(kind, Kind::Primitive(Primitive::Bytes) | Kind::Fixed { .. }) {
            return None;
        }
        let property = |name: &str| {
            let found = properties.iter().find(|(other, _)| other == name);
            found.map(|(_, value)| value)
        };
        match property("logicalType")?.as_str()? {
            "decimal" => Some(Self::Scaled {
                precision: property("precision").and_then(|precision| precision.as_number()?.as_u64()),
                scale: property("scale")
                    .map_or(Some(0), |scale| scale.as_number()?.as_i64()?.try_into().ok())?,
            }),
            "big-decimal" if kind.name().is_none() => Some(Self::Big),
            _ => None,
        }
    }

    /// Returns the digits for some bytes.
    pub fn format(self, bytes: &[u8], budget: &mut Budget) -> Result<String, String> {
        let (unscaled, scale) = match self {
            Self::Scaled { scale, .. } => (bytes, scale),
            Self::Big => split_big_decimal(bytes).ok_or("the data of a big-decimal is malformed")?,
        };
        let too_long = || format!("a decimal has more than {DIGITS_MAX} digits");
        if unscaled.len() > BYTES_MAX {
            return Err(too_long());
        }
        let unscaled = BigInt::from_signed_bytes_be(unscaled);
        let sign = if unscaled.sign() == Sign::Minus { "-" } else { "" };
        let digits = unscaled.magnitude().to_string();
        let places = scale.unsigned_abs() as usize;
        let text = match self {
            _ if digits.len() > DIGITS_MAX => return Err(too_long()),
            Self::Big if scale < 0 || places > (digits.len() + LEADING_ZEROS_MAX).min(DIGITS_MAX) => {
                format!("{sign}{digits}e{}", -i64::from(scale))
            }
            _ if places > DIGITS_MAX => return Err(too_long()),
            _ if scale > 0 => {
                let padded = format!("{digits:0>0$}", places + 1);
                let (whole, fraction) = padded.split_at(padded.len() - places);
                format!("{sign}{whole}.{fraction}")
            }
            _ if digits == "0" => digits,
            _ => format!("{sign}{digits}{}", "0".repeat(places)),
        };
        budget
            .spend(conversion_steps(text.len()))
            .map_err(|_| "the data has too many digits")?;
        Ok(text)
    }

    /// Returns the bytes of a number: `size` of them, or as few as possible.
    pub fn parse(self, text: &str, size: Option<usize>, budget: &mut Budget) -> Option<Vec<u8>> {
        budget.spend(text.len() / 64).ok()?;
        let number = Decimal::parse(text)?;
        let (precision, scale) = match self {
            Self::Scaled { precision, scale } => (precision, scale),
            Self::Big => (None, number.written_scale.try_into().ok()?),
        };
        let digits = number.unscaled_digits(scale.into())?;
        budget.spend(conversion_steps(digits.len())).ok()?;
        if precision.is_some_and(|precision| precision < digits.len() as u64) {
            return None;
        }
        let sign = if number.is_negative {
            Sign::Minus
        } else {
            Sign::Plus
        };
        let unscaled = BigInt::from_biguint(sign, digits.parse().ok()?).to_signed_bytes_be();
        let mut bytes = Vec::new();
        if matches!(self, Self::Big) {
            write_zigzag(unscaled.len() as i64, &mut bytes);
            bytes.extend(unscaled);
            write_zigzag(scale.into(), &mut bytes);
            return Some(bytes);
        }
        let size = Some(size.unwrap_or(unscaled.len())).filter(|size| *size <= BYTES_MAX)?;
        bytes.resize(
            size.checked_sub(unscaled.len())?,
            if number.is_negative { 0xff } else { 0 },
        );
        bytes.extend(unscaled);
        Some(bytes)
    }
}

impl fmt::Display for DecimalType {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Scaled {
                precision: Some(precision),
                scale,
            } => write!(out, "decimal({precision}, {scale})"),
            Self::Scaled {
                precision: None,
                scale,
            } => write!(out, "decimal with the scale {scale}"),
            Self::Big => out.write_str("big-decimal"),
        }
    }
}

/// Returns the unscaled value and the scale.
fn split_big_decimal(mut bytes: &[u8]) -> Option<(&[u8], i32)> {
    let size = usize::try_from(read_zigzag(&mut bytes).ok()?).ok()?;
    let unscaled = bytes.split_off(..size)?;
    let scale = read_zigzag(&mut bytes).ok()?.try_into().ok()?;
    bytes.is_empty().then_some((unscaled, scale))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(text: &str, scale: i32, size: Option<usize>) -> Option<Vec<u8>> {
        DecimalType::Scaled {
            precision: None,
            scale,
        }
        .parse(text, size, &mut Budget::default())
    }

    #[test]
    fn a_decimal_has_the_bytes_of_a_java_big_integer() {
        assert_eq!(parse("1.28", 2, None), Some(vec![0, 0x80]));
        assert_eq!(parse("-1.28", 2, None), Some(vec![0x80]));
        assert_eq!(parse("-0.1", 2, Some(2)), Some(vec![0xff, 0xf6]));
        assert_eq!(parse("-0", 2, None), Some(vec![0]));
        assert_eq!(parse("0.001", 2, None), None);
        assert_eq!(parse("1.28", 2, Some(1)), None);
    }

    proptest::proptest! {
        #[test]
        fn bytes_survive_formatting(bytes in proptest::collection::vec(0..=255_u8, 1..=64), scale in -9..200) {
            let text = DecimalType::Scaled { precision: None, scale }.format(&bytes, &mut Budget::default());
            assert_eq!(parse(&text.unwrap(), scale, Some(bytes.len())), Some(bytes));
        }
    }
}
