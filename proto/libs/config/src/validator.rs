//! Validators for configuration values, parsed from the notation of the key tables.

use crate::decimal::Decimal;
use crate::iso_duration::parse_iso_duration;
use crate::value::{Value, ValueType};

/// A constraint on a key's value, in addition to its type.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Validator {
    /// Any value of the type.
    Any,
    /// An integer from `low` to `high` inclusive, or `extra`.
    IntegerRange {
        low: i64,
        high: Option<i64>,
        /// One more allowed value outside the range.
        extra: Option<i64>,
    },
    /// A number from `low` to `high` inclusive.
    DoubleRange { low: Decimal, high: Decimal },
    /// One of these words.
    OneOf {
        words: Vec<&'static str>,
        case: CaseSensitivity,
    },
    /// A list without empty entries.
    List {
        /// The allowed entries. Empty allows any.
        words: Vec<&'static str>,
        min_len: usize,
    },
    /// A non-empty string.
    NonEmpty,
    /// `*`, or `partition:broker` pairs.
    ThrottledReplicas,
    /// `earliest`, `latest`, or `by_duration:` followed by an ISO 8601 duration.
    OffsetReset,
}

/// The case sensitivity of a word comparison.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CaseSensitivity {
    Sensitive,
    Insensitive,
}

impl Validator {
    /// Parses a validator from the notation of the key tables. Returns `None` if the notation is unknown.
    pub(crate) fn parse(notation: &'static str, value_type: ValueType) -> Option<Self> {
        if notation.starts_with("[partitionId]") {
            return Some(Self::ThrottledReplicas);
        }
        if notation.contains("by_duration:") {
            return Some(Self::OffsetReset);
        }
        if let Some((range, rest)) = notation.strip_prefix('[').and_then(|rest| rest.split_once(']'))
            && range.contains("...")
        {
            return Self::parse_range(range, rest.trim(), value_type);
        }
        let case = if notation.starts_with("(case insensitive)") {
            CaseSensitivity::Insensitive
        } else {
            CaseSensitivity::Sensitive
        };
        let notation = notation.trim_start_matches("(case insensitive)").trim();
        let (words, rest) = match notation.strip_prefix('[').and_then(|rest| rest.split_once(']')) {
            Some((words, rest)) => (words.split(',').map(str::trim).collect(), rest.trim()),
            None => (Vec::new(), notation),
        };
        Some(match (value_type, rest) {
            (ValueType::List, "no-duplicates" | "-") => Self::List { words, min_len: 0 },
            (ValueType::List, "non-empty no-duplicates" | "non-empty list") => {
                Self::List { words, min_len: 1 }
            }
            (ValueType::Text, "non-empty string") => Self::NonEmpty,
            (_, "") if !words.is_empty() => Self::OneOf { words, case },
            (_, "-" | "non-null string") => Self::Any,
            _ => return None,
        })
    }

    fn parse_range(range: &'static str, rest: &str, value_type: ValueType) -> Option<Self> {
        let (low, high) = range.split_once(",...")?;
        let high = high.strip_prefix(',');
        if value_type == ValueType::Double {
            return Some(Self::DoubleRange {
                low: Decimal::parse(low)?,
                high: Decimal::parse(high?)?,
            });
        }
        let extra = match rest.strip_prefix("or ") {
            Some(number) => Some(number.parse().ok()?),
            None => None,
        };
        let high = match high {
            Some(number) => Some(number.parse().ok()?),
            None => None,
        };
        Some(Self::IntegerRange {
            low: low.parse().ok()?,
            high,
            extra,
        })
    }

    /// Returns true if the value is allowed. `Null` is always allowed.
    pub fn allows(&self, value: &Value) -> bool {
        match (self, value) {
            (Self::Any, _) | (_, Value::Null) => true,
            (Self::IntegerRange { low, high, extra }, Value::Integer(number)) => {
                *extra == Some(*number) || (low <= number && high.is_none_or(|high| *number <= high))
            }
            (Self::DoubleRange { low, high }, Value::Double(number)) => low <= number && number <= high,
            (
                Self::OneOf {
                    words,
                    case: CaseSensitivity::Sensitive,
                },
                Value::Text(text),
            ) => words.contains(&text.as_str()),
            (
                Self::OneOf {
                    words,
                    case: CaseSensitivity::Insensitive,
                },
                Value::Text(text),
            ) => words.iter().any(|word| word.eq_ignore_ascii_case(text)),
            (Self::List { words, min_len }, Value::List(items)) => {
                items.len() >= *min_len
                    && items
                        .iter()
                        .all(|item| !item.is_empty() && (words.is_empty() || words.contains(&item.as_str())))
            }
            (Self::OffsetReset, Value::Text(text)) => {
                ["earliest", "latest"].contains(&text.as_str())
                    || text
                        .strip_prefix("by_duration:")
                        .and_then(parse_iso_duration)
                        .is_some()
            }
            (Self::NonEmpty, Value::Text(text)) => !text.is_empty(),
            (Self::ThrottledReplicas, Value::List(items)) => {
                items.is_empty() || *items == ["*"] || items.iter().all(|item| is_replica(item))
            }
            _ => false,
        }
    }

    /// Returns this validator with any missing bounds taken from the type.
    pub(crate) fn with_bounds(&self, (min, max): (i64, i64)) -> Self {
        let (low, high, extra) = match self {
            Self::IntegerRange { low, high, extra } => (*low, *high, *extra),
            _ => (min, None, None),
        };
        let high = high.or(Some(max));
        Self::IntegerRange { low, high, extra }
    }

    /// Describes the allowed values, for error messages and the reference page.
    pub fn describe(&self, value_type: ValueType) -> String {
        match self {
            Self::Any => value_type.describe().to_owned(),
            Self::IntegerRange { low, high, extra } => {
                let range = match high {
                    Some(high) => format!("must be an integer from {low} to {high}"),
                    None => format!("must be an integer of {low} or more"),
                };
                extra.map_or(range.clone(), |extra| format!("{range}, or {extra}"))
            }
            Self::DoubleRange { low, high } => {
                format!("must be a number from {} to {}", low.text(), high.text())
            }
            Self::OneOf { words, .. } => format!("must be one of {}", words.join(", ")),
            Self::List { words, min_len } => {
                let of = if words.is_empty() {
                    String::new()
                } else {
                    format!(" of {}", words.join(", "))
                };
                let many = if *min_len == 0 {
                    "must be a list"
                } else {
                    "must be a non-empty list"
                };
                format!("{many}{of}, without empty entries")
            }
            Self::OffsetReset => {
                "must be earliest, latest, or a duration such as by_duration:PT1H".to_owned()
            }
            Self::NonEmpty => "must be a non-empty string".to_owned(),
            Self::ThrottledReplicas => "must be * or a list of partition:broker".to_owned(),
        }
    }
}

fn is_replica(item: &str) -> bool {
    let digits = |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    item.split_once(':')
        .is_some_and(|(partition, broker)| digits(partition) && digits(broker))
}
