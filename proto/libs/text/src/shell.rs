//! Quotes untrusted text for pasting into a shell.

use std::path::Path;

use crate::escape::is_control;

/// Quotes a word so that a shell takes it literally. A terminal acts on pasted control characters even between quotes, so
/// a word with any is written as `$'…'`.
pub fn shell_quote(word: &str) -> String {
    let is_plain = |ch: char| ch.is_alphanumeric() || "/._-+@:,".contains(ch);
    if !word.is_empty() && word.chars().all(is_plain) {
        word.to_owned()
    } else if word.contains(is_unsafe_to_paste) {
        format!("$'{}'", word.chars().map(shell_escape).collect::<String>())
    } else {
        format!("'{}'", word.replace('\'', r"'\''"))
    }
}

/// Quotes the last argument of a command, so that it is not taken for an option either.
pub fn shell_operand(word: &str) -> String {
    let dashes = if word.starts_with('-') { "-- " } else { "" };
    format!("{dashes}{}", shell_quote(word))
}

/// Formats a long option with its quoted value.
pub fn shell_option(name: &str, value: &str) -> String {
    // After a space, a value that starts with `-` would be parsed as an option.
    let separator = if value.starts_with('-') { '=' } else { ' ' };
    format!("--{name}{separator}{}", shell_quote(value))
}

/// Quotes a path.
pub fn shell_path(path: &Path) -> String {
    shell_quote(&path.to_string_lossy())
}

/// Returns true for control and invisible characters, and for the backtick, which ends a command in a message.
fn is_unsafe_to_paste(ch: char) -> bool {
    is_control(ch)
        || matches!(ch, '`' | '\u{ad}' | '\u{61c}' | '\u{200b}'..='\u{200f}' | '\u{2060}'..='\u{206f}' | '\u{feff}')
}

fn shell_escape(ch: char) -> String {
    match ch {
        '\n' | '\t' | '\\' => ch.escape_default().to_string(),
        // No argument can contain NUL. Bash would end the word there, and so name something else that may exist.
        '\0' => r"\\0".to_owned(),
        // Unlike `\u`, bytes do not depend on the locale.
        _ if ch == '\'' || is_unsafe_to_paste(ch) => ch
            .to_string()
            .bytes()
            .map(|byte| format!("\\x{byte:02x}"))
            .collect(),
        _ => ch.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn bash_reads_a_quoted_word_back(word in "[\\x01-\\x7f\u{9b}\u{200f}\u{202e}é'\\\\]{0,12}") {
            let quoted = shell_quote(&word);
            prop_assert!(!quoted.contains(is_unsafe_to_paste));
            let mut bash = std::process::Command::new("bash");
            let output = bash.env("LC_ALL", "C").args(["-c", &format!("printf %s {quoted}")]).output().unwrap();
            prop_assert_eq!(output.stdout, word.as_bytes());
        }
    }

    #[test]
    fn a_leading_dash_does_not_make_an_option() {
        assert_eq!(shell_operand("-a b"), "-- '-a b'");
        assert_eq!(shell_option("group", "-a"), "--group=-a");
    }

    #[test]
    fn shell_quote_quotes_only_when_needed() {
        for (word, displayed) in [
            ("/tmp/a-b", "/tmp/a-b"),
            ("/tmp/a b", "'/tmp/a b'"),
            ("orders-*", "'orders-*'"),
            ("it's", r"'it'\''s'"),
            ("", "''"),
            ("a\x15'\u{202e}", r"$'a\x15\x27\xe2\x80\xae'"),
            ("a\0b", r"$'a\\0b'"),
        ] {
            assert_eq!(shell_quote(word), displayed);
        }
    }
}
