//! Compares numbers as they are written, with any number of digits.

use std::cmp::Ordering;

/// The number `0.DIGITS × 10^exponent`. Equal numbers have equal fields.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Decimal {
    /// -1, 0 or 1.
    sign: i8,
    exponent: i64,
    /// It neither starts nor ends with a zero.
    digits: String,
}

impl Decimal {
    /// Parses a number whose exponent fits 32 bits.
    pub fn parse(text: &str) -> Option<Self> {
        let unsigned = text.strip_prefix(['-', '+']).unwrap_or(text);
        let (mantissa, exponent) = unsigned.split_once(['e', 'E']).unwrap_or((unsigned, "0"));
        let exponent: i32 = exponent.parse().ok()?;
        let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
        let digits = [whole, fraction].concat();
        if digits.is_empty() || !digits.bytes().all(|byte| byte.is_ascii_digit()) {
            return None;
        }
        let significant = digits.trim_start_matches('0');
        if significant.is_empty() {
            return Some(Self::default());
        }
        Some(Self {
            sign: if text.starts_with('-') { -1 } else { 1 },
            exponent: i64::from(exponent) + significant.len() as i64 - fraction.len() as i64,
            digits: significant.trim_end_matches('0').to_owned(),
        })
    }

    /// Returns true if the number has no fraction.
    pub fn is_integer(&self) -> bool {
        0 <= self.last_digit_exponent()
    }

    /// Returns the number as a divisor, if it is positive and its digits fit 64 bits.
    pub fn to_divisor(&self) -> Option<Divisor> {
        if self.sign <= 0 {
            return None;
        }
        Some(Divisor {
            digits: self.digits.parse().ok()?,
            exponent: self.last_digit_exponent(),
        })
    }

    /// Returns true if the quotient is an integer.
    pub fn is_multiple_of(&self, divisor: Divisor) -> bool {
        let Ok(zeros) = usize::try_from(self.last_digit_exponent() - divisor.exponent) else {
            return self.sign == 0;
        };
        // 64 bits have fewer than 64 factors of 2 or 5, so further zeros change nothing.
        let digits = self
            .digits
            .bytes()
            .chain(std::iter::repeat_n(b'0', zeros.min(64)));
        let remainder = digits.fold(0, |remainder, digit| {
            (10 * remainder + u128::from(digit - b'0')) % u128::from(divisor.digits)
        });
        remainder == 0
    }

    fn last_digit_exponent(&self) -> i64 {
        self.exponent - self.digits.len() as i64
    }
}

/// The positive number `digits × 10^exponent`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Divisor {
    digits: u64,
    exponent: i64,
}

impl Ord for Decimal {
    fn cmp(&self, other: &Self) -> Ordering {
        let by_size = (self.exponent, &self.digits).cmp(&(other.exponent, &other.digits));
        let by_value = if self.sign < 0 { by_size.reverse() } else { by_size };
        self.sign.cmp(&other.sign).then(by_value)
    }
}

impl PartialOrd for Decimal {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn scaled(digits: i64, exponent: u32) -> (Decimal, i64) {
        let decimal = Decimal::parse(&format!("{digits}.0e{}", i64::from(exponent) - 2));
        (decimal.unwrap(), digits * 10_i64.pow(exponent))
    }

    proptest! {
        #[test]
        fn decimals_behave_as_their_hundredths(one in (-200_i64..200, 0_u32..5), other in (-30_i64..30, 0_u32..5)) {
            let (one, one_hundredths) = scaled(one.0, one.1);
            let (other, other_hundredths) = scaled(other.0, other.1);
            prop_assert_eq!(one.cmp(&other), one_hundredths.cmp(&other_hundredths));
            prop_assert_eq!(one == other, one_hundredths == other_hundredths);
            prop_assert_eq!(one.is_integer(), one_hundredths % 100 == 0);
            prop_assert_eq!(
                other.to_divisor().map(|divisor| one.is_multiple_of(divisor)),
                (0 < other_hundredths).then(|| one_hundredths % other_hundredths == 0)
            );
        }
    }
}
