//! Value types and their parsing. The rules are Kafka's, so that any value Kafka accepts is accepted: surrounding
//! whitespace is trimmed, `+7` is a number, and `TRUE` is a boolean.

use crate::decimal::Decimal;

/// The type of a key's value.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ValueType {
    Boolean,
    /// Any string.
    Text,
    /// A 32-bit integer.
    Int,
    /// A 16-bit integer.
    Short,
    /// A 64-bit integer.
    Long,
    /// A decimal number.
    Double,
    /// Comma-separated strings.
    List,
    /// The name of a Java class.
    Class,
    /// A secret.
    Password,
}

impl ValueType {
    /// Returns the type with this name in the key tables.
    pub(crate) fn from_name(name: &str) -> Option<Self> {
        Some(match name {
            "boolean" => Self::Boolean,
            "string" => Self::Text,
            "int" => Self::Int,
            "short" => Self::Short,
            "long" => Self::Long,
            "double" => Self::Double,
            "list" => Self::List,
            "class" => Self::Class,
            "password" => Self::Password,
            _ => return None,
        })
    }

    /// Returns the code of this type in DescribeConfigs (D-8).
    pub const fn code(self) -> i8 {
        match self {
            Self::Boolean => 1,
            Self::Text => 2,
            Self::Int => 3,
            Self::Short => 4,
            Self::Long => 5,
            Self::Double => 6,
            Self::List => 7,
            Self::Class => 8,
            Self::Password => 9,
        }
    }

    /// Returns the minimum and maximum of an integer type.
    pub(crate) const fn bounds(self) -> Option<(i64, i64)> {
        match self {
            Self::Short => Some((i16::MIN as i64, i16::MAX as i64)),
            Self::Int => Some((i32::MIN as i64, i32::MAX as i64)),
            Self::Long => Some((i64::MIN, i64::MAX)),
            _ => None,
        }
    }

    /// Describes the values of this type, for error messages and the reference page.
    pub(crate) const fn describe(self) -> &'static str {
        match self {
            Self::Boolean => "must be true or false",
            Self::Text => "any string",
            Self::Int => "must be an integer up to 2147483647",
            Self::Short => "must be an integer up to 32767",
            Self::Long => "must be an integer up to 9223372036854775807",
            Self::Double => "must be a number",
            Self::List => "a comma-separated list",
            Self::Class => "a class name",
            Self::Password => "a secret",
        }
    }

    /// Parses `text` as this type, or returns `None`.
    pub fn parse(self, text: &str) -> Option<Value> {
        let text = text.trim_matches(|c: char| c <= ' ');
        Some(match self {
            Self::Boolean if text.eq_ignore_ascii_case("true") => Value::Boolean(true),
            Self::Boolean if text.eq_ignore_ascii_case("false") => Value::Boolean(false),
            Self::Boolean => return None,
            Self::Text | Self::Class | Self::Password => Value::Text(text.to_owned()),
            Self::Short => Value::Integer(text.parse::<i16>().ok()?.into()),
            Self::Int => Value::Integer(text.parse::<i32>().ok()?.into()),
            Self::Long => Value::Integer(text.parse().ok()?),
            Self::Double => Value::Double(Decimal::parse(text)?),
            Self::List => Value::List(parse_list(text)),
        })
    }
}

/// Parses a list in order and drops duplicates, as Kafka does (observed with `delete,delete`).
fn parse_list(text: &str) -> Vec<String> {
    let mut found: Vec<String> = Vec::new();
    if text.is_empty() {
        return found;
    }
    for item in text.split(',').map(str::trim) {
        if !found.iter().any(|known| known == item) {
            found.push(item.to_owned());
        }
    }
    found
}

/// A value of a key, or its absence (Kafka's null).
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Value {
    /// Nothing is set and there is no default.
    Null,
    Boolean(bool),
    /// An integer within the range of the key's type.
    Integer(i64),
    /// A decimal number.
    Double(Decimal),
    /// A string, a class name or a secret.
    Text(String),
    List(Vec<String>),
}

impl Value {
    /// Formats the value as Kafka does in DescribeConfigs (R2.8: parsed, not as given).
    pub fn text(&self) -> Option<String> {
        Some(match self {
            Self::Null => return None,
            Self::Boolean(flag) => flag.to_string(),
            Self::Integer(number) => number.to_string(),
            Self::Double(number) => number.text(),
            Self::Text(text) => text.clone(),
            Self::List(items) => items.join(","),
        })
    }

    /// Returns the value if it is an integer.
    pub const fn integer(&self) -> Option<i64> {
        match self {
            Self::Integer(number) => Some(*number),
            _ => None,
        }
    }
}

/// The Rust type of a key's values.
pub trait FromValue: Clone {
    /// Converts the value of a key that has this type in the catalogue.
    fn from_value(value: Value) -> Self;
}

impl FromValue for bool {
    fn from_value(value: Value) -> Self {
        value == Value::Boolean(true)
    }
}

impl FromValue for i64 {
    fn from_value(value: Value) -> Self {
        value.integer().expect("the key has an integer default")
    }
}

impl FromValue for Option<i64> {
    fn from_value(value: Value) -> Self {
        value.integer()
    }
}

impl FromValue for Decimal {
    fn from_value(value: Value) -> Self {
        match value {
            Value::Double(number) => number,
            _ => unreachable!("the key has a decimal default"),
        }
    }
}

/// An empty string counts as unset.
impl FromValue for Option<String> {
    fn from_value(value: Value) -> Self {
        value.text().filter(|text| !text.is_empty())
    }
}

impl FromValue for Vec<String> {
    fn from_value(value: Value) -> Self {
        match value {
            Value::List(items) => items,
            _ => Vec::new(),
        }
    }
}
