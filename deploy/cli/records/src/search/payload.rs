//! Formats a key, a value or a header for display: as indented JSON, as text, or as a hex dump.

use std::fmt::Write as _;

use crate::text::is_binary;
use cli_io::terminal::escape_control;
use schema_formats::framing::SchemaId;
use serde::de::IgnoredAny;

const HEX_BYTES_PER_LINE: usize = 16;
/// Deeper levels are not indented further, so that the output stays proportional to the input.
const INDENT_LEVELS_MAX: usize = 12;

/// The way in which a payload is shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PayloadFormat {
    Null,
    Json,
    Text,
    Binary,
}

/// The start of a key, a value or a header.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Payload {
    pub format: PayloadFormat,
    /// The size of the whole payload.
    pub size: usize,
    /// The schema by which the payload was converted to JSON.
    pub schema: Option<SchemaId>,
    bytes: Vec<u8>,
}

impl Payload {
    /// Keeps at most `limit` bytes.
    pub fn new(bytes: Option<&[u8]>, limit: usize) -> Self {
        let whole = bytes.unwrap_or_default();

        let (format, end) = match str::from_utf8(whole) {
            _ if bytes.is_none() => (PayloadFormat::Null, 0),
            Ok(text) if is_json(text) => (PayloadFormat::Json, text.floor_char_boundary(limit)),
            Ok(text) if !is_binary(text) => (PayloadFormat::Text, text.floor_char_boundary(limit)),
            // A hex dump is five times as long.
            _ => (PayloadFormat::Binary, whole.len().min(limit / 4)),
        };
        Self {
            format,
            size: whole.len(),
            schema: None,
            bytes: whole[..end].to_vec(),
        }
    }

    /// Returns true if only the start was kept.
    pub fn is_truncated(&self) -> bool {
        self.bytes.len() < self.size
    }

    /// Returns the whole payload if it is text that is not empty.
    pub fn exact_text(&self) -> Option<&str> {
        if self.format == PayloadFormat::Binary
            || self.schema.is_some()
            || self.is_truncated()
            || self.size == 0
        {
            return None;
        }
        str::from_utf8(&self.bytes).ok()
    }

    /// Returns at most `length` characters on one line.
    pub fn preview(&self, length: usize) -> String {
        let text = match self.format {
            PayloadFormat::Null => String::new(),
            PayloadFormat::Binary => hex(&self.bytes[..self.bytes.len().min(length)]),
            _ => {
                let start = String::from_utf8_lossy(&self.bytes[..self.bytes.len().min(8 * length)]);
                escape_control(&Vec::from_iter(start.split_whitespace()).join(" "))
            }
        };
        match text.char_indices().nth(length) {
            Some((end, _)) => format!("{}…", &text[..end]),
            None => text,
        }
    }

    /// Returns the kept bytes on as many lines as they need.
    pub fn formatted(&self) -> String {
        let text = match self.format {
            PayloadFormat::Null => return String::new(),
            PayloadFormat::Binary => return hex_dump(&self.bytes),
            PayloadFormat::Json => indent_json(&String::from_utf8_lossy(&self.bytes)),
            PayloadFormat::Text => String::from_utf8_lossy(&self.bytes).into_owned(),
        };
        Vec::from_iter(text.split('\n').map(escape_control)).join("\n")
    }
}

fn is_json(text: &str) -> bool {
    text.trim_start().starts_with(['{', '[']) && serde_json::from_str::<IgnoredAny>(text).is_ok()
}

/// Changes only the whitespace between tokens. Parsing the JSON would reorder keys and round large numbers.
fn indent_json(json: &str) -> String {
    let mut out = String::with_capacity(2 * json.len());
    let mut depth = 0_usize;
    let mut is_in_string = false;
    let mut is_escaped = false;
    let mut is_just_opened = false;
    let new_line = |out: &mut String, depth: usize| {
        out.push('\n');
        out.extend(std::iter::repeat_n("  ", depth.min(INDENT_LEVELS_MAX)));
    };
    for ch in json.chars() {
        if is_in_string {
            out.push(ch);
            is_in_string = is_escaped || ch != '"';
            is_escaped = !is_escaped && ch == '\\';
        } else if !ch.is_ascii_whitespace() {
            let opens = matches!(ch, '{' | '[');
            let closes = matches!(ch, '}' | ']');
            depth = depth.saturating_sub(usize::from(closes));
            // An empty object or array stays on its line.
            if is_just_opened != closes {
                new_line(&mut out, depth);
            }
            out.push(ch);
            match ch {
                ',' => new_line(&mut out, depth),
                ':' => out.push(' '),
                _ => {}
            }
            is_in_string = ch == '"';
            is_just_opened = opens;
            depth += usize::from(opens);
        }
    }
    out
}

