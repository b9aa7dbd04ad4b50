//! The Java properties format, as used by `server.properties`.
//!
//! It supports comments (`#`, `!`), keys and values separated by `=`, `:` or whitespace, lines continued by a
//! backslash, the escapes `\t`, `\r`, `\f`, `\uXXXX` and that for a newline, and escaped separators.

use std::fmt;

/// The message of a [`PropertiesError`].
pub const BAD_UNICODE_ESCAPE: &str =
    "\\u must be followed by four hexadecimal digits; write a literal backslash, as in a path, twice";

/// A `\u` that is not followed by four hexadecimal digits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PropertiesError {
    /// The line number, from 1.
    pub line: usize,
}

impl fmt::Display for PropertiesError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "line {}: {BAD_UNICODE_ESCAPE}", self.line)
    }
}

impl std::error::Error for PropertiesError {}

/// Parses properties into key-value pairs, in order. A key may appear more than once.
pub fn parse_properties(text: &str) -> Result<Vec<(String, String)>, PropertiesError> {
    let numbered = parse_numbered_properties(text)?.into_iter();
    Ok(numbered.map(|(_, key, value)| (key, value)).collect())
}

/// Like [`parse_properties`], and returns the number of each property's first line before its key.
pub fn parse_numbered_properties(text: &str) -> Result<Vec<(usize, String, String)>, PropertiesError> {
    let mut pairs = Vec::new();
    for (line, logical) in logical_lines(text) {
        let (key, value) = split(&logical);
        let unescape = |part: &[char]| unescape(part).ok_or(PropertiesError { line });
        pairs.push((line, unescape(key)?, unescape(value)?));
    }
    Ok(pairs)
}

/// Formats a key and a value as a properties line that parses back to the same pair. The line is ASCII, because Java reads a
/// file as Latin-1.
pub fn render_property(key: &str, value: &str) -> String {
    let mut line = String::new();
    for letter in key.chars() {
        escape(
            letter,
            matches!(letter, ' ' | '=' | ':' | '#' | '!').then_some('\\'),
            &mut line,
        );
    }
    line.push('=');
    // Only leading spaces need escaping, because they would be read as the separator.
    let mut is_leading = true;
    for letter in value.chars() {
        is_leading &= letter == ' ';
        escape(letter, is_leading.then_some('\\'), &mut line);
    }
    line
}

fn escape(letter: char, before: Option<char>, line: &mut String) {
    match letter {
        '\\' => line.push_str("\\\\"),
        '\t' => line.push_str("\\t"),
        '\n' => line.push_str("\\n"),
        '\r' => line.push_str("\\r"),
        '\u{c}' => line.push_str("\\f"),
        other if !other.is_ascii() => {
            for unit in other.encode_utf16(&mut [0; 2]) {
                line.push_str(&format!("\\u{unit:04x}"));
            }
        }
        other => {
            line.extend(before);
            line.push(other);
        }
    }
}

const fn is_blank(letter: char) -> bool {
    matches!(letter, ' ' | '\t' | '\u{c}')
}

/// Returns the non-empty lines with continuations joined, each with its first line number.
fn logical_lines(text: &str) -> Vec<(usize, Vec<char>)> {
    let normal = text.replace("\r\n", "\n").replace('\r', "\n");
    let mut found = Vec::new();
    let mut open: Option<(usize, Vec<char>)> = None;
    for (index, line) in normal.split('\n').enumerate() {
        let line = line.trim_start_matches(is_blank);
        if open.is_none() && (line.is_empty() || line.starts_with(['#', '!'])) {
            continue;
        }
        let (begun, mut joined) = open.take().unwrap_or((index + 1, Vec::new()));
        joined.extend(line.chars());
        let backslashes = line.chars().rev().take_while(|letter| *letter == '\\').count();
        if backslashes % 2 == 1 {
            joined.pop();
            open = Some((begun, joined));
        } else {
            found.push((begun, joined));
        }
    }
    found.extend(open);
    found
}

/// Splits a logical line into key and value, both still escaped.
fn split(line: &[char]) -> (&[char], &[char]) {
    let mut escaped = false;
    let is_end = |letter: &char| {
        let end = !escaped && (is_blank(*letter) || matches!(letter, '=' | ':'));
        escaped = *letter == '\\' && !escaped;
        end
    };
    let end = line.iter().position(is_end).unwrap_or(line.len());
    let (key, rest) = line.split_at(end);
    let rest = skip_blanks(rest);
    let rest = match rest.first() {
        Some('=' | ':') => skip_blanks(&rest[1..]),
        _ => rest,
    };
    (key, rest)
}

fn skip_blanks(part: &[char]) -> &[char] {
    let start = part
        .iter()
        .position(|letter| !is_blank(*letter))
        .unwrap_or(part.len());
    &part[start..]
}

/// Resolves escapes, or returns `None` if a `\u` lacks four digits. An unpaired surrogate becomes the replacement
/// character, because a `String` cannot hold it.
fn unescape(part: &[char]) -> Option<String> {
    let mut units: Vec<u16> = Vec::with_capacity(part.len());
    let mut letters = part.iter();
    while let Some(letter) = letters.next() {
        let plain = if *letter == '\\' {
            letters.next()
        } else {
            Some(letter)
        };
        let meant = match (letter, plain) {
            ('\\', None) => break,
            ('\\', Some('u')) => {
                let digits: String = letters.by_ref().take(4).collect();
                let right = digits.len() == 4 && digits.bytes().all(|byte| byte.is_ascii_hexdigit());
                units.push(right.then(|| u16::from_str_radix(&digits, 16).ok()).flatten()?);
                continue;
            }
            ('\\', Some('t')) => '\t',
            ('\\', Some('n')) => '\n',
            ('\\', Some('r')) => '\r',
            ('\\', Some('f')) => '\u{c}',
            (_, Some(other)) => *other,
            (_, None) => break,
        };
        units.extend(meant.encode_utf16(&mut [0; 2]).iter());
    }
    Some(String::from_utf16_lossy(&units))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Regression: a Java client read another password from a rendered file.
    #[test]
    fn a_rendered_line_is_the_same_in_latin_1_and_utf_8() {
        assert_eq!(render_property("password", "ä🔑"), r"password=\u00e4\ud83d\udd11");
    }
}
