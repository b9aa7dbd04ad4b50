//! A JSON number that keeps its value, however many digits it has.

use std::borrow::Cow;
use std::fmt;
use std::sync::Arc;

use serde::{Serialize, Serializer};

use crate::decimal::Decimal;

/// A number. Two are equal if they are printed alike, or are both a float's zero.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Number(Form);

#[derive(Clone, Debug, PartialEq, Eq)]
enum Form {
    /// An integer of 64 bits, or a float whose shortest digits have the value. Stored schemas have the spelling of
    /// `serde_json`, such as `1000.0` for `1e3`, and are found by their text.
    Short(serde_json::Number),
    /// Any other number, as it was written, and its value.
    Long(Arc<(String, Decimal)>),
}

impl Number {
    /// Returns an integer that was written without a point or an exponent.
    pub fn as_u64(&self) -> Option<u64> {
        self.short()?.as_u64()
    }

    /// Returns an integer that was written without a point or an exponent.
    pub(crate) fn as_i64(&self) -> Option<i64> {
        self.short()?.as_i64()
    }

    /// Returns a finite number.
    pub(crate) fn from_f64(value: f64) -> Option<Self> {
        serde_json::Number::from_f64(value).map(|number| Self(Form::Short(number)))
    }

    /// Takes a number of valid syntax, unless it is too long.
    pub(super) fn from_token(token: &str) -> Option<Self> {
        let short: Option<serde_json::Number> = token.parse().ok();
        if let Some(integer) = short.clone().filter(|number| !number.is_f64()) {
            return Some(Self(Form::Short(integer)));
        }
        let value = Decimal::parse(token)?;
        // Most readers take 1e30 for a float that is not ten to the power of 30, but read all the digits of an integer.
        let keeps_integer = |float: f64| token.contains(['.', 'e', 'E']) || format!("{float:.0}") == token;
        let short = short
            .filter(|number| number.as_f64().is_some_and(keeps_integer))
            .map(|number| Self(Form::Short(number)))
            .filter(|number| *number.value() == value);
        Some(short.unwrap_or_else(|| Self(Form::Long(Arc::new((token.to_owned(), value))))))
    }

    /// Returns the exact value.
    pub(crate) fn value(&self) -> Cow<'_, Decimal> {
        match &self.0 {
            Form::Short(number) => {
                Cow::Owned(Decimal::parse(&number.to_string()).expect("a float has few digits"))
            }
            Form::Long(long) => Cow::Borrowed(&long.1),
        }
    }

    /// Returns the text.
    pub(crate) fn text(&self) -> Cow<'_, str> {
        match &self.0 {
            Form::Short(number) => Cow::Owned(number.to_string()),
            Form::Long(long) => Cow::Borrowed(&long.0),
        }
    }

    /// Returns the number if `serde_json` can hold it.
    pub(super) const fn short(&self) -> Option<&serde_json::Number> {
        match &self.0 {
            Form::Short(number) => Some(number),
            Form::Long(_) => None,
        }
    }
}

impl<T: Into<serde_json::Number>> From<T> for Number {
    fn from(integer: T) -> Self {
        Self(Form::Short(integer.into()))
    }
}

impl fmt::Display for Number {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.text())
    }
}

/// Serde has no long numbers, so one becomes a string of its digits instead of being rounded.
impl Serialize for Number {
    fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        match self.short() {
            Some(number) => number.serialize(out),
            None => out.serialize_str(&self.text()),
        }
    }
}
