//! Takes JSON apart into pieces of its text. A `serde_json::Value` would round numbers and reorder members.

use std::ops::Range;

use serde::de::IgnoredAny;

/// Checks that a text is one JSON value, with numbers of any size.
///
/// # Errors
/// The place and the kind of the mistake.
pub fn check(text: &str) -> Result<(), serde_json::Error> {
    serde_json::from_str::<IgnoredAny>(text).map(|_| ())
}

/// Returns the content of a string, or `None` for another value.
pub fn string(value: &str) -> Option<String> {
    serde_json::from_str(value).ok()
}

/// Returns the items of an array, or `None` for another value. Invalid JSON ends them early.
pub fn items(value: &str) -> Option<impl Iterator<Item = &str>> {
    Some(values(value.trim_ascii_start().strip_prefix('[')?))
}

/// Like [`items`], for an object. Each name is a JSON string with its quotes.
pub fn members(value: &str) -> Option<impl Iterator<Item = (&str, &str)>> {
    let mut values = values(value.trim_ascii_start().strip_prefix('{')?);
    Some(std::iter::from_fn(move || values.next().zip(values.next())))
}

/// Returns the place of each number in valid JSON. If that is a JSON Schema, each has the keyword whose value it is.
pub fn numbers(text: &str) -> Vec<(Option<&str>, Range<usize>)> {
    let mut numbers = Vec::new();
    let mut containers = Vec::new();
    let mut name = None;
    let mut position = 0;
    while let Some(&byte) = text.as_bytes().get(position) {
        let start = position;
        position += 1;
        let content = containers.last().copied().unwrap_or(Content::Keywords);
        match byte {
            b'"' | b'-' | b'0'..=b'9' => {
                let Some(token) = first_value(&text[start..]) else {
                    break;
                };
                position = start + token.len();
                if byte == b'"' {
                    name = Some(&token[1..token.len() - 1]);
                } else if content == Content::Keywords {
                    numbers.push((name, start..position));
                } else {
                    numbers.push((None, start..position));
                }
            }
            b'{' | b'[' => containers.push(content.of_member(name.take())),
            b'}' | b']' => {
                containers.pop();
            }
            b',' => name = None,
            _ => {}
        }
    }
    numbers
}

/// What the members of an object in a JSON Schema are.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Content {
    Keywords,
    /// Schemas under names that the author has chosen.
    Schemas,
    Values,
}

impl Content {
    fn of_member(self, name: Option<&str>) -> Content {
        match (self, name) {
            (Content::Values, _) | (Content::Keywords, Some("const" | "default" | "enum" | "examples")) => {
                Content::Values
            }
            (
                Content::Keywords,
                Some(
                    "$defs" | "definitions" | "dependencies" | "dependentSchemas" | "patternProperties"
                    | "properties",
                ),
            ) => Content::Schemas,
            _ => Content::Keywords,
        }
    }
}

fn values(mut rest: &str) -> impl Iterator<Item = &str> {
    std::iter::from_fn(move || {
        rest = rest.trim_start_matches([' ', '\t', '\r', '\n', ',', ':']);
        let value = first_value(rest)?;
        rest = &rest[value.len()..];
        Some(value)
    })
}

fn first_value(text: &str) -> Option<&str> {
    // An error would be allocated at the end of every array and object.
    if text.starts_with([']', '}']) {
        return None;
    }
    let mut stream = serde_json::Deserializer::from_str(text).into_iter::<IgnoredAny>();
    stream.next()?.ok()?;
    text.get(..stream.byte_offset())
}

#[cfg(test)]
mod tests {
    use super::*;

    const JSON: &str = r#" { "a" : 1e400,"b\"":["7,]", -0.10 ,{"c":true}], "d":null}"#;

    #[test]
    fn members_and_items_keep_their_text() {
        let list = r#"["7,]", -0.10 ,{"c":true}]"#;
        assert_eq!(
            Vec::from_iter(members(JSON).unwrap()),
            [(r#""a""#, "1e400"), (r#""b\"""#, list), (r#""d""#, "null")]
        );
        assert_eq!(
            Vec::from_iter(items(list).unwrap()),
            [r#""7,]""#, "-0.10", r#"{"c":true}"#]
        );
    }

    #[test]
    fn digits_in_a_string_are_no_number() {
        let found = numbers(JSON)
            .into_iter()
            .map(|(name, place)| (name, &JSON[place]));
        assert_eq!(Vec::from_iter(found), [(Some("a"), "1e400"), (None, "-0.10")]);
    }
}