fn hex(bytes: &[u8]) -> String {
    Vec::from_iter(bytes.iter().map(|byte| format!("{byte:02x}"))).join(" ")
}

fn hex_dump(bytes: &[u8]) -> String {
    let mut out = String::new();
    for (index, line) in bytes.chunks(HEX_BYTES_PER_LINE).enumerate() {
        let text: String = line
            .iter()
            .map(|byte| {
                if byte.is_ascii_graphic() {
                    char::from(*byte)
                } else {
                    '.'
                }
            })
            .collect();
        let _ = writeln!(
            out,
            "{:06x}  {:47}  {text}",
            index * HEX_BYTES_PER_LINE,
            hex(line)
        );
    }
    out
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use serde_json::Value;

    use super::*;

    fn formatted(bytes: &[u8]) -> (PayloadFormat, String) {
        let payload = Payload::new(Some(bytes), 1 << 20);
        (payload.format, payload.formatted())
    }

    #[test]
    fn json_keeps_its_key_order_and_its_numbers() {
        let (format, text) = formatted(br#"{"z":12345678901234567890.10,"a":[ ],"s":"\\\",{"}"#);
        assert_eq!(format, PayloadFormat::Json);
        assert_eq!(
            text,
            "{\n  \"z\": 12345678901234567890.10,\n  \"a\": [],\n  \"s\": \"\\\\\\\",{\"\n}"
        );
    }

    #[test]
    fn control_bytes_and_invalid_utf8_are_shown_as_hex() {
        assert_eq!(
            formatted(b"\x00A\xff"),
            (PayloadFormat::Binary, format!("000000  {:47}  .A.\n", "00 41 ff"))
        );
        assert_eq!(formatted(b"\x1b[2J").0, PayloadFormat::Binary);
        assert_eq!(
            formatted("{no\n\u{202e}".as_bytes()),
            (PayloadFormat::Text, "{no\n\\u{202e}".to_owned())
        );
    }

    #[test]
    fn deep_nesting_grows_the_output_by_a_bounded_factor() {
        let json = "[".repeat(100_000) + &"]".repeat(100_000);
        assert!(formatted(json.as_bytes()).1.len() <= 27 * json.len());
    }

    fn any_json() -> impl Strategy<Value = Value> {
        let leaf = prop_oneof![
            any::<i64>().prop_map(Value::from),
            r#"[a"\\{}\[\],: é]{0,8}"#.prop_map(Value::from)
        ];
        leaf.prop_recursive(4, 32, 4, |inner| {
            prop_oneof![
                prop::collection::vec(inner.clone(), 0..4).prop_map(Value::from),
                prop::collection::vec(("[a\":]{0,3}", inner), 0..4)
                    .prop_map(|pairs| Value::Object(pairs.into_iter().collect())),
            ]
        })
    }

    proptest! {
        #[test]
        fn indentation_equals_that_of_serde_json(value in any_json()) {
            prop_assert_eq!(indent_json(&value.to_string()), serde_json::to_string_pretty(&value).unwrap());
        }

        #[test]
        fn any_payload_is_cut_at_its_limit(text in "\\PC{0,40}", bytes: Vec<u8>, limit in 0_usize..40) {
            for payload in [text.as_bytes(), &bytes].map(|raw| Payload::new(Some(raw), limit)) {
                prop_assert!(payload.bytes.len() <= limit);
                prop_assert!(payload.preview(10).chars().count() <= 11);
                prop_assert!(!payload.formatted().chars().any(|ch| ch.is_control() && ch != '\n'));
            }
        }
    }
}
