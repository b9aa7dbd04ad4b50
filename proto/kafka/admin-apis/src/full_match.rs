//! Regular expressions in RE2 syntax that must match a whole name, as in subscriptions to topics and to client metrics.

use regex::bytes::{Regex, RegexBuilder};

/// Bounds the time and memory of compiling. It is enough for an alternation of about a thousand topic names.
const COMPILED_BYTES_MAX: usize = 4 << 20;
/// The longest string that a record can store.
const PATTERN_BYTES_MAX: usize = i16::MAX as usize;

/// Compiles a regular expression that must match a whole name. Returns `None` if it is invalid or too large.
pub fn compile(pattern: &str) -> Option<Regex> {
    if pattern.len() > PATTERN_BYTES_MAX {
        return None;
    }
    // Classes such as `\w` are ASCII in RE2.
    let build = |pattern: &str| {
        RegexBuilder::new(pattern)
            .unicode(false)
            .size_limit(COMPILED_BYTES_MAX)
            .build()
            .ok()
    };
    let pattern = escape_quoted_text(pattern);
    // The anchors alone would make `a)(b` valid.
    build(&pattern).and_then(|_| build(&format!("^(?:{pattern})$")))
}

/// Rewrites the `\Q…\E` of RE2 and of Java's `Pattern.quote`, which the `regex` crate lacks.
fn escape_quoted_text(mut pattern: &str) -> String {
    let mut escaped = String::new();
    while let Some((before, after)) = pattern.split_once('\\') {
        escaped.push_str(before);
        if let Some(quoted) = after.strip_prefix('Q') {
            let (text, rest) = quoted.split_once("\\E").unwrap_or((quoted, ""));
            escaped.push_str(&regex::escape(text));
            pattern = rest;
        } else {
            let mut chars = after.chars();
            escaped.push('\\');
            escaped.extend(chars.next());
            pattern = chars.as_str();
        }
    }
    escaped + pattern
}

#[cfg(test)]
mod tests {
    use super::*;

    fn matches(pattern: &str, name: &str) -> bool {
        compile(pattern).unwrap().is_match(name.as_bytes())
    }

    #[test]
    fn a_pattern_must_match_the_whole_name() {
        assert!(matches("a|orders", "orders"));
        assert!(!matches("a|order", "orders"));
        assert!(!matches("rders", "orders"));
        assert!(matches(r"(?i)\w{1,249}-[[:digit:]]", "Orders-1"));
    }

    #[test]
    fn quoted_text_is_literal() {
        assert!(matches(r"\Qshop.\E.*", "shop.orders"));
        assert!(!matches(r"\Qshop.\E.*", "shop-orders"));
        assert!(matches(r"\\Q|a\Q.b", "a.b"));
    }

    #[test]
    fn invalid_and_huge_patterns_are_rejected() {
        for pattern in [
            "(",
            "a)(b",
            "a(?=b)",
            r"(a)\1",
            "\\",
            "((a{1000}){1000}){1000}",
            &"a".repeat(40_000),
        ] {
            assert!(compile(pattern).is_none(), "{pattern:.30}");
        }
    }

    proptest::proptest! {
        #[test]
        fn any_quoted_text_matches_itself(text in "[ -DF-~]{0,20}") {
            assert!(matches(&format!(r"\Q{text}\E"), &text));
        }
    }
}
