//! Decimal numbers stored as digits, so that configured ratios are never rounded and every node compares them
//! identically.

use std::cmp::Ordering;

/// A signed decimal number, `0.digits × 10^exponent`. Zero has no digits.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Decimal {
    sign: Sign,
    digits: String,
    exponent: i32,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Sign {
    Minus,
    Plus,
}

impl Decimal {
    // A Java double ranges from about 1E-323 to 1.8E308.
    const EXPONENTS: std::ops::RangeInclusive<i32> = -330..=309;

    /// Returns the integer part of this number times 10 to the power of `scale`, clamped to the range of `u64`.
    pub fn scaled(&self, scale: i32) -> u64 {
        let whole = usize::try_from(self.exponent + scale).unwrap_or(0);
        let digits = self.digits.bytes().chain(std::iter::repeat(b'0')).take(whole);
        match self.sign {
            Sign::Minus => 0,
            Sign::Plus => digits.fold(0, |sum: u64, digit| {
                sum.saturating_mul(10).saturating_add(u64::from(digit - b'0'))
            }),
        }
    }

    /// Parses an optional sign, digits with at most one decimal point, and an optional exponent.
    pub fn parse(text: &str) -> Option<Self> {
        let (sign, unsigned) = match text.strip_prefix('-') {
            Some(rest) => (Sign::Minus, rest),
            None => (Sign::Plus, text.strip_prefix('+').unwrap_or(text)),
        };
        let (mantissa, scale) = match unsigned.split_once(['e', 'E']) {
            Some((mantissa, scale)) => (mantissa, scale.parse::<i32>().ok()?),
            None => (unsigned, 0),
        };
        let (whole, part) = mantissa.split_once('.').unwrap_or((mantissa, ""));
        let all = format!("{whole}{part}");
        if all.is_empty() || !all.bytes().all(|byte| byte.is_ascii_digit()) {
            return None;
        }
        let significant = all.trim_start_matches('0');
        let zeros = i32::try_from(all.len() - significant.len()).ok()?;
        let digits = significant.trim_end_matches('0').to_owned();
        if digits.is_empty() {
            return Some(Self {
                sign: Sign::Plus,
                digits,
                exponent: 0,
            });
        }
        let exponent = i32::try_from(whole.len())
            .ok()?
            .checked_sub(zeros)?
            .checked_add(scale)?;
        Self::EXPONENTS.contains(&exponent).then_some(Self {
            sign,
            digits,
            exponent,
        })
    }

    /// Formats the number as Java does: in plain notation between 0.001 and 10,000,000, otherwise in scientific
    /// notation.
    pub fn text(&self) -> String {
        let sign = if self.sign == Sign::Minus { "-" } else { "" };
        if self.digits.is_empty() {
            return "0.0".to_owned();
        }
        let part = |digits: &str| {
            if digits.is_empty() {
                "0".to_owned()
            } else {
                digits.to_owned()
            }
        };
        match usize::try_from(self.exponent) {
            Ok(whole @ 1..=7) => {
                let padded = format!("{:0<whole$}", self.digits);
                format!("{sign}{}.{}", &padded[..whole], part(&padded[whole..]))
            }
            _ if (-2..=0).contains(&self.exponent) => {
                let zeros = usize::try_from(-self.exponent).expect("the exponent is not positive");
                format!("{sign}0.{}{}", "0".repeat(zeros), self.digits)
            }
            _ => format!(
                "{sign}{}.{}E{}",
                &self.digits[..1],
                part(&self.digits[1..]),
                self.exponent - 1
            ),
        }
    }

    fn magnitude(&self) -> (bool, i32, &str) {
        (!self.digits.is_empty(), self.exponent, &self.digits)
    }
}

impl PartialOrd for Decimal {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for Decimal {
    fn cmp(&self, other: &Self) -> Ordering {
        let by_magnitude = |left: &Self, right: &Self| {
            // Zero is below every positive number, whatever its exponent.
            match (left.digits.is_empty(), right.digits.is_empty()) {
                (false, false) => left.magnitude().cmp(&right.magnitude()),
                (left, right) => right.cmp(&left),
            }
        };
        match (self.sign, other.sign) {
            (Sign::Plus, Sign::Plus) => by_magnitude(self, other),
            (Sign::Minus, Sign::Minus) => by_magnitude(other, self),
            (left_sign, right_sign) => left_sign.cmp(&right_sign),
        }
    }
}
