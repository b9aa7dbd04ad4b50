//! Decimal numbers of any size. An exponent is never expanded, so `1e999999999` costs no more than `1`.

use std::cmp::Ordering;
use std::fmt;

use num_bigint::BigUint;

/// The most digits of a number. Converting them to bytes takes quadratic time. PostgreSQL's widest column type has 1,000.
pub const DIGITS_MAX: usize = 10_000;
/// Leaves room for a sign, a point, a zero before it, and an exponent.
pub const TEXT_BYTES_MAX: usize = DIGITS_MAX + 16;

/// A number. Equal values are equal, however they were written.
#[derive(Clone, Debug)]
pub struct Decimal {
    /// False for zero.
    pub is_negative: bool,
    /// Without zeros at either end, so zero has none.
    digits: String,
    /// The power of ten of the last digit, and 0 for zero.
    exponent: i64,
    /// The digits after the point as it was written, less its exponent.
    pub written_scale: i64,
}

impl Decimal {
    /// Parses a number as JSON writes it, or with a plus sign or leading zeros. The exponent must have 32 bits, as in Java.
    pub fn parse(text: &str) -> Option<Self> {
        if text.len() > TEXT_BYTES_MAX {
            return None;
        }
        let unsigned = text.strip_prefix(['+', '-']).unwrap_or(text);
        let (mantissa, exponent) = unsigned.split_once(['e', 'E']).unwrap_or((unsigned, "0"));
        let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
        let all = format!("{whole}{fraction}");
        let exponent: i64 = exponent.parse().ok()?;
        if whole.is_empty()
            || !all.bytes().all(|byte| byte.is_ascii_digit())
            || exponent.unsigned_abs() > 1 << 31
        {
            return None;
        }
        let written_scale = fraction.len() as i64 - exponent;
        let trimmed = all.trim_end_matches('0');
        let digits = trimmed.trim_start_matches('0');
        let trailing_zeros = (all.len() - trimmed.len()) as i64;
        Some(Self {
            is_negative: text.starts_with('-') && !digits.is_empty(),
            digits: digits.to_owned(),
            exponent: if digits.is_empty() {
                0
            } else {
                trailing_zeros - written_scale
            },
            written_scale,
        })
    }

    /// Returns true for zero.
    pub const fn is_zero(&self) -> bool {
        self.digits.is_empty()
    }

    /// Returns true unless the number has a fraction.
    pub const fn is_integer(&self) -> bool {
        0 <= self.exponent
    }

    /// Returns the number of digits without the zeros at either end.
    pub const fn significant_digits(&self) -> usize {
        self.digits.len()
    }

    /// Returns the digits of the number times ten to the power of `scale`, unless that has a fraction or is too long.
    pub fn unscaled_digits(&self, scale: i64) -> Option<String> {
        if self.is_zero() {
            return Some("0".to_owned());
        }
        let zeros = usize::try_from(self.exponent + scale).ok()?;
        (zeros + self.digits.len() <= DIGITS_MAX).then(|| self.digits.clone() + &"0".repeat(zeros))
    }

    /// Returns true if dividing by `divisor` gives an integer.
    pub fn is_multiple_of(&self, divisor: &Self) -> bool {
        if self.is_zero() || divisor.is_zero() {
            return !divisor.is_zero();
        }
        // The digits do not end with a zero, so no power of ten divides them.
        let Ok(zeros) = usize::try_from(self.exponent - divisor.exponent) else {
            return false;
        };
        // Zeros only add the factors 2 and 5, and the divisor has fewer than four of either for each of its digits.
        let dividend = self.digits.clone() + &"0".repeat(zeros.min(4 * divisor.digits.len()));
        if let (Ok(dividend), Ok(divisor)) = (dividend.parse::<u128>(), divisor.digits.parse::<u128>()) {
            return dividend % divisor == 0;
        }
        let dividend = dividend.parse::<BigUint>().ok();
        dividend
            .zip(divisor.digits.parse::<BigUint>().ok())
            .is_some_and(|(dividend, divisor)| dividend % divisor == BigUint::ZERO)
    }

    fn magnitude(&self) -> (bool, i64, &str) {
        (
            !self.is_zero(),
            self.exponent + self.digits.len() as i64,
            &self.digits,
        )
    }
}

/// Returns the steps of a budget that converting so many digits to or from bytes takes.
pub const fn conversion_steps(digits: usize) -> usize {
    (digits / 16).saturating_mul(1 + digits / 1024)
}

impl Ord for Decimal {
    fn cmp(&self, other: &Self) -> Ordering {
        match (self.is_negative, other.is_negative) {
            (false, false) => self.magnitude().cmp(&other.magnitude()),
            (true, true) => other.magnitude().cmp(&self.magnitude()),
            (true, false) => Ordering::Less,
            (false, true) => Ordering::Greater,
        }
    }
}

impl PartialOrd for Decimal {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Decimal {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for Decimal {}

/// Prints the same text for equal values.
impl fmt::Display for Decimal {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let sign = if self.is_negative { "-" } else { "" };
        write!(out, "{sign}{:0>1}e{}", self.digits, self.exponent)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    proptest::proptest! {
        #[test]
        fn order_and_division_are_those_of_integers(one in -300..300_i64, other in -30..30_i64, zeros in 0..9_u32) {
            let first = Decimal::parse(&format!("{one}e{zeros}")).unwrap();
            let second = Decimal::parse(&format!("{other}0.0e-1")).unwrap();
            let one = one * 10_i64.pow(zeros);
            assert_eq!(first.cmp(&second), one.cmp(&other));
            assert_eq!(first.is_multiple_of(&second), one.checked_rem(other) == Some(0));
        }
    }
}
