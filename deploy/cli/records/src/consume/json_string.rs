//! Writes JSON strings exactly as `serde_json` does, but eight bytes at a time. Escaping is most of the work of an export.

const WORD_BYTES: usize = 8;

/// Appends text as a JSON string.
pub fn write(out: &mut Vec<u8>, text: &str) {
    out.push(b'"');
    write_escaped(out, text);
    out.push(b'"');
}

/// Appends what `String::from_utf8_lossy` returns as a JSON string.
pub fn write_lossy(out: &mut Vec<u8>, bytes: &[u8]) {
    out.push(b'"');
    for chunk in bytes.utf8_chunks() {
        write_escaped(out, chunk.valid());
        if !chunk.invalid().is_empty() {
            out.extend_from_slice("\u{fffd}".as_bytes());
        }
    }
    out.push(b'"');
}

fn write_escaped(out: &mut Vec<u8>, text: &str) {
    let mut rest = text.as_bytes();
    while let Some(word) = rest.first_chunk() {
        // Copying the whole word is one instruction, whereas a part of it would be a call.
        out.extend_from_slice(word);
        match first_to_escape(*word) {
            None => rest = &rest[WORD_BYTES..],
            Some(index) => {
                out.truncate(out.len() - WORD_BYTES + index);
                write_byte(out, word[index]);
                rest = &rest[index + 1..];
            }
        }
    }
    for byte in rest {
        write_byte(out, *byte);
    }
}

/// Returns the index of the first control character, quote or backslash.
fn first_to_escape(word: [u8; WORD_BYTES]) -> Option<usize> {
    let repeated = |byte| u64::from_le_bytes([byte; WORD_BYTES]);
    // Sets the high bit of each byte that is below `limit`. A borrow can set others too, but only after the first.
    let below = |word: u64, limit| word.wrapping_sub(repeated(limit)) & !word & repeated(0x80);
    let word = u64::from_le_bytes(word);
    let found = below(word, b' ') | below(word ^ repeated(b'"'), 1) | below(word ^ repeated(b'\\'), 1);
    (found != 0).then(|| found.trailing_zeros() as usize / 8)
}

#[inline]
fn write_byte(out: &mut Vec<u8>, byte: u8) {
    match byte {
        b'"' | b'\\' => out.extend_from_slice(&[b'\\', byte]),
        b' '.. => out.push(byte),
        _ => write_control(out, byte),
    }
}

/// Without this part, [`write_byte`] is small enough to be inlined.
#[inline(never)]
fn write_control(out: &mut Vec<u8>, byte: u8) {
    let hex = |digit: u8| b"0123456789abcdef"[usize::from(digit)];
    match byte {
        b'\x08' => out.extend_from_slice(br"\b"),
        b'\t' => out.extend_from_slice(br"\t"),
        b'\n' => out.extend_from_slice(br"\n"),
        b'\x0c' => out.extend_from_slice(br"\f"),
        b'\r' => out.extend_from_slice(br"\r"),
        _ => out.extend_from_slice(&[b'\\', b'u', b'0', b'0', hex(byte >> 4), hex(byte & 0xf)]),
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn every_ascii_character_is_escaped_as_by_serde_json_at_every_position() {
        for character in (0..128).map(char::from) {
            for position in 0..20 {
                let mut text = "a".repeat(19);
                text.insert(position, character);
                let mut out = Vec::new();
                write(&mut out, &text);
                assert_eq!(out, serde_json::to_vec(&text).unwrap());
            }
        }
    }

    proptest! {
        #[test]
        fn text_is_written_as_by_serde_json(text in "[\0-#\\\\\\]a\u{7f}-ÿ上😀]{0,40}") {
            let mut out = Vec::new();
            write(&mut out, &text);
            prop_assert_eq!(out, serde_json::to_vec(&text).unwrap());
        }

        #[test]
        fn bytes_are_written_as_their_lossy_text(bytes in any::<Vec<u8>>()) {
            let mut out = Vec::new();
            write_lossy(&mut out, &bytes);
            prop_assert_eq!(out, serde_json::to_vec(&String::from_utf8_lossy(&bytes)).unwrap());
        }
    }
}
