//! Words that others chose: in a command line that is shown to be pasted into a shell, and on a screen.

/// A word as a shell takes it for itself.
pub fn quoted(word: &str) -> String {
    let is_plain = |letter: char| letter.is_alphanumeric() || "/._-+@:,".contains(letter);
    match !word.is_empty() && word.chars().all(is_plain) {
        true => word.to_owned(),
        false => format!("'{}'", word.replace('\'', r"'\''")),
    }
}

/// A name that a client chose, with line ends and whatever else steers a terminal spelt out.
pub fn printable(name: &str) -> String {
    let shown = |letter: char| match letter.is_control() {
        true => letter.escape_default().to_string(),
        false => letter.to_string(),
    };
    name.chars().map(shown).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_cannot_steer_the_terminal() {
        assert_eq!(printable("zürich 'a'\n\x1b[2J"), r"zürich 'a'\n\u{1b}[2J");
    }

    #[test]
    fn only_what_a_shell_would_change_stands_in_quotes() {
        for (word, shown) in [
            ("/tmp/a-b", "/tmp/a-b"),
            ("/tmp/a b", "'/tmp/a b'"),
            ("orders-*", "'orders-*'"),
            ("it's", r"'it'\''s'"),
            ("", "''"),
        ] {
            assert_eq!(quoted(word), shown);
        }
    }
}
