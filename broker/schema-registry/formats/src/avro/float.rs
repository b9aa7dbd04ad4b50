//! Converts between Avro's floating-point types and JSON, which has strings for the values that are not finite.

use crate::decimal::Decimal;
use crate::json::{Json, Number};

/// A value of either type.
#[derive(Clone, Copy, Debug)]
pub enum Float {
    Single(f32),
    Double(f64),
}

impl Float {
    /// Returns the shortest digits that give the value again.
    pub fn to_json(self) -> Json {
        let value = match self {
            // Widening the bits would turn 0.1 into 0.10000000149011612.
            Self::Single(value) => value.to_string().parse().unwrap_or(f64::NAN),
            Self::Double(value) => value,
        };
        Number::from_f64(value).map_or_else(
            || Json::String(value.to_string().replace("inf", "Infinity")),
            Json::Number,
        )
    }

    /// Returns the data.
    pub fn to_bytes(self) -> Vec<u8> {
        match self {
            Self::Single(value) => value.to_le_bytes().to_vec(),
            Self::Double(value) => value.to_le_bytes().to_vec(),
        }
    }

    /// Returns true unless parsing `text` has turned a number into infinity or zero.
    pub fn is_in_range(self, text: &str) -> bool {
        let value = self.widened();
        if value == 0.0 {
            return Decimal::parse(text).is_some_and(|written| written.is_zero());
        }
        value.is_finite() || names_no_number(text)
    }

    /// Returns true unless parsing `text` has rounded more than a fraction. A number with an exponent counts as approximate.
    pub fn keeps_integer_part(self, text: &str) -> bool {
        let exact_bits = match self {
            Self::Single(_) => f32::MANTISSA_DIGITS,
            Self::Double(_) => f64::MANTISSA_DIGITS,
        };
        let value = self.widened();
        if value.abs() < (1_u64 << exact_bits) as f64 || text.contains(['e', 'E']) || !value.is_finite() {
            return true;
        }
        [format!("{value:.0}"), self.to_json().to_string()]
            .iter()
            .any(|kept| Decimal::parse(kept) == Decimal::parse(text))
    }

    fn widened(self) -> f64 {
        match self {
            Self::Single(value) => value.into(),
            Self::Double(value) => value,
        }
    }
}

/// Tells `NaN` and `Infinity` from the other texts that parse as a float.
pub fn names_no_number(text: &str) -> bool {
    !text.contains(|ch: char| ch.is_ascii_digit())
}
