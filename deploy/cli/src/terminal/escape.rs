//! Escapes untrusted text, for pasting into a shell and for display on a terminal.

/// Quotes a word so that a shell takes it literally.
pub fn shell_quote(word: &str) -> String {
    let is_plain = |ch: char| ch.is_alphanumeric() || "/._-+@:,".contains(ch);
    match !word.is_empty() && word.chars().all(is_plain) {
        true => word.to_owned(),
        false => format!("'{}'", word.replace('\'', r"'\''")),
    }
}

/// Escapes line breaks and other control characters in a name that a client chose.
pub fn escape_control(name: &str) -> String {
    let displayed = |ch: char| match ch.is_control() {
        true => ch.escape_default().to_string(),
        false => ch.to_string(),
    };
    name.chars().map(displayed).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn control_characters_are_escaped() {
        assert_eq!(escape_control("zürich 'a'\n\x1b[2J"), r"zürich 'a'\n\u{1b}[2J");
    }

    #[test]
    fn shell_quote_quotes_only_when_needed() {
        for (word, displayed) in [
            ("/tmp/a-b", "/tmp/a-b"),
            ("/tmp/a b", "'/tmp/a b'"),
            ("orders-*", "'orders-*'"),
            ("it's", r"'it'\''s'"),
            ("", "''"),
        ] {
            assert_eq!(shell_quote(word), displayed);
        }
    }
}
