//! Replacement strings in Java's notation: `$1`, `${name}`, and a backslash before a literal character.

use regex::{Captures, Regex};

#[derive(Debug)]
pub(super) struct Replacement(Vec<Part>);

#[derive(Debug, PartialEq, Eq)]
enum Part {
    Text(String),
    Group(usize),
}

impl Replacement {
    /// Parses a replacement, which may refer to the groups of `pattern`.
    pub fn parse(text: &str, pattern: &Regex) -> Result<Replacement, String> {
        let mut parts = Vec::new();
        let mut rest = text.chars();
        while let Some(c) = rest.next() {
            match c {
                '\\' => {
                    let c = rest.next().ok_or("a replacement ends with a backslash")?;
                    parts.push(Part::Text(c.into()));
                }
                '$' => {
                    let (part, after) = parse_group_reference(rest.as_str(), pattern)?;
                    parts.push(part);
                    rest = after.chars();
                }
                _ => parts.push(Part::Text(c.into())),
            }
        }
        Ok(Replacement(parts))
    }

    /// Appends the replacement for a match to `to`.
    pub fn expand(&self, found: &Captures<'_>, to: &mut String) {
        for part in &self.0 {
            match part {
                Part::Text(text) => to.push_str(text),
                Part::Group(group) => to.push_str(found.get(*group).map_or("", |text| text.as_str())),
            }
        }
    }
}

/// Parses the group reference after a dollar sign.
fn parse_group_reference<'a>(text: &'a str, pattern: &Regex) -> Result<(Part, &'a str), String> {
    if let Some(rest) = text.strip_prefix('{') {
        let (name, after) = rest.split_once('}').ok_or("a replacement has ${ without }")?;
        let group = pattern.capture_names().position(|known| known == Some(name));
        let group = group.ok_or_else(|| format!("the pattern has no group {}", name.escape_debug()))?;
        return Ok((Part::Group(group), after));
    }
    let groups = pattern.captures_len() - 1;
    let digits = text.len() - text.trim_start_matches(|c: char| c.is_ascii_digit()).len();
    if digits == 0 {
        return Err("a replacement has $ without a number; write \\$ for a literal dollar sign".to_owned());
    }
    // Use the longest run of digits that names an existing group.
    let mut candidates = (1..=digits).rev().filter_map(|length| {
        let group = text[..length].parse().ok()?;
        (group <= groups).then_some((Part::Group(group), &text[length..]))
    });
    match candidates.next() {
        Some(found) => Ok(found),
        None if groups == 0 => {
            Err("a replacement has $ with a number, but the pattern has no group".to_owned())
        }
        // A reference beyond the last group is literal text.
        None => Ok((Part::Text("$".to_owned()), text)),
    }
}
