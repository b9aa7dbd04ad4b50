//! Keeps text that a client chose from breaking a line or steering a terminal.

/// Escapes line breaks and other control characters.
pub fn escape_control(text: &str) -> String {
    replace_controls(text, |ch| ch.escape_default().to_string())
}

/// Escapes the control characters that a JSON serializer leaves as they are.
pub fn escape_json(json: &str) -> String {
    replace_controls(json, |ch| match ch {
        '\n' => ch.to_string(),
        _ => format!("\\u{:04x}", u32::from(ch)),
    })
}

fn replace_controls(text: &str, escape: impl Fn(char) -> String) -> String {
    let mut escaped = String::with_capacity(text.len());
    for ch in text.chars() {
        if is_control(ch) {
            escaped.push_str(&escape(ch))
        } else {
            escaped.push(ch)
        }
    }
    escaped
}

/// Returns true for characters that steer a terminal, break a line or reverse the direction of text.
pub fn is_control(ch: char) -> bool {
    ch.is_control() || matches!(ch, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn control_characters_are_escaped() {
        assert_eq!(escape_control("zürich 'a'\n\x1b[2J"), r"zürich 'a'\n\u{1b}[2J");
        assert_eq!(escape_control("\u{9b}2J\u{202e}"), r"\u{9b}2J\u{202e}");
    }

    #[test]
    fn escaped_json_has_the_same_value() {
        let names = vec!["a\n\x1b\u{7f}\u{9b}\u{202e}ü".to_owned()];
        let json = serde_json::to_string_pretty(&names).unwrap();
        let escaped = escape_json(&json);
        assert!(!escaped.replace('\n', "").contains(is_control));
        assert_eq!(serde_json::from_str::<Vec<String>>(&escaped).unwrap(), names);
    }
}
