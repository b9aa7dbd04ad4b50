//! Parses the limits of a policy, on the command line and in a cluster file.

use cli_io::quantity::{Unit, parse_argument};
use config::{Scope, ValueType, catalogue};
use metadata::topic_policy::{Bounds, ConfigLimit};

/// Parses `MIN..MAX`, `MIN..`, `..MAX` or an exact number.
pub fn parse_count(text: &str) -> Result<Bounds, String> {
    parse_bounds(text, Unit::None)
}

fn parse_bounds(text: &str, unit: Unit) -> Result<Bounds, String> {
    let expected = || format!("{text:?} is not a limit; write MIN..MAX, MIN.., ..MAX or one value");
    let (min, max) = text.split_once("..").unwrap_or((text, text));
    // The third dot of `1h...5d` would make half a day.
    if max.starts_with('.') {
        return Err(expected());
    }
    let end = |end: &str| match end.trim() {
        "" => Ok(None),
        number => parse_argument(number, unit)
            .map(Some)
            .map_err(|reason| format!("{} ({reason})", expected())),
    };
    let bounds = Bounds {
        min: end(min)?,
        max: end(max)?,
    };
    if bounds == Bounds::default() {
        return Err(expected());
    }
    Ok(bounds)
}

/// Parses a range for a key with whole numbers, or the allowed values separated by commas.
pub fn parse_config_limit(name: &str, text: &str) -> Result<ConfigLimit, String> {
    let key = catalogue().find(Scope::Topic, name).ok_or_else(|| {
        match catalogue().nearest(Scope::Topic, name) {
            Some(similar) => format!("unknown topic config {name:?}; did you mean {similar}?"),
            None => format!("unknown topic config {name:?}; `millrace keys` lists the keys"),
        }
    })?;
    if matches!(
        key.value_type,
        ValueType::Int | ValueType::Long | ValueType::Short
    ) {
        let bounds = parse_bounds(text, Unit::of_key(name));
        return bounds
            .map(ConfigLimit::Range)
            .map_err(|reason| format!("{name}: {reason}"));
    }
    if text.contains("..") || text.split(',').any(|value| value.trim().is_empty()) {
        return Err(format!("{name}: list the allowed values, separated by commas"));
    }
    let canonical = |value: &str| {
        Ok(key
            .parse(value.trim())
            .map_err(|error| error.to_string())?
            .text()
            .unwrap_or_default())
    };
    text.split(',')
        .map(canonical)
        .collect::<Result<_, _>>()
        .map(ConfigLimit::OneOf)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn limits_take_units_and_reject_ambiguous_forms() {
        let shown = |key, text| parse_config_limit(key, text).ok().map(|limit| limit.to_string());
        assert_eq!(
            shown("retention.ms", " 1h .. 1.5d").unwrap(),
            "3600000..129600000"
        );
        assert_eq!(
            shown("cleanup.policy", "delete, compact").unwrap(),
            "delete,compact"
        );
        assert_eq!(shown("diskless.enable", "FALSE").unwrap(), "false");
        for text in ["", "..", "1h...5d", "1-5", "<=7d", "1..2..3"] {
            assert_eq!(shown("retention.ms", text), None, "{text}");
        }
    }

    proptest! {
        #[test]
        fn parsed_limit_is_printed_in_a_form_that_parses_again(text in "([0-9]{1,10}|[-. dhé_]|\\.\\.){0,5}") {
            if let Ok(limit) = parse_config_limit("retention.ms", &text) {
                prop_assert_eq!(parse_config_limit("retention.ms", &limit.to_string()), Ok(limit));
            }
        }
    }
}
