//! Decoding of text files as editors and shells save them: UTF-8 with or without a byte order mark, UTF-16 and Latin-1.
//!
//! This module must not interpret the text.

use std::io;

use encoding_rs::{Encoding, UTF_8, UTF_16BE, UTF_16LE, WINDOWS_1252};

/// Detects the encoding from the first bytes of a text. Returns it with the length of the byte order mark.
///
/// # Errors
/// `InvalidData` for UTF-32.
pub fn detect_encoding(prefix: &[u8]) -> io::Result<Option<(&'static Encoding, usize)>> {
    if prefix.starts_with(b"\xff\xfe\0\0") || prefix.starts_with(b"\0\0\xfe\xff") {
        return Err(encoding_error("the file is encoded as UTF-32"));
    }
    // Without a byte order mark, UTF-16 is recognised by the zero byte next to each Latin character.
    let is_letter = |unit: u16| matches!(unit, 9 | 10 | 13 | 0x20..=0x7e | 0xa0..=0xff);
    let units = prefix.as_chunks().0;
    let reads_as = |read: fn([u8; 2]) -> u16| {
        units.len() >= 3 && units.iter().take(8).all(|unit| is_letter(read(*unit)))
    };
    Ok(Encoding::for_bom(prefix)
        .or_else(|| reads_as(u16::from_le_bytes).then_some((UTF_16LE, 0)))
        .or_else(|| reads_as(u16::from_be_bytes).then_some((UTF_16BE, 0))))
}

/// Decodes the contents of a text file.
///
/// # Errors
/// `InvalidData` with the cause.
pub fn decode_text(bytes: &[u8]) -> io::Result<String> {
    let text: String = match detect_encoding(bytes)? {
        Some((encoding, bom_len)) if encoding != UTF_8 => encoding
            .decode_without_bom_handling_and_without_replacement(&bytes[bom_len..])
            .ok_or_else(|| encoding_error("the file starts as UTF-16 but contains invalid UTF-16"))?
            .into(),
        // Decode each line separately: the file may have been concatenated, or saved by several editors.
        _ => bytes
            .split_inclusive(|byte| matches!(byte, b'\n' | b'\r'))
            .map(decode_line)
            .collect(),
    };
    if text.contains('\0') {
        Err(encoding_error(
            "the file contains NUL bytes: it is binary, partly UTF-16, or UTF-16 without a byte order mark",
        ))
    } else {
        Ok(text)
    }
}

fn decode_line(bytes: &[u8]) -> std::borrow::Cow<'_, str> {
    let bytes = bytes.strip_prefix("\u{feff}".as_bytes()).unwrap_or(bytes);
    // Windows-1252 is Latin-1 plus the characters that Windows adds.
    str::from_utf8(bytes).map_or_else(|_| WINDOWS_1252.decode_without_bom_handling(bytes).0, Into::into)
}

fn encoding_error(reason: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, format!("{reason}; save it as UTF-8"))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn each_line_is_decoded_in_its_own_encoding() {
        let mixed = b"# Gr\xf6\xdfe, 5 \x80\r\nrack=Z\xc3\xbcrich\n\xef\xbb\xbfb=c";
        assert_eq!(decode_text(mixed).unwrap(), "# Größe, 5 €\r\nrack=Zürich\nb=c");
    }

    #[test]
    fn decode_error_names_the_encoding() {
        for (bytes, name) in [
            (&b"\xff\xfe\0\0a\0\0\0"[..], "UTF-32"),
            (b"\xff\xfea\0b", "UTF-16"),
            // The result of appending to a file with PowerShell's `>>`.
            (b"node.id=1\na\0=\0b\0", "partly UTF-16"),
        ] {
            assert!(
                decode_text(bytes).unwrap_err().to_string().contains(name),
                "{name}"
            );
        }
    }

    proptest! {
        #[test]
        fn text_round_trips_through_each_unicode_encoding(text in "[a-z#ü ]{8}[^\0\u{feff}]*", bom in "\u{feff}?") {
            let saved = format!("{bom}{text}");
            prop_assert_eq!(&decode_text(saved.as_bytes()).unwrap(), &text);
            for order in [u16::to_le_bytes, u16::to_be_bytes] {
                let bytes: Vec<u8> = saved.encode_utf16().flat_map(order).collect();
                prop_assert_eq!(&decode_text(&bytes).unwrap(), &text);
            }
        }
    }
}
