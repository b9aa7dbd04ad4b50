//! Matches JSON documents by the value of one field, without building them in memory.

use std::fmt;
use std::str::FromStr;

use serde::de::{DeserializeSeed, Deserializer, IgnoredAny, MapAccess, SeqAccess, Visitor};

/// A condition such as `customer.id=42`. A path without a value matches if the field exists.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FieldFilter {
    /// Names and array indexes, separated by dots.
    path: String,
    value: Option<String>,
    /// A quoted value matches only a string.
    is_quoted: bool,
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
        let json = json.strip_prefix("\u{feff}".as_bytes()).unwrap_or(json);
        let matcher = Matcher {
            filter: self,
            path: &self.path,
        };
        matcher
            .deserialize(&mut serde_json::Deserializer::from_slice(json))
            .unwrap_or(false)
    }
}

/// Checks one JSON value against the rest of the path.
#[derive(Clone, Copy)]
struct Matcher<'a> {
    filter: &'a FieldFilter,
    path: &'a str,
}

impl<'a> Matcher<'a> {
    /// Returns the text that a number, a boolean or null must equal here.
    fn literal(self) -> Option<&'a str> {
        if self.path.is_empty() && !self.filter.is_quoted {
            self.filter.value.as_deref()
        } else {
            None
        }
    }

    fn equals_integer(self, number: i128) -> bool {
        // A float would make large IDs equal to their neighbours.
        self.literal().is_some_and(|text| match text.parse::<i128>() {
            Ok(expected) => expected == number,
            Err(_) => text.parse() == Ok(number as f64),
        })
    }
}

impl<'de> DeserializeSeed<'de> for Matcher<'_> {
    type Value = bool;

    fn deserialize<D: Deserializer<'de>>(self, json: D) -> Result<bool, D::Error> {
        if self.path.is_empty() && self.filter.value.is_none() {
            return json.deserialize_ignored_any(IgnoredAny).map(|_| true);
        }
        json.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for Matcher<'_> {
    type Value = bool;

    fn expecting(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("JSON")
    }

    fn visit_unit<E>(self) -> Result<bool, E> {
        Ok(self.literal() == Some("null"))
    }

    fn visit_bool<E>(self, value: bool) -> Result<bool, E> {
        Ok(self.literal().is_some_and(|text| text.parse() == Ok(value)))
    }

    fn visit_i64<E>(self, number: i64) -> Result<bool, E> {
        Ok(self.equals_integer(number.into()))
    }

    fn visit_u64<E>(self, number: u64) -> Result<bool, E> {
        Ok(self.equals_integer(number.into()))
    }

    fn visit_f64<E>(self, number: f64) -> Result<bool, E> {
        Ok(self.literal().is_some_and(|text| text.parse() == Ok(number)))
    }

    fn visit_str<E>(self, text: &str) -> Result<bool, E> {
        Ok(self.path.is_empty() && self.filter.value.as_deref() == Some(text))
    }

    /// Without an index in the path, any element may match.
    fn visit_seq<A: SeqAccess<'de>>(self, mut elements: A) -> Result<bool, A::Error> {
        let (first, rest) = self.path.split_once('.').unwrap_or((self.path, ""));
        let only_index = first.parse::<usize>().ok();
        let path = if only_index.is_some() { rest } else { self.path };
        let mut index = 0;
        let mut is_found = false;
        while let Some(is_match) = elements.next_element_seed(Self { path, ..self })? {
            is_found |= is_match && only_index.is_none_or(|only| only == index);
            index += 1;
        }
        Ok(is_found)
    }

    fn visit_map<A: MapAccess<'de>>(self, mut fields: A) -> Result<bool, A::Error> {
        let mut is_found = false;
        while let Some(FieldName(name)) = fields.next_key()? {
            // A name may itself contain dots.
            let rest = self.path.strip_prefix(name.as_ref());
            let rest = if rest == Some("") {
                rest
            } else {
                rest.and_then(|rest| rest.strip_prefix('.'))
            };
            if let Some(path) = rest {
                is_found |= fields.next_value_seed(Self { path, ..self })?;
            } else {
                fields.next_value::<IgnoredAny>()?;
            }
        }
        Ok(is_found)
    }
}

/// A name that is copied only if it has escapes.
#[derive(serde::Deserialize)]
struct FieldName<'a>(#[serde(borrow)] std::borrow::Cow<'a, str>);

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
