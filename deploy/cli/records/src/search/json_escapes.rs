//! Resolves the escapes of JSON strings, so that a search finds a text however its producer has written it.

use memchr::memchr;

/// Replaces each escape with its character. The bytes need not be JSON, and an invalid escape stays as it is.
pub fn unescape(bytes: &[u8]) -> Vec<u8> {
    let mut out = Vec::with_capacity(bytes.len());
    let mut rest = bytes;
    while let Some(at) = memchr(b'\\', rest) {
        out.extend_from_slice(&rest[..at]);
        let (character, length) = first_escape(&rest[at..]).unwrap_or(('\\', 1));
        out.extend_from_slice(character.encode_utf8(&mut [0; 4]).as_bytes());
        rest = &rest[at + length..];
    }
    out.extend_from_slice(rest);
    out
}

/// Returns the character and the length of the escape at the start.
fn first_escape(bytes: &[u8]) -> Option<(char, usize)> {
    let character = match bytes.get(1)? {
        b'u' => {
            let units = bytes.as_chunks().0.iter().map_while(code_unit);
            let character = char::decode_utf16(units).next()?.ok()?;
            return Some((character, 6 * character.len_utf16()));
        }
        b'b' => '\u{8}',
        b'f' => '\u{c}',
        b'n' => '\n',
        b'r' => '\r',
        b't' => '\t',
        literal @ (b'"' | b'/' | b'\\') => char::from(*literal),
        _ => return None,
    };
    Some((character, 2))
}

fn code_unit(escape: &[u8; 6]) -> Option<u16> {
    let digits = str::from_utf8(escape.strip_prefix(br"\u")?).ok()?;
    u16::from_str_radix(digits, 16).ok()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn an_escaped_text_is_restored(text: String) {
            let escaped: String = text.encode_utf16().map(|unit| format!("\\u{unit:04x}")).collect();
            prop_assert_eq!(unescape(escaped.as_bytes()), text.as_bytes());
            let json = serde_json::to_vec(&text).unwrap();
            prop_assert_eq!(unescape(&json), format!("\"{text}\"").into_bytes());
        }

        #[test]
        fn invalid_escapes_do_not_grow(text in r"[\\ud80fé]{0,16}") {
            prop_assert!(unescape(text.as_bytes()).len() <= text.len());
        }
    }
}
