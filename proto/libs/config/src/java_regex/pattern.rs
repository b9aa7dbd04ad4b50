//! Translates Java regular expressions for the `regex` crate. Constructs that would differ are rewritten or rejected,
//! because a pattern determines a principal.

/// Returns the equivalent pattern for the `regex` crate.
pub(super) fn translate_java_regex(pattern: &str) -> Result<String, String> {
    let mut translator = Translator {
        rest: pattern.chars(),
        output: String::with_capacity(pattern.len()),
        class_depth: 0,
        dot_all: false,
    };
    let mut is_quantified = false;
    while let Some(c) = translator.rest.next() {
        is_quantified = translator.translate_char(c, is_quantified)?;
    }
    Ok(translator.output)
}

struct Translator<'a> {
    rest: std::str::Chars<'a>,
    output: String,
    /// The nesting depth of character classes.
    class_depth: u32,
    dot_all: bool,
}

impl Translator<'_> {
    /// Translates one character. Returns true if it is a quantifier.
    fn translate_char(&mut self, c: char, is_quantified: bool) -> Result<bool, String> {
        match c {
            '\\' => self.escape()?,
            '[' => {
                self.class_depth += 1;
                self.output.push(c);
            }
            ']' if self.class_depth > 0 => {
                self.class_depth -= 1;
                self.output.push(c);
            }
            // Inside a class, these can be operators for `regex` but are literals in Java.
            '-' | '~' | ':' if self.class_depth > 0 => self.in_brackets(c),
            _ if self.class_depth > 0 => self.output.push(c),
            '+' if is_quantified => {
                return Err("a pattern has a possessive quantifier, which is not supported".to_owned());
            }
            '*' | '+' | '?' | '}' => {
                self.output.push(c);
                return Ok(!is_quantified);
            }
            '(' => self.group()?,
            '.' if !self.dot_all => self.output.push_str(r"[^\n\r\x{85}\x{2028}\x{2029}]"),
            _ => self.output.push(c),
        }
        Ok(false)
    }

    fn in_brackets(&mut self, c: char) {
        let is_operator = self.output.ends_with(c) || (c == ':' && self.output.ends_with('['));
        if is_operator {
            self.output.push('\\');
        }
        self.output.push(c);
    }

    /// Java's shorthand classes are ASCII-only, and a backslash before any symbol makes it a literal.
    fn escape(&mut self) -> Result<(), String> {
        let Some(c) = self.rest.next() else {
            return Err("a pattern ends with a backslash".to_owned());
        };
        match c {
            'w' => self.output.push_str("[0-9A-Za-z_]"),
            'W' => self.output.push_str("[^0-9A-Za-z_]"),
            'd' => self.output.push_str("[0-9]"),
            'D' => self.output.push_str("[^0-9]"),
            's' => self.output.push_str(r"[ \t\n\x0B\f\r]"),
            'S' => self.output.push_str(r"[^ \t\n\x0B\f\r]"),
            'p' | 'P' => {
                return Err(
                    r"a pattern has \p, which is not supported; use a character class such as [A-Za-z]"
                        .to_owned(),
                );
            }
            _ if c.is_ascii_alphanumeric() => self.output.extend(['\\', c]),
            _ => self.output.push_str(&regex::escape(c.encode_utf8(&mut [0; 4]))),
        }
        Ok(())
    }

    /// Rejects inline flags whose meaning differs between Java and `regex`.
    fn group(&mut self) -> Result<(), String> {
        self.output.push('(');
        let Some(after) = self.rest.as_str().strip_prefix('?') else {
            return Ok(());
        };
        let flags = after
            .split([')', ':', '<', '=', '!', '>'])
            .next()
            .unwrap_or_default();
        if let Some(flag) = flags.chars().find(|flag| !"ims-".contains(*flag)) {
            let flag = flag.escape_debug();
            return Err(format!("a pattern has the flag {flag}, which is not supported"));
        }
        self.dot_all |= flags.contains('s');
        self.output.push('?');
        self.rest = after.chars();
        Ok(())
    }
}
