//! Compares the keywords of a reader that have no subschema: types, listed values, bounds and patterns.

use std::cmp::Ordering;

use super::alternatives::Case;
use super::model::{Subschema, ValueKind};
use crate::decimal::conversion_steps;
use crate::incompatibility::{Comparison, incompatible};
use crate::json::{Json, Number};
use crate::limits::Budget;

/// Checks that the reader's keywords allow every value of the case.
pub fn compare(reader: &Subschema, case: &Case<'_>, budget: &mut Budget) -> Comparison {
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
            && !is_guaranteed(keyword, wanted, case, budget)
        {
            return incompatible(format!(
                "the reader has {keyword} {}, which the writer does not guarantee",
                wanted.excerpt()
            ));
        }
    }
    Ok(())
}

fn is_guaranteed(keyword: &str, wanted: &Json, case: &Case<'_>, budget: &mut Budget) -> bool {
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
            .any(|bound| holds(order(bound, wanted)))
    };
    match keyword {
        "multipleOf" => {
            let one = (case.kind == ValueKind::Integer).then(|| Number::from(1));
            written(keyword)
                .chain(&exact)
                .chain(&one)
                .any(|factor| order(factor, wanted).is_eq() || is_multiple(factor, wanted, budget))
        }
        "minimum" => {
            is_bounded("minimum", Ordering::is_ge) || is_bounded("exclusiveMinimum", Ordering::is_ge)
        }
        "maximum" => {
            is_bounded("maximum", Ordering::is_le) || is_bounded("exclusiveMaximum", Ordering::is_le)
        }
        "exclusiveMinimum" => {
            is_bounded("minimum", Ordering::is_gt)
                || written(keyword).any(|bound| order(bound, wanted).is_ge())
        }
        "exclusiveMaximum" => {
            is_bounded("maximum", Ordering::is_lt)
                || written(keyword).any(|bound| order(bound, wanted).is_le())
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

fn order(one: &Number, other: &Number) -> Ordering {
    match one.as_i64().zip(other.as_i64()) {
        Some((one, other)) => one.cmp(&other),
        None => one.value().cmp(&other.value()),
    }
}

/// Only integers count, because validators disagree about the multiples of a fraction.
fn is_multiple(number: &Number, of: &Number, budget: &mut Budget) -> bool {
    let number = number.value();
    let of = of.value();
    let digits = number.significant_digits() + 4 * of.significant_digits();
    of.is_integer() && budget.spend(conversion_steps(digits)).is_ok() && number.is_multiple_of(&of)
}
