//! The backslash escapes of separators and output templates, which a shell's quotes pass on unchanged.

/// Splits off the escape at the start of the text: `\t`, `\n`, `\r`, `\0`, `\\` or `\xNN`.
pub fn split_escape(text: &str) -> Option<(u8, &str)> {
    let (name, rest) = text.strip_prefix('\\')?.split_at_checked(1)?;
    match name {
        "t" => Some((b'\t', rest)),
        "n" => Some((b'\n', rest)),
        "r" => Some((b'\r', rest)),
        "0" => Some((0, rest)),
        "\\" => Some((b'\\', rest)),
        "x" => {
            let (digits, rest) = rest.split_at_checked(2)?;
            if !digits.bytes().all(|digit| digit.is_ascii_hexdigit()) {
                return None;
            }
            Some((u8::from_str_radix(digits, 16).ok()?, rest))
        }
        _ => None,
    }
}

/// The bytes that separate the fields of a line. They are not empty.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Separator(pub Vec<u8>);

/// A backslash that starts no escape stands for itself.
impl std::str::FromStr for Separator {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let mut bytes = Vec::new();
        let mut rest = text;
        while let Some(first) = rest.chars().next() {
            if let Some((byte, after)) = split_escape(rest) {
                bytes.push(byte);
                rest = after;
            } else {
                let (literal, after) = rest.split_at(first.len_utf8());
                bytes.extend(literal.as_bytes());
                rest = after;
            }
        }
        if bytes.is_empty() || bytes.contains(&b'\n') {
            return Err(r"expected a text without a line feed, such as : or \t");
        }
        Ok(Self(bytes))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn a_separator_has_escapes() {
        for (text, bytes) in [
            (r"\t", "\t"),
            ("\t", "\t"),
            (r"\x1f|", "\x1f|"),
            (r"\", r"\"),
            (r"\\t", r"\t"),
            (r"\é\x+1", r"\é\x+1"),
        ] {
            assert_eq!(text.parse(), Ok(Separator(bytes.into())), "{text}");
        }
        assert!("".parse::<Separator>().is_err());
        assert!(r"\n".parse::<Separator>().is_err());
    }

    proptest! {
        #[test]
        fn a_text_with_doubled_backslashes_stands_for_itself(text in r"[\\tnx0aé]{1,8}") {
            prop_assert_eq!(text.replace('\\', r"\\").parse(), Ok(Separator(text.into())));
        }
    }
}
