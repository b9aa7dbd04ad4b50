//! Regular expressions and substitutions that behave as Java's, for principal rules and policies.

mod pattern;
mod replacement;

use regex::Regex;

use self::pattern::translate_java_regex;
use self::replacement::Replacement;

/// A pattern that must match a whole text.
#[derive(Clone, Debug)]
pub struct FullMatch(Regex);

impl FullMatch {
    /// Compiles a pattern.
    ///
    /// # Errors
    /// It is invalid, or would behave differently in Java.
    pub fn parse(pattern: &str) -> Result<Self, String> {
        let pattern = translate_java_regex(pattern)?;
        // The anchors alone would make `a)(b` valid.
        compile(&pattern)?;
        compile(&format!(r"\A(?:{pattern})\z")).map(Self)
    }

    /// Returns true if the whole text matches.
    pub fn is_match(&self, text: &str) -> bool {
        self.0.is_match(text)
    }
}

/// A pattern with the replacement for its matches.
#[derive(Debug)]
pub struct Substitution {
    pattern: Regex,
    replacement: Replacement,
}

impl Substitution {
    /// Compiles a pattern and its replacement.
    ///
    /// # Errors
    /// One of them is invalid, or would behave differently in Java.
    pub fn parse(pattern: &str, replacement: &str) -> Result<Self, String> {
        let pattern = compile(&translate_java_regex(pattern)?)?;
        let replacement = Replacement::parse(replacement, &pattern)?;
        Ok(Self { pattern, replacement })
    }

    /// Replaces up to `limit` matches. As in Java, an empty match directly after another match counts.
    pub fn replace(&self, subject: &str, limit: usize) -> String {
        let mut text = String::new();
        let mut from = 0;
        let mut copied = 0;
        let mut count = 0;
        while count < limit
            && from <= subject.len()
            && let Some(found) = self.pattern.captures_at(subject, from)
        {
            let matched = found.get_match();
            text.push_str(&subject[copied..matched.start()]);
            self.replacement.expand(&found, &mut text);
            copied = matched.end();
            from = matched.end();
            if matched.is_empty() {
                from += subject[from..].chars().next().map_or(1, char::len_utf8);
            }
            count += 1;
        }
        text.push_str(&subject[copied..]);
        text
    }
}

/// The conversion at the end of a rule.
#[derive(Debug, Clone, Copy)]
pub enum Case {
    Unchanged,
    Lower,
    Upper,
}

impl Case {
    /// Reads an optional `L` or `U`, and returns the text after it.
    pub fn split(text: &str) -> (Case, &str) {
        match text.as_bytes().first() {
            Some(b'L') => (Case::Lower, &text[1..]),
            Some(b'U') => (Case::Upper, &text[1..]),
            _ => (Case::Unchanged, text),
        }
    }

    /// Converts a name.
    pub fn apply(self, name: String) -> String {
        match self {
            Case::Unchanged => name,
            Case::Lower => name.to_lowercase(),
            Case::Upper => name.to_uppercase(),
        }
    }
}

fn compile(pattern: &str) -> Result<Regex, String> {
    Regex::new(pattern).map_err(|error| {
        // The last line of a regex error has the message; the others mark the position.
        let text = error.to_string();
        let last = text.lines().last().unwrap_or_default();
        format!(
            "invalid or unsupported pattern ({})",
            last.trim_start_matches("error: ")
        )
    })
}
