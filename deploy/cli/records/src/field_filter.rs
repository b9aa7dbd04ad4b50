//! Matches JSON documents by the value of one field, without building them in memory.

use std::borrow::Cow;
use std::str::FromStr;

use crate::raw_json;
use schema_formats::decimal::Decimal;

/// Each level reads its part of the text again, and takes a frame of the stack.
const LEVELS_MAX: usize = 128;

/// A condition such as `customer.id=42`. A path without a value matches if the field exists.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FieldFilter {
    /// Names and array indexes, separated by dots.
    path: String,
    value: Option<String>,
    /// A quoted value matches only a string.
    is_quoted: bool,
    /// The value, if it is a number.
    number: Option<Decimal>,
}

impl FromStr for FieldFilter {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (path, value) = match text.split_once('=') {
            Some((path, value)) => (path.trim(), Some(value.strip_prefix('=').unwrap_or(value).trim())),
            None => (text.trim(), None),
        };
        let path = path
            .replace("[*]", "")
            .replace("[]", "")
            .replace('[', ".")
            .replace(']', "");
        let path = path.trim_start_matches("$.").trim_start_matches('.');
        if path.is_empty() || path.contains(['!', '<', '>', '~', '"', '\'']) || path.contains(": ") {
            return Err(format!(
                "{text:?} is not a JSON filter. Enter a path and the value that it must equal, such as `customer.id=42`."
            ));
        }
        let unquoted = value.and_then(unquote);
        Ok(Self {
            path: path.to_owned(),
            is_quoted: unquoted.is_some(),
            number: value.and_then(Decimal::parse),
            value: unquoted.or(value.map(str::to_owned)),
        })
    }
}

fn unquote(text: &str) -> Option<String> {
    match text.strip_prefix('\'') {
        Some(rest) => rest.strip_suffix('\'').map(str::to_owned),
        None => serde_json::from_str(text).ok(),
    }
}

impl FieldFilter {
    /// Returns true if the bytes are JSON with a matching field.
    pub fn matches(&self, json: &[u8]) -> bool {
        let Ok(json) = str::from_utf8(json) else {
            return false;
        };
        let json = json.trim_start_matches('\u{feff}').trim_ascii();
        self.matches_at(json, &self.path, 0) && raw_json::check(json).is_ok()
    }

    /// Checks one JSON value against the rest of the path.
    fn matches_at(&self, json: &str, path: &str, level: usize) -> bool {
        if path.is_empty() && self.value.is_none() {
            return true;
        }
        if level == LEVELS_MAX {
            return false;
        }
        if let Some(mut items) = raw_json::items(json) {
            let (first, rest) = path.split_once('.').unwrap_or((path, ""));
            // Without an index in the path, any item may match.
            return match first.parse() {
                Ok(index) => items
                    .nth(index)
                    .is_some_and(|item| self.matches_at(item, rest, level + 1)),
                Err(_) => items.any(|item| self.matches_at(item, path, level + 1)),
            };
        }
        if let Some(mut members) = raw_json::members(json) {
            return members.any(|(name, value)| {
                path_after(path, name).is_some_and(|rest| self.matches_at(value, rest, level + 1))
            });
        }
        path.is_empty() && self.equals(json)
    }

    fn equals(&self, scalar: &str) -> bool {
        if scalar.starts_with('"') {
            return content(scalar).as_deref() == self.value.as_deref();
        }
        match &self.number {
            Some(number) => Decimal::parse(scalar).as_ref() == Some(number),
            None => !self.is_quoted && self.value.as_deref() == Some(scalar),
        }
    }
}

/// Returns the rest of a path that starts with a member's name, which may itself contain dots.
fn path_after<'a>(path: &'a str, quoted_name: &str) -> Option<&'a str> {
    let rest = path.strip_prefix(content(quoted_name)?.as_ref())?;
    if rest.is_empty() {
        Some(rest)
    } else {
        rest.strip_prefix('.')
    }
}

/// Returns the content of a JSON string, which is copied only if it has escapes.
fn content(quoted: &str) -> Option<Cow<'_, str>> {
    if quoted.contains('\\') {
        raw_json::string(quoted).map(Cow::Owned)
    } else {
        quoted.strip_prefix('"')?.strip_suffix('"').map(Cow::Borrowed)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use serde_json::json;

    use super::*;

    fn matches(filter: &str, json: &str) -> bool {
        filter.parse::<FieldFilter>().unwrap().matches(json.as_bytes())
    }

    #[test]
    fn only_the_field_at_the_path_is_compared() {
        let json =
            r#"{"id":9007199254740993,"a.b":null,"user":{"id":"7","ok":true},"items":[{"n":1.5},{"n":2}]}"#;
        for filter in [
            "id=9007199254740993",
            "a.b=null",
            " $.user.id == '7' ",
            "user.id=7",
            "user.ok=true",
            "user",
            "items.n=2.0",
            "items[0].n=1.50",
        ] {
            assert!(matches(filter, json), "{filter}");
        }
        for filter in [
            "id=9007199254740992",
            "id=7",
            "user.ok=\"true\"",
            "use",
            "user.id.x",
            "items[0].n=2",
        ] {
            assert!(!matches(filter, json), "{filter}");
        }
        assert!(!matches("id", &"[".repeat(100_000)));
    }

    #[test]
    fn numbers_are_compared_with_all_their_digits() {
        let json = r#"{"id":123456789012345678901234,"n":9007199254740993,"rate":0.10000000000000000001,"far":1e400}"#;
        for filter in [
            "id=123456789012345678901234",
            "n=9007199254740993.0",
            "rate=1.0000000000000000001e-1",
            "far=10e399",
        ] {
            assert!(matches(filter, json), "{filter}");
        }
        for filter in [
            "id=123456789012345678901235",
            "n=9007199254740992.0",
            "rate=0.1",
            "far=1e401",
        ] {
            assert!(!matches(filter, json), "{filter}");
        }
    }

    #[test]
    fn other_comparisons_are_rejected() {
        for filter in ["id!=7", "id > 7", "id<=7", "=7", "\"id\": 7"] {
            assert!(filter.parse::<FieldFilter>().is_err(), "{filter}");
        }
    }

    proptest! {
        #[test]
        fn a_quoted_value_matches_exactly_its_string(name in "[a-zé_]{1,5}", value: String, other: String) {
            let filter = format!("outer.{name}={}", json!(value));
            let document = |text: &str| json!({ "outer": { name.as_str(): text } }).to_string();
            prop_assert!(matches(&filter, &document(&value)));
            prop_assert_eq!(matches(&filter, &document(&other)), value == other);
        }
    }
}
