//! Compares the keywords of a reader that have no subschema: types, listed values, bounds and patterns.

use std::cmp::Ordering;

use serde_json::Number;

use super::alternatives::Case;
use super::model::{Subschema, ValueKind};
use crate::incompatibility::{Comparison, incompatible};
use crate::json::Json;

/// Checks that the reader's keywords allow every value of the case.
pub fn compare(reader: &Subschema, case: &Case<'_>) -> Comparison {
    if !reader.allows(case.kind) {
        return incompatible(format!(
            "the writer allows the type {}, and the reader does not",
            case.kind.name()
        ));
    }
    match (reader.values(), case.value) {
        (Some(values), Some((text, value))) if !values.contains_key(text) => {
            return incompatible(format!(
                "the writer allows the value {}, and the reader does not",
                value.excerpt()
            ));
        }
        (Some(_), None) => {
            return incompatible(
                "the reader allows only the values that it lists, and the writer allows others",
            );
        }
        _ => {}
    }
    let keywords: &[&str] = match case.kind {
        ValueKind::Null | ValueKind::Boolean => &[],
        ValueKind::Integer | ValueKind::Fraction => &[
            "minimum",
            "exclusiveMinimum",
            "maximum",
            "exclusiveMaximum",
            "multipleOf",
        ],
        ValueKind::String => &["minLength", "maxLength", "pattern", "format"],
        ValueKind::Array => &["minItems", "maxItems", "uniqueItems"],
        ValueKind::Object => &["minProperties", "maxProperties"],
    };
    for keyword in keywords {
        if let Some(wanted) = reader.value(keyword)
            && !is_guaranteed(keyword, wanted, case)
        {
            return incompatible(format!(
                "the reader has {keyword} {}, which the writer does not guarantee",
                wanted.excerpt()
            ));
        }
    }
    Ok(())
}

fn is_guaranteed(keyword: &str, wanted: &Json, case: &Case<'_>) -> bool {
    let Json::Number(wanted) = wanted else {
        return *wanted == Json::Bool(false)
            || case
                .subschemas()
                .any(|writer| writer.value(keyword) == Some(wanted));
    };
    let exact = case.value.and_then(|(_, value)| magnitude(value));
    let written = |keyword| case.subschemas().filter_map(move |writer| writer.number(keyword));
    let is_bounded = |keyword, holds: fn(Ordering) -> bool| {
        written(keyword)
            .chain(&exact)
            .any(|bound| order(bound, wanted).is_some_and(holds))
    };
    match keyword {
        "multipleOf" => {
            let one = (case.kind == ValueKind::Integer).then(|| Number::from(1));
            written(keyword)
                .chain(&exact)
                .chain(&one)
                .any(|factor| factor == wanted || is_multiple(factor, wanted))
        }
        "minimum" => {
            is_bounded("minimum", Ordering::is_ge) || is_bounded("exclusiveMinimum", Ordering::is_ge)
        }
        "maximum" => {
            is_bounded("maximum", Ordering::is_le) || is_bounded("exclusiveMaximum", Ordering::is_le)
        }
        "exclusiveMinimum" => {
            is_bounded("minimum", Ordering::is_gt)
                || written(keyword).any(|bound| order(bound, wanted).is_some_and(Ordering::is_ge))
        }
        "exclusiveMaximum" => {
            is_bounded("maximum", Ordering::is_lt)
                || written(keyword).any(|bound| order(bound, wanted).is_some_and(Ordering::is_le))
        }
        _ if keyword.starts_with("min") => wanted.as_u64() == Some(0) || is_bounded(keyword, Ordering::is_ge),
        _ => is_bounded(keyword, Ordering::is_le),
    }
}

/// Returns what the bounds of a value's kind apply to: the number itself, or the length.
fn magnitude(value: &Json) -> Option<Number> {
    match value {
        Json::Null | Json::Bool(_) => None,
        Json::Number(number) => Some(number.clone()),
        Json::String(text) => Some(text.chars().count().into()),
        Json::Array(items) => Some(items.len().into()),
        Json::Object(members) => Some(members.len().into()),
    }
}

fn order(one: &Number, other: &Number) -> Option<Ordering> {
    match one.as_i128().zip(other.as_i128()) {
        Some((one, other)) => Some(one.cmp(&other)),
        None => one.as_f64()?.partial_cmp(&other.as_f64()?),
    }
}

/// Only integers count, because validators disagree about the multiples of a fraction.
fn is_multiple(number: &Number, of: &Number) -> bool {
    number
        .as_i128()
        .zip(of.as_i128())
        .is_some_and(|(number, of)| number.checked_rem(of) == Some(0))
}
