//! Tells text from binary data, and keeps it text in a spreadsheet.

/// Spreadsheets round longer numbers, or show them with an exponent.
const EXACT_DIGITS_MAX: usize = 11;

/// Returns true if valid UTF-8 has control characters that text does not have.
pub fn is_binary(text: &str) -> bool {
    let bytes = text.as_bytes();
    let is_ascii_control = |byte: u8| byte.is_ascii_control() && !matches!(byte, b'\n' | b'\r' | b'\t');
    // Without an early exit, the compiler checks many bytes at once.
    let has_ascii_control = bytes
        .iter()
        .fold(false, |found, byte| found | is_ascii_control(*byte));
    // The other control characters are U+0080 to U+009F.
    has_ascii_control || memchr::memchr_iter(0xc2, bytes).any(|at| bytes[at + 1] < 0xa0)
}

/// Appends a comma and a quoted cell of CSV.
pub fn write_cell(out: &mut Vec<u8>, text: &str) {
    out.extend_from_slice(b",\"");
    if needs_apostrophe(text) {
        out.push(b'\'');
    }
    let mut written = 0;
    for (at, delimiter) in text.match_indices(['"', ';', '\t', '\n', '\r']) {
        out.extend_from_slice(&text.as_bytes()[written..=at]);
        written = at + 1;
        if delimiter == "\"" {
            out.push(b'"');
        } else if starts_formula(&text[written..]) {
            // A spreadsheet that splits at semicolons or tabs ignores our quotes, and starts a cell here.
            out.push(b'\'');
        }
    }
    out.extend_from_slice(&text.as_bytes()[written..]);
    out.push(b'"');
}

/// An apostrophe counts too, so that removing one always restores the text.
fn starts_formula(text: &str) -> bool {
    let is_ignored = |ch: char| ch == '"' || (ch.is_whitespace() && !matches!(ch, '\t' | '\n' | '\r'));
    text.trim_start_matches(is_ignored)
        .starts_with(['=', '+', '-', '@', '＝', '＋', '－', '＠', '\''])
}

/// Returns true if a spreadsheet would run the text as a formula, or change it into another number or a date.
fn needs_apostrophe(text: &str) -> bool {
    let trimmed = text.trim();
    let is_formula = text.starts_with(['\t', '\r', '\n']) || starts_formula(text);
    let is_numeric = trimmed
        .chars()
        .all(|ch| ch.is_ascii_digit() || ".,:/+-%$()eE ".contains(ch))
        && trimmed.contains(|ch: char| ch.is_ascii_digit());
    let is_exact =
        text.len() <= EXACT_DIGITS_MAX && text.parse().is_ok_and(|number: u64| number.to_string() == text);
    is_formula || (is_numeric && !is_exact)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_control_character_but_line_breaks_and_tabs_makes_text_binary() {
        for character in '\0'..'\u{900}' {
            let expected = character.is_control() && !"\n\r\t".contains(character);
            assert_eq!(is_binary(&format!("é{character}")), expected, "{character:?}");
        }
    }

    #[test]
    fn no_formula_follows_a_character_at_which_a_spreadsheet_may_split() {
        let mut out = Vec::new();
        write_cell(&mut out, "a;=1\t +2\n\"@3\r'4;b");
        assert_eq!(
            String::from_utf8(out).unwrap(),
            ",\"a;'=1\t' +2\n'\"\"@3\r''4;b\""
        );
    }

    #[test]
    fn only_text_that_a_spreadsheet_would_change_gets_an_apostrophe() {
        for text in [
            "=1+1",
            " @SUM(A1)",
            "\t+x",
            "-x",
            "＝1",
            "'a",
            "007",
            "1e5",
            "1.10",
            "3-4",
            "9007199254740993",
        ] {
            assert!(needs_apostrophe(text), "{text}");
        }
        for text in [
            "",
            "0",
            "42",
            "a=b",
            "e",
            "{\"a\":1}",
            "2026-03-01T14:30:00.000+01:00",
        ] {
            assert!(!needs_apostrophe(text), "{text}");
        }
    }
}
